//! What a session learns of other sessions, and its signals to them.
//!
//! Invariant: the guard decides which sessions a caller sees and signals, and no literal of a statement is shown.

use super::Context;
use super::sqlstate::of_failure;
use crate::catalog::{LockEntry, SessionEntry};
use crate::port::{Activity, Signal};
use vivarium_schema::interactive::{AdvisoryLock, LockOwner};
use vivarium_sql_engine::Result;

impl Context {
    /// The rows of `pg_stat_activity`: sessions of this node.
    pub fn sessions(&self) -> Vec<SessionEntry> {
        let (now_micros, mut entries) = (self.port.runtime.now_micros().cast_signed(), Vec::new());
        for (backend, address) in self.guard.sessions() {
            let report = backend.report().clone();
            let (activity, elapsed) = backend.activity();
            let wait_event = match activity {
                _ if report.awaited.is_some() => Some(("Lock", "advisory")),
                _ if report.is_queued => Some(("Lock", "transactionid")),
                Activity::Idle | Activity::IdleInTransaction => Some(("Client", "ClientRead")),
                Activity::Sending => Some(("Client", "ClientWrite")),
                Activity::Active => None,
            };
            entries.push(SessionEntry {
                pid: backend.id,
                user: report.user,
                application: report.application,
                address,
                state: if activity == Activity::Sending { Activity::Active } else { activity }.name(),
                wait_event,
                query: report.statement.as_ref().map(|(running, _)| running.without_literals()).unwrap_or_default(),
                began_micros: report.began_micros,
                transaction_micros: report.transaction_micros.filter(|_| activity != Activity::Idle),
                query_micros: report.statement.map(|(_, began_micros)| began_micros),
                state_micros: now_micros - i64::try_from(elapsed.as_micros()).unwrap_or(0),
            });
        }
        entries
    }

    /// The rows of `pg_locks`: the holders on all nodes, and the waiters among [`Context::sessions`].
    pub fn advisory_locks(&self) -> Result<Vec<LockEntry>> {
        let held = self.wait(AdvisoryLock::held(&self.database, self.deadline()))?;
        let held = held.into_iter().map(|(lock, owner)| LockEntry { lock, owner, is_granted: true });
        let awaited = self.guard.sessions().into_iter().filter_map(|(backend, _)| {
            let lock = backend.report().awaited?;
            Some(LockEntry { lock, owner: LockOwner::of(&self.database, backend.id), is_granted: false })
        });
        Ok(held.chain(awaited).collect())
    }

    /// `pg_cancel_backend` and `pg_terminate_backend`.
    pub(super) fn signal(&self, pid: i64, signal: Signal) -> Result<bool> {
        let Ok(id) = u32::try_from(pid) else { return Ok(false) };
        self.refuse_if_speculative()?;
        let is_sent = self.guard.signal(id, signal).map_err(of_failure)?;
        // It may have signalled itself.
        self.check().map(|()| is_sent)
    }
}
