//! The times to which a continuous backup cannot be restored, because the server's clock was set back.
//!
//! A step back is known only after the commits that it makes ambiguous, so the logs are read beyond the time in question.

use crate::archive::Generation;
use crate::frame::FrameHeader;
use crate::recovery_point::{generations, locate, open_log, timestamp};
use crate::{Error, ErrorKind, Location, Result};
use std::cell::Cell;
use vivarium_storage::Version;
use vivarium_storage::engine::AmbiguousTimes;
use vivarium_storage::runtime::CLOCK_TOLERANCE_MICROS;

/// The logs of generations. Each is read up to its first fault, which must not prevent the restore of an earlier moment.
struct Logs<'a> {
    generations: &'a [Generation],
    /// A failure of the object store, which may have hidden a step.
    failure: Cell<Option<Error>>,
}

/// Fails if a restore to `time` would have the state of another moment. The error names the nearest known states.
pub fn check_time(dir: impl Into<Location>, time: Version) -> Result<()> {
    let dir: Location = dir.into();
    let generations = generations(&dir)?;
    let all = Logs::of(&generations);
    let starts_before =
        |generation: &Generation| all.intact(open_log(generation)).is_some_and(|log| log.start.version <= time);
    // Logs overlap, so a restore may use an earlier generation than the last that starts before that time.
    let located = all.intact(locate(&dir, Some(time)));
    let first = generations.iter().position(|generation| Some(generation) == located.as_ref());
    let first = first.or_else(|| generations.iter().rposition(starts_before)).unwrap_or(0);
    let logs = Logs { generations: &generations[first..], ..all };
    let Some(period) = periods(&logs).into_iter().find(|period| period.contains(time)) else {
        return logs.failure.take().map_or(Ok(()), Err);
    };
    let message = format!(
        "{} cannot determine the state at {}, so nothing was restored: the server's clock was set back, or a copy of \
         the cluster has continued the backup, and the commits between {} and {} do not carry their times. Choose a \
         commit version:\n{}",
        dir.display(),
        timestamp(time),
        timestamp(period.from),
        timestamp(period.until),
        choices(&logs, time, period).join("\n")
    );
    Err(Error::new(ErrorKind::Incomplete, message))
}

/// A warning for each period whose times [`check_time`] refuses.
pub fn warnings(generations: &[Generation]) -> Vec<String> {
    let warning = |AmbiguousTimes { from, until }| {
        format!(
            "Warning: the server's clock was set back, or a copy of the cluster has continued the backup. Between {} and {}, `restore --at` needs a commit version instead of a time.",
            timestamp(from),
            timestamp(until)
        )
    };
    let logs = Logs::of(generations);
    let periods = periods(&logs);
    let unread =
        logs.failure.take().map(|error| format!("Warning: steps of the server's clock may be missed. {error}"));
    periods.into_iter().map(warning).chain(unread).collect()
}

/// The states that an ambiguous time may mean.
fn choices(logs: &Logs<'_>, time: Version, ambiguous: AmbiguousTimes) -> Vec<String> {
    let mut earlier = logs.headers().take_while(|header| !period(header).contains(time));
    let first_shown = earlier.find(|header| header.through >= time).map(|header| {
        let version = header.end.version.min(time).0;
        format!(
            "`--at {version}` restores the state when the clock first showed that time, if it was still right then."
        )
    });
    let (mut before, mut after) = (None, None);
    for header in logs.headers().filter(|header| header.is_ahead_of_clock() && !header.has_more) {
        if header.through <= time {
            (before, after) = (Some(header), None);
        } else {
            after = after.or(Some(header));
        }
    }
    let nearest = before.into_iter().chain(after).map(|header| {
        let (version, shown) = (header.end.version.0, timestamp(header.through));
        format!("`--at {version}` restores the state of {shown}, by the clock after it was set back.")
    });
    let start = format!("`--at {}` restores the last state before that period.", ambiguous.from.0);
    first_shown.into_iter().chain(nearest).chain([start]).collect()
}

/// The ambiguous times, ascending.
fn periods(logs: &Logs<'_>) -> Vec<AmbiguousTimes> {
    let mut settled: Vec<AmbiguousTimes> = Vec::new();
    // The times of the latest frames, while all of those are ahead of the clock.
    let mut open: Option<AmbiguousTimes> = None;
    let mut retracted = Vec::new();
    let mut previous = FrameHeader::default();
    for header in logs.headers() {
        if header.retracts(&previous) {
            retracted.push(AmbiguousTimes { from: header.through, until: Version(previous.through.0 + 1) });
        }
        previous = header;
        let next = period(&header);
        open = match open {
            _ if !header.is_ahead_of_clock() => {
                settled.extend(open);
                None
            }
            Some(open) if is_withdrawn(open, &header) => Some(next),
            Some(open) if next.from <= open.until => Some(union(open, next)),
            _ => {
                settled.extend(open);
                Some(next)
            }
        };
    }
    let mut periods: Vec<AmbiguousTimes> = Vec::new();
    for mut next in settled.into_iter().chain(open) {
        while let Some(last) = periods.pop_if(|last| next.from <= last.until) {
            next = union(last, next);
        }
        periods.push(next);
    }
    periods.extend(retracted);
    periods.sort_by_key(|period| period.from);
    periods
}

/// Whether the server has seen its clock return, so that it was behind, and the times before its step are right. A frame
/// with more to come begins where the ambiguous times begin that the server still records.
fn is_withdrawn(open: AmbiguousTimes, next: &FrameHeader) -> bool {
    next.has_more && next.through.0.abs_diff(open.until.0) <= CLOCK_TOLERANCE_MICROS
}

fn union(one: AmbiguousTimes, other: AmbiguousTimes) -> AmbiguousTimes {
    AmbiguousTimes { from: one.from.min(other.from), until: one.until.max(other.until) }
}

fn period(header: &FrameHeader) -> AmbiguousTimes {
    AmbiguousTimes { from: header.through, until: header.end.version }
}

impl<'a> Logs<'a> {
    fn of(generations: &'a [Generation]) -> Logs<'a> {
        Logs { generations, failure: Cell::new(None) }
    }

    fn headers(&self) -> impl Iterator<Item = FrameHeader> {
        self.generations.iter().flat_map(move |generation| {
            let mut log = self.intact(open_log(generation));
            std::iter::from_fn(move || {
                let next = log.as_mut()?.next_header();
                self.intact(next.map_err(|fault| Error::unusable(&generation.log(), &fault)))?
            })
        })
    }

    fn intact<T>(&self, read: Result<T>) -> Option<T> {
        if let Err(error) = &read
            && error.is_of_store()
        {
            self.failure.set(Some(error.clone()));
        }
        read.ok()
    }
}
