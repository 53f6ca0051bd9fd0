//! A continuous backup's request for the commits after its position, and the server's answer.

use super::frame::{self, Frame, FrameHeader};
use super::{BackupRefusal, snapshot};
use serde::Deserialize;
use std::time::Duration;
use vivarium_consensus::{LogHolder, Node};
use vivarium_schema::database::backup_filter;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::offload;
use vivarium_storage::{DatabaseId, Version};

/// An estimate for reading and compressing a page, which keeps that work off the request threads.
const READ_TIME: Duration = Duration::from_millis(10);

/// The query string of `/admin/backup/log`.
#[derive(Deserialize)]
pub struct LogRequest {
    /// The id of the cluster that the backup was started for.
    pub cluster: String,
    /// The only database of the backup; `None` for all.
    pub database: Option<u32>,
    /// The id under which the node retains its log for this backup.
    pub holder: u64,
    /// The index of the last entry in the backup.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The version of the last commit in the backup.
    pub version: u64,
}

impl LogRequest {
    /// The path with the query string.
    pub fn path(&self) -> String {
        let LogRequest { cluster, database, holder, index, term, version } = self;
        let database = database.map(|id| format!("&database={id}")).unwrap_or_default();
        format!(
            "/admin/backup/log?cluster={cluster}{database}&holder={holder}&index={index}&term={term}&version={version}"
        )
    }

    /// The next commits of the database `only`, or else of all; and the time up to which the backup has stored every
    /// commit, as this request shows.
    ///
    /// # Errors
    /// [`BackupRefusal`].
    pub async fn answer(self, node: &Node, only: Option<DatabaseId>) -> Result<(Frame, Version), BackupRefusal> {
        if self.cluster != node.status().cluster || self.database.map(DatabaseId) != only {
            return Err(BackupRefusal::OtherSource);
        }
        let asked_at = Version(node.runtime().now_micros());
        let (snapshot, node) = (snapshot(node).await?, node.clone());
        let after = Position { index: self.index, term: self.term, version: Version(self.version) };
        let holder = LogHolder { database: only, id: self.holder };
        offload(
            READ_TIME,
            Box::pin(async move {
                let page = node.read_log(&snapshot, holder, after, backup_filter(only)).await?.inspect_err(|gap| {
                    tracing::warn!(index = after.index, %gap, "a continuous backup has a gap");
                })?;
                let through = if page.has_more { page.end.version } else { page.end.version.max(asked_at) };
                let header = FrameHeader { after: after.index, end: page.end, through, has_more: page.has_more };
                let covered = page.commits.first().map_or(through, |missing| missing.version()).min(asked_at);
                Ok((Frame { header, body: frame::pack(&page.commits) }, covered))
            }),
        )
        .await
    }
}
