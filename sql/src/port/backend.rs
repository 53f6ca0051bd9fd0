//! The part of a connection that other threads can access: they can describe it, cancel its statement and end it.

use super::{RunningStatement, Socket, lock};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use vivarium_schema::interactive::AdvisoryLock;
use vivarium_storage::runtime::{self, Instant};

/// A connection.
pub struct Backend {
    /// Together with `secret`, identifies the connection in a cancel request.
    pub(crate) id: u32,
    pub(crate) secret: u32,
    pub(crate) cancelled: AtomicBool,
    /// It is waiting for its client outside a transaction, so shutdown may close it immediately.
    pub(crate) is_idle: AtomicBool,
    is_terminated: AtomicBool,
    activity: Mutex<(Activity, Instant)>,
    report: Mutex<Report>,
    /// `None` for a script.
    socket: Option<Socket>,
}

/// What a session publishes for `pg_stat_activity`. Times are microseconds since 1970.
#[derive(Clone, Default)]
pub(crate) struct Report {
    pub user: String,
    pub application: String,
    pub began_micros: i64,
    /// When its last transaction began.
    pub transaction_micros: Option<i64>,
    /// Its last statement, and when that began.
    pub statement: Option<(Arc<RunningStatement>, i64)>,
    /// The lock that it waits for.
    pub awaited: Option<AdvisoryLock>,
    /// It waits for a row lock, or its commit for an engine.
    pub is_queued: bool,
}

/// What a session is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// It waits for a message, outside a transaction.
    Idle,
    /// It waits for a message, inside a transaction.
    IdleInTransaction,
    /// It runs a statement.
    Active,
    /// It waits for its client to read.
    Sending,
}

impl Activity {
    /// Its name for operators. The first three are those of PostgreSQL.
    pub fn name(self) -> &'static str {
        match self {
            Activity::Idle => "idle",
            Activity::IdleInTransaction => "idle in transaction",
            Activity::Active => "active",
            Activity::Sending => "sending",
        }
    }
}

impl Backend {
    pub(super) fn new(id: u32, secret: u32, socket: Option<Socket>) -> Backend {
        Backend {
            id,
            secret,
            cancelled: AtomicBool::new(false),
            is_idle: AtomicBool::new(true),
            is_terminated: AtomicBool::new(false),
            activity: Mutex::new((Activity::Idle, runtime::now())),
            report: Mutex::default(),
            socket,
        }
    }

    /// The value of `pg_backend_pid()`.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// What it is doing, and for how long.
    pub fn activity(&self) -> (Activity, Duration) {
        let (activity, since) = *lock(&self.activity);
        (activity, runtime::now().saturating_duration_since(since))
    }

    /// Makes its statement fail with 57014, if it is running one.
    pub fn cancel(&self) {
        self.cancelled.store(true, SeqCst);
    }

    /// Ends the session with 57P01. A commit that is in flight, and a schema change, take their course.
    pub fn terminate(&self) {
        self.is_terminated.store(true, SeqCst);
        self.stop_reading();
    }

    /// Whether it was told to end.
    pub fn is_terminated(&self) -> bool {
        self.is_terminated.load(SeqCst)
    }

    pub(crate) fn report(&self) -> MutexGuard<'_, Report> {
        lock(&self.report)
    }

    pub(crate) fn set_activity(&self, activity: Activity) {
        *lock(&self.activity) = (activity, runtime::now());
    }

    pub(super) fn stop_reading(&self) {
        self.socket.iter().for_each(Socket::stop_reading);
    }
}
