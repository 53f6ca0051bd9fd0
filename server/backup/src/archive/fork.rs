//! Finds generations that have different histories of one cluster, after a rollback of its disks or beside a copy of them.
//!
//! Only the headers of frames are compared, so no private key is needed.

use super::span::intact;
use super::{Generation, Span};
use crate::frame::FrameHeader;
use crate::recovery_point::{open_log, timestamp};
use crate::{Error, Result};
use std::cmp::Ordering;
use vivarium_storage::Version;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::mutant;

/// A generation that lacks commits of an earlier one, although its period includes their times.
#[derive(Clone, Debug)]
pub struct Fork {
    /// The generation that has the commits.
    pub earlier: Span,
    /// The generation that lacks them.
    pub later: Span,
    /// The last moment whose state depends on the branch. The first is the one after the later snapshot's version.
    pub until: Version,
}

impl Fork {
    /// The forks of `later` from the generations before it, which come newest first.
    ///
    /// # Errors
    /// A failure of the store.
    pub fn find<'a>(later: &Span, earlier: impl IntoIterator<Item = &'a Span>) -> Result<Vec<Fork>> {
        let mut forks = Vec::new();
        // The branch of the preceding generation may have had further commits until the later snapshot was taken.
        let mut taken = Version(later.manifest.created);
        for span in earlier {
            let until = span.through().max(std::mem::take(&mut taken));
            if overlap(span, later) && (Fork::shows_at_ends(span, later) || shows_in_frames(span, later)?) {
                forks.push(Fork { earlier: span.clone(), later: later.clone(), until });
            }
        }
        Ok(forks)
    }

    /// Whether the state at `time` depends on the branch.
    pub fn contains(&self, time: Version) -> bool {
        self.later.start.version < time && time <= self.until
    }

    /// Sentences that name the branches, and say how to restore each.
    pub fn describe(&self) -> String {
        let branch = |span: &Span| {
            let name = span.generation.name_as_branch();
            format!("\n    {}    from {} to {}", name.display(), timestamp(span.begins()), timestamp(span.through()))
        };
        format!(
            "The backup has two histories between {} and {}: the cluster's data was rolled back, or a copy of it wrote \
             here too. To restore one of them, specify its generation instead of the directory. The first has commits \
             that are missing from the second:{}{}",
            timestamp(self.later.begins()),
            timestamp(self.until),
            branch(&self.earlier),
            branch(&self.later)
        )
    }

    /// Whether the first and last frames alone show a fork.
    pub(super) fn shows_at_ends(earlier: &Span, later: &Span) -> bool {
        // Without an overlap, a writer ends a log with the frame that reaches the next snapshot, and fetches that frame
        // after the snapshot. So an older frame beyond the snapshot's position is of another history.
        let was_rolled_back = !later.manifest.overlaps
            && earlier.last.after >= later.start.index
            && earlier.through() < Version(later.manifest.created);
        overlap(earlier, later)
            && (was_rolled_back
                || !are_of_one_history(earlier.last.end, later.start)
                || contradict(&earlier.last, &later.last, later))
    }
}

/// Whether one log can have both positions. Terms and versions never fall along a log.
pub(crate) fn are_of_one_history(one: Position, other: Position) -> bool {
    match one.index.cmp(&other.index) {
        Ordering::Equal => one == other,
        Ordering::Less => one.term <= other.term && one.version <= other.version,
        Ordering::Greater => one.term >= other.term && one.version >= other.version,
    }
}

/// Whether the earlier log has commits that are not in the later snapshot.
fn overlap(earlier: &Span, later: &Span) -> bool {
    // A planted bug: the newest generation is trusted.
    earlier.last.end.version > later.start.version && !mutant("backup-follows-diverged-writer")
}

/// Compares the last frame of each log with the frames of the other.
fn shows_in_frames(earlier: &Span, later: &Span) -> Result<bool> {
    let end = earlier.last.end;
    let is_past_end = |header: &FrameHeader| header.end.index >= end.index && header.end.version >= end.version;
    if any_header(&later.generation, is_past_end, |header| contradict(&earlier.last, header, later))? {
        return Ok(true);
    }
    let is_past_later = |header: &FrameHeader| header.end.version > later.through();
    Ok(earlier.through() > later.through()
        && any_header(&earlier.generation, is_past_later, |header| contradict(header, &later.last, later))?)
}

/// Whether a frame of an earlier log and one of the log of `later` cannot both be true.
fn contradict(of_earlier: &FrameHeader, of_later: &FrameHeader, later: &Span) -> bool {
    let commit = of_earlier.end;
    let is_denied = of_later.end.version < commit.version && commit.version <= of_later.through;
    // The leader of a later term may have a slower clock, and give a commit a time that a log has passed already.
    let may_be_late = commit.term > of_later.end.term && commit.version >= Version(later.manifest.created);
    !are_of_one_history(commit, of_later.end) || (is_denied && !may_be_late)
}

/// Whether `matches` accepts a header, up to the first that `is_last` accepts or a damage.
fn any_header(
    generation: &Generation,
    is_last: impl Fn(&FrameHeader) -> bool,
    matches: impl Fn(&FrameHeader) -> bool,
) -> Result<bool> {
    let Some(mut log) = intact(open_log(generation))? else { return Ok(false) };
    let unusable = |fault| Error::unusable(&generation.log(), &fault);
    while let Some(header) = intact(log.next_header().map_err(unusable))?.flatten() {
        if matches(&header) {
            return Ok(true);
        }
        if is_last(&header) {
            break;
        }
    }
    Ok(false)
}
