//! The transaction of a control call: begun at the newest version, and run again when its commit conflicts.

use crate::auth::audit::{self, Event};
use crate::auth::user::Directory;
use crate::auth::{Identity, Scope};
use crate::database::Database;
use crate::meta::CLUSTER;
use crate::{Abort, Catalog, Session};
use std::sync::Arc;
use vivarium_consensus::{CommitOptions, Consistency, Error, IdempotencyKey, RetryTicket, Transaction};
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::{self, BoxFuture, Instant};

/// The answer that an attempt stores under its idempotency key.
const COMMITTED: [u8; 1] = [1];

/// The attempts of one call, until its deadline.
pub(crate) struct Retry<'a> {
    database: &'a Database,
    ticket: RetryTicket,
    deadline: Instant,
}

/// One attempt.
pub(crate) struct Attempt<'a> {
    pub database: &'a Database,
    pub transaction: Transaction,
    pub catalog: Arc<Catalog>,
    /// The owner of the keys and the audit log that the call is about.
    pub owner: DatabaseId,
    pub now: u64,
    actor: String,
}

impl<'a> Retry<'a> {
    pub(crate) fn new(database: &'a Database) -> Retry<'a> {
        Retry { database, ticket: RetryTicket::default(), deadline: database.default_deadline() }
    }

    /// Begins an attempt that needs no privilege.
    pub(crate) async fn begin(&self) -> Result<Attempt<'a>, Abort> {
        let database = self.database;
        let (mut transaction, schema) = database.begin_with_schema(Consistency::Strong, self.deadline).await?;
        database.inner.registration.check_live(&mut transaction)?;
        let (catalog, now) = (schema.catalog.clone(), database.node().runtime().now_micros());
        Ok(Attempt { database, transaction, catalog, owner: database.id(), now, actor: String::new() })
    }

    /// Begins an attempt of an admin of `scope`.
    pub(crate) async fn begin_as_admin(&self, session: &Session, scope: Scope) -> Result<Attempt<'a>, Abort> {
        let mut attempt = self.begin().await?;
        let identity = attempt.identify(session).await?;
        identity.require_admin(scope)?;
        attempt.actor.clone_from(&identity.principal.name);
        if scope == Scope::Cluster {
            attempt.owner = CLUSTER;
        }
        Ok(attempt)
    }

    /// Commits an attempt. Returns false if the call has to make another.
    pub(crate) async fn commit(&mut self, attempt: Attempt<'_>) -> Result<bool, Abort> {
        if attempt.transaction.is_read_only() {
            return Ok(true);
        }
        // With a key, the node resends a commit whose answer was lost. Otherwise a leader change could leave an API key
        // in force whose token no client has received.
        let runtime = self.database.node().runtime();
        let key = IdempotencyKey([runtime.random().to_be_bytes(), runtime.random().to_be_bytes()].concat());
        let options = CommitOptions { idempotency: Some(key.clone()), answer: COMMITTED.to_vec() };
        match attempt.transaction.commit_with_ticket(options, &mut self.ticket, self.deadline).await {
            Ok(_) => Ok(true),
            Err(Error::Conflict) => Ok(self.settle(key).await.map_err(|_| Error::UnknownOutcome)?),
            Err(Error::Reopened) if runtime::now() < self.deadline => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Whether an attempt has committed despite its conflict: a resent commit can conflict with its own first copy. An
    /// empty commit under the same key either returns that copy's outcome, or keeps it from committing later.
    async fn settle(&self, key: IdempotencyKey) -> Result<bool, Error> {
        while runtime::now() < self.deadline {
            let transaction = self.database.node().begin(Consistency::Strong, self.deadline).await?;
            let options = CommitOptions { idempotency: Some(key.clone()), answer: Vec::new() };
            match transaction.commit_with_ticket(options, &mut RetryTicket::default(), self.deadline).await {
                Err(Error::Conflict | Error::Reopened) => {}
                outcome => return Ok(outcome?.answer == COMMITTED),
            }
        }
        Err(Error::DeadlineExceeded)
    }

    /// Runs and commits a call that needs no privilege.
    pub(crate) async fn run<T>(
        mut self,
        body: impl for<'b> Fn(&'b mut Attempt<'a>) -> BoxFuture<'b, Result<T, Abort>>,
    ) -> Result<T, Abort> {
        loop {
            let mut attempt = self.begin().await?;
            let result = body(&mut attempt).await?;
            if self.commit(attempt).await? {
                return Ok(result);
            }
        }
    }
}

impl Attempt<'_> {
    pub(crate) async fn identify(&mut self, session: &Session) -> Result<Identity, Abort> {
        Ok(self.database.authenticate(session, &self.catalog, &mut self.transaction).await?)
    }

    /// The database's users, and the transaction to read them in.
    pub(crate) fn directory(&mut self) -> (Directory<'_>, &mut Transaction) {
        (Directory { database: self.database.id(), catalog: &self.catalog }, &mut self.transaction)
    }

    pub(crate) fn audit(&mut self, action: &str, detail: &str) -> Result<(), Abort> {
        Ok(audit::append(
            &mut self.transaction,
            self.owner,
            Event { time: self.now, actor: &self.actor, action, detail },
        )?)
    }
}
