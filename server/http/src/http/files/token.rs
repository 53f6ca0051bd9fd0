//! `POST /auth/file-token`, and the parameter `t` of a download.

use crate::auth::Caller;
use crate::http::context::RequestContext;
use crate::http::credential::{self, Credential};
use crate::http::guard;
use crate::http::response::{self, HttpError};
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use serde_json::json;
use vivarium_schema::auth::FileCredential;
use vivarium_schema::{Code, Database, Session, scalar};

/// Issues a token for the caller's credential.
pub async fn issue(context: &RequestContext<'_>, caller: &Caller, request: &Request) -> Result<Response, HttpError> {
    if request.method() != Method::POST {
        let refusal = HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, "Send this with POST.");
        return Err(refusal.with_header(header::ALLOW, HeaderValue::from_static("POST")));
    }
    // Otherwise an admin would take its own rights for those of the user that it names.
    if request.headers().contains_key(&credential::VIEW_AS) {
        return Err(HttpError::bad_request(
            "A file token cannot stand for another caller. Send Vivarium-As with the download.",
        ));
    }
    let text = credential::token_text(request);
    let issued = context.service.database(caller)?.file_token_with_text(&caller.session, Some(&text)).await?;
    let mut expires_at = Vec::new();
    scalar::write_date_time(issued.expires_at.cast_signed(), &mut expires_at);
    let body = json!({ "token": issued.token.expose(), "expiresAt": String::from_utf8_lossy(&expires_at) });
    Ok(response::json(StatusCode::OK, &body, context.request_id))
}

/// The value of a parameter of a download. Neither of them needs an encoding.
pub fn parameter<'r>(request: &'r Request, name: &str) -> Option<&'r str> {
    request.uri().query()?.split('&').find_map(|parameter| parameter.strip_prefix(name)?.strip_prefix('='))
}

/// The session that the token of a download stands for; that of a visitor if it has none.
pub async fn session(
    context: &RequestContext<'_>,
    database: &Database,
    request: &Request,
) -> Result<Session, HttpError> {
    let Some(token) = parameter(request, "t") else { return Ok(context.anonymous()) };
    match database.file_credential(token).await? {
        Some(FileCredential::Session(session)) => Ok(session),
        Some(FileCredential::Jwt(text)) => guard::session(context, database, Credential::Bearer(text.expose())).await,
        None => Err(context.reject_token("the file token is invalid, has expired, or its session is no longer valid")),
    }
}
