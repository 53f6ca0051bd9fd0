//! `vivarium schema check`: validates a project's schema, and the operations of its module and its app, and writes the
//! generated types. It needs no server.

use super::dev::types;
use crate::app_sources::AppSources;
use crate::module_file::{ModuleFile, render_errors};
use crate::project;
use crate::terminal::diagnostic::{Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use vivarium_http::config;
use vivarium_schema::access::{ADMIN, PUBLIC, Roles, USER, role_catalog};
use vivarium_schema::database::ModuleSource;
use vivarium_schema::plan::{Limits, SourceChecker};
use vivarium_schema::sdl::SchemaError;
use vivarium_schema::{Catalog, api, counted, sdl};

#[derive(Args)]
pub struct Check {
    /// The files and folders of the app that are searched for calls of graphql()
    #[arg(value_name = "PATH", default_value = ".")]
    paths: Vec<PathBuf>,
}

impl Check {
    /// Checks the project in the working directory.
    ///
    /// # Errors
    /// When a file is missing, or the schema or an operation is invalid.
    pub fn run(self) -> Result<(), CliError> {
        let path = project::path(project::SCHEMA);
        if !path.exists() {
            let message = format!("There is no {}. Run this command in the root of your project.", path.display());
            return Err(CliError::new(Exit::Usage, message));
        }
        for path in &self.paths {
            path.metadata().map_err(|error| CliError::file("read", path, &error))?;
        }
        let text = super::schema::read(&path)?;
        let module = Some(project::module_in(Path::new(project::FOLDER))).filter(|path| path.exists());
        let module = module.as_deref().map(ModuleFile::read_for_operations).transpose()?;
        let render = |errors: Vec<SchemaError>| {
            let schema = Source { file: &path.display().to_string(), text: &text };
            render_errors(schema, module.as_ref(), &Vec::from_iter(errors.iter().map(Diagnostic::from)))
        };
        let (catalog, of_schema) =
            sdl::declare_with_errors(&text).map_err(|errors| CliError::new(Exit::Refused, render(errors)))?;

        let roles = app_roles(&catalog);
        let api = api_catalog(&catalog, &roles);
        let roles = types::role_list(&roles);
        let module_source = module.as_ref().map(ModuleFile::module);
        // The checkout may be read-only, and the operations can still be checked.
        if let Err(CliError { message, .. }) = write_types(&catalog, &api, &roles, module_source.as_ref()) {
            output::print_info(&format!("Warning: the types are not written, and may be outdated. {message}"));
        }

        let limits = &limits();
        let checker = SourceChecker { whole: &catalog, api: &catalog, limits };
        let of_module = module_source.and_then(|source| module_errors(checker, &source.text));
        let errors = Vec::from_iter(of_schema.into_iter().chain(of_module.into_iter().flatten()));
        let checked = AppSources::find(&self.paths).check(SourceChecker { api: &api, ..checker }, &roles);
        for note in module.iter().flat_map(|module| module.notes(checker)).chain(checked.notes) {
            output::print_info(&format!("Note: {note}"));
        }
        match ((!errors.is_empty()).then(|| render(errors)), checked.errors) {
            (None, None) => {
                let count = checked.documents;
                output::print_info(&format!("No errors. The app has {}.", counted(count, "GraphQL document")));
                Ok(())
            }
            (of_project, of_app) => {
                let reports = Vec::from_iter(of_project.into_iter().chain(of_app));
                Err(CliError::new(Exit::Refused, reports.join("\n\n")))
            }
        }
    }
}

/// Writes the files that `dev` writes, so that a type checker sees the schema as it is now.
fn write_types(whole: &Catalog, api: &Catalog, roles: &str, module: Option<&ModuleSource>) -> Result<(), CliError> {
    types::write_api(api, roles)?;
    let typescript = module.filter(|module| module.name == project::TYPESCRIPT_MODULE);
    typescript.map_or(Ok(()), |module| types::write_declarations(whole, &module.text))
}

/// The limits of the project's server. An invalid configuration is for `dev` to report.
fn limits() -> Limits {
    config::limits_in(&project::path(project::CONFIG)).unwrap_or_default()
}

/// `None` if the operations of a module have no error.
fn module_errors(checker: SourceChecker<'_>, module: &str) -> Option<Vec<SchemaError>> {
    let mut errors = api::typescript(checker.whole, Some(module)).err().unwrap_or_default();
    errors.extend(checker.module(module));
    (!errors.is_empty()).then_some(errors)
}

/// The roles that the app's types are for.
fn app_roles(catalog: &Catalog) -> BTreeSet<String> {
    let only = |role: &str| BTreeSet::from([role.to_owned()]);
    if catalog.has_rules() { types::written_roles().unwrap_or_else(|| only(USER)) } else { only(ADMIN) }
}

fn api_catalog(catalog: &Catalog, roles: &BTreeSet<String>) -> Catalog {
    if roles.contains(ADMIN) {
        return catalog.clone();
    }
    let held = roles.iter().cloned().chain([PUBLIC.to_owned()]).collect();
    role_catalog(catalog, &Roles::new(catalog, held))
}
