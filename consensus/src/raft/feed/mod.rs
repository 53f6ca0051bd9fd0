//! Feeds: the learners of a large cluster fetch committed entries from other followers (docs/internals/wire.md).
//!
//! Invariants: a page has only committed entries, which every later leader has too, so any node may pass them on. It
//! changes no term and is no sign of a leader. A fed learner acknowledges only what is committed already.

mod assignment;
mod pages;
mod purges;
mod tree;

pub(crate) use assignment::FeedPeer;

use super::group::Group;
use assignment::Assignment;
use pages::Intake;
use purges::PostponedPurges;
use raft::eraftpb::MessageType;
use std::collections::BTreeMap;
use std::sync::Arc;

// raft-rs accepts these two types from no peer, so they are free for feeds.
/// Asks a source for the entries after `index`.
pub(super) const PAGE_REQUEST: MessageType = MessageType::MsgSnapStatus;
/// Its answer, with the fields of an append.
pub(super) const PAGE: MessageType = MessageType::MsgBeat;

/// What a node knows of the feeds of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeedStatus {
    /// On the leader: the source of each fed learner.
    pub sources: Arc<BTreeMap<u64, u64>>,
    /// On a fed learner: its own source.
    pub source: Option<u64>,
    /// On a fed learner: the committed entries that it lacked at the last heartbeat.
    pub lag_entries: u64,
    /// How often this node, as the leader, has ended a feed that did not keep up.
    pub fallbacks: u64,
}

/// A node's part in feeds. None of it is durable.
#[derive(Default)]
pub(super) struct Feeds {
    /// As the leader.
    assignment: Assignment,
    /// As a fed learner.
    intake: Option<Intake>,
    /// As a source: the learners that wait for a page, and the entry that it must follow.
    requests: BTreeMap<u64, u64>,
    purges: PostponedPurges,
}

impl Group {
    /// Adds what feeds have to send to the output of raft-rs.
    pub(super) fn run_feeds(&mut self) {
        self.name_sources();
        self.request_page();
        self.send_pages();
    }

    /// What this node knows of feeds.
    pub fn feed_status(&self) -> FeedStatus {
        FeedStatus {
            sources: self.feeds.assignment.sources.clone(),
            source: self.intake().map(|intake| intake.source),
            lag_entries: self.intake().map_or(0, |intake| intake.lag_entries),
            fallbacks: self.feeds.assignment.fallbacks,
        }
    }
}
