//! The committed transactions of a slot, as `test_decoding` writes them. The source reads its log once for them.
//!
//! Invariant: the slot advances only by [`Stream::confirm`].

use super::connection::Connection;
use super::lost;
use super::transaction::{Arriving, OPTIONS, READ_BYTES, Transaction};
use crate::import::postgres::psql::unexpected;
use crate::terminal::CliError;
use std::collections::BTreeSet;
use std::time::Instant;
use vivarium_sql::dump::{Lsn, Name};

/// A slot that is being read.
pub struct Stream {
    connection: Connection,
    arriving: Arriving,
    received: Lsn,
}

impl Stream {
    /// Starts after what the slot has confirmed.
    ///
    /// # Errors
    /// When the slot cannot be read.
    pub fn start(mut connection: Connection, slot: &str) -> Result<Stream, CliError> {
        let options = OPTIONS.map(|name| format!("\"{name}\" '1'")).join(", ");
        connection.send(b'Q', format!("START_REPLICATION SLOT {slot} LOGICAL 0/0 ({options})\0").as_bytes())?;
        while connection.answer()?.0 != b'W' {}
        Ok(Stream { connection, arriving: Arriving::default(), received: Lsn::default() })
    }

    /// Every transaction that ends here or before was returned.
    pub fn received(&self) -> Lsn {
        self.received
    }

    /// The transactions that arrive by the deadline, in the source's encoding. Changes of `ignored` tables are dropped.
    ///
    /// # Errors
    /// When a transaction is too large, or the connection fails.
    pub fn read(&mut self, deadline: Instant, ignored: &BTreeSet<Name>) -> Result<Vec<Transaction<Vec<u8>>>, CliError> {
        let (mut transactions, mut bytes, before) = (Vec::new(), 0, self.received);
        while bytes < READ_BYTES
            && let Some((tag, body)) = self.connection.receive(deadline)?
        {
            let lsn = || {
                body.get(1..)
                    .and_then(<[u8]>::first_chunk::<8>)
                    .map(|lsn| Lsn(u64::from_be_bytes(*lsn)))
                    .unwrap_or_default()
            };
            match (tag, body.first(), body.get(25..).unwrap_or_default()) {
                (b'd', Some(b'k'), _) => {
                    self.received = self.received.max(lsn());
                    if body.last() == Some(&1) {
                        self.report(Lsn::default())?;
                    }
                }
                (b'd', Some(b'w'), message) => {
                    if let Some(transaction) = self.arriving.take(lsn(), message, ignored)? {
                        self.received = self.received.max(transaction.mark.lsn);
                        bytes += transaction.bytes();
                        transactions.push(transaction);
                    }
                }
                (b'd', ..) => return Err(unexpected("an unknown replication message")),
                (b'c' | b'C', ..) => return Err(lost("the server closed the stream")),
                _ => {}
            }
        }
        if self.received > before {
            self.report(Lsn::default())?;
        }
        Ok(transactions)
    }

    /// Lets the source forget the changes up to here.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn confirm(&mut self, applied: Lsn) -> Result<(), CliError> {
        self.report(applied)?;
        self.report(Lsn::default())
    }

    /// Ends the stream. Returns when the source has taken the confirmations, and has released the slot.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn close(mut self) -> Result<(), CliError> {
        self.connection.send(b'c', &[])?;
        while self.connection.answer()?.0 != b'Z' {}
        self.connection.send(b'X', &[])
    }

    /// Sends a status. A source does not wait for a client whose last status has no flushed position: not at its
    /// shutdown, and not as for a synchronous standby.
    fn report(&mut self, flushed: Lsn) -> Result<(), CliError> {
        let numbers = [self.received.0, flushed.0, 0, 0].map(u64::to_be_bytes);
        self.connection.send(b'd', &[b"r".as_slice(), numbers.as_flattened(), &[0]].concat())
    }
}
