//! Import metadata: which source row each record came from, and which records still lack relations.
//!
//! Sources are kept for records that neither an id nor a unique key identifies, so that none is written twice, even
//! days later.

use crate::{TransactionError, meta};
use sha2::{Digest, Sha256};
use std::path::PathBuf;
use vivarium_consensus::Transaction;
use vivarium_storage::cipher::Blinder;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, Error, Key, MetaKind};

/// Bytes kept of a source key's hash: the chance of a collision among a billion keys is one in 10^20.
const HASH_BYTES: usize = 16;

/// Makes the keys `[8][database][collection][hash]`, under which the record that was created from a source is kept.
pub struct SourceKeys {
    database: DatabaseId,
    collection: CollectionId,
    /// Set once the collection was sealed: a plain hash would confirm a guess at a row.
    blinder: Option<Blinder>,
}

impl SourceKeys {
    /// Takes the blinder from the keyring that the transaction sees.
    pub fn new(
        transaction: &Transaction,
        database: DatabaseId,
        collection: CollectionId,
    ) -> Result<SourceKeys, TransactionError> {
        let blinder = transaction.keyring(database)?.unwrap_or_default().collection_blinder(collection)?;
        Ok(SourceKeys { database, collection, blinder: blinder.filter(|_| !mutant("import-sources-are-not-keyed")) })
    }

    /// The key to write.
    pub fn key(&self, source: &str) -> Key {
        self.all(source).swap_remove(0)
    }

    /// The keys to read: that one, and the one from before the collection was sealed.
    pub(super) fn all(&self, source: &str) -> Vec<Key> {
        let plain = *Sha256::digest(source).first_chunk::<HASH_BYTES>().expect("SHA-256 has 32 bytes");
        let hashes = self.blinder.iter().map(|blinder| blinder.digest(&plain)).chain([plain]);
        hashes
            .map(|hash| {
                meta::key(
                    MetaKind::ImportSource,
                    self.database,
                    &[&self.collection.0.to_be_bytes()[..], &hash].concat(),
                )
            })
            .collect()
    }
}

/// `[9][database][collection][document]`: an import has created the record without some of its relations. An empty cell, until
/// they are written.
pub(super) fn begun_key(database: DatabaseId, collection: CollectionId, id: DocumentId) -> Key {
    meta::key(MetaKind::UnfinishedImport, database, &[&collection.0.to_be_bytes()[..], &id.0].concat())
}

/// The record id stored in a cell.
pub(super) fn record(value: &[u8]) -> Result<DocumentId, TransactionError> {
    let id = value.try_into().map(DocumentId).map_err(|_| {
        let detail = format!("expected 16 bytes, found {}", value.len());
        Error::Corrupt { what: "source of a record", path: PathBuf::new(), detail }
    })?;
    Ok(id)
}
