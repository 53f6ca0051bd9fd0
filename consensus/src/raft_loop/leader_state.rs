//! The volatile state of a leader for one term: the newest version, the conflict window and the watermark schedule.

use super::clock_steps::ClockSteps;
use crate::conflict_check::{ConflictWindow, FieldUpdate, SharedWindow};
use std::collections::VecDeque;
use std::sync::MutexGuard;
use std::time::Duration;
use vivarium_storage::runtime::{CLOCK_TOLERANCE_MICROS, Instant, Runtime, mutant, sometimes};
use vivarium_storage::{Key, Space, Version};

/// How long history stays readable, so that cursors and running queries keep their snapshot.
pub const HISTORY: Duration = Duration::from_secs(15 * 60);
/// How often the watermark moves. History is kept for at most two intervals longer than promised.
const WATERMARK_EVERY: Duration = Duration::from_secs(60);
/// The delay before a new leader first advances it, so that a node that restarts often does not keep history forever.
const WATERMARK_FIRST: Duration = Duration::from_secs(1);

/// Set by a simulation that reads every version after its run, however far its clocks jump.
#[cfg(madsim)]
pub static KEEPS_ALL_VERSIONS: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// The state of a leader for one term.
pub(super) struct LeaderState {
    /// The first entry of this term. Once it is applied, so are all entries of earlier terms.
    pub since: u64,
    /// The commit index when the last follower left; followers may have served reads up to it. `None` while there are
    /// followers.
    pub alone_since: Option<u64>,
    pub clock_steps: ClockSteps,
    /// When it counts as idle, unless a client commits before that.
    pub idle_at: Option<Instant>,
    /// The newest version in the log.
    last: Version,
    window: SharedWindow,
    watermark_due: Instant,
    /// The newest version at each watermark check, by the monotonic clock. The front is the latest sample that is old
    /// enough.
    samples: VecDeque<(Instant, Version)>,
    /// The clock skew warning is logged once per term.
    should_warn_of_skew: bool,
}

impl LeaderState {
    /// Starts a term at entry `since`, with `last` as the newest version in the log.
    pub fn new(since: u64, last: Version, now: Instant) -> LeaderState {
        // A planted bug: a leader that trusts its empty window.
        let floor = if mutant("new-leader-admits-old-snapshots") { Version(0) } else { last };
        LeaderState {
            since,
            alone_since: None,
            idle_at: None,
            clock_steps: ClockSteps::default(),
            last,
            window: SharedWindow::new(ConflictWindow::new(floor)),
            watermark_due: now + WATERMARK_FIRST,
            samples: VecDeque::from([(now, last)]),
            should_warn_of_skew: true,
        }
    }

    /// The newest version in the log.
    pub fn last(&self) -> Version {
        self.last
    }

