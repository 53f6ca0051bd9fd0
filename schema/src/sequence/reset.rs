//! Sets sequences, as SQL's `setval` and `RESTART` do, and takes numbers as a transaction sees them.
//!
//! Invariant: a transaction that sees a reset gets no number of a block that was reserved before it. One that has
//! reset a sequence itself takes the numbers among its own writes, so a rollback leaves the sequence as it was.

use super::{RESERVE_TIMEOUT, Sequences, decode, key};
use crate::TransactionError;
use crate::catalog::{Catalog, Field};
use crate::commit::{InternalAttempt, TransactOptions, transact_internal};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::runtime::{self, BoxFuture, mutant};
use vivarium_storage::{CollectionId, DatabaseId, FieldId, Key, Space, Version};

/// Follows the key of a sequence in the key of its reset.
const RESET: u8 = 1;

/// The position of a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SequenceState {
    /// The last number that may have been given, or the next one.
    pub last: i64,
    /// False if `last` is the next number.
    pub is_called: bool,
}

/// The sequence of a field under one schema.
#[derive(Clone, Copy)]
pub(crate) struct SequenceAt {
    schema_version: u32,
    collection: CollectionId,
    field: FieldId,
    start: i64,
    /// The least and the last number, if it cycles. What is stored counts on beyond the last, so no node has to reset it.
    cycle: Option<(i64, i64)>,
}

/// The last time that a sequence was set.
struct Reset {
    state: SequenceState,
    /// The first number of the field's declaration at that time.
    start: i64,
    version: Version,
}

impl SequenceState {
    fn next(self) -> i64 {
        self.last.saturating_add(self.is_called.into())
    }
}

impl SequenceAt {
    pub(crate) fn of(catalog: &Catalog, collection: CollectionId, field: &Field) -> SequenceAt {
        let start = field.first_number();
        SequenceAt { schema_version: catalog.version, collection, field: field.id, start, cycle: field.cycle() }
    }

    pub(crate) fn unowned(
        catalog: &Catalog,
        (collection, field): (CollectionId, FieldId),
        start: i64,
        cycle: Option<(i64, i64)>,
    ) -> SequenceAt {
        SequenceAt { schema_version: catalog.version, collection, field, start, cycle }
    }

    pub(crate) fn with_place(self, (collection, field): (CollectionId, FieldId)) -> SequenceAt {
        SequenceAt { collection, field, ..self }
    }

    /// The number that a stored count stands for.
    fn number(self, count: i64) -> i64 {
        let Some((min, max)) = self.cycle.filter(|(min, max)| min <= max && count > *max) else { return count };
        let offset = (i128::from(count) - i128::from(min)) % (i128::from(max) - i128::from(min) + 1);
        i64::try_from(i128::from(min) + offset).expect("it is between two numbers of 64 bits")
    }

    /// Its state if `next` is the first count that has not been given.
    fn state(self, next: i64, reset: Option<Reset>) -> SequenceState {
        match reset {
            Some(reset) if reset.state.next() == next => reset.state,
            _ if next <= self.floor(reset.as_ref()) => SequenceState { last: self.start, is_called: false },
            _ => SequenceState { last: self.number(next - 1), is_called: true },
        }
    }

    /// No number is less. A sequence can be set below its start, but a new start counts again.
    fn floor(self, reset: Option<&Reset>) -> i64 {
        if reset.is_some_and(|reset| reset.start == self.start) { i64::MIN } else { self.start }
    }

    fn key(self, database: DatabaseId) -> Key {
        key(database, self.collection, self.field)
    }

    fn reset_key(self, database: DatabaseId) -> Key {
        [&*self.key(database), &[RESET]].concat().into()
    }

    fn peek_next(self, database: DatabaseId, transaction: &Transaction) -> Result<i64, Error> {
        transaction.peek(&self.key(database))?.map_or(Ok(i64::MIN), |cell| decode(&cell.value))
    }

