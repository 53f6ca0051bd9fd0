//! Slow and stalled disks: the model behind the product's `runtime::disk_latency`.
//!
//! A slowdown belongs to a machine, survives its restarts, and ends at a virtual time or when the cluster heals.

use crate::simfs::Files;
use crate::trace;
use madsim::task::NodeId;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime::{DiskModel, DiskWriter, set_disk_model, sometimes};

/// A waiting writer notices within this time that its slowdown has ended.
const RECHECK_INTERVAL: Duration = Duration::from_millis(50);

/// How a disk is slow.
#[derive(Clone, Copy, Debug)]
pub struct Slowdown {
    /// The files whose writers wait.
    pub files: Files,
    /// The time that each write takes; `None` stalls writes until the slowdown ends.
    pub latency: Option<Duration>,
    /// The log's queue holds only one append meanwhile.
    pub narrows_queue: bool,
}

impl Slowdown {
    /// No write to these files completes.
    pub fn stall(files: Files) -> Slowdown {
        Slowdown { files, latency: None, narrows_queue: false }
    }

    /// Each write to these files takes `latency_ms`.
    pub fn latency(files: Files, latency_ms: u64) -> Slowdown {
        Slowdown { files, latency: Some(Duration::from_millis(latency_ms)), narrows_queue: false }
    }
}

/// Machine, end time and slowdown.
type Scheduled = (NodeId, Duration, Slowdown);

static ACTIVE: Mutex<Vec<Scheduled>> = Mutex::new(Vec::new());

/// Slows the disk of a machine for `lasts`.
pub fn begin(machine: NodeId, slowdown: Slowdown, lasts: Duration) {
    set_disk_model(DiskModel { delay, queue_is_narrow });
    active().push((machine, Duration::from_micros(trace::micros()) + lasts, slowdown));
}

/// Ends all slowdowns.
pub fn heal() {
    active().clear();
}

/// True while the disk of a machine is slow or stalled.
pub fn is_slow(machine: NodeId) -> bool {
    !slowdowns(machine).is_empty()
}

fn active() -> MutexGuard<'static, Vec<Scheduled>> {
    let mut active = ACTIVE.lock().unwrap_or_else(PoisonError::into_inner);
    active.retain(|(_, until, _)| *until > Duration::from_micros(trace::micros()));
    active
}

fn slowdowns(machine: NodeId) -> Vec<Slowdown> {
    active().iter().filter(|(of, ..)| *of == machine).map(|(.., slowdown)| *slowdown).collect()
}

fn delay(writer: DiskWriter, waited: Duration) -> Option<Duration> {
    let folder = match writer {
        DiskWriter::Log => "log",
        DiskWriter::Store => "store",
    };
    let relevant = slowdowns(madsim::plugin::node()).into_iter().filter(|slowdown| slowdown.files.covers(folder));
    let latency = relevant.map(|slowdown| slowdown.latency.unwrap_or(Duration::MAX)).max()?;
    if waited.is_zero() {
        match writer {
            _ if latency == Duration::MAX => sometimes("a write waits for a stalled disk"),
            DiskWriter::Log => sometimes("the log waits for a slow disk"),
            DiskWriter::Store => sometimes("the applier waits for a slow disk"),
        }
    }
    (waited < latency).then(|| (latency - waited).min(RECHECK_INTERVAL))
}

fn queue_is_narrow() -> bool {
    slowdowns(madsim::plugin::node()).iter().any(|slowdown| slowdown.narrows_queue)
}
