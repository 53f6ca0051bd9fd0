//! The data migrations that come with a schema.

use super::context::database_of;
use super::error::unexpected;
use super::module::ModuleInput;
use async_graphql::{Context, InputObject, Object, Result};
use vivarium_schema::database::MigrationSource;

/// One directory of a project's data migrations.
#[derive(InputObject)]
pub struct MigrationInput {
    /// The directory: "0001-schedules".
    name: String,
    /// A digest of its code, by which a later edit is noticed.
    digest: String,
    /// Its schema. Only a pending migration needs it.
    sdl: Option<String>,
    /// Its code, if it is pending and has any.
    module: Option<ModuleInput>,
}

#[derive(Default)]
pub struct MigrationQuery;

#[Object]
impl MigrationQuery {
    /// Those of the migrations that this database has yet to run.
    async fn pending_migrations(&self, context: &Context<'_>, names: Vec<String>) -> Result<Vec<String>> {
        database_of(context)?.pending_migrations(names).await.map_err(|error| unexpected(&error))
    }
}

impl MigrationInput {
    /// The migration, if the caller may have this node run its code.
    pub fn admit(self, context: &Context<'_>) -> Result<MigrationSource> {
        let module = self.module.map(|module| module.admit(context)).transpose()?;
        Ok(MigrationSource { name: self.name, digest: self.digest, sdl: self.sdl, module })
    }
}
