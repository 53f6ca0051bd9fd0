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

/// Fails if a restore to `time` would have the state of another moment. The error names the nearest known states.
pub fn check_time(dir: &Path, time: Version) -> Result<()> {
    let generations = generations(dir)?;
    let starts_before = |generation: &Generation| open_log(generation).is_ok_and(|log| log.start.version <= time);
    let first = generations.iter().rposition(starts_before).unwrap_or(0);
    let (mut is_ambiguous, mut before, mut after) = (false, None, None);
    for header in frames_ahead_of_clock(&generations[first..]) {
        is_ambiguous |= period(&header).contains(time);
        match header {
            FrameHeader { has_more: true, .. } => {}
            _ if header.through <= time => (before, after) = (Some(header), None),
            _ => after = after.or(Some(header)),
        }
    }
    if !is_ambiguous {
        return Ok(());
    }
    let state = |header: FrameHeader| {
        format!(" `--at {}` restores the state of {}.", header.end.version.0, timestamp(header.through))
    };
    let message = format!(
        "{} cannot tell the state at {}: the server's clock was set back, so its commits do not carry their times. Nothing \
         was restored. Specify a commit version.{} If the clock was right until that time, and only later too early, use `--at {}`.",
        dir.display(),
        timestamp(time),
        before.into_iter().chain(after).map(state).collect::<String>(),
        time.0
    );
    Err(Error::new(ErrorKind::Incomplete, message))
}

/// A warning for each period whose times [`check_time`] refuses.
pub fn warnings(generations: &[Generation]) -> Vec<String> {
    let mut periods: Vec<AmbiguousTimes> = Vec::new();
    for mut next in frames_ahead_of_clock(generations).map(|header| period(&header)) {
        while let Some(last) = periods.pop_if(|last| next.from <= last.until) {
            next = AmbiguousTimes { from: last.from.min(next.from), until: last.until.max(next.until) };
        }
        periods.push(next);
    }
    let warning = |AmbiguousTimes { from, until }| {
        format!(
            "Warning: the server's clock was set back. Between {} and {}, `restore --at` needs a commit version instead of a time.",
            timestamp(from),
            timestamp(until)
        )
    };
    periods.into_iter().map(warning).collect()
}

fn period(header: &FrameHeader) -> AmbiguousTimes {
    AmbiguousTimes { from: header.through, until: header.end.version }
}

/// Each log is read up to its first fault, which must not prevent the restore of an earlier moment.
fn frames_ahead_of_clock(generations: &[Generation]) -> impl Iterator<Item = FrameHeader> {
    let logs = generations.iter().filter_map(|generation| open_log(generation).ok());
    let frames = logs.flat_map(|mut log| std::iter::from_fn(move || log.next_header().ok()?));
    frames.filter(FrameHeader::is_ahead_of_clock)
}
