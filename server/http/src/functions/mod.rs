//! What a node gives to the functions of its databases: destinations, the secrets of hooks, and the sending of requests.
//!
//! Invariant: a module names a destination or a secret. It never learns a URL, a configured header or a key.

mod deliveries;
mod destination;
mod settings;

pub use deliveries::deliver;
pub(crate) use destination::{Call, Destination};
pub(crate) use settings::read_signing_key;
pub use settings::{DestinationSettings, FunctionSettings};

use crate::config::SettingsError;
use std::collections::BTreeMap;
use std::sync::Arc;
use vivarium_schema::database::{Endpoints, MAIN_NAME};

/// The loaded `[functions]` settings of all databases.
pub struct FunctionServices {
    databases: BTreeMap<String, Services>,
}

struct Services {
    destinations: BTreeMap<String, Arc<Destination>>,
    secrets: BTreeMap<String, Vec<u8>>,
    allows_modules: bool,
}

impl FunctionServices {
    /// Validates the settings of each database and reads the files that they name.
    ///
    /// # Errors
    /// A usage error that names the setting.
    pub fn load(settings: &BTreeMap<String, FunctionSettings>) -> Result<FunctionServices, SettingsError> {
        let load = |(name, settings): (&String, _)| Ok((name.clone(), Services::load(name, settings)?));
        Ok(FunctionServices { databases: settings.iter().map(load).collect::<Result<_, SettingsError>>()? })
    }

    /// The table of the configuration file that holds a database's settings.
    pub fn section(database: &str) -> String {
        if database == MAIN_NAME { "functions".to_owned() } else { format!("functions.databases.{database}") }
    }

    /// Whether the admins of a database may apply a module to it. Those of the cluster always may.
    pub fn allows_modules(&self, database: &str) -> bool {
        self.databases.get(database).is_some_and(|services| services.allows_modules)
    }

    /// Whether a database has this secret for its hooks.
    pub fn has_secret(&self, database: &str, name: &str) -> bool {
        self.databases.get(database).is_some_and(|services| services.secrets.contains_key(name))
    }

    /// Whether the functions of a database can send anything.
    pub fn has_destinations(&self, database: &str) -> bool {
        self.databases.get(database).is_some_and(|services| !services.destinations.is_empty())
    }

    /// What the databases need to know, by name.
    pub fn endpoints(&self) -> BTreeMap<String, Endpoints> {
        let endpoints = |services: &Services| Endpoints {
            destinations: services.destinations.keys().cloned().collect(),
            secrets: services.secrets.clone(),
        };
        self.databases.iter().map(|(name, services)| (name.clone(), endpoints(services))).collect()
    }

    pub(crate) fn destination(&self, database: &str, name: &str) -> Result<Arc<Destination>, String> {
        let found = self.databases.get(database).and_then(|services| services.destinations.get(name));
        found.cloned().ok_or_else(|| format!("this node has no {}.destinations.{name}", Self::section(database)))
    }
}

impl Services {
    fn load(database: &str, settings: &FunctionSettings) -> Result<Services, SettingsError> {
        let invalid = |table: &str, name: &str, reason: String| {
            let section = FunctionServices::section(database);
            SettingsError::invalid(format!("The setting {section}.{table}.{name} is invalid: {reason}."))
        };
        let (mut destinations, mut secrets) = (BTreeMap::new(), BTreeMap::new());
        for (name, settings) in &settings.destinations {
            let destination = settings.load().map_err(|reason| invalid("destinations", name, reason))?;
            destinations.insert(name.clone(), Arc::new(destination));
        }
        for (name, path) in &settings.secret_files {
            let secret = settings::read_hook_secret(path).map_err(|reason| invalid("secret_files", name, reason))?;
            secrets.insert(name.clone(), secret);
        }
        Ok(Services { destinations, secrets, allows_modules: settings.allow_modules })
    }
}
