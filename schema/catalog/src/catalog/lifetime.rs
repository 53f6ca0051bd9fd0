//! How long records and their old versions are kept, and the kinds of record change.

use serde::{Deserialize, Serialize};
use vivarium_storage::{FieldId, IndexId};

/// `@history`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// How long a version stays readable after it was replaced or deleted.
    pub retain_micros: u64,
}

/// `@ttl`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ttl {
    /// A stored `DateTime`. Null never expires.
    pub field: FieldId,
    /// The time from the field's value to the expiry.
    pub after_micros: i64,
    /// An ascending index that begins with the field and has one entry for each record.
    pub index: IndexId,
}

/// What a commit did to a record, as seen through a filter and the caller's rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeKind {
    /// The record was created.
    Created,
    /// The record was updated.
    Updated,
    /// The record was deleted.
    Deleted,
    /// The record began to match the filter.
    Entered,
    /// The record ceased to match the filter.
    Left,
    /// The record expired.
    Expired,
}

impl ChangeKind {
    /// All kinds.
    pub const ALL: [ChangeKind; 6] =
        [Self::Created, Self::Updated, Self::Deleted, Self::Entered, Self::Left, Self::Expired];

    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Created => "CREATED",
            Self::Updated => "UPDATED",
            Self::Deleted => "DELETED",
            Self::Entered => "ENTERED",
            Self::Left => "LEFT",
            Self::Expired => "EXPIRED",
        }
    }
}
