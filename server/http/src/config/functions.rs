//! The section `[functions]`.

use crate::functions::{DestinationSettings, FunctionSettings, SecretFiles};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use vivarium_schema::database::MAIN_NAME;

/// `[functions]` as it is written. Its top level configures the database `main`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct FunctionsFile {
    pub module: Option<PathBuf>,
    destinations: BTreeMap<String, DestinationSettings>,
    secret_files: BTreeMap<String, SecretFiles>,
    readable_secrets: BTreeSet<String>,
    env: BTreeMap<String, String>,
    allow_modules: bool,
    databases: BTreeMap<String, FunctionSettings>,
}

impl FunctionsFile {
    /// The settings by database name.
    pub(super) fn by_database(self) -> Result<BTreeMap<String, FunctionSettings>, &'static str> {
        let FunctionsFile { destinations, secret_files, readable_secrets, env, allow_modules, mut databases, .. } =
            self;
        let main = FunctionSettings { destinations, secret_files, readable_secrets, env, allow_modules };
        if main != FunctionSettings::default() && databases.insert(MAIN_NAME.to_owned(), main).is_some() {
            return Err(
                "Both [functions] and [functions.databases.main] configure the database main. Keep one of them.",
            );
        }
        Ok(databases)
    }
}
