//! The memory of request bodies. Each kind of sender has its own room for them, and one caller gets only a part of that.
//!
//! Invariant: bodies that wait for their memory exceed a room, or a caller's part, by at most the largest of them.

use super::claim::RequestMemory;
use crate::DatabaseId;
use crate::fair_queue::{Class, Party, Share, Ticket};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The bodies of one kind of sender may take this part of a share, so that the requests that have been read can run.
const BODY_PARTS: usize = 2;
/// One caller leaves this part of the room to others. On a node of 512 MiB, it holds the largest upload.
const RESERVED_PARTS: usize = 3;

/// Who sends a body. Each kind has its own room for bodies, so that slow senders delay only their like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    /// With the percentage of [`super::Claim::of_visitor`].
    Visitor(usize),
    /// Has signed in, which anybody may be able to do.
    User,
    /// An admin, or another caller with a key.
    Program,
}

/// The caller whose part of the room a body uses.
#[derive(Clone, Debug)]
pub struct BodyOwner {
    sender: Sender,
    party: Party,
}

/// The memory of a request's body, which outlasts the claims of its operations. It is released on drop.
pub struct BodyClaim {
    memory: Arc<RequestMemory>,
    sender: Sender,
    ticket: Ticket,
    bytes: AtomicUsize,
}

impl Sender {
    fn class(self) -> Class {
        match self {
            Sender::Visitor(_) => Class::Public,
            Sender::User => Class::Client,
            Sender::Program => Class::Program,
        }
    }

    fn visitor_percent(self) -> Option<usize> {
        if let Sender::Visitor(percent) = self { Some(percent) } else { None }
    }
}

impl BodyOwner {
    /// A caller with this name in a database.
    pub fn new(sender: Sender, database: DatabaseId, name: String) -> BodyOwner {
        BodyOwner { sender, party: Party { class: sender.class(), database, name } }
    }

    /// A caller that is the same in all databases, such as an address.
    pub fn of_node(sender: Sender, name: String) -> BodyOwner {
        BodyOwner::new(sender, DatabaseId(0), name)
    }

    /// Its kind.
    pub fn sender(&self) -> Sender {
        self.sender
    }

    /// Its party in a queue.
    pub fn party(&self) -> &Party {
        &self.party
    }
}

impl RequestMemory {
    /// As [`RequestMemory::claim_body_of`]. All bodies of a kind that are claimed in this way count as one caller's.
    pub async fn claim_body(self: &Arc<Self>, bytes: usize, sender: Sender) -> BodyClaim {
        self.claim_body_of(&BodyOwner::of_node(sender, String::new()), bytes).await
    }

    /// Waits for the owner's turn, and for room for a body. Its request must hold nothing that others wait for.
    pub async fn claim_body_of(self: &Arc<Self>, owner: &BodyOwner, bytes: usize) -> BodyClaim {
        let room = (self.share(owner.sender.visitor_percent()) / BODY_PARTS).max(1);
        let share = Share { turn_cost: 1, class_max: room, party_max: room - room / RESERVED_PARTS };
        self.bodies.set_share(owner.party.class, share);
        let (ticket, granted) = self.bodies.join_sized(&owner.party, bytes);
        granted.await.expect("the ticket is alive");
        let claim = BodyClaim { memory: self.clone(), sender: owner.sender, ticket, bytes: AtomicUsize::new(0) };
        claim.count(bytes);
        claim
    }
}

impl BodyClaim {
    /// Changes its size once there is room. The largest claim never waits, so claims cannot wait for each other.
    pub async fn grow(&mut self, bytes: usize) {
        self.ticket.grow(bytes).await.expect("nothing else changes the ticket");
        self.count(bytes);
    }

    /// Changes its size at once.
    pub fn set(&mut self, bytes: usize) {
        self.count(bytes);
        self.ticket.resize(bytes);
    }

    /// Lowers its size to at most so much.
    pub fn shrink(&self, bytes: usize) {
        if bytes < self.bytes.load(Relaxed) {
            self.count(bytes);
            self.ticket.resize(bytes);
        }
    }

    /// Enters its size in the node's budget.
    fn count(&self, bytes: usize) {
        let old_bytes = self.bytes.swap(bytes, Relaxed);
        self.memory.resize_body(self.sender.visitor_percent(), old_bytes, bytes);
    }
}

impl Drop for BodyClaim {
    fn drop(&mut self) {
        self.count(0);
    }
}
