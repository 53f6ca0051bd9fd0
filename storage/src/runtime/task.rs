//! Owned tasks, thread pools and dedicated threads.

use std::future::Future;
use tokio::task::JoinHandle;

/// A task that is cancelled when its handle is dropped.
#[derive(Debug)]
#[must_use = "dropping the handle ends the task"]
pub struct Task {
    name: &'static str,
    handle: Option<JoinHandle<()>>,
    /// The thread of a task that has its own.
    #[cfg(not(madsim))]
    thread: Option<std::thread::JoinHandle<()>>,
}

/// Starts a task. Dropping the handle cancels it at its next suspension.
#[allow(clippy::disallowed_methods)]
pub fn spawn(name: &'static str, future: impl Future<Output = ()> + Send + 'static) -> Task {
    Task::of(name, tokio::spawn(future))
}

/// Starts a task on its own thread, where it may block on the disk or on locks. Dropping the handle waits until the
/// task's resources are released.
///
/// # Panics
/// If the operating system cannot create the thread.
#[cfg(not(madsim))]
pub fn spawn_dedicated(name: &'static str, future: impl Future<Output = ()> + Send + 'static) -> Task {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let runtime = runtime.expect("a runtime without a network needs memory only");
    let (running, ended) = tokio::sync::oneshot::channel::<()>();
    let handle = runtime.spawn(async move {
        // Dropped with the task, however it ends.
        let _running = running;
        future.await;
    });
    // Nothing is ever sent: `ended` resolves when the sender drops.
    let mut task = Task::of(name, handle);
    task.thread = Some(thread(name, move || drop(runtime.block_on(ended))));
    task
}

/// Starts a task that may block on the disk. In simulation no call blocks.
#[cfg(madsim)]
pub fn spawn_dedicated(name: &'static str, future: impl Future<Output = ()> + Send + 'static) -> Task {
    spawn(name, future)
}

/// Threads that tasks run on. In simulation there is one.
#[derive(Clone, Debug)]
pub struct Threads {
    #[cfg(not(madsim))]
    handle: tokio::runtime::Handle,
}

#[cfg(not(madsim))]
impl Threads {
    /// The threads of a runtime.
    pub fn of(runtime: &tokio::runtime::Runtime) -> Threads {
        Threads { handle: runtime.handle().clone() }
    }

    /// The threads that the caller runs on.
    ///
    /// # Panics
    /// Outside a runtime.
    pub fn here() -> Threads {
        Threads { handle: tokio::runtime::Handle::current() }
    }

    /// As [`spawn`], on these threads.
    pub fn spawn(&self, name: &'static str, future: impl Future<Output = ()> + Send + 'static) -> Task {
        Task::of(name, self.handle.spawn(future))
    }

    /// Runs `make` in this runtime's context, so that sockets register with its I/O driver.
    pub fn within<T>(&self, make: impl FnOnce() -> T) -> T {
        let _entered = self.handle.enter();
        make()
    }
}

#[cfg(madsim)]
impl Threads {
    /// The one thread.
    pub fn here() -> Threads {
        Threads {}
    }

    /// As [`spawn`].
    pub fn spawn(&self, name: &'static str, future: impl Future<Output = ()> + Send + 'static) -> Task {
        spawn(name, future)
    }
}

impl Task {
    fn of(name: &'static str, handle: JoinHandle<()>) -> Task {
        Task {
            name,
            handle: Some(handle),
            #[cfg(not(madsim))]
            thread: None,
        }
    }

    /// Detaches the task, which runs until it finishes or the node stops.
    pub fn detach(mut self) {
        self.handle = None;
        #[cfg(not(madsim))]
        drop(self.thread.take());
    }

    /// True once the task has ended.
    pub fn is_finished(&self) -> bool {
        self.handle.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Waits for the task to finish. Dropping this future cancels the task, like dropping the handle.
    ///
    /// # Panics
    /// If the task panicked: its owner must not continue as if the work were done.
    pub async fn join(self) {
        if let Err(reason) = self.finish().await {
            panic!("{reason}");
        }
    }

    /// As [`Task::join`], but returns a panic as an error, so that the owner can handle it.
    ///
    /// # Errors
    /// Why the task did not finish normally.
    pub async fn finish(mut self) -> Result<(), String> {
        match self.handle.as_mut() {
            Some(handle) => {
                handle.await.map_err(|error| format!("task {} did not finish normally: {error}", self.name))
            }
            None => Ok(()),
        }
    }

    /// Cancels the task at its next suspension, and waits until its resources are dropped.
    pub async fn end(mut self) {
        if let Some(handle) = self.handle.as_mut() {
            handle.abort();
            // The task was aborted, so its result is irrelevant.
            let _ = handle.await;
        }
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        if let Some(handle) = &self.handle {
            handle.abort();
        }
        #[cfg(not(madsim))]
        if let Some(thread) = self.thread.take().filter(|thread| thread.thread().id() != std::thread::current().id()) {
            // The task's own handle reports panics.
            let _ = thread.join();
        }
    }
}

/// Starts a thread, for work that blocks on the disk. Simulation has none: there the same work runs inline.
///
/// # Panics
/// If the operating system cannot create the thread.
#[cfg(not(madsim))]
#[allow(clippy::disallowed_methods)]
pub fn thread(name: &'static str, body: impl FnOnce() + Send + 'static) -> std::thread::JoinHandle<()> {
    std::thread::Builder::new().name(name.to_owned()).spawn(body).expect("the operating system can create threads")
}
