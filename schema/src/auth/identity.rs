//! The outcome of authentication: an identity with its privileges, or a refusal.

use crate::access::{MONITOR, Principal};
use crate::{ApiError, Code, ErrorKind, GlobalId, TransactionError};
use std::sync::Arc;
use vivarium_storage::Version;

/// An authenticated caller of one database.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The input of authorization.
    pub principal: Arc<Principal>,
    /// Whether its roles also apply to the cluster and to all other databases.
    pub cluster_wide: bool,
    /// Whether local callers need no credential: no key exists yet, or this is a development session.
    pub open: bool,
    /// Whether the database has password sign-in.
    pub accounts: bool,
    /// The caller's user record.
    pub user: Option<GlobalId>,
    /// The commit that last wrote that record.
    pub(crate) user_version: Option<Version>,
    /// When the credential has to be verified again, in microseconds: at its expiry, or earlier.
    pub(crate) fresh_until: Option<u64>,
}

/// What an API key or an audit log belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The cluster with all its databases.
    Cluster,
    /// One database.
    Database,
}

/// A failed authentication.
#[derive(Debug)]
pub struct Refusal {
    /// The error for the client.
    pub abort: TransactionError,
    /// Why the credential is invalid. For the log only.
    pub reason: Option<String>,
}

impl Identity {
    /// Whether it manages this database.
    pub fn is_admin(&self) -> bool {
        self.principal.is_admin()
    }

    /// Whether it manages members, databases and cluster keys.
    pub fn is_cluster_admin(&self) -> bool {
        self.cluster_wide && self.is_admin()
    }

    /// Whether it may read the cluster's status and metrics.
    pub fn is_cluster_monitor(&self) -> bool {
        self.cluster_wide && (self.is_admin() || self.principal.roles.contains(MONITOR))
    }

    pub(crate) fn require_admin(&self, scope: Scope) -> Result<(), ApiError> {
        let message = match scope {
            Scope::Cluster if !self.is_cluster_admin() => "This needs a cluster key with the role admin.",
            Scope::Database if !self.is_admin() => "This needs a key with the role admin.",
            Scope::Cluster | Scope::Database => return Ok(()),
        };
        Err(ApiError::new(Code::Forbidden, message))
    }
}

impl Refusal {
    pub(super) fn invalid(reason: impl Into<String>) -> Refusal {
        Refusal { abort: invalid_token().into(), reason: Some(reason.into()) }
    }
}

impl From<TransactionError> for Refusal {
    fn from(abort: TransactionError) -> Refusal {
        Refusal { abort, reason: None }
    }
}

impl From<vivarium_consensus::Error> for Refusal {
    fn from(error: vivarium_consensus::Error) -> Refusal {
        TransactionError::from(error).into()
    }
}

impl From<Refusal> for TransactionError {
    fn from(refusal: Refusal) -> TransactionError {
        refusal.abort
    }
}

/// The error for every invalid token, regardless of the cause.
pub fn invalid_token() -> ApiError {
    ApiError::new(Code::Unauthenticated, "This token is not valid: sign in again.").of_kind(ErrorKind::InvalidToken)
}

/// The error for a flow, a code, an ID token or a signature that is not valid. Its message is the reason, which is for
/// the log: the server answers all of them alike.
pub fn invalid_proof(reason: impl Into<String>) -> ApiError {
    ApiError::new(Code::Unauthenticated, reason)
}

/// The error for a backup key anywhere but at a backup.
pub fn backup_only() -> ApiError {
    ApiError::new(Code::Forbidden, "This key has the role @backup, and can do nothing but `vivarium backup`.")
}

/// The error for a caller whose key [serves one purpose](Principal::is_single_purpose), anywhere else.
pub fn single_purpose(principal: &Principal) -> ApiError {
    if principal.only_backs_up() {
        return backup_only();
    }
    let message = "This key has the role @forward, and can do nothing but name an address in Vivarium-Forwarded.";
    ApiError::new(Code::Forbidden, message)
}

/// The error for both an unknown login and a wrong password.
pub fn wrong_password() -> ApiError {
    ApiError::new(Code::Unauthenticated, "The address or password is incorrect.")
}
