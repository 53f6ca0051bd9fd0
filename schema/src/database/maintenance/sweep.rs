//! Garbage-collects dead links: those hidden by a tombstone because there were too many to delete in one commit.
//!
//! Dead links are already invisible, so a sweep may run on any node at any time, repeat, or crash.

use crate::TransactionError;
use crate::commit;
use crate::commit::{InternalAttempt, OnUnknownOutcome, TransactOptions, transact_internal};
use crate::database::Database;
use crate::database::background::{BackgroundTask, Next, Schedule, TaskKind};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Node, RangeCursor, ReadSet, TombstoneId, Transaction, tombstones};
use vivarium_storage::runtime::{BoxFuture, Instant, mutant, now, sometimes};
use vivarium_storage::{DatabaseId, Key, KeyRange, Space, Version, key};

/// Tombstones that are written closer together than this share a sweep.
const DELAY: Duration = Duration::from_millis(500);
/// Links deleted per commit, two keys each: few enough not to delay other commits.
const BATCH: usize = 2_000;
/// Tombstones per read.
const TOMBSTONES: usize = 1_000;
/// Attempts per batch. After the last, the next round starts over.
const ATTEMPTS_MAX: u32 = 50;
/// How long one batch may take, waiting included.
const BATCH_TIME_MAX: Duration = Duration::from_secs(30);

/// Sweeps on the leader, after each new tombstone.
pub(in crate::database) struct Sweep;

impl BackgroundTask for Sweep {
    fn schedule(&self) -> Schedule {
        Schedule::on_leader(TaskKind::LinkSweep, DELAY)
    }

    fn round<'f>(&'f mut self, database: &'f Database) -> BoxFuture<'f, Result<Next, TransactionError>> {
        Box::pin(async move {
            let since = database.node().store()?.snapshot().version();
            sweep(database.node(), database.id()).await?;
            let mut reads = ReadSet::default();
            reads.range(Space::Index, tombstones(database.id()));
            Ok(Next::idle(reads, since, DELAY))
        })
    }
}

/// Deletes all currently dead links.
async fn sweep(node: &Node, database: DatabaseId) -> Result<(), Error> {
    // Continue after the last row: rescanning from the start would step over all deleted ones.
    let mut cursor = RangeCursor::new(Space::Index, tombstones(database));
    while !cursor.has_ended() {
        let mut transaction = commit::begin(node, Consistency::Strong, deadline()).await?;
        if !transaction.may_have_tombstoned_links(database) {
            return Ok(());
        }
        transaction.read_only();
        transaction.include_tombstoned_links();
        let rows = cursor.next(&mut transaction, TOMBSTONES).await?.unwrap_or_default();
        drop(transaction);
        for (row, tombstone) in &rows {
            remove(node, &TombstoneId::read(row, &tombstone.value)?, tombstone.version).await?;
        }
    }
    Ok(())
}

/// Deletes a record's links that are older than its tombstone, then the tombstone.
async fn remove(node: &Node, unlinked: &TombstoneId, tombstone: Version) -> Result<(), Error> {
    let mut rest = RangeCursor::new(Space::Index, KeyRange::prefix(&unlinked.near()));
    let options = TransactOptions::attempts(ATTEMPTS_MAX, BATCH_TIME_MAX).on_unknown_outcome(OnUnknownOutcome::Retry);
    while !rest.has_ended() {
        let start = &rest;
        let next = transact_internal(node, options, |InternalAttempt { transaction, .. }| {
            Box::pin(async move {
                transaction.include_tombstoned_links();
                let stored = transaction.get_many(Space::Index, &[unlinked.key()]).await?.pop().flatten();
                if stored.is_none_or(|stored| stored.version != tombstone) {
                    // Another sweep finished first, or a newer tombstone replaced this one.
                    return Ok(None);
                }
                let next = batch(transaction, unlinked, tombstone, start.clone()).await?;
                if next.has_ended() {
                    transaction.delete(Space::Index, unlinked.key());
                }
                Ok(Some(next))
            })
        });
        let Some(next) = next.await? else { return Ok(()) };
        rest = next;
    }
    sometimes("a sweep has removed dead links");
    Ok(())
}

/// Deletes the next dead links of a cursor, and returns the cursor after them.
async fn batch(
    transaction: &mut Transaction,
    unlinked: &TombstoneId,
    tombstone: Version,
    mut cursor: RangeCursor,
) -> Result<RangeCursor, Error> {
    let rows = cursor.next(transaction, BATCH).await?.unwrap_or_default();
    let mut links: Vec<(Key, Key)> = Vec::with_capacity(rows.len());
    for (key, _) in rows.iter().filter(|(_, cell)| cell.version < tombstone) {
        let (links_back, record) = (unlinked.inverse_links, key::document_id(key)?);
        let mut back = TombstoneId { links: links_back, record, ..*unlinked }.near();
        key::push_id(&mut back, unlinked.record);
        links.push((back.into(), Key::from(&**key)));
    }
    links.sort_unstable();
    let backs: Vec<Key> = links.iter().map(|(back, _)| back.clone()).collect();
    let cells = transaction.get_many(Space::Index, &backs).await?;
    for ((back, link), cell) in links.into_iter().zip(cells) {
        if cell.is_some_and(|cell| cell.version < tombstone) && !mutant("sweep-unlinks-one-side") {
            transaction.delete(Space::Index, back);
        }
        transaction.delete(Space::Index, link);
    }
    Ok(cursor)
}

fn deadline() -> Instant {
    now() + BATCH_TIME_MAX
}
