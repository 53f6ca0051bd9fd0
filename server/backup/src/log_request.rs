//! A continuous backup's request for the commits after its position, and the server's answer.
//!
//! Invariant: a frame claims no time at or after the version of a commit that is still in flight.

use super::archive::Manifest;
use super::frame::{self, Frame, FrameHeader};
use super::{BackupRefusal, snapshot};
use serde::Deserialize;
use std::time::Duration;
use vivarium_consensus::{LogGap, LogHolder, Node};
use vivarium_schema::database::backup_filter;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::{self, CLOCK_TOLERANCE_MICROS, offload};
use vivarium_storage::{DatabaseId, Snapshot, Version};

/// An estimate for reading and compressing a page, which keeps that work off the request threads.
const READ_TIME: Duration = Duration::from_millis(10);
/// How long a frame waits for the leader's time. Without it, the frame reaches only to its last commit.
const LOG_END_TIME_MAX: Duration = Duration::from_secs(1);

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
    /// An earlier index after which the node retains its log, for the generation that is to come.
    pub hold: Option<u64>,
    /// Whether a cluster was refused for lacking that commit. A purged log then counts as another history.
    #[serde(default)]
    pub contested: bool,
}

impl LogRequest {
    /// The request for the frame after `end` in the log of this manifest.
    pub fn after(manifest: &Manifest, end: Position) -> LogRequest {
        let Manifest { cluster, database, holder, .. } = manifest.clone();
        let Position { index, term, version: Version(version) } = end;
        LogRequest { cluster, database, holder, index, term, version, hold: None, contested: false }
    }

    /// The path with the query string.
    pub fn path(&self) -> String {
        let LogRequest { cluster, database, holder, index, term, version, hold, contested } = self;
        let database = database.map(|id| format!("&database={id}")).unwrap_or_default();
        let hold = hold.map(|index| format!("&hold={index}")).unwrap_or_default();
        let contested = if *contested { "&contested=true" } else { "" };
        format!(
            "/admin/backup/log?cluster={cluster}{database}&holder={holder}&index={index}&term={term}&version={version}\
             {hold}{contested}"
        )
    }

    /// What a gap in the node's log means for this backup.
    pub(crate) fn gap_of(&self, gap: LogGap) -> LogGap {
        if self.contested && gap == LogGap::Purged { LogGap::Diverged } else { gap }
    }

    /// The next commits of the database `only`, or else of all; and the time up to which the backup has stored every
    /// acknowledged commit, as this request shows.
    ///
    /// # Errors
    /// [`BackupRefusal`].
    pub async fn answer(self, node: &Node, only: Option<DatabaseId>) -> Result<(Frame, Version), BackupRefusal> {
        if self.cluster != node.status().cluster || self.database.map(DatabaseId) != only {
            return Err(BackupRefusal::OtherSource);
        }
        let asked_at = Version(node.runtime().now_micros());
        let log_end = node.log_end(runtime::now() + LOG_END_TIME_MAX).await.inspect_err(|error| {
            tracing::debug!(%error, "a frame of a continuous backup reaches only to its last commit");
        });
        let log_end = log_end.ok();
        let (snapshot, node) = (snapshot(node).await?, node.clone());
        let after = Position { index: self.index, term: self.term, version: Version(self.version) };
        let holder = LogHolder { database: only, id: self.holder };
        offload(
            READ_TIME,
            Box::pin(async move {
                let held = self.hold.unwrap_or(after.index);
                let page = node.read_log_holding(&snapshot, holder, held, after, backup_filter(only)).await?;
                let page = page.map_err(|gap| self.gap_of(gap)).inspect_err(|gap| {
                    tracing::warn!(index = after.index, %gap, "this node cannot continue a continuous backup");
                })?;
                let acknowledged = if page.has_more { page.end.version } else { page.end.version.max(asked_at) };
                let through = log_end.map_or(page.end.version, |end| end.complete_through(page.end)).min(acknowledged);
                let mut header = FrameHeader { after: after.index, end: page.end, through, has_more: page.has_more };
                mark_clock_steps(&mut header, after.version, &snapshot, node.runtime().now_micros())?;
                let covered = page.commits.first().map_or(acknowledged, |missing| missing.version()).min(asked_at);
                Ok((Frame { header, body: frame::pack(&page.commits) }, covered))
            }),
        )
        .await
    }
}

