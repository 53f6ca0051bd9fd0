//! The REST API: `/rest`, its description at `/openapi.json`, and `/collections` and `/db` for admins.
//!
//! Invariant: records are reached only through GraphQL operations, so no rule or limit is implemented a second time.

mod answer;
mod collections;
mod databases;
mod filter;
mod input;
mod key;
mod openapi;
mod operation;
mod parameters;
mod problem;
mod records;
mod request;
mod selection;
mod shape;

pub use problem::refuse;

use super::context::RequestContext;
use super::graphql::is_get;
use super::guard;
use super::response::HttpError;
use super::route::Resource;
use crate::auth::Caller;
use answer::Answer;
use bytes::Bytes;
use parameters::Parameters;
use poem::http::{Method, StatusCode, header};
use poem::{Request, Response};
use serde_json::Value;

/// An admin's command on a set of named resources.
enum Command {
    List,
    Create(Bytes),
    Get(String),
    Delete(String),
}

/// Answers a request to one of the REST routes.
pub async fn handle(
    context: &RequestContext<'_>,
    mut caller: Caller,
    resource: Resource,
    mut request: Request,
) -> Result<Response, HttpError> {
    let answer = match resource {
        Resource::Records => return records::handle(context, &caller, request).await,
        Resource::OpenApi => return openapi::handle(context, &caller, &request).await,
        Resource::Collections => {
            let command = Command::read(context, &mut caller, &mut request, &[]).await?;
            Box::pin(collections::handle(context, &caller, &request, command)).await?
        }
        Resource::Databases => {
            let command = Command::read(context, &mut caller, &mut request, &["first", "after"]).await?;
            Box::pin(databases::handle(context, &caller, &request, command)).await?
        }
    };
    Ok(answer.into_response(context.request_id))
}

impl Command {
    async fn read(
        context: &RequestContext<'_>,
        caller: &mut Caller,
        request: &mut Request,
        list_parameters: &[&str],
    ) -> Result<Command, HttpError> {
        let name = context.route.split(request.uri().path()).1.to_owned();
        let allowed = if is_get(request) && name.is_empty() { list_parameters } else { &[] };
        Parameters::parse(request.uri().query().unwrap_or_default())?.allow_only(allowed)?;
        if is_get(request) {
            return Ok(if name.is_empty() { Command::List } else { Command::Get(name) });
        }
        let (method, allowed) =
            if name.is_empty() { (Method::POST, "GET, HEAD, POST") } else { (Method::DELETE, "GET, HEAD, DELETE") };
        if request.method() != method {
            return Err(request::wrong_method(allowed));
        }
        let body = request::read_body(context, caller, request).await?;
        guard::confirm(context, caller).await?;
        Ok(if name.is_empty() { Command::Create(body) } else { Command::Delete(name) })
    }
}

/// 201 for a resource that is served at its `name` below `base`.
fn created(base: &str, thing: &Value) -> Answer {
    let location = format!("{base}/{}", thing["name"].as_str().unwrap_or_default());
    Answer::new(StatusCode::CREATED, thing.to_string()).with(header::LOCATION, &location)
}
