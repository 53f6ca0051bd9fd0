//! What one attempt has beside its transaction: its caller, its time and chance, and what its functions have used up.

use crate::database::access::authorize::Authorization;
use crate::database::functions::Meter;
use crate::database::jobs::Lineage;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::database::{Database, Request, TraceContext};
use crate::write::{Deferred, Sequences};
use std::sync::Arc;
use vivarium_storage::fair_queue::Party;
use vivarium_storage::runtime::{Instant, Runtime};

/// The state that an operation shares with the functions, their operations and the triggers of the same attempt.
pub(crate) struct Execution<'a> {
    pub(in crate::database) database: &'a Database,
    pub(in crate::database) caller: Authorization,
    pub(in crate::database) runtime: Runtime,
    pub(crate) sequences: Sequences,
    pub(crate) now_micros: i64,
    pub(in crate::database) deadline: Instant,
    pub(in crate::database) deferred: Deferred,
    /// Set while it runs a job.
    pub(in crate::database) lineage: Option<Box<Lineage>>,
    /// For the log. If it is empty, a failure makes one up.
    pub(in crate::database) request_id: &'a str,
    /// That of its request or its job, for the jobs and requests that it queues.
    pub(in crate::database) trace: Option<Box<TraceContext>>,
    /// Whether errors and the console of functions are shown to the client.
    pub(in crate::database) has_diagnostics: bool,
    /// Whose turns at the engines its functions take, if not the caller's.
    pub(in crate::database) party: Option<Party>,
    /// Made on first use.
    pub(in crate::database) meter: Option<Arc<Meter>>,
}

impl<'a> Execution<'a> {
    pub(crate) fn new(database: &'a Database, caller: Authorization, deadline: Instant) -> Execution<'a> {
        let runtime = database.node().runtime().clone();
        let mut deferred = Deferred::default();
        deferred.files.bytes_max = database.limits().file_bytes_max;
        Execution {
            database,
            has_diagnostics: caller.has_diagnostics(),
            caller,
            now_micros: i64::try_from(runtime.now_micros()).unwrap_or(i64::MAX),
            runtime,
            sequences: database.inner.lasting.sequences.clone(),
            deadline,
            deferred,
            lineage: None,
            request_id: "",
            trace: None,
            party: None,
            meter: None,
        }
    }

    /// For work that no user has asked for. `tx.run` has the rules of `public`.
    pub(in crate::database) fn anonymous(
        database: &'a Database,
        schema: Arc<CompiledSchema>,
        deadline: Instant,
    ) -> Execution<'a> {
        let caller = database.authorize_principal(schema, Arc::default(), None);
        Execution { party: Some(Party::background(database.id())), ..Execution::new(database, caller, deadline) }
    }

    pub(in crate::database) fn of_request(mut self, request: &'a Request) -> Execution<'a> {
        self.request_id = &request.request_id;
        self.trace.clone_from(&request.trace);
        self.deferred.files.uploads = request.uploads.clone();
        self
    }

    pub(in crate::database) fn meter(&mut self) -> Arc<Meter> {
        self.meter.get_or_insert_with(|| Arc::new(Meter::new(self.database.limits(), self.has_diagnostics))).clone()
    }

    /// What its functions have logged, if the client may see it.
    pub(in crate::database) fn console(&self) -> Vec<String> {
        self.meter.as_ref().map(|meter| meter.console()).unwrap_or_default()
    }
}
