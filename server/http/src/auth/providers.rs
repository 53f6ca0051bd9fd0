//! The external services of each database: its JWT issuers and its mail hook.

use super::jwt::{IssuerSettings, Issuers};
use super::mail::{MailHook, Mailer};
use crate::config::SettingsError;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;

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
}

impl Providers {
    /// Validates the settings of each database and reads the files that they name.
    ///
    /// # Errors
    /// A usage error that names the database.
    pub fn load(settings: &BTreeMap<String, ProviderSettings>) -> Result<Providers, SettingsError> {
        let (mut issuers, mut hooks) = (BTreeMap::new(), BTreeMap::new());
        for (name, settings) in settings {
            let invalid = |reason: String| {
                SettingsError::invalid(format!("The [auth] settings of the database {name} are invalid: {reason}."))
            };
            let all = Vec::from_iter(settings.issuer.iter().chain(&settings.issuers));
            if !all.is_empty() {
                issuers.insert(name.clone(), Issuers::new(&all).map_err(invalid)?);
            }
            match (&settings.mail_hook, &settings.mail_hook_secret_file) {
                (Some(url), Some(secret)) => {
                    drop(hooks.insert(name.clone(), MailHook::new(url, secret).map_err(invalid)?))
                }
                (None, None) => {}
                _ => return Err(invalid("set both mail_hook and mail_hook_secret_file, or neither".to_owned())),
            }
        }
        Ok(Providers { issuers, mailer: Mailer::new(hooks) })
    }
}
