//! The settings of the SQL port.

use super::{HttpSettings, Settings, SettingsError, parse_address};
use serde::Deserialize;
use std::net::SocketAddr;
use std::time::Duration;
use vivarium_sql::port::Options;

/// `[sql]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SqlSettings {
    /// The listen address for PostgreSQL clients. The port is disabled by default.
    pub listen: Option<String>,
    /// All clients come through a proxy that terminates TLS.
    pub behind_proxy: bool,
    /// Concurrent sessions; each has a thread.
    pub connections_max: usize,
    /// Further sessions that only the keys of cluster admins may open.
    pub admin_connections: usize,
    /// The part of the node's memory budget that all sessions together may hold.
    pub memory_percent: u8,
    /// The same for the sessions of one database.
    pub database_memory_percent: u8,
    /// The same for one session.
    pub session_memory_percent: u8,
    /// The maximum size of a client message.
    pub message_bytes_max: usize,
    /// The idle timeout outside a transaction, in milliseconds.
    pub idle_ms_max: usize,
    /// The idle timeout inside a transaction, in milliseconds.
    pub idle_in_transaction_ms_max: usize,
    /// How long a transaction may last, in milliseconds. It holds a snapshot, and history is kept for 15 minutes.
    pub transaction_ms_max: usize,
}

impl Default for SqlSettings {
    fn default() -> SqlSettings {
        SqlSettings {
            listen: None,
            behind_proxy: false,
            connections_max: 100,
            admin_connections: 3,
            memory_percent: 75,
            database_memory_percent: 60,
            session_memory_percent: 50,
            message_bytes_max: 16 << 20,
            idle_ms_max: 3_600_000,
            idle_in_transaction_ms_max: 60_000,
            transaction_ms_max: 600_000,
        }
    }
}

impl SqlSettings {
    /// The address of the port, if there is one.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn address(&self) -> Result<Option<SocketAddr>, SettingsError> {
        self.listen.as_deref().map(parse_address).transpose()
    }

    /// The limits of sessions.
    pub fn port_options(&self, http: &HttpSettings) -> Options {
        let millis = |millis: usize| Duration::from_millis(u64::from(u32::try_from(millis).unwrap_or(u32::MAX)));
        Options {
            sessions_max: self.connections_max,
            message_bytes_max: self.message_bytes_max,
            arrival_max: http.arrival_max(),
            idle_max: millis(self.idle_ms_max),
            idle_in_transaction_max: millis(self.idle_in_transaction_ms_max),
            transaction_max: millis(self.transaction_ms_max),
        }
    }

    /// Whether other machines can reach the port.
    pub fn is_exposed(&self) -> bool {
        matches!(self.address(), Ok(Some(address)) if !address.ip().is_loopback() || self.behind_proxy)
    }

    /// The limit on sessions, including those that are kept for admins.
    pub fn sessions_max(&self) -> usize {
        self.connections_max.saturating_add(self.admin_connections)
    }

    /// The port's socket limit: its sessions, plus as many again for sign-ins and cancel requests.
    pub fn sockets_max(&self) -> usize {
        if self.listen.is_some() { self.sessions_max().saturating_mul(2).max(SOCKETS_MIN) } else { 0 }
    }
}

/// Leaves room for sign-ins when the session limit is low.
const SOCKETS_MIN: usize = 16;

impl Settings {
    /// Checks the conditions of the SQL port.
    pub(super) fn check_sql(&self) -> Result<(), SettingsError> {
        let Some(address) = self.sql.address()? else { return Ok(()) };
        let is_encrypted = self.http.tls.certificate.is_some() || self.sql.behind_proxy;
        let message = if self.sql.is_exposed() && self.auth.dev {
            format!("Refusing to serve SQL to other machines on {address}: --dev and the demo require no key.")
        } else if self.sql.is_exposed() && !is_encrypted {
            format!(
                "Refusing to serve SQL to other machines on {address} without TLS. Pass --tls-certificate FILE --tls-key FILE, \
                 or set sql.behind_proxy if a proxy terminates TLS."
            )
        } else {
            return Ok(());
        };
        Err(SettingsError::invalid(message))
    }
}
