//! The folder `migrations/` beside a schema file, with one folder for each data migration.

use crate::module_file::{ModuleFile, render_errors};
use crate::project;
use crate::terminal::diagnostic::{Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use sha2::{Digest, Sha256};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use vivarium_schema::catalog::{check_migration_names, split_migration_name};
use vivarium_schema::database::MigrationSource;
use vivarium_schema::sdl::{self, SchemaError, waypoint};
use vivarium_schema::{api, hex};

/// The folder.
pub const FOLDER: &str = "migrations";
/// The code of a migration.
pub const CODE: &str = "migrate.ts";
/// The same in JavaScript.
const JAVASCRIPT_CODE: &str = "migrate.js";
/// The types of that code.
const TYPES: &str = "migrate.d.ts";

/// The migrations of a schema, in order.
#[derive(Clone, Default, PartialEq)]
pub struct MigrationFolder(Vec<Migration>);

/// One of them.
#[derive(Clone, PartialEq)]
pub struct Migration {
    /// The name of its folder.
    pub name: String,
    path: PathBuf,
}

impl MigrationFolder {
    /// The migrations beside the schema file at `schema`, whose text is `sdl`.
    ///
    /// # Errors
    /// When the folder exists and is unreadable.
    pub fn beside(schema: &Path, sdl: &str) -> Result<MigrationFolder, CliError> {
        let folder = schema.with_file_name(FOLDER);
        let entries = match folder.read_dir() {
            Ok(entries) => entries,
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return Ok(MigrationFolder::default());
            }
            Err(error) => return Err(CliError::file("read", &folder, &error)),
        };

        let mut migrations = Vec::new();
        for entry in entries {
            let path = entry.map_err(|error| CliError::file("read", &folder, &error))?.path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            // Another tool may have a folder of this name, and git leaves empty ones behind.
            let may_be_ours = sdl.contains("@migrated") || split_migration_name(&name).is_some();
            if may_be_ours && path.join(project::SCHEMA).is_file() {
                migrations.push(Migration { name, path });
            }
        }
        migrations.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(MigrationFolder(migrations))
    }

    /// The migrations.
    pub fn all(&self) -> &[Migration] {
        &self.0
    }

    /// Their names.
    pub fn names(&self) -> Vec<String> {
        self.0.iter().map(|migration| migration.name.clone()).collect()
    }

    /// The migrations as a database takes them. Only the `pending` ones are bundled.
    ///
    /// # Errors
    /// When a file is unreadable, or cannot be bundled.
    pub fn sources(&self, pending: &[String]) -> Result<Vec<MigrationSource>, CliError> {
        let source = |migration: &Migration| {
            let mut source =
                MigrationSource { name: migration.name.clone(), digest: migration.digest()?, sdl: None, module: None };
            if pending.contains(&migration.name) {
                source.sdl = Some(migration.waypoint()?);
                source.module = migration.bundle()?.as_ref().map(ModuleFile::module);
            }
            Ok(source)
        };
        self.0.iter().map(source).collect()
    }

    /// Checks the numbers against the schema `sdl`.
    ///
    /// # Errors
    /// For a duplicate, a gap, or a `@migrated` that does not name the last migration.
    pub fn check_names(&self, sdl: &str) -> Result<(), CliError> {
        let names = Vec::from_iter(self.0.iter().map(|migration| migration.name.as_str()));
        let declared = waypoint::migrated_to(sdl);
        check_migration_names(&names, declared.as_deref()).map_err(|message| CliError::new(Exit::Refused, message))
    }

    /// Drops a migration and all later ones, and returns the schema of a database that is about to run it.
    ///
    /// # Errors
    /// When no migration has that name, with or without its number, or its schema is invalid.
    pub fn rewind_to(&mut self, name: &str) -> Result<String, CliError> {
        let is_meant =
            |it: &Migration| it.name == name || split_migration_name(&it.name).is_some_and(|it| it.1 == name);
        let Some(at) = self.0.iter().position(is_meant) else {
            let message = format!("There is no migration {name}. The schema has: {}.", self.names().join(", "));
            return Err(CliError::new(Exit::Usage, message));
        };

        let migration = self.0.split_off(at).swap_remove(0);
        let text = migration.waypoint()?;
        let migrated = self.0.last().map(|before| before.name.clone()).or_else(|| waypoint::migrated_to(&text));
        let rewound = waypoint::without_logic(&text).and_then(|it| waypoint::with_migrated(&it, migrated.as_deref()));
        rewound.map_err(|errors| migration.invalid(&text, None, &errors))
    }

    /// Warns of each `@rename` that only the text `before` has, unless a migration keeps it.
    pub fn warn_of_lost_renames(&self, before: &str, after: &str) {
        let after = waypoint::declarations(after);
        for (coordinate, declaration) in waypoint::declarations(before) {
            let Some(source) = &declaration.source else { continue };
            let is_kept_by = |text: &str| {
                waypoint::declarations(text).get(&coordinate).is_some_and(|it| it.source == declaration.source)
            };
            let has_data =
                after.contains_key(&coordinate) || after.values().any(|it| it.source.as_ref() == Some(&coordinate));
            let is_kept = after.get(&coordinate).is_some_and(|it| it.source == declaration.source);
            if has_data && !is_kept && !self.0.iter().any(|it| it.waypoint().is_ok_and(|text| is_kept_by(&text))) {
                output::print_info(&format!(
                    "Warning: the @rename from {source} to {coordinate} is gone, and a database that still has {source} \
                     needs it. If there is one, undo this edit, run `{} schema migration NAME`, delete its {CODE}, and \
                     make the edit again.",
                    project::command()
                ));
            }
        }
    }
}

