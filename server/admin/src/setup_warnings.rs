//! Warns of what a schema needs and this node's configuration lacks: in plans, and at start-up.

use async_graphql::Context;
use std::sync::Arc;
use vivarium_http::functions::FunctionServices;
use vivarium_http::{AppState, Caller, OutsideServices};
use vivarium_schema::catalog::SignInMethod;
use vivarium_schema::database::{Change, MAIN_NAME, Safety};
use vivarium_schema::{Catalog, Database, TransactionError, sdl};
use vivarium_storage::runtime::BoxFuture;

/// Knows the mail hooks, destinations and secrets of this node.
#[derive(Clone)]
pub struct SetupWarnings {
    /// The databases with a mail hook; `None` if tokens are printed, so that none needs one.
    with_mail_hook: Option<Vec<String>>,
    /// The databases with a provider.
    with_providers: Vec<String>,
    /// The databases with a site for passkeys.
    with_passkeys: Vec<String>,
    functions: Arc<FunctionServices>,
}

impl SetupWarnings {
    /// For a node with these services.
    pub fn new(services: &OutsideServices) -> SetupWarnings {
        SetupWarnings {
            with_mail_hook: services.mailer.served_databases(),
            with_providers: services.databases_with_providers(),
            with_passkeys: services.databases_with_passkeys(),
            functions: services.functions.clone(),
        }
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
        Box::pin(async move { self.log_catalog(name, database.catalog().await.as_deref()) })
    }

    fn log_catalog(&self, name: &str, catalog: Result<&Catalog, impl std::fmt::Debug>) {
        match catalog {
            Ok(catalog) => self.texts(name, catalog).iter().for_each(|text| tracing::warn!(database = name, "{text}")),
            Err(error) => tracing::debug!(database = name, ?error, "cannot compare the schema with the configuration"),
        }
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
        for info in state.databases().list_local()?.into_iter().filter(|info| info.is_live()) {
            self.log_catalog(&info.name, state.databases().local_catalog(info.id).await.as_ref());
            tokio::task::yield_now().await;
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
        self.mail_text(database, catalog).into_iter().chain(self.method_texts(database, catalog)).chain(hooks).collect()
    }

    /// None in development, where a schema may be ahead of its settings, and passkeys need none.
    fn method_texts(&self, database: &str, catalog: &Catalog) -> Vec<String> {
        let Some(account) = catalog.account.filter(|_| self.with_mail_hook.is_some()) else { return Vec::new() };
        let needs = [
            (SignInMethod::Provider, &self.with_providers, "providers"),
            (SignInMethod::Passkey, &self.with_passkeys, "passkeys"),
        ];
        let mut texts = Vec::new();
        for (method, databases, table) in needs {
            if account.methods.has(method) && !databases.iter().any(|name| name == database) {
                let (name, section) = (method.name(), auth_section(database));
                texts
                    .push(format!("@account has {name}, but this node has no settings for it: set {section}.{table}."));
            }
        }
        texts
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
        let needs_mail = |method| matches!(method, SignInMethod::Password | SignInMethod::Code);
        let verifies = catalog.account.is_some_and(|it| it.verified.is_some() && it.methods.iter().any(needs_mail));
        let section = auth_section(database);
        (verifies && !has_hook).then(|| {
            format!(
                "@account has verified, but this node sends no mail, so no new user can sign in: set {section}.mail_hook. \
                 Or name a function in @account(mail:)."
            )
        })
    }
}

fn auth_section(database: &str) -> String {
    if database == MAIN_NAME { "auth".to_owned() } else { format!("auth.databases.{database}") }
}
