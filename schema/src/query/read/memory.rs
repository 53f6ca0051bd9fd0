//! The memory budget of an operation: results that are kept until the response is written, and temporary buffers.

use crate::view::Record;
use crate::{ApiError, Code};

/// The total size of documents above which shared buffers are detected.
const SHARED_MIN: usize = 1 << 20;

/// Bytes in use, and their limit.
#[derive(Clone, Debug)]
pub struct MemoryBudget {
    kept: usize,
    bytes_max: usize,
}

impl MemoryBudget {
    /// A budget of which nothing is in use.
    pub fn new(bytes_max: usize) -> MemoryBudget {
        MemoryBudget { kept: 0, bytes_max }
    }

    /// Charges records and sort keys that are held until the response is written.
    ///
    /// # Errors
    /// `QUERY_TOO_COMPLEX` when they do not fit.
    pub fn keep(&mut self, records: &[Record], keys: &[Vec<u8>]) -> Result<(), ApiError> {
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
    pub fn check(&self, bytes: usize) -> Result<(), ApiError> {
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
