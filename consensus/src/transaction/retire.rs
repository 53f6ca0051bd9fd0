//! Deletes all rows of a collection or an index with one write.
//!
//! Invariant: the transaction's later reads see the prefix empty, apart from its later writes. Every other transaction
//! that has read or written under the prefix at an older snapshot conflicts.

use super::Transaction;
use crate::Result;
use vivarium_storage::Space;
use vivarium_storage::engine::{KeyPrefix, Scan};
use vivarium_storage::runtime::{BoxFuture, buggify_setting, mutant, sometimes};

/// Up to this many rows are written one by one. That takes a few milliseconds, and leaves no marker in the store.
pub const UNMARKED_ROWS_MAX: usize = 1_000;

impl Transaction {
    /// Whether the snapshot has enough rows under a prefix to be worth a marker. The count joins no read set.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn is_worth_marking(&self, prefix: KeyPrefix) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            let rows_max = if buggify_setting("buggify: every table is large") { 0 } else { UNMARKED_ROWS_MAX };
            let scan = Scan { range: prefix.range(), reverse: false, limit: rows_max + 1 };
            let mut stored = self.at(self.version)?;
            stored.leave_sealed();
            Ok(stored.visit_keys(prefix.space, &scan, &mut |_| {}).await?.is_some())
        })
    }

    /// False if the prefix has retained history, which needs a row for each deletion. The transaction must depend on
    /// the catalog, with which the retention changes.
    pub fn may_retire(&self, prefix: KeyPrefix) -> bool {
        !self.snapshot.is_retained(prefix)
    }

    /// Deletes all rows under a prefix. The transaction must require [`crate::FeatureLevel::RELEASE_0_6`].
    ///
    /// # Panics
    /// Unless [`Transaction::may_retire`].
    pub fn retire(&mut self, prefix: KeyPrefix) {
        assert!(self.may_retire(prefix), "retained history has a row for each deletion");
        sometimes("a prefix is retired");

        let own = self.writes.within(prefix.space, &prefix.range()).filter(|(_, value)| value.is_some());
        // A planted bug: the rows that this transaction has written so far survive.
        let own = own.filter(|_| !mutant("retirement-keeps-earlier-writes"));
        for key in Vec::from_iter(own.map(|(key, _)| key.clone())) {
            self.delete(prefix.space, key);
        }

        self.read_set.range(prefix.space, prefix.range());
        self.put(Space::Meta, prefix.retirement_key(self.node.runtime.random()), Vec::new());
    }

    /// Whether it has retired a prefix. [`Transaction::written`] lacks the keys that this has deleted.
    pub fn has_retired(&self, prefix: KeyPrefix) -> bool {
        self.writes.retired().contains(&prefix)
    }

    /// Whether a commit up to the snapshot of `newer` has retired a prefix under which it has written.
    pub(super) fn has_written_retired(&self, newer: &Transaction) -> bool {
        let mut retired = newer.snapshot.retired_after(self.version);
        retired.any(|prefix| self.writes.within(prefix.space, &prefix.range()).next().is_some())
    }
}
