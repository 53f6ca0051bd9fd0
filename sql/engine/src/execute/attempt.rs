//! Attempts: reads that only make a statement quicker, and may give up.
//!
//! Invariant: an attempt that exceeds the source's limit on reads gives up, and leaves that limit to the plain way.

use super::Env;
use crate::{Reads, Result, SqlState};

impl Env {
    /// Runs `work`, which gives up by returning `None`. `if_done` says how its reads count if it does not give up.
    pub(super) fn attempt<T>(&self, if_done: Reads, work: impl FnOnce() -> Result<Option<T>>) -> Result<Option<T>> {
        let mut work = Some(work);
        let mut outcome = Ok(None);
        self.context.source.attempt(&mut || {
            let work = work.take().expect("a source runs an attempt at most once");
            outcome = match work() {
                Err(error) if error.code == SqlState::PROGRAM_LIMIT_EXCEEDED => Ok(None),
                other => other,
            };
            if matches!(outcome, Ok(None)) { Reads::Speculative } else { if_done }
        })?;
        outcome
    }
}
