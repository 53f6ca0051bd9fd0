//! The schema as a handler of the HTTP server, which does not depend on async-graphql.

use crate::page::Warnings;
use crate::root::{self, AdminSchema};
use async_graphql::{BatchRequest, ParseRequestError, Request, Response, ServerError, Value};
use vivarium_http::{AdminError, AdminHandler, AdminOperation, AdminResponse, AppState, Metrics, OutsideServices};
use vivarium_schema::{OperationKind, untrusted_json};

/// Builds the admin API over a server's state and query statistics.
pub fn handler(state: AppState, metrics: &Metrics, services: &OutsideServices) -> AdminHandler {
    let schema = root::schema(state, metrics, services);
    Box::new(move |content_type, body| match decode(content_type, body) {
        Ok(request) => Ok(operation(schema.clone(), request)),
        Err(error) => Err(error.to_string()),
    })
}

/// As `async_graphql::http::receive_body`, without compiling its multipart parser.
fn decode(content_type: &str, body: &[u8]) -> Result<Request, ParseRequestError> {
    content_type.parse::<mime::Mime>()?;
    let batch = untrusted_json::from_slice::<BatchRequest>(body);
    batch.map_err(|error| ParseRequestError::InvalidRequest(Box::new(error)))?.into_single()
}

fn operation(schema: AdminSchema, Request { query, operation_name, variables, .. }: Request) -> AdminOperation {
    AdminOperation {
        kind: OperationKind::of(&query, operation_name.as_deref()),
        execute: Box::new(move |caller| {
            let warnings = Warnings::default();
            let mut request = Request::new(&query).variables(variables.clone()).data(caller).data(warnings.clone());
            request.operation_name.clone_from(&operation_name);
            let schema = schema.clone();
            Box::pin(async move { encode(warnings.add_to(schema.execute(request).await)) })
        }),
    }
}

fn encode(response: Response) -> AdminResponse {
    let body = serde_json::to_vec(&response).expect("a response has string keys and no fallible parts");
    let error = |ServerError { message, extensions, .. }| match extensions.as_ref().and_then(|all| all.get("code")) {
        Some(Value::String(code)) => AdminError { message, code: Some(code.clone()) },
        _ => AdminError { message, code: None },
    };
    AdminResponse { body, errors: response.errors.into_iter().map(error).collect() }
}
