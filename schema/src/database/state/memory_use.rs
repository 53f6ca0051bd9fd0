//! What databases hold in memory. This file implements part of [`Database`].

use crate::database::Database;

/// The bytes that all databases of a node hold together.
#[derive(Clone, Copy, Debug)]
pub struct SharedMemory {
    /// The inputs, records and results of running requests.
    pub requests: usize,
    /// The bodies of requests.
    pub bodies: usize,
    /// Cached vectors.
    pub vectors: usize,
    /// The engines of running functions, and what their actions wait with.
    pub functions: usize,
    /// Engines between calls.
    pub kept_engines: usize,
    /// The requests and the latest results of subscriptions.
    pub subscriptions: usize,
}

/// The entries of one database's caches that are limited by their number.
#[derive(Clone, Copy, Debug)]
pub struct CacheEntries {
    /// The APIs of sets of roles.
    pub role_apis: usize,
    /// The prepared documents of all APIs.
    pub plans: usize,
    /// The compiled rules of callers.
    pub policies: usize,
    /// Keys and sessions that were verified.
    pub credentials: usize,
    /// Schemas for reads of earlier versions.
    pub past_schemas: usize,
}

impl Database {
    /// The same for every database of a node.
    pub fn shared_memory(&self) -> SharedMemory {
        let (requests, bodies) = self.request_memory().bytes();
        SharedMemory {
            requests,
            bodies,
            vectors: self.vector_cache_bytes(),
            functions: self.running_engine_bytes(),
            kept_engines: self.kept_engine_bytes(),
            subscriptions: self.live_metrics().memory_bytes as usize,
        }
    }

    /// The memory of the cached documents and plans of all databases of the node.
    pub fn plan_bytes(&self) -> usize {
        self.inner.shared.plans.bytes()
    }

    /// The memory of the compiled rules of this database's recent callers.
    pub fn policy_bytes(&self) -> usize {
        self.inner.compiled_schema.load().callers.bytes()
    }

    /// Those of the schema that it serves now.
    pub fn cache_entries(&self) -> CacheEntries {
        let schema = self.inner.compiled_schema.load();
        let role_apis = schema.role_apis();
        CacheEntries {
            role_apis: role_apis.len(),
            plans: role_apis.iter().chain([&schema.admin_api]).map(|api| api.plan_count()).sum(),
            policies: schema.callers.count(),
            credentials: self.inner.authenticator.cached_count(),
            past_schemas: schema.past.count(),
        }
    }
}
