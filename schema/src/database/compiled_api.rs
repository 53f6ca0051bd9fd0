//! One generated API, compiled, and the documents that were prepared against it.

#[cfg(not(madsim))]
use crate::api::compile;
use crate::api::federation;
use crate::cache::{BoundedCache, bounded_cache};
use crate::plan::Limits;
use crate::plan::document::PreparedDocument;
use crate::{ApiError, Catalog, api};
use apollo_compiler::collections::HashMap;
use apollo_compiler::schema::Implementers;
use apollo_compiler::validation::Valid;
use apollo_compiler::{Name, Schema};
use quick_cache::{Equivalent, Weighter};
use std::sync::{Arc, OnceLock};

/// Bytes of a document that count as one prepared plan.
const DOCUMENT_BYTES: usize = 4 << 10;

/// The API of admins, or of one set of roles.
pub(crate) struct CompiledApi {
    /// The catalog that it is generated from.
    pub(crate) catalog: Arc<Catalog>,
    /// Generated on first use: SQL needs only the catalog.
    generated: OnceLock<Generated>,
    /// The schema with the federation fields; compiled on a gateway's first request.
    subgraph: OnceLock<Valid<Schema>>,
    prepared: BoundedCache<DocumentKey, Arc<PreparedDocument>, PlanWeighter>,
}

/// The GraphQL schema of a catalog.
pub(super) struct Generated {
    pub(super) sdl: Arc<str>,
    pub(super) schema: Valid<Schema>,
    pub(super) implementers: HashMap<Name, Implementers>,
}

#[derive(PartialEq, Eq, Hash)]
struct DocumentKey {
    query: Box<str>,
    operation: Option<Box<str>>,
}

/// A [`DocumentKey`] that is borrowed from a request.
#[derive(Hash)]
struct DocumentKeyRef<'a> {
    query: &'a str,
    operation: Option<&'a str>,
}

impl Equivalent<DocumentKey> for DocumentKeyRef<'_> {
    fn equivalent(&self, key: &DocumentKey) -> bool {
        *self.query == *key.query && self.operation == key.operation.as_deref()
    }
}

#[derive(Clone)]
struct PlanWeighter;

impl Weighter<DocumentKey, Arc<PreparedDocument>> for PlanWeighter {
    fn weight(&self, key: &DocumentKey, _: &Arc<PreparedDocument>) -> u64 {
        1 + (key.query.len() / DOCUMENT_BYTES) as u64
    }
}

impl CompiledApi {
    pub(super) fn new(catalog: Arc<Catalog>, limits: &Limits) -> CompiledApi {
        CompiledApi {
            catalog,
            generated: OnceLock::new(),
            subgraph: OnceLock::new(),
            prepared: bounded_cache(limits.plans_max, PlanWeighter),
        }
    }

    pub(super) fn generated(&self) -> &Generated {
        self.generated.get_or_init(|| {
            let sdl = api::generate(&self.catalog);
            let schema = compile(&sdl);
            Generated { sdl: sdl.into(), implementers: schema.implementers_map(), schema }
        })
    }

    pub(super) fn plan_count(&self) -> usize {
        self.prepared.len()
    }

    /// The parsed and validated document, and whether it came from the cache.
    ///
    /// # Errors
    /// Those of [`PreparedDocument::new`]; they are not cached.
    pub(super) fn prepare(
        &self,
        limits: &Limits,
        query: &str,
        operation: Option<&str>,
    ) -> Result<(Arc<PreparedDocument>, bool), Vec<ApiError>> {
        if let Some(prepared) = self.prepared.get(&DocumentKeyRef { query, operation }) {
            return Ok((prepared, true));
        }
        let schema = if federation::may_be_selected(query) {
            self.subgraph
                .get_or_init(|| api::compile(&federation::executable_sdl(&self.catalog, &self.generated().sdl)))
        } else {
            &self.generated().schema
        };
        let prepared = Arc::new(PreparedDocument::new(schema, limits, query, operation)?);
        let key = DocumentKey { query: query.into(), operation: operation.map(Into::into) };
        self.prepared.insert(key, prepared.clone());
        Ok((prepared, false))
    }
}

/// As [`api::compile`]. All nodes of a simulation and all their restarts share a process, and compile each API once.
#[cfg(madsim)]
fn compile(sdl: &str) -> Valid<Schema> {
    use std::collections::BTreeMap;
    use std::sync::{Mutex, PoisonError};
    /// More than the APIs that the nodes use at one time.
    const COMPILED_MAX: usize = 64;
    static COMPILED: Mutex<BTreeMap<String, Valid<Schema>>> = Mutex::new(BTreeMap::new());
    let mut compiled = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    if compiled.len() >= COMPILED_MAX {
        compiled.clear();
    }
    compiled.entry(sdl.to_owned()).or_insert_with(|| api::compile(sdl)).clone()
}
