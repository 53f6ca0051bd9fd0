//! The transaction of a control call, which also authenticates its caller and writes the audit log.

use crate::auth::audit::{self, Event};
use crate::auth::user::Directory;
use crate::auth::{Identity, Scope};
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::database::Database;
use crate::database::transact::Attempt;
use crate::meta::CLUSTER;
use crate::{Session, TransactionError};
use vivarium_consensus::Transaction;

impl Database {
    /// The options of a control call. An unknown outcome is resolved: otherwise a leader change could leave an API key
    /// in force whose token no client has received.
    pub(crate) fn control_options(&self) -> TransactOptions {
        TransactOptions::until(self.default_deadline()).on_unknown_outcome(OnUnknownOutcome::Resolve)
    }

    /// Begins a control call that only reads and needs no privilege.
    pub(crate) async fn begin_read(&self) -> Result<Attempt<'_>, TransactionError> {
        Attempt::begin(self, self.default_deadline()).await
    }

    /// Begins a control call that only reads, for an admin of `scope`.
    pub(crate) async fn begin_admin_read(
        &self,
        session: &Session,
        scope: Scope,
    ) -> Result<Attempt<'_>, TransactionError> {
        let mut attempt = self.begin_read().await?;
        attempt.require_admin(session, scope).await?;
        Ok(attempt)
    }
}

impl Attempt<'_> {
    pub(crate) async fn identify(&mut self, session: &Session) -> Result<Identity, TransactionError> {
        Ok(self.database.authenticate(session, &self.catalog, &mut self.transaction).await?)
    }

    /// Refuses a caller that is not an admin of `scope`, and selects the audit log of `scope`.
    pub(crate) async fn require_admin(&mut self, session: &Session, scope: Scope) -> Result<(), TransactionError> {
        let identity = self.identify(session).await?;
        identity.require_admin(scope)?;
        self.actor.clone_from(&identity.principal.name);
        if scope == Scope::Cluster {
            self.owner = CLUSTER;
        }
        Ok(())
    }

    /// The database's users, and the transaction to read them in.
    pub(crate) fn directory(&mut self) -> (Directory<'_>, &mut Transaction) {
        (Directory { database: self.database.id(), catalog: &self.catalog }, &mut self.transaction)
    }

    pub(crate) fn audit(&mut self, action: &str, detail: &str) -> Result<(), TransactionError> {
        Ok(audit::append(
            &mut self.transaction,
            self.owner,
            Event { time: self.now, actor: &self.actor, action, detail },
        )?)
    }
}
