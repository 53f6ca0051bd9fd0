//! Records membership in the cluster's audit log.
//!
//! A Raft configuration change cannot carry an audit row, and joins, replacements and recoveries bypass the control
//! plane. The leader therefore appends a row whenever the members differ from the last recorded ones.

use std::time::Duration;
use vivarium_consensus::{NodeStatus, Role};
use vivarium_http::AppState;
use vivarium_schema::auth::Scope;
use vivarium_schema::control::AuditLog;
use vivarium_schema::{Database, Session, TransactionError};
use vivarium_storage::runtime::BoxFuture;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const ACTION: &str = "member.change";
/// How far back the last recorded members are searched. Beyond that they are recorded again.
const SEARCH_ROWS_MAX: usize = 1000;

/// Runs for the life of the server. A cluster without keys records nothing.
pub fn audit_members(state: AppState) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut recorded = None;
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let status = state.node().status();
            // In another term, another leader may have appended rows.
            let current = (status.term, describe(&status));
            if matches!(status.role, Role::Leader)
                && recorded.as_ref() != Some(&current)
                && state.databases().is_closed().unwrap_or(false)
                && let Some(database) = state.database()
            {
                match record(database, &current.1).await {
                    Ok(()) => recorded = Some(current),
                    Err(abort) => {
                        tracing::debug!(
                            reason = abort.into_failure().message,
                            "cannot record the membership in the audit log yet"
                        )
                    }
                }
            }
        }
    })
}

async fn record(database: &Database, members: &str) -> Result<(), TransactionError> {
    let session = Session::admin();
    let rows = AuditLog::of(database).entries(&session, Scope::Cluster, None, SEARCH_ROWS_MAX).await?;
    if rows.iter().find(|row| row.action == ACTION).is_some_and(|row| row.detail == members) {
        return Ok(());
    }
    AuditLog::of(database).record(&session, Scope::Cluster, ACTION, members).await
}

fn describe(status: &NodeStatus) -> String {
    let sorted = |nodes: &[u64]| {
        let mut nodes = nodes.to_vec();
        nodes.sort_unstable();
        nodes
    };
    format!("voters {:?}, learners {:?}", sorted(&status.voters), sorted(&status.learners))
}
