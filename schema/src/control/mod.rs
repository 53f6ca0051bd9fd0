//! Calls that manage keys, accounts and the audit log. Each is one transaction, which also authenticates its caller.

mod account_record;
mod accounts;
mod address;
mod audit_log;
mod codes;
mod flows;
mod form_names;
mod keys;
mod lost_mail;
mod mail;
mod methods;
mod notices;
mod proof;
mod sign_up;
mod users;

pub use accounts::Accounts;
pub use audit_log::AuditLog;
pub use flows::{PasskeyOwner, ProviderOutcome};
pub use keys::Keys;
pub use methods::OwnMethods;
pub use notices::Announcing;
pub use users::Users;
