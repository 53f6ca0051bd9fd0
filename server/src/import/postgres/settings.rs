//! The settings of a follower's sessions. They are set by statements and read back, because a URL, a variable or a
//! pooler can replace those of a connection's start.

use crate::terminal::{CliError, Exit};

/// Values are formatted as in a dump, and nothing ends a session that waits. Each as `pg_settings` shows it.
const REQUIRED: &str = "('TimeZone', 'UTC'), ('DateStyle', 'ISO, MDY'), ('IntervalStyle', 'postgres'), \
    ('extra_float_digits', '3'), ('bytea_output', 'hex'), ('standard_conforming_strings', 'on'), \
    ('client_encoding', 'UTF8'), ('search_path', ''), ('row_security', 'off'), ('statement_timeout', '0'), \
    ('lock_timeout', '0'), ('idle_in_transaction_session_timeout', '0'), ('idle_session_timeout', '0'), \
    ('transaction_timeout', '0'), ('wal_sender_timeout', '0')";
/// The source frees the slot and the lock of an unreachable follower after a minute. Only TCP has these.
const KEEPALIVES: &str =
    "('tcp_keepalives_idle', '30'), ('tcp_keepalives_interval', '10'), ('tcp_keepalives_count', '3')";

/// Sets those that the source's version has.
///
/// # Errors
/// When one has another value afterwards; those of `query`.
pub fn establish(mut query: impl FnMut(&str) -> Result<Vec<[String; 2]>, CliError>) -> Result<(), CliError> {
    let known =
        |values: &str| format!("pg_catalog.pg_settings JOIN (VALUES {values}) wanted (name, value) USING (name)");
    query(&format!(
        "SELECT name, pg_catalog.set_config(name, value, false) FROM {}",
        known(&format!("{REQUIRED}, {KEEPALIVES}"))
    ))?;
    match query(&format!("SELECT name, setting FROM {} WHERE setting <> value", known(REQUIRED)))?.first() {
        None => Ok(()),
        Some([name, value]) => {
            let message = format!("The source's session keeps {name} = '{value}'. Connect without a pooler.");
            Err(CliError::new(Exit::Refused, message))
        }
    }
}
