//! What an empty cell means: null in an optional field, and the default in a required one.
//!
//! Invariant: an empty cell says nothing about a field or a member that has no column.

use super::place;
use crate::read::columns::{EmptyValue, Targets};
use crate::read::header::{Column, ColumnMapping};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The meaning of an empty cell in each column of a table.
pub struct EmptyCells(Vec<Vec<Step>>);

/// One name in the path of a column's field.
struct Step {
    name: String,
    /// What the record gets if no cell of the row fills this name.
    fill: Fill,
}

enum Fill {
    /// It is a required embedded value, so its members decide.
    Members,
    /// This value, at this path.
    Value(Vec<String>, Value),
    Nothing,
}

impl EmptyCells {
    /// For the columns of a table.
    pub fn of(columns: &[Column], targets: &Targets) -> EmptyCells {
        let fields = Vec::from_iter(columns.iter().map(|column| field_path(column, targets)));
        let mut is_covered: BTreeMap<&[String], bool> = BTreeMap::new();

        let mut all = Vec::with_capacity(fields.len());
        for &path in &fields {
            let mut steps = Vec::with_capacity(path.len());
            for (at, name) in path.iter().enumerate() {
                let here = &path[..=at];
                let is_last = at + 1 == path.len();
                let is_whole = is_last || *is_covered.entry(here).or_insert_with(|| covers(&fields, here, targets));
                let fill = match &targets.empty_values()[here] {
                    EmptyValue::Invalid if !is_last => Fill::Members,
                    _ if !is_whole => clear_member(path, targets),
                    EmptyValue::Null | EmptyValue::Invalid => Fill::Value(here.to_vec(), Value::Null),
                    EmptyValue::Default(value) => Fill::Value(here.to_vec(), value.clone()),
                    EmptyValue::Generated => Fill::Nothing,
                };
                steps.push(Step { name: name.clone(), fill });
            }
            all.push(steps);
        }
        EmptyCells(all)
    }

    /// Adds the values of the empty cells in these columns to a record that has those of the other cells.
    pub fn fill(&self, record: &mut Map<String, Value>, columns: &[usize]) {
        let values = Vec::from_iter(columns.iter().filter_map(|at| value_of(&self.0[*at], record)));
        for (path, value) in values {
            place(record, path, value.clone());
        }
    }
}

/// The path of a column's field, without the key of a relation. It is empty if the column fills no field.
fn field_path<'c>(column: &'c Column, targets: &Targets) -> &'c [String] {
    let ColumnMapping::Field(target) = &column.to else { return &[] };
    let is_field = |end: &usize| targets.empty_values().contains_key(&target.path[..*end]);
    &target.path[..(1..=target.path.len()).take_while(is_field).count()]
}

/// Whether every member of an embedded value has a column.
fn covers(fields: &[&[String]], embedded: &[String], targets: &Targets) -> bool {
    let has_column = |member: &Vec<String>| {
        fields.iter().any(|path| !path.is_empty() && (path.starts_with(member) || member.starts_with(path)))
    };
    targets.empty_values().keys().filter(|member| member.starts_with(embedded)).all(has_column)
}

/// Null under a dotted name, which clears a member of a stored embedded value, and creates no such value.
fn clear_member(path: &[String], targets: &Targets) -> Fill {
    match targets.empty_values()[path] {
        EmptyValue::Null | EmptyValue::Invalid => Fill::Value(vec![path.join(".")], Value::Null),
        EmptyValue::Default(_) | EmptyValue::Generated => Fill::Nothing,
    }
}

/// The value that an empty cell adds to a record, with its path.
fn value_of<'s>(steps: &'s [Step], record: &Map<String, Value>) -> Option<(&'s [String], &'s Value)> {
    let mut parent = Some(record);
    for step in steps {
        parent = match (parent.and_then(|members| members.get(&step.name)), &step.fill) {
            (Some(filled), _) => Some(filled.as_object()?),
            (None, Fill::Members) => None,
            (None, Fill::Value(path, value)) => return Some((path.as_slice(), value)),
            (None, Fill::Nothing) => return None,
        };
    }
    None
}
