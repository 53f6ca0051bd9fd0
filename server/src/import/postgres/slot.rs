//! A logical replication slot with `test_decoding`. It is peeked, not consumed, and advanced only past applied changes.

use super::psql::{Psql, unexpected};
use super::url::DatabaseUrl;
use crate::terminal::{CliError, Exit};
use vivarium_sql::dump::Lsn;

/// PostgreSQL ends a read at the first commit after this many messages.
const MESSAGES_FIRST: u32 = 10_000;
/// Whole transactions beyond this size are left for the next read.
const READ_BYTES: usize = 32 << 20;
/// A transaction is accumulated in memory.
const TRANSACTION_BYTES_MAX: usize = 512 << 20;

/// A slot, by its name, which needs no escapes in a statement.
pub struct Slot(String);

/// A committed transaction.
pub struct Transaction {
    /// The end of its commit in the log.
    pub lsn: Lsn,
    /// Its changes, as `test_decoding` writes them.
    pub messages: Vec<String>,
}

impl Slot {
    /// A new name.
    pub fn random_name() -> String {
        let random = ring::rand::generate(&ring::rand::SystemRandom::new()).expect("the system provides random bytes");
        format!("vivarium_{:016x}", u64::from_le_bytes(random.expose()))
    }

    /// The slot with this name.
    ///
    /// # Errors
    /// When the name is not a valid slot name.
    pub fn named(name: &str) -> Result<Slot, CliError> {
        let is_valid = name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_');
        is_valid
            .then(|| Slot(name.to_owned()))
            .ok_or_else(|| CliError::new(Exit::Refused, "The stored replication slot name is invalid."))
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.0
    }

    /// Takes the session lock that excludes other followers of this slot.
    pub fn lock(&self, psql: &mut Psql) -> Result<bool, CliError> {
        Ok(psql.row(&format!("SELECT pg_try_advisory_lock(hashtextextended('{}', 0))", self.0))? == ["t"])
    }

    /// Creates the slot. Returns its start LSN and the name of its snapshot, which is valid while the session is open.
    pub fn create(&self, url: &DatabaseUrl) -> Result<(Lsn, String, Psql), CliError> {
        let mut psql = Psql::replicate(url)?;
        let created =
            psql.command(&format!("CREATE_REPLICATION_SLOT {} LOGICAL test_decoding EXPORT_SNAPSHOT", self.0))?.pop();
        let [_, start, snapshot, _] = created.ok_or_else(|| unexpected("no slot"))?;
        if !snapshot.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-') {
            return Err(unexpected(&snapshot));
        }
        Ok((lsn(&start)?, snapshot, psql))
    }

    /// Drops it, if it exists.
    pub fn drop(&self, psql: &mut Psql) -> Result<(), CliError> {
        psql.query::<1>(&format!("SELECT pg_drop_replication_slot(slot_name) FROM {}", self.row())).map(drop)
    }

    /// Checks that the slot has every change after `applied`, and releases the earlier ones.
    ///
    /// # Errors
    /// When changes are lost, or psql fails.
    pub fn advance(&self, psql: &mut Psql, applied: Lsn) -> Result<(), CliError> {
        let found =
            psql.query(&format!("SELECT confirmed_flush_lsn, to_jsonb(s) ->> 'wal_status' FROM {}", self.row()))?;
        let reason = match found.first() {
            None => "is gone",
            Some([_, status]) if status == "lost" => "has lost its WAL because of max_slot_wal_keep_size",
            Some([confirmed, _]) if lsn(confirmed)? > applied => {
                "is ahead of this database: another program has read it, or a backup was restored here"
            }
            Some([confirmed, _]) if lsn(confirmed)? == applied => return Ok(()),
            Some(_) => {
                return psql
                    .query::<1>(&format!("SELECT pg_replication_slot_advance('{}', '{applied}')", self.0))
                    .map(drop);
            }
        };
        let advice =
            "Changes are missing here. --follow --restart deletes the imported records and copies all rows again.";
        Err(CliError::new(Exit::Refused, format!("The replication slot {} {reason}.\n{advice}", self.0)))
    }

    /// Peeks at the first transactions, and reports whether they include all that commit up to `end`.
    ///
    /// # Errors
    /// When a transaction is too large, or psql fails.
    pub fn peek(&self, psql: &mut Psql, end: Lsn) -> Result<(Vec<Transaction>, bool), CliError> {
        let mut limit = MESSAGES_FIRST;
        loop {
            // A custom message may hold any bytes.
            let statement = format!(
                "COPY (SELECT lsn, CASE WHEN data LIKE 'message:%' THEN '' ELSE data END \
                 FROM pg_logical_slot_peek_changes('{}', '{end}', {limit}, 'skip-empty-xacts', '1')) TO STDOUT",
                self.0
            );
            let mut read = Read::default();
            psql.each(&statement, |[at, message]| read.add(&at, message))?;
            let is_all = read.rows < limit as usize && !read.is_cut;
            // Custom messages count towards the limit, and come without a commit.
            if is_all || !read.transactions.is_empty() {
                return Ok((read.transactions, is_all));
            }
            limit = limit.saturating_mul(2);
        }
    }

    /// A warning that the slot retains WAL, with the command that drops it.
    pub fn advice(&self, url: &DatabaseUrl) -> String {
        format!(
            "The replication slot {0} makes PostgreSQL keep its log until this command has read it. When you stop following for good:\n  \
             psql '{1}' -c \"SELECT pg_drop_replication_slot('{0}')\"",
            self.0,
            url.public.replace('\'', "%27")
        )
    }

    fn row(&self) -> String {
        format!("pg_replication_slots s WHERE slot_name = '{}'", self.0)
    }
}

/// The rows of one read.
#[derive(Default)]
struct Read {
    transactions: Vec<Transaction>,
    bytes: usize,
    open: Vec<String>,
    open_bytes: usize,
    rows: usize,
    is_cut: bool,
}

impl Read {
    fn add(&mut self, at: &str, message: String) -> Result<(), CliError> {
        self.rows += 1;
        if self.bytes > READ_BYTES {
            self.is_cut = true;
        } else if message.starts_with("COMMIT") {
            self.bytes += std::mem::take(&mut self.open_bytes);
            self.transactions.push(Transaction { lsn: lsn(at)?, messages: std::mem::take(&mut self.open) });
        } else if !message.is_empty() && !message.starts_with("BEGIN") {
            self.open_bytes += message.len();
            self.open.push(message);
        }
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

/// Parses an LSN.
pub fn lsn(text: &str) -> Result<Lsn, CliError> {
    Lsn::parse(text).ok_or_else(|| unexpected(text))
}
