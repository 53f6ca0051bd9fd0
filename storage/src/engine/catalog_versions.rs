//! The versions of all catalogs and markers, which each snapshot has in memory.

use super::cell::Cell;
use super::fjall::{Table, Tables, View};
use super::shared_map::SharedMap;
use super::{CATALOG, Snapshot, catalog_database};
use crate::{DatabaseId, Result, Version};

#[derive(Clone, Default)]
pub(super) struct CatalogVersions {
    each: SharedMap<DatabaseId, Version>,
    newest: Version,
}

impl CatalogVersions {
    pub fn load(tables: &Tables, view: &View) -> Result<CatalogVersions> {
        let mut catalogs = CatalogVersions::default();
        for row in tables.range(view, Table::Meta, &[CATALOG], &[CATALOG + 1]) {
            let (key, row) = row?;
            if let Some(database) = catalog_database(&key) {
                catalogs.set(database, Cell::decode(&row)?.version);
            }
        }
        Ok(catalogs)
    }

    pub fn set(&mut self, database: DatabaseId, version: Version) {
        self.each.update(database, |known| *known = version);
        self.newest = self.newest.max(version);
    }
}

impl Snapshot {
    /// The commit that last changed the catalog of `database` (cell [`super::catalog_key`]), as of this snapshot.
    pub fn catalog_version(&self, database: DatabaseId) -> Version {
        self.catalogs.each.get(&database).copied().unwrap_or_default()
    }

    /// The greatest [`Snapshot::catalog_version`].
    pub fn newest_catalog_version(&self) -> Version {
        self.catalogs.newest
    }
}
