//! Runs the exports of a schema's JavaScript module inside a transaction. See docs/decisions/functions.md#functions.
//!
//! Invariant: a call reaches data only through GraphQL operations in its transaction, and the world only through rows
//! of the job queue in that transaction. So an attempt that does not commit leaves nothing but lines in the log.
//! Only an `action` runs outside a transaction.

mod action;
mod call;
mod cause;
mod changes;
mod encoding;
mod endpoints;
mod engine;
#[cfg(madsim)]
mod exceptions;
mod failure;
mod hook;
mod later;
mod log;
mod mail;
mod meter;
mod migration;
mod module;
mod operation;
pub(crate) mod outgoing;
mod payload;
mod pool;
mod root;
pub(crate) mod scheduler;
mod secret;
mod signed_url;
#[cfg(madsim)]
mod started;
mod steps;
mod trigger;
mod tx;

use super::Database;
use crate::database::lock::lock;
use crate::memory::{Limit, MemoryBudget};
use crate::name_pattern::ByDatabase;
use crate::plan::Limits;
use arc_swap::ArcSwapOption;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use tokio::sync::Semaphore;
use vivarium_storage::fair_queue::{Class, Party};

pub use action::PendingAction;
#[cfg(madsim)]
pub use action::{WitnessedCall, WitnessedRead};
pub(crate) use changes::Reported;
pub(super) use changes::write_field;
pub use encoding::SecretSlot;
pub use endpoints::{DestinationLimits, Endpoints};
#[cfg(madsim)]
pub use exceptions::{Exception, observe_exceptions};
pub(super) use hook::header_object;
pub use hook::{HookRequest, HookResponse};
pub(super) use log::Log;
pub use log::{LogLevel, LogLine};
pub(super) use meter::Meter;
pub(super) use migration::MigrationFunction;
pub use module::ModuleSource;
pub use outgoing::Outgoing;
pub use payload::Attachment;
pub use secret::NamedSecret;
pub use signed_url::ObjectStore;
#[cfg(madsim)]
pub use started::started_exports;
pub(super) use tx::date_time;

/// The largest job or request that a function adds. Each is kept on every node.
pub const PAYLOAD_BYTES_MAX: usize = 256 << 10;
/// The largest operation, answer to one, result of a call, or batch of changes for a trigger. An engine holds it as
/// text and as values.
const JSON_BYTES_MAX: usize = 4 << 20;

/// What the functions of all databases of a node share.
pub(super) struct Engines {
    scheduler: Arc<scheduler::Scheduler>,
    pool: Arc<pool::Pool>,
    actions: action::Places,
    /// The part of the node's budget that the heaps of `public` may take.
    public_memory: MemoryBudget,
    endpoints: ArcSwapOption<ByDatabase<Arc<Endpoints>>>,
    /// Whether this node runs no job, although it has endpoints.
    holds_jobs: AtomicBool,
}

/// A node's state for the functions of one database.
#[derive(Default)]
pub(super) struct Functions {
    /// The schema's module and those of active migrations, with their digests.
    compiled: Mutex<Vec<(String, vivarium_script::Module)>>,
    current: Mutex<Vec<pool::Current>>,
    /// By destination, each with the number of its permits.
    slots: Mutex<BTreeMap<String, (usize, Arc<Semaphore>)>>,
}

impl Engines {
    pub(super) fn new(limits: &Limits, memory: &MemoryBudget) -> Engines {
        let share = (memory.bytes_max() / 100).saturating_mul(limits.public_share_percent);
        let pool = pool::Pool::new(memory);
        let public_memory = pool.running.share(Limit {
            name: "the share of public (rate_limits.public_share_percent)",
            bytes_max: share.max(limits.function_heap_bytes_max),
        });
        Engines {
            scheduler: scheduler::Scheduler::new(limits),
            pool,
            actions: action::Places::new(limits),
            public_memory,
            endpoints: ArcSwapOption::empty(),
            holds_jobs: AtomicBool::new(false),
        }
    }

    /// The budget in which the heaps and the files of a caller's code count.
    fn memory_of(&self, party: &Party) -> &MemoryBudget {
        if party.class == Class::Public { &self.public_memory } else { &self.pool.running }
    }
}

impl Database {
    /// Lets this node run the jobs of all its databases while it leads, with these endpoints by database name or
    /// pattern. Only the first call counts. A process that merely opens a folder does not call it.
    pub fn start_jobs(&self, endpoints: BTreeMap<String, Endpoints>) {
        if self.inner.shared.engines.endpoints.load().is_none() {
            self.replace_endpoints(endpoints);
        }
    }

    /// As [`Database::start_jobs`], but every call counts. Functions and requests that have begun keep the old ones.
    pub fn replace_endpoints(&self, endpoints: BTreeMap<String, Endpoints>) {
        let endpoints = endpoints.into_iter().map(|(name, each)| (name, Arc::new(each))).collect();
        self.inner.shared.engines.endpoints.store(Some(Arc::new(endpoints)));
    }

    /// Gives endpoints to the functions of this database, while no job runs on this node.
    pub fn hold_jobs_with(&self, endpoints: Endpoints) {
        self.inner.shared.engines.holds_jobs.store(true, Ordering::SeqCst);
        self.replace_endpoints([(self.inner.name.to_string(), endpoints)].into());
    }

    /// As [`Database::endpoints`], if this node runs jobs.
    pub(super) fn endpoints_of_jobs(&self) -> Option<Arc<Endpoints>> {
        self.endpoints().filter(|_| !self.inner.shared.engines.holds_jobs.load(Ordering::SeqCst))
    }

    /// `None` before [`Database::start_jobs`].
    pub(super) fn endpoints(&self) -> Option<Arc<Endpoints>> {
        let all = self.inner.shared.engines.endpoints.load();
        let name = self.inner.name.as_str();
        Some(match all.as_ref()?.find(name) {
            _ if name.is_empty() => Arc::default(),
            Some((key, endpoints)) if key == name => endpoints.clone(),
            Some((_, of_pattern)) => Arc::new(of_pattern.for_database(name)),
            None => Arc::new(Endpoints { section: Endpoints::section_of(name), ..Endpoints::default() }),
        })
    }

    /// A permit for each request that this node may have in flight to a destination.
    pub fn destination_slots(&self, destination: &str) -> Arc<Semaphore> {
        let (count, mut all) = (self.destination_limits(destination).concurrency, lock(&self.inner.functions.slots));
        if all.get(destination).is_none_or(|(permits, _)| *permits != count) {
            all.insert(destination.to_owned(), (count, Arc::new(Semaphore::new(count))));
        }
        all[destination].1.clone()
    }

    pub(super) fn destination_limits(&self, destination: &str) -> DestinationLimits {
        self.endpoints().unwrap_or_default().limits(destination)
    }
}
