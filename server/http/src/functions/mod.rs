//! What a node gives to the functions of its databases: destinations, secrets, public values, and the sending of requests.
//!
//! Invariant: a module names a destination or a secret. It never learns a configured header, a secret that is not
//! listed as readable, or the URL of a destination other than a store.

mod answer;
mod deliveries;
mod destination;
mod exchange;
mod private_network;
mod settings;
mod smtp;
mod tenant_secrets;
mod test_mail;

pub use deliveries::deliver;
pub(crate) use destination::{Call, Credentials, Destination};
pub use settings::{DestinationSettings, FunctionSettings, S3Settings, SecretFiles};
pub(crate) use settings::{read_secret, read_signing_key};
pub use test_mail::{TestMail, TestOutcome};

use crate::config::SettingsError;
use arc_swap::ArcSwap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_schema::database::{Endpoints, MAIL_LANE, NamedSecret, Reply};
use vivarium_schema::javascript::SettingKind;
use vivarium_schema::name_pattern::{self, ByDatabase, PLACEHOLDER};

/// On a temporary server, it tells the tests whose request they have.
const DATABASE_HEADER: &str = "vivarium-database";

/// The loaded `[functions]` settings of all databases.
pub struct FunctionServices {
    /// A database with secrets of its own under a pattern has an entry by its name.
    databases: ArcSwap<ByDatabase<Services>>,
    /// See [`FunctionServices::for_tests`].
    is_for_tests: bool,
}

#[derive(Clone)]
struct Services {
    /// The name or pattern of its table in the configuration file.
    key: String,
    destinations: BTreeMap<String, Arc<Destination>>,
    secrets: BTreeMap<String, NamedSecret>,
    /// Those that all databases of a pattern have.
    shared_secrets: BTreeSet<String>,
    env: BTreeMap<String, String>,
    allows_modules: bool,
}

impl FunctionServices {
    /// Validates the settings of each database or pattern, and reads the files that they name.
    ///
    /// # Errors
    /// A usage error that names the setting.
    pub fn load(settings: &BTreeMap<String, FunctionSettings>) -> Result<FunctionServices, SettingsError> {
        let keys = ByDatabase::from_iter(settings.keys().map(|key| (key.clone(), ())));
        let mut databases = Vec::new();
        for (key, settings) in settings {
            let services = Services::load(key, settings)?;
            if name_pattern::is_pattern(key) {
                let is_served = |database: &str| keys.find(database).is_some_and(|(found, _)| found == key);
                for (database, secrets) in tenant_secrets::read(key, settings, is_served)? {
                    let own = services.for_database(&database, secrets);
                    databases.push((database, own));
                }
            }
            databases.push((key.clone(), services));
        }
        Ok(FunctionServices { databases: ArcSwap::from_pointee(databases.into_iter().collect()), is_for_tests: false })
    }

    /// For a temporary server, whose databases are copies of one app. They share its secrets, and each request
    /// names its database in a header.
    pub(crate) fn for_tests(self) -> FunctionServices {
        let unshared = |(key, services): (&String, &Services)| {
            (key.clone(), Services { shared_secrets: BTreeSet::new(), ..services.clone() })
        };
        let databases = self.databases.load().iter().map(unshared).collect();
        FunctionServices { databases: ArcSwap::from_pointee(databases), is_for_tests: true }
    }

    /// Whether the server is a temporary one.
    pub fn is_for_tests(&self) -> bool {
        self.is_for_tests
    }

    /// Takes over newer settings. Requests in flight end at their old destinations.
    pub fn replace(&self, newer: FunctionServices) {
        self.databases.store(newer.databases.into_inner());
    }

    /// The table of the configuration file for a database's name, or for a pattern.
    pub fn section(database: &str) -> String {
        format!("functions{}", Endpoints::section_of(database))
    }

    /// The table that serves a database, or else the one for its name.
    pub fn serving_section(&self, database: &str) -> String {
        Self::section(self.databases.load().find(database).map_or(database, |(_, services)| &services.key))
    }

    /// The names and patterns that have a table.
    pub fn keys(&self) -> BTreeSet<String> {
        self.databases.load().iter().map(|(_, services)| services.key.clone()).collect()
    }

    /// Whether the admins of a database may apply a module to it. Those of the cluster always may.
    pub fn allows_modules(&self, database: &str) -> bool {
        self.holds(database, |services| services.allows_modules)
    }

    /// Whether a database has this secret.
    pub fn has_secret(&self, database: &str, name: &str) -> bool {
        self.holds(database, |services| services.secrets.contains_key(name))
    }

    /// Whether a database has a setting that a module names.
    pub fn has_setting(&self, database: &str, kind: SettingKind, name: &str) -> bool {
        self.holds(database, |services| match kind {
            SettingKind::Destination => services.destinations.contains_key(name),
            SettingKind::Secret => services.secrets.contains_key(name),
            SettingKind::Value => services.env.contains_key(name),
        })
    }

