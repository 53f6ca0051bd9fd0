//! Calls that manage keys, accounts and the audit log. Each is one transaction, which also authenticates its caller.

mod accounts;
mod attempt;
mod audit_log;
mod keys;
mod mail;
mod users;
