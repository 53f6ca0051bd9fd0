//! The memo: results that the caller has computed from a transaction's reads, and wants to use again.
//!
//! Invariant: a memo is handed out only while those reads would give the same results, and are still in the read set.

use super::Transaction;
use std::any::Any;
use vivarium_storage::Version;
use vivarium_storage::engine::ShardSet;

/// The caller's results, and the state that they were computed in.
pub(super) struct Memo {
    state: ReadState,
    contents: Box<dyn Any + Send + Sync>,
}

/// Everything that decides the result of a read.
#[derive(Clone, Copy, PartialEq, Eq)]
struct ReadState {
    version: Version,
    changes: u64,
    skipped: ShardSet,
    opens_documents: bool,
}

impl Transaction {
    /// The caller's memo. It is empty again after a write, a rollback or a move to another snapshot, and after reads
    /// have left the read set. A fork has a memo of its own.
    pub fn memo<T: Any + Default + Send + Sync>(&mut self) -> &mut T {
        let state = self.read_state();
        self.memo.take_if(|memo| memo.state != state);
        let memo = self.memo.get_or_insert_with(|| Box::new(Memo { state, contents: Box::new(T::default()) }));
        memo.contents.downcast_mut().expect("all callers keep the same type of memo")
    }

    /// The memo that occupies memory now, to measure it. Its results may be outdated.
    pub fn allocated_memo<T: Any>(&self) -> Option<&T> {
        self.memo.as_ref()?.contents.downcast_ref()
    }

    /// Frees the memo.
    pub fn forget_memo(&mut self) {
        self.memo = None;
    }

    fn read_state(&self) -> ReadState {
        ReadState {
            version: self.version,
            changes: self.writes.changes(),
            skipped: self.skipped,
            opens_documents: self.opens_documents,
        }
    }
}
