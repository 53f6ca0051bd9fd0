//! Calls that manage keys, accounts and the audit log. Each is one transaction, which also authenticates its caller.

mod accounts;
mod audit_log;
mod keys;
mod mail;
mod users;

pub use accounts::Accounts;
pub use audit_log::AuditLog;
pub use keys::Keys;
pub use users::Users;
