//! The view's bucket operations: rows of the key-value space. `kv/` applies their rules and their expiry.

use super::View;
use crate::TransactionError;
use vivarium_consensus::RangeCursor;
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::{Cell, Key, Space};

impl View<'_> {
    pub(crate) async fn get_kv(&mut self, key: &Key) -> Result<Option<Cell>, TransactionError> {
        Ok(self.transaction.get_many(Space::KeyValue, std::slice::from_ref(key)).await?.pop().flatten())
    }

    pub(crate) async fn scan_kv(&mut self, scan: &Scan) -> Result<Vec<(Bytes, Cell)>, TransactionError> {
        Ok(self.transaction.scan_many(Space::KeyValue, std::slice::from_ref(scan)).await?.pop().unwrap_or_default())
    }

    /// The next batch of a cursor over pairs.
    pub(crate) async fn next_pairs(
        &mut self,
        cursor: &mut RangeCursor,
        limit: usize,
    ) -> Result<Option<Vec<(Bytes, Cell)>>, TransactionError> {
        assert!(cursor.space() == Space::KeyValue, "records are read only under their rules");
        Ok(cursor.next(self.transaction, limit).await?)
    }

    pub(crate) fn put_kv(&mut self, key: Key, value: Vec<u8>) {
        self.transaction.put(Space::KeyValue, key, value);
    }

    pub(crate) fn delete_kv(&mut self, key: Key) {
        self.transaction.delete(Space::KeyValue, key);
    }
}
