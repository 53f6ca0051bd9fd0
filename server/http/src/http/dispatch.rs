//! The request pipeline: host check, route, CORS, guard, handler, and the headers that all responses of a route share.

use super::accept::ResponseMediaType;
use super::context::RequestContext;
use super::drain::BodyDrain;
use super::encoding::{Encoding, encoded};
use super::execution::Allowance;
use super::graphql::is_get;
use super::response::{self, HttpError};
use super::route::{Handler, Route};
use super::service::{HttpService, text};
use super::{
    access, account, admin, backup, bulk, cors, files, graphql, guard, health, hook, host, keep_alive, kv, path_prefix,
    playground, response_memory, rest, schema, simulation, sql, stream, websocket,
};
use crate::admin_key;
use crate::auth::Caller;
use poem::http::{HeaderValue, StatusCode, header};
use poem::{Endpoint, Request, Response};
use std::mem::take;
use std::pin::pin;
use vivarium_schema::ApiError;
use vivarium_schema::{Code, Database};

impl Endpoint for HttpService {
    type Output = Response;

    async fn call(&self, mut request: Request) -> poem::Result<Response> {
        if keep_alive::is_preferred(request.headers()) {
            let service = self.clone();
            let answering = Box::pin(async move { answer(&service, &mut request).await });
            return Ok(Box::pin(keep_alive::respond(answering)).await);
        }
        Ok(answer(self, &mut request).await)
    }
}

async fn answer(service: &HttpService, request: &mut Request) -> Response {
    path_prefix::remove(&service.options().http.path_prefix, request);
    let body = BodyDrain::of(request);
    let client = request.remote_addr().as_socket_addr().copied();
    let response = response_memory::attach(dispatch(service, request).await, service.stalls(), client).await;
    // Returns an unread body to the drain.
    drop(request.take_body());
    if let Some(body) = body {
        body.drain(service.options().http.arrival_max()).await;
    }
    response
}

/// Borrows the request, because every future that owned it would hold a copy.
async fn dispatch(service: &HttpService, request: &mut Request) -> Response {
    // Health probes skip the host check: load balancers probe by address, and the result is not sensitive.
    match request.uri().path() {
        "/health/live" => return health::live(),
        "/health/ready" => return Box::pin(health::ready(service)).await,
        "/health/preferred" => return Box::pin(health::preferred(service)).await,
        _ => {}
    }
    let request_id =
        service.request_ids().take(request.headers().get(response::REQUEST_ID).and_then(|id| id.to_str().ok()));
    if let Err(refusal) = host::check(request, &service.options().http.hosts) {
        if Route::find(request.uri().path()).is_some_and(|(route, _)| route.is_rest()) {
            return rest::refuse(refusal, &request_id);
        }
        return refusal.into_response(ResponseMediaType::Json, &request_id);
    }
    let Some(context) = RequestContext::of(service, request, &request_id) else {
        return static_file(service, request);
    };
    let (route, cors) = (context.route, &service.options().cors);
    let origin = cors.allowed_origin(request.headers()).filter(|_| route.is_for_apps());
    // The browser withholds the response from the page, so only the log can tell why.
    if let Some(page) = request.headers().get(header::ORIGIN)
        && origin.is_none()
        && (cors::is_preflight(request) || !cors.admits(request))
    {
        let page = String::from_utf8_lossy(page.as_bytes());
        context.audit("origin.refused", &format!("{page} at {}", route.path));
    }
    let mut response = if cors::is_preflight(request) {
        if origin.is_some() { cors::grant(request) } else { refuse_preflight(&context) }
    } else if route.is_get_only() && !is_get(request) {
        only_get(request)
    } else if route.handler == Handler::Graphql && websocket::is_upgrade(request) {
        websocket::upgrade(&context, take(request))
            .unwrap_or_else(|refusal| refuse(&context, refusal, ResponseMediaType::Json))
    } else {
        respond(&context, request).await
    };
    if route.is_for_apps() {
        health::advise_client(service, response.headers_mut());
        cors.share(origin, response.headers_mut());
    }
    response
}

async fn respond(context: &RequestContext<'_>, request: &mut Request) -> Response {
    let (route, request_id) = (context.route, context.request_id);
    let encoding = route.is_compressed().then(|| Encoding::choose(request.headers()));
    let (by_get, has_credential) = (is_get(request), request.headers().contains_key(header::AUTHORIZATION));
    let media = if route.handler == Handler::Graphql { graphql::media_type(request) } else { None };
    let is_reconnect = route.handler == Handler::Graphql && stream::is_reconnect(request);
    let handled = match guard::admit(context, request).await {
        Ok(caller) if route.handler == Handler::Graphql => graphql::handle(context, &caller, request, media).await,
        Ok(caller) if route.handler == Handler::Kv => kv::handle(context, &caller, request).await,
        // Boxed, so that the future of every operation does not have the size of the largest handler.
        Ok(caller) => Box::pin(handle_and_secure(context, caller, take(request))).await,
        Err(refusal) => Err(refusal),
    };
    let mut response =
        handled.unwrap_or_else(|refusal| refuse(context, refusal, media.unwrap_or(ResponseMediaType::Json)));
    if is_reconnect {
        response = stream::keep_reconnecting(response, request_id);
    }
    if let Some(encoding) = encoding {
        response = encoded(encoding, response).await;
    }
    let status = response.status();
    let headers = response.headers_mut();
    if status == StatusCode::UNAUTHORIZED {
        let challenge = if route.handler == Handler::Hook {
            r#"Signature realm="vivarium""#
        } else if has_credential {
            r#"Bearer realm="vivarium", error="invalid_token""#
        } else {
            r#"Bearer realm="vivarium""#
        };
        headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
    }
    if by_get && encoding.is_some() {
        headers.append(header::VARY, HeaderValue::from_static("Accept-Encoding"));
        headers.append(header::VARY, HeaderValue::from_static("Authorization, Vivarium-As"));
    }
    // A browser may keep a caller's schema for revalidation, and its files, but no other data.
    if has_credential && route.handler == Handler::Schema {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    } else if has_credential && route.handler != Handler::File || !headers.contains_key(header::CACHE_CONTROL) {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }
    response
}

