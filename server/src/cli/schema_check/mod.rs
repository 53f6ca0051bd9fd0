//! `vivarium schema check`: validates a project's schema, and the operations of its module and its app, and writes the
//! generated types. It also saves the app's operations, and checks those of earlier releases. It needs no server.

mod releases;

use super::applied_schema::AppliedSchema;
use super::dev::types;
use crate::app_sources::AppSources;
use crate::migration_folder::{Migration, MigrationFolder};
use crate::module_file::{ModuleFile, render_errors};
use crate::project;
use crate::terminal::diagnostic::{Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use releases::Report;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use vivarium_http::config;
use vivarium_schema::access::{ADMIN, USER};
use vivarium_schema::database::ModuleSource;
use vivarium_schema::plan::{Limits, SourceChecker, app_catalog};
use vivarium_schema::sdl::SchemaError;
use vivarium_schema::{Catalog, api, counted, sdl};

#[derive(Args)]
pub struct Check {
    /// The files and directories in which to search for the app's calls of graphql()
    #[arg(value_name = "PATH", default_value = ".")]
    paths: Vec<PathBuf>,
    /// Save the app's operations in this file, for a later --against
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// Fail if the schema breaks an operation that --save has saved in one of these files
    #[arg(long, value_name = "FILE", num_args = 1..)]
    against: Vec<PathBuf>,
    #[command(flatten)]
    applied: AppliedSchema,
    /// Skip all checks other than --save and --against, and print the findings as JSON instead of failing
    #[arg(long)]
    json: bool,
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
        let applied = self.applied.read()?;
        let catalog =
            if self.json { declare(&path, &text)? } else { self.check_project(&path, &text, applied.as_ref())? };

        let limits = &limits();
        let report = Report::of(&self.against, &catalog, applied.as_ref(), limits)?;
        if self.json {
            output::json(&report)?;
        } else if !self.against.is_empty() {
            report.conclude(self.against.len())?;
        }

        let Some(file) = &self.save else { return Ok(()) };
        let release = AppSources::find(&self.paths).release(&catalog, limits, app_roles(&catalog));
        releases::save(file, &release)?;
        if !self.json {
            output::print_info(&format!(
                "Saved {} in {}.",
                counted(release.operations.len(), "operation"),
                file.display()
            ));
        }
        Ok(())
    }

    /// Checks the migrations, the schema, the module and the app, and writes the types.
    fn check_project(&self, path: &Path, text: &str, applied: Option<&Catalog>) -> Result<Catalog, CliError> {
        let migrations = MigrationFolder::beside(path, text)?;
        migrations.check_names(text)?;
        migrations.all().iter().try_for_each(Migration::check)?;

        let module = Some(project::module_in(Path::new(project::FOLDER))).filter(|path| path.exists());
        let module = module.as_deref().map(ModuleFile::read_for_operations).transpose()?;
        let render = |errors: Vec<SchemaError>| {
            let schema = Source { file: &path.display().to_string(), text };
            render_errors(schema, module.as_ref(), &Vec::from_iter(errors.iter().map(Diagnostic::from)))
        };
        let (catalog, of_schema) =
            sdl::declare_with_errors(text, applied).map_err(|errors| CliError::new(Exit::Refused, render(errors)))?;

        let roles = app_roles(&catalog);
        let api = app_catalog(&catalog, &roles);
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
                Ok(catalog)
            }
            (of_project, of_app) => {
                let reports = Vec::from_iter(of_project.into_iter().chain(of_app));
                Err(CliError::new(Exit::Refused, reports.join("\n\n")))
            }
        }
    }
}

/// Accepts what any version of the server has accepted.
pub(super) fn declare(path: &Path, text: &str) -> Result<Catalog, CliError> {
    sdl::declare_stored(text).map_err(|errors| {
        let schema = Source { file: &path.display().to_string(), text };
        CliError::new(Exit::Refused, render_errors(schema, None, &Vec::from_iter(errors.iter().map(Diagnostic::from))))
    })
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
