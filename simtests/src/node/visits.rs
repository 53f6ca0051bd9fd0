//! Runs the blocks of the workload `ledger` that lock rows, with the calls that the SQL port makes for their statements.

use super::interactive::{Block, may_retry};
use crate::workload::Reply;
use crate::workload::ledger::{Approach, COUNTERS, Visit};
use madsim::time::sleep;
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::Error;
use vivarium_schema::catalog::AccessOperation;
use vivarium_schema::interactive::{Attempts, LockMode, LockPolicy, Mode};
use vivarium_schema::view::Record;
use vivarium_schema::write::Edit;
use vivarium_schema::{Database, Input, TransactionError};
use vivarium_storage::runtime::Instant;
use vivarium_storage::{DocumentId, FieldMask, Value, ValueRef};

/// The number of a slot, and one of its counters.
type Counter = (u64, &'static str);
/// The id and a counter of a slot, if it exists.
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
    visit: Visit,
    attempts: &mut Attempts,
    deadline: Instant,
) -> Result<Json, TransactionError> {
    let Visit { stamp, slot, other, approach, pause_ms } = visit;
    let counted = (slot, visit.counted_field());
    let mut block = Block::begin(database, Mode::ReadWrite, deadline).await?;
    block.open.references().is_in_block = true;
    if approach == Approach::Watch {
        let locked = block.lock_slot(counted, (LockMode::Shared, LockPolicy::Wait)).await?;
        sleep(Duration::from_millis(pause_ms)).await;
        let later = Block::begin(database, Mode::ReadOnly, deadline).await?.slot(counted).await?;
        block.open.commit(None, deadline).await?;
        return Ok(json!({ "locked": locked.map(|(_, count)| count), "later": later.map(|(_, count)| count) }));
    }
    let seen = block.read_other((other, visit.seen_field()), approach).await?.map_or(0, |(_, count)| count);
    block.pause().await?;
    let own = block.read_own(counted, approach).await?;
    sleep(Duration::from_millis(pause_ms)).await;
    block.pause().await?;
    let count = block.count_up(counted, own).await?;
    let numbers = [("stamp", stamp), ("slot", slot), ("other", other)].map(|(name, it)| (name, it.cast_signed()));
    let fields = [numbers[0], numbers[1], numbers[2], ("count", count), ("seen", seen)];
    let names = [("countedField", counted.1), ("seenField", visit.seen_field())];
    let fields = fields.into_iter().map(|(name, number)| (name, Input::Int(number)));
    let names = names.into_iter().map(|(name, field)| (name, Input::String(field.to_owned())));
    block.create("SlotVisit", fields.chain(names)).await?;
    // As a mutation, or a statement outside a block, it keeps its place for the next attempt.
    block.open.commit((approach == Approach::Unlocked).then_some(attempts), deadline).await?;
    Ok(json!({ "visited": true }))
}

impl Block<'_> {
    async fn read_other(&mut self, other: Counter, approach: Approach) -> Result<Slot, TransactionError> {
        let exclusive = (LockMode::Exclusive, LockPolicy::Wait);
        match approach {
            Approach::Both => self.lock_slot(other, exclusive).await,
            Approach::Released => {
                let mark = self.open.lock_mark();
                let slot = self.lock_slot(other, exclusive).await?;
                self.open.unlock_rows(mark).await;
                Ok(slot)
            }
            _ if self.draw(3) > 0 => self.slot_by_key(other).await,
            _ => self.slot(other).await,
        }
    }

    async fn read_own(&mut self, slot: Counter, approach: Approach) -> Result<Slot, TransactionError> {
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
    async fn lock_slot(&mut self, counter: Counter, how: (LockMode, LockPolicy)) -> Result<Slot, TransactionError> {
        loop {
            let mark = self.open.mark_reads().expect("the block records its reads");
            let slot = self.slot(counter).await?;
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

    async fn slot(&mut self, (number, field): Counter) -> Result<Slot, TransactionError> {
        let record = self.find(("Slot", "number"), Value::Int(number.cast_signed())).await?.pop();
        Ok(record.map(|record| self.counter_of(&record, field)))
    }

    /// As [`Block::slot`], for a statement that selects one column by the key. It depends only on that field.
    async fn slot_by_key(&mut self, (number, field): Counter) -> Result<Slot, TransactionError> {
        let (slots, counter) = self.field("Slot", field);
        let indexes = &self.open.catalog().collection(slots).expect("the schema has slots").indexes;
        let key = indexes.iter().find(|index| index.unique).expect("their number is unique").id;
        let values = [Value::Int(number.cast_signed())];
        let record = self.open.find(slots, key, &values, FieldMask::EXISTENCE.with(counter)).await?.pop();
        Ok(record.map(|record| self.counter_of(&record, field)))
    }

    fn counter_of(&self, slot: &Record, field: &str) -> (DocumentId, i64) {
        let ValueRef::Int(count) = slot.document().field(self.field("Slot", field).1) else {
            unreachable!("the field is a required integer")
        };
        (slot.id, count)
    }

    /// Adds one to the count that it has read, and returns the sum.
    async fn count_up(&mut self, (number, field): Counter, slot: Slot) -> Result<i64, TransactionError> {
        let Some((id, count)) = slot else {
            let counters = COUNTERS.map(|name| (name, Input::Int((name == field).into())));
            self.create("Slot", counters.into_iter().chain([("number", Input::Int(number.cast_signed()))])).await?;
            return Ok(1);
        };
        let edit = Edit::of(Input::Object(vec![(field.to_owned(), Input::Int(count + 1))]));
        let slots = self.field("Slot", "number").0;
        self.open.update(slots, &[(id, edit)]).await?;
        Ok(count + 1)
    }
}
