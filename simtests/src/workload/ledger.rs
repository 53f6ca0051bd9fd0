//! The workload `ledger`: blocks with advisory locks, row locks, deferred references, restarts of a sequence, DDL and
//! truncation.
//!
//! Each block leaves records that say what it has seen, so a repeated one needs no special handling.

use crate::rng::Rng;
use serde::{Deserialize, Serialize};

/// The schema that it begins with.
pub const SCHEMA: &str = include_str!("ledger.graphql");
/// The n-th restart of the sequence sets it to n times this.
pub const ERA_NUMBERS: i64 = 1_000_000;
/// Sizes of the pools: small, for contention.
const PAYERS: u64 = 12;
const LOCKS: u64 = 2;
const SLOTS: u64 = 3;
const CODES: u64 = 4;
/// Each client begins with so many locks. Later, a block that stays open nearly always conflicts with a migration.
const OPENING_STEPS: u64 = 4;
/// So many visits follow them, so that the clients meet at the slots.
const OPENING_VISITS: u64 = 4;
/// So many deliveries follow those, so that truncations meet writers.
const OPENING_DELIVERIES: u64 = 3;
/// A page holds all that a run creates.
const READ: &str = "query { \
    invoices(first: 1000) { totalCount nodes { stamp amount total dueTotal number era payerName payer { name } } } \
    slots { totalCount nodes { number count likes } } \
    slotVisits(first: 1000) { totalCount nodes { stamp slot count other seen countedField seenField _meta { version } } } \
    parcels(first: 100) { totalCount nodes { code stamp } } \
    indexedParcels: parcels(where: { stamp: { gt: 0 } }, orderBy: [{ stamp: ASC }], first: 100) \
    { totalCount nodes { code stamp } } \
    deliveries(first: 1000) { totalCount nodes { stamp code truncates replaced _meta { version } } } \
    turns(first: 1000) { totalCount nodes { lock holder isShared _meta { version } } } }";

/// One step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// One block, which creates an invoice with this stamp. `data` has `committed`, which is false if it left a
    /// reference dangling.
    Bill {
        /// Identifies the step.
        stamp: u64,
        /// The number of the invoice's payer, which the block creates if it is absent.
        payer: u64,
        /// What else the block does.
        with: Extra,
    },
    /// Takes a lock, commits two turns, and releases it. `data` says whether the holder was `evicted`.
    Lock {
        /// Its key.
        lock: u64,
        /// Others may hold it too.
        is_shared: bool,
        /// The time between the turns.
        pause_ms: u64,
    },
    /// One block with row locks.
    Visit(Visit),
    /// One block that writes a parcel, and may truncate the parcels first.
    Deliver(Delivery),
    /// Reads all invoices, slots, visits, parcels, deliveries and turns.
    Read,
}

/// A block that gives its stamp to the parcel with a code, or creates that, and records the stamp that it replaced, or 0.
///
/// In simulation, `data` has the stamps that one older snapshot showed `before` and `after` the commit, and the number of
/// truncated parcels that are `survivors`: a newer snapshot finds them by their ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// Identifies the step.
    pub stamp: u64,
    /// The unique code of its parcel.
    pub code: u64,
    /// It truncates the parcels first.
    pub truncates: bool,
    /// How long it stays open after its writes.
    pub pause_ms: u64,
}

/// A block that reads a counter of one slot, adds one to a counter of another, and records both. `data` has `visited`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Visit {
    /// Identifies the step.
    pub stamp: u64,
    /// The slot that it counts up, or creates.
    pub slot: u64,
    /// The slot that it reads first.
    pub other: u64,
    /// How it locks them.
    pub approach: Approach,
    /// How long it has its own slot.
    pub pause_ms: u64,
}

/// The fields of a slot that visits count up.
pub const COUNTERS: [&str; 2] = ["count", "likes"];

impl Visit {
    /// The field of its own slot that it counts up. Most visits meet at the first.
    pub fn counted_field(self) -> &'static str {
        COUNTERS[usize::from(self.pause_ms.is_multiple_of(3))]
    }

    /// The field of the other slot that it reads.
    pub fn seen_field(self) -> &'static str {
        COUNTERS[usize::from(self.stamp.is_multiple_of(3))]
    }
}

