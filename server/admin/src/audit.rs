//! The audit logs in the control plane: one hash chain per database, and one for the cluster.

use super::big_int::BigInt;
use super::context::{PAGE_MAX, database_of, scope, session_of};
use super::error::refused;
use super::page::page;
use async_graphql::{Context, Object, Result, SimpleObject};
use vivarium_schema::auth::AuditEntry;
use vivarium_schema::control::AuditLog;

/// A change of keys, rules, users, databases or members.
#[derive(SimpleObject)]
pub struct AuditRow {
    /// Its position in the log, from 1.
    sequence: BigInt,
    /// When it happened, in microseconds since 1970.
    at_micros: BigInt,
    /// The caller that made the change.
    actor: String,
    /// The kind of change, such as `key.create`.
    action: String,
    /// What was changed.
    detail: String,
    /// The SHA-256 of this row and the previous row's hash, in hex.
    hash: String,
}

/// The result of verifying a hash chain.
#[derive(SimpleObject)]
pub struct AuditVerification {
    /// The number of rows.
    rows: BigInt,
    /// The hash of the newest row; null for an empty log.
    newest_hash: Option<String>,
    /// The first row that is missing or altered; null if the chain is intact.
    broken_at: Option<BigInt>,
}

#[derive(Default)]
pub struct AuditQuery;

#[Object]
impl AuditQuery {
    /// The audit log of this database, newest first; at most 500 rows.
    async fn audit(
        &self,
        context: &Context<'_>,
        #[graphql(default = 100)] first: usize,
        #[graphql(desc = "Only rows with a lower sequence number.")] before: Option<BigInt>,
        #[graphql(desc = "Read the cluster's log. Needs a cluster admin.", default)] cluster: bool,
    ) -> Result<Vec<AuditRow>> {
        let (before, limit) = (before.map(|before| before.0), first.min(PAGE_MAX));
        let entries =
            AuditLog::of(database_of(context)?).entries(session_of(context)?, scope(cluster), before, limit + 1).await;
        Ok(page(context, entries.map_err(refused)?, limit).into_iter().map(AuditRow::from).collect())
    }

    /// Recomputes the hash chain of an audit log.
    async fn verify_audit(
        &self,
        context: &Context<'_>,
        #[graphql(default)] cluster: bool,
    ) -> Result<AuditVerification> {
        let report =
            AuditLog::of(database_of(context)?).verify(session_of(context)?, scope(cluster)).await.map_err(refused)?;
        Ok(AuditVerification {
            rows: report.entries.into(),
            newest_hash: report.newest.map(|hash| hash.to_string()),
            broken_at: report.broken_at.map(BigInt),
        })
    }
}

impl From<AuditEntry> for AuditRow {
    fn from(entry: AuditEntry) -> AuditRow {
        let AuditEntry { sequence, time, actor, action, detail, hash } = entry;
        AuditRow { sequence: sequence.into(), at_micros: time.into(), actor, action, detail, hash: hash.to_string() }
    }
}
