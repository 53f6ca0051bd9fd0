//! Renews the read index in the background while reads with a bound on staleness arrive, so that they need not wait.
//!
//! Invariant: freshness counts from when a read index was asked for, and only once that index is applied.

use super::read_index::PendingReads;
use crate::Result;
use crate::progress::Progress;
use tokio::sync::oneshot::{self, error::TryRecvError};
use vivarium_storage::runtime::{Instant, sometimes};

/// Renewals under way: enough for the shortest interval at the longest round trip.
const RENEWALS_MAX: usize = 16;

/// The renewals of one node.
#[derive(Default)]
pub(super) struct Renewals {
    under_way: Vec<Renewal>,
    renewed_at: Option<Instant>,
}

struct Renewal {
    asked: Instant,
    answer: oneshot::Receiver<Result<u64>>,
    index: Option<u64>,
}

impl Renewals {
    /// Records the renewals that are complete, and begins the next if it is due.
    pub fn tick(&mut self, reads: &mut PendingReads, progress: &Progress, now: Instant) {
        self.under_way.retain_mut(|renewal| !renewal.try_finish(progress));
        if self.under_way.len() < RENEWALS_MAX && progress.renewal_due(self.renewed_at, now) {
            let (reader, answer) = oneshot::channel();
            reads.add(reader);
            self.under_way.push(Renewal { asked: now, answer, index: None });
            self.renewed_at = Some(now);
        }
    }

    /// How many of the pending readers are renewals, at most.
    pub fn unanswered(&self) -> usize {
        self.under_way.iter().filter(|renewal| renewal.index.is_none()).count()
    }
}

impl Renewal {
    /// True once it has succeeded or failed.
    fn try_finish(&mut self, progress: &Progress) -> bool {
        let index = match self.index.map_or_else(|| self.answer.try_recv(), |index| Ok(Ok(index))) {
            Ok(Ok(index)) => *self.index.insert(index),
            Err(TryRecvError::Empty) => return false,
            Ok(Err(_)) | Err(TryRecvError::Closed) => return true,
        };
        if index > progress.applied() {
            return false;
        }
        sometimes("a read index is renewed in the background");
        progress.caught_up(self.asked);
        true
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;
    use std::time::Duration;
    use vivarium_storage::Position;
    use vivarium_storage::runtime::now;

    const MINUTE: Duration = Duration::from_secs(60);

    /// Renewals with one that was asked for at `asked`, and has been answered with index 7.
    fn answered(asked: Instant) -> Renewals {
        let (reader, answer) = oneshot::channel();
        reader.send(Ok(7)).unwrap();
        Renewals { under_way: vec![Renewal { asked, answer, index: None }], renewed_at: Some(asked) }
    }

    #[test]
    fn freshness_counts_from_the_request_once_its_index_is_applied() {
        let (progress, mut reads) = (Progress::new(Position::default()), PendingReads::default());
        let asked = now();
        let mut renewals = answered(asked);
        renewals.tick(&mut reads, &progress, asked);
        assert!(!progress.is_fresh(60 * MINUTE));
        progress.advance(Position { index: 7, ..Position::default() });
        renewals.tick(&mut reads, &progress, asked + MINUTE);
        assert!(progress.is_fresh(60 * MINUTE));
        while now() == asked {}
        assert!(!progress.is_fresh(Duration::ZERO), "the answer took a minute");
    }

    #[test]
    fn renewals_come_at_half_of_the_least_bound_and_end_with_the_reads() {
        let (progress, mut reads) = (Progress::new(Position::default()), PendingReads::default());
        let (mut renewals, began) = (Renewals::default(), now());
        renewals.tick(&mut reads, &progress, began);
        assert_eq!(reads.len(), 0, "no read has a bound");
        for bound in [MINUTE, MINUTE / 3, Duration::ZERO, 2 * MINUTE] {
            progress.is_fresh(bound);
        }
        let counts = [0, 9, 10, 19, 20, 600].map(|seconds| {
            renewals.tick(&mut reads, &progress, began + Duration::from_secs(seconds));
            reads.len()
        });
        assert_eq!(counts, [1, 1, 2, 2, 3, 3]);
    }
}
