//! The Prometheus metrics of the backups that this node has served since it started, and the state of its cluster's own.
//!
//! Only backups of all databases count, so that one of a single database cannot hide that the others have none.

use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use vivarium_backup::recovery_point::timestamp;
use vivarium_storage::{DatabaseId, Version};

/// After this time a continuous backup counts as ended, or as moved to another node.
const LAG_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The metrics with the prefix `vivarium_backup`.
#[derive(Default)]
pub struct BackupGauges {
    /// When the last complete snapshot began, in microseconds.
    sent: AtomicU64,
    /// The time up to which the most advanced continuous backup has all commits.
    covered: AtomicU64,
    last_success: Gauge,
    follow_lag: Gauge<f64, AtomicU64>,
    /// The backup of `[backup]`.
    pub own: Arc<OwnBackupStatus>,
    restorable: Gauge<f64, AtomicU64>,
}

/// What a node knows of the backup that its cluster takes by itself.
#[derive(Default)]
pub struct OwnBackupStatus {
    target: OnceLock<String>,
    /// The newest moment that can be restored, in microseconds; 0 if none is known.
    restorable: AtomicU64,
    problem: Mutex<Option<String>>,
}

impl OwnBackupStatus {
    /// Records that there is such a backup.
    pub fn begin(&self, target: &Path) {
        self.target.get_or_init(|| target.display().to_string());
    }

    /// Where it is stored; `None` if there is none.
    pub fn target(&self) -> Option<String> {
        self.target.get().cloned()
    }

    /// The newest moment that can be restored.
    pub fn restorable_until(&self) -> Option<String> {
        Some(self.restorable.load(Ordering::Relaxed)).filter(|micros| *micros > 0).map(Version).map(timestamp)
    }

    /// Why the last attempt has failed.
    pub fn problem(&self) -> Option<String> {
        self.problem.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn set_problem(&self, problem: Option<&str>) {
        *self.problem.lock().unwrap_or_else(PoisonError::into_inner) = problem.map(str::to_owned);
    }
}

impl BackupGauges {
    /// Adds them to a registry.
    pub fn register(&self, registry: &mut Registry) {
        let registry = registry.sub_registry_with_prefix("backup");
        let help = "The newest time that a backup through this node covers; 0 if there was none since it started";
        registry.register("last_success_timestamp_seconds", help, self.last_success.clone());
        let help = "How far the continuous backup through this node is behind; NaN if there is none";
        registry.register("follow_lag_seconds", help, self.follow_lag.clone());
        let help =
            "The newest moment that the cluster's own backup can restore; 0 if none is known, NaN without a target";
        registry.register("restorable_timestamp_seconds", help, self.restorable.clone());
    }

    /// Records a snapshot that was sent completely.
    pub fn snapshot_sent(&self, only: Option<DatabaseId>, began: Version) {
        if only.is_none() {
            self.sent.fetch_max(began.0, Ordering::Relaxed);
        }
    }

    /// Records that a continuous backup has stored all commits up to a time.
    pub fn followed(&self, only: Option<DatabaseId>, covered: Version) {
        if only.is_none() {
            self.covered.fetch_max(covered.0, Ordering::Relaxed);
        }
    }

    /// Records how far the cluster's own backup reaches; `None` if its store has nothing.
    pub(crate) fn stored(&self, newest: Option<Version>) {
        let Some(newest) = newest else { return self.own.restorable.store(0, Ordering::Relaxed) };
        // A new generation begins before the end of its predecessor.
        self.own.restorable.fetch_max(newest.0, Ordering::Relaxed);
        self.followed(None, newest);
    }

    /// Sets the gauges as of `now`.
    pub fn sample(&self, now: Version) {
        let restorable = Duration::from_micros(self.own.restorable.load(Ordering::Relaxed));
        self.restorable.set(self.own.target.get().map_or(f64::NAN, |_| restorable.as_secs_f64()));
        let covered = self.covered.load(Ordering::Relaxed);
        let newest = covered.max(self.sent.load(Ordering::Relaxed));
        self.last_success.set(i64::try_from(newest / 1_000_000).unwrap_or(i64::MAX));
        let lag = Duration::from_micros(now.0.saturating_sub(covered));
        self.follow_lag.set(if covered > 0 && lag < LAG_MAX { lag.as_secs_f64() } else { f64::NAN });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_grows_while_nothing_follows_and_single_databases_do_not_count() {
        let (gauges, second) = (BackupGauges::default(), |seconds: u64| Version(seconds * 1_000_000));
        let sample = |seconds| {
            gauges.sample(second(seconds));
            format!("{} {}", gauges.last_success.get(), gauges.follow_lag.get())
        };
        gauges.snapshot_sent(Some(DatabaseId(2)), second(5));
        gauges.followed(Some(DatabaseId(2)), second(5));
        assert_eq!(sample(6), "0 NaN");
        gauges.snapshot_sent(None, second(7));
        assert_eq!(sample(8), "7 NaN");
        gauges.followed(None, second(9));
        assert_eq!([10, 70, 100_000].map(sample), ["9 1", "9 61", "9 NaN"]);
    }
}
