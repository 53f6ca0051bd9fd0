//! The byte quota. Each node measures the database from time to time, so a database can exceed its quota by what is
//! written between two measurements.

use crate::database::lasting::Lasting;
use crate::database::{Database, Quotas, registry};
use crate::{ApiError, Code, TransactionError};
use std::sync::atomic::Ordering;
use vivarium_consensus::{Node, Transaction};
use vivarium_storage::runtime::BoxFuture;

impl Database {
    /// The database's quotas, as this node knows them.
    pub fn quotas(&self) -> Quotas {
        self.inner.registration.quotas(self.node())
    }

    /// Counts the bytes of all records, index entries, key-value pairs and jobs, before compression. The byte quota
    /// is compared with the latest result.
    ///
    /// # Errors
    /// Node errors.
    pub fn measure(&self) -> BoxFuture<'_, Result<u64, TransactionError>> {
        Box::pin(self.inner.lasting.measure(self.node()))
    }

    /// Refuses a transaction's writes if they enlarge a database that has reached its byte quota.
    pub(in crate::database) async fn check_quota(&self, transaction: &Transaction) -> Result<(), TransactionError> {
        let Some(limit) = self.inner.registration.quotas_in(transaction)?.bytes else { return Ok(()) };
        if self.inner.lasting.measured_bytes.load(Ordering::Relaxed) < limit || !transaction.grows_data().await? {
            return Ok(());
        }
        let message = "The database has reached its storage quota. Delete records or jobs, or have the quota raised.";
        Err(ApiError::new(Code::Forbidden, message).with("quota", "bytes").into())
    }
}

impl Lasting {
    /// See [`Database::measure`].
    pub(crate) async fn measure(&self, node: &Node) -> Result<u64, TransactionError> {
        let mut bytes = 0;
        for (space, range) in registry::quota_ranges(self.id) {
            bytes += node.measure(space, range).await?;
        }
        self.measured_bytes.store(bytes, Ordering::Relaxed);
        Ok(bytes)
    }
}
