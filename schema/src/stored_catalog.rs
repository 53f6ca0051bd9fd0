//! Reads a stored catalog: a whole one, or a delta with the archived cells that it follows.
//!
//! Invariant: a snapshot that has a delta has its whole chain.

use crate::catalog::{CatalogDelta, DeltaLink};
use crate::{Catalog, meta, sdl};
use serde::de::DeserializeOwned;
use std::path::PathBuf;
use vivarium_consensus::{Error, Result, Transaction};
use vivarium_storage::{Cell, DatabaseId, Key, MetaKind, Version};

/// The cells of one catalog.
pub(crate) struct StoredCatalog {
    whole: Cell,
    /// Newest first.
    deltas: Vec<Cell>,
}

impl StoredCatalog {
    /// Completes the cell of a served or an archived catalog. The others never change, and join no read set.
    pub(crate) fn of(transaction: &Transaction, database: DatabaseId, cell: Cell) -> Result<StoredCatalog> {
        let (mut stored, mut later) = (StoredCatalog { whole: cell, deltas: Vec::new() }, Version::UNCOMMITTED);
        while let Some(DeltaLink { after, .. }) = DeltaLink::of(&stored.whole.value) {
            let earlier = transaction.peek(&archive_key(database, after))?.filter(|_| after < later);
            let earlier = earlier.ok_or_else(|| corrupt(format!("the catalog of version {after} is missing")))?;
            stored.deltas.push(std::mem::replace(&mut stored.whole, earlier));
            later = after;
        }
        Ok(stored)
    }

    /// The JSON of its own cell.
    pub(crate) fn json(&self) -> &[u8] {
        &self.deltas.first().unwrap_or(&self.whole).value
    }

    /// A whole one is as it was stored, perhaps without [its names](sdl::with_sql_names).
    pub(crate) fn decode(&self) -> Result<Catalog> {
        let whole = decode(&self.whole.value)?;
        // The first delta was made of the catalog that was served.
        let base = if self.deltas.is_empty() { whole } else { sdl::with_sql_names(whole) };
        self.deltas.iter().rev().try_fold(base, |catalog, delta| apply_delta(&delta.value, catalog))
    }
}

/// The catalog that a database serves while it has this cell under its catalog key.
pub(crate) fn read_catalog(transaction: &Transaction, database: DatabaseId, cell: Cell) -> Result<Catalog> {
    StoredCatalog::of(transaction, database, cell)?.decode().map(sdl::with_sql_names)
}

/// The catalog of a stored delta, given its predecessor.
pub(crate) fn apply_delta(stored: &[u8], previous: Catalog) -> Result<Catalog> {
    let next = decode::<CatalogDelta>(stored)?.apply(previous);
    next.ok_or_else(|| corrupt("a delta does not fit its predecessor".to_owned()))
}

/// `[18][database][version]`: the catalog that was served from that version on, once it is replaced.
pub(crate) fn archive_key(database: DatabaseId, from: Version) -> Key {
    meta::key(MetaKind::CatalogHistory, database, &from.0.to_be_bytes())
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    serde_json::from_slice(bytes).map_err(|error| corrupt(error.to_string()))
}

fn corrupt(detail: String) -> Error {
    vivarium_storage::Error::Corrupt { what: "catalog", path: PathBuf::new(), detail }.into()
}
