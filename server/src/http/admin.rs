//! `/admin/graphql`, the control plane over HTTP. Only JSON by POST is accepted, which prevents cross-site requests.

use super::accept::ResponseMediaType;
use super::body;
use super::graphql::{body_refusal, method_advice, require_json};
use super::response::{Refusal, respond};
use super::service::HttpService;
use async_graphql_poem::GraphQLRequest;
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Body, FromRequest, Request, Response};
use vivarium_schema::Code;

/// An SDL document of thousands of collections.
const BODY_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Answers a request to the control plane.
pub async fn handle(service: &HttpService, request: Request, request_id: String) -> Response {
    let client = request.remote_addr().as_socket_addr().copied();
    match decode(service, request).await {
        Ok(decoded) => {
            // A schema change can outlast the connection's request timeout.
            let exemptions = service.exemptions();
            let _exemption = client.map(|client| exemptions.begin(client));
            let answer = service.admin().execute(decoded).await;
            for error in &answer.errors {
                tracing::debug!(request_id, message = %error.message, "control plane error");
            }
            let body = serde_json::to_vec(&answer).expect("an answer always has a JSON form");
            respond(StatusCode::OK, ResponseMediaType::Json, body, &request_id)
        }
        Err(refusal) => refusal.into_response(ResponseMediaType::Json, &request_id),
    }
}

async fn decode(service: &HttpService, mut request: Request) -> Result<async_graphql::Request, Refusal> {
    if request.method() != Method::POST {
        let message = method_advice(&request, "The control plane takes POST with JSON only.");
        let refusal = Refusal::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, message);
        return Err(refusal.with_header(header::ALLOW, HeaderValue::from_static("POST")));
    }
    require_json(request.headers())?;
    let body = body::read(&mut request, BODY_BYTES_MAX, service.options().http.arrival_max())
        .await
        .map_err(|error| body_refusal(error, BODY_BYTES_MAX))?;
    // An array would be parsed as a batch or, worse, as positional members of one request.
    if body.iter().find(|byte| !byte.is_ascii_whitespace()) != Some(&b'{') {
        let message = "The body must be a JSON object with a \"query\".";
        return Err(Refusal::new(StatusCode::BAD_REQUEST, Code::BadUserInput, message));
    }
    request.set_body(Body::from_bytes(body));
    let (request, mut body) = request.split();
    let decoded = GraphQLRequest::from_request(&request, &mut body).await.map_err(|error| {
        let message = format!("The body is not the JSON of one GraphQL request: {error}.");
        Refusal::new(StatusCode::BAD_REQUEST, Code::BadUserInput, message)
    })?;
    Ok(decoded.0)
}
