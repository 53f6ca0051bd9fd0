//! One request from its text to its answer. Reads are answered here, mutations in `mutate`.

use super::compiled_schema::CompiledSchema;
use super::mutate::{self, MutationResult};
use super::request::{Explain, Request, Response, Timing};
use super::response::{self, DATA, Extensions};
use super::{Database, size};
use crate::catalog::Scalar;
use crate::execute::{JsonWriter, Resolver, ResponseData, read_roots};
use crate::plan::bind::Binder;
use crate::plan::bound::Bound;
use crate::plan::document::PreparedDocument;
use crate::plan::explain::Explainer;
use crate::plan::variables::Variables;
use crate::plan::{Limits, Plan, index_usage};
use crate::query::Reader;
use crate::query::read::analysis::Analysis;
use crate::view::{Statistics, View};
use crate::{Abort, Code, Failure, Input, scalar};
use apollo_compiler::introspection;
use apollo_compiler::validation::Valid;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, ReadLimit, Transaction};
use vivarium_storage::runtime::{self, Instant, mutant};
use vivarium_storage::{Value, Version};

/// Retries of one request after a catalog change or a reopened node.
const CHANGES_MAX: usize = 5;

/// Parsing, validating and planning a byte of a document, or reading one of variables.
const PREPARING_A_BYTE: Duration = Duration::from_nanos(50);
/// Answering a question about a schema, which may be large.
const INTROSPECTING: Duration = Duration::from_millis(10);

/// The estimated CPU time of a request before its first read.
pub(super) fn preparing(request: &Request) -> Duration {
    let bytes = request.query.len() + request.variables.as_ref().map_or(0, String::len);
    let introspecting = if request.query.contains("__schema") { INTROSPECTING } else { Duration::ZERO };
    introspecting + PREPARING_A_BYTE * u32::try_from(bytes).unwrap_or(u32::MAX)
}

/// An operation that is ready to run.
pub(super) struct PreparedOperation {
    pub(super) compiled_schema: Arc<CompiledSchema>,
    pub(super) prepared: Arc<PreparedDocument>,
    pub(super) plan: Arc<Plan>,
    pub(super) variables: Variables,
    pub(super) bound: Bound,
    freshness: Freshness,
    known: bool,
    prepare: Duration,
}

impl PreparedOperation {
    /// Parses, validates, plans and binds a request.
    async fn new(
        database: &Database,
        compiled_schema: Arc<CompiledSchema>,
        request: &Request,
    ) -> Result<PreparedOperation, Vec<Failure>> {
        let (limits, began) = (&database.inner.limits, runtime::now());
        let (prepared, known) = compiled_schema.prepare(limits, &request.query, request.operation_name.as_deref())?;
        let (schema, operation) = (&compiled_schema.schema, &prepared.operation);
        if request.read_only && !operation.is_query() {
            let message = "Only queries can be sent with GET: send this with POST.";
            return Err(vec![Failure::new(Code::OperationNotAllowed, message)]);
        }
        let variables = Variables::coerce(schema, operation, request.variables.as_deref())?;
        let plan = prepared.plan(schema, &compiled_schema.catalog, limits, &variables)?;
        let mut bound = bind(database, &compiled_schema, &variables, &plan)?;
        if bound.cost > limits.cost_max {
            if let Ok(sizes) = Box::pin(size::of_plan(database, &plan)).await {
                bound.count(&plan, &sizes);
            }
            bound.check_cost(limits.cost_max).map_err(|failure| vec![failure])?;
        }
        bound.analysis = (request.explain == Some(Explain::Analyze)).then(Analysis::default);
        let freshness = Freshness::of(&plan, &bound, &variables).map_err(|failure| vec![failure])?;
        Ok(PreparedOperation {
            compiled_schema,
            prepared,
            plan,
            variables,
            bound,
            freshness,
            known,
            prepare: runtime::now() - began,
        })
    }

    /// What goes beside the data, as far as it is known by now.
    pub(super) fn extensions(&self, request: &Request) -> Extensions {
        let plan = request.explain.map(|_| self.explained().tree().json());
        Extensions { cost: Some(self.bound.cost), warnings: self.bound.warnings.clone(), plan }
    }

