//! The byte quota. Each node measures its own store from time to time, so a database can exceed its quota by what is
//! written between two measurements.

use super::{Database, Quotas, registry};
use crate::{Abort, Code, Failure};
use std::sync::atomic::Ordering;
use vivarium_consensus::Transaction;
use vivarium_storage::engine::Scan;
use vivarium_storage::key::successor;

/// Rows that are measured between yields.
const AT_ONCE: usize = 1_000;

impl Database {
    /// The database's quotas, as this node knows them.
    pub fn quotas(&self) -> Quotas {
        self.inner.registration.quotas(self.node())
    }

    /// Counts the bytes of all records, index entries and key-value pairs on this node, before compression. The byte quota
    /// is compared with the latest result.
    ///
    /// # Errors
    /// Those of the node.
    pub async fn measure(&self) -> Result<u64, Abort> {
        let mut bytes = 0;
        for (space, range) in registry::data_ranges(self.id()) {
            let mut scan = Scan { range, reverse: false, limit: AT_ONCE };
            loop {
                // A new snapshot for each batch: a long-lived one would pin history.
                let snapshot = self.node().store()?.snapshot();
                let mut last = None;
                for row in snapshot.scan(space, &scan, snapshot.version())? {
                    let (key, cell) = row?;
                    bytes += (key.len() + cell.value.len()) as u64;
                    last = Some(key);
                }
                let Some(last) = last else { break };
                scan.range.start = successor(&last);
                tokio::task::yield_now().await;
            }
        }
        self.inner.measured_bytes.store(bytes, Ordering::Relaxed);
        Ok(bytes)
    }

    /// Refuses a transaction's writes in a dropped database, or if they enlarge one that has reached its byte quota.
    pub(super) fn check_write(&self, transaction: &mut Transaction) -> Result<(), Abort> {
        self.inner.registration.check_live(transaction)?;
        let Some(limit) = self.inner.registration.quotas_in(transaction)?.bytes else { return Ok(()) };
        if self.inner.measured_bytes.load(Ordering::Relaxed) < limit || !transaction.grows_data()? {
            return Ok(());
        }
        let message = "The database has reached its storage quota. Nothing was written: delete records, or have the quota raised.";
        Err(Failure::new(Code::Forbidden, message).with("quota", "bytes").into())
    }
}
