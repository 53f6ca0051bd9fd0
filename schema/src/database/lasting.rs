//! What a node keeps of a database while that is closed: all that is not a cache.

use super::functions::Log;
use super::schema_change::SchemaOwner;
use super::state::index_usage::IndexUsage;
use super::{Counters, Database};
use crate::write::Sequences;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use vivarium_consensus::Node;
use vivarium_storage::DatabaseId;

pub(crate) struct Lasting {
    pub(crate) id: DatabaseId,
    pub(crate) counters: Counters,
    pub(crate) log: Arc<Log>,
    /// Their reserved numbers would otherwise become gaps.
    pub(super) sequences: Sequences,
    pub(super) uses: IndexUsage,
    /// The expired records and entries that this node has deleted.
    pub(super) expired: AtomicU64,
    /// The latest result of [`Database::measure`].
    pub(super) measured_bytes: AtomicU64,
    /// Whether the warnings of its stored schema are in the server's log.
    pub(super) has_warned: AtomicBool,
    pub(super) schema_owner: OnceLock<SchemaOwner>,
}

impl Lasting {
    pub(crate) fn new(node: &Node, id: DatabaseId) -> Arc<Lasting> {
        Arc::new(Lasting {
            id,
            counters: Counters::default(),
            log: Arc::default(),
            sequences: Sequences::new(node.clone(), id),
            uses: IndexUsage::default(),
            expired: AtomicU64::new(0),
            measured_bytes: AtomicU64::new(0),
            has_warned: AtomicBool::new(false),
            schema_owner: OnceLock::new(),
        })
    }
}

impl Database {
    /// Another database of this one's node, which goes on where it was closed.
    pub(crate) fn reopen(&self, name: &str, lasting: Arc<Lasting>) -> Database {
        Database::new(self.node().clone(), lasting, name, self.limits().clone(), self.inner.shared.clone())
    }

    pub(crate) fn lasting(&self) -> &Arc<Lasting> {
        &self.inner.lasting
    }

    /// Whether this is its only handle, and dropping that would lose nothing.
    pub(crate) fn is_unused(&self) -> bool {
        Arc::strong_count(&self.inner) == 1 && !self.has_activity()
    }

    /// Whether [`Database::flush_activity`] has anything to commit.
    pub(crate) fn has_activity(&self) -> bool {
        !self.inner.authenticator.activity.pending().is_empty()
    }
}
