//! The operations of one release of an app, with what they assume of the API, and their check against a later schema.
//!
//! Invariant: a release is complete in itself. Its check needs neither its sources nor its schema.

mod check;
mod constraints;
mod types;

use super::document::PreparedDocument;
use super::source_documents::{self, AppSource};
use super::{Limits, SourceChecker};
use crate::access::{ADMIN, PUBLIC, Roles, role_catalog};
use crate::javascript::computed_documents;
use crate::{Catalog, api};
use apollo_compiler::Schema;
use apollo_compiler::validation::Valid;
use constraints::Constraints;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use types::Types;

pub use check::{Finding, ReleaseChecker, Severity};
pub(crate) use constraints::{implies, mentions};

/// What `vivarium schema check --save` writes.
#[derive(Serialize, Deserialize)]
pub struct Release {
    format: u32,
    /// The roles that the app is written for.
    pub roles: BTreeSet<String>,
    /// No two have the same text.
    pub operations: Vec<SavedOperation>,
    /// The file and line of each document that is not among them.
    pub unsaved: Vec<String>,
    types: Types,
    constraints: Constraints,
}

/// One operation with its fragments.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedOperation {
    /// Its identity. It has no name, comment or layout.
    pub text: String,
    /// Its file and line.
    pub place: String,
    /// The type of each selected field, by its path in the response.
    results: BTreeMap<String, String>,
    /// The roles that could send it without the others, such as `public` for a page before the sign-in.
    sole_roles: Vec<String>,
}

/// The API of some roles.
struct RoleApi<'a> {
    whole: &'a Catalog,
    limits: &'a Limits,
    catalog: Catalog,
    schema: Valid<Schema>,
}

impl Release {
    /// The newest format of the file.
    pub const FORMAT: u32 = 1;

    /// Collects the operations that are valid for `roles`. Each source comes with the name of its file.
    pub fn of(whole: &Catalog, limits: &Limits, roles: BTreeSet<String>, sources: &[(&str, AppSource<'_>)]) -> Release {
        let api = RoleApi::new(whole, limits, &roles);
        let mut narrower = Vec::new();
        for role in roles.iter().map(String::as_str).chain([PUBLIC]) {
            let only = BTreeSet::from([role.to_owned()]);
            if only != roles && !roles.contains(ADMIN) {
                narrower.push((role, RoleApi::new(whole, limits, &only)));
            }
        }

        let mut operations = Vec::<SavedOperation>::new();
        let mut unsaved = Vec::new();
        let mut types = Types::default();
        for sent in source_documents::operations(&Vec::from_iter(sources.iter().map(|(_, source)| *source))) {
            let place = format!("{}:{}", sources[sent.source].0, sent.line);
            if operations.iter().any(|known| known.text == sent.text) {
                continue;
            }
            let Ok(prepared) = api.prepare(&sent.text) else {
                unsaved.push(place);
                continue;
            };

            types.add(&api.schema, &prepared);
            let results = types::results(&prepared).into_iter().map(|(path, of)| (path, of.to_string())).collect();
            let able = narrower.iter().filter(|(_, api)| api.prepare(&sent.text).is_ok());
            let sole_roles = able.map(|(role, _)| (*role).to_owned()).collect();
            operations.push(SavedOperation { text: sent.text, place, results, sole_roles });
        }

        for (file, source) in sources {
            if let AppSource::Script(text) = source {
                unsaved.extend(computed_documents(text).into_iter().map(|line| format!("{file}:{line}")));
            }
        }
        Release { format: Release::FORMAT, roles, operations, unsaved, types, constraints: Constraints::of(whole) }
    }
}

impl<'a> RoleApi<'a> {
    fn new(whole: &'a Catalog, limits: &'a Limits, roles: &BTreeSet<String>) -> RoleApi<'a> {
        let catalog = app_catalog(whole, roles);
        let schema = api::compile(&api::generate(&catalog));
        RoleApi { whole, limits, catalog, schema }
    }

    /// The error is the reason why the server rejects the operation, whatever its variables are.
    fn prepare(&self, text: &str) -> Result<PreparedDocument, String> {
        let prepared = PreparedDocument::new(&self.schema, self.limits, text, None)
            .map_err(|errors| errors.into_iter().next().map(|error| error.message).unwrap_or_default())?;
        let checker = SourceChecker { whole: self.whole, api: &self.catalog, limits: self.limits };
        checker.first_error(&self.schema, text).map_or(Ok(prepared), Err)
    }
}

/// The catalog of the API that an app with these roles uses.
pub fn app_catalog(whole: &Catalog, roles: &BTreeSet<String>) -> Catalog {
    if roles.contains(ADMIN) {
        return whole.clone();
    }
    let held = roles.iter().cloned().chain([PUBLIC.to_owned()]).collect();
    role_catalog(whole, &Roles::new(whole, held))
}
