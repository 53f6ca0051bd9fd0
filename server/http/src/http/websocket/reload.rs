//! Ends a socket whose JWT a reload of the configuration has given other rights.

use super::protocol::{Close, CloseCode};
use super::refuse;
use crate::http::context::RequestContext;
use crate::http::credential::Credential;
use crate::http::guard;
use tokio::sync::watch;
use vivarium_schema::auth::Secret;
use vivarium_schema::{Database, Session};

/// Verifies `token` again after each reload, until it no longer gives the rights of `session`. It never returns for a
/// session without a JWT.
pub(super) async fn rights_changed(
    context: &RequestContext<'_>,
    database: &Database,
    session: &Session,
    token: Option<Secret>,
    mut reloads: watch::Receiver<()>,
) -> Close {
    let Some((admitted, token)) = session.as_jwt().zip(token) else { return std::future::pending().await };
    loop {
        reloads.changed().await.expect("the service holds the sender");
        // Boxed, so that an idle socket does not keep the memory of this future.
        let current = match Box::pin(guard::session(context, database, Credential::Bearer(token.expose()))).await {
            Ok(current) => current,
            Err(refusal) => return refuse(context.service, &refusal),
        };
        if !current.as_jwt().is_some_and(|jwt| jwt.subject == admitted.subject && jwt.roles == admitted.roles) {
            return Close::new(CloseCode::TryAgainLater, "The rights of this token have changed. Connect again.");
        }
    }
}
