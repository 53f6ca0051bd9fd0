//! The state of a database's encryption, and the rotation of its keys.

use crate::auth::Scope;
use crate::database::member_keys::{require_on_members, unmet};
use crate::database::{Applied, Database, Error, schema_change};
use crate::{Session, TransactionError};
use std::collections::BTreeSet;
use vivarium_consensus::MemberKeys;
use vivarium_storage::cipher::{Fingerprint, Generation};
use vivarium_storage::runtime::BoxFuture;

/// What a database encrypts, and who can read it.
#[derive(Debug)]
pub struct EncryptionStatus {
    /// The sealed collections.
    pub collections: Vec<String>,
    /// The generation of new writes; `None` if nothing was ever encrypted.
    pub generation: Option<Generation>,
    /// The oldest generation that current records and indexes may use; `None` if no collection is sealed.
    pub oldest_generation: Option<Generation>,
    /// The master keys that its records and its history need.
    pub needed: BTreeSet<Fingerprint>,
    /// The master keys that the members have.
    pub members: MemberKeys,
}

/// What a rotation renews.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rotation {
    Keys,
    /// The records too.
    Records,
}

impl Database {
    /// Reads the keyring, and asks all members for their keys.
    ///
    /// # Errors
    /// The caller is no admin; node errors.
    pub fn encryption_status<'f>(
        &'f self,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<EncryptionStatus, TransactionError>> {
        Box::pin(async move {
            let attempt = self.begin_admin_read(session, Scope::Database).await?;
            let (keyring, catalog) = (attempt.transaction.keyring(self.id())?, attempt.catalog.clone());
            drop(attempt);
            let sealed = catalog.collections.iter().filter(|collection| collection.sealed.is_some());
            Ok(EncryptionStatus {
                collections: sealed.map(|collection| collection.name.clone()).collect(),
                generation: keyring.as_ref().map(|keyring| keyring.stored().newest()),
                oldest_generation: catalog.collections.iter().filter_map(|collection| collection.sealed).min(),
                needed: keyring.unwrap_or_default().stored().masters(),
                members: self.node().member_keys().await?,
            })
        })
    }

    /// Wraps all data keys with this node's first master key, and begins a generation for new writes, in one commit.
    ///
    /// # Errors
    /// `PRECONDITION_FAILED` if nothing was ever encrypted, or a member lacks that key; those of a control call.
    pub fn rotate_encryption<'f>(
        &'f self,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<Generation, TransactionError>> {
        self.rotate(session, Rotation::Keys)
    }

    /// As [`Database::rotate_encryption`], and the same commit begins the rewrite of all records. That then resumes
    /// after a crash; [`Database::rewrite_encrypted`] runs it to its end.
    ///
    /// # Errors
    /// As [`Database::rotate_encryption`].
    pub fn rotate_encryption_with_rewrite<'f>(
        &'f self,
        session: &'f Session,
    ) -> BoxFuture<'f, Result<Generation, TransactionError>> {
        Box::pin(async move {
            drop(self.begin_admin_read(session, Scope::Database).await?);
            let guard = self.inner.active_changes.begin().await;
            schema_change::resume(self.node(), self.id(), guard.report()).await.map_err(of_rewrite)?;
            self.rotate(session, Rotation::Records).await
        })
    }

    fn rotate<'f>(
        &'f self,
        session: &'f Session,
        rotation: Rotation,
    ) -> BoxFuture<'f, Result<Generation, TransactionError>> {
        Box::pin(self.transact(self.control_options().without_quota(), move |attempt| {
            Box::pin(async move {
                attempt.require_admin(session, Scope::Database).await?;
                let Some(keyring) = attempt.transaction.keyring(self.id())? else {
                    return Err(unmet("The database has no key to rotate: no field has @encrypted.".to_owned()));
                };
                // Before the advice to make a new key.
                keyring.require_current()?;
                let master = require_on_members(self.node()).await?;
                let generation = attempt.transaction.rotate_keyring(self.id())?;
                attempt.audit("encryption.rotate", &format!("generation {} under {master}", generation.0))?;
                if rotation == Rotation::Records {
                    let place = (self.node(), self.id());
                    let begun =
                        schema_change::begin_reseal(place, &mut attempt.transaction, generation, &attempt.actor);
                    begun.await.map_err(of_rewrite)?;
                }
                Ok(generation)
            })
        }))
    }

    /// Gives up a lost master key, which then no longer counts as needed. It destroys nothing.
    ///
    /// # Errors
    /// `PRECONDITION_FAILED` unless only history and dropped data need that key, and no member has it; those of a
    /// control call.
    pub fn abandon_master_key<'f>(
        &'f self,
        session: &'f Session,
        fingerprint: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(self.transact(self.control_options().without_quota(), move |attempt| {
            Box::pin(async move {
                attempt.require_admin(session, Scope::Database).await?;
                let keyring = attempt.transaction.keyring(self.id())?.unwrap_or_default();
                let master = keyring.stored().masters().into_iter().find(|master| master.to_string() == fingerprint);
                let unknown = "The database needs no master key with this fingerprint: see `vivarium encryption status`.";
                let master = master.ok_or_else(|| unmet(unknown.to_owned()))?;
                let mut held = Vec::from_iter(self.node().member_keys().await?.into_values().flatten().flatten());
                held.extend(self.node().master_keys().fingerprints());
                if held.contains(&master) {
                    return Err(unmet(format!(
                        "The master key {master} is not lost: a node has it. To retire it, run `vivarium encryption rotate`."
                    )));
                }
                let is_needed = |first| keyring.stored().masters_since(first).contains(&master);
                if let Some(collection) = attempt.catalog.collections.iter().find(|it| it.sealed.is_some_and(is_needed)) {
                    return Err(unmet(format!(
                        "The records of {} need the master key {master}. If it is lost, first remove that collection.",
                        collection.name
                    )));
                }
                attempt.transaction.abandon_master_key(self.id(), master)?;
                attempt.audit("encryption.abandon", fingerprint)
            })
        }))
    }

    /// Seals all records again and rebuilds the blind indexes, so that only history uses a key before `generation`,
    /// which [`Database::rotate_encryption`] has returned. It is a schema change, and resumes as one.
    ///
    /// # Errors
    /// As [`Database::apply_schema`].
    pub fn rewrite_encrypted(&self, generation: Generation, actor: String) -> BoxFuture<'_, Result<Applied, Error>> {
        Box::pin(async move {
            let guard = self.inner.active_changes.begin().await;
            schema_change::reseal((self.node(), self.id(), guard.report()), generation, actor).await
        })
    }
}

fn of_rewrite(error: Error) -> TransactionError {
    match error {
        Error::Consensus(error) => error.into(),
        error => unmet(format!("The keys were not rotated, because the records cannot be rewritten: {error}")),
    }
}
