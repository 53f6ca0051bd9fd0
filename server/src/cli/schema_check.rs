//! `vivarium schema check`: validates a project's schema, and the operations of its module and its app. It needs no
//! server.

use super::dev::types;
use crate::app_sources::AppSources;
use crate::module_file::{ModuleFile, render_errors};
use crate::project;
use crate::terminal::diagnostic::{Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use vivarium_schema::access::{ADMIN, PUBLIC, Roles, USER, role_catalog};
use vivarium_schema::sdl::SchemaError;
use vivarium_schema::{Catalog, api, counted, plan, sdl};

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
        let catalog = sdl::declare(&text, None).map_err(|errors| CliError::new(Exit::Refused, render(errors)))?;
        let of_module = module.as_ref().and_then(|module| module_errors(&catalog, &module.module().text));
        let roles = app_roles(&catalog);
        let checked = AppSources::find(&self.paths).check(&api_catalog(&catalog, &roles), &types::role_list(&roles));
        match (of_module.map(render), checked) {
            (None, Ok(count)) => {
                output::print_info(&format!("No errors. The app has {}.", counted(count, "GraphQL document")));
                Ok(())
            }
            (of_module, checked) => {
                let reports = Vec::from_iter(of_module.into_iter().chain(checked.err()));
                Err(CliError::new(Exit::Refused, reports.join("\n\n")))
            }
        }
    }
}

/// `None` if the operations of a module have no error.
fn module_errors(catalog: &Catalog, module: &str) -> Option<Vec<SchemaError>> {
    let mut errors = api::typescript(catalog, Some(module)).err().unwrap_or_default();
    errors.extend(plan::check_module(catalog, module));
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
