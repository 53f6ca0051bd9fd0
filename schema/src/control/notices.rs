//! The notices that tell a user about their ways to sign in. Finding one writes nothing.

use super::Accounts;
use crate::auth::{Notice, NoticeKind, ProvedIdentity};
use crate::catalog::SignInMethod;
use crate::{GlobalId, TransactionError};
use vivarium_storage::runtime::BoxFuture;

impl<'f> Accounts<'f> {
    /// A notice for a user's login. `None` if the user is gone, or the login is no recipient.
    ///
    /// # Errors
    /// `NOT_FOUND` if the schema has no `@account(login:)`; node errors.
    pub fn notice(self, user: GlobalId, kind: NoticeKind) -> BoxFuture<'f, Result<Option<Notice>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_read().await?;
            let Some(account) = attempt.account_by_id(user).await? else { return Ok(None) };
            Ok(account.user.recipient(&attempt.catalog).map(|to| Notice { to: to.to_owned(), kind }))
        })
    }

    /// The notice that takes the place of a `RESET` mail for a user who signs in through a provider.
    ///
    /// # Errors
    /// As [`Accounts::notice`].
    pub fn provider_notice(self, login: &'f str) -> BoxFuture<'f, Result<Option<Notice>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_read().await?;
            let Some(account) = attempt.account_by_login(login).await? else { return Ok(None) };
            let offers_reset = attempt.has_method(SignInMethod::Password) && !account.state.blocked;
            if !offers_reset || !attempt.belongs_to_provider(&account) {
                return Ok(None);
            }
            let kind = NoticeKind::UseProvider(account.state.identities[0].provider.clone());
            Ok(account.user.recipient(&attempt.catalog).map(|to| Notice { to: to.to_owned(), kind }))
        })
    }

    /// Whether an identity is linked to a user.
    ///
    /// # Errors
    /// Node errors.
    pub fn is_linked(self, proved: &'f ProvedIdentity) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Box::pin(async move { Ok(self.database.begin_read().await?.account_by_identity(proved).await?.is_some()) })
    }
}
