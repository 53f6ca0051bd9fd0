//! Changes of the registry, which only cluster admins make.

use super::Databases;
use crate::auth::{self, Scope};
use crate::database::registry::{self, DatabaseInfo, MAIN, Quotas};
use crate::database::transact::Attempt;
use crate::meta::{DATABASE_ID_END, Marker};
use crate::{ApiError, Code, Session, TransactionError};
use vivarium_consensus::FeatureLevel;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{DatabaseId, Space};

/// Databases per cluster, dropped ones included. Each has its own caches and background tasks.
const DATABASES_MAX: usize = 256;
const NAME_BYTES_MAX: usize = 63;

/// Earlier releases would ignore the quota of sessions, and drop it when they change another.
const SESSION_QUOTA_LEVEL: FeatureLevel = FeatureLevel::EXTENDED_SDL;

impl Databases {
    /// Creates an empty database.
    ///
    /// # Errors
    /// As [`Databases::list`]; `BAD_USER_INPUT`; `UNIQUE_VIOLATION` if the name is taken; `PRECONDITION_FAILED` during
    /// an upgrade, and at the limit of databases.
    pub fn create<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
        quotas: Quotas,
    ) -> BoxFuture<'f, Result<DatabaseInfo, TransactionError>> {
        Box::pin(async move {
            let create = |attempt: &mut Attempt<'_>, all: &[DatabaseInfo]| {
                check_name(all, name)?;
                let transaction = &mut attempt.transaction;
                let id =
                    DatabaseId(all.iter().map(|info| info.id).fold(registry::last_id(transaction)?, Ord::max).0 + 1);
                if all.len() >= DATABASES_MAX || id.0 >= DATABASE_ID_END {
                    let message =
                        format!("The limit of {DATABASES_MAX} databases is reached: drop and purge one first.");
                    return Err(ApiError::new(Code::PreconditionFailed, message).into());
                }
                transaction.depend_on(Space::Meta, &Marker::Closed.key());
                if Marker::Closed.is_set(transaction) {
                    auth::create_cursor_key(transaction, id, self.main().node().runtime())?;
                }
                Ok(DatabaseInfo::new(id, name, attempt.now, checked(quotas)?))
            };
            self.change(session, "database.create", create).await
        })
    }

    /// Atomically replaces a database's quotas with the result of `update` on the current ones.
    ///
    /// # Errors
    /// As [`Databases::list`]; `NOT_FOUND`; `BAD_USER_INPUT`; `PRECONDITION_FAILED` during an upgrade.
    pub fn set_quotas<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
        update: impl Fn(Quotas) -> Quotas + Send + Sync + 'f,
    ) -> BoxFuture<'f, Result<DatabaseInfo, TransactionError>> {
        Box::pin(async move {
            self.change(session, "database.quotas", |_, all| {
                let info = live(all, name)?;
                Ok(DatabaseInfo { quotas: checked(update(info.quotas))?, ..info })
            })
            .await
        })
    }

    /// Hides a database and frees its name. Its cells are deleted after 7 days.
    ///
    /// # Errors
    /// As [`Databases::set_quotas`].
    pub fn drop_database<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
    ) -> BoxFuture<'f, Result<DatabaseInfo, TransactionError>> {
        Box::pin(async move {
            let hide = |attempt: &mut Attempt<'_>, all: &[DatabaseInfo]| match live(all, name)? {
                DatabaseInfo { id: MAIN, .. } => {
                    Err(ApiError::new(Code::BadUserInput, "The database main cannot be dropped.").into())
                }
                info => Ok(DatabaseInfo { dropped_at: Some(attempt.now), ..info }),
            };
            self.change(session, "database.drop", hide).await
        })
    }

    /// Restores the database that was last dropped under this name, with its keys and users.
    ///
    /// # Errors
    /// As [`Databases::set_quotas`]; `UNIQUE_VIOLATION` if the name is in use again; `PRECONDITION_FAILED` if a member
    /// lacks its master key.
    pub fn undrop<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
    ) -> BoxFuture<'f, Result<DatabaseInfo, TransactionError>> {
        Box::pin(async move {
            // A strong read, so the local store then has the keyring of every dropped database in it.
            let info = dropped(&self.list(session).await?, name)?;
            self.check_key_of(&info).await?;
            self.undrop_without_key(session, name).await
        })
    }

    /// As [`Databases::undrop`], also if its master key is missing: for the rescue of its other collections.
    ///
    /// # Errors
    /// As [`Databases::set_quotas`]; `UNIQUE_VIOLATION` if the name is in use again.
    pub fn undrop_without_key<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
    ) -> BoxFuture<'f, Result<DatabaseInfo, TransactionError>> {
        Box::pin(async move {
            let undrop = |_: &mut Attempt<'_>, all: &[DatabaseInfo]| {
                let info = dropped(all, name)?;
                check_name(all, name)?;
                Ok(DatabaseInfo { dropped_at: None, ..info })
            };
            self.change(session, "database.undrop", undrop).await
        })
    }

    /// Starts to delete the cells of the database that was last dropped under this name. This cannot be undone.
    ///
    /// # Errors
    /// As [`Databases::set_quotas`].
    pub fn purge<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
    ) -> BoxFuture<'f, Result<DatabaseInfo, TransactionError>> {
        Box::pin(async move {
            self.change(session, "database.purge", |_, all| Ok(DatabaseInfo { purging: true, ..dropped(all, name)? }))
                .await
        })
    }

    /// Writes the registry entry that `decide` returns, and its audit entry.
    async fn change(
        &self,
        session: &Session,
        action: &str,
        decide: impl Fn(&mut Attempt<'_>, &[DatabaseInfo]) -> Result<DatabaseInfo, TransactionError> + Sync,
    ) -> Result<DatabaseInfo, TransactionError> {
        let decide = &decide;
        self.main()
            .transact(self.main().control_options(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(session, Scope::Cluster).await?;
                    auth::require_level(self.main().node(), &mut attempt.transaction).await?;
                    let all = registry::all(&mut attempt.transaction).await?;
                    let info = decide(attempt, &all)?;
                    if info.quotas.sessions.is_some() {
                        let (node, reason) =
                            (self.main().node(), "A quota of sessions needs a newer release on every node.");
                        crate::feature_level::require(node, &mut attempt.transaction, SESSION_QUOTA_LEVEL, reason)
                            .await?;
                    }
                    info.save(&mut attempt.transaction)?;
                    if info.quotas == Quotas::default() {
                        attempt.audit(action, &info.name)?;
                    } else {
                        attempt.audit(action, &format!("{} {}", info.name, serde_json::json!(info.quotas)))?;
                    }
                    Ok(info)
                })
            })
            .await
    }
}