    fn put_next(self, database: DatabaseId, transaction: &mut Transaction, next: i64) {
        transaction.put(Space::Meta, self.key(database), next.to_be_bytes().to_vec());
    }

    fn peek_reset(self, database: DatabaseId, transaction: &Transaction) -> Result<Option<Reset>, Error> {
        let Some(cell) = transaction.peek(&self.reset_key(database))? else { return Ok(None) };
        let number = |at: usize| decode(cell.value.get(at..at + 8).unwrap_or_default());
        let state = SequenceState { last: number(0)?, is_called: cell.value.get(16) == Some(&1) };
        Ok(Some(Reset { state, start: number(8)?, version: cell.version }))
    }

    fn put_reset(self, database: DatabaseId, transaction: &mut Transaction, state: SequenceState) {
        let value = [&state.last.to_be_bytes()[..], &self.start.to_be_bytes(), &[u8::from(state.is_called)]].concat();
        transaction.put(Space::Meta, self.reset_key(database), value);
        self.put_next(database, transaction, state.next());
    }
}

impl Sequences {
    /// The next `count` numbers, in the order of the sequence. There are fewer at the end of 64 bits.
    pub(crate) async fn draw(
        &self,
        transaction: &mut Transaction,
        at: SequenceAt,
        count: usize,
    ) -> Result<Vec<i64>, TransactionError> {
        let reset = self.follow(transaction, at).await?;
        let floor = at.floor(reset.as_ref());
        let counts: Vec<i64> = if is_own(reset.as_ref()) {
            let mut unused = at.peek_next(self.database, transaction)?.max(floor)..i64::MAX;
            let counts = unused.by_ref().take(count).collect();
            at.put_next(self.database, transaction, unused.start);
            counts
        } else {
            self.take(at.schema_version, at.collection, at.field, floor, count).await?
        };
        Ok(counts.into_iter().map(|count| at.number(count)).collect())
    }

    /// As [`Sequences::draw`], for numbers without a gap, and a transaction that only reads. Returns the first.
    pub(crate) async fn draw_consecutive(
        &self,
        transaction: &Transaction,
        at: SequenceAt,
        count: u64,
    ) -> Result<i64, TransactionError> {
        let floor = at.floor(self.follow(transaction, at).await?.as_ref());
        self.take_consecutive(at.schema_version, at.collection, at.field, floor, count).await
    }

    /// Advances a sequence past `number`, which a client chose.
    pub(crate) async fn skip(
        &self,
        transaction: &mut Transaction,
        at: SequenceAt,
        number: i64,
    ) -> Result<(), TransactionError> {
        if !is_own(self.follow(transaction, at).await?.as_ref()) {
            return self.pass(at.schema_version, at.collection, at.field, number).await;
        }
        if at.peek_next(self.database, transaction)? <= number {
            at.put_next(self.database, transaction, number.saturating_add(1));
        }
        Ok(())
    }

    /// Sets a sequence with the commit of `transaction`.
    pub(crate) async fn restart(
        &self,
        transaction: &mut Transaction,
        at: SequenceAt,
        state: SequenceState,
    ) -> Result<(), TransactionError> {
        if self.is_uncommitted(at.collection, at.field) {
            *self.block(at.schema_version, at.collection, at.field).await = state.next()..i64::MAX;
            return Ok(());
        }
        at.put_reset(self.database, transaction, state);
        Ok(())
    }

    /// Sets a sequence at once, unless `transaction` has created or restarted it.
    pub(crate) async fn set(
        &self,
        transaction: &mut Transaction,
        at: SequenceAt,
        state: SequenceState,
    ) -> Result<(), TransactionError> {
        if self.is_uncommitted(at.collection, at.field) || is_own(at.peek_reset(self.database, transaction)?.as_ref()) {
            return self.restart(transaction, at, state).await;
        }
        let (database, mut blocks) = (self.database, self.blocks.lock().await);
        let block = blocks.entry((at.collection, at.field)).or_default();
        block.unused = 0..0;
        // A repetition could set it back after another node has taken numbers.
        let options = TransactOptions::until(runtime::now() + RESERVE_TIMEOUT).nested().unqueued();
        transact_internal(&self.node, options, |InternalAttempt { transaction, .. }| {
            Box::pin(async move {
                at.put_reset(database, transaction, state);
                Ok(())
            })
        })
        .await?;
        block.reset = self.stored(at).await?.1.map_or(block.reset, |reset| reset.version);
        Ok(())
    }