/// How a visit locks its slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Approach {
    /// Not at all, so its commit meets the locks of others.
    Unlocked,
    /// Its own slot, by writing it.
    Write,
    /// Its own slot, with `FOR UPDATE`.
    Lock,
    /// The same, with `SKIP LOCKED`.
    Skip,
    /// Both slots, which may deadlock.
    Both,
    /// Both slots, and it releases the other one by a rollback to a savepoint.
    Released,
    /// It shares its own slot, and writes nothing. `data` has the count when it was `locked`, and that which another
    /// transaction has read `later`, before this one ended.
    Watch,
}

/// What a block does besides creating its invoice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Extra {
    /// Nothing.
    Nothing,
    /// Restarts the sequence first, which begins an era.
    Restart,
    /// Restarts the sequence, takes a number, and rolls back to a savepoint.
    UndoneRestart,
    /// Changes the schema so that all invoices are rewritten, before or after it creates its own.
    Migration,
    /// The same, and rolls back to a savepoint.
    UndoneMigration,
    /// Deletes the payer while the references to it are deferred, and creates it again.
    NewPayer,
    /// The same, and rolls back to a savepoint between the two. The commit must fail.
    UndoneNewPayer,
}

impl Task {
    pub(super) fn writes(self) -> bool {
        self != Task::Read
    }

    pub(super) fn kind(self) -> String {
        match self {
            Task::Bill { with, .. } => format!("Bill {with:?}"),
            Task::Visit(visit) => format!("Visit {:?}", visit.approach),
            _ => super::action::word(&self),
        }
    }

    /// Empty for the tasks that are not GraphQL operations.
    pub(super) fn document(self) -> &'static str {
        if self == Task::Read { READ } else { "" }
    }
}

/// The step `number` of a client. `stamp` is unique to it.
pub(super) fn draw(stamp: u64, number: u64, rng: &mut Rng) -> Task {
    if number <= OPENING_STEPS {
        return Task::Lock { lock: rng.below(LOCKS), is_shared: rng.chance(1, 4), pause_ms: rng.between(16, 256) };
    }
    if number <= OPENING_STEPS + OPENING_VISITS || rng.chance(1, 6) {
        return Task::Visit(draw_visit(stamp, rng));
    }
    if number <= OPENING_STEPS + OPENING_VISITS + OPENING_DELIVERIES || rng.chance(1, 8) {
        let code = rng.below(CODES);
        let truncates = rng.chance(1, 3);
        let pause_ms = rng.spread(1, 128);
        return Task::Deliver(Delivery { stamp, code, truncates, pause_ms });
    }
    let with = match rng.below(24) {
        0 | 1 => return Task::Read,
        2..=6 => {
            // A long pause spans a renewal.
            let pause_ms = if rng.chance(1, 12) { 2500 } else { rng.spread(1, 64) };
            return Task::Lock { lock: rng.below(LOCKS), is_shared: rng.chance(1, 4), pause_ms };
        }
        7 | 8 => Extra::Restart,
        9 => Extra::UndoneRestart,
        10 | 11 => Extra::Migration,
        12 => Extra::UndoneMigration,
        13 | 14 => Extra::NewPayer,
        15 => Extra::UndoneNewPayer,
        _ => Extra::Nothing,
    };
    Task::Bill { stamp, payer: rng.below(PAYERS), with }
}

fn draw_visit(stamp: u64, rng: &mut Rng) -> Visit {
    use Approach::{Both, Lock, Released, Skip, Unlocked, Watch, Write};
    let approaches = [Unlocked, Unlocked, Write, Write, Lock, Lock, Skip, Both, Both, Released, Watch, Watch];
    let approach = approaches[rng.below(approaches.len() as u64) as usize];
    let slot = rng.below(SLOTS);
    let other = (slot + 1 + rng.below(SLOTS - 1)) % SLOTS;
    let pause_ms = match approach {
        // It spans a renewal, or an election.
        Watch if rng.chance(1, 12) => 2500,
        // It spans the visits of others.
        Watch => rng.between(32, 256),
        _ => rng.spread(1, 32),
    };
    Visit { stamp, slot, other, approach, pause_ms }
}
