//! The catalogs that were served before today's, kept as long as any record of their time can be read.
//!
//! `[18][database][version]` holds the catalog that was served from that version up to the version of the cell itself. Older
//! releases write no such cell, which leaves a gap that readers detect.

use crate::Catalog;
use crate::catalog::DeltaLink;
use crate::meta;
use crate::stored_catalog::{StoredCatalog, archive_key as key};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use vivarium_consensus::{Error, Result, Transaction};
use vivarium_storage::engine::{Scan, catalog_key};
use vivarium_storage::{Cell, DatabaseId, Key, KeyRange, MetaKind, Space, Version};

/// Maximum obsolete catalogs that one schema change deletes. Each change adds one.
const PRUNED_MAX: usize = 16;

/// A catalog that was replaced.
pub(crate) struct Archived {
    pub(crate) served: Range<Version>,
    stored: StoredCatalog,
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
        let found = last_from(transaction, database, version).await?;
        let Some((from, cell)) = found.filter(|(_, cell)| version < cell.version) else { return Ok(None) };
        Ok(Some(Archived { served: from..cell.version, stored: StoredCatalog::of(transaction, database, cell)? }))
    }

    pub(crate) fn catalog(&self) -> Result<Catalog> {
        self.stored.decode()
    }

    /// The migrations of the commit that replaced the catalog, in their order.
    pub(crate) fn migrations(&self) -> Result<Vec<CommittedMigration>> {
        #[derive(Deserialize)]
        struct Members {
            #[serde(default)]
            migrations: Vec<CommittedMigration>,
        }
        Ok(meta::decode::<Members>(self.stored.json())?.migrations)
    }
}

/// Archives the catalog that the transaction is about to replace, and deletes obsolete ones.
pub(super) async fn archive(transaction: &mut Transaction, database: DatabaseId) -> Result<()> {
    let Some(served) = transaction.get_stored(Space::Meta, &[catalog_key(database)]).await?.pop().flatten() else {
        meta::put(transaction, key(database, Version(0)), &Catalog::default());
        return Ok(());
    };
    prune(transaction, database, &served).await?;
    transaction.put(Space::Meta, key(database, served.version), served.value.to_vec());
    Ok(())
}

/// Adds the transaction's migrations to the catalog that it has just archived, which was `served` from that version.
/// `Conflict` if it has archived another.
pub(super) fn add_migrations(
    transaction: &mut Transaction,
    database: DatabaseId,
    served: Version,
    migrations: &[&CommittedMigration],
) -> Result<()> {
    let archived = transaction.peek(&key(database, served))?;
    let archived = archived.filter(|cell| cell.version == Version::UNCOMMITTED).ok_or(Error::Conflict)?;
    let members = &archived.value[..archived.value.len().saturating_sub(1)];
    let migrations = serde_json::to_vec(migrations).expect("catalogs have a JSON form");
    let json = [members, &b",\"migrations\":"[..], &migrations[..], &b"}"[..]].concat();
    transaction.put(Space::Meta, key(database, served), json);
    Ok(())
}

/// Deletes catalogs that the oldest readable one does not need. The newest go first, so those that stay can be read.
async fn prune(transaction: &mut Transaction, database: DatabaseId, served: &Cell) -> Result<()> {
    let oldest = transaction.oldest_database_version(database);
    let needed = if served.version <= oldest {
        Some((served.version, served.clone()))
    } else {
        last_from(transaction, database, oldest).await?
    };
    let Some((from, cell)) = needed else { return Ok(()) };
    let link = DeltaLink::of(&cell.value);
    let range = KeyRange { end: key(database, link.map_or(from, |link| link.base)), ..all(database) };
    for (key, _) in transaction.scan_rows(Space::Meta, &Scan { range, reverse: true, limit: PRUNED_MAX }).await? {
        transaction.delete(Space::Meta, Key::from(&*key));
    }
    Ok(())
}

/// The last archived catalog that was served from `version` or earlier, with its first version.
async fn last_from(
    transaction: &mut Transaction,
    database: DatabaseId,
    version: Version,
) -> Result<Option<(Version, Cell)>> {
    let range = KeyRange::inclusive(all(database).start, &key(database, version));
    let row = transaction.scan_rows(Space::Meta, &Scan { range, reverse: true, limit: 1 }).await?.pop();
    Ok(row.and_then(|(key, cell)| Some((Version(u64::from_be_bytes(*key.last_chunk()?)), cell))))
}

fn all(database: DatabaseId) -> KeyRange {
    KeyRange::prefix(&meta::key(MetaKind::CatalogHistory, database, &[]))
}
