//! Mails whose delivery was given up.
//!
//! Invariant: a lost mail keeps nobody from asking again. Its token stays valid until then, because a service may have
//! sent a mail without saying so.

use super::Accounts;
use crate::TransactionError;
use crate::auth::account::Account;
use crate::auth::pending_sign_ups::PendingSignUps;
use crate::auth::sign_in_mails::SignInMails;
use crate::auth::{Mail, Token};
use vivarium_storage::runtime::BoxFuture;

impl<'f> Accounts<'f> {
    /// Stops counting a mail against the limits of its address.
    ///
    /// # Errors
    /// Node errors.
    pub fn note_lost_mail(self, mail: &'f Mail) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options().without_quota(), |attempt| {
                    Box::pin(async move {
                        if let Some((login, token)) = SignInMails::parse_link(&mail.token) {
                            let mails = attempt.sign_in_mails(&login)?;
                            mails.note_lost(&mut attempt.transaction, token);
                            return Ok(());
                        }

                        let Some(Token { digest, .. }) = Token::parse(mail.token.expose()) else { return Ok(()) };
                        PendingSignUps::note_lost(&mut attempt.transaction, self.database.id(), digest)?;
                        let account = Account::by_mail(&mut attempt.transaction, self.database.id(), digest).await?;
                        if let Some(account) = account {
                            account.note_lost_mail(&mut attempt.transaction, digest);
                        }
                        Ok(())
                    })
                })
                .await
        })
    }
}
