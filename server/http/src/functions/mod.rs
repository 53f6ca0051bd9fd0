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

pub use deliveries::deliver;
pub(crate) use destination::{Call, Credentials, Destination};
pub use settings::{DestinationSettings, FunctionSettings, S3Settings, SecretFiles};
pub(crate) use settings::{read_secret, read_signing_key};

use crate::config::SettingsError;
use arc_swap::ArcSwap;
use std::collections::BTreeMap;
use std::sync::Arc;
use vivarium_schema::database::{Endpoints, MAIN_NAME, NamedSecret};

/// The loaded `[functions]` settings of all databases.
pub struct FunctionServices {
    databases: ArcSwap<BTreeMap<String, Services>>,
}

struct Services {
    destinations: BTreeMap<String, Arc<Destination>>,
    secrets: BTreeMap<String, NamedSecret>,
    env: BTreeMap<String, String>,
    allows_modules: bool,
}

impl FunctionServices {
    /// Validates the settings of each database and reads the files that they name.
    ///
    /// # Errors
    /// A usage error that names the setting.
    pub fn load(settings: &BTreeMap<String, FunctionSettings>) -> Result<FunctionServices, SettingsError> {
        let load = |(name, settings): (&String, _)| Ok((name.clone(), Services::load(name, settings)?));
        let databases = settings.iter().map(load).collect::<Result<_, SettingsError>>()?;
        Ok(FunctionServices { databases: ArcSwap::from_pointee(databases) })
    }

    /// Takes over newer settings. Requests in flight end at their old destinations.
    pub fn replace(&self, newer: FunctionServices) {
        self.databases.store(newer.databases.into_inner());
    }

    /// The table of the configuration file that holds a database's settings.
    pub fn section(database: &str) -> String {
        if database == MAIN_NAME { "functions".to_owned() } else { format!("functions.databases.{database}") }
    }

    /// Whether the admins of a database may apply a module to it. Those of the cluster always may.
    pub fn allows_modules(&self, database: &str) -> bool {
        self.databases.load().get(database).is_some_and(|services| services.allows_modules)
    }

    /// Whether a database has this secret for its hooks.
    pub fn has_secret(&self, database: &str, name: &str) -> bool {
        self.databases.load().get(database).is_some_and(|services| services.secrets.contains_key(name))
    }

    /// Whether the functions of a database can send anything.
    pub fn has_destinations(&self, database: &str) -> bool {
        self.databases.load().get(database).is_some_and(|services| !services.destinations.is_empty())
    }

    /// What the databases need to know, by name.
    pub fn endpoints(&self) -> BTreeMap<String, Endpoints> {
        let endpoints = |database: &str, services: &Services| Endpoints {
            destinations: services.destinations.iter().map(|(name, it)| (name.clone(), it.limits.clone())).collect(),
            stores: services
                .destinations
                .iter()
                .filter_map(|(name, it)| Some((name.clone(), it.store()?.clone())))
                .collect(),
            secrets: services.secrets.clone(),
            env: services.env.clone(),
            section: Self::section(database).trim_start_matches("functions").to_owned(),
        };
        self.databases.load().iter().map(|(name, services)| (name.clone(), endpoints(name, services))).collect()
    }

    pub(crate) fn destination(&self, database: &str, name: &str) -> Result<Arc<Destination>, String> {
        let databases = self.databases.load();
        let found = databases.get(database).and_then(|services| services.destinations.get(name));
        found.cloned().ok_or_else(|| format!("this node has no {}.destinations.{name}", Self::section(database)))
    }
}

impl Services {
    fn load(database: &str, settings: &FunctionSettings) -> Result<Services, SettingsError> {
        let invalid = |setting: &str, reason: String| {
            let section = FunctionServices::section(database);
            SettingsError::invalid(format!("The setting {section}.{setting} is invalid: {reason}."))
        };
        let mut secrets = BTreeMap::new();
        for (name, files) in &settings.secret_files {
            let values = files.read().map_err(|reason| invalid(&format!("secret_files.{name}"), reason))?;
            secrets.insert(name.clone(), NamedSecret { values, is_readable: settings.readable_secrets.contains(name) });
        }
        for name in &settings.readable_secrets {
            settings::secret_text(&secrets, name).map_err(|reason| invalid("readable_secrets", reason))?;
        }
        let mut destinations = BTreeMap::new();
        for (name, settings) in &settings.destinations {
            let destination =
                settings.load(&secrets).map_err(|reason| invalid(&format!("destinations.{name}"), reason))?;
            destinations.insert(name.clone(), Arc::new(destination));
        }
        Ok(Services { destinations, secrets, env: settings.env.clone(), allows_modules: settings.allow_modules })
    }
}
