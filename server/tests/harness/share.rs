//! Shares the machine between the tests that `cargo test` runs as threads of one process. cargo-nextest gives each test
//! a process, so `.config/nextest.toml` repeats these rules.
//!
//! Invariant: a test that waits for a share holds none, so tests cannot wait for each other in a circle.

use std::cell::RefCell;
use std::sync::{Condvar, Mutex};

/// How much of the machine a test needs, in eighths.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub enum Share {
    /// A test with a server or two.
    Small = 1,
    /// A cluster and its writers keep two cores busy, so at most two clusters run at once.
    Cluster = 3,
    /// A test that asserts on elapsed time runs alone.
    Whole = 8,
}

/// The test at the head of the queue holds this lock, so that small tests cannot overtake it for ever.
static QUEUE: Mutex<()> = Mutex::new(());
static FREE_EIGHTHS: Mutex<u8> = Mutex::new(Share::Whole as u8);
static RETURNED: Condvar = Condvar::new();

thread_local! {
    static HELD: RefCell<Option<Held>> = const { RefCell::new(None) };
}

/// Returns its share when the test's thread ends.
struct Held(Share);

impl Share {
    /// Waits until the calling test has at least this share. The test keeps the share until it ends.
    pub fn take(self) {
        // Only a test's own thread has a name. A thread that the test has started works within the test's share.
        if std::thread::current().name().is_none() {
            return;
        }
        if HELD.with_borrow(|held| held.as_ref().is_some_and(|held| held.0 >= self)) {
            return;
        }
        HELD.set(None);
        let _head = QUEUE.lock().unwrap();
        let mut free = RETURNED.wait_while(FREE_EIGHTHS.lock().unwrap(), |free| *free < self as u8).unwrap();
        *free -= self as u8;
        HELD.set(Some(Held(self)));
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        *FREE_EIGHTHS.lock().unwrap() += self.0 as u8;
        RETURNED.notify_one();
    }
}