/// Lowers `through` below the frame's last version if versions are ahead of the clock, or if one of its commits, which
/// follow `after`, records that they were. See [`FrameHeader::is_ahead_of_clock`].
fn mark_clock_steps(
    header: &mut FrameHeader,
    after: Version,
    snapshot: &Snapshot,
    now_micros: u64,
) -> vivarium_consensus::Result<()> {
    if header.end.version.0 > now_micros.saturating_add(CLOCK_TOLERANCE_MICROS) {
        header.through = Version(now_micros);
    }
    let periods = snapshot.ambiguous_times()?;
    for (period, recorded) in &periods {
        if after < *recorded && *recorded <= header.end.version {
            // The next frame then tells the present time.
            header.has_more = true;
            header.through = header.through.min(period.from);
        }
    }
    // A restore takes an adjoining period that such a frame leaves out for withdrawn.
    if header.has_more && header.is_ahead_of_clock() {
        for (period, _) in periods.iter().rev() {
            if period.until.0.saturating_add(2 * CLOCK_TOLERANCE_MICROS) >= header.through.0 {
                header.through = header.through.min(period.from);
            }
        }
    }
    Ok(())
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;
    use crate::Plain;
    use crate::archive::{Generation, LogWriter};
    use crate::clock_steps::{check_time, warnings};
    use std::path::Path;
    use vivarium_consensus::{CommitOptions, Consistency, NodeOptions};
    use vivarium_storage::runtime::Runtime;
    use vivarium_storage::{Space, StoreOptions, WalOptions};

    async fn next_frame(node: &Node, end: Position) -> FrameHeader {
        let request = LogRequest::after(&Manifest { cluster: node.status().cluster, ..Manifest::default() }, end);
        request.answer(node, None).await.unwrap().0.header
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn frames_claim_no_commit_that_they_lack_and_advance_while_idle() {
        let dir = tempfile::TempDir::new().unwrap();
        let (store, wal) = (StoreOptions::default(), WalOptions::default());
        let options =
            NodeOptions { dir: dir.path().join("data"), store, wal, runtime: Runtime::seeded(1), cluster: None };
        let node = Node::open(options).await.unwrap();
        let mut last = next_frame(&node, snapshot(&node).await.unwrap().position()).await;
        for _ in 0..100 {
            let deadline = runtime::now() + Duration::from_secs(20);
            let mut transaction = node.begin(Consistency::Strong, deadline).await.unwrap();
            transaction.put(Space::Index, [1; 9].into(), vec![1]);
            let commit = tokio::task::JoinSet::from_iter([transaction.commit(CommitOptions::default(), deadline)]);
            let (before, mut claimed) = (last.end.version, last.through);
            while last.end.version == before && runtime::now() < deadline {
                claimed = claimed.max(last.through);
                last = next_frame(&node, last.end).await;
            }
            let version = commit.join_all().await.remove(0).unwrap().version;
            assert!(claimed < version, "a frame reaches {claimed} without the commit {version}");
        }
        node.runtime().skew(10_000_000);
        // The leader may have a watermark in flight.
        let (wanted, deadline) = (last.through.0 + 9_000_000, runtime::now() + Duration::from_secs(20));
        while next_frame(&node, last.end).await.through.0 < wanted {
            assert!(runtime::now() < deadline, "an idle backup does not advance");
        }
        assert_eq!(snapshot(&node).await.unwrap().version(), last.end.version, "it needs no commit");
        node.close().await.unwrap();
    }

    /// Commits once under each clock, and fetches the log after those that `is_fetched` accepts. Returns the true time
    /// and the version of each commit.
    async fn follow(dir: &Path, hours_ahead: &[i64], is_fetched: impl Fn(i64) -> bool) -> Vec<(Version, Version)> {
        let (store, wal) = (StoreOptions::default(), WalOptions::default());
        let options = NodeOptions { dir: dir.join("data"), store, wal, runtime: Runtime::seeded(1), cluster: None };
        let (node, generation) = (Node::open(options).await.unwrap(), Generation::next(dir).unwrap());
        let manifest = Manifest { cluster: node.status().cluster, ..Manifest::default() };
        let start = snapshot(&node).await.unwrap().position();
        let mut log = LogWriter::create(&generation.log(), manifest, start).unwrap();
        std::fs::write(generation.snapshot(), "").unwrap();
        let mut moments = Vec::new();
        for hours in hours_ahead {
            node.runtime().skew(hours * 3_600_000_000);
            let deadline = runtime::now() + Duration::from_secs(20);
            let mut transaction = node.begin(Consistency::Strong, deadline).await.unwrap();
            transaction.put(Space::Index, [1; 9].into(), vec![1]);
            let version = transaction.commit(CommitOptions::default(), deadline).await.unwrap().version;
            let mut is_due = is_fetched(*hours);
            while is_due {
                log.append(log.request().answer(&node, None).await.unwrap().0, &Plain).unwrap();
                is_due = log.last().has_more;
            }
            moments.push((Version(Runtime::seeded(0).now_micros()), version));
        }
        node.close().await.unwrap();
        moments
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_time_after_a_clock_was_ahead_is_refused_with_the_nearest_versions() {
        // A backup that was stopped may come back only when the clock has caught up.
        for is_following in [true, false] {
            let dir = tempfile::TempDir::new().unwrap();
            let moments = follow(dir.path(), &[0, 0, 24, 0, 0, 48], |hours| is_following || hours == 48).await;
            check_time(dir.path(), moments[0].0).unwrap();
            for (time, _) in &moments[2..5] {
                assert!(check_time(dir.path(), *time).unwrap_err().message.contains("clock was set back"));
            }
            let refusal = check_time(dir.path(), moments[3].0).unwrap_err().message;
            let names = |(_, version): &(Version, Version)| refusal.contains(&format!("`--at {}` restores", version.0));
            assert_eq!(moments[3..5].iter().all(names), is_following, "{refusal}");
            assert_eq!(warnings(&Generation::list(dir.path()).unwrap()).len(), 1);
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_time_before_a_clock_was_behind_is_right_once_the_clock_has_returned() {
        let dir = tempfile::TempDir::new().unwrap();
        let moments = follow(dir.path(), &[0, 0, -24, -24, 0, 0], |_| true).await;
        let accepted = [0, 2, 3, 4].map(|nth| check_time(dir.path(), moments[nth].0).is_ok());
        assert_eq!(accepted, [true, false, false, true]);

        let dir = tempfile::TempDir::new().unwrap();
        let (time, _) = follow(dir.path(), &[0, 0, -24], |_| true).await[0];
        let refusal = check_time(dir.path(), time).unwrap_err().message;
        assert!(refusal.contains(&format!("`--at {}` restores the state when the clock first", time.0)), "{refusal}");
    }
}
