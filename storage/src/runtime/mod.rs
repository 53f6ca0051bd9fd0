//! The single seam for time, randomness, tasks and threads. Production and simulation differ only here.
//!
//! Higher layers take a [`Runtime`] as an argument; clippy rejects calls that bypass it.

mod disk;
mod held_time;
mod isolate;
#[cfg(not(madsim))]
mod meter;
pub mod mutation_testing;
mod network;
mod offload;
#[cfg(not(madsim))]
mod os_thread;
mod probes;
mod relay;
mod scheduler;
#[cfg(not(madsim))]
mod short_request;
mod task;
#[cfg(test)]
mod tests;
pub(crate) mod turns;

use crate::{DocumentId, Version};
use held_time::HeldTime;
use rand::rngs::{StdRng, SysRng};
use rand::{Rng, SeedableRng, TryRng};
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

#[cfg(madsim)]
pub use disk::{DiskModel, set_disk_model};
pub use disk::{DiskWriter, buggify_small_log_queue, disk_latency};
pub use held_time::CLOCK_TOLERANCE_MICROS;
pub use isolate::{isolate, isolated_cores};
#[cfg(not(madsim))]
pub use meter::{Queued, WorkMeter, enter_queue};
pub use network::{MessageFault, message_fault, reset_due};
#[cfg(madsim)]
pub use network::{note_sent, set_network, set_wiretap};
pub(crate) use offload::count_steps;
pub use offload::{idle_cores, offload, spawn_long};
#[cfg(madsim)]
pub use probes::{activate_sites, disable_buggify, enable_buggify, marks, plant, reached, survey};
pub use probes::{buggify, buggify_setting, mutant, sometimes};
pub use relay::{RelayGate, Work, relay};
pub(crate) use scheduler::{thread_id, waits_if_runnable};
#[cfg(not(madsim))]
pub use task::thread;
pub use task::{Task, Threads, spawn, spawn_dedicated};
pub use tokio::time::Instant;
pub use tokio::time::error::Elapsed;

/// A future whose type is erased.
///
/// rustc compiles an `async fn` again in every crate and code generation unit that awaits it, and its state enlarges
/// the future of every caller. A large or rarely used one therefore returns this type.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Clock, random generator and threads. Cheap to clone; clones share state.
#[derive(Clone)]
pub struct Runtime {
    inner: Arc<Inner>,
    priority: Option<Threads>,
}

struct Inner {
    /// The fixed wall-clock time, in microseconds since 1970.
    frozen_at: Option<u64>,
    skew_micros: AtomicI64,
    held: HeldTime,
    rng: Mutex<RngState>,
    secrets: SecretSource,
}

/// Where keys, salts and tokens come from.
#[derive(Clone, Copy)]
enum SecretSource {
    /// The state of a generator would repeat in a process that is resumed twice from one snapshot of its memory.
    OperatingSystem,
    Generator,
}

struct RngState {
    generator: StdRng,
    /// The millisecond of the newest document id, which may run ahead of the clock.
    millis: u64,
    /// Distinguishes ids within one millisecond.
    counter: u16,
}

/// The counter of a UUIDv7 has 12 bits.
const COUNTER_MAX: u16 = 0x0FFF;

impl Runtime {
    /// For production: the system clock and operating-system entropy.
    #[allow(clippy::disallowed_methods)]
    pub fn system() -> Runtime {
        Runtime::of(rand::make_rng(), None, SecretSource::OperatingSystem)
    }

    /// For simulation and tests: seeded randomness and the process's clock (virtual under madsim).
    pub fn seeded(seed: u64) -> Runtime {
        Runtime::of(StdRng::seed_from_u64(seed), None, SecretSource::Generator)
    }

    /// As [`Runtime::seeded`], with a fixed wall clock, for reproducible tests.
    pub fn frozen_at(micros: u64, seed: u64) -> Runtime {
        Runtime::of(StdRng::seed_from_u64(seed), Some(micros), SecretSource::Generator)
    }

    fn of(generator: StdRng, frozen_at: Option<u64>, secrets: SecretSource) -> Runtime {
        let rng = Mutex::new(RngState { generator, millis: 0, counter: 0 });
        let inner = Inner { frozen_at, skew_micros: AtomicI64::new(0), held: HeldTime::default(), rng, secrets };
        Runtime { inner: Arc::new(inner), priority: None }
    }

    /// Adds threads for latency-critical tasks, which must never block on a disk or a long computation.
    pub fn with_priority_threads(self, threads: Threads) -> Runtime {
        Runtime { priority: Some(threads), ..self }
    }

