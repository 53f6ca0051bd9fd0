//! Monitors free disk space, with a metric and early warnings: a node that cannot write stops.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use vivarium_http::Metrics;

/// The polling interval: a few hundred megabytes of writes.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// The cap of the warning threshold on large disks.
const WARNING_BYTES_MAX: u64 = 10 << 30;

/// Free and total bytes of a file system.
#[derive(Clone, Copy, Debug)]
struct Space {
    free: u64,
    total: u64,
}

/// Polls until it is dropped.
pub async fn watch(folder: PathBuf, metrics: Arc<Metrics>) {
    let mut warned = None;
    loop {
        let path = folder.clone();
        // The call may block on a failing disk.
        let space = tokio::task::spawn_blocking(move || space(&path)).await.expect("to look does not panic");
        if let Some(space) = space {
            metrics.disk_free_bytes.set(i64::try_from(space.free).unwrap_or(i64::MAX));
            if space.wants_warning(&mut warned) {
                let Space { free, total } = space;
                tracing::warn!(free, total, folder = %folder.display(), "the disk is nearly full: the node stops when it is full");
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// `None` when `statvfs` fails.
fn space(folder: &Path) -> Option<Space> {
    let disk = rustix::fs::statvfs(folder).ok()?;
    Some(Space { free: disk.f_bavail * disk.f_frsize, total: disk.f_blocks * disk.f_frsize })
}

impl Space {
    /// True at 10 % free, then whenever free space halves. `warned` is the free space at the last warning.
    fn wants_warning(self, warned: &mut Option<u64>) -> bool {
        let threshold = (self.total / 10).min(WARNING_BYTES_MAX);
        if self.free > threshold {
            *warned = None;
            return false;
        }
        let wants = warned.is_none_or(|before| self.free <= before / 2);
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
            [500, 101, 100, 90, 51, 50, 49, 10, 200, 99].map(&mut wants),
            [false, false, true, false, false, true, false, true, false, true]
        );
        assert!(!Space { free: 11 << 30, total: 1 << 50 }.wants_warning(&mut None), "a tenth of a large disk is much");
        assert!(space(Path::new("/")).is_some_and(|space| space.total >= space.free));
    }
}
