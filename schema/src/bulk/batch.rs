//! The request and the result of a batch import.

use super::line::Line;
use crate::Code;
use serde::{Deserialize, Serialize};

/// Records of one collection.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BulkBatch {
    /// The collection's type name.
    pub collection: String,
    /// How to handle existing records that differ.
    #[serde(default)]
    pub on_conflict: OnConflict,
    /// How to handle relations to missing records.
    #[serde(default)]
    pub stage: Stage,
    /// The run whose places the rows take.
    #[serde(default)]
    pub run: Option<RunToken>,
    /// The records, in the order in which they are created.
    pub rows: Vec<BulkRow>,
}

/// Names the import of a file: see [`RunRequest`](super::RunRequest).
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RunToken {
    /// The file's identity across runs.
    pub file: String,
    /// The run's token.
    pub token: u64,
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
    /// An earlier batch of this import created the record; only its relations remain to be written.
    #[serde(default)]
    pub begun: bool,
    /// If a record's lists are too long for one row: the number of this row, from 1. All but the first are `begun`.
    #[serde(default)]
    pub part: u32,
    /// Its index among the rows of the run's file, from 0.
    #[serde(default)]
    pub place: Option<u64>,
    /// Its fields, as an export writes them.
    pub record: Line,
}

/// How to handle an existing record with the same id or unique key but different values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OnConflict {
    /// The row is refused.
    #[default]
    Refuse,
    /// The record is left unchanged.
    Ignore,
    /// The record is updated with the row's values. Only such a row may take a link from another record.
    Update,
}

/// The stage of an import. Referenced records may arrive later.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Stage {
    /// A record is written with all its relations, or waits.
    #[default]
    Whole,
    /// A record is written without its relations to missing records; those are deferred.
    Partial,
    /// No more rows follow: a record with dangling relations is rejected, and removed if this import created it.
    Last,
}

/// The result of a batch.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BulkWritten {
    /// Records that were created.
    pub created: u64,
    /// Records that already existed.
    pub there: u64,
    /// Existing records, matched only by source, that differ from their rows.
    pub differ: u64,
    /// Records that were updated.
    pub updated: u64,
    /// Password hashes that were not used, because their users already existed.
    #[serde(skip_serializing_if = "is_zero")]
    pub unused_hashes: u64,
    /// Rows that were rejected entirely.
    pub refused: Vec<BulkRefusal>,
    /// Rows that refer to records that do not exist yet, and later rows for the same records.
    pub waiting: Vec<BulkRefusal>,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// Why a row was not written, or only partly.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BulkRefusal {
    /// Its index in the batch, from 0.
    pub row: usize,
    /// The dotted field path; empty if the error concerns the whole row.
    pub field: String,
    /// The machine-readable error code.
    pub code: Code,
    /// The error message.
    pub message: String,
    /// The collection of the missing record, if that is the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    /// The record exists but lacks some of its relations.
    pub begun: bool,
    /// [`OnConflict::Update`] would let the row through.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_conflict: bool,
}
