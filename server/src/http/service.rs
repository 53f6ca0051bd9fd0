//! The single poem endpoint: host check and routing, without middleware.

use super::admission::Admission;
use super::connection::TimeoutExemptions;
use super::drain::BodyDrain;
use super::encoding::{Encoding, encoded};
use super::request_id::RequestIds;
use super::response_memory::{self, ResponseMemory};
use super::{admin, backup, bulk, graphql, health, host, playground, response, schema};
use crate::admin::AdminSchema;
use crate::config::HttpSettings;
use crate::metrics::{Counters, Metrics};
use crate::query_stats::QueryStats;
use crate::state::AppState;
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Endpoint, Request, Response};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use vivarium_schema::{Code, Database};

/// `Retry-After` while the node starts: about one election.
const START_RETRY: Duration = Duration::from_secs(1);

/// Options of the HTTP service.
#[derive(Clone, Debug)]
pub struct ServiceOptions {
    /// Bounds of requests.
    pub http: HttpSettings,
    /// The longest that an operation may run.
    pub operation_max: Duration,
    /// Differs between starts of the process: the first part of request ids.
    pub process: u32,
}

/// The state of all handlers. Cheap to clone.
#[derive(Clone)]
pub struct HttpService {
    inner: Arc<Inner>,
}

struct Inner {
    state: AppState,
    admin: AdminSchema,
    metrics: Arc<Metrics>,
    options: ServiceOptions,
    request_ids: RequestIds,
    admission: Admission,
    response_memory: ResponseMemory,
    exemptions: Arc<TimeoutExemptions>,
    stopping: AtomicBool,
}

impl HttpService {
    /// Creates the service for a node's database and control plane.
    pub fn new(state: AppState, admin: AdminSchema, metrics: Arc<Metrics>, options: ServiceOptions) -> HttpService {
        let inner = Inner {
            state,
            admin,
            metrics,
            request_ids: RequestIds::new(options.process),
            admission: Admission::new(&options.http),
            response_memory: ResponseMemory::new(options.http.answers_bytes_max.unwrap_or(u64::MAX)),
            exemptions: Arc::default(),
            stopping: AtomicBool::new(false),
            options,
        };
        HttpService { inner: Arc::new(inner) }
    }

    /// Makes `/health/ready` fail, so that load balancers drain this node.
    pub fn stop(&self) {
        self.inner.stopping.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.inner.stopping.load(Ordering::Relaxed)
    }
    pub(super) fn state(&self) -> &AppState {
        &self.inner.state
    }
    /// The database, or what to answer while it is not open.
    pub(super) fn database(&self) -> Result<&Database, response::Refusal> {
        self.inner.state.database().ok_or_else(|| {
            let reason = self.inner.state.not_ready_reason().unwrap_or_else(|| "it is just starting".to_owned());
            let message = format!(
                "This node cannot answer yet: {reason}. Nothing was done: ask another node, or this one again later."
            );
            response::Refusal::new(StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable, message)
                .with_header(header::RETRY_AFTER, response::retry_after(START_RETRY))
        })
    }
    pub(super) fn admin(&self) -> &AdminSchema {
        &self.inner.admin
    }
    pub(super) fn options(&self) -> &ServiceOptions {
        &self.inner.options
    }
    /// The server's metrics.
    pub fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.inner.metrics)
    }
    pub(super) fn exemptions(&self) -> Arc<TimeoutExemptions> {
        Arc::clone(&self.inner.exemptions)
    }
    pub(super) fn admission(&self) -> &Admission {
        &self.inner.admission
    }
    pub(super) fn response_memory(&self) -> &ResponseMemory {
        &self.inner.response_memory
    }
    pub(super) fn operations(&self) -> &QueryStats {
        &self.inner.metrics.operations
    }
    pub(super) fn counters(&self) -> &Counters {
        &self.inner.metrics.requests
    }

    /// A fresh, unpredictable CSP nonce.
    pub(super) fn nonce(&self) -> u128 {
        let runtime = self.inner.state.node().runtime();
        (u128::from(runtime.random()) << 64) | u128::from(runtime.random())
    }

    async fn handle(&self, request: Request) -> Response {
        let path = request.uri().path();
        // Health probes skip the host check: load balancers probe by address, and the result is not sensitive.
        match path {
            "/health/live" => return health::live(),
            "/health/ready" => return health::ready(self),
            _ => {}
        }
        let given = request.headers().get(response::REQUEST_ID).and_then(|value| value.to_str().ok());
        let request_id = self.inner.request_ids.take(given);
        if let Err(refusal) = host::check(&request, &self.inner.options.http.hosts) {
            return refusal.into_response(super::accept::ResponseMediaType::Json, &request_id);
        }
        match path {
            "/graphql" => graphql::handle(self, request, request_id).await,
            "/admin/graphql" => admin::handle(self, request, request_id).await,
            "/admin/import" => bulk::import(self, request, &request_id).await,
            "/admin/import/file" => bulk::upload(self, request, &request_id).await,
            "/admin/import/read" => bulk::read(self, request, &request_id).await,
            _ if !matches!(*request.method(), Method::GET | Method::HEAD) => only_get(&request),
            "/admin/export" => bulk::export(self, &request, &request_id).await,
            "/admin/backup" => backup::handle(self, &request, &request_id).await,
            "/schema.graphql" => schema::handle(self, &request, &request_id).await,
            "/metrics" => health::metrics(self, &request),
            "/" => playground::home(self.nonce()),
            _ => match path.strip_prefix("/playground/") {
                Some(path) => playground::below(path, &request, || self.nonce()).unwrap_or_else(not_found),
                None => not_found(),
            },
        }
    }
}

impl Endpoint for HttpService {
    type Output = Response;

    async fn call(&self, mut request: Request) -> poem::Result<Response> {
        let body = BodyDrain::of(&mut request);
        let encoding = match request.uri().path() {
            "/graphql" | "/admin/graphql" | "/schema.graphql" => Some(Encoding::choose(request.headers())),
            _ => None,
        };
        let by_get = matches!(*request.method(), Method::GET | Method::HEAD);
        let mut response = self.handle(request).await;
        if let Some(encoding) = encoding {
            response = encoded(encoding, response).await;
            if by_get {
                response.headers_mut().append(header::VARY, HeaderValue::from_static("Accept-Encoding"));
            }
        }
        response = response_memory::attach(response).await;
        if let Some(body) = body {
            body.drain(self.inner.options.http.arrival_max()).await;
        }
        Ok(response)
    }
}

fn only_get(request: &Request) -> Response {
    let mut response = text(StatusCode::METHOD_NOT_ALLOWED, format!("{} only takes GET.\n", request.uri().path()));
    response.headers_mut().insert(header::ALLOW, HeaderValue::from_static("GET, HEAD"));
    response
}

fn not_found() -> Response {
    text(
        StatusCode::NOT_FOUND,
        "There is nothing here. Try /graphql, /schema.graphql, /admin/graphql, /health/ready, /metrics, or / in a browser.\n",
    )
}

pub(super) fn text(status: StatusCode, body: impl Into<String>) -> Response {
    let mut response = Response::builder().status(status).body(body.into());
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}
