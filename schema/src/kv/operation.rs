//! The operations on a bucket, and their results.

use serde::{Deserialize, Serialize};
use std::time::Duration;
use vivarium_storage::Version;

/// One operation in a transaction of its own.
#[derive(Clone, Debug)]
pub struct Request {
    /// The bucket's name.
    pub bucket: String,
    /// What to do.
    pub operation: Operation,
    /// Makes a repeated write return the outcome of the first. Reads ignore it.
    pub idempotency_key: Option<String>,
    /// Lowers `limits.timeout_ms`.
    pub timeout: Option<Duration>,
}

/// What a request does.
#[derive(Clone, Debug)]
pub enum Operation {
    /// Reads one entry.
    Get {
        /// Its key.
        key: String,
    },
    /// Reads a page of entries.
    List(List),
    /// Changes one entry.
    Write(Write),
}

/// A scan in the byte order of keys.
#[derive(Clone, Debug)]
pub struct List {
    /// The key prefix.
    pub prefix: String,
    /// The last key of the previous page.
    pub after: Option<String>,
    /// The maximum number of entries to return.
    pub first: usize,
}

/// A conditional change of one entry. Its encoding is the fingerprint under an idempotency key, and must not change.
#[derive(Clone, Debug, Serialize)]
pub struct Write {
    /// The entry's key.
    pub key: String,
    /// The change to apply.
    pub change: Change,
    /// The precondition.
    pub condition: Condition,
}

/// A change to an entry.
#[derive(Clone, Debug, Serialize)]
pub enum Change {
    /// Replaces the value and the expiry.
    Put {
        /// JSON text.
        value: Vec<u8>,
        /// Its lifetime; unlimited if absent.
        ttl: Option<Duration>,
    },
    /// Adds to a 64-bit integer. A missing entry counts as 0.
    Increment {
        /// The amount to add.
        by: i64,
        /// The lifetime of a new entry. An existing one keeps its expiry.
        ttl: Option<Duration>,
    },
    /// Removes it.
    Delete,
}

/// The precondition of a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum Condition {
    /// None.
    #[default]
    Always,
    /// The key has no entry.
    Absent,
    /// The key has an entry.
    Present,
    /// The entry was last written by this commit.
    Version(Version),
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// What was read or written.
    pub outcome: Outcome,
    /// The snapshot that was read, or the commit that was made.
    pub version: Version,
}

/// The result of each kind of operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The result of a get.
    Entry(Option<Entry>),
    /// The result of a list.
    Page(Page),
    /// The result of a write.
    Written(Written),
}

/// A key with its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The key.
    pub key: String,
    /// JSON text, as it was sent.
    pub value: Vec<u8>,
    /// The commit that last wrote it.
    pub version: Version,
    /// In microseconds since 1970.
    pub expires_at: Option<i64>,
}

/// Consecutive entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// In key order. Fewer than requested if their values are large.
    pub entries: Vec<Entry>,
    /// Whether another entry follows.
    pub has_more: bool,
}

/// The result of a write. Its encoding is stored under an idempotency key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// The new entry; `None` after a delete.
    pub entry: Option<Entry>,
    /// Whether the key had an entry before.
    pub existed: bool,
}

impl Entry {
    /// Appends the value on one line. Line breaks in valid JSON are always whitespace.
    pub fn write_value(&self, out: &mut Vec<u8>) {
        self.value.split(|byte| matches!(byte, b'\n' | b'\r')).for_each(|line| out.extend_from_slice(line));
    }
}
