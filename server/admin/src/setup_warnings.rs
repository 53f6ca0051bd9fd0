//! Warns of what a schema needs and this node's configuration lacks, and of settings that match no database: in plans,
//! at start-up and after a reload.

use super::context::database_of;
use async_graphql::Context;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_http::functions::FunctionServices;
use vivarium_http::{AppState, AuthServices, Caller, OutsideServices};
use vivarium_schema::catalog::SignInMethod;
use vivarium_schema::database::{Change, DatabaseInfo, ModuleSource};
use vivarium_schema::javascript::{Place, Setting, SettingKind, missing_settings};
use vivarium_schema::name_pattern::{self, PLACEHOLDER};
use vivarium_schema::{Catalog, Database, TransactionError, sdl};
use vivarium_storage::runtime::BoxFuture;

/// Knows the mail hooks, destinations and secrets of this node.
#[derive(Clone)]
pub struct SetupWarnings {
    /// In development, tokens are printed, so that no database needs a mail hook.
    prints_tokens: bool,
    auth: Arc<AuthServices>,
    functions: Arc<FunctionServices>,
}

impl SetupWarnings {
    /// For a node with these services.
    pub fn new(services: &OutsideServices) -> SetupWarnings {
        SetupWarnings {
            prints_tokens: services.mailer.prints_tokens(),
            auth: services.auth.clone(),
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
            Ok(catalog) => {
                let of_module = catalog.logic.module.iter().flat_map(|it| self.module_texts(name, &it.name, &it.text));
                for text in self.texts(name, catalog).into_iter().chain(of_module) {
                    tracing::warn!(database = name, "{text}");
                }
            }
            Err(error) => tracing::debug!(database = name, ?error, "cannot compare the schema with the configuration"),
        }
    }

    /// Adds the warnings to the end of the plan of a request's schema change. An empty plan stays empty. Without a
    /// `module`, the applied one stays.
    pub(crate) async fn extend(
        context: &Context<'_>,
        sdl: &str,
        module: Option<ModuleSource>,
        changes: &mut Vec<Change>,
    ) -> async_graphql::Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let warnings = context.data::<SetupWarnings>()?;
        let database = &context.data::<Caller>()?.database_name;
        let mut texts = Vec::new();
        // Declaring a large schema again takes a while.
        if ["account", "hook"].iter().any(|directive| sdl.contains(directive))
            && let Ok(next) = sdl::declare_stored(sdl)
        {
            texts = warnings.texts(database, &next);
        }
        if let Some(module) = module {
            texts.extend(warnings.module_texts(database, &module.name, &module.text));
        // The change may be applied already, so a failure of this read must not fail the request.
        } else if let Ok(Some(module)) = database_of(context)?.module().await {
            texts.extend(warnings.module_texts(database, &module.name, &module.text));
        }
        changes.extend(texts.into_iter().map(|text| Change::warning(format!("Warning: {text}"))));
        Ok(())
    }

    async fn log_each(&self, state: &AppState) -> Result<(), TransactionError> {
        let databases = state.databases().list_local()?;
        self.log_unmatched(&databases);
        for info in databases.into_iter().filter(|info| info.is_live()) {
            self.log_catalog(&info.name, state.databases().local_catalog(info.id).await.as_ref());
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    fn log_unmatched(&self, databases: &[DatabaseInfo]) {
        let present = databases.iter().filter(|info| info.dropped_at.is_none());
        let names = BTreeSet::from_iter(present.map(|info| info.name.as_str()));
        let is_unmatched = |key: &String| {
            if name_pattern::is_pattern(key) {
                return !names.iter().any(|name| name_pattern::matches(key, name));
            }
            !names.contains(key.as_str())
        };
        let auth = self.auth.keys().into_iter().filter(is_unmatched).map(|key| AuthServices::section(&key));
        let functions = self.functions.keys().into_iter().filter(is_unmatched);
        for section in auth.chain(functions.map(|key| FunctionServices::section(&key))) {
            tracing::warn!("[{section}] matches no database, so it has no effect until one is created.");
        }
    }

    fn texts(&self, database: &str, catalog: &Catalog) -> Vec<String> {
        let section = self.functions.serving_section(database);
        let mut hooks = Vec::new();
        for hook in &catalog.logic.hooks {
            let name = &hook.name;
            let setting = format!("{section}.secret_files.{}", hook.secret);
            if !self.functions.has_secret(database, &hook.secret) {
                hooks.push(format!(
                    "This node is missing the secret of the hook {name}, so it rejects all requests to it: set \
                     {setting}."
                ));
            } else if self.functions.shares_secret(database, &hook.secret) {
                hooks.push(format!(
                    "Other databases share the secret of the hook {name}, so this node rejects all requests to it: put \
                     {PLACEHOLDER} into the path of {setting}."
                ));
            }
        }
        self.mail_text(database, catalog).into_iter().chain(self.method_texts(database, catalog)).chain(hooks).collect()
    }

    /// None in development, where a module may name settings that only production has.
    fn module_texts(&self, database: &str, file: &str, source: &str) -> Vec<String> {
        if self.prints_tokens {
            return Vec::new();
        }
        let section = self.functions.serving_section(database);
        let text = |Setting { kind, name, place }| {
            let (what, table) = match kind {
                SettingKind::Destination => ("the destination ", "destinations"),
                SettingKind::Secret => ("the secret ", "secret_files"),
                SettingKind::Value => ("tx.env.", "env"),
            };
            let Place { file, line, .. } = place;
            format!("{file}:{line} uses {what}{name}, which this node does not have: set {section}.{table}.{name}.")
        };
        let is_set = |kind: SettingKind, name: &str| self.functions.has_setting(database, kind, name);
        missing_settings(file, source, &is_set).into_iter().map(text).collect()
    }

    /// None in development, where a schema may be ahead of its settings, and passkeys need none.
    fn method_texts(&self, database: &str, catalog: &Catalog) -> Vec<String> {
        let Some(account) = catalog.account.filter(|_| !self.prints_tokens) else { return Vec::new() };
        let needs = [
            (SignInMethod::Provider, self.auth.has_providers(database), "providers"),
            (SignInMethod::Passkey, self.auth.has_passkeys(database), "passkeys"),
        ];
        let mut texts = Vec::new();
        for (method, is_configured, table) in needs {
            if account.methods.has(method) && !is_configured {
                let (name, section) = (method.name(), self.auth.serving_section(database));
                texts
                    .push(format!("@account has {name}, but this node has no settings for it: set {section}.{table}."));
            }
        }
        texts
    }

    /// `None` if the database can send the mail that it needs.
    fn mail_text(&self, database: &str, catalog: &Catalog) -> Option<String> {
        if self.prints_tokens {
            return None;
        }
        if catalog.logic.mail.is_some() {
            let section = self.functions.serving_section(database);
            return (!self.functions.has_destinations(database)).then(|| {
                format!(
                    "@account has mail, but this node has no destination to send it to: set {section}.destinations."
                )
            });
        }
        let needs_mail = |method| matches!(method, SignInMethod::Password | SignInMethod::Code);
        let verifies = catalog.account.is_some_and(|it| it.verified.is_some() && it.methods.iter().any(needs_mail));
        let section = self.auth.serving_section(database);
        (verifies && !self.auth.has_mail_hook(database)).then(|| {
            format!(
                "@account has verified, but this node cannot send email, so no new user can sign in: set \
                 {section}.mail_hook. Or specify a function in @account(mail:)."
            )
        })
    }
}
