//! Encodes a series of catalogs that differ little. It copies the JSON of the collections that have not changed.
//!
//! Invariant: the JSON of a catalog is what `serde_json` makes of it.

use super::{Catalog, Collection, Collections};
use serde::Serialize;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_storage::runtime::mutant;

/// No string has this text, since its quotes would be escaped.
const COLLECTIONS_START: &str = ",\"collections\":[";
/// The estimated memory of an [`EncodedCatalog`], for each byte of its JSON.
const BYTES_PER_JSON_BYTE: usize = 3;
/// More than the JSON of most collections.
const GROWTH_BYTES: usize = 16 << 10;

/// Keeps the last catalog that it or one of its copies has encoded.
#[derive(Clone, Default)]
pub struct CatalogEncoder(Arc<Mutex<Option<Arc<EncodedCatalog>>>>);

/// A catalog and its stored form.
pub struct EncodedCatalog {
    catalog: Arc<Catalog>,
    json: Vec<u8>,
    /// Where the JSON has each collection.
    places: Vec<Range<usize>>,
}

impl CatalogEncoder {
    /// Encodes a catalog.
    pub fn encode(&self, catalog: &Arc<Catalog>) -> Arc<EncodedCatalog> {
        let mut last = self.last();
        let encoded = Arc::new(EncodedCatalog::new(catalog, last.as_deref()));
        *last = Some(encoded.clone());
        encoded
    }

    /// The estimated memory of what it keeps.
    pub fn memory_bytes(&self) -> usize {
        self.last().as_ref().map_or(0, |last| last.json.len() * BYTES_PER_JSON_BYTE)
    }

    fn last(&self) -> MutexGuard<'_, Option<Arc<EncodedCatalog>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl EncodedCatalog {
    /// The stored form.
    pub fn json(&self) -> &[u8] {
        &self.json
    }

    /// What `json` decodes to, if it is this one's. A sealed catalog is left to the decoder, which drops its keys.
    pub fn decoded(&self, json: &[u8]) -> Option<Arc<Catalog>> {
        let is_same = self.json == json;
        (is_same && !self.catalog.is_sealed()).then(|| self.catalog.clone())
    }

    fn new(catalog: &Arc<Catalog>, earlier: Option<&EncodedCatalog>) -> EncodedCatalog {
        let rest = to_json(&Catalog { sdl: catalog.sdl.clone(), ..without_tables(catalog) });
        let (before, after) = rest.split_once(COLLECTIONS_START).expect("a catalog has its collections");
        let mut json = Vec::with_capacity(earlier.map_or(rest.len(), |earlier| earlier.json.len()) + GROWTH_BYTES);
        json.extend_from_slice(before.as_bytes());
        json.extend_from_slice(COLLECTIONS_START.as_bytes());
        let mut places = Vec::with_capacity(catalog.collections.len());
        for collection in &catalog.collections {
            if !places.is_empty() {
                json.push(b',');
            }
            let start = json.len();
            match earlier.and_then(|earlier| earlier.json_of(collection)) {
                Some(known) => json.extend_from_slice(known),
                None => json.extend_from_slice(to_json(collection).as_bytes()),
            }
            places.push(start..json.len());
        }
        json.extend_from_slice(after.as_bytes());
        EncodedCatalog { catalog: catalog.clone(), json, places }
    }

    /// The JSON of a collection, if it has an equal one.
    fn json_of(&self, collection: &Collection) -> Option<&[u8]> {
        let at = self.catalog.collections.binary_search_by_key(&collection.id, |each| each.id).ok()?;
        let known = &self.catalog.collections[at];
        let is_equal =
            std::ptr::eq(known, collection) || known == collection || mutant("changed-collection-keeps-its-json");
        is_equal.then(|| &self.json[self.places[at].clone()])
    }
}

/// A catalog without its text and its collections.
pub(super) fn without_tables(catalog: &Catalog) -> Catalog {
    Catalog {
        sdl: String::new(),
        collections: Collections::default(),
        embedded: catalog.embedded.clone(),
        enums: catalog.enums.clone(),
        abstract_types: catalog.abstract_types.clone(),
        buckets: catalog.buckets.clone(),
        logic: catalog.logic.clone(),
        sql_schemas: catalog.sql_schemas.clone(),
        unowned_sequences: catalog.unowned_sequences.clone(),
        upload_type: catalog.upload_type.clone(),
        conversions: catalog.conversions.clone(),
        pending: catalog.pending.clone(),
        migrations: catalog.migrations.clone(),
        ..*catalog
    }
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("catalogs have no maps with keys that JSON cannot have")
}
