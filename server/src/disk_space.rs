//! Measures free disk space, and tells the node when it falls below the reserve: a node that cannot write stops.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{DiskSpace, Node};
use vivarium_http::Metrics;
use vivarium_http::config::Settings;

/// Room for the next log segments, pending flushes, the history of deletes, and the copy of a journal at a restart.
const RESERVE_BYTES_DEFAULT: u64 = 1 << 30;
/// The polling interval far from the reserve, and within [`NEAR_BYTES`] of it.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const NEAR_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// More than a node writes in one long interval.
const NEAR_BYTES: u64 = 2 << 30;
/// The cap of the warning threshold on large disks.
const WARNING_BYTES_MAX: u64 = 10 << 30;
/// With less than this, a failed write is put down to a full disk.
const FULL_BYTES: u64 = 1 << 20;
/// How long the report of a stop waits for a measurement.
const MEASURE_TIME_MAX: Duration = Duration::from_secs(1);

/// Watches the data folder's disk.
pub struct SpaceMonitor {
    folder: PathBuf,
    reserve_bytes: Option<u64>,
    node: Node,
    metrics: Arc<Metrics>,
    level: DiskSpace,
    /// The free space at the last warning.
    warned: Option<u64>,
}

/// Free and total bytes of a file system.
#[derive(Clone, Copy, Debug)]
struct Space {
    free: u64,
    total: u64,
}

impl SpaceMonitor {
    /// Measures once, so that a node that starts below its reserve takes no write.
    pub async fn start(settings: &Settings, node: Node, metrics: Arc<Metrics>) -> SpaceMonitor {
        let (folder, reserve_bytes) = (settings.data.clone(), settings.storage.reserve_bytes);
        let mut monitor = SpaceMonitor { folder, reserve_bytes, node, metrics, level: DiskSpace::Enough, warned: None };
        monitor.poll().await;
        monitor
    }

    /// Polls until it is dropped.
    pub async fn run(mut self) {
        loop {
            let interval = self.poll().await;
            tokio::time::sleep(interval).await;
        }
    }

    /// Returns the time until the next poll.
    async fn poll(&mut self) -> Duration {
        let Some(space) = measure(&self.folder).await else { return POLL_INTERVAL };
        let reserve = self.reserve_bytes.unwrap_or(RESERVE_BYTES_DEFAULT.min(space.total / 2));
        let space = self.shrink_column_files(space.free.saturating_sub(reserve)).await.unwrap_or(space);
        let (Space { free, total }, folder) = (space, self.folder.display());
        self.metrics.disk.free_bytes.set(i64::try_from(free).unwrap_or(i64::MAX));
        self.metrics.disk.reserve_bytes.set(i64::try_from(reserve).unwrap_or(i64::MAX));
        if space.wants_warning(&mut self.warned) {
            tracing::warn!(free, total, reserve, %folder, "the disk is nearly full");
        }
        let level = level(free, reserve, self.level);
        if level != std::mem::replace(&mut self.level, level) {
            self.node.set_disk_space(level);
            match level {
                DiskSpace::Enough => tracing::info!(free, reserve, %folder, "the disk has free space again"),
                DiskSpace::BelowReserve => {
                    tracing::error!(free, reserve, %folder, "the disk is full: writes that add data are rejected");
                }
                DiskSpace::Exhausted => {
                    tracing::error!(free, reserve, %folder, "the disk is full: writes are rejected, even deletes");
                }
            }
        }
        if free < reserve.saturating_add(NEAR_BYTES) { NEAR_POLL_INTERVAL } else { POLL_INTERVAL }
    }

    /// Makes cached columns give way before a write is refused. Returns the space afterwards, if files were deleted.
    async fn shrink_column_files(&self, spare_bytes: u64) -> Option<Space> {
        let store = self.node.store().ok().filter(|it| it.snapshot().segments().set_spare_disk_bytes(spare_bytes))?;
        tokio::task::spawn_blocking(move || store.snapshot().segments().delete_unused_files()).await.ok()?;
        measure(&self.folder).await
    }
}

/// The reason for a stop, with a note if the disk is full. The store does not say why a background write failed.
pub async fn explain_stop(folder: &Path, reason: String) -> String {
    match tokio::time::timeout(MEASURE_TIME_MAX, measure(folder)).await {
        Ok(Some(Space { free, .. })) if free < FULL_BYTES => format!("the disk is full ({free} bytes free): {reason}"),
        _ => reason,
    }
}

/// Deletes may use two thirds of the reserve. A level ends a sixteenth above its threshold, so that it does not flap.
fn level(free: u64, reserve: u64, before: DiskSpace) -> DiskSpace {
    let thresholds = [(DiskSpace::Exhausted, reserve / 3), (DiskSpace::BelowReserve, reserve)];
    let margin = |level, threshold: u64| if before >= level { threshold / 16 } else { 0 };
    let mut reached =
        thresholds.into_iter().filter(|(level, bytes)| free < bytes.saturating_add(margin(*level, *bytes)));
    reached.next().map_or(DiskSpace::Enough, |(level, _)| level)
}

/// `None` when `statvfs` fails.
async fn measure(folder: &Path) -> Option<Space> {
    let folder = folder.to_owned();
    // The call may block on a failing disk.
    let disk = tokio::task::spawn_blocking(move || rustix::fs::statvfs(folder)).await.ok()?.ok()?;
    // Some network file systems report no size at all.
    (disk.f_blocks > 0).then(|| Space { free: disk.f_bavail * disk.f_frsize, total: disk.f_blocks * disk.f_frsize })
}

impl Space {
    /// True at 10 % free, then whenever free space halves. `warned` is the free space at the last warning.
    fn wants_warning(self, warned: &mut Option<u64>) -> bool {
        let threshold = (self.total / 10).min(WARNING_BYTES_MAX);
        if self.free > threshold {
            *warned = None;
            return false;
        }
        let wants = warned.is_none_or(|before| self.free <= before / 2 && self.free < before);
        if wants {
            *warned = Some(self.free);
        }
        wants
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_come_at_a_tenth_and_at_each_half_of_it() {
        let mut warned = None;
        let mut wants = |free| Space { free, total: 1000 }.wants_warning(&mut warned);
        assert_eq!(
            [500, 101, 100, 90, 51, 50, 49, 10, 200, 99, 0, 0].map(&mut wants),
            [false, false, true, false, false, true, false, true, false, true, true, false]
        );
        assert!(!Space { free: 11 << 30, total: 1 << 50 }.wants_warning(&mut None), "a tenth of a large disk is much");
    }

    #[test]
    fn a_level_begins_at_its_threshold_and_ends_a_little_above_it() {
        use DiskSpace::{BelowReserve, Enough, Exhausted};
        let mut now = Enough;
        let levels = [960, 959, 1019, 320, 319, 339, 340, 1020].map(|free| {
            now = level(free, 960, now);
            now
        });
        let expected = [Enough, BelowReserve, BelowReserve, BelowReserve, Exhausted, Exhausted, BelowReserve, Enough];
        assert_eq!(levels, expected);
        assert_eq!(level(0, 0, Enough), Enough, "a reserve of 0 refuses nothing");
    }
}