    /// Where a sequence is now. Numbers that another node has reserved count as given.
    pub(crate) async fn state(&self, transaction: &Transaction, at: SequenceAt) -> Result<SequenceState, Error> {
        let seen = self.follow(transaction, at).await?;
        let (next, reset) = if is_own(seen.as_ref()) {
            (at.peek_next(self.database, transaction)?, seen)
        } else {
            let unused = self.block(at.schema_version, at.collection, at.field).await.clone();
            let (stored, reset) = self.stored(at).await?;
            let is_current = reset.as_ref().map(|reset| reset.version) == seen.map(|seen| seen.version);
            let is_newest = !unused.is_empty() && unused.end >= stored && (is_current || unused.end == stored);
            (if is_newest { unused.start } else { stored }, reset)
        };
        Ok(at.state(next, reset))
    }

    /// Whether anybody has taken a number of a sequence, or has set it.
    pub(crate) async fn is_used(&self, transaction: &Transaction, at: SequenceAt) -> Result<bool, Error> {
        Ok(at.peek_next(self.database, transaction)? > i64::MIN || self.stored(at).await?.0 > i64::MIN)
    }

    /// As [`Sequences::state`], for a sequence that goes on in another place. This node gives up its block, so a later
    /// number needs a reservation, with which `transaction` conflicts.
    pub(crate) async fn give_up(&self, transaction: &mut Transaction, at: SequenceAt) -> Result<SequenceState, Error> {
        let seen = self.follow(transaction, at).await?;
        let next_seen = at.peek_next(self.database, transaction)?;
        if is_own(seen.as_ref()) {
            return Ok(at.state(next_seen, seen));
        }
        let unused = std::mem::take(&mut *self.block(at.schema_version, at.collection, at.field).await);
        let (stored, reset) = self.stored(at).await?;
        // A transaction that has moved the sequence itself since its snapshot would conflict in every attempt.
        if stored == next_seen {
            transaction.depend_on(Space::Meta, &at.key(self.database));
        }
        Ok(at.state(if !unused.is_empty() && unused.end == stored { unused.start } else { stored }, reset))
    }

    /// The reset that a transaction sees. Discards this node's block if that is older.
    async fn follow(&self, transaction: &Transaction, at: SequenceAt) -> Result<Option<Reset>, Error> {
        let Some(reset) = at.peek_reset(self.database, transaction)? else { return Ok(None) };
        let mut blocks = self.blocks.lock().await;
        let block = blocks.entry((at.collection, at.field)).or_default();
        if !is_own(Some(&reset)) && reset.version > block.reset && !mutant("block-outlives-a-restart") {
            (block.unused, block.reset) = (0..0, reset.version);
        }
        Ok(Some(reset))
    }

    /// The newest next number and reset.
    fn stored(&self, at: SequenceAt) -> BoxFuture<'_, Result<(i64, Option<Reset>), Error>> {
        let (database, options) = (self.database, TransactOptions::until(runtime::now() + RESERVE_TIMEOUT));
        Box::pin(transact_internal(
            &self.node,
            options.nested().unqueued(),
            move |InternalAttempt { transaction, .. }| {
                Box::pin(
                    async move { Ok((at.peek_next(database, transaction)?, at.peek_reset(database, transaction)?)) },
                )
            },
        ))
    }
}

/// Whether the transaction that sees a reset has made it.
fn is_own(reset: Option<&Reset>) -> bool {
    reset.is_some_and(|reset| reset.version == Transaction::OWN)
}
