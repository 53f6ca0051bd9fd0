//! The committed transactions in the messages of `test_decoding`.

use crate::import::postgres::history::Mark;
use crate::terminal::{CliError, Exit};
use std::collections::BTreeSet;
use vivarium_sql::dump::{Lsn, Message, Name};

/// A read ends when its transactions have this size.
pub(super) const READ_BYTES: usize = 32 << 20;
/// A transaction is accumulated in memory.
const TRANSACTION_BYTES_MAX: usize = 512 << 20;
/// The first bytes of a message, which hold the name of its table.
const NAME_BYTES_MAX: usize = 300;
/// The options of `test_decoding`, all of which are on. With `include-rewrites`, `SET LOGGED` sends the rows of its
/// table, whose changes were not logged before.
pub(super) const OPTIONS: [&str; 3] = ["skip-empty-xacts", "include-timestamp", "include-rewrites"];

/// A committed transaction.
pub struct Transaction<Text = String> {
    /// Its commit.
    pub mark: Mark,
    /// Its changes.
    pub messages: Vec<Text>,
}

/// The transaction that is arriving.
#[derive(Default)]
pub(super) struct Arriving {
    open: Vec<Vec<u8>>,
    open_bytes: usize,
}

impl<Text: AsRef<[u8]>> Transaction<Text> {
    pub(super) fn bytes(&self) -> usize {
        self.messages.iter().map(|message| message.as_ref().len()).sum()
    }
}

impl Arriving {
    /// Takes the next message, and returns the transaction that it commits. Changes of `ignored` tables are dropped.
    pub(super) fn take(
        &mut self,
        lsn: Lsn,
        message: &[u8],
        ignored: &BTreeSet<Name>,
    ) -> Result<Option<Transaction<Vec<u8>>>, CliError> {
        if message.starts_with(b"COMMIT") {
            let mark = Mark { lsn, commit: String::from_utf8_lossy(message).into_owned() };
            return Ok(Some(Transaction { mark, messages: std::mem::take(self).open }));
        }
        if !message.starts_with(b"BEGIN") && !message.starts_with(b"message:") {
            self.add(message, ignored)?;
        }
        Ok(None)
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
