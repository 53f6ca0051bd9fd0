//! The request and the result of a batch import.

use crate::Code;
use serde::{Deserialize, Serialize};

/// Records of one collection.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BulkBatch {
    /// The collection's type name.
    pub collection: String,
    /// What becomes of records that are there and differ.
    #[serde(default)]
    pub on_conflict: OnConflict,
    /// What becomes of relations to records that are not there.
    #[serde(default)]
    pub stage: Stage,
    /// The records, in the order in which they are created.
    pub rows: Vec<BulkRow>,
}

/// One record.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BulkRow {
    /// Its identity in the source, for records without an id or a unique key.
    #[serde(default)]
    pub source: Option<String>,
    /// Another source identity that an earlier import may have stored it under.
    #[serde(default)]
    pub seen_as: Option<String>,
    /// Another source identity to store it under, for later imports.
    #[serde(default)]
    pub kept_as: Option<String>,
    /// An earlier batch of the same import has created it, and its relations are what is left to write.
    #[serde(default)]
    pub begun: bool,
    /// Where the lists of a record are too long for one row: which of its rows this is, from 1. All but the first are `begun`.
    #[serde(default)]
    pub part: u32,
    /// Its fields, as an export writes them.
    pub record: serde_json::Value,
}

/// What becomes of a record that is there under the same id or unique key, with other values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OnConflict {
    /// The row is refused.
    #[default]
    Refuse,
    /// It stays as it is.
    Ignore,
    /// It gets the row's values.
    Update,
}

/// How far an import is: what a record refers to may come later.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Stage {
    /// A record is written with all its relations, or waits.
    #[default]
    Whole,
    /// A record is written without relations to what is not there, and waits for these.
    Partial,
    /// Nothing more will come: a record whose relations lead nowhere is refused, and removed if this import created it.
    Last,
}

/// What became of a batch.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BulkWritten {
    /// Records that were created.
    pub created: u64,
    /// Records that were there already.
    pub there: u64,
    /// Those of them, matched only by source, that differ from their rows.
    pub differ: u64,
    /// Records that got other values.
    pub updated: u64,
    /// Rows of which nothing was written.
    pub refused: Vec<BulkRefusal>,
    /// Rows that refer to what is not there (yet).
    pub waiting: Vec<BulkRefusal>,
}

/// Why a row is not written, or not whole.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BulkRefusal {
    /// Its place in the batch, from 0.
    pub row: usize,
    /// The field, dotted; empty when it is the row as a whole.
    pub field: String,
    /// What a program switches on.
    pub code: Code,
    /// What is wrong, as a sentence.
    pub message: String,
    /// The collection of the record that is not there, where that is what is wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    /// The record is there without some of its relations.
    pub begun: bool,
}
