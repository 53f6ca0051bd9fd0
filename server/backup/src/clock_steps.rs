//! The times to which a continuous backup cannot be restored, because the server's clock was set back.
//!
//! A step back is known only after the commits that it makes ambiguous, so the logs are read beyond the time in question.

use crate::archive::Generation;
use crate::frame::FrameHeader;
use crate::recovery_point::{generations, open_log, timestamp};
use crate::{Error, ErrorKind, Result};
use std::path::Path;
use vivarium_storage::Version;
use vivarium_storage::engine::AmbiguousTimes;
use vivarium_storage::runtime::CLOCK_TOLERANCE_MICROS;

/// Fails if a restore to `time` would have the state of another moment. The error names the nearest known states.
pub fn check_time(dir: &Path, time: Version) -> Result<()> {
    let generations = generations(dir)?;
    let starts_before = |generation: &Generation| open_log(generation).is_ok_and(|log| log.start.version <= time);
    let first = generations.iter().rposition(starts_before).unwrap_or(0);
    let generations = &generations[first..];
    let Some(period) = periods(generations).into_iter().find(|period| period.contains(time)) else { return Ok(()) };
    let message = format!(
        "{} cannot tell the state at {}, so nothing was restored: the server's clock was set back, and the commits \
         between {} and {} do not carry their times. Choose a commit version:\n{}",
        dir.display(),
        timestamp(time),
        timestamp(period.from),
        timestamp(period.until),
        choices(generations, time, period).join("\n")
    );
    Err(Error::new(ErrorKind::Incomplete, message))
}

/// A warning for each period whose times [`check_time`] refuses.
pub fn warnings(generations: &[Generation]) -> Vec<String> {
    let warning = |AmbiguousTimes { from, until }| {
        format!(
            "Warning: the server's clock was set back. Between {} and {}, `restore --at` needs a commit version instead of a time.",
            timestamp(from),
            timestamp(until)
        )
    };
    periods(generations).into_iter().map(warning).collect()
}

/// The states that an ambiguous time may mean.
fn choices(generations: &[Generation], time: Version, ambiguous: AmbiguousTimes) -> Vec<String> {
    let mut earlier = headers(generations).take_while(|header| !period(header).contains(time));
    let first_shown = earlier.find(|header| header.through >= time).map(|header| {
        let version = header.end.version.min(time).0;
        format!(
            "`--at {version}` restores the state when the clock first showed that time, if it was still right then."
        )
    });
    let (mut before, mut after) = (None, None);
    for header in headers(generations).filter(|header| header.is_ahead_of_clock() && !header.has_more) {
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
fn periods(generations: &[Generation]) -> Vec<AmbiguousTimes> {
    let mut settled: Vec<AmbiguousTimes> = Vec::new();
    // The times of the latest frames, while all of those are ahead of the clock.
    let mut open: Option<AmbiguousTimes> = None;
    for header in headers(generations) {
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

/// Each log is read up to its first fault, which must not prevent the restore of an earlier moment.
fn headers(generations: &[Generation]) -> impl Iterator<Item = FrameHeader> {
    let logs = generations.iter().filter_map(|generation| open_log(generation).ok());
    logs.flat_map(|mut log| std::iter::from_fn(move || log.next_header().ok()?))
}
