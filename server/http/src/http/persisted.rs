//! Automatic persisted queries: a node caches documents by their SHA-256, so that clients can omit them.
//!
//! Invariant: a document is stored only under its own hash, so no caller can change what another one runs.

use super::response::HttpError;
use crate::auth::Caller;
use poem::http::StatusCode;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use vivarium_schema::Code;

/// Thousands of documents of the usual size. A client sends an evicted one again.
const BYTES_MAX: u64 = 16 << 20;
const DOCUMENTS_EXPECTED: usize = 4_096;
/// A larger document is run, but not cached.
const DOCUMENT_BYTES_MAX: usize = 64 << 10;
/// The overhead of an entry beyond its text.
const ENTRY_BYTES: u64 = 128;

/// The documents of this node.
pub struct PersistedQueries(Cache<[u8; 32], Arc<str>, DocumentSize>);

#[derive(Clone)]
struct DocumentSize;

impl Weighter<[u8; 32], Arc<str>> for DocumentSize {
    fn weight(&self, _: &[u8; 32], document: &Arc<str>) -> u64 {
        ENTRY_BYTES + document.len() as u64
    }
}

impl Default for PersistedQueries {
    fn default() -> PersistedQueries {
        PersistedQueries(Cache::with_weighter(DOCUMENTS_EXPECTED, BYTES_MAX, DocumentSize))
    }
}

impl PersistedQueries {
    /// The memory of the documents.
    pub fn bytes(&self) -> usize {
        self.0.weight() as usize
    }

    /// The document with this hash. `sent` is empty if the client omitted it.
    ///
    /// # Errors
    /// `PERSISTED_QUERY_NOT_FOUND`; 400 if the hash is not that of `sent`.
    pub fn resolve(&self, caller: &Caller, hash: &str, sent: String) -> Result<String, HttpError> {
        let key = key(caller, hash);
        if sent.is_empty() {
            // Apollo's clients look for exactly this message, and then send the document.
            let unknown = || HttpError::new(StatusCode::OK, Code::PersistedQueryNotFound, "PersistedQueryNotFound");
            return self.0.get(&key).map(|document| document.as_ref().to_owned()).ok_or_else(unknown);
        }
        if vivarium_storage::hex(&Sha256::digest(&sent)) != hash {
            return Err(HttpError::bad_request(
                "sha256Hash is not the SHA-256 of the query, in lowercase hexadecimal.",
            ));
        }
        if sent.len() <= DOCUMENT_BYTES_MAX {
            self.0.insert(key, sent.as_str().into());
        }
        Ok(sent)
    }
}

/// Scoped to the database and the credential's roles: a hit would tell a stranger that others send a guessed document.
fn key(caller: &Caller, hash: &str) -> [u8; 32] {
    let mut digest = Sha256::new();
    for part in [hash, &caller.database_name].into_iter().chain(caller.principal.roles.iter().map(String::as_str)) {
        digest.update((part.len() as u64).to_be_bytes());
        digest.update(part);
    }
    digest.finalize().into()
}
