//! Warns of what a schema needs and this node's configuration lacks: in plans, and at start-up.

use async_graphql::Context;
use std::sync::Arc;
use vivarium_http::functions::FunctionServices;
use vivarium_http::{AppState, Caller, Providers};
use vivarium_schema::database::{Change, MAIN_NAME, Safety};
use vivarium_schema::{Catalog, Database, TransactionError, sdl};
use vivarium_storage::runtime::BoxFuture;

/// Knows the mail hooks, destinations and secrets of this node.
#[derive(Clone)]
pub struct SetupWarnings {
    /// The databases with a mail hook; `None` if tokens are printed, so that none needs one.
    with_mail_hook: Option<Vec<String>>,
    functions: Arc<FunctionServices>,
}

impl SetupWarnings {
    /// For a node with these services.
    pub fn new(providers: &Providers) -> SetupWarnings {
        SetupWarnings { with_mail_hook: providers.mailer.served_databases(), functions: providers.functions.clone() }
    }

    /// Logs the warnings of each database. Call it once the node has caught up with its cluster.
    pub fn log(self, state: AppState) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            if let Err(error) = self.log_each(&state).await {
                tracing::debug!(?error, "cannot compare the schemas with the configuration");
            }
        })
    }

    /// Logs the warnings of one database.
    pub fn log_database<'a>(&'a self, name: &'a str, database: &'a Database) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            match database.catalog().await {
                Ok(catalog) => {
                    self.texts(name, &catalog).iter().for_each(|text| tracing::warn!(database = name, "{text}"))
                }
                Err(error) => {
                    tracing::debug!(database = name, ?error, "cannot compare the schema with the configuration")
                }
            }
        })
    }

    /// Adds the warnings to the plan of a request's schema change. An empty plan stays empty.
    pub(crate) fn extend(context: &Context<'_>, sdl: &str, changes: &mut Vec<Change>) -> async_graphql::Result<()> {
        // Declaring a large schema again takes a while.
        if changes.is_empty() || !["account", "hook"].iter().any(|directive| sdl.contains(directive)) {
            return Ok(());
        }
        let Ok(next) = sdl::declare(sdl, None) else { return Ok(()) };
        for description in context.data::<SetupWarnings>()?.texts(&context.data::<Caller>()?.database_name, &next) {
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
            if let Some(database) = state.databases().get(&info.name).await? {
                self.log_database(&info.name, &database).await;
            }
        }
        Ok(())
    }

    fn texts(&self, database: &str, catalog: &Catalog) -> Vec<String> {
        let section = FunctionServices::section(database);
        let unverifiable = catalog.logic.hooks.iter().filter(|hook| !self.functions.has_secret(database, &hook.secret));
        let hooks = unverifiable.map(|hook| {
            format!(
                "This node lacks the secret of the hook {}, so it accepts no request to it: set {section}.secret_files.{}.",
                hook.name, hook.secret
            )
        });
        self.mail_text(database, catalog).into_iter().chain(hooks).collect()
    }

    /// `None` if the database can send the mail that it needs.
    fn mail_text(&self, database: &str, catalog: &Catalog) -> Option<String> {
        let has_hook = self.with_mail_hook.as_ref()?.iter().any(|name| name == database);
        if catalog.logic.mail.is_some() {
            let section = FunctionServices::section(database);
            return (!self.functions.has_destinations(database)).then(|| {
                format!(
                    "@account has mail, but this node has no destination to send it to: set {section}.destinations."
                )
            });
        }
        let verifies = catalog.account.as_ref().is_some_and(|account| account.verified.is_some());
        let section = if database == MAIN_NAME { "auth".to_owned() } else { format!("auth.databases.{database}") };
        (verifies && !has_hook).then(|| {
            format!(
                "@account has verified, but this node sends no mail, so no new user can sign in: set {section}.mail_hook. \
                 Or name a function in @account(mail:)."
            )
        })
    }
}