    fn explained(&self) -> Explainer<'_> {
        Explainer { plan: &self.plan, bound: &self.bound, catalog: &self.compiled_schema.catalog }
    }

    /// What `__schema` and `__type` answer, by response key.
    pub(super) fn introspection(&self) -> Result<Vec<(String, Vec<u8>)>, Failure> {
        if !self.plan.introspects {
            return Ok(Vec::new());
        }
        let failed = |message: String| Failure::new(Code::BadUserInput, message);
        let (schema, operation) = (&self.compiled_schema.schema, &self.prepared.operation);
        // They were coerced by our own rules, which keep all digits.
        let values = Valid::assume_valid(self.variables.plain(&operation.variables));
        let (document, implementers) = (&self.prepared.document, &self.compiled_schema.implementers);
        let answer = introspection::partial_execute(schema, implementers, document, operation, &values)
            .map_err(|error| failed(error.message().to_string()))?;
        let text = |value| serde_json::to_vec(value).expect("introspection answers JSON");
        Ok(answer.data.iter().flatten().map(|(key, value)| (key.as_str().to_owned(), text(value))).collect())
    }
}

fn bind(
    database: &Database,
    compiled_schema: &CompiledSchema,
    variables: &Variables,
    plan: &Plan,
) -> Result<Bound, Vec<Failure>> {
    let (limits, statistics) = (&database.inner.limits, &Statistics::of(database.node()));
    Binder { catalog: &compiled_schema.catalog, database: database.id(), limits, variables, statistics }.bind(plan)
}

/// Answers a request. A panic is caught and reported as an error.
pub(super) async fn execute(database: &Database, request: &Request) -> Response {
    match catch_panic(run(database, request)).await {
        Ok(response) => response,
        Err(reason) => {
            let failure = Failure::new(Code::InternalServerError, format!("a panic: {reason}"));
            response::refused(request, is_mutation(&request.query), vec![failure])
        }
    }
}

/// The plan of an operation as text.
pub(super) async fn explain(database: &Database, request: &Request) -> Result<String, Response> {
    let deadline = deadline(&database.inner.limits, request);
    let (ready, _) = begin(database, request, deadline).await?;
    Ok(ready.explained().to_string())
}

async fn run(database: &Database, request: &Request) -> Response {
    let deadline = deadline(&database.inner.limits, request);
    let began = runtime::now();
    for _ in 0..=CHANGES_MAX {
        let (ready, transaction) = match begin(database, request, deadline).await {
            Ok(begun) => begun,
            Err(refused) if mutant("txn-13") => return refused,
            // A mutation that is invalid now may have committed under an earlier schema.
            Err(refused) => {
                return match mutate::remembered(database, request, deadline).await {
                    Ok(earlier) => earlier.unwrap_or(refused),
                    Err(abort) => response::refused(request, true, vec![response::failure(abort)]),
                };
            }
        };
        let begun = runtime::now();
        let snapshot = (begun - began).saturating_sub(ready.prepare);
        let timing = Timing { known: ready.known, prepare: ready.prepare, snapshot, execute: Duration::ZERO };
        let timed = |response: Response| {
            let timing = Timing { execute: runtime::now() - begun, ..timing };
            Response { timing: response.refused.is_none().then_some(timing), ..response }
        };
        if request.explain == Some(Explain::Plan) {
            let (version, extensions) = (transaction.version(), ready.extensions(request));
            return response::planned(request, &extensions, version, ready.plan.mutation);
        }
        if !ready.plan.mutation {
            match read(database, request, &ready, transaction, deadline).await {
                Ok(response) => return timed(response),
                Err(Abort::Consensus(Error::Reopened)) => {
                    runtime::sometimes("a query is run again on a node that was opened again");
                    continue;
                }
                Err(abort) => return response::refused(request, false, vec![response::failure(abort)]),
            }
        }
        match Box::pin(mutate::run(database, request, &ready, transaction, deadline)).await {
            MutationResult::Answered(response) => return timed(response),
            MutationResult::CatalogChanged => {}
        }
    }
    response::rolled_back(request, vec![response::failure(Error::Conflict.into())])
}

fn deadline(limits: &Limits, request: &Request) -> Instant {
    let longest = Duration::from_millis(limits.timeout_ms);
    runtime::now() + request.timeout.map_or(longest, |timeout| timeout.min(longest))
}

/// Prepares the operation against the catalog of the snapshot that it will read.
async fn begin(
    database: &Database,
    request: &Request,
    deadline: Instant,
) -> Result<(PreparedOperation, Transaction), Response> {
    let mut changes = 0;
    loop {
        match try_begin(database, request, deadline).await {
            Ok(Ok(begun)) => return Ok(begun),
            Ok(Err((mutation, failures))) => return Err(response::refused(request, mutation, failures)),
            Err(Abort::Consensus(Error::Conflict | Error::Reopened)) if changes < CHANGES_MAX => changes += 1,
            Err(abort) => return Err(response::refused(request, false, vec![response::failure(abort)])),
        }
    }
}

