//! Moves long requests from the network threads to a separate pool.
//!
//! Invariant: a request occupies its original thread only briefly. In simulation everything runs on one thread.

#[cfg(not(madsim))]
pub(crate) use super::meter::count_steps;
#[cfg(madsim)]
pub use super::task::spawn as spawn_long;
#[cfg(not(madsim))]
pub use threads::{idle_cores, offload, spawn_long};

use super::BoxFuture;
use std::time::Duration;

/// Runs a request to completion. Dropping this future cancels the request at its next suspension.
#[cfg(madsim)]
pub async fn offload<T: Send + 'static>(_: Duration, request: BoxFuture<'static, T>) -> T {
    request.await
}

/// A simulated request is dropped as soon as nobody waits for it.
#[cfg(madsim)]
pub(crate) fn count_steps(_: usize) -> std::ops::ControlFlow<()> {
    std::ops::ControlFlow::Continue(())
}

/// A simulated node always has two.
#[cfg(madsim)]
pub const fn idle_cores() -> usize {
    2
}

#[cfg(not(madsim))]
mod threads {
    use super::{BoxFuture, Duration};
    use crate::runtime::meter::{Observed, metered};
    use crate::runtime::short_request::{Outcome, SHORT, ShortRequest};
    use crate::runtime::{Task, Threads};
    use std::panic::resume_unwind;
    use std::pin::Pin;
    use std::sync::OnceLock;
    use std::task::{Context, Poll};
    use tokio::runtime::{Builder, Runtime};
    use tokio::task::JoinHandle;

    /// Runs a request on the caller's thread while it is short, then on the pool for long requests. The request must
    /// yield regularly; `first` estimates its work before the first yield. Dropping this future cancels it at its next
    /// suspension.
    ///
    /// # Panics
    /// When the request panics.
    pub async fn offload<T: Send + 'static>(first: Duration, request: BoxFuture<'static, T>) -> T {
        if first >= SHORT {
            return Offloaded::spawn(request).await;
        }
        match ShortRequest::new(request).await {
            Outcome::Finished(answer) => answer,
            Outcome::Long(request) => Offloaded::spawn(request).await,
        }
    }

    /// The cores that neither the caller nor any long request occupies.
    pub fn idle_cores() -> usize {
        let pool = threads().metrics();
        pool.num_workers().saturating_sub(pool.num_alive_tasks().max(1))
    }

    /// Starts a task on the pool for long requests.
    pub fn spawn_long(name: &'static str, future: impl Future<Output = ()> + Send + 'static) -> Task {
        Threads::of(threads()).spawn(name, future)
    }

    /// One thread per core, for the lifetime of the process.
    fn threads() -> &'static Runtime {
        static THREADS: OnceLock<Runtime> = OnceLock::new();
        THREADS.get_or_init(|| {
            let threads = Builder::new_multi_thread().thread_name("long-request").enable_all().build();
            threads.expect("the operating system can create threads")
        })
    }

    /// A request on the pool; aborted on drop.
    struct Offloaded<T> {
        task: JoinHandle<T>,
        /// Ends its running section, which an abort would wait for.
        observed: Observed,
    }

    impl<T: Send + 'static> Offloaded<T> {
        fn spawn(request: BoxFuture<'static, T>) -> Offloaded<T> {
            let observed = Observed::of_caller();
            Offloaded { task: threads().spawn(metered(request, observed.clone())), observed }
        }
    }

    impl<T> Future for Offloaded<T> {
        type Output = T;
        fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
            Pin::new(&mut self.task).poll(context).map(|ended| match ended {
                Ok(answer) => answer,
                Err(error) => resume_unwind(error.into_panic()),
            })
        }
    }

    impl<T> Drop for Offloaded<T> {
        fn drop(&mut self) {
            self.observed.abandon();
            self.task.abort();
        }
    }
}
