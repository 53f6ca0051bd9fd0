//! Admits uploads more slowly while other writes arrive: those wait behind each one, in the log and at the disk.
//!
//! Invariant: no upload waits for longer than [`WAIT_MAX`], or than half of its time limit.

use crate::http::service::HttpService;
use futures_util::FutureExt;
use std::num::NonZeroU64;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use vivarium_consensus::Node;
use vivarium_schema::Database;
use vivarium_storage::engine::CommitCounts;
use vivarium_storage::fair_queue::{FairQueue, Party, Share};
use vivarium_storage::runtime::{self, BoxFuture, Instant};

/// Smaller uploads cost the log no more than other writes may.
const PACED_BYTES_MIN: usize = 64 << 10;
/// After this long without another write, uploads are alone. One upload holds the others up for less.
const QUIET: Duration = Duration::from_millis(100);
/// Well within the timeouts of clients and proxies.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The uploads of a node, whose callers take turns.
pub struct Pacer {
    /// Its one permit is held by the upload that commits next.
    turns: Arc<FairQueue>,
    pace: Mutex<Option<Pace>>,
}

/// When the next upload may commit. Each byte is followed by its share of a pause.
struct Pace {
    bytes_per_second: NonZeroU64,
    counts: CommitCounts,
    counted_at: Instant,
    /// [`QUIET`] after another write was last noticed.
    quiet_at: Instant,
    /// The end of the pause for the files that the store has applied, whichever node has admitted them.
    applied_until: Instant,
    /// Until then this node's last upload may be on its way into the store.
    admitted_until: Instant,
}

/// Waits until an upload of `bytes`, whose operation has the time limit `timeout`, may commit.
pub fn wait<'a>(
    service: &'a HttpService,
    database: &'a Database,
    party: &'a Party,
    bytes: usize,
    timeout: Duration,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let Some(bytes_per_second) = NonZeroU64::new(database.limits().upload_bytes_per_second) else { return };
        if bytes < PACED_BYTES_MIN {
            return;
        }
        let began = runtime::now();
        let mut turn = pin!(service.pacer().turn(service.state().node(), party, bytes_per_second, bytes as u64));
        if turn.as_mut().now_or_never().is_some() {
            return;
        }
        tokio::select! {
            biased;
            () = turn => {}
            () = runtime::sleep(WAIT_MAX.min(timeout / 2)) => {}
            () = service.stopping() => {}
        }
        service.counters().upload_waited(runtime::now() - began);
    })
}

impl Pacer {
    pub fn new(public_percent: usize) -> Pacer {
        Pacer { turns: FairQueue::new(1, |class| Share::of(class, 1, public_percent)), pace: Mutex::default() }
    }

    async fn turn(&self, node: &Node, party: &Party, bytes_per_second: NonZeroU64, bytes: u64) {
        // A node that reopens has no counts, and takes no commit either.
        let counts = || node.store().map(|store| store.commit_counts()).unwrap_or_default();
        let admit = || {
            let mut pace = self.pace.lock().unwrap_or_else(PoisonError::into_inner);
            let pace = pace.get_or_insert_with(|| Pace::new(bytes_per_second, counts(), runtime::now()));
            pace.admit(bytes, counts(), runtime::now())
        };
        let _turn = self.turns.acquire(party).await;
        while let Err(pause) = admit() {
            runtime::sleep(pause).await;
        }
    }
}

impl Pace {
    fn new(bytes_per_second: NonZeroU64, counts: CommitCounts, now: Instant) -> Pace {
        Pace { bytes_per_second, counts, counted_at: now, quiet_at: now, applied_until: now, admitted_until: now }
    }

    /// Admits an upload, or tells when to ask again.
    fn admit(&mut self, bytes: u64, counts: CommitCounts, now: Instant) -> Result<(), Duration> {
        if counts.other_commits != self.counts.other_commits {
            self.quiet_at = now + QUIET;
        }
        let applied = self.pause(counts.file_bytes.saturating_sub(self.counts.file_bytes));
        // Uploads that have passed by waiting long enough must not hold up later ones for ever.
        self.applied_until = (self.applied_until.max(self.counted_at) + applied).min(now + WAIT_MAX);
        self.counts = counts;
        self.counted_at = now;
        // What was applied while uploads were alone has delayed nobody.
        if self.quiet_at <= now {
            self.applied_until = now;
        }
        let due = self.applied_until.max(self.admitted_until).min(self.quiet_at);
        if now < due {
            return Err(due - now);
        }
        // Rules and checks may still refuse it, so only what is applied earns the whole pause.
        self.admitted_until = now + self.pause(bytes).min(QUIET);
        Ok(())
    }

    fn pause(&self, bytes: u64) -> Duration {
        Duration::from_micros(bytes.saturating_mul(1_000_000) / self.bytes_per_second)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEBIBYTE: u64 = 1 << 20;
    const STEP: Duration = Duration::from_millis(10);

    /// The uploads of a mebibyte that nodes admit in 20 s, at a pace of one a second. Each node always has one waiting,
    /// and a commit takes a step. Another write arrives in each step for which `is_busy` holds.
    fn admitted(nodes: u32, is_busy: impl Fn(u32) -> bool) -> u64 {
        let began = runtime::now();
        let mut counts = CommitCounts::default();
        let rate = NonZeroU64::new(MEBIBYTE).unwrap();
        let mut paces = Vec::from_iter((0..nodes).map(|_| (Pace::new(rate, counts, began), began)));
        for step in 0..2_000 {
            let now = began + STEP * step;
            counts.other_commits += u64::from(is_busy(step));
            let before = counts;
            for (pace, asks_at) in paces.iter_mut().filter(|(_, asks_at)| *asks_at <= now) {
                match pace.admit(MEBIBYTE, before, now) {
                    Ok(()) => counts.file_bytes += MEBIBYTE,
                    Err(pause) => *asks_at = now + pause,
                }
            }
        }
        counts.file_bytes / MEBIBYTE
    }

    #[test]
    fn beside_other_writes_all_nodes_share_one_pace() {
        assert_eq!(admitted(1, |_| true), 20);
        assert_eq!(admitted(3, |_| true), 21);
    }

    #[test]
    fn uploads_alone_do_not_wait() {
        assert_eq!(admitted(3, |_| false), 6_000);
        // A lone write costs them one look at whether more follow.
        assert_eq!(admitted(1, |step| step == 500), 1_990);
    }

    #[test]
    fn an_upload_that_does_not_commit_earns_no_pause() {
        let began = runtime::now();
        let busy = |other_commits| CommitCounts { file_bytes: 0, other_commits };
        let mut pace = Pace::new(NonZeroU64::MIN, busy(0), began);
        assert_eq!(pace.admit(MEBIBYTE, busy(1), began), Ok(()));
        assert_eq!(pace.admit(MEBIBYTE, busy(2), began + STEP), Err(QUIET - STEP));
        assert_eq!(pace.admit(MEBIBYTE, busy(3), began + QUIET), Ok(()));
    }

    #[test]
    fn what_passed_alone_is_not_paid_for_later() {
        assert_eq!(admitted(1, |step| step >= 1_000), 1_000 + 10);
    }
}
