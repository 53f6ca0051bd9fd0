//! `/admin/access`: tells an admin which rules admit records for the identity in `Vivarium-As`, and why.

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
    collection: Option<String>,
    ids: Vec<String>,
    #[serde(default)]
    why: bool,
}

/// Responds with the rules that admit each record, or with the explanation for one.
pub async fn handle(context: &RequestContext<'_>, caller: Caller, mut request: Request) -> Result<Response, HttpError> {
    let (caller, body) = admin::read_posted(context, caller, &mut request).await?;
    let Body { collection, ids, why } = serde_json::from_slice(&body).map_err(|error| {
        HttpError::bad_request(format!("The body must be an object with \"collection\" and \"ids\": {error}."))
    })?;
    let _slot = context.service.admission().admit().await?;
    let (database, session) = (context.service.database(&caller)?.clone(), caller.session);
    match (why, collection, ids.as_slice()) {
        (true, _, [id]) => {
            let id = id.clone();
            let explain = Box::pin(async move { database.explain_record(&session, &id).await });
            Ok(response::json(StatusCode::OK, &offload(Duration::ZERO, explain).await?, context.request_id))
        }
        (true, ..) => Err(HttpError::bad_request("With \"why\", \"ids\" must have exactly one id.")),
        (false, Some(collection), _) => {
            let explain = Box::pin(async move { database.explain_access(&session, &collection, &ids).await });
            Ok(response::json(StatusCode::OK, &offload(Duration::ZERO, explain).await?, context.request_id))
        }
        (false, None, _) => Err(HttpError::bad_request("The body must have \"collection\", or \"why\": true.")),
    }
}
