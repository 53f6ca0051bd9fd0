//! Aggregate queries as plans store them.

use super::filter::Filter;
use super::table::{Kind, Table};
use serde::{Deserialize, Serialize};
use std::fmt::Write;

/// An aggregate query.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Aggregate {
    /// Of which table.
    pub of: Table,
    /// Which records; all when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub filter: Option<Filter>,
    /// The fields to aggregate.
    pub fields: Vec<String>,
    /// Groups to request besides the overall aggregate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<Groups>,
}

/// A page of groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Groups {
    /// Records that are equal in all of these fields are a group.
    pub by: Vec<String>,
    /// Groups of fewer records are left out.
    pub least: u64,
    /// The largest come first; else they come in the order of their keys.
    #[serde(default)]
    pub largest_first: bool,
    /// The page size.
    pub first: u64,
    /// Groups to skip.
    pub offset: u64,
}

impl Groups {
    /// All of them.
    pub fn by(fields: &[&str]) -> Groups {
        let by = fields.iter().map(|field| (*field).to_owned()).collect();
        Groups { by, least: 0, largest_first: false, first: 1000, offset: 0 }
    }

    /// True when none is left out.
    pub fn are_all(&self) -> bool {
        self.least <= 1 && self.offset == 0 && self.first == 1000
    }
}

/// The `aggregate` selection for some fields.
pub fn selection(of: Table, fields: &[String]) -> String {
    let mut selection = String::from("aggregate { count");
    for field in fields {
        let _ = write!(selection, " {field} {{ {} }}", functions(of.kind(field)).join(" "));
    }
    selection + " }"
}

/// The aggregate functions requested for a field. Sums of the workloads' BigInts would overflow.
pub fn functions(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Int | Kind::Float => &["count", "countDistinct", "sum", "avg", "min", "max"],
        Kind::BigInt => &["count", "countDistinct", "min", "max"],
        _ => &["count", "countDistinct"],
    }
}
