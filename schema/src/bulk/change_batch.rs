//! The request and the result of replaying another database's changes.

use crate::GlobalId;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The bucket in which followers keep their positions.
pub const POSITIONS: &str = "vivarium.import";
/// The most records that one step reads.
pub const CLEAR_MAX: usize = 1_000;

/// Steps that are committed atomically with the new position.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ChangeBatch {
    /// Without a position, the steps are applied each time they are sent.
    #[serde(default)]
    pub position: Option<Position>,
    /// In the order in which they are applied. Unique keys are checked after the last.
    #[serde(default)]
    pub steps: Vec<ChangeStep>,
}

/// A compare-and-set of an entry in the bucket [`POSITIONS`].
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Position {
    /// The entry's key.
    pub key: String,
    /// Nothing is written unless the entry has this value. Null stands for no entry.
    pub expected: Value,
    /// The new value.
    pub next: Value,
}

/// One change of a collection.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ChangeStep {
    /// The collection's type name.
    pub collection: String,
    /// The change to apply.
    pub action: Action,
}

/// What a step does. Fields are written as in an import; updates, deletes and unlinks of missing records are skipped.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[allow(missing_docs, reason = "the variants explain their members")]
pub enum Action {
    /// Creates the record, or sets these fields. Those in `copied` are read from a record as it was before the batch.
    Put { id: String, fields: Map<String, Value>, copied: Option<(String, Vec<String>)> },
    /// Sets these fields of the record.
    Update { id: String, fields: Map<String, Value> },
    /// Deletes the record.
    Delete { id: String },
    /// Creates the first [`duplicate`] of the id that does not exist.
    Add { id: String, fields: Map<String, Value> },
    /// Deletes the last [`duplicate`] of the id.
    Remove { id: String },
    /// Links the record to another one through a many-to-many field.
    Link { id: String, field: String, other: String },
    /// Removes that link.
    Unlink { id: String, field: String, other: String },
    /// Empties a relation of the `first` records after `after` or, without a field, deletes them. A batch that moves
    /// its position is rejected as too complex if more records remain.
    Clear { field: Option<String>, after: Option<String>, first: usize },
    /// Deletes the `first` records after `after`, but keeps those that another record refers to, or that have a value
    /// in a stored field besides `fields`.
    Sweep { fields: Vec<String>, after: Option<String>, first: usize },
    /// Advances the sequence of an `@autoIncrement` field past a number.
    Skip { field: String, number: i64 },
    /// Deletes these records, but keeps those that another record refers to.
    Release { ids: Vec<String> },
    /// Counts the `first` records after `after` or, with a many-to-many field, their links.
    Count { field: Option<String>, after: Option<String>, first: usize },
}

/// The result of a batch.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct ChangesWritten {
    /// False if the position was not the expected one.
    pub applied: bool,
    /// The current position.
    pub position: Value,
    /// The last record of a step with `first` that has not reached the end.
    pub after: Option<String>,
    /// The records that [`Action::Sweep`] and [`Action::Release`] have kept.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,
    /// The result of [`Action::Count`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
}

/// The id of the `nth` of several equal rows without a key, from 0. The first has `id` itself.
pub fn duplicate(mut id: GlobalId, nth: u32) -> GlobalId {
    id.document.0[12..].iter_mut().zip(nth.to_be_bytes()).for_each(|(byte, bits)| *byte ^= bits);
    id
}
