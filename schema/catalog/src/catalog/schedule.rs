//! `@schedule`, and the times of its runs.
//!
//! Invariant: a time of day runs once, also where summer time skips or repeats it, and where the node that planned one
//! run has other zone data than the node that plans the next.

use super::cron::{self, Cron};
use crate::scalar::{self, Scalar};
use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};
use serde::{Deserialize, Serialize};
use std::fmt;
use vivarium_storage::ValueRef;
use vivarium_storage::runtime::mutant;

const SECOND_MICROS: i64 = 1_000_000;

/// `@schedule`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// The export.
    pub run: String,
    /// When it runs.
    #[serde(flatten)]
    pub times: Times,
}

/// The times of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Times {
    /// At `offset` past each multiple of `every` since 1970.
    Every {
        /// Positive.
        every_micros: i64,
        /// Less than `every_micros`.
        offset_micros: i64,
    },
    /// At the local times of a cron line.
    Cron {
        /// A valid line, with one space between its fields.
        cron: String,
        /// A name of the IANA's database.
        time_zone: String,
    },
}

/// One run of a schedule, as a node has planned it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Run {
    /// When it is due.
    pub due_micros: i64,
    /// Of a cron line, the local time that it is for: the seconds from 1970 to what the zone's clocks show.
    pub local_seconds: Option<i64>,
}

/// A cron line in its zone. Its times are in seconds.
struct Calendar {
    cron: Cron,
    zone: TimeZone,
}

/// The zone of this name in the data that is built in. The host's data would differ from node to node.
pub(crate) fn time_zone(name: &str) -> Option<TimeZone> {
    TimeZoneDatabase::bundled().get(name).ok().filter(|zone| !zone.is_unknown())
}

impl Schedule {
    /// Its first time after `micros`.
    pub fn next_after(&self, micros: i64) -> i64 {
        self.first_run(micros).due_micros
    }

    /// Its first run after `micros`.
    pub fn first_run(&self, micros: i64) -> Run {
        self.run_after(Run { due_micros: micros, local_seconds: None }, micros)
    }

    /// The run that follows `previous`, which ends at `now_micros`. Times that have passed meanwhile are left out.
    pub fn run_after(&self, previous: Run, now_micros: i64) -> Run {
        let micros = now_micros.max(previous.due_micros);
        match &self.times {
            Times::Every { every_micros, offset_micros } => {
                let passed = micros.saturating_sub(*offset_micros).rem_euclid(*every_micros);
                Run { due_micros: micros.saturating_add(every_micros - passed), local_seconds: None }
            }
            Times::Cron { cron, time_zone: name } => {
                let cron = Cron::parse(cron).expect("a catalog has only valid lines");
                // A zone may be newer than this release.
                let zone = time_zone(name).filter(|_| !mutant("cron-ignores-its-zone"));
                let calendar = Calendar { cron, zone: zone.unwrap_or_else(|| TimeZone::fixed(previous.offset())) };
                let next = calendar.run_after(previous, micros.div_euclid(SECOND_MICROS));
                next.unwrap_or(Run { due_micros: i64::MAX, local_seconds: None })
            }
        }
    }
}

impl Run {
    /// The offset of its zone, or else that of UTC.
    fn offset(self) -> Offset {
        let seconds = self.local_seconds.map(|local| local - self.due_micros.div_euclid(SECOND_MICROS));
        seconds.and_then(|seconds| Offset::from_seconds(seconds.try_into().ok()?).ok()).unwrap_or(Offset::UTC)
    }
}

/// Its local time, in RFC 3339.
impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = Timestamp::from_microsecond(self.due_micros).unwrap_or(Timestamp::MAX);
        match self.offset() {
            offset if offset == Offset::UTC => write!(f, "{time}"),
            offset => write!(f, "{}", time.display_with_offset(offset)),
        }
    }
}

/// `every "P1D" with the offset "PT3H"`, or `at "0 3 * * *" in Europe/Berlin`.
impl fmt::Display for Times {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let duration = |micros: &i64| {
            let mut text = Vec::new();
            scalar::write_json(Scalar::Duration, ValueRef::Duration(*micros), &mut text);
            String::from_utf8_lossy(&text).into_owned()
        };
        match self {
            Times::Every { every_micros, offset_micros } => {
                write!(f, "every {} with the offset {}", duration(every_micros), duration(offset_micros))
            }
            Times::Cron { cron, time_zone } => write!(f, "at \"{cron}\" in {time_zone}"),
        }
    }
}

impl Calendar {
    /// `now` is not before `previous`.
    fn run_after(&self, previous: Run, now: i64) -> Option<Run> {
        let due = previous.due_micros.div_euclid(SECOND_MICROS);
        let next = match previous.local_seconds {
            _ if self.cron.has_all_hours() || mutant("cron-follows-the-wall-clock") => self.next_showing(now)?,
            // Other zone data has planned that run. In this node's data, its local time is at another moment.
            Some(local) if self.local(due)? != local && !mutant("cron-trusts-other-zone-data") => {
                self.next_reaching(self.reached(local)? + (now - due))?
            }
            _ => self.next_reaching(now)?,
        };
        Some(Run { due_micros: next.max(now + 1) * SECOND_MICROS, local_seconds: Some(self.local(next)?) })
    }

    /// The first moment after `time` at which the clocks show a time of the line, for the first or the second time.
    fn next_showing(&self, mut time: i64) -> Option<i64> {
        loop {
            let start = time + 1;
            let offset = self.local(start)? - start;
            let next = self.cron.next_after(time + offset)? - offset;
            match self.change_after(start) {
                Some(change) if change <= next => time = change - 1,
                _ => return Some(next),
            }
        }
    }

    /// The first moment after `time` at which the clocks reach a time of the line that they had not reached before.
    fn next_reaching(&self, time: i64) -> Option<i64> {
        let mut local = self.local(time)?;
        loop {
            local = self.cron.next_after(local)?;
            let next = self.reached(local)?;
            if next > time {
                return Some(next);
            }
        }
    }

    /// The first moment at which the clocks show this local time, or jump over it.
    fn reached(&self, local: i64) -> Option<i64> {
        let under = |offset: Offset| local - i64::from(offset.seconds());
        match self.zone.to_ambiguous_timestamp(cron::date_time(local)?).offset() {
            AmbiguousOffset::Unambiguous { offset } | AmbiguousOffset::Fold { before: offset, .. } => {
                Some(under(offset))
            }
            AmbiguousOffset::Gap { after, .. } => self.change_after(under(after)),
        }
    }

    fn local(&self, time: i64) -> Option<i64> {
        Some(time + i64::from(self.zone.to_offset(Timestamp::from_second(time).ok()?).seconds()))
    }

    fn change_after(&self, time: i64) -> Option<i64> {
        Some(self.zone.following(Timestamp::from_second(time).ok()?).next()?.timestamp().as_second())
    }
}
