//! The one endpoint: which path, is the host ours, who answers. No middleware lies between a socket and this.

use super::admission::Admission;
use super::answers::{self, Answers};
use super::connection::Lengthy;
use super::encoding::{Encoding, encoded};
use super::request_id::RequestIds;
use super::rest::Rest;
use super::{admin, backup, bulk, graphql, host, outcome, page, schema, watch};
use crate::admin::AdminSchema;
use crate::config::HttpSettings;
use crate::hosted::Hosted;
use crate::metrics::{Counters, Metrics};
use crate::operations::Operations;
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Endpoint, Request, Response};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use vivarium_schema::{Code, Database};

/// What a client is told that finds a node still starting: about the time of an election.
const START_RETRY: Duration = Duration::from_secs(1);

/// How the front is set up.
#[derive(Clone, Debug)]
pub struct FrontOptions {
    /// Bounds of requests.
    pub http: HttpSettings,
    /// The longest that an operation may run.
    pub operation_max: Duration,
    /// Differs between starts of the process: the first part of request ids.
    pub process: u32,
}

/// Everything that answering needs. Cheap to clone.
#[derive(Clone)]
pub struct Front {
    inner: Arc<Inner>,
}

struct Inner {
    hosted: Hosted,
    admin: AdminSchema,
    metrics: Arc<Metrics>,
    options: FrontOptions,
    request_ids: RequestIds,
    admission: Admission,
    answers: Answers,
    lengthy: Arc<Lengthy>,
    stopping: AtomicBool,
}

impl Front {
    /// A front for a node's database and its control plane.
    pub fn new(hosted: Hosted, admin: AdminSchema, metrics: Arc<Metrics>, options: FrontOptions) -> Front {
        let inner = Inner {
            hosted,
            admin,
            metrics,
            request_ids: RequestIds::new(options.process),
            admission: Admission::new(&options.http),
            answers: Answers::new(options.http.answers_bytes_max.unwrap_or(u64::MAX)),
            lengthy: Arc::default(),
            stopping: AtomicBool::new(false),
            options,
        };
        Front { inner: Arc::new(inner) }
    }

    /// From now on `/health/ready` says no: nothing new should be sent here.
    pub fn stop(&self) {
        self.inner.stopping.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.inner.stopping.load(Ordering::Relaxed)
    }
    pub(super) fn hosted(&self) -> &Hosted {
        &self.inner.hosted
    }
    /// The database, or what to answer while it is not open.
    pub(super) fn database(&self) -> Result<&Database, outcome::Refusal> {
        self.inner.hosted.database().ok_or_else(|| {
            let reason = self.inner.hosted.hindrance().unwrap_or_else(|| "it is just starting".to_owned());
            let message = format!(
                "This node cannot answer yet: {reason}. Nothing was done: ask another node, or this one again later."
            );
            outcome::Refusal::new(StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable, message)
                .with_header(header::RETRY_AFTER, outcome::retry_after(START_RETRY))
        })
    }
    pub(super) fn admin(&self) -> &AdminSchema {
        &self.inner.admin
    }
    pub(super) fn options(&self) -> &FrontOptions {
        &self.inner.options
    }
    /// What is counted.
    pub fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.inner.metrics)
    }
    pub(super) fn lengthy(&self) -> Arc<Lengthy> {
        Arc::clone(&self.inner.lengthy)
    }
    pub(super) fn admission(&self) -> &Admission {
        &self.inner.admission
    }
    pub(super) fn answers(&self) -> &Answers {
        &self.inner.answers
    }
    pub(super) fn operations(&self) -> &Operations {
        &self.inner.metrics.operations
    }
    pub(super) fn counters(&self) -> &Counters {
        &self.inner.metrics.requests
    }

    /// Differs between all responses, and nobody guesses it.
    pub(super) fn nonce(&self) -> u128 {
        let runtime = self.inner.hosted.node().runtime();
        (u128::from(runtime.random()) << 64) | u128::from(runtime.random())
    }

    async fn answer(&self, request: Request) -> Response {
        let path = request.uri().path();
        // A load balancer probes by address: what it learns is not worth protecting.
        match path {
            "/health/live" => return watch::live(),
            "/health/ready" => return watch::ready(self),
            _ => {}
        }
        let given = request.headers().get(outcome::REQUEST_ID).and_then(|value| value.to_str().ok());
        let request_id = self.inner.request_ids.take(given);
        if let Err(refusal) = host::check(&request, &self.inner.options.http.hosts) {
            return refusal.into_response(super::accept::Media::Json, &request_id);
        }
        match path {
            "/graphql" => graphql::answer(self, request, request_id).await,
            "/admin/graphql" => admin::answer(self, request, request_id).await,
            "/admin/import" => bulk::import(self, request, &request_id).await,
            "/admin/import/file" => bulk::upload(self, request, &request_id).await,
            "/admin/import/read" => bulk::read(self, request, &request_id).await,
            _ if !matches!(*request.method(), Method::GET | Method::HEAD) => only_get(&request),
            "/admin/export" => bulk::export(self, &request, &request_id).await,
            "/admin/backup" => backup::answer(self, &request, &request_id).await,
            "/schema.graphql" => schema::answer(self, &request, &request_id).await,
            "/metrics" => watch::metrics(self, &request),
            "/" => page::home(self.nonce()),
            _ => match path.strip_prefix("/playground/") {
                Some(path) => page::below(path, &request, || self.nonce()).unwrap_or_else(not_found),
                None => not_found(),
            },
        }
    }
}

impl Endpoint for Front {
    type Output = Response;

    async fn call(&self, mut request: Request) -> poem::Result<Response> {
        let rest = Rest::of(&mut request);
        let encoding = match request.uri().path() {
            "/graphql" | "/admin/graphql" | "/schema.graphql" => Some(Encoding::choose(request.headers())),
            _ => None,
        };
        let by_get = matches!(*request.method(), Method::GET | Method::HEAD);
        let mut response = self.answer(request).await;
        if let Some(encoding) = encoding {
            response = encoded(encoding, response).await;
            if by_get {
                response.headers_mut().append(header::VARY, HeaderValue::from_static("Accept-Encoding"));
            }
        }
        response = answers::tied(response).await;
        if let Some(rest) = rest {
            rest.forget(self.inner.options.http.arrival_max()).await;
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
