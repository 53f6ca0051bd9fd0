//! What one catalog version serves: an API for admins and for each set of roles, and the policies of recent callers.

use super::caller_cache::CallerCache;
use super::compiled_api::CompiledApi;
use super::implicit_reads::ImplicitReads;
use super::past_schemas::PastSchemas;
use crate::access::{Roles, role_catalog};
use crate::cache::{BoundedCache, bounded_cache};
use crate::plan::Limits;
use crate::view::VectorCache;
use crate::{Catalog, blind_keys};
use quick_cache::UnitWeighter;
use std::sync::{Arc, OnceLock};
use vivarium_storage::Version;

/// Only roles that appear in the schema count, so there are few distinct sets.
const ROLE_APIS_MAX: usize = 32;

/// Everything that is derived from one version of the catalog.
pub(crate) struct CompiledSchema {
    /// The commit that wrote the catalog; 0 before the first.
    pub(crate) version: Version,
    pub(crate) catalog: Arc<Catalog>,
    /// A blind index lacked its key, so the plans that are cached here may avoid it.
    pub(in crate::database) is_locked: bool,
    pub(in crate::database) admin_api: Arc<CompiledApi>,
    role_apis: BoundedCache<Roles, Arc<CompiledApi>, UnitWeighter>,
    pub(in crate::database) callers: CallerCache,
    pub(in crate::database) past: PastSchemas,
    /// Computed for the first live query.
    pub(in crate::database) implicit_reads: OnceLock<ImplicitReads>,
    /// Only for the catalog that the database serves, not for a past or an uncommitted one.
    pub(in crate::database) vectors: Option<VectorCache>,
    /// The schemas under which the active migrations run. Made for the first call.
    of_migrations: OnceLock<Vec<Arc<CompiledSchema>>>,
}

vivarium_storage::thread_safe! {
    CompiledSchema: version, catalog, is_locked, admin_api, role_apis, callers, past, implicit_reads, vectors,
    of_migrations,
}

impl CompiledSchema {
    pub(in crate::database) fn new(
        version: Version,
        catalog: impl Into<Arc<Catalog>>,
        limits: &Limits,
    ) -> CompiledSchema {
        let catalog: Arc<Catalog> = catalog.into();
        CompiledSchema {
            version,
            is_locked: blind_keys::is_locked(&catalog),
            admin_api: Arc::new(CompiledApi::new(catalog.clone())),
            catalog,
            role_apis: bounded_cache(ROLE_APIS_MAX, UnitWeighter),
            callers: CallerCache::new(limits),
            past: PastSchemas::default(),
            implicit_reads: OnceLock::new(),
            vectors: None,
            of_migrations: OnceLock::new(),
        }
    }

    /// The schema of the active migration at this position.
    pub(in crate::database) fn of_migration(&self, at: usize, limits: &Limits) -> Arc<CompiledSchema> {
        let all = self.of_migrations.get_or_init(|| {
            let modules = self.catalog.migrations.active().iter().map(|active| active.module.clone());
            let catalogs = modules.map(|module| self.catalog.for_migration(Some(module)));
            catalogs.map(|catalog| Arc::new(CompiledSchema::new(self.version, catalog, limits))).collect()
        });
        all[at].clone()
    }

    /// The APIs of sets of roles that are cached, in no order.
    pub(in crate::database) fn role_apis(&self) -> Vec<Arc<CompiledApi>> {
        self.role_apis.iter().map(|(_, api)| api).collect()
    }

    /// The API of a set of roles, generated on first use.
    pub(in crate::database) fn role_api(&self, roles: &Roles) -> Arc<CompiledApi> {
        self.role_apis.get(roles).unwrap_or_else(|| {
            let api = Arc::new(CompiledApi::new(Arc::new(role_catalog(&self.catalog, roles))));
            self.role_apis.insert(roles.clone(), api.clone());
            api
        })
    }
}