fn live(all: &[DatabaseInfo], name: &str) -> Result<DatabaseInfo, ApiError> {
    all.iter().find(|info| info.name == name && info.is_live()).cloned().ok_or_else(|| {
        ApiError::new(Code::NotFound, format!("There is no database named {name}: `vivarium database list` shows all."))
    })
}

fn dropped(all: &[DatabaseInfo], name: &str) -> Result<DatabaseInfo, ApiError> {
    let candidates = all.iter().filter(|info| info.name == name && !info.is_live() && !info.purging);
    candidates.max_by_key(|info| info.dropped_at).cloned().ok_or_else(|| {
        ApiError::new(Code::NotFound, format!("There is no dropped database named {name}, or it is purged already."))
    })
}

fn check_name(all: &[DatabaseInfo], name: &str) -> Result<(), ApiError> {
    let is_valid = name.len() <= NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-'));
    if !is_valid {
        let message = format!(
            "A database name has up to {NAME_BYTES_MAX} lowercase letters, digits, `_` or `-`, and starts with a letter."
        );
        return Err(ApiError::new(Code::BadUserInput, message));
    }
    if live(all, name).is_ok() {
        return Err(ApiError::new(Code::UniqueViolation, format!("A database named {name} exists already.")));
    }
    Ok(())
}

fn checked(quotas: Quotas) -> Result<Quotas, ApiError> {
    let Quotas { bytes, requests_per_second, concurrent_operations, cost, sessions } = quotas;
    if [bytes, cost].contains(&Some(0)) || [requests_per_second, concurrent_operations, sessions].contains(&Some(0)) {
        return Err(ApiError::new(Code::BadUserInput, "A quota is at least 1: leave it out for no limit."));
    }
    Ok(quotas)
}
