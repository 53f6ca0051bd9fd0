//! The tasks of these workloads, as plan data.

use super::room::RoomWrite;
use crate::defaults::is_default;
use serde::{Deserialize, Serialize};

/// The stored fields of a note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// Its unique key.
    pub number: u64,
    /// Identifies the record: an update keeps it, while a new note with the same number has another.
    pub serial: u64,
    /// Identifies the last write.
    pub stamp: u64,
    /// Decides which callers may read it.
    pub topic: u64,
    /// Guests may read its past from rank 1 on.
    pub rank: u64,
    /// The number of its folder.
    pub folder: Option<u64>,
}

/// The bucket and key of a key-value pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Pair(pub u64, pub u64);

/// The precondition of a put.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// None.
    Always,
    /// `ifAbsent`.
    Absent,
    /// `ifVersion`.
    Version(u64),
}

/// One root field of a mutation. Records are upserted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "document.rs says what each does")]
pub enum Write {
    Note(Note),
    DeleteNote(u64),
    Restore {
        id: String,
        serial: u64,
        version: u64,
    },
    Folder {
        number: u64,
        open: bool,
    },
    DeleteFolder(u64),
    User {
        number: u64,
        topic: u64,
    },
    Room(RoomWrite),
    Put(Pair, u64, Condition),
    Increment(Pair),
    DeletePair(Pair),
    /// A record and a pair that expire. The client sets `since` from its clock, in microseconds.
    Lease {
        number: u64,
        stamp: u64,
        since: u64,
        life_ms: u64,
    },
    Probe(u64),
}

/// The caller of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Viewer {
    /// Sees everything.
    Admin,
    /// Sees the topic in its JWT.
    Guest(u64),
    /// Sees the topic in its user record, which changes, and the rooms in which it has an active seat.
    User(u64),
    /// In histories: a user whose token expires.
    ExpiringUser {
        /// As in [`Viewer::User`].
        number: u64,
        /// The end of the token, in virtual microseconds.
        until_micros: u64,
    },
}

/// A filter of notes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Filter {
    /// None.
    All,
    /// A range of an index with long keys.
    Topic(u64),
    /// This rank or more, by an index that is added and dropped.
    Rank(u64),
    /// Through a relation.
    InOpenFolder,
}

/// A read. All but `CountLeases` have one root field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "document.rs says what each does")]
pub enum Query {
    Note(u64),
    Notes(Filter),
    Count(Filter),
    Folders,
    Users,
    /// The comments of a room, as a user sees them.
    Room(u64),
    /// All rooms with their seats and comments, as an admin sees them.
    Rooms,
    Versions(u64),
    Pair(Pair),
    Bucket(u64),
    /// Up to two pairs after this one, among the keys with its prefix.
    Page(Pair),
    Leases,
    CountLeases,
    LeasePairs,
}

/// What a subscription follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Feed {
    /// A live query.
    Live(Query),
    /// A change stream of notes.
    Changes(Filter),
}

/// A subscription, and how its client reads it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscription {
    /// The caller.
    pub viewer: Viewer,
    /// What it follows.
    pub feed: Feed,
    /// The client disconnects after this many messages, and resumes at any node.
    pub messages_max: u64,
    /// The time that the client takes for each message.
    pub pause_ms: u64,
    /// The life of a user's first token; 0 if it never expires. Each further token lives twice as long.
    #[serde(default, skip_serializing_if = "is_default")]
    pub token_life_ms: u64,
}

/// A variant of the schema. All variants accept the same operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// The factor of `Note.scaled`, which shows the schema that a response was made under.
    pub factor: u64,
    /// `Note.rank` has an index.
    pub is_indexed: bool,
    /// Notes and folders have `@history`.
    pub keeps_notes: bool,
    /// Users have `@history`.
    pub keeps_users: bool,
}

/// One step or call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// One mutation.
    Write(Vec<Write>),
    /// A query of the present.
    Read(Viewer, Query),
    /// A query `@asOf` a version.
    Recall(Viewer, Query, u64),
    /// Applies a schema.
    Revise(Revision),
    /// Blocks a user for ever. `data` is a version by which that was committed, or null if there is no such user yet.
    Block(u64),
    /// In plans: starts a subscriber, which runs beside the client's later steps.
    Subscribe(Subscription),
    /// In plans: recalls the read that is this many places before the newest, at its version less the second number.
    RecallRecent(usize, u64),
    /// In plans: restores a note of the read that is this many places before the newest.
    RestoreRecent(usize),
    /// In plans: puts a value into the pair that was read last, if that still has the same version.
    SwapRecent(u64),
    /// In histories: a message, and the version of the subscriber's message before it.
    Message(Viewer, Feed, Option<u64>),
    /// In histories: no message came after this version, although the call's version was committed long ago. The reply is what
    /// the subscriber concludes: the same result, or no changes.
    Silence(Viewer, Feed, u64),
    /// In histories: from here on wall clocks may be far off, so history and leases may end early.
    ClocksJump,
    /// In histories: from here on a node may take its time from the others, which is behind by the trip of their answers.
    ClockIsOutvoted,
}

impl Viewer {
    /// The number of its user record, if it is a user.
    pub fn user(self) -> Option<u64> {
        match self {
            Viewer::User(number) | Viewer::ExpiringUser { number, .. } => Some(number),
            Viewer::Admin | Viewer::Guest(_) => None,
        }
    }
}

impl Query {
    /// Whether its result depends on the sweeper's commits.
    pub fn reads_leases(self) -> bool {
        matches!(self, Query::Leases | Query::CountLeases | Query::LeasePairs)
    }
}

impl Task {
    /// Whether it is a mutation with an idempotency key.
    pub fn writes(&self) -> bool {
        matches!(self, Task::Write(_) | Task::RestoreRecent(_) | Task::SwapRecent(_))
    }

    /// Its caller.
    pub fn viewer(&self) -> Viewer {
        match self {
            Task::Read(viewer, _) | Task::Recall(viewer, ..) | Task::Message(viewer, ..) => *viewer,
            _ => Viewer::Admin,
        }
    }

    /// The earlier version that it needs the node to have kept.
    pub fn past_version(&self) -> Option<u64> {
        match self {
            Task::Recall(.., version) | Task::Message(_, Feed::Changes(_), Some(version)) => Some(*version),
            Task::Write(writes) => match writes[..] {
                [Write::Restore { version, .. }] => Some(version),
                _ => None,
            },
            _ => None,
        }
    }
}
