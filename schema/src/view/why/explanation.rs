//! The result of `vivarium access why`.

use super::RuleReport;
use crate::catalog::AccessOperation;
use serde::{Deserialize, Serialize};

/// What one caller may do with one record, and why.
#[derive(Debug, Serialize)]
pub struct Explanation {
    /// Whether it may read the record.
    pub read: Decision,
    /// Whether it may update the record. A `check` can still reject the new values.
    pub update: Decision,
    /// Whether it may delete the record.
    pub delete: Decision,
    /// The text for people.
    pub lines: Vec<String>,
    /// The rules behind each decision.
    #[serde(skip)]
    pub rules: Vec<(AccessOperation, RuleReport)>,
}

/// The verdict on one operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Decision {
    /// A request fails, or does not find the record.
    Denied,
    /// It depends on a JWT, which an admin who views the database as the caller does not have.
    Unknown,
    /// A request passes the rules.
    Allowed,
}

impl Explanation {
    /// For a cause that comes before all rules.
    pub(crate) fn uniform(title: String, decision: Decision, cause: &str) -> Explanation {
        let lines = vec![title, format!("READ, UPDATE and DELETE: {}. {cause}", decision.name())];
        Explanation { read: decision, update: decision, delete: decision, lines, rules: Vec::new() }
    }
}

impl Decision {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Decision::Denied => "denied",
            Decision::Unknown => "unknown",
            Decision::Allowed => "allowed",
        }
    }
}
