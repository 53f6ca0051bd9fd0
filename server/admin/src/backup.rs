//! The state of the backup that a cluster takes by itself.

use async_graphql::{Context, Object, SimpleObject};
use std::sync::Arc;
use vivarium_http::OwnBackupStatus;

/// The continuous backup of `[backup]`, as this node knows it.
#[derive(SimpleObject)]
pub struct Backup {
    /// Where it is stored.
    target: String,
    /// The newest moment that can be restored, in the form that `restore --at` takes; null if none is known.
    restorable_until: Option<String>,
    /// Why this node's last attempt to write or read it has failed.
    problem: Option<String>,
}

#[derive(Default)]
pub struct BackupQuery;

#[Object]
impl BackupQuery {
    /// The cluster's own backup; null if this node's configuration has no `backup.target`.
    async fn backup(&self, context: &Context<'_>) -> async_graphql::Result<Option<Backup>> {
        let status = context.data::<Arc<OwnBackupStatus>>()?;
        let (restorable_until, problem) = (status.restorable_until(), status.problem());
        Ok(status.target().map(|target| Backup { target, restorable_until, problem }))
    }
}
