//! What a continuous backup does when a step fails: it retries, turns to the next node, accepts a gap, or ends.
//!
//! Invariant: only a step's own success ends its failure.

use super::successor::Successor;
use super::{FetchError, Fetched, Follower, Notice};
use crate::recovery_point::timestamp;
use crate::{Encryption, Error, ErrorKind, Result, Step};
use std::time::Duration;
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, Instant, mutant, sometimes};

/// How often a lasting failure of the log is reported again.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);
/// Refusals per node before the follower gives up. A restarting local server's key may be briefly unavailable.
const REFUSALS_MAX: usize = 3;

/// The failures of the log since its last success.
#[derive(Default)]
pub(super) struct Outage {
    pub failures: usize,
    pub store_failures: u32,
    /// The last that is retried.
    pub message: Option<String>,
    refusals: usize,
    /// Whether a node lacks commits of the backup. Another node's purged log then excuses nothing.
    has_diverged: bool,
    reported: Option<Instant>,
}

impl<E: Encryption> Follower<E> {
    /// Ends the log if no node can continue it. Returns any other error.
    pub(super) fn accept_gap(&mut self, error: FetchError) -> Fetched<()> {
        let reason = match &error {
            FetchError::Gap(reason) => reason,
            // A planted bug: a cluster that was rolled back begins a generation.
            FetchError::Diverged(reason) if mutant("backup-follows-diverged-writer") => reason,
            _ => return Err(error),
        };
        // Another node may still have the entries.
        if self.outage.failures + 1 < self.options.nodes.len() || self.outage.has_diverged {
            return Err(error);
        }
        self.outage.failures += 1;
        if let Some(log) = self.log.take() {
            sometimes("a continuous backup has a gap, because the log was purged");
            if self.damage.is_none() {
                self.status.restorable_until = Some(log.writer.last().through);
            }
            self.ended = Some(log.span());
            self.report_gap(log.writer.last().through, reason);
            self.outage.message = Some(format!("{reason} A new snapshot is needed."));
            // Its log is behind the one that has ended.
            if matches!(self.successor, Successor::CatchingUp(_)) {
                self.successor = Successor::None;
            }
        }
        Ok(())
    }

    /// Prepares the next attempt, or returns the failure that ends the backup.
    pub(super) fn recover(&mut self, error: FetchError) -> Result<()> {
        // If the backup never started, a wrong endpoint or URL is more likely than an outage.
        let has_started = self.newest.is_some();
        // No other node would help.
        if let FetchError::Failed(failure @ Error { kind: ErrorKind::StoreUnavailable, .. }) = error {
            if !has_started {
                return Err(failure);
            }
            sometimes("a continuous backup waits for its store");
            self.outage.store_failures = self.outage.store_failures.saturating_add(1);
            self.report_outage(failure.message);
            return Ok(());
        }
        let nodes = self.options.nodes.len();
        self.outage.failures += 1;
        self.outage.has_diverged |=
            matches!(error, FetchError::Diverged(_)) && !mutant("backup-follows-diverged-writer");
        let all_were_asked = self.outage.failures >= nodes;
        match error {
            FetchError::Gap(_) | FetchError::Diverged(_) if all_were_asked && self.outage.has_diverged => {
                return Err(self.refuse_diverged());
            }
            FetchError::Gap(_) | FetchError::Diverged(_) => {}
            FetchError::Failed(failure) if all_were_asked && !has_started => return Err(failure),
            FetchError::Postponed(message) | FetchError::Failed(Error { kind: ErrorKind::Unreachable, message }) => {
                self.report_outage(message);
            }
            FetchError::Failed(failure) => {
                self.outage.refusals += 1;
                if failure.kind != ErrorKind::Refused || self.outage.refusals >= REFUSALS_MAX * nodes {
                    return Err(failure);
                }
            }
        }
        sometimes("a continuous backup turns to the next node");
        self.node = (self.node + 1) % nodes;
        Ok(())
    }

    /// Notes that the log goes on.
    pub(super) fn end_outage(&mut self) {
        if std::mem::take(&mut self.outage).reported.is_some() {
            self.notices.push(Notice::Warning("The backup has resumed.".to_owned()));
            // The same outage has probably failed the last inspection.
            if self.status.failures.contains_key(&Step::Check) {
                self.inspections.make_due();
            }
        }
        // A planted bug: one success clears every failure.
        if mutant("backup-success-clears-problems") {
            self.status.failures.clear();
        }
    }

    /// Records the failure of a step other than the log, and warns when it begins or changes.
    pub(super) fn fail(&mut self, step: Step, message: String) {
        if self.status.failures.get(&step) != Some(&message) {
            self.notices.push(Notice::Warning(format!("Warning: {message}")));
        }
        self.status.failures.insert(step, message);
    }

    /// Ends the failure of a step other than the log.
    pub(super) fn succeed(&mut self, step: Step) {
        if self.status.failures.remove(&step).is_some() {
            self.notices.push(Notice::Warning(format!("The backup's step `{}` works again.", step.name())));
        }
    }

    pub(super) fn report_gap(&mut self, since: Version, reason: &str) {
        self.notices.push(Notice::Warning(format!(
            "WARNING: THE BACKUP HAS A GAP. {reason}\nTaking a new snapshot. No moment between {} and that snapshot can be restored.",
            timestamp(since)
        )));
    }

    /// The failure for a cluster that lacks stored commits. It marks the generation, because the cluster may purge the
    /// log entries that show the difference, and would then seem to have only a gap.
    fn refuse_diverged(&mut self) -> Error {
        sometimes("a continuous backup refuses a diverged writer");
        let span = self.span().expect("only a backup that has begun has commits to lack");
        if self.contested != Some(span.last.end.version)
            && let Err(error) = span.generation.contest(span.last.end.version)
        {
            self.notices.push(Notice::Warning(format!("Warning: the rejection was not recorded. {error}")));
        }
        let message = format!(
            "{} has a different history from this cluster, up to {}: the cluster's data was rolled back, or is a copy. \
             Nothing was saved or deleted. To get the stored commits back, restore the backup. To continue with the \
             cluster as it is, back it up to a new directory or prefix.",
            self.dir.display(),
            timestamp(span.through())
        );
        Error::new(ErrorKind::Refused, message)
    }

    fn report_outage(&mut self, message: String) {
        if self.outage.reported.is_none_or(|reported| reported.elapsed() >= REMINDER_INTERVAL) {
            let warning = format!("Warning: the backup was interrupted and is retrying. {message}");
            self.notices.push(Notice::Warning(warning));
            self.outage.reported = Some(runtime::now());
        }
        self.outage.message = Some(message);
    }
}
