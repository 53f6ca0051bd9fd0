//! Lets a statement that has begun to write read the records as they were before it.

use super::Interactive;

impl Interactive {
    /// As [`vivarium_consensus::Transaction::keep_earlier_writes`].
    pub fn keep_earlier_writes(&mut self) {
        self.transaction.keep_earlier_writes();
    }

    /// As [`vivarium_consensus::Transaction::swap_earlier_writes`].
    pub fn swap_earlier_writes(&mut self) {
        self.transaction.swap_earlier_writes();
    }

    /// As [`vivarium_consensus::Transaction::drop_earlier_writes`].
    pub fn drop_earlier_writes(&mut self) {
        self.transaction.drop_earlier_writes();
    }
}
