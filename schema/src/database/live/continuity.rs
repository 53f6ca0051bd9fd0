//! Ends a change stream where records change for its subscriber without a write: at a schema change that alters a field
//! or a rule that it reads, when the subscriber's own rights change, and when a caller with other rights resumes it.
//! Refuses the token of another cluster or database.
//!
//! All are decided from the token alone, so a running stream and a resumed one end alike.

use super::footprint::{Footprint, Viewer};
use super::subscriber::Subscriber;
use crate::database::access::authorize::Authorization;
use crate::database::hash::hash;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::database::retention::{describe, too_old};
use crate::database::schema_change::Archived;
use crate::view::{Record, View};
use crate::{ApiError, Catalog, ResumeToken, TransactionError, auth};
use vivarium_consensus::{ChangePage, Error, Lineage, Transaction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, Version};

/// The schema changes that one message passes. Each is one catalog to decode.
const SCHEMA_CHANGES_MAX: usize = 16;
/// The bits of a token's digest into which its origin is mixed. The others depend only on the rights, so that these can
/// be checked for an origin that is no longer known.
const ORIGIN_BITS: u64 = u64::MAX << 32;

/// Where a running stream is.
#[derive(Clone, Copy)]
pub(super) struct Position {
    /// Its digest has only the rights.
    pub(super) token: ResumeToken,
    /// See [`Continuity::origin`].
    pub(super) origin: Option<u64>,
}

impl Position {
    /// The token for the subscriber.
    pub(super) fn issued(self) -> ResumeToken {
        ResumeToken { rights: self.token.rights.map(|rights| rights ^ self.origin.unwrap_or(0)), ..self.token }
    }
}

/// A stream at a token, and its caller in the newest snapshot.
pub(super) struct Continuity<'a> {
    subscriber: &'a Subscriber,
    caller: &'a Authorization,
    /// The operation contains `"$user.id"` or `me`.
    names_user: bool,
    collection: CollectionId,
    token: Version,
    /// The token's digest.
    rights: Option<u64>,
}

