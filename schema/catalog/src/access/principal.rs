//! An authenticated caller: the result of authentication, and the input of authorization.

use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::DocumentId;

/// The role that bypasses all rules. Only API keys grant it.
pub const ADMIN: &str = "admin";
/// The role that may read status and metrics. Only API keys grant it.
pub const MONITOR: &str = "monitor";
/// The role that may take backups, and nothing else. Only API keys grant it. No key of an earlier release has it,
/// because `@` is otherwise not allowed in a key's roles.
pub const BACKUP: &str = "@backup";
/// The role that may name its client's address in `Vivarium-Forwarded`, and nothing else. Only API keys grant it.
pub const FORWARD: &str = "@forward";
/// The role of every caller.
pub const PUBLIC: &str = "public";
/// The role of every caller with a user's session or a JWT.
pub const USER: &str = "user";

/// The claims of a verified JWT.
pub type Claims = serde_json::Map<String, serde_json::Value>;

/// A caller whose credential was verified. The default is an anonymous caller.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Principal {
    /// The roles that the credential grants. Authorization adds `public` and the roles in the user's record.
    pub roles: BTreeSet<String>,
    /// The caller's record in the `@account` collection: `$user`.
    pub user: Option<DocumentId>,
    /// `$jwt`.
    pub claims: Option<Arc<Claims>>,
    /// Identifies the caller across tokens, such as `key:importer`. It scopes idempotency keys and rate limits. Empty without a
    /// credential.
    pub name: String,
}

impl Principal {
    /// Whether the caller bypasses all rules.
    pub fn is_admin(&self) -> bool {
        self.roles.contains(ADMIN)
    }

    /// Whether the caller has no role beyond `public`.
    pub fn is_public(&self) -> bool {
        self.roles.iter().all(|role| role == PUBLIC)
    }

    /// Whether the caller may take backups, and nothing else.
    pub fn only_backs_up(&self) -> bool {
        self.roles.contains(BACKUP)
    }

    /// Whether the caller may name its client's address, and nothing else.
    pub fn only_forwards(&self) -> bool {
        self.roles.contains(FORWARD)
    }

    /// Whether its key serves one purpose, and so runs no operation.
    pub fn is_single_purpose(&self) -> bool {
        self.roles.iter().any(|role| role == BACKUP || role == FORWARD)
    }
}
