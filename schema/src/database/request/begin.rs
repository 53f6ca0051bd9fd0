//! Begins an operation. Its plan decides which snapshot it needs, and that snapshot decides the catalog and the caller's rights.
//! So it is drafted at the node's local snapshot, and prepared again in the rare case that either differs.
//!
//! Invariant: a request is refused only as of the newest snapshot, or of one that its `@consistency` accepts.

use super::freshness::Freshness;
use super::prepared_operation::PreparedOperation;
use super::{Request, Response, response};
use crate::commit::OpenTransaction;
use crate::database::Database;
use crate::database::access::authorize::CHANGES_MAX;
use crate::database::past::begin_as_of;
use crate::{ApiError, Code, ErrorKind, Session, TransactionError, commit};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Transaction};
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, Instant, mutant};

/// How long after its revocation a credential can still make stale reads.
pub(crate) const REVOCATION_LAG_MAX: Duration = Duration::from_secs(10);
/// How long a node waits for a version that a client specifies, before it asks the leader whether that version exists.
const VERSION_WAIT: Duration = Duration::from_millis(100);

type Prepared = Result<Box<PreparedOperation>, Vec<ApiError>>;
pub(in crate::database) type Begun = Result<(Box<PreparedOperation>, OpenTransaction), Vec<ApiError>>;

/// Prepares the operation for the catalog and the caller of the snapshot that it will read.
#[expect(clippy::result_large_err, reason = "a refusal is the response itself, and is returned once per request")]
pub(in crate::database) async fn begin(
    database: &Database,
    request: &Request,
    session: &Session,
    deadline: Instant,
) -> Result<(Box<PreparedOperation>, OpenTransaction), Response> {
    let (start, mut changes) = (Start { database, request, session, deadline }, 0);
    let as_of = request.as_of(database.inner.limits.tokens_max);
    let as_of = as_of.map_err(|failure| response::refused(request, false, vec![failure]))?;
    loop {
        let attempt = match as_of {
            Some(moment) => Box::pin(begin_as_of(database, (request, session), moment, deadline)).await,
            None => start.attempt().await,
        };
        match attempt {
            Ok(Ok(begun)) => return Ok(begun),
            Ok(Err(failures)) => return Err(response::refused(request, request.is_mutation(), failures)),
            Err(TransactionError::Consensus(Error::Conflict | Error::Reopened)) if changes < CHANGES_MAX => {
                changes += 1
            }
            Err(abort) => return Err(response::refused(request, false, vec![database.failure_to_begin(abort)])),
        }
    }
}

struct Start<'a> {
    database: &'a Database,
    request: &'a Request,
    session: &'a Session,
    deadline: Instant,
}

