//! The external services of each database: its JWT issuers, its mail hook, and what its functions may reach.

use super::jwt::{IssuerSettings, Issuers};
use super::mail::{self, Mailer};
use crate::config::{Settings, SettingsError};
use crate::functions::FunctionServices;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The settings of one database.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ProviderSettings {
    /// The URL that receives tokens to be mailed.
    pub mail_hook: Option<String>,
    /// The file with the secret that signs calls to the hook.
    pub mail_hook_secret_file: Option<PathBuf>,
    /// The issuer of JWTs.
    pub issuer: Option<IssuerSettings>,
    /// Further issuers.
    pub issuers: Vec<IssuerSettings>,
}

/// The services of all databases.
pub struct Providers {
    /// By database name.
    pub issuers: BTreeMap<String, Issuers>,
    /// Delivers mailed tokens.
    pub mailer: Mailer,
    /// The destinations and secrets of functions.
    pub functions: Arc<FunctionServices>,
}

impl Providers {
    /// Validates the settings of each database and reads the files that they name.
    ///
    /// # Errors
    /// A usage error that names the database.
    pub fn load(settings: &Settings) -> Result<Providers, SettingsError> {
        let (mut issuers, mut hooks) = (BTreeMap::new(), BTreeMap::new());
        for (name, settings) in &settings.auth.providers {
            let invalid = |reason: String| {
                SettingsError::invalid(format!("The [auth] settings of the database {name} are invalid: {reason}."))
            };
            let all = Vec::from_iter(settings.issuer.iter().chain(&settings.issuers));
            if !all.is_empty() {
                issuers.insert(name.clone(), Issuers::new(&all).map_err(invalid)?);
            }
            match (&settings.mail_hook, &settings.mail_hook_secret_file) {
                (Some(url), Some(secret)) => {
                    drop(hooks.insert(name.clone(), mail::hook(url, secret).map_err(invalid)?))
                }
                (None, None) => {}
                _ => return Err(invalid("set both mail_hook and mail_hook_secret_file, or neither".to_owned())),
            }
        }
        let functions = Arc::new(FunctionServices::load(&settings.functions)?);
        Ok(Providers { issuers, mailer: Mailer::new(hooks, Arc::clone(&functions)), functions })
    }
}
