//! The Prometheus metrics of the backups that this node has served since it started, and the state of its cluster's own.
//!
//! Only backups of all databases count, so that one of a single database cannot hide that the others have none.

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use vivarium_backup::recovery_point::timestamp;
use vivarium_backup::{BackupStatus, Step};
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
    restorable_from: Gauge<f64, AtomicU64>,
    snapshot: Gauge<f64, AtomicU64>,
    gap: Gauge<f64, AtomicU64>,
    failing: Family<[(&'static str, &'static str); 1], Gauge>,
}

/// What a node knows of the backup that its cluster takes by itself.
#[derive(Default)]
pub struct OwnBackupStatus {
    target: OnceLock<String>,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// The leader's status.
    status: BackupStatus,
    /// Why this node, which does not lead, cannot read the store.
    access_failure: Option<String>,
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

    /// The oldest moment from which there is no gap.
    pub fn restorable_from(&self) -> Option<String> {
        self.status().restorable_from.map(timestamp)
    }

    /// The newest moment that can be restored.
    pub fn restorable_until(&self) -> Option<String> {
        self.status().restorable_until.map(timestamp)
    }

    /// When the newest snapshot was stored.
    pub fn newest_snapshot(&self) -> Option<String> {
        self.status().newest_snapshot.map(timestamp)
    }

    /// Whether moments before [`OwnBackupStatus::restorable_from`] are kept that do not adjoin it.
    pub fn has_gap(&self) -> bool {
        self.status().has_gap
    }

    /// The names of the steps that are failing.
    pub fn failing_steps(&self) -> Vec<&'static str> {
        self.status().failures.into_keys().map(Step::name).collect()
    }

    /// Why those steps have failed.
    pub fn problem(&self) -> Option<String> {
        self.status().problem()
    }

    /// The leader's status, with this node's own failure.
    pub(crate) fn status(&self) -> BackupStatus {
        let known = self.known();
        let mut status = known.status.clone();
        if let Some(failure) = &known.access_failure {
            status.failures.insert(Step::Check, failure.clone());
        }
        status
    }

    pub(crate) fn set_access_failure(&self, failure: Option<String>) {
        self.known().access_failure = failure;
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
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
        let help = "The oldest moment from which the cluster's own backup has no gap; 0 if none is known";
        registry.register("restorable_from_timestamp_seconds", help, self.restorable_from.clone());
        let help = "When the newest snapshot of the cluster's own backup was stored; 0 if none is known";
        registry.register("snapshot_timestamp_seconds", help, self.snapshot.clone());
        let help = "The end of the newest gap in the cluster's own backup; 0 if it has none";
        registry.register("gap_timestamp_seconds", help, self.gap.clone());
        registry.register("failing", "1 while a step of the cluster's own backup fails", self.failing.clone());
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

    /// Records the status of the cluster's own backup.
    pub(crate) fn stored(&self, status: BackupStatus) {
        if let Some(newest) = status.restorable_until {
            self.followed(None, newest);
        }
        self.own.known().status = status;
    }

    /// Sets the gauges as of `now`.
    pub fn sample(&self, now: Version) {
        let status = self.own.status();
        let seconds = |time: Option<Version>| match self.own.target.get() {
            Some(_) => Duration::from_micros(time.unwrap_or_default().0).as_secs_f64(),
            None => f64::NAN,
        };
        self.restorable.set(seconds(status.restorable_until));
        self.restorable_from.set(seconds(status.restorable_from));
        self.snapshot.set(seconds(status.newest_snapshot));
        self.gap.set(seconds(if status.has_gap { status.restorable_from } else { None }));
        for step in Step::ALL {
            self.failing.get_or_create(&[("step", step.name())]).set(status.failures.contains_key(&step).into());
        }
        // A clock that was ahead must not hide that later backups are missing.
        self.covered.fetch_min(now.0, Ordering::Relaxed);
        self.sent.fetch_min(now.0, Ordering::Relaxed);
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

        // The clock was ahead, and is set back.
        gauges.snapshot_sent(None, second(9_000_000));
        gauges.followed(None, second(9_000_000));
        assert_eq!([100_001, 100_061].map(sample), ["100001 0", "100001 60"]);
    }
}
