//! What a transaction needs while its caller waits for a client: its size, and more time.

use super::Interactive;
use super::filtered::FilteredScan;
use crate::view::remembered_bytes;
use vivarium_storage::runtime::Instant;

impl Interactive {
    /// The estimated memory of its writes, its undo log, its read set, its memo and its uncommitted schemas.
    pub fn memory_bytes(&self) -> usize {
        let filtered: usize = self.filtered.iter().map(FilteredScan::memory_bytes).sum();
        let own = self.schema_bytes() + self.passed_over.memory_bytes() + filtered;
        self.transaction.memory_bytes(self.checked) + remembered_bytes(&self.transaction) + own
    }

    /// Frees the writes since the last savepoint. For a transaction that has failed, and can only go back there.
    pub fn discard_unsaved(&mut self) {
        if let Some(depth) = self.savepoints.len().checked_sub(1) {
            self.roll_back_to(depth);
        }
    }

    /// Moves its deadline, if this one is later.
    pub fn postpone(&mut self, deadline: Instant) {
        if deadline > self.deadline {
            self.deadline = deadline;
            self.transaction.limit_reads(self.database.limits().read_limit(deadline));
        }
    }
}