impl Start<'_> {
    async fn attempt(&self) -> Result<Begun, TransactionError> {
        let (mut local, schema) = self.database.begin_with_schema(Consistency::Stale, self.deadline).await?;
        if !self.request.query.contains("mutation") {
            local.read_only();
        }
        let drafted = match self.database.authorize_under(schema, self.session, &mut local).await {
            Ok(caller) => PreparedOperation::new(self.database, caller, self.request),
            Err(TransactionError::Failed(failure)) => Err(vec![*failure]),
            Err(abort) => return Err(abort),
        };
        let consistency = match drafted {
            // A mutation can start on a stale snapshot, because the leader validates its reads at commit.
            Ok(ready) if ready.plan.mutation && !ready.plan.reads_past && !self.may_skip_commit(&ready) => {
                return Ok(Ok((ready, local)));
            }
            Ok(ref ready) if !ready.plan.mutation => self.consistency(ready),
            _ => Consistency::Strong,
        };
        let drafted_at = local.version();
        let keeps_draft = local.is_newest() && consistency == Consistency::Strong;
        let mut transaction = if keeps_draft {
            local
        } else {
            drop(local);
            self.begin_at(consistency, &drafted).await?
        };
        let prepared = match drafted {
            Ok(ready) if ready.plan.mutation && !keeps_draft => {
                Box::pin(self.confirm(Some(ready), &mut transaction)).await?
            }
            drafted if transaction.version() == drafted_at => drafted,
            drafted => Box::pin(self.confirm(drafted.ok(), &mut transaction)).await?,
        };
        let prepared = match prepared {
            Ok(ready) if ready.plan.reads_past => {
                Ok(Box::pin(ready.with_history(self.database, self.request, &mut transaction)).await?)
            }
            prepared => prepared,
        };
        Ok(match prepared {
            Ok(ready) if ready.bound.keeps_version => Ok(Box::pin(self.pin_version(ready, transaction)).await?),
            prepared => prepared.map(|ready| (ready, transaction)),
        })
    }

    /// Whether a mutation may be answered with its plan, and so without a commit that would validate its credential.
    /// A preview or an action commits nothing there, so nothing would tell it that its snapshot is stale.
    fn may_skip_commit(&self, ready: &PreparedOperation) -> bool {
        ready.plan.is_preview || ready.plan.is_action || self.session.is_revocable() && self.request.explain.is_some()
    }

    /// The consistency that a query requests, raised to the level that authorizing its caller requires.
    fn consistency(&self, ready: &PreparedOperation) -> Consistency {
        let is_guarded = self.session.is_revocable() || ready.caller.policy().is_some();
        match ready.freshness.consistency(self.request, &ready.bound) {
            // The data comes from the cursor's snapshot, but the caller is authorized at the current version.
            _ if is_guarded && matches!(ready.freshness, Freshness::Snapshot(_)) => Consistency::Strong,
            Consistency::Stale if self.bounds_staleness() => Consistency::Within(REVOCATION_LAG_MAX),
            Consistency::Within(age) if self.bounds_staleness() => Consistency::Within(age.min(REVOCATION_LAG_MAX)),
            asked => asked,
        }
    }

    fn bounds_staleness(&self) -> bool {
        self.session.is_revocable() && !mutant("isolated-node-ignores-revocation")
    }

    async fn transaction(&self, consistency: Consistency) -> Result<OpenTransaction, Error> {
        commit::begin(self.database.node(), consistency, self.deadline).await
    }

    async fn begin_at(
        &self,
        consistency: Consistency,
        drafted: &Prepared,
    ) -> Result<OpenTransaction, TransactionError> {
        let Consistency::AtLeast(version) = consistency else { return Ok(self.transaction(consistency).await?) };
        if let Ok(Freshness::Stale(Some(age))) = drafted.as_ref().map(|ready| ready.freshness) {
            return Ok(Box::pin(self.begin_within(version, age)).await?);
        }
        let is_of_cursor = drafted.as_ref().is_ok_and(|ready| ready.bound.cursors().max() == Some(version));
        if is_of_cursor && self.database.node().store().is_ok_and(|store| store.position().version < version) {
            runtime::sometimes("a cursor leads a read to a newer state");
        }
        // An admin's cursor is trusted to name a version that this node will get.
        let is_trusted = is_of_cursor && drafted.as_ref().is_ok_and(|ready| ready.caller.policy().is_none());
        let deadline = if is_trusted { self.deadline } else { self.deadline.min(runtime::now() + VERSION_WAIT) };
        match commit::begin(self.database.node(), consistency, deadline).await {
            Ok(_) if self.bounds_staleness() => Ok(self.transaction(Consistency::Within(REVOCATION_LAG_MAX)).await?),
            Err(Error::DeadlineExceeded) if !is_trusted => match self.transaction(Consistency::Strong).await? {
                newest if newest.version() >= version => Ok(newest),
                _ if is_of_cursor => Err(foreign_cursor().into()),
                _ => Err(unknown_version(version).into()),
            },
            begun => Ok(begun?),
        }
    }

    /// Begins at `version` or later, and no more than `age` behind. A strong read meets both if the version is late.
    async fn begin_within(&self, version: Version, age: Duration) -> Result<OpenTransaction, Error> {
        let deadline = self.deadline.min(runtime::now() + VERSION_WAIT);
        let consistency = match commit::begin(self.database.node(), Consistency::AtLeast(version), deadline).await {
            Ok(_) if self.bounds_staleness() => Consistency::Within(age.min(REVOCATION_LAG_MAX)),
            Ok(_) => Consistency::Within(age),
            Err(Error::DeadlineExceeded) => Consistency::Strong,
            Err(error) => return Err(error),
        };
        self.transaction(consistency).await
    }

    /// Authorizes the caller in the operation's own transaction, and prepares the operation again if the draft does not fit.
    async fn confirm(
        &self,
        drafted: Option<Box<PreparedOperation>>,
        transaction: &mut Transaction,
    ) -> Result<Prepared, TransactionError> {
        let caller = self.database.authorize(self.session, transaction).await?;
        Ok(match drafted {
            Some(ready) if ready.caller.is_equivalent(&caller) => Ok(ready),
            _ => PreparedOperation::new(self.database, caller, self.request),
        })
    }

    /// Moves to the snapshot in the operation's cursors, if requested, and signs the version for its next cursors.
    async fn pin_version(
        &self,
        mut ready: Box<PreparedOperation>,
        mut transaction: OpenTransaction,
    ) -> Result<(Box<PreparedOperation>, OpenTransaction), TransactionError> {
        let signer = ready.caller.cursor_signer(self.database, &mut transaction).await?;
        if let Freshness::Snapshot(version) = ready.freshness {
            if version < ready.caller.schema.version {
                let message = "The schema has changed since the cursor's page was read: start from the first page, or \
                    leave out the level SNAPSHOT.";
                return Err(ApiError::new(Code::InvalidCursor, message).into());
            }
            let is_forged = signer.as_ref().is_some_and(|signer| {
                !ready.bound.versioned_cursors().all(|cursor| signer.verify(version, cursor.signature))
            });
            // `Consistency::At` would make the leader settle a version that does not exist yet.
            if is_forged && !mutant("forged-cursor-accepted") || version > transaction.version() {
                return Err(foreign_cursor().into());
            }
            if transaction.version() != version {
                transaction = self.transaction(Consistency::At(version)).await?;
            }
        }
        ready.bound.signature = signer.map(|signer| signer.sign(transaction.version()));
        Ok((ready, transaction))
    }
}

fn foreign_cursor() -> ApiError {
    let message = "This server did not give the cursor to this caller, or the caller's rights have changed: start from the first page.";
    ApiError::new(Code::InvalidCursor, message)
}

fn unknown_version(version: Version) -> ApiError {
    ApiError::new(
        Code::BadUserInput,
        format!("Prefer-Version is {version}, which no commit has: send the Vivarium-Version of a response."),
    )
    .of_kind(ErrorKind::InvalidVersion)
}
