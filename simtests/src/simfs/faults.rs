//! Which file calls fail, and how. Counted from the moment that a fault is armed, so that a plan can say "the third fsync".

use crate::defaults::is_default;
use serde::{Deserialize, Serialize};

/// What kind of call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// read, pread, readv.
    Read,
    /// write, pwrite, writev.
    Write,
    /// fsync, fdatasync.
    Sync,
    /// Opening a file that does not exist yet.
    Create,
}

/// Which files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Files {
    /// All of the node's folder.
    Any,
    /// The log.
    Log,
    /// The store.
    Store,
}

impl Files {
    /// True if a path below the node's folder is among these files.
    pub fn covers(self, path: &str) -> bool {
        match self {
            Files::Any => true,
            Files::Log => path == "log" || path.starts_with("log/"),
            Files::Store => path.starts_with("store/") || path == "store",
        }
    }
}

/// The error that the call returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// EIO.
    Io,
    /// ENOSPC.
    NoSpace,
}

impl Reason {
    /// The number of the error.
    pub fn errno(self) -> i32 {
        match self {
            Reason::Io => libc::EIO,
            Reason::NoSpace => libc::ENOSPC,
        }
    }
}

/// A scheduled failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IoFault {
    /// What kind of call.
    pub kind: Kind,
    /// On which files.
    pub files: Files,
    /// The n-th such call from now, from 1.
    pub nth: u64,
    /// The error that the call returns.
    pub reason: Reason,
    /// For a write, this many bytes succeed first: a short write, then the error on the next call.
    #[serde(default, skip_serializing_if = "is_default")]
    pub short_bytes: u64,
}

/// How an intercepted call behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallOutcome {
    /// It proceeds normally.
    Pass,
    /// It transfers only this many bytes.
    Short(u64),
    /// Fail with this error number.
    Fail(i32),
}

struct Armed {
    fault: IoFault,
    left: u64,
}

/// The armed faults, and the resource limits.
#[derive(Default)]
pub struct IoFaults {
    armed: Vec<Armed>,
    /// How many fired.
    pub fired: u64,
    /// Something was armed or limited.
    pub was_armed: bool,
    /// Bytes that files may take up together; no limit when absent.
    pub quota_bytes: Option<u64>,
    /// Files that may be open at once; no limit when absent.
    pub open_files_max: Option<u64>,
}

impl IoFaults {
    /// Arms a fault.
    pub fn arm(&mut self, fault: IoFault) {
        self.was_armed = true;
        self.armed.push(Armed { fault, left: fault.nth.max(1) });
    }

    /// Limits the space of all files.
    pub fn limit(&mut self, bytes: u64) {
        self.was_armed = true;
        self.quota_bytes = Some(bytes);
    }

    /// Cancels the faults that have not fired.
    pub fn disarm(&mut self) {
        self.armed.clear();
        self.quota_bytes = None;
        self.open_files_max = None;
    }

    /// True when some fault is still to come.
    pub fn is_armed(&self) -> bool {
        !self.armed.is_empty()
    }

    /// Counts a call of this kind on this path, and returns how it must behave.
    pub fn intercept(&mut self, kind: Kind, path: &str) -> CallOutcome {
        let mut verdict = CallOutcome::Pass;
        for armed in &mut self.armed {
            if armed.fault.kind != kind || !armed.fault.files.covers(path) || armed.left == 0 {
                continue;
            }
            armed.left -= 1;
            if armed.left == 0 {
                let short = kind == Kind::Write && armed.fault.short_bytes > 0;
                if short {
                    // The rest of the write comes as another call: that one fails.
                    verdict = CallOutcome::Short(armed.fault.short_bytes);
                    armed.fault.short_bytes = 0;
                    armed.left = 1;
                } else {
                    verdict = CallOutcome::Fail(armed.fault.reason.errno());
                    self.fired += 1;
                }
            }
        }
        self.armed.retain(|armed| armed.left > 0);
        verdict
    }

    /// Counts a call that failed for lack of space.
    pub fn out_of_space(&mut self) -> i32 {
        self.fired += 1;
        libc::ENOSPC
    }
}
