//! A logical replication slot with `test_decoding`.

use super::psql::{Psql, unexpected};
use super::url::DatabaseUrl;
use crate::import::send::CancelFlag;
use crate::terminal::{CliError, Exit};
use std::time::{Duration, Instant};
use vivarium_sql::dump::Lsn;

/// How long to wait for a killed follower's sessions to end, and the pause between looks.
const SESSION_WAIT: Duration = Duration::from_secs(10);
const SESSION_POLL: Duration = Duration::from_millis(100);

/// A slot, by its name, which needs no escapes in a statement.
pub struct Slot(String);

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
        self.release(psql)?;
        psql.query::<1>(&format!("SELECT pg_drop_replication_slot(slot_name) FROM {}", self.row())).map(drop)
    }

    /// Checks that the slot is free and has every change after `applied`. Returns how much it has confirmed.
    ///
    /// # Errors
    /// When changes are lost, or psql fails.
    pub fn check(&self, psql: &mut Psql, applied: Lsn) -> Result<Lsn, CliError> {
        self.release(psql)?;
        let found =
            psql.query(&format!("SELECT confirmed_flush_lsn, to_jsonb(s) ->> 'wal_status' FROM {}", self.row()))?;
        let reason = match found.first() {
            None => "is gone",
            Some([_, status]) if status == "lost" => "has lost its WAL because of max_slot_wal_keep_size",
            Some([confirmed, _]) if lsn(confirmed)? > applied => {
                "is ahead of this database: another program has read it, or a backup was restored here"
            }
            Some([confirmed, _]) => return lsn(confirmed),
        };
        let advice = "Changes are missing here. --follow --restart copies all rows again.";
        Err(CliError::new(Exit::Refused, format!("The replication slot {} {reason}.\n{advice}", self.0)))
    }

    /// A warning that the slot retains WAL, with the command that drops it.
    pub fn advice(&self, url: &DatabaseUrl) -> String {
        format!(
            "The replication slot {0} makes PostgreSQL keep its log until this command has read it. When you stop \
             following permanently:\n  psql '{1}' -c \"SELECT pg_drop_replication_slot('{0}')\"",
            self.0,
            url.public.replace('\'', "%27")
        )
    }

    /// Ends the stream that an earlier follower has left behind, and waits for it. The caller has the lock.
    fn release(&self, psql: &mut Psql) -> Result<(), CliError> {
        psql.query::<1>(&format!(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid IN (SELECT active_pid FROM {}) \
             AND usename = session_user AND application_name = current_setting('application_name')",
            self.row()
        ))?;
        if wait_for(|| Ok(psql.query::<1>(&format!("SELECT active_pid FROM {} AND active", self.row()))?.is_empty()))? {
            return Ok(());
        }
        Err(CliError::new(Exit::Refused, format!("Another program is reading the replication slot {}.", self.0)))
    }

    fn row(&self) -> String {
        format!("pg_replication_slots s WHERE slot_name = '{}'", self.0)
    }
}

/// Whether a condition comes true while another session ends, or finishes its commit.
pub fn wait_for(mut holds: impl FnMut() -> Result<bool, CliError>) -> Result<bool, CliError> {
    let (began, pause) = (Instant::now(), CancelFlag::default());
    while !holds()? {
        if began.elapsed() > SESSION_WAIT {
            return Ok(false);
        }
        pause.wait(SESSION_POLL);
    }
    Ok(true)
}

/// Parses an LSN.
pub fn lsn(text: &str) -> Result<Lsn, CliError> {
    Lsn::parse(text).ok_or_else(|| unexpected(text))
}
