//! `vivarium schema migration`: creates the folder of a data migration, for the edit that `schema.graphql` has.

use super::server_args::ServerArgs;
use crate::migration_folder::{self, CODE, Migration, MigrationFolder};
use crate::module_file::render_errors;
use crate::terminal::diagnostic::{Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use crate::{project, schema_sync};
use clap::Args;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use vivarium_schema::catalog::split_migration_name;
use vivarium_schema::sdl::waypoint::{self, Widening};
use vivarium_schema::sdl::{self, SchemaError};

const WAYPOINT_HEADER: &str = "# The schema that this migration runs against, with old and new fields side by side.\n\
                               # Add any field or @unique key that only the migration needs.\n\n";

#[derive(Args)]
pub struct NewMigration {
    #[command(flatten)]
    server: ServerArgs,
    /// A name of letters, digits, - and _, such as "schedules"
    name: String,
}

impl NewMigration {
    /// Creates the migration in the project of the working directory.
    ///
    /// # Errors
    /// When the name is invalid or taken, a schema is invalid, or a file cannot be written.
    pub fn run(self) -> Result<(), CliError> {
        let path = project::path(project::SCHEMA);
        let head = super::schema::read(&path)?;
        let refused = |errors: Vec<SchemaError>| {
            let schema = Source { file: &path.display().to_string(), text: &head };
            let diagnostics = Vec::from_iter(errors.iter().map(Diagnostic::from));
            CliError::new(Exit::Refused, render_errors(schema, None, &diagnostics))
        };
        let wanted = sdl::declare(&head, None).map_err(refused)?;
        let name = self.next_name(&path, &head)?;
        let applied = sdl::declare_stored(&self.applied(&head)?).map_err(refused)?;
        let text = waypoint::widened(&applied, &wanted, Widening::Waypoint).and_then(|it| waypoint::without_logic(&it));
        let text = text.map_err(refused)?;
        let next_head = waypoint::with_migrated(&head, Some(&name)).map_err(refused)?;

        let folder = project::path(migration_folder::FOLDER).join(&name);
        fs::create_dir_all(&folder).map_err(|error| CliError::file("write", &folder, &error))?;
        let example = applied.collections.first().map_or("Todo", |collection| &collection.name);
        write(&folder.join(CODE), &template(example))?;
        write(&folder.join(project::SCHEMA), &format!("{WAYPOINT_HEADER}{text}"))?;
        write(
            &path,
            &if head.contains("\r\n") { next_head.replace("\r\n", "\n").replace('\n', "\r\n") } else { next_head },
        )?;

        output::data(&format!(
            "{}/\n  schema.graphql   the applied schema, plus what your edit adds\n  migrate.ts       write this\n  \
             migrate.d.ts     generated from that schema\n{} now has: extend schema @migrated(to: \"{name}\")\n",
            folder.display(),
            path.display()
        ))?;
        Migration::new(name, folder).check()
    }

    fn next_name(&self, path: &Path, head: &str) -> Result<String, CliError> {
        let earlier = MigrationFolder::beside(path, head)?;
        earlier.check_names(head)?;
        let last = waypoint::migrated_to(head);
        let number = last.as_deref().and_then(split_migration_name).map_or(0, |(number, _)| number);
        let name = format!("{:04}-{}", number + 1, self.name);

        let is_namesake = |it: &Migration| split_migration_name(&it.name).is_some_and(|(_, it)| it == self.name);
        let problem = if split_migration_name(&name).is_none() {
            format!("{:?} cannot be the name of a migration. Use letters, digits, - and _.", self.name)
        } else if earlier.all().iter().any(is_namesake)
            || path.with_file_name(migration_folder::FOLDER).join(&name).join(CODE).exists()
        {
            format!("There is already a migration called {}. Choose another name.", self.name)
        } else {
            return Ok(name);
        };
        Err(CliError::new(Exit::Usage, problem))
    }

    /// The schema that `vivarium dev` has applied, or else that of the server.
    fn applied(&self, head: &str) -> Result<String, CliError> {
        let text = match fs::read_to_string(schema_sync::applied_copy()) {
            Ok(text) => text,
            Err(_) => {
                let schema: Value = self.server.client()?.admin_field("{ schema { sdl } }", &json!({}))?;
                schema["sdl"].as_str().unwrap_or_default().to_owned()
            }
        };
        if waypoint::is_intermediate(&text) || waypoint::migrated_to(&text) != waypoint::migrated_to(head) {
            let message = "The database is not at the last migration of this project. Run that one first: restart \
                           `vivarium dev`.";
            return Err(CliError::new(Exit::Refused, message));
        }
        Ok(text)
    }
}

/// It does not load as it is, so that no database records a migration that has not been written.
fn template(collection: &str) -> String {
    format!(
        "import type {{ Migrate }} from './migrate.d';\n\n\
         throw new Error('This migration is not written yet. Write it, and remove this line.');\n\n\
         // Name each export after a collection. It gets one record at a time, and may get a migrated one again.\n\
         export const {collection}: Migrate['{collection}'] = async (record, tx) => {{\n  \
         // await tx.admin(`mutation ($id: ID!) {{ ... }}`, {{ id: record.id }});\n}};\n"
    )
}

fn write(path: &Path, text: &str) -> Result<(), CliError> {
    fs::write(path, text).map_err(|error| CliError::file("write", path, &error))
}
