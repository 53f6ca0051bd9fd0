//! `/admin/access`: tells an admin which rules admit records for the identity in `Vivarium-As`.

use super::admin;
use super::context::RequestContext;
use super::response::{self, HttpError};
use crate::auth::Caller;
use poem::http::StatusCode;
use poem::{Request, Response};
use serde::Deserialize;
use std::time::Duration;
use vivarium_storage::runtime::offload;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    collection: String,
    ids: Vec<String>,
}

/// Answers with the collection's rules, and those that admit each record.
pub async fn handle(context: &RequestContext<'_>, caller: Caller, mut request: Request) -> Result<Response, HttpError> {
    let (caller, body) = admin::read_posted(context, caller, &mut request).await?;
    let Body { collection, ids } = serde_json::from_slice(&body).map_err(|error| {
        HttpError::bad_request(format!("The body must be an object with \"collection\" and \"ids\": {error}."))
    })?;
    let _slot = context.service.admission().admit().await?;
    let (database, session) = (context.service.database(&caller)?.clone(), caller.session);
    let explain = Box::pin(async move { database.explain_access(&session, &collection, &ids).await });
    Ok(response::json(StatusCode::OK, &offload(Duration::ZERO, explain).await?, context.request_id))
}