impl<'a> Continuity<'a> {
    pub(super) fn new(
        subscriber: &'a Subscriber,
        ready: &'a PreparedOperation,
        collection: CollectionId,
        ResumeToken { version, rights }: ResumeToken,
    ) -> Continuity<'a> {
        let (caller, names_user) = (&ready.caller, ready.names_user());
        Continuity { subscriber, caller, names_user, collection, token: version, rights }
    }

    /// Checks a token that a client presents.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if it was issued to a caller who saw other records or fields, or by another cluster or database.
    pub(super) async fn check_caller(&self, transaction: &mut Transaction) -> Result<(), TransactionError> {
        let Some(digest) = self.rights.filter(|_| !mutant("stream-resumes-under-other-claims")) else { return Ok(()) };
        let origin = digest ^ self.rights_at(self.token, transaction).await?;
        if origin & !ORIGIN_BITS != 0 {
            let cause = "The token was issued under other roles, $user or $jwt values, for a stream with other rules, \
                         or by another cluster or database";
            return Err(ending(cause, self.token).into());
        }
        let lineage = transaction.lineage()?;
        // The tokens from before a restore or a recovery have a former origin.
        if origin == self.origin_of(lineage) || self.token < lineage.since {
            return Ok(());
        }
        Err(ending("The token was issued by another cluster or database", transaction.version()).into())
    }

    /// What tells this cluster and database from others in a digest, unless it is `known`.
    pub(super) fn origin(&self, known: Option<u64>, transaction: &Transaction) -> Result<u64, Error> {
        known.map_or_else(|| Ok(self.origin_of(transaction.lineage()?)), Ok)
    }

    fn origin_of(&self, Lineage { cluster, since }: Lineage) -> u64 {
        let database = self.subscriber.database.id().0.to_be_bytes();
        let digest = hash([&cluster[..], &since.0.to_be_bytes()[..], &database[..]].into_iter());
        u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes")) & ORIGIN_BITS
    }

    /// The token of a message that is complete up to `version`, without its origin.
    pub(super) async fn token_at(
        &self,
        version: Version,
        transaction: &mut Transaction,
    ) -> Result<ResumeToken, TransactionError> {
        let rights = match self.rights.filter(|_| self.is_unchanged()) {
            Some(rights) => rights,
            None => self.rights_at(version, transaction).await?,
        };
        Ok(ResumeToken { version, rights: Some(rights) })
    }

    /// Ends the page before the first such schema change, so that the subscriber still gets every earlier write.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if that change comes next, or if the caller had other rights at the token.
    pub(super) async fn limit(
        &self,
        page: &mut ChangePage,
        transaction: &mut Transaction,
    ) -> Result<(), TransactionError> {
        if self.caller.principal.user.is_none() {
            self.check_subject(transaction).await?;
        }
        if self.is_unchanged() {
            return Ok(());
        }
        let written = self.caller.user_version().filter(|written| *written > self.token);
        let user = self.user_at(transaction.version(), transaction).await?;
        let viewer = Viewer { principal: &self.caller.principal, user: user.as_ref().map(Record::document) };
        if let Some(written) = written.filter(|_| !mutant("stream-outlives-its-rights")) {
            self.check_user(viewer, written, transaction).await?;
            self.check_subject(transaction).await?;
        }
        if mutant("stream-ignores-schema-change") {
            return Ok(());
        }
        let (through, ending) = self.reach(viewer, page.through, transaction).await?;
        page.commits.retain(|commit| commit.version <= through);
        page.through = through;
        ending.filter(|_| page.commits.is_empty()).map_or(Ok(()), |ending| Err(ending.into()))
    }

    /// A JWT stays valid when its user's record is deleted, or its subject moves to another record. No version tells
    /// which record it had at the token, but the digest tells its rights.
    async fn check_subject(&self, transaction: &mut Transaction) -> Result<(), TransactionError> {
        let has_subjects = self.caller.schema.catalog.account.is_some_and(|account| account.subject.is_some());
        let has_jwt = self.caller.principal.claims.is_some();
        let Some(digest) = self.rights.filter(|_| has_subjects && has_jwt) else { return Ok(()) };

        if (digest ^ self.rights_at(self.token, transaction).await?) & !ORIGIN_BITS == 0 {
            return Ok(());
        }
        Err(ending("The caller's roles or $user values have changed since the token", transaction.version()).into())
    }

    /// Whether neither the schema nor the caller's record was written after the token.
    fn is_unchanged(&self) -> bool {
        self.token >= self.caller.schema.version && self.caller.user_version() <= Some(self.token)
    }

    /// A digest of what limits the caller's view of the stream; 0 if nothing does. It uses the catalog of `version`, so
    /// that a later schema change does not alter it.
    async fn rights_at(&self, version: Version, transaction: &mut Transaction) -> Result<u64, TransactionError> {
        let (today, principal) = (&self.caller.schema, &self.caller.principal);
        let earlier = match version < today.version && self.caller.policy().is_some() {
            true => Some(self.archived(version, transaction).await?.catalog()?),
            false => None,
        };
        let user = self.user_at(transaction.version(), transaction).await?;
        // The key keeps a caller from guessing the values of its hidden fields.
        let key = auth::cursor_key(transaction, self.subscriber.database.id()).await?.unwrap_or_default();
        let catalog: &Catalog = earlier.as_ref().unwrap_or(&today.catalog);
        let viewer = Viewer { principal, user: user.as_ref().map(Record::document) };
        let restrictions =
            Footprint::new(catalog, self.collection, &self.subscriber.request, viewer).restrictions(viewer);
        let mut parts: Vec<&[u8]> = restrictions.iter().map(String::as_bytes).collect();
        parts.extend(principal.user.as_ref().filter(|_| self.names_user).map(|id| &id.0[..]));
        if parts.is_empty() {
            return Ok(0);
        }
        let digest = hash([&key[..]].into_iter().chain(parts));
        Ok(u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes")))
    }

    /// Fails if the caller's record, last `written` after the token, gave it other rights at the token.
    async fn check_user(
        &self,
        now: Viewer<'_>,
        written: Version,
        transaction: &mut Transaction,
    ) -> Result<(), TransactionError> {
        let catalog: &Catalog = &self.caller.schema.catalog;
        let footprint = Footprint::new(catalog, self.collection, &self.subscriber.request, now);
        if !footprint.depends_on_user_record() {
            return Ok(());
        }
        let cause = match self.user_at(self.token, transaction).await {
            Ok(user) => {
                let then = Viewer { user: user.as_ref().map(Record::document), ..now };
                if !footprint.has_other_rights(now, (catalog, then)) {
                    return Ok(());
                }
                "The caller's roles or $user values have changed since the token"
            }
            Err(TransactionError::Consensus(Error::NotRetained { .. })) => {
                "The caller's record has changed since the token, and without @history its rights then are unknown"
            }
            Err(other) => return Err(other),
        };
        Err(ending(cause, written).into())
    }

    /// The last version up to `through` that the stream may read, and why it ends after that, if it does.
    async fn reach(
        &self,
        viewer: Viewer<'_>,
        through: Version,
        transaction: &mut Transaction,
    ) -> Result<(Version, Option<ApiError>), TransactionError> {
        let today = &self.caller.schema;
        if self.token >= today.version {
            return Ok((through, None));
        }
        let mut archived = self.archived(self.token, transaction).await?;
        for _ in 0..SCHEMA_CHANGES_MAX {
            let change = archived.served.end;
            if change > through {
                return Ok((through, None));
            }
            let following = if change < today.version { Some(self.archived(change, transaction).await?) } else { None };
            let next = following.as_ref().map(Archived::catalog).transpose()?;
            if let Some(cause) = self.alteration(viewer, &archived.catalog()?, next.as_ref().unwrap_or(&today.catalog))
            {
                let cause = format!("The schema change at {} {cause}", describe(change));
                return Ok((Version(change.0 - 1), Some(ending(&cause, change))));
            }
            let Some(following) = following else { return Ok((through, None)) };
            archived = following;
        }
        Ok((through.min(archived.served.start), None))
    }

    /// What a step from one catalog to the next alters for the stream.
    fn alteration(&self, viewer: Viewer<'_>, previous: &Catalog, next: &Catalog) -> Option<String> {
        let footprint = Footprint::new(previous, self.collection, &self.subscriber.request, viewer);
        if footprint.has_other_rights(viewer, (next, viewer)) {
            return Some("changed what the caller may see".to_owned());
        }
        let field = footprint.altered_field(next)?;
        // A rule may read a field that the caller's API lacks.
        let field = if self.caller.has_diagnostics() { field.as_str() } else { "a field that the stream reads" };
        Some(format!("changed the values of {field}"))
    }

    async fn archived(&self, version: Version, transaction: &mut Transaction) -> Result<Archived, TransactionError> {
        let archived = Archived::at(transaction, self.subscriber.database.id(), version).await?;
        let cause = "A schema change since the token left no record of the schema before it";
        archived.ok_or_else(|| ending(cause, self.caller.schema.version).into())
    }

    /// The caller's user record at a version, if rules apply to the caller and it had one.
    async fn user_at(
        &self,
        version: Version,
        transaction: &mut Transaction,
    ) -> Result<Option<Record>, TransactionError> {
        let (database, caller) = (&self.subscriber.database, self.caller);
        let (Some(account), Some(id), Some(_)) =
            (caller.schema.catalog.account, caller.principal.user, caller.policy())
        else {
            return Ok(None);
        };
        let view = View::new(database.node(), database.id(), &caller.schema.catalog, transaction).including_expired();
        let mut then = view.fork(version)?;
        Ok(view.through(&mut then).records(account.collection, &[id]).await?.pop().flatten())
    }
}

fn ending(cause: &str, version: Version) -> ApiError {
    too_old(format!("{cause}. Query the data again, and stream from that query's version."), version)
}
