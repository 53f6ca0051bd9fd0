//! Changes of the registry, which only cluster admins make.

use super::{Databases, Hosted};
use crate::auth::{self, Scope};
use crate::database::registry::{self, DatabaseInfo, MAIN, Quotas};
use crate::database::transact::Attempt;
use crate::meta::{DATABASE_ID_END, Marker};
use crate::{ApiError, Code, Session, TransactionError};
use vivarium_consensus::{Node, Transaction};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{DatabaseId, Space};

/// Databases per cluster, dropped ones included. Each node reads all their catalogs after a start.
const DATABASES_MAX: usize = 20_000;
const NAME_BYTES_MAX: usize = 63;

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
            let create = |attempt: &mut Attempt<'_>, _: &[DatabaseInfo]| {
                self.hosted.new_entry(&mut attempt.transaction, name, quotas)
            };
            self.change(session, "database.create", name, create).await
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
            self.change(session, "database.quotas", name, |_, all| {
                let info = live(all, name)?;
                Ok(DatabaseInfo { quotas: checked(update(info.quotas))?, ..info })
            })
            .await
        })
    }

    /// Lets a closed copy serve every caller that its rules admit. Any other database stays as it is.
    ///
    /// # Errors
    /// As [`Databases::set_quotas`]; `PRECONDITION_FAILED` for an unfinished copy.
    pub fn open_copy<'f>(
        &'f self,
        session: &'f Session,
        name: &'f str,
    ) -> BoxFuture<'f, Result<DatabaseInfo, TransactionError>> {
        Box::pin(async move {
            let open = |_: &mut Attempt<'_>, all: &[DatabaseInfo]| {
                let mut info = live(all, name)?;
                if !info.is_whole() {
                    let message = format!("{name} is still being copied: wait until it is whole.");
                    return Err(ApiError::new(Code::PreconditionFailed, message).into());
                }
                if let Some(origin) = &mut info.origin {
                    origin.is_closed = false;
                }
                Ok(info)
            };
            self.change(session, "database.open", name, open).await
        })
    }

    /// Hides a database and frees its name. Its cells are deleted after 7 days, those of an unfinished copy at once.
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
                info => Ok(DatabaseInfo { dropped_at: Some(attempt.now), purging: !info.is_whole(), ..info }),
            };
            self.change(session, "database.drop", name, hide).await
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
            let info = dropped(self.named(session, name).await?.iter().filter(|info| info.is_whole()), name)?;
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
                let info = dropped(all.iter().filter(|info| info.is_whole()), name)?;
                check_name(all, name)?;
                Ok(DatabaseInfo { dropped_at: None, ..info })
            };
            self.change(session, "database.undrop", name, undrop).await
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
            self.change(session, "database.purge", name, |_, all| {
                Ok(DatabaseInfo { purging: true, ..dropped(all, name)? })
            })
            .await
        })
    }

    /// Writes the registry entry that `decide` returns, given all of that name, and its audit entry.
    async fn change(
        &self,
        session: &Session,
        action: &str,
        name: &str,
        decide: impl Fn(&mut Attempt<'_>, &[DatabaseInfo]) -> Result<DatabaseInfo, TransactionError> + Sync,
    ) -> Result<DatabaseInfo, TransactionError> {
        let decide = &decide;
        self.main()
            .transact(self.main().control_options(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(session, Scope::Cluster).await?;
                    let all = self.hosted.named(&mut attempt.transaction, name)?;
                    let info = decide(attempt, &all)?;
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

impl Hosted {
    /// The entries of a name. They may be newer than the transaction, whose commit then conflicts.
    pub(super) fn named(
        &self,
        transaction: &mut Transaction,
        name: &str,
    ) -> Result<Vec<DatabaseInfo>, TransactionError> {
        transaction.depend_on(Space::Meta, &Marker::Registry.key());
        Ok(self.at_least(Marker::Registry.version(transaction))?.named(name).cloned().collect())
    }

    /// The entry of a new database, if its name, its quotas and the limit allow it. The caller saves it.
    pub(super) fn new_entry(
        &self,
        transaction: &mut Transaction,
        name: &str,
        quotas: Quotas,
    ) -> Result<DatabaseInfo, TransactionError> {
        check_name(&self.named(transaction, name)?, name)?;
        let last = self.known().entries.last_key_value().map_or(MAIN, |(id, _)| *id);
        let id = DatabaseId(registry::last_id(transaction)?.max(last).0 + 1);
        if self.count_with(id) > DATABASES_MAX || id.0 >= DATABASE_ID_END {
            let message = format!("The limit of {DATABASES_MAX} databases is reached: drop and purge one first.");
            return Err(ApiError::new(Code::PreconditionFailed, message).into());
        }
        create_keys(self.main.node(), transaction, id)?;
        Ok(DatabaseInfo::new(id, name, self.now(), checked(quotas)?))
    }

    /// The number of databases once this one is saved.
    fn count_with(&self, database: DatabaseId) -> usize {
        let directory = self.known();
        directory.entries.len() + usize::from(!directory.entries.contains_key(&database))
    }
}

/// Gives a new database the key for its cursors, if the others have one.
pub(super) fn create_keys(node: &Node, transaction: &mut Transaction, id: DatabaseId) -> Result<(), TransactionError> {
    transaction.depend_on(Space::Meta, &Marker::Closed.key());
    if Marker::Closed.is_set(transaction) { auth::create_cursor_key(transaction, id, node.runtime()) } else { Ok(()) }
}

/// The database that has this name. It may be an unfinished copy.
pub(super) fn live(all: &[DatabaseInfo], name: &str) -> Result<DatabaseInfo, ApiError> {
    all.iter().find(|info| info.name == name && info.dropped_at.is_none()).cloned().ok_or_else(|| {
        ApiError::new(
            Code::NotFound,
            format!("There is no database named {name}: `vivarium database list` shows all databases."),
        )
    })
}

fn dropped<'a>(all: impl IntoIterator<Item = &'a DatabaseInfo>, name: &str) -> Result<DatabaseInfo, ApiError> {
    let candidates = all.into_iter().filter(|info| info.name == name && info.dropped_at.is_some() && !info.purging);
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
