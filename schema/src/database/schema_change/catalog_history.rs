//! The catalogs that were served before today's, kept as long as any record of their time can be read.
//!
//! `[18][database][version]` holds the catalog that was served from that version up to the version of the cell itself. Older
//! releases write no such cell, which leaves a gap that readers detect.

use crate::Catalog;
use crate::meta;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::engine::{Scan, catalog_key};
use vivarium_storage::key::successor;
use vivarium_storage::{Cell, DatabaseId, Key, KeyRange, MetaKind, Space, Version};

/// Maximum obsolete catalogs that one schema change deletes. Each change adds one.
const PRUNED_MAX: usize = 16;

/// A catalog that was replaced.
pub(crate) struct Archived {
    pub(crate) served: Range<Version>,
    cell: Cell,
}

/// A migration of records that a transaction made together with its change of the catalog. Its catalogs have only the
/// collections that it migrated.
#[derive(Serialize, Deserialize)]
pub(crate) struct CommittedMigration {
    pub(in crate::database) previous: Catalog,
    /// With its conversions.
    pub(crate) target: Catalog,
}

impl Archived {
    /// The catalog that was served at `version`, unless it is today's or was not kept.
    pub(crate) async fn at(
        transaction: &mut Transaction,
        database: DatabaseId,
        version: Version,
    ) -> Result<Option<Archived>> {
        let range = KeyRange { end: successor(&key(database, version)), ..all(database) };
        let row = transaction.scan_rows(Space::Meta, &Scan { range, reverse: true, limit: 1 }).await?.pop();
        Ok(row.and_then(|(key, cell)| {
            let served = Version(u64::from_be_bytes(*key.last_chunk()?))..cell.version;
            served.contains(&version).then_some(Archived { served, cell })
        }))
    }

    pub(crate) fn catalog(&self) -> Result<Catalog> {
        meta::decode(&self.cell.value)
    }

    /// The migrations of the commit that replaced the catalog, in their order.
    pub(crate) fn migrations(&self) -> Result<Vec<CommittedMigration>> {
        #[derive(Deserialize)]
        struct Members {
            #[serde(default)]
            migrations: Vec<CommittedMigration>,
        }
        Ok(meta::decode::<Members>(&self.cell.value)?.migrations)
    }
}

/// Archives the catalog that the transaction is about to replace, and deletes obsolete ones.
pub(super) async fn archive(transaction: &mut Transaction, database: DatabaseId) -> Result<()> {
    let oldest = transaction.oldest_database_version(database);
    let scan = Scan { range: all(database), reverse: false, limit: PRUNED_MAX };
    for (key, cell) in transaction.scan_rows(Space::Meta, &scan).await? {
        if cell.version <= oldest {
            transaction.delete(Space::Meta, Key::from(&*key));
        }
    }
    match transaction.get_stored(Space::Meta, &[catalog_key(database)]).await?.pop().flatten() {
        Some(served) => transaction.put(Space::Meta, key(database, served.version), served.value.to_vec()),
        None => meta::put(transaction, key(database, Version(0)), &Catalog::default()),
    }
    Ok(())
}

/// Adds the transaction's migrations to the catalog that it has just archived, which was `served` from that version.
pub(super) fn add_migrations(
    transaction: &mut Transaction,
    database: DatabaseId,
    (served, catalog): (Version, &Catalog),
    migrations: Vec<&CommittedMigration>,
) {
    #[derive(Serialize)]
    struct Members<'a> {
        #[serde(flatten)]
        catalog: &'a Catalog,
        migrations: Vec<&'a CommittedMigration>,
    }
    meta::put(transaction, key(database, served), &Members { catalog, migrations });
}

fn key(database: DatabaseId, from: Version) -> Key {
    meta::key(MetaKind::CatalogHistory, database, &from.0.to_be_bytes())
}

fn all(database: DatabaseId) -> KeyRange {
    KeyRange::prefix(&meta::key(MetaKind::CatalogHistory, database, &[]))
}