/// What `@consistency` asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Freshness {
    Newest,
    /// The version in its cursors.
    Snapshot(Version),
    /// At most so old.
    Stale(Option<Duration>),
}

impl Freshness {
    fn of(plan: &Plan, bound: &Bound, variables: &Variables) -> Result<Freshness, Failure> {
        let Some(asked) = &plan.consistency else { return Ok(Freshness::Newest) };
        let level = asked.level.bind(variables);
        let level = if let Some(Input::Enum(level)) = level.as_deref() { level.as_str() } else { "" };
        if level == "SNAPSHOT" {
            let mut cursors = bound.cursors();
            let first = cursors.next();
            if cursors.any(|other| Some(other) != first) {
                let message = "The cursors are of pages of two snapshots: ask for each list by itself.";
                return Err(Failure::new(Code::InvalidCursor, message));
            }
            return Ok(first.map_or(Freshness::Newest, Freshness::Snapshot));
        }
        if level != "STALE" {
            return Ok(Freshness::Newest);
        }
        let age_max = match asked.age_max.as_ref().and_then(|template| template.bind(variables)).as_deref() {
            None | Some(Input::Null) => None,
            Some(input) => match scalar::coerce(Scalar::Duration, None, input) {
                Ok(Value::Duration(micros)) if micros >= 0 => Some(Duration::from_micros(micros.unsigned_abs())),
                Ok(_) => return Err(Failure::new(Code::BadUserInput, "maxStaleness cannot be negative.")),
                Err(reason) => return Err(Failure::new(Code::BadUserInput, reason)),
            },
        };
        Ok(Freshness::Stale(age_max))
    }

    /// Where to begin.
    fn consistency(self, request: &Request, bound: &Bound) -> Consistency {
        let age_max = match self {
            Freshness::Newest => return Consistency::Strong,
            Freshness::Snapshot(version) => return Consistency::AtLeast(version),
            Freshness::Stale(age_max) => age_max,
        };
        // The next page must not be older than the cursor's.
        match (request.at_least.max(bound.cursors().max()), age_max) {
            // A minimum version and a maximum age together are met by a strong read.
            (Some(version), None) => Consistency::AtLeast(version),
            (Some(_), Some(_)) => Consistency::Strong,
            (None, Some(age)) => Consistency::Within(age),
            (None, None) => Consistency::Stale,
        }
    }
}

type StartedOperation = Result<(PreparedOperation, Transaction), (bool, Vec<Failure>)>;

/// An operation prepared against the catalog of some version, or what is wrong with it.
type DraftPlan = (Result<PreparedOperation, Vec<Failure>>, Version);

async fn try_begin(database: &Database, request: &Request, deadline: Instant) -> Result<StartedOperation, Abort> {
    let mut drafted = draft(database, request).await;
    if matches!(&drafted, (Ok(ready), _) if ready.plan.mutation) {
        // A mutation can start on a stale snapshot, because the leader validates its reads at commit. Only a refusal
        // must be confirmed at the newest.
        let begun = begin_at(database, request, drafted, Consistency::Stale, deadline).await?;
        if begun.is_ok() {
            return Ok(begun);
        }
        drafted = draft(database, request).await;
    }
    let consistency = match &drafted {
        (Ok(ready), _) => ready.freshness.consistency(request, &ready.bound),
        (Err(_), _) => Consistency::Strong,
    };
    if let Consistency::AtLeast(version) = consistency
        && cursor_is_ahead(database, &drafted, version)
    {
        runtime::sometimes("a cursor leads a read to a newer state");
    }
    begin_at(database, request, drafted, consistency, deadline).await
}

/// True if a cursor has a version that this node has not applied yet.
fn cursor_is_ahead(database: &Database, (ready, _): &DraftPlan, version: Version) -> bool {
    let goes_on = ready.as_ref().is_ok_and(|ready| ready.bound.cursors().max() == Some(version));
    goes_on && database.node().store().is_ok_and(|store| store.position().version < version)
}

/// Prepares against the cached catalog, which is usually current. The plan determines the consistency to begin with.
async fn draft(database: &Database, request: &Request) -> DraftPlan {
    let current = database.inner.compiled_schema.load_full();
    let version = current.version;
    (PreparedOperation::new(database, current, request).await, version)
}

