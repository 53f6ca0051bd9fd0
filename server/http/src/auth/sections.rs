//! The loaded `[auth]` settings of all databases, which a reload replaces.
//!
//! Invariant: a JWT for one database of a pattern is refused by the others, because each audience has the database's name.

use super::ServiceSettings;
use super::jwt::Issuers;
use super::mail;
use super::oauth::{self, Provider};
use super::passkey::PasskeySettings;
use crate::config::SettingsError;
use crate::functions::Destination;
use arc_swap::ArcSwap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::JoinSet;
use vivarium_schema::database::Endpoints;
use vivarium_schema::name_pattern::{self, ByDatabase, PLACEHOLDER};
use vivarium_storage::runtime::BoxFuture;

/// Takes the place of a database's name while a setting is validated.
pub(super) const SAMPLE_NAME: &str = "database";

/// The issuers, providers, passkey sites and mail hooks of all databases.
pub struct AuthServices {
    sections: ArcSwap<ByDatabase<Arc<AuthSection>>>,
    replaced: watch::Sender<()>,
}

/// The table of one database or pattern.
#[derive(Default)]
pub(crate) struct AuthSection {
    pub issuers: Option<Issuers>,
    /// By name. An ID token of theirs is never a bearer token.
    pub providers: BTreeMap<String, Provider>,
    pub passkeys: Option<PasskeySettings>,
    pub mail_hook: Option<Arc<Destination>>,
    /// `mail_notices = false`. A database without a table gets notices.
    pub omits_notices: bool,
}

impl AuthServices {
    /// Validates the settings of each database or pattern, and reads the files that they name.
    ///
    /// # Errors
    /// A usage error that names the database or pattern.
    pub fn load(settings: &BTreeMap<String, ServiceSettings>) -> Result<AuthServices, SettingsError> {
        let mut sections = Vec::new();
        for (key, settings) in settings {
            let section = AuthSection::load(key, settings).map_err(|reason| {
                SettingsError::invalid(format!("The [auth] settings of the database {key} are invalid: {reason}."))
            })?;
            sections.push((key.clone(), Arc::new(section)));
        }
        Ok(AuthServices {
            sections: ArcSwap::from_pointee(sections.into_iter().collect()),
            replaced: watch::Sender::new(()),
        })
    }

    /// Takes over newer settings. Requests that have begun keep the old ones.
    pub fn replace(&self, newer: AuthServices) {
        let sections = newer.sections.into_inner();
        for (key, section) in sections.iter() {
            if let (Some(issuers), Some(older)) = (&section.issuers, &self.of(key).issuers) {
                issuers.inherit(older);
            }
        }
        self.sections.store(sections);
        self.replaced.send_replace(());
    }

    /// Changes with each later call of [`AuthServices::replace`].
    pub(crate) fn reloads(&self) -> watch::Receiver<()> {
        self.replaced.subscribe()
    }

    /// Reloads the keys of the current issuers periodically. Never returns.
    pub fn keep_fresh(self: Arc<AuthServices>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut reloads = self.reloads();
            loop {
                let sections = self.sections.load_full();
                let issuers = sections.iter().filter_map(|(_, section)| section.issuers.as_ref());
                let _refreshing: JoinSet<()> = issuers.flat_map(Issuers::keep_fresh).collect();
                reloads.changed().await.expect("this task holds the sender");
            }
        })
    }

    /// The table of the configuration file for a database's name, or for a pattern.
    pub fn section(database: &str) -> String {
        format!("auth{}", Endpoints::section_of(database))
    }

    /// The table that serves a database, or else the one for its name.
    pub fn serving_section(&self, database: &str) -> String {
        Self::section(self.sections.load().find(database).map_or(database, |(key, _)| key))
    }

    /// The names and patterns that have a table.
    pub fn keys(&self) -> BTreeSet<String> {
        self.sections.load().iter().map(|(key, _)| key.clone()).collect()
    }

    /// Whether a database has a mail hook.
    pub fn has_mail_hook(&self, database: &str) -> bool {
        self.of(database).mail_hook.is_some()
    }

    /// Whether a database has a provider.
    pub fn has_providers(&self, database: &str) -> bool {
        !self.of(database).providers.is_empty()
    }

    /// Whether a database has a site for passkeys.
    pub fn has_passkeys(&self, database: &str) -> bool {
        self.of(database).passkeys.is_some()
    }

    /// The table that serves a database; an empty one if none does.
    pub(crate) fn of(&self, database: &str) -> Arc<AuthSection> {
        self.sections.load().find(database).map(|(_, section)| section.clone()).unwrap_or_default()
    }

    /// The length of the tokens in the caches of all issuers.
    pub(crate) fn cached_bytes(&self) -> usize {
        self.sections.load().iter().filter_map(|(_, section)| section.issuers.as_ref()).map(Issuers::cached_bytes).sum()
    }
}

impl AuthSection {
    /// The error is a message fragment.
    fn load(key: &str, settings: &ServiceSettings) -> Result<AuthSection, String> {
        let issuers = Vec::from_iter(settings.issuer.iter().chain(&settings.issuers));
        if name_pattern::is_pattern(key) {
            if issuers.iter().flat_map(|issuer| issuer.audience.iter()).any(|audience| !audience.contains(PLACEHOLDER))
            {
                return Err(format!(
                    "each audience of an issuer must have {PLACEHOLDER}, or one token would open all databases of the pattern"
                ));
            }
            if settings.mail_hook.as_ref().is_some_and(|url| url.contains(PLACEHOLDER)) {
                return Err(format!(
                    "mail_hook cannot have {PLACEHOLDER}; the body of each call specifies the database"
                ));
            }
        }
        if let Some(site) = &settings.passkeys {
            site.for_database(SAMPLE_NAME).validate()?;
        }
        let mail_hook = match (&settings.mail_hook, &settings.mail_hook_secret_file) {
            (Some(url), Some(secret)) => Some(mail::hook(url, secret)?),
            (None, None) => None,
            _ => return Err("set both mail_hook and mail_hook_secret_file, or neither".to_owned()),
        };
        Ok(AuthSection {
            issuers: if issuers.is_empty() { None } else { Some(Issuers::new(&issuers)?) },
            providers: oauth::load(&settings.providers)?,
            passkeys: settings.passkeys.clone(),
            mail_hook,
            omits_notices: !settings.mail_notices,
        })
    }
}
