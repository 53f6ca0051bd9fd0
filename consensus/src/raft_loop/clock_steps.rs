//! Notices the steps of a leader's clock, and decides which times no longer name their moments.
//!
//! After a step back the leader cannot tell whether its clock is wrong now or was wrong before. Only a step that undoes
//! earlier ones tells.

use vivarium_storage::engine::AmbiguousTimes;
use vivarium_storage::runtime::{CLOCK_TOLERANCE_MICROS, Instant};
use vivarium_storage::{Mutation, Version};

/// Steps that are remembered. If an older one is undone, more times stay refused than need be.
const DEPARTURES_MAX: usize = 16;

/// The time, and the monotonic clock at that moment.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub micros: u64,
    pub at: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Ahead,
    Back,
}

/// A step that no later one has undone.
struct Departure {
    before: Reading,
    /// The newest version at that moment.
    last: Version,
    /// The earliest time that the clock has shown since.
    earliest_micros: u64,
    /// The periods that were recorded since.
    periods: Vec<AmbiguousTimes>,
}

/// The steps in one term.
#[derive(Default)]
pub(super) struct ClockSteps {
    newest: Option<Reading>,
    /// Oldest first.
    departures: Vec<Departure>,
    /// The newest period, while versions are ahead of the clock.
    open: Option<AmbiguousTimes>,
    /// The writes that the log has yet to take.
    pub unrecorded: Vec<Mutation>,
}

impl Reading {
    fn step_to(self, later: Reading) -> Option<Step> {
        let expected = self.micros.saturating_add((later.at - self.at).as_micros() as u64);
        let step = if later.micros > expected { Step::Ahead } else { Step::Back };
        (later.micros.abs_diff(expected) > CLOCK_TOLERANCE_MICROS).then_some(step)
    }
}

impl ClockSteps {
    /// Takes a reading, with `last` as the newest version in the log.
    pub fn observe(&mut self, reading: Reading, last: Version) {
        let previous = self.newest.replace(reading);
        let step = previous.and_then(|previous| previous.step_to(reading));
        let now = Version(reading.micros);
        let is_ahead = last.0 > now.0.saturating_add(CLOCK_TOLERANCE_MICROS);
        if let (Some(before), Some(_)) = (previous, step) {
            if let Some(from) = self.undo_departures(reading) {
                let step = self.record(from, last.max(now));
                self.open = is_ahead.then_some(step);
                return;
            }
            self.depart(Departure { before, last, earliest_micros: reading.micros, periods: Vec::new() });
        }
        self.open = match (step, self.open) {
            (Some(Step::Back), _) | (_, None) if is_ahead => Some(self.record(now, last)),
            // Each commit has moved the versions on by a microsecond.
            (_, Some(open)) if is_ahead && last.0 > open.until.0 + CLOCK_TOLERANCE_MICROS / 2 => {
                Some(self.record(now, last))
            }
            (_, open) if is_ahead => open,
            // The commits since the period began have had versions at its end.
            (Some(Step::Ahead), Some(open)) => {
                self.record(open.until, now);
                None
            }
            _ => None,
        };
    }

    fn depart(&mut self, departure: Departure) {
        if self.departures.len() == DEPARTURES_MAX {
            self.departures.remove(0);
        }
        for earlier in &mut self.departures {
            earlier.earliest_micros = earlier.earliest_micros.min(departure.earliest_micros);
        }
        self.departures.push(departure);
    }

    /// If the clock is back where it would be without its last steps, it was wrong since the first of them. Withdraws the
    /// periods that were recorded meanwhile, and returns the last time that has not become ambiguous.
    fn undo_departures(&mut self, reading: Reading) -> Option<Version> {
        let first = self.departures.iter().position(|departure| departure.before.step_to(reading).is_none())?;
        let undone = self.departures.split_off(first);
        self.unrecorded.extend(undone.iter().flat_map(|departure| &departure.periods).map(|period| period.deletion()));
        let Departure { before, last, earliest_micros, .. } = &undone[0];
        Some(Version(before.micros.min(last.0.max(*earliest_micros))))
    }

    fn record(&mut self, from: Version, until: Version) -> AmbiguousTimes {
        let period = AmbiguousTimes { from, until };
        if from < until {
            self.unrecorded.push(period.mutation());
            if let Some(departure) = self.departures.last_mut() {
                departure.periods.push(period);
            }
        }
        period
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::time::Duration;
    use vivarium_storage::runtime::now;

    /// The periods after a commit at each of these seconds, by a clock that is so many seconds ahead.
    fn periods(commits: &[(u64, i64)]) -> Vec<(u64, u64)> {
        let (began, mut steps) = (now(), ClockSteps::default());
        let (mut last, mut cells) = (0, BTreeMap::new());
        for (second, ahead) in commits {
            let micros = second.saturating_add_signed(*ahead) * 1_000_000;
            steps.observe(Reading { micros, at: began + Duration::from_secs(*second) }, Version(last));
            last = micros.max(last + 1);
            cells.extend(steps.unrecorded.drain(..).map(|write| (write.key, write.value)));
        }
        let seconds = |bytes: &[u8]| u64::from_be_bytes(bytes.try_into().unwrap()) / 1_000_000;
        cells.iter().filter_map(|(key, value)| Some((seconds(value.as_deref()?), seconds(&key[1..])))).collect()
    }

    #[test]
    fn only_the_times_around_a_wrong_clock_are_ambiguous() {
        assert!(periods(&[(1_000, 0), (1_010, 50), (1_020, 0), (1_030, 900), (9_000, 900)]).is_empty());
        assert_eq!(periods(&[(1_000, 0), (1_010, 900), (1_020, 0), (1_030, 0), (9_000, 0)]), [(1_000, 1_910)]);
        assert_eq!(periods(&[(1_000, 900), (1_010, 0), (1_020, 0)]), [(1_010, 1_900)]);
        assert_eq!(periods(&[(1_000, 0), (1_010, -900), (1_020, -900), (1_030, 0)]), [(1_000, 1_030)]);
        assert_eq!(periods(&[(1_000, 0), (1_010, 900), (1_020, -900), (1_030, 500), (1_040, 0)]), [(1_000, 1_910)]);
        let twice = periods(&[(1_000, 0), (1_010, 900), (1_020, 0), (1_030, 900), (1_040, 0)]);
        assert_eq!(twice, [(1_000, 1_910), (1_020, 1_930)]);
    }
}