/// Begins at a snapshot, and prepares anew what was prepared against another catalog than the snapshot's.
async fn begin_at(
    database: &Database,
    request: &Request,
    (ready, drafted_version): DraftPlan,
    consistency: Consistency,
    deadline: Instant,
) -> Result<StartedOperation, Abort> {
    // `Consistency::At` would make the leader settle a version that this node has not applied, and a client can put any version into a cursor.
    let consistency = match ready.as_ref().map(|ready| ready.freshness) {
        Ok(Freshness::Snapshot(version)) if has_applied(database, version) => Consistency::At(version),
        _ => consistency,
    };
    let mut transaction = database.node().begin(consistency, deadline).await?;
    let compiled_schema = database.compiled_schema(&mut transaction).await?;
    let ready = if compiled_schema.version == drafted_version {
        ready
    } else {
        PreparedOperation::new(database, compiled_schema, request).await
    };
    let ready = match ready {
        Ok(ready) => ready,
        Err(failures) => return Ok(Err((is_mutation(&request.query), failures))),
    };
    if let Freshness::Snapshot(version) = ready.freshness {
        if version < ready.compiled_schema.version {
            let message = "The schema has changed since the cursor's page was read: start from the first page, or \
                leave out the level SNAPSHOT.";
            return Ok(Err((false, vec![Failure::new(Code::InvalidCursor, message)])));
        }
        if transaction.version() != version {
            transaction = database.node().begin(Consistency::At(version), deadline).await?;
        }
    }
    Ok(Ok((ready, transaction)))
}

fn has_applied(database: &Database, version: Version) -> bool {
    database.node().store().is_ok_and(|store| version <= store.position().version)
}

/// A guess, for the metrics of requests that were never understood.
fn is_mutation(query: &str) -> bool {
    query.trim_start().starts_with("mutation")
}

async fn read(
    database: &Database,
    request: &Request,
    ready: &PreparedOperation,
    mut transaction: Transaction,
    deadline: Instant,
) -> Result<Response, Abort> {
    transaction.read_only();
    let limits = &database.inner.limits;
    transaction.limit_reads(ReadLimit { rows_max: limits.rows_read_max, deadline });
    let introspection = ready.introspection()?;
    let (plan, bound) = (&ready.plan, &ready.bound);
    let view = View::new(database.node(), database.id(), &ready.compiled_schema.catalog, &mut transaction);
    let mut resolver = Resolver::new(Reader::new(view, deadline, limits.memory_bytes_max), bound);
    let levels = read_roots(&mut resolver, &plan.roots).await?;
    let version = transaction.version();
    let mut out = new_json_writer(bound, version, &introspection, limits);
    if out.whole_query(&plan.roots, &levels).await.is_err() {
        if out.too_large {
            return Err(too_large(limits).into());
        }
        out.answer.data.truncate(DATA.len());
        out.answer.data.extend_from_slice(b"null");
    }
    database.note_use(&index_usage::indexes(plan, bound));
    Ok(response::executed(request, out.answer, &ready.extensions(request), version, false))
}

/// An empty answer of the size that most have.
pub(super) fn new_json_writer<'a>(
    bound: &'a Bound,
    version: Version,
    introspection: &'a [(String, Vec<u8>)],
    limits: &Limits,
) -> JsonWriter<'a> {
    let mut data = Vec::with_capacity(1024);
    data.extend_from_slice(DATA);
    let answer = ResponseData { data, ..ResponseData::default() };
    JsonWriter {
        answer,
        bound,
        version,
        shown: version,
        introspection,
        bytes_max: limits.answer_bytes_max,
        too_large: false,
    }
}

pub(super) fn too_large(limits: &Limits) -> Failure {
    let limit = limits.answer_bytes_max;
    let message = format!("The answer is larger than {limit} bytes (limits.answer_bytes_max): ask for smaller pages.");
    Failure::new(Code::QueryTooComplex, message).with("limit", limit)
}

/// Runs a future; a panic of it becomes its message.
async fn catch_panic<T>(future: impl Future<Output = T>) -> Result<T, String> {
    let mut future = pin!(future);
    std::future::poll_fn(move |context| {
        // After a panic the future is dropped, and with it everything that it held.
        match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(value)) => Poll::Ready(Ok(value)),
            Err(payload) => {
                let text = payload.downcast_ref::<String>().map(String::as_str);
                let text = text.or_else(|| payload.downcast_ref::<&str>().copied());
                Poll::Ready(Err(text.unwrap_or("without a message").to_owned()))
            }
        }
    })
    .await
}
