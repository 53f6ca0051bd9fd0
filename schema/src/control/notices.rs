//! The notices that tell a user about their ways to sign in.
//!
//! Invariant: a change and its notice are one commit, so an intruder cannot keep the one and interrupt the other.

use super::Accounts;
use crate::auth::{MailOrder, Notice, NoticeKind};
use crate::catalog::SignInMethod;
use crate::database::transact::Attempt;
use crate::{GlobalId, TransactionError};
use vivarium_storage::runtime::BoxFuture;

/// Which changes of an account queue a notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Announcing {
    /// None, because no email can be sent.
    Nothing,
    /// Only a change of the login.
    NewAddresses,
    /// Also a new passkey or identity.
    Everything,
}

impl<'f> Accounts<'f> {
    /// The same accounts, whose changes queue these notices.
    #[must_use]
    pub fn announcing(self, announcing: Announcing) -> Accounts<'f> {
        Accounts { announcing, ..self }
    }

    /// The notice that takes the place of a `RESET` mail for a user who signs in through a provider.
    ///
    /// # Errors
    /// `NOT_FOUND` if the schema has no `@account(login:)`; node errors.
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

    /// Tells a user that their account has a new way in, which an intruder may have added.
    pub(super) async fn announce(
        self,
        attempt: &mut Attempt<'_>,
        user: GlobalId,
        kind: NoticeKind,
    ) -> Result<(), TransactionError> {
        if self.announcing != Announcing::Everything {
            return Ok(());
        }

        let Some(account) = attempt.account_by_id(user).await? else { return Ok(()) };
        let Some(to) = account.user.recipient(&attempt.catalog).map(str::to_owned) else { return Ok(()) };
        attempt.queue_mail(MailOrder::Notice(Notice { to, kind })).await
    }

    /// Tells the old address of a user, if they had one, that it is no longer their login.
    pub(super) async fn announce_new_address(
        self,
        attempt: &mut Attempt<'_>,
        old: Option<String>,
    ) -> Result<(), TransactionError> {
        let Some(to) = old.filter(|_| self.announcing != Announcing::Nothing) else { return Ok(()) };
        attempt.queue_mail(MailOrder::Notice(Notice { to, kind: NoticeKind::EmailChanged })).await
    }
}
