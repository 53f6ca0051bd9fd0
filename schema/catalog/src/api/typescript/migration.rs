//! The declarations for the module of a data migration.

use crate::catalog::{Catalog, ChangeKind, Trigger};
use crate::sdl::SchemaError;

const TX: &str = "/** What a migration can do. It sends nothing, adds no job, and has no settings. */\n\
                  export type MigrationTx = Pick<Tx, \"admin\" | \"now\" | \"token\" | \"fail\">;\n";

/// The text of a `migrate.d.ts`, for the catalog of a waypoint.
///
/// # Errors
/// As [`super::typescript`].
pub fn migration_typescript(waypoint: &Catalog, module: Option<&str>) -> Result<String, Vec<SchemaError>> {
    // A migration gets records as a trigger does, and the types of those are declared only for triggers.
    let mut catalog = waypoint.for_migration(None);
    let mut exports = String::new();
    for collection in &waypoint.collections {
        let name = &collection.name;
        catalog.logic.triggers.push(Trigger {
            collection: collection.id,
            run: name.clone(),
            on: vec![ChangeKind::Updated],
        });
        exports += &format!("  {name}: (record: Schema.{name}, tx: MigrationTx) => unknown;\n");
    }

    let declarations = super::typescript(&catalog, module)?;
    Ok(format!(
        "{declarations}\n{TX}\n/** The exports that a migration may have. */\nexport interface Migrate {{\n{exports}}}\n"
    ))
}
