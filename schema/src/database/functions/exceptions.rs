//! For the simulator: each exception that a module does not catch, also on a node that crashes before anybody asks.

use super::log::LogLine;
use crate::database::request::execution::Execution;
use std::sync::OnceLock;

static OBSERVER: OnceLock<fn(Exception)> = OnceLock::new();

/// A call that has thrown, or has exceeded a limit. `tx.fail` is none.
#[derive(Clone, Debug)]
pub struct Exception {
    /// As in the log of functions.
    pub line: LogLine,
    /// It is part of a job, so no client is told.
    pub is_in_job: bool,
}

/// Reports the exceptions of all nodes of this process from now on. Only the first call counts.
pub fn observe_exceptions(observer: fn(Exception)) {
    OBSERVER.get_or_init(|| observer);
}

impl Execution<'_> {
    pub(super) fn publish_exception(&self, line: LogLine) {
        if let Some(observer) = OBSERVER.get() {
            observer(Exception { line, is_in_job: self.lineage.is_some() });
        }
    }
}
