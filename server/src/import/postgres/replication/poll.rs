//! The committed transactions of a slot, by SQL calls through psql. For each the source reads its log again from its
//! oldest open transaction.
//!
//! Invariant: the slot advances only to what [`Poll::confirm`] was given.

use super::transaction::{Arriving, OPTIONS, READ_BYTES, Transaction};
use crate::import::postgres::psql::Psql;
use crate::import::postgres::slot;
use crate::import::send::CancelFlag;
use crate::terminal::CliError;
use std::collections::BTreeSet;
use std::time::Instant;
use vivarium_sql::dump::{Lsn, Name};

/// PostgreSQL ends a call at the first commit after this many messages.
const MESSAGES_FIRST: u32 = 10_000;

/// A slot that is being polled.
pub struct Poll {
    slot: String,
    /// Every transaction that ends here or before was returned.
    pub(super) received: Lsn,
    /// What the slot has yet to be advanced to.
    confirmed: Option<Lsn>,
}

impl Poll {
    /// Starts after what the slot has confirmed.
    pub fn new(slot: &str) -> Poll {
        Poll { slot: slot.to_owned(), received: Lsn::default(), confirmed: None }
    }

    /// The next transactions, in UTF-8. Waits for the deadline unless there are more.
    pub(super) fn read(
        &mut self,
        psql: &mut Psql,
        deadline: Instant,
        ignored: &BTreeSet<Name>,
    ) -> Result<Vec<Transaction<Vec<u8>>>, CliError> {
        self.advance(psql)?;
        let [end] = psql.row("SELECT pg_current_wal_flush_lsn()")?;
        let end = slot::lsn(&end)?;
        let mut transactions = Vec::new();
        let mut limit = MESSAGES_FIRST;
        // Custom messages, and transactions that were returned but not confirmed, count towards the limit.
        while transactions.is_empty() && self.received < end {
            transactions = self.peek(psql, end, limit, ignored)?;
            limit = limit.saturating_mul(2).min(i32::MAX.unsigned_abs());
        }
        if self.received >= end {
            CancelFlag::default().wait(deadline.saturating_duration_since(Instant::now()));
        }
        Ok(transactions)
    }

    /// Lets the source forget the changes up to here, before the next read.
    pub(super) fn confirm(&mut self, applied: Lsn) {
        self.confirmed = Some(applied);
    }

    /// Advances the slot to what was confirmed.
    pub(super) fn advance(&mut self, psql: &mut Psql) -> Result<(), CliError> {
        let Some(lsn) = self.confirmed.take() else { return Ok(()) };
        let query = format!(
            "SELECT pg_replication_slot_advance(slot_name, '{lsn}') FROM pg_replication_slots \
             WHERE slot_name = '{}' AND confirmed_flush_lsn < '{lsn}'",
            self.slot
        );
        psql.query::<1>(&query).map(drop)
    }

    /// The new transactions among about `limit` messages up to `end`.
    fn peek(
        &mut self,
        psql: &mut Psql,
        end: Lsn,
        limit: u32,
        ignored: &BTreeSet<Name>,
    ) -> Result<Vec<Transaction<Vec<u8>>>, CliError> {
        let options = OPTIONS.map(|name| format!("'{name}', '1'")).join(", ");
        // A custom message may hold any bytes.
        let statement = format!(
            "COPY (SELECT lsn, CASE WHEN data LIKE 'message:%' THEN 'message:' ELSE data END \
             FROM pg_logical_slot_peek_changes('{}', '{end}', {limit}, {options})) TO STDOUT",
            self.slot
        );
        let (mut arriving, mut transactions) = (Arriving::default(), Vec::new());
        let (mut messages, mut bytes) = (0_u32, 0);
        psql.each_row(&statement, |[lsn, message]| {
            messages = messages.saturating_add(1);
            if bytes < READ_BYTES
                && let Some(transaction) = arriving.take(slot::lsn(&lsn)?, message.as_bytes(), ignored)?
                && transaction.mark.lsn > self.received
            {
                self.received = transaction.mark.lsn;
                bytes += transaction.bytes();
                transactions.push(transaction);
            }
            Ok(())
        })?;
        if messages < limit && bytes < READ_BYTES {
            self.received = self.received.max(end);
        }
        Ok(transactions)
    }
}
