//! Ends a change stream where records change for its subscriber without a write: at a schema change that alters a field
//! or a rule that it reads, and when the subscriber's own rights change.
//!
//! Both are decided from the token alone, so a running stream and a resumed one end alike.

use super::footprint::{Footprint, Viewer};
use super::subscriber::Subscriber;
use crate::database::authorize::Authorization;
use crate::database::past::{describe, too_old};
use crate::database::schema_change::Archived;
use crate::view::{Record, View};
use crate::{ApiError, Catalog, TransactionError};
use vivarium_consensus::{ChangePage, Error, Transaction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, Version};

/// The schema changes that one message passes. Each is one catalog to decode.
const SCHEMA_CHANGES_MAX: usize = 16;

/// A stream at a token, and its caller in the newest snapshot.
pub(super) struct Continuity<'a> {
    pub(super) subscriber: &'a Subscriber,
    pub(super) caller: &'a Authorization,
    pub(super) collection: CollectionId,
    pub(super) token: Version,
}

impl Continuity<'_> {
    /// Ends the page before the first such schema change, so that the subscriber still gets every earlier write.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if that change comes next, or if the caller had other rights at the token.
    pub(super) async fn limit(
        &self,
        page: &mut ChangePage,
        transaction: &mut Transaction,
    ) -> Result<(), TransactionError> {
        let written = self.caller.user_version().filter(|written| *written > self.token);
        if written.is_none() && self.token >= self.caller.schema.version {
            return Ok(());
        }
        let user = self.user_at(transaction.version(), transaction).await?;
        let viewer = Viewer { principal: &self.caller.principal, user: user.as_ref().map(Record::document) };
        if let Some(written) = written.filter(|_| !mutant("stream-outlives-its-rights")) {
            self.check_user(viewer, written, transaction).await?;
        }
        if mutant("stream-ignores-schema-change") {
            return Ok(());
        }
        let (through, ending) = self.reach(viewer, page.through, transaction).await?;
        page.commits.retain(|commit| commit.version <= through);
        page.through = through;
        ending.filter(|_| page.commits.is_empty()).map_or(Ok(()), |ending| Err(ending.into()))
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
