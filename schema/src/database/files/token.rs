//! Issues and opens file tokens, with which a URL names its caller: an `<img>` sends no header.

use crate::auth::{self, FileCredential, file_token};
use crate::{Database, Session, TransactionError, commit};
use vivarium_consensus::Consistency;
use vivarium_storage::runtime::BoxFuture;

/// A credential for downloads only.
pub struct FileToken {
    /// The value of the parameter `t`.
    pub token: auth::Secret,
    /// When it expires at the latest, in microseconds. It also ends with the credential that it stands for.
    pub expires_at: u64,
}

impl Database {
    /// A token that stands for the caller's session, key or JWT.
    ///
    /// # Errors
    /// `UNAUTHENTICATED`, also for a caller without a credential; node errors.
    pub fn file_token<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<FileToken, TransactionError>> {
        self.file_token_with_text(session, None)
    }

    /// As [`Database::file_token`]. With the text of the caller's JWT, the token also ends when its issuer's settings or
    /// keys no longer accept that text.
    ///
    /// # Errors
    /// The same.
    pub fn file_token_with_text<'f>(
        &'f self,
        session: &'f Session,
        jwt_text: Option<&'f auth::Secret>,
    ) -> BoxFuture<'f, Result<FileToken, TransactionError>> {
        let issued = self.transact(self.control_options().without_quota().without_triggers(), move |attempt| {
            Box::pin(async move {
                attempt.identify(session).await?;
                let (database, runtime) = (self.id(), self.node().runtime());
                let grant =
                    file_token::Grant::of(session, jwt_text, &mut attempt.transaction, database, attempt.now).await?;
                // A database that only knows JWTs may have none yet.
                auth::create_cursor_key(&mut attempt.transaction, database, runtime)?;
                let key =
                    auth::cursor_key(&mut attempt.transaction, database).await?.ok_or_else(auth::invalid_token)?;
                Ok(FileToken { token: grant.seal(key), expires_at: grant.expires_at })
            })
        });
        Box::pin(issued)
    }

    /// The session that a token of [`Database::file_token`] stands for; `None` if it is invalid. That session has yet to
    /// be authenticated.
    ///
    /// # Errors
    /// Node errors.
    pub fn open_file_token<'f>(&'f self, token: &'f str) -> BoxFuture<'f, Result<Option<Session>, TransactionError>> {
        Box::pin(async move {
            Ok(match self.file_credential(token).await? {
                Some(FileCredential::Session(session)) => Some(session),
                Some(FileCredential::Jwt(_)) | None => None,
            })
        })
    }

    /// What any file token stands for; `None` if it is invalid.
    ///
    /// # Errors
    /// Node errors.
    pub fn file_credential<'f>(
        &'f self,
        token: &'f str,
    ) -> BoxFuture<'f, Result<Option<FileCredential>, TransactionError>> {
        Box::pin(async move {
            // The key or the session may be newer than this node's store.
            for consistency in [Consistency::Stale, Consistency::Strong] {
                let mut transaction = commit::begin(self.node(), consistency, self.default_deadline()).await?;
                transaction.read_only();
                let Some(key) = auth::cursor_key(&mut transaction, self.id()).await? else { continue };
                let now = self.node().runtime().now_micros();
                let grant = file_token::Grant::open(token, key).filter(|grant| now < grant.expires_at);
                let Some(grant) = grant else { break };
                if let Some(credential) = grant.into_credential(&mut transaction, self.id()).await? {
                    return Ok(Some(credential));
                }
            }
            Ok(None)
        })
    }
}
