//! Runs the blocks of the workload `ledger` that lock rows, with the calls that the SQL port makes for their statements.

use super::interactive::{Block, may_retry};
use crate::workload::Reply;
use crate::workload::ledger::{Approach, Visit};
use madsim::time::sleep;
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::Error;
use vivarium_schema::catalog::AccessOperation;
use vivarium_schema::interactive::{Attempts, LockMode, LockPolicy, Mode};
use vivarium_schema::write::Edit;
use vivarium_schema::{Database, Input, TransactionError};
use vivarium_storage::runtime::Instant;
use vivarium_storage::{DocumentId, Value, ValueRef};

/// The id and the count of a slot, if it exists.
type Slot = Option<(DocumentId, i64)>;

/// Runs a visit, and again after a conflict, a deadlock or a lost lock.
pub(super) async fn run(
    database: &Database,
    visit: Visit,
    client: &oneshot::Sender<Reply>,
    deadline: Instant,
) -> Result<Json, TransactionError> {
    let mut attempts = Attempts::default();
    loop {
        match attempt(database, visit, &mut attempts, deadline).await {
            Err(TransactionError::Consensus(Error::Conflict | Error::Lock(_))) if may_retry(client, deadline) => {
                attempts.back_off(database).await
            }
            result => return result,
        }
    }
}

async fn attempt(
    database: &Database,
    Visit { stamp, slot, other, approach, pause_ms }: Visit,
    attempts: &mut Attempts,
    deadline: Instant,
) -> Result<Json, TransactionError> {
    let mut block = Block::begin(database, Mode::ReadWrite, deadline).await?;
    block.open.references().is_in_block = true;
    if approach == Approach::Watch {
        let locked = block.lock_slot(slot, (LockMode::Shared, LockPolicy::Wait)).await?;
        sleep(Duration::from_millis(pause_ms)).await;
        let later = Block::begin(database, Mode::ReadOnly, deadline).await?.slot(slot).await?;
        block.open.commit(None, deadline).await?;
        return Ok(json!({ "locked": locked.map(|(_, count)| count), "later": later.map(|(_, count)| count) }));
    }
    let seen = block.read_other(other, approach).await?.map_or(0, |(_, count)| count);
    block.pause().await?;
    let own = block.read_own(slot, approach).await?;
    sleep(Duration::from_millis(pause_ms)).await;
    block.pause().await?;
    let count = block.count_up(slot, own).await?;
    let numbers = [("stamp", stamp), ("slot", slot), ("other", other)].map(|(name, it)| (name, it.cast_signed()));
    let fields = [numbers[0], numbers[1], numbers[2], ("count", count), ("seen", seen)];
    block.create("SlotVisit", fields.map(|(name, number)| (name, Input::Int(number)))).await?;
    // As a mutation, or a statement outside a block, it keeps its place for the next attempt.
    block.open.commit((approach == Approach::Unlocked).then_some(attempts), deadline).await?;
    Ok(json!({ "visited": true }))
}

impl Block<'_> {
    async fn read_other(&mut self, other: u64, approach: Approach) -> Result<Slot, TransactionError> {
        let exclusive = (LockMode::Exclusive, LockPolicy::Wait);
        match approach {
            Approach::Both => self.lock_slot(other, exclusive).await,
            Approach::Released => {
                let mark = self.open.lock_mark();
                let slot = self.lock_slot(other, exclusive).await?;
                self.open.unlock_rows(mark).await;
                Ok(slot)
            }
            _ => self.slot(other).await,
        }
    }

    async fn read_own(&mut self, slot: u64, approach: Approach) -> Result<Slot, TransactionError> {
        let how = match approach {
            Approach::Unlocked => return self.slot(slot).await,
            Approach::Write => (LockMode::Write, LockPolicy::Wait),
            // If it skips the slot, its commit meets the lock.
            Approach::Skip => (LockMode::Exclusive, LockPolicy::Skip(1)),
            _ => (LockMode::Exclusive, LockPolicy::Wait),
        };
        self.lock_slot(slot, how).await
    }

    /// One statement, which runs again at a newer snapshot if the slot has changed.
    async fn lock_slot(&mut self, number: u64, how: (LockMode, LockPolicy)) -> Result<Slot, TransactionError> {
        loop {
            let mark = self.open.mark_reads().expect("the block records its reads");
            let slot = self.slot(number).await?;
            let ids = Vec::from_iter(slot.map(|(id, _)| id));
            let slots = self.field("Slot", "number").0;
            if how.0 == LockMode::Write {
                self.open.lock_for_write((slots, AccessOperation::Update), ids).await?;
            } else {
                self.open.lock_rows(slots, &ids, how).await?;
            }
            if !self.open.is_behind_locks() {
                self.open.keep_reads(mark);
                return Ok(slot);
            }
            self.open.forget_reads(mark);
            self.open.refresh().await?;
        }
    }

    async fn slot(&mut self, number: u64) -> Result<Slot, TransactionError> {
        let Some(record) = self.find(("Slot", "number"), Value::Int(number.cast_signed())).await?.pop() else {
            return Ok(None);
        };
        let ValueRef::Int(count) = record.document().field(self.field("Slot", "count").1) else {
            unreachable!("the field is a required integer")
        };
        Ok(Some((record.id, count)))
    }

    /// Adds one to the count that it has read, and returns the sum.
    async fn count_up(&mut self, number: u64, slot: Slot) -> Result<i64, TransactionError> {
        let Some((id, count)) = slot else {
            self.create("Slot", [("number", Input::Int(number.cast_signed())), ("count", Input::Int(1))]).await?;
            return Ok(1);
        };
        let edit = Edit::of(Input::Object(vec![("count".to_owned(), Input::Int(count + 1))]));
        let slots = self.field("Slot", "number").0;
        self.open.update(slots, &[(id, edit)]).await?;
        Ok(count + 1)
    }
}
