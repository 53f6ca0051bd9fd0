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
