//! Checks a session's credential: in the snapshot of an operation, or in one of its own.

use crate::commit::OpenTransaction;
use crate::database::Database;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::{ApiError, Catalog, Code, Session, TransactionError, commit};

use crate::auth::user::Directory;
use crate::auth::{Claim, Identity, Origin, Refusal, Token, TokenKind, single_purpose};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Transaction};
use vivarium_storage::runtime::{self, BoxFuture, Instant, mutant};

/// The pause while the local store is behind the cached catalog, as it is during a rebuild.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(2);

impl Database {
    /// The caller as of the transaction's snapshot, whose catalog is `catalog`. Every cell that could revoke it is
    /// added to the read set.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` for a credential that is not valid in this snapshot; `FORBIDDEN` or `NOT_FOUND` for a refused
    /// impersonation; `FORBIDDEN` for a key of one purpose, which runs no operation, and for a caller that a closed copy
    /// does not serve; `UNAVAILABLE` during an offline migration; `NOT_FOUND` in a dropped database; transaction errors.
    pub async fn authenticate(
        &self,
        session: &Session,
        catalog: &Catalog,
        transaction: &mut Transaction,
    ) -> Result<Identity, Refusal> {
        let identity = self.recognise(session, catalog, transaction).await?;
        // A planted bug: a backup key is a caller like any other.
        if identity.principal.is_single_purpose() && !mutant("backup-key-runs-operations") {
            return Err(TransactionError::from(single_purpose(&identity.principal)).into());
        }
        Ok(identity)
    }

    /// As [`Database::authenticate`], but also for a key of one purpose.
    async fn recognise(
        &self,
        session: &Session,
        catalog: &Catalog,
        transaction: &mut Transaction,
    ) -> Result<Identity, Refusal> {
        self.inner.registration.check_live(transaction)?;
        let directory = Directory { database: self.id(), catalog };
        let identity = self.inner.authenticator.identify(session, directory, transaction).await?;
        if self.inner.registration.is_closed(transaction)?
            && !enters_closed_copy(session, &identity)
            && !mutant("closed-copy-serves-every-caller")
        {
            let message = "This database is a closed copy, which serves only admins and its own API keys. A cluster \
                           admin can open it with `vivarium database open NAME`.";
            return Err(TransactionError::from(ApiError::new(Code::Forbidden, message)).into());
        }
        if catalog.migrations.is_offline() && !enters_offline(session, &identity) {
            catalog.migrations.check_online().map_err(TransactionError::from)?;
        }
        Ok(identity)
    }

    /// The caller as of a snapshot of the given consistency. A refusal is confirmed at the newest version, because the
    /// credential may have just been issued by another node. It also identifies a key of one purpose.
    ///
    /// # Errors
    /// As [`Database::authenticate`].
    pub fn identify<'f>(
        &'f self,
        session: &'f Session,
        consistency: Consistency,
    ) -> BoxFuture<'f, Result<Identity, Refusal>> {
        Box::pin(async move {
            match self.identify_at(session, consistency).await? {
                (Err(_), false) => self.identify_at(session, Consistency::Strong).await?.0,
                (identified, _) => identified,
            }
        })
    }

    /// The caller as of the local store, however stale it is. Needs no leader.
    ///
    /// # Errors
    /// As [`Database::authenticate`].
    pub fn identify_local<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<Identity, Refusal>> {
        Box::pin(async move { self.identify_at(session, Consistency::Stale).await?.0 })
    }

    /// Commits the token activity that authentication recorded: uses, and reuses of replaced tokens.
    pub(crate) async fn flush_activity(&self) -> Result<(), TransactionError> {
        let queue = &self.inner.authenticator.activity;
        let pending = &queue.pending();
        if !pending.is_empty() {
            self.transact(self.control_options(), |attempt| {
                Box::pin(async move {
                    for activity in pending {
                        activity.write(&mut attempt.transaction, attempt.now).await?;
                    }
                    Ok(())
                })
            })
            .await?;
            queue.remove(pending);
        }
        Ok(())
    }

    /// Begins a transaction, and loads the schema of its snapshot.
    pub(in crate::database) async fn begin_with_schema(
        &self,
        consistency: Consistency,
        deadline: Instant,
    ) -> Result<(OpenTransaction, Arc<CompiledSchema>), Error> {
        loop {
            let mut transaction = commit::begin(self.node(), consistency, deadline).await?;
            match self.compiled_schema(&mut transaction).await {
                Err(Error::Conflict | Error::Reopened) if runtime::now() < deadline => {
                    runtime::sleep(CATCH_UP_PAUSE).await
                }
                schema => return Ok((transaction, schema?)),
            }
        }
    }

    /// The outcome, and whether the snapshot was the newest.
    async fn identify_at(
        &self,
        session: &Session,
        consistency: Consistency,
    ) -> Result<(Result<Identity, Refusal>, bool), Error> {
        let (mut transaction, schema) = self.begin_with_schema(consistency, self.default_deadline()).await?;
        transaction.read_only();
        Ok((self.recognise(session, &schema.catalog, &mut transaction).await, transaction.is_newest()))
    }
}

/// Whether a closed copy serves a caller. A cluster key with another role than `admin` would get the copy's old rules.
fn enters_closed_copy(session: &Session, identity: &Identity) -> bool {
    match &session.claim {
        // Such a page is an admin only because the copy's schema has no rules.
        Claim::Anonymous(Origin::ForeignPage) | Claim::Development(Origin::ForeignPage) => false,
        // Only an admin can view a database as another caller.
        _ if identity.is_admin() || session.view_as.is_some() => true,
        Claim::Token(Token { kind: TokenKind::Key, .. }) => {
            !identity.cluster_wide || identity.principal.is_single_purpose()
        }
        _ => false,
    }
}

/// Whether a database serves a caller during an offline migration. A web page may be an admin only because a waypoint
/// has no rules.
fn enters_offline(session: &Session, identity: &Identity) -> bool {
    let is_page =
        matches!(session.claim, Claim::Anonymous(Origin::ForeignPage) | Claim::Development(Origin::ForeignPage));
    !is_page && (identity.is_admin() || identity.principal.is_single_purpose())
}
