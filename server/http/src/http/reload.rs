//! Ends a socket or a stream whose JWT a reload of the configuration has given other rights.

use super::context::RequestContext;
use super::credential::Credential;
use super::guard;
use super::response::HttpError;
use tokio::sync::watch;
use vivarium_schema::auth::Secret;
use vivarium_schema::{Code, Database, Session};

/// Verifies `token` again after each reload, until it no longer gives the rights of `session`. It never returns for a
/// session without a JWT.
pub(super) async fn rights_changed(
    context: &RequestContext<'_>,
    database: &Database,
    session: &Session,
    token: Option<Secret>,
    mut reloads: watch::Receiver<()>,
) -> HttpError {
    let Some((admitted, token)) = session.as_jwt().zip(token) else { return std::future::pending().await };
    loop {
        reloads.changed().await.expect("the service holds the sender");
        // Boxed, so that an idle connection does not keep the memory of this future.
        let current = match Box::pin(guard::session(context, database, Credential::Bearer(token.expose()))).await {
            Ok(current) => current,
            Err(refusal) => return refusal,
        };
        if !current.as_jwt().is_some_and(|jwt| jwt.subject == admitted.subject && jwt.roles == admitted.roles) {
            return HttpError::of(Code::Unavailable, "The rights of this token have changed. Connect again.");
        }
    }
}
