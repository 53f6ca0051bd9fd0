//! Stand-ins for the destinations and secrets of an app, so that its triggers run as they do on a server.
//!
//! Invariant: no file of a secret is read, and no request leaves.

use std::collections::BTreeSet;
use vivarium_http::functions::FunctionSettings;
use vivarium_schema::Database;
use vivarium_schema::database::{Endpoints, ModuleSource, ObjectStore};
use vivarium_schema::javascript::{SettingKind, missing_settings};
use vivarium_schema::s3::Signer;

/// The value of every secret.
const SECRET: &[u8] = b"a stand-in for a secret of the app";

/// One for each name in the settings or in the module. The values of `tx.env` are those of the settings.
pub fn endpoints(settings: FunctionSettings, module: &ModuleSource) -> Endpoints {
    let mut destinations = BTreeSet::from_iter(settings.destinations.into_keys());
    let mut secrets = BTreeSet::from_iter(settings.secret_files.into_keys());
    for setting in missing_settings(&module.name, &module.text, &|_, _| false) {
        match setting.kind {
            SettingKind::Destination => destinations.insert(setting.name),
            SettingKind::Secret => secrets.insert(setting.name),
            SettingKind::Value => continue,
        };
    }

    let values = secrets.iter().map(|name| (name.as_str(), SECRET));
    let mut endpoints = Endpoints::new(destinations.iter().map(String::as_str), values);
    for limits in endpoints.destinations.values_mut() {
        limits.secrets = secrets.clone();
    }
    let stores = destinations.into_iter().map(|name| (name, store())).collect();
    Endpoints { stores, env: settings.env, ..endpoints }
}

/// Ends each request of an action at once, without an answer.
pub async fn refuse_requests(database: Database) {
    loop {
        database.next_delivery().await.finish(Err("the probe sends no requests".to_owned()));
    }
}

fn store() -> ObjectStore {
    let signer = Signer { region: "auto".to_owned(), access_key_id: "stand-in".to_owned(), secret: SECRET.to_vec() };
    ObjectStore { scheme: "https".to_owned(), host: "store.invalid".to_owned(), path: String::new(), signer }
}
