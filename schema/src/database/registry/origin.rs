//! What the registry knows of a database that is a copy of another. Since feature level 9.

use serde::{Deserialize, Serialize};
use vivarium_storage::{DatabaseId, Version};

/// Where a copy comes from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyOrigin {
    /// The name of its source.
    pub source: String,
    /// The databases whose records it may have: its source, and those of that. Empty if it has only the schema.
    pub ancestors: Vec<DatabaseId>,
    /// How far it is.
    pub state: CopyState,
    /// Whether it serves only admins and its own API keys. Since feature level 10.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_closed: bool,
    /// The fields, as `Type.field`, that it got in clear although its source encrypted them by then.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unencrypted_fields: Vec<String>,
    /// The number of records that it has erased only because they belonged to an erased record at its moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incidental_erasures: Option<usize>,
}

/// How far a copy is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyState {
    /// It has its name, and is not served. Dropping it cancels it.
    Unfinished,
    /// It began as its source was at this version.
    Whole(Version),
    /// It was given up for this reason. The entry counts as dropped, and has no data.
    Failed(String),
}