    /// Whether a database shares this secret with the others of a pattern, so that its hooks cannot use it.
    pub fn shares_secret(&self, database: &str, name: &str) -> bool {
        self.holds(database, |services| services.shared_secrets.contains(name))
    }

    /// Whether the functions of a database can send anything.
    pub fn has_destinations(&self, database: &str) -> bool {
        self.holds(database, |services| !services.destinations.is_empty())
    }

    /// What the databases need to know, by name or pattern.
    pub fn endpoints(&self) -> BTreeMap<String, Endpoints> {
        let endpoints = |services: &Services| Endpoints {
            destinations: services.destinations.iter().map(|(name, it)| (name.clone(), it.limits.clone())).collect(),
            stores: services
                .destinations
                .iter()
                .filter_map(|(name, it)| Some((name.clone(), it.store()?.clone())))
                .collect(),
            secrets: services.secrets.clone(),
            shared_secrets: services.shared_secrets.clone(),
            env: services.env.clone(),
            section: Endpoints::section_of(&services.key),
        };
        self.databases.load().iter().map(|(name, services)| (name.clone(), endpoints(services))).collect()
    }

    /// Sends a request of a database once: see [`Destination::send`].
    pub(crate) async fn send(&self, database: &str, destination: &str, mut call: Call) -> Result<Reply, String> {
        if self.is_for_tests {
            Arc::make_mut(&mut call.request).headers.push((DATABASE_HEADER.to_owned(), database.to_owned()));
        }
        self.destination(database, destination)?.send(call).await
    }

    fn destination(&self, database: &str, name: &str) -> Result<Arc<Destination>, String> {
        let databases = self.databases.load();
        let found = databases.find(database).and_then(|(_, services)| services.destinations.get(name));
        found.cloned().ok_or_else(|| format!("this node has no {}.destinations.{name}", self.serving_section(database)))
    }

    fn holds(&self, database: &str, condition: impl FnOnce(&Services) -> bool) -> bool {
        self.databases.load().find(database).is_some_and(|(_, services)| condition(services))
    }
}

impl Services {
    /// Under a pattern, it leaves out the secrets that each database has for itself.
    fn load(key: &str, settings: &FunctionSettings) -> Result<Services, SettingsError> {
        let is_pattern = name_pattern::is_pattern(key);
        let is_per_database =
            |name: &String| is_pattern && settings.secret_files.get(name).is_some_and(tenant_secrets::is_per_database);
        let mut secrets = BTreeMap::new();
        for (name, files) in settings.secret_files.iter().filter(|(name, _)| !is_per_database(name)) {
            let values = files.read().map_err(|reason| invalid(key, &format!("secret_files.{name}"), &reason))?;
            secrets.insert(name.clone(), NamedSecret { values, is_readable: settings.readable_secrets.contains(name) });
        }
        for name in settings.readable_secrets.iter().filter(|name| !is_per_database(name)) {
            settings::secret_text(&secrets, name).map_err(|reason| invalid(key, "readable_secrets", &reason))?;
        }
        let mut destinations = BTreeMap::new();
        for (name, settings) in &settings.destinations {
            let refused = |reason: &str| invalid(key, &format!("destinations.{name}"), reason);
            if name == MAIL_LANE {
                return Err(refused("this name is reserved for account emails"));
            }
            let mut used_secrets = settings.secrets.iter().chain(&settings.webhook_secret);
            if used_secrets.any(is_per_database) || (is_pattern && settings.url.contains(PLACEHOLDER)) {
                return Err(refused(&format!(
                    "the databases of a pattern share a destination, so its url and secrets cannot have {PLACEHOLDER}"
                )));
            }
            destinations.insert(name.clone(), Arc::new(settings.load(&secrets).map_err(|reason| refused(&reason))?));
        }
        Ok(Services {
            key: key.to_owned(),
            destinations,
            shared_secrets: if is_pattern { secrets.keys().cloned().collect() } else { BTreeSet::new() },
            secrets,
            env: settings.env.clone(),
            allows_modules: settings.allow_modules,
        })
    }

    /// What a pattern gives to a database that has these secrets of its own.
    fn for_database(&self, database: &str, secrets: BTreeMap<String, NamedSecret>) -> Services {
        let mut services = self.clone();
        services.secrets.extend(secrets);
        for value in services.env.values_mut() {
            *value = name_pattern::fill(value, database);
        }
        services
    }
}

fn invalid(key: &str, setting: &str, reason: &str) -> SettingsError {
    let section = FunctionServices::section(key);
    SettingsError::invalid(format!("The setting {section}.{setting} is invalid: {reason}."))
}
