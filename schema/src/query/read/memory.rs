//! The memory budget of an operation: results that are kept until the response is written, and temporary buffers.

use crate::view::Record;
use crate::{ApiError, Code};

/// The total size of documents above which shared buffers are detected.
const SHARED_MIN: usize = 1 << 20;

/// Bytes in use, and their limit.
#[derive(Clone, Debug)]
pub(crate) struct MemoryBudget {
    kept: usize,
    bytes_max: usize,
}

impl MemoryBudget {
    pub(crate) fn new(bytes_max: usize) -> MemoryBudget {
        MemoryBudget { kept: 0, bytes_max }
    }

    /// Charges records and sort keys that are held until the response is written.
    ///
    /// # Errors
    /// `QUERY_TOO_COMPLEX` when they do not fit.
    pub(crate) fn keep(&mut self, records: &[Record], keys: &[Vec<u8>]) -> Result<(), ApiError> {
        let keys: usize = keys.iter().map(|key| size_of_val(key) + key.len()).sum();
        self.keep_bytes(bytes_of(records) + keys)
    }

    /// As [`MemoryBudget::keep`], for other results.
    pub(crate) fn keep_bytes(&mut self, bytes: usize) -> Result<(), ApiError> {
        self.kept += bytes;
        self.check(0)
    }

    /// Checks that a temporary buffer fits in addition to the results.
    ///
    /// # Errors
    /// `QUERY_TOO_COMPLEX` when they do not.
    pub(crate) fn check(&self, bytes: usize) -> Result<(), ApiError> {
        let limit = self.bytes_max;
        if self.kept.saturating_add(bytes) <= limit {
            return Ok(());
        }
        let message = format!(
            "The operation needs more than {limit} bytes of memory (limits.memory_bytes_max): ask for smaller pages, or page \
             with a cursor instead of an offset."
        );
        Err(ApiError::new(Code::QueryTooComplex, message).with("limit", limit))
    }
}

/// Bytes of records. A document that several of them share counts once.
pub(super) fn bytes_of(records: &[Record]) -> usize {
    let own = size_of_val(records);
    let documents: usize = records.iter().map(|record| record.bytes().len()).sum();
    if documents < SHARED_MIN {
        return own + documents;
    }
    let mut places: Vec<(usize, usize)> =
        records.iter().map(|record| (record.bytes().as_ptr().addr(), record.bytes().len())).collect();
    places.sort_unstable();
    places.dedup();
    own + places.iter().map(|(_, bytes)| bytes).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use vivarium_storage::engine::Bytes;

    fn records(value: &Bytes, count: usize) -> Vec<Record> {
        vec![Record::with_bytes(value.clone()); count]
    }

    #[test]
    fn a_document_that_records_share_counts_once() {
        let value = Bytes::from(&[7; 600_000][..]);
        let mut memory = MemoryBudget::new(1_700_000);
        memory.keep(&records(&value, 100), &[]).unwrap();
        memory.keep(&records(&value, 2), &[]).unwrap();
        assert!(memory.check(600_000).is_err());
        let failure = memory.keep(&records(&Bytes::from(&[8; 600_000][..]), 1), &[]).unwrap_err();
        assert_eq!(failure.code, Code::QueryTooComplex);
        assert!(failure.message.contains("limits.memory_bytes_max"), "{}", failure.message);
    }
}
