//! Warns of a schema with `@account(verified:)` on a node that cannot send mail: in plans, and at start-up.

use async_graphql::Context;
use vivarium_http::{AppState, Caller, Providers};
use vivarium_schema::database::{Change, MAIN_NAME, Safety};
use vivarium_schema::{TransactionError, sdl};
use vivarium_storage::runtime::BoxFuture;

/// Knows the databases that can send mail.
#[derive(Clone)]
pub struct MailWarning {
    /// `None` for all.
    served: Option<Vec<String>>,
}

impl MailWarning {
    /// For a node with these services.
    pub fn new(providers: &Providers) -> MailWarning {
        MailWarning { served: providers.mailer.served_databases() }
    }

    /// Logs the warning for each database that needs it. Call it once the node has caught up with its cluster.
    pub fn log(self, state: AppState) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if let Err(error) = self.log_each(&state).await {
                tracing::debug!(?error, "cannot check which databases need a mail hook");
            }
        })
    }

    /// Adds the warning to the plan of a request's schema change. An empty plan stays empty.
    pub(crate) fn extend(context: &Context<'_>, sdl: &str, changes: &mut Vec<Change>) -> async_graphql::Result<()> {
        let warning = context.data::<MailWarning>()?.text(&context.data::<Caller>()?.database_name);
        let verifies =
            || sdl::declare(sdl, None).is_ok_and(|next| next.account.is_some_and(|each| each.verified.is_some()));
        if let Some(description) = warning.filter(|_| !changes.is_empty() && sdl.contains("verified") && verifies()) {
            changes.push(Change {
                coordinate: "schema".to_owned(),
                description,
                safety: Safety::Safe,
                successor: None,
            });
        }
        Ok(())
    }

    async fn log_each(&self, state: &AppState) -> Result<(), TransactionError> {
        for info in state.databases().list_local()?.into_iter().filter(|info| info.dropped_at.is_none()) {
            let Some(warning) = self.text(&info.name) else { continue };
            let Some(database) = state.databases().get(&info.name).await? else { continue };
            match database.verifies_logins().await {
                Ok(true) => tracing::warn!(database = info.name, "{warning}"),
                Ok(false) => {}
                Err(error) => {
                    tracing::debug!(database = info.name, %error, "cannot check whether a mail hook is needed")
                }
            }
        }
        Ok(())
    }

    /// `None` if the database can send mail.
    fn text(&self, database: &str) -> Option<String> {
        if self.served.as_ref()?.iter().any(|name| name == database) {
            return None;
        }
        let section = if database == MAIN_NAME { "auth".to_owned() } else { format!("auth.databases.{database}") };
        Some(format!(
            "@account has verified, but this node sends no mail, so no new user can sign in: set {section}.mail_hook."
        ))
    }
}