impl Migration {
    /// The migration whose folder is `path`.
    pub fn new(name: String, path: PathBuf) -> Migration {
        Migration { name, path }
    }

    /// Checks its schema and the operations of its code, and writes its types.
    ///
    /// # Errors
    /// When a file is unreadable or invalid.
    pub fn check(&self) -> Result<(), CliError> {
        let text = self.waypoint()?;
        let catalog = sdl::declare_stored(&text).map_err(|errors| self.invalid(&text, None, &errors))?;
        let Some(code) = self.code() else { return Ok(()) };
        let module = ModuleFile::read_for_operations(&code)?;
        self.check_imports(&module, &code)?;

        let types = api::migration_typescript(&catalog, Some(&module.module().text));
        let types = types.map_err(|errors| self.invalid(&text, Some(&module), &errors))?;
        let path = self.path.join(TYPES);
        let is_due = code.ends_with(CODE)
            && fs::read_to_string(&path).ok().map(|old| old.replace("\r\n", "\n")).as_ref() != Some(&types);
        // The checkout may be read-only.
        if is_due && let Err(error) = fs::write(&path, types) {
            output::print_info(&format!("Warning: {}", CliError::file("write", &path, &error).message));
        }
        Ok(())
    }

    fn waypoint(&self) -> Result<String, CliError> {
        read(&self.path.join(project::SCHEMA))
    }

    fn code(&self) -> Option<PathBuf> {
        [CODE, JAVASCRIPT_CODE]
            .into_iter()
            .map(|name| self.path.join(name))
            .find(|path| path.symlink_metadata().is_ok())
    }

    /// It covers only the code, and nothing that an editor or git changes by itself.
    fn digest(&self) -> Result<String, CliError> {
        let text = self.code().map(|path| read(&path)).transpose()?.unwrap_or_default();
        Ok(hex(&Sha256::digest(text.trim_start_matches('\u{feff}').replace("\r\n", "\n"))))
    }

    fn bundle(&self) -> Result<Option<ModuleFile>, CliError> {
        let Some(code) = self.code() else { return Ok(None) };
        let module = ModuleFile::read(&code)?;
        self.check_imports(&module, &code)?;
        Ok(Some(module))
    }

    /// A file of the app goes on changing, and would change what the migration does to a database that is behind.
    fn check_imports(&self, module: &ModuleFile, code: &Path) -> Result<(), CliError> {
        let is_package = |path: &Path| path.components().any(|part| part.as_os_str() == "node_modules");
        let is_own = |path: &Path| path.canonicalize().ok() == code.canonicalize().ok();
        let is_setting = |path: &Path| path.ends_with("tsconfig.json") || path.ends_with("package.json");
        let mut inputs = module.inputs().iter();
        let Some(other) = inputs.find(|path| !is_package(path) && !is_own(path) && !is_setting(path)) else {
            return Ok(());
        };
        let message = format!(
            "The migration {} imports {}, which can change after it has run. Copy that code into {}. A migration can \
             import only packages.",
            self.name,
            other.display(),
            code.display()
        );
        Err(CliError::new(Exit::Refused, message))
    }

    fn invalid(&self, text: &str, module: Option<&ModuleFile>, errors: &[SchemaError]) -> CliError {
        let schema = Source { file: &self.path.join(project::SCHEMA).display().to_string(), text };
        CliError::new(
            Exit::Refused,
            render_errors(schema, module, &Vec::from_iter(errors.iter().map(Diagnostic::from))),
        )
    }
}

/// Where `vivarium dev` keeps its data as it was before a migration.
pub fn data_before(name: &str) -> PathBuf {
    project::path(project::STATE).join(format!("before-{name}"))
}

fn read(path: &Path) -> Result<String, CliError> {
    fs::read_to_string(path).map_err(|error| CliError::file("read", path, &error))
}
