//! The committed transactions of a slot, as `test_decoding` writes them. The source reads its log once for them.
//!
//! Invariant: the slot advances only by [`Stream::confirm`].

use super::connection::Connection;
use super::lost;
use crate::import::postgres::history::Mark;
use crate::import::postgres::psql::unexpected;
use crate::terminal::{CliError, Exit};
use std::collections::BTreeSet;
use std::time::Instant;
use vivarium_sql::dump::{Lsn, Message, Name};

/// A read ends when its transactions have this size.
const READ_BYTES: usize = 32 << 20;
/// A transaction is accumulated in memory.
const TRANSACTION_BYTES_MAX: usize = 512 << 20;
/// The first bytes of a message, which hold the name of its table.
const NAME_BYTES_MAX: usize = 300;
/// With `include-rewrites`, `SET LOGGED` sends the rows of its table, whose changes were not logged before.
const OPTIONS: &str = r#""skip-empty-xacts" '1', "include-timestamp" '1', "include-rewrites" '1'"#;

/// A committed transaction.
pub struct Transaction<Text = String> {
    /// Its commit.
    pub mark: Mark,
    /// Its changes.
    pub messages: Vec<Text>,
}

/// A slot that is being read.
pub struct Stream {
    connection: Connection,
    /// The changes of the transaction that is arriving.
    open: Vec<Vec<u8>>,
    open_bytes: usize,
    received: Lsn,
}

impl Stream {
    /// Starts after what the slot has confirmed.
    ///
    /// # Errors
    /// When the slot cannot be read.
    pub fn start(mut connection: Connection, slot: &str) -> Result<Stream, CliError> {
        connection.send(b'Q', format!("START_REPLICATION SLOT {slot} LOGICAL 0/0 ({OPTIONS})\0").as_bytes())?;
        while connection.answer()?.0 != b'W' {}
        Ok(Stream { connection, open: Vec::new(), open_bytes: 0, received: Lsn::default() })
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
                (b'd', Some(b'w'), commit) if commit.starts_with(b"COMMIT") => {
                    let mark = Mark { lsn: lsn(), commit: String::from_utf8_lossy(commit).into_owned() };
                    self.received = self.received.max(mark.lsn);
                    bytes += std::mem::take(&mut self.open_bytes);
                    transactions.push(Transaction { mark, messages: std::mem::take(&mut self.open) });
                }
                (b'd', Some(b'w'), change) if change.starts_with(b"BEGIN") || change.starts_with(b"message:") => {}
                (b'd', Some(b'w'), change) => self.add(change, ignored)?,
                (b'd', ..) => return Err(unexpected("an unknown replication message")),
                (b'c' | b'C', ..) => return Err(lost("the server has ended the stream")),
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

    fn add(&mut self, change: &[u8], ignored: &BTreeSet<Name>) -> Result<(), CliError> {
        if !ignored.is_empty() {
            let tables = Message::tables(&String::from_utf8_lossy(&change[..change.len().min(NAME_BYTES_MAX)]));
            if !tables.is_empty() && tables.iter().all(|table| ignored.contains(table)) {
                return Ok(());
            }
        }
        self.open_bytes += change.len();
        self.open.push(change.to_vec());
        if self.open_bytes <= TRANSACTION_BYTES_MAX {
            return Ok(());
        }
        let size = TRANSACTION_BYTES_MAX >> 20;
        let message = format!(
            "A transaction of the source has more than {size} MiB of changes. Copy all rows again with --follow --restart."
        );
        Err(CliError::new(Exit::Refused, message))
    }
}
