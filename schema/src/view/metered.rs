//! Work on records, under the meter of the view's transaction: it ends at the deadline, and lets other requests run.

use super::View;
use crate::TransactionError;
use vivarium_consensus::Savepoint;
use vivarium_storage::meter::{self, Holding};
use vivarium_storage::runtime::{BoxFuture, mutant};

impl View<'_> {
    /// Runs synchronous work as a section of the meter.
    pub(crate) fn compute<T>(&mut self, work: impl FnOnce() -> T) -> Result<T, TransactionError> {
        Ok(self.transaction.meter().run(work)?)
    }

    /// Calls `each` with the numbers below `count`, and pauses when that is due.
    pub(crate) async fn repeat(
        &mut self,
        count: usize,
        mut each: impl FnMut(usize) + Send,
    ) -> Result<(), TransactionError> {
        let mut next = 0;
        while next < count {
            self.compute(|| {
                while next < count && !meter::is_due() {
                    each(next);
                    next += 1;
                }
            })?;
            self.pause().await?;
        }
        Ok(())
    }

    /// Charges work that was done outside a section, and pauses when that is due.
    pub(crate) async fn charge(&mut self, steps: usize) -> Result<(), TransactionError> {
        self.compute(|| meter::charge(steps))?;
        self.pause().await
    }

    /// Once the sections have done enough: waits for the memory of the buffered writes, and yields.
    pub(crate) async fn pause(&mut self) -> Result<(), TransactionError> {
        if self.transaction.meter().take_due() { self.pause_now().await } else { Ok(()) }
    }

    fn pause_now(&mut self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            if self.has_writes() && !mutant("buffered-writes-are-not-counted") {
                let bytes = self.transaction.memory_bytes(Savepoint::default());
                // Writes that fit into one commit are never refused for their memory.
                if meter::exceeds_limit(bytes) {
                    self.transaction.check_size()?;
                }
                meter::hold(Holding::Writes, bytes).await?;
            }
            Ok(self.transaction.pause().await?)
        })
    }
}
