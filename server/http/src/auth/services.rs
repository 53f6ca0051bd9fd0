//! The external services of each database: its JWT issuers, its sign-in providers, its mail hook, and what its functions may reach.

use super::jwt::{IssuerSettings, Issuers};
use super::mail::{self, Mailer};
use super::oauth::{self, Provider, ProviderSettings};
use super::passkey::PasskeySettings;
use crate::config::{Settings, SettingsError};
use crate::functions::FunctionServices;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The settings of one database.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ServiceSettings {
    /// The URL that receives tokens to be mailed.
    pub mail_hook: Option<String>,
    /// The file with the secret that signs calls to the hook.
    pub mail_hook_secret_file: Option<PathBuf>,
    /// Whether the hook or the mail function also gets notices. Code that does not know their kinds might word them wrongly.
    pub mail_notices: bool,
    /// The issuer of JWTs.
    pub issuer: Option<IssuerSettings>,
    /// Further issuers.
    pub issuers: Vec<IssuerSettings>,
    /// The providers through which users sign in, by name.
    pub providers: BTreeMap<String, ProviderSettings>,
    /// The site of the passkeys.
    pub passkeys: Option<PasskeySettings>,
}

/// The services of all databases.
pub struct OutsideServices {
    /// By database name.
    pub issuers: BTreeMap<String, Issuers>,
    /// By database name, and by their own. An ID token of theirs is never a bearer token.
    pub(crate) providers: BTreeMap<String, BTreeMap<String, Provider>>,
    /// By database name.
    pub(crate) passkeys: BTreeMap<String, PasskeySettings>,
    /// Delivers mailed tokens.
    pub mailer: Mailer,
    /// The destinations and secrets of functions.
    pub functions: Arc<FunctionServices>,
}

impl OutsideServices {
    /// Validates the settings of each database and reads the files that they name.
    ///
    /// # Errors
    /// A usage error that names the database.
    pub fn load(settings: &Settings) -> Result<OutsideServices, SettingsError> {
        let (mut issuers, mut hooks) = (BTreeMap::new(), BTreeMap::new());
        let (mut providers, mut passkeys) = (BTreeMap::new(), BTreeMap::new());
        for (name, settings) in &settings.auth.services {
            let invalid = |reason: String| {
                SettingsError::invalid(format!("The [auth] settings of the database {name} are invalid: {reason}."))
            };
            let all = Vec::from_iter(settings.issuer.iter().chain(&settings.issuers));
            if !all.is_empty() {
                issuers.insert(name.clone(), Issuers::new(&all).map_err(invalid)?);
            }
            providers.insert(name.clone(), oauth::load(&settings.providers).map_err(invalid)?);
            if let Some(site) = &settings.passkeys {
                site.validate().map_err(invalid)?;
                passkeys.insert(name.clone(), site.clone());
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
        Ok(OutsideServices {
            issuers,
            providers,
            passkeys,
            mailer: Mailer::new(settings, hooks, Arc::clone(&functions)),
            functions,
        })
    }

    /// The names of the databases that have a provider.
    pub fn databases_with_providers(&self) -> Vec<String> {
        self.providers.iter().filter(|(_, all)| !all.is_empty()).map(|(name, _)| name.clone()).collect()
    }

    /// The names of the databases that have a site for passkeys.
    pub fn databases_with_passkeys(&self) -> Vec<String> {
        self.passkeys.keys().cloned().collect()
    }
}
