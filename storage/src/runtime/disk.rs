//! Simulation hooks for disk latency. Outside simulation these calls do nothing.
//!
//! File calls take no virtual time, so a task that would block on the disk waits here before it makes them.

#[cfg(madsim)]
pub use simulated::{DiskModel, buggify_small_log_queue, disk_latency, set_disk_model};

/// The component that is about to write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskWriter {
    /// The log's writer.
    Log,
    /// The task that applies entries to the store.
    Store,
}

/// Waits as long as the simulated disk takes for one write and fsync.
#[cfg(not(madsim))]
#[inline(always)]
pub fn disk_latency(_writer: DiskWriter) -> impl Future<Output = ()> {
    std::future::ready(())
}

/// True while simulation limits the log's queue to one append.
#[cfg(not(madsim))]
#[inline(always)]
pub const fn buggify_small_log_queue() -> bool {
    false
}

#[cfg(madsim)]
mod simulated {
    use super::DiskWriter;
    use crate::runtime::sleep;
    use std::sync::OnceLock;
    use std::time::Duration;

    /// How the disk of the calling node behaves.
    #[derive(Clone, Copy, Debug)]
    pub struct DiskModel {
        /// Maps the time that a writer has waited to its next sleep; `None` lets it write.
        pub delay: fn(DiskWriter, Duration) -> Option<Duration>,
        /// See [`buggify_small_log_queue`].
        pub queue_is_narrow: fn() -> bool,
    }

    static MODEL: OnceLock<DiskModel> = OnceLock::new();

    /// Installs the model for the whole process. Later calls are ignored.
    pub fn set_disk_model(model: DiskModel) {
        MODEL.get_or_init(|| model);
    }

    /// Waits as long as the simulated disk takes for one write and fsync.
    pub async fn disk_latency(writer: DiskWriter) {
        let mut waited = Duration::ZERO;
        while let Some(delay) = MODEL.get().and_then(|model| (model.delay)(writer, waited)) {
            sleep(delay).await;
            waited += delay;
        }
    }

    /// True while simulation limits the log's queue to one append.
    pub fn buggify_small_log_queue() -> bool {
        MODEL.get().is_some_and(|model| (model.queue_is_narrow)())
    }
}