fn refuse(context: &RequestContext<'_>, mut refusal: HttpError, media: ResponseMediaType) -> Response {
    if refusal.is_outage() {
        let failure = ApiError { extra: Vec::from_iter(refusal.extra), ..ApiError::new(refusal.code, refusal.message) };
        let ApiError { message, extra, .. } = context.service.state().databases().main().explain_outage(failure);
        (refusal.message, refusal.extra) = (message.into(), extra.into_iter().collect());
    }
    let request_id = context.request_id;
    context.service.counters().refused(refusal.code);
    tracing::debug!(request_id, code = ?refusal.code, status = refusal.status.as_u16(), "request rejected");
    if context.route.is_rest() { rest::refuse(refusal, request_id) } else { refusal.into_response(media, request_id) }
}

/// Runs a handler. If it has changed the schema of a server without keys, that schema may have got its first access rule,
/// and the server then creates its first key before it responds. So no route needs to know whether it can add a rule.
async fn handle_and_secure(
    context: &RequestContext<'_>,
    caller: Caller,
    request: Request,
) -> Result<Response, HttpError> {
    let state = context.service.state();
    let is_keyless = caller.session.is_anonymous() && context.is_open();
    let database = if is_keyless { context.service.database(&caller).ok().map(Database::id) } else { None };
    let catalog_version = || Some(state.node().store().ok()?.snapshot().catalog_version(database?));
    let before = database.and_then(|_| catalog_version());

    let handled = handle(context, caller, request).await;
    if let Some(database) = database
        && catalog_version() != before
    {
        admin_key::create_first(state, &[database]).await?;
    }
    handled
}

async fn handle(context: &RequestContext<'_>, caller: Caller, request: Request) -> Result<Response, HttpError> {
    let (service, request_id) = (context.service, context.request_id);
    match context.route.handler {
        Handler::Graphql | Handler::Kv => unreachable!("`respond` runs operations"),
        Handler::Hook => hook::handle(context, &caller, request).await,
        Handler::File => files::download::handle(context, &caller, &request).await,
        Handler::FileToken => files::token::issue(context, &caller, &request).await,
        Handler::Rest(resource) => rest::handle(context, caller, resource, request).await,
        Handler::Schema => schema::handle(service.database(&caller)?, &caller.session, &request).await,
        Handler::Session => account::session(context, &caller).await,
        Handler::Account(action) => {
            let database = service.database(&caller)?;
            let claim = database.untimed_claim().of_visitor(Allowance::of(service, &caller, database).visitor_percent);
            let response = claim.scope(pin!(account::handle(context, &caller, action, request))).await;
            context.service.services().mailer.settle_for_tests(database).await;
            response
        }
        Handler::Methods => account::methods(context, &caller).await,
        Handler::Admin => admin::handle(context, caller, request).await,
        Handler::Sql => sql::handle(context, caller, request).await,
        Handler::Access => access::handle(context, caller, request).await,
        Handler::Simulation => simulation::run(context, caller, request).await,
        Handler::SimulationInit => simulation::init(context, caller, request).await,
        Handler::Import => bulk::import(context, caller, request).await,
        Handler::ImportChanges => bulk::change(context, caller, request).await,
        Handler::ImportFile => bulk::upload(context, caller, request).await,
        Handler::ImportPreview => bulk::read(context, &caller, request).await,
        Handler::ImportInfer => bulk::infer(context, request).await,
        Handler::ImportRun => bulk::run(context, caller, request).await,
        Handler::Restore => bulk::restore(context, caller, request).await,
        Handler::RestoreDatabase => bulk::restore_database(context, caller, request).await,
        Handler::Export => bulk::export(service.database(&caller)?, &caller.session, &request, request_id).await,
        Handler::Backup => backup::snapshot(service, &caller, &request, request_id).await,
        Handler::BackupLog => backup::log(service, &caller, &request, request_id).await,
        Handler::Metrics => Ok(health::metrics(service, &request).await),
    }
}

/// The playground, which is the same for all callers and holds no data.
fn static_file(service: &HttpService, request: &Request) -> Response {
    let path = request.uri().path();
    let file = match path.strip_prefix("/playground/") {
        None if path != "/" => None,
        _ if !is_get(request) => Some(only_get(request)),
        None => Some(playground::home(service)),
        Some(path) => playground::below(service, path, request),
    };
    file.unwrap_or_else(|| {
        text(StatusCode::NOT_FOUND, format!("This path was not found. Try {}.\n", Route::alternatives(path)))
    })
}

fn refuse_preflight(context: &RequestContext<'_>) -> Response {
    let route = context.route;
    let cause = if route.is_for_apps() {
        "This page's origin may not call this server. Allow it with --origin URL (http.origins), or let"
    } else {
        "Pages of other origins may not call this route. Let"
    };
    let message = format!("{cause} the page's own server proxy {} (Vite: server.proxy).", route.path);
    HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, message)
        .with_header(header::ALLOW, HeaderValue::from_static(route.methods()))
        .into_response(ResponseMediaType::Json, context.request_id)
}

fn only_get(request: &Request) -> Response {
    let mut response = text(StatusCode::METHOD_NOT_ALLOWED, format!("{} only accepts GET.\n", request.uri().path()));
    response.headers_mut().insert(header::ALLOW, HeaderValue::from_static("GET, HEAD"));
    response
}
