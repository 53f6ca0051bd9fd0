//! The only module that uses raft-rs. Other code sees only a `Group`, its `Ready` and its `Payload`s.

mod asker;
mod backpressure;
mod batch;
mod coalesce;
mod confirmation;
mod divergence;
mod election;
mod entry;
mod feed;
mod group;
mod liveness;
mod log;
mod logger;
mod members;
mod message;
mod probe;
mod ready;
mod role;
mod snapshot;
#[cfg(test)]
mod tests;
mod trace;

pub use batch::BatchSizes;
pub(crate) use divergence::Divergence;
pub(crate) use entry::{Committed, Payload, changes_configuration, payload};
pub(crate) use feed::FeedPeer;
pub use feed::FeedStatus;
pub(crate) use group::{EntryId, Group, GroupFailed, GroupInput, GroupOptions};
pub(crate) use log::{advance_hard_state, configuration_of, members_of, term_of};
pub use members::Follower;
pub(crate) use members::{MembershipChange, apply_change};
pub(crate) use message::Message;
pub(crate) use ready::Ready;
pub use role::Role;
pub(crate) use snapshot::{SnapshotMeta, SnapshotRequired};

#[cfg(test)]
pub(crate) use members::promotion_of;