    /// The threads for latency-critical tasks; the caller's threads if none were set.
    ///
    /// # Panics
    /// If none were set and the caller is outside a runtime.
    pub fn priority_threads(&self) -> Threads {
        self.priority.clone().unwrap_or_else(Threads::here)
    }

    /// The time for all that is stored or compared with a stored time, in microseconds since 1970: the wall clock,
    /// unless that is far from the time of [`Runtime::hold_time`]. It may jump; the order of commits does not depend on it.
    pub fn now_micros(&self) -> u64 {
        self.inner.held.correct(self.wall_clock_micros())
    }

    /// Makes `micros` the present time, which the monotonic clock then advances. It stands in for a wall clock that
    /// is more than [`CLOCK_TOLERANCE_MICROS`] from it. With `None` the wall clock is trusted again.
    pub fn hold_time(&self, micros: Option<u64>) {
        self.inner.held.set(micros);
    }

    /// This machine's wall clock, right or wrong. Only the comparison of clocks reads it.
    #[allow(clippy::disallowed_methods)]
    pub fn wall_clock_micros(&self) -> u64 {
        let micros = self.inner.frozen_at.unwrap_or_else(|| {
            let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
            u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
        });
        micros.saturating_add_signed(self.inner.skew_micros.load(Ordering::Relaxed))
    }

    /// Moves this runtime's wall clock, for simulation: later readings are off by `micros`.
    pub fn skew(&self, micros: i64) {
        self.inner.skew_micros.store(micros, Ordering::Relaxed);
    }

    /// 64 random bits.
    pub fn random(&self) -> u64 {
        self.with_rng(|rng| rng.generator.next_u64())
    }

    /// Random bytes. [`Runtime::system`] asks the operating system for each, so they are fit for keys, salts and tokens.
    pub fn random_bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        match self.inner.secrets {
            SecretSource::OperatingSystem => {
                SysRng.try_fill_bytes(&mut bytes).expect("the system provides random bytes")
            }
            SecretSource::Generator => self.with_rng(|rng| rng.generator.fill_bytes(&mut bytes)),
        }
        bytes
    }

    /// A new UUIDv7. Strictly ascending within one runtime, even if the clock steps back: a counter follows the
    /// millisecond (RFC 9562 section 6.2, method 1).
    pub fn document_id(&self) -> DocumentId {
        let now_millis = self.now_micros() / 1000;
        let (millis, counter, random) = self.with_rng(|rng| {
            let random = rng.generator.next_u64();
            if now_millis > rng.millis {
                rng.millis = now_millis;
                // The upper half stays free, so that a burst does not run ahead of the clock immediately.
                rng.counter = (rng.generator.next_u64() as u16) & (COUNTER_MAX >> 1);
            } else if rng.counter < COUNTER_MAX {
                rng.counter += 1;
            } else {
                rng.millis += 1;
                rng.counter = 0;
            }
            (rng.millis, rng.counter, random)
        });
        let upper = (millis << 16) | 0x7000 | u64::from(counter);
        let lower = (random >> 2) | (0b10 << 62);
        let mut id = [0; 16];
        id[..8].copy_from_slice(&upper.to_be_bytes());
        id[8..].copy_from_slice(&lower.to_be_bytes());
        DocumentId(id)
    }

    fn with_rng<T>(&self, act: impl FnOnce(&mut RngState) -> T) -> T {
        // The state stays consistent even if a lock holder panics.
        act(&mut self.inner.rng.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl fmt::Debug for Runtime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Runtime").finish_non_exhaustive()
    }
}

/// The monotonic clock that deadlines are measured with.
#[allow(clippy::disallowed_methods)]
pub fn now() -> Instant {
    Instant::now()
}

/// Suspends the task.
#[allow(clippy::disallowed_methods)]
pub async fn sleep(duration: Duration) {
    tokio::time::sleep(duration).await;
}

/// Awaits a future with a timeout, and drops it if the time runs out.
///
/// # Errors
/// [`Elapsed`] when `duration` passes first.
#[allow(clippy::disallowed_methods)]
pub async fn timeout<F: Future>(duration: Duration, future: F) -> Result<F::Output, Elapsed> {
    tokio::time::timeout(duration, future).await
}

/// Marks a request as queued.
#[cfg(madsim)]
pub struct Queued;

/// A simulated node has no admission control, so a request may always wait.
#[cfg(madsim)]
pub const fn enter_queue() -> Option<Queued> {
    Some(Queued)
}

/// A version as a timestamp, as returned by `commit.time`.
pub fn micros(version: Version) -> i64 {
    i64::try_from(version.0).unwrap_or(i64::MAX)
}