    /// The conflict window.
    pub fn window(&self) -> MutexGuard<'_, ConflictWindow> {
        self.window.lock()
    }

    /// The window, for the row locks of the term.
    pub fn shared_window(&self) -> SharedWindow {
        self.window.clone()
    }

    /// The version of the next commit: the current time, unless the clock is behind the log.
    pub fn next_version(&self, runtime: &Runtime) -> Version {
        if mutant("commit-version-uses-wall-clock") {
            return Version(runtime.now_micros());
        }
        Version(runtime.now_micros().max(self.last.0 + 1))
    }

    /// Records a commit that was appended to the log.
    pub fn record_commit(&mut self, version: Version, keys: Vec<(Space, Key)>, updates: Box<[FieldUpdate]>) {
        self.window().add_with_fields(version, keys, updates);
        self.last = version;
    }

    /// When the next watermark check is due.
    pub fn watermark_due(&self) -> Instant {
        self.watermark_due
    }

    /// Puts the check off, as if the term had just begun.
    pub fn postpone_watermark(&mut self, now: Instant) {
        self.watermark_due = now + WATERMARK_FIRST;
    }

    /// Computes the next watermark and schedules the following check. It never exceeds `applied`, so the newest
    /// snapshot stays readable however old the last commit is.
    ///
    /// A version gives its commit's age only if the wall clock was and is correct. The leader therefore uses its own
    /// monotonic samples, and the wall clock only early in its term, for older commits.
    pub fn next_watermark(&mut self, now: Instant, micros: u64, applied: Version) -> Version {
        self.watermark_due = now + WATERMARK_EVERY;
        self.warn_of_clock_skew(micros);
        #[cfg(madsim)]
        if KEEPS_ALL_VERSIONS.load(std::sync::atomic::Ordering::Relaxed) {
            return Version(0);
        }
        self.samples.push_back((now, self.last));
        let is_old = |sample: Option<&(Instant, Version)>| sample.is_some_and(|(at, _)| *at + HISTORY <= now);
        while is_old(self.samples.get(1)) {
            self.samples.pop_front();
        }
        self.age_window(now);
        let newest_then = self.samples.front().map_or(applied, |(_, version)| *version);
        let by_clock = Version(micros.saturating_sub(HISTORY.as_micros() as u64));
        let oldest = if is_old(self.samples.front()) { newest_then } else { newest_then.min(by_clock) };
        oldest.min(applied)
    }

    /// Forgets the writes whose history has ended. Otherwise only a commit ages the window, and an idle leader has none.
    fn age_window(&mut self, now: Instant) {
        if let Some((_, version)) = self.samples.front().filter(|(at, _)| *at + HISTORY <= now) {
            self.window().forget_through(*version);
        }
    }

    fn warn_of_clock_skew(&mut self, micros: u64) {
        let ahead = self.last.0.saturating_sub(micros);
        if ahead > CLOCK_TOLERANCE_MICROS && std::mem::take(&mut self.should_warn_of_skew) {
            tracing::warn!(
                ahead_s = ahead / 1_000_000,
                "the newest commit is later than this node's clock: one of the clocks was wrong when it was written, or this one is \
                 now. Until the clock catches up, commits carry the wrong time"
            );
            sometimes("versions are ahead of the clock");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use vivarium_storage::runtime::now;

    #[test]
    fn versions_go_by_the_clock_unless_it_is_behind_the_log() {
        let runtime = Runtime::seeded(1);
        let clock = runtime.now_micros();
        let behind = LeaderState::new(1, Version(clock - 1_000_000), now());
        assert!(behind.next_version(&runtime).0 >= clock);
        let ahead = LeaderState::new(1, Version(clock + 3_600_000_000), now());
        assert_eq!(ahead.next_version(&runtime).0, clock + 3_600_000_001);
    }

    const HISTORY_MICROS: u64 = HISTORY.as_micros() as u64;

    #[test]
    fn a_new_leader_goes_by_the_clock_and_never_passes_the_newest_commit() {
        let now = now();
        let last = Version(20 * HISTORY_MICROS);
        let mut leader_state = LeaderState::new(1, last, now);
        assert_eq!(leader_state.watermark_due(), now + WATERMARK_FIRST);
        let later = now + WATERMARK_EVERY;
        assert_eq!(leader_state.next_watermark(later, HISTORY_MICROS + 50, Version(HISTORY_MICROS)), Version(50));
        assert_eq!(leader_state.watermark_due(), later + WATERMARK_EVERY);
        assert_eq!(leader_state.next_watermark(later, 10 * HISTORY_MICROS, Version(70)), Version(70));
    }

    /// The watermarks over one hour of a leader that commits every minute, with a clock that is `ahead` while it
    /// writes.
    fn an_hour(ahead: impl Fn(u64) -> u64) -> Vec<(u64, u64)> {
        const MINUTE: u64 = 60 * 1_000_000;
        let (began, clock) = (now(), 1_000 * HISTORY_MICROS);
        let mut leader_state = LeaderState::new(1, Version(clock), began);
        let mut versions = vec![clock];
        let watermark = |minute: u64| {
            let micros = clock + minute * MINUTE + ahead(minute);
            let version = leader_state.last().0.max(micros - 1) + 1;
            leader_state.record_commit(Version(version), Vec::new(), Box::default());
            versions.push(version);
            let next = leader_state.next_watermark(began + WATERMARK_EVERY * minute as u32, micros, Version(version));
            // The minutes of history that are still readable.
            let readable = versions.iter().filter(|version| **version >= next.0).count() as u64 - 1;
            (minute, readable)
        };
        (1..=60).map(watermark).collect()
    }

    #[test]
    fn history_is_dropped_after_its_time_wherever_the_clock_is() {
        const YEAR: u64 = 365 * 24 * 3_600 * 1_000_000;
        let once = |minute: u64| if minute == 20 { YEAR } else { 0 };
        let from_then_on = |minute: u64| if minute >= 20 { YEAR } else { 0 };
        for (minute, readable) in [an_hour(|_| 0), an_hour(once), an_hour(from_then_on)].concat() {
            assert!(readable >= minute.min(15), "{readable} minutes can be read at minute {minute}");
            assert!(readable <= 17, "{readable} minutes are kept at minute {minute}");
        }
        // History from an earlier term with a fast clock expires just as soon.
        let began = now();
        let mut leader_state = LeaderState::new(1, Version(YEAR), began);
        assert_eq!(leader_state.next_watermark(began + HISTORY / 2, HISTORY_MICROS, Version(YEAR)), Version(0));
        assert_eq!(leader_state.next_watermark(began + HISTORY, HISTORY_MICROS, Version(YEAR)), Version(YEAR));
    }

    #[test]
    fn a_commit_moves_the_newest_version_and_fills_the_window() {
        let mut leader_state = LeaderState::new(1, Version(5), now());
        leader_state.record_commit(Version(9), vec![(Space::Index, [1].into())], Box::default());
        assert_eq!(leader_state.last(), Version(9));
        let mut read_set = crate::conflict_check::ReadSet::default();
        let key: vivarium_storage::Key = [1].into();
        read_set.key(Space::Index, &key);
        read_set.normalize();
        assert!(leader_state.window().find_conflict(Version(8), &read_set).is_some());
        assert!(leader_state.window().find_conflict(Version(9), &read_set).is_none());
    }

    #[test]
    fn the_window_of_an_idle_leader_empties_and_still_refuses_older_snapshots() {
        let began = now();
        let mut leader_state = LeaderState::new(1, Version(5), began);
        leader_state.record_commit(Version(9), vec![(Space::Index, [1].into())], Box::default());
        let has_writes = [1, 15, 16].map(|minutes| {
            leader_state.next_watermark(began + Duration::from_secs(60 * minutes), 9, Version(9));
            leader_state.window().bytes() > 0
        });
        assert_eq!(has_writes, [true, true, false]);
        let read_set = crate::conflict_check::ReadSet::default();
        let conflicts =
            [8, 9].map(|snapshot| leader_state.window().find_conflict(Version(snapshot), &read_set).is_some());
        assert_eq!(conflicts, [true, false]);
    }
}
