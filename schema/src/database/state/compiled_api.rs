//! One generated API, compiled, and the documents that were prepared against it.

use super::plan_cache::{DocumentKeyRef, PlanCache};
#[cfg(not(madsim))]
use crate::api::compile;
use crate::api::federation;
use crate::database::Database;
use crate::database::metered::metered;
use crate::plan::Limits;
use crate::plan::document::PreparedDocument;
use crate::{ApiError, Catalog, api};
use apollo_compiler::collections::HashMap;
use apollo_compiler::schema::Implementers;
use apollo_compiler::validation::Valid;
use apollo_compiler::{Name, Schema};
use std::sync::{Arc, OnceLock};
use vivarium_storage::meter::{self, Meter};

/// The API of admins, or of one set of roles.
pub(crate) struct CompiledApi {
    /// The catalog that it is generated from.
    pub(crate) catalog: Arc<Catalog>,
    /// Generated on first use: SQL needs only the catalog.
    generated: OnceLock<Generated>,
    /// The schema with the federation fields; compiled on a gateway's first request.
    subgraph: OnceLock<Valid<Schema>>,
    /// Made for the first document.
    plans: OnceLock<Arc<PlanCache>>,
}

/// The GraphQL schema of a catalog.
pub(crate) struct Generated {
    pub(in crate::database) sdl: Arc<str>,
    pub(crate) schema: Valid<Schema>,
    pub(in crate::database) implementers: HashMap<Name, Implementers>,
}

impl CompiledApi {
    pub(in crate::database) fn new(catalog: Arc<Catalog>) -> CompiledApi {
        CompiledApi { catalog, generated: OnceLock::new(), subgraph: OnceLock::new(), plans: OnceLock::new() }
    }

    pub(crate) fn generated(&self) -> &Generated {
        self.generated.get_or_init(|| {
            let sdl = api::generate(&self.catalog);
            let schema = compile(&sdl);
            Generated { sdl: sdl.into(), implementers: schema.implementers_map(), schema }
        })
    }

    pub(in crate::database) fn plan_count(&self) -> usize {
        self.plans.get().map_or(0, |plans| plans.count())
    }

    /// The parsed and validated document, and whether it came from the cache.
    ///
    /// # Errors
    /// Those of [`PreparedDocument::new`] and of the meter; they are not cached.
    pub(crate) fn prepare(
        &self,
        database: &Database,
        limits: &Limits,
        query: &str,
        operation: Option<&str>,
    ) -> Result<(Arc<PreparedDocument>, bool), Vec<ApiError>> {
        let memory = &database.inner.shared.plans;
        let plans = self.plans.get_or_init(|| memory.new_cache(limits));
        let key = DocumentKeyRef { query, operation };
        if let Some(prepared) = plans.get(key) {
            return Ok((prepared, true));
        }

        let schema = if federation::may_be_selected(query) {
            self.subgraph
                .get_or_init(|| api::compile(&federation::executable_sdl(&self.catalog, &self.generated().sdl)))
        } else {
            &self.generated().schema
        };
        let (prepared, bytes) = metered(&mut Meter::default(), || {
            let (prepared, bytes) = meter::weigh(|| PreparedDocument::new(schema, limits, query, operation));
            Ok((prepared?, bytes))
        })?;
        Ok((plans.offer(memory, key, prepared, bytes), false))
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
