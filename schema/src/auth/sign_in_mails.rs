//! The links and codes that were mailed to one address, which may have no user yet, and the wrong guesses at them.
//!
//! Invariant: no cell holds the address. The key is a digest of its index entry, and a link carries it.

use super::account::{MAIL_INTERVAL_MIN, MAILS_MAX};
use super::cells::CellKind;
use super::time::{DAY, MINUTE};
use super::user::{Directory, logins_unindexed};
use super::{Digest, Mail, MailKind, Secret, Sending, Token, TokenKind, invalid_proof};
use crate::{ApiError, TransactionError, meta};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::{Runtime, mutant};
use vivarium_storage::{Key, Space};

const LIFETIME: u64 = 10 * MINUTE;
const CODE_DIGITS: usize = 8;
/// With five codes at a time, a day of guesses succeeds once in two million.
const WRONG_CODES_MAX: usize = 10;
/// How long a wrong code counts. A cell that was not written for so long holds nothing.
pub(super) const MEMORY: u64 = DAY;

/// The cell of one address.
pub(crate) struct SignInMails {
    key: Key,
    state: State,
}

#[derive(Default, Serialize, Deserialize)]
struct State {
    mails: Vec<SentMail>,
    /// When each wrong code came.
    wrong_codes: Vec<u64>,
}

#[derive(Serialize, Deserialize)]
struct SentMail {
    token: Digest,
    /// The digest of `token` and the digits.
    code: Digest,
    sent_at: u64,
    /// Whether its delivery was given up. Its token works until the next mail replaces it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_lost: bool,
}

impl SignInMails {
    /// What still counts at `now`. `login` is in its normal form.
    pub(crate) fn of(
        transaction: &mut Transaction,
        directory: Directory<'_>,
        login: &str,
        now: u64,
    ) -> Result<SignInMails, TransactionError> {
        let key = key(transaction, directory, login)?.ok_or_else(logins_unindexed)?;
        let mut state: State = meta::get(transaction, &key)?.unwrap_or_default();
        state.mails.retain(|mail| now < mail.sent_at + LIFETIME);
        state.wrong_codes.retain(|time| now < time + MEMORY);
        Ok(SignInMails { key, state })
    }

    /// Invalidates the links and codes of an address.
    pub(crate) fn revoke(
        transaction: &mut Transaction,
        directory: Directory<'_>,
        login: &str,
    ) -> Result<(), TransactionError> {
        let Some(key) = key(transaction, directory, login)? else { return Ok(()) };
        let Some(mut state) = meta::get::<State>(transaction, &key)? else { return Ok(()) };
        state.mails.clear();
        SignInMails { key, state }.save(transaction);
        Ok(())
    }

    /// The login and the token's digest in the text of a link.
    pub(crate) fn parse_link(text: &Secret) -> Option<(String, Digest)> {
        let (token, login) = text.expose().split_once('.')?;
        Some((String::from_utf8(URL_SAFE_NO_PAD.decode(login).ok()?).ok()?, Token::parse(token)?.digest))
    }

    /// Issues a link and a code, unless too many were issued recently.
    pub(crate) fn issue(
        mut self,
        transaction: &mut Transaction,
        login: &str,
        sending: Sending,
        runtime: &Runtime,
    ) -> Option<Mail> {
        let now = runtime.now_micros();
        let mails = &mut self.state.mails;
        mails.retain(|mail| !mail.is_lost);
        let is_full = mails.len() >= MAILS_MAX;
        let is_too_soon = mails.iter().any(|mail| now < mail.sent_at + MAIL_INTERVAL_MIN);
        if sending == Sending::First && (is_full || is_too_soon) {
            return None;
        }
        if is_full {
            mails.remove(0);
        }

        let (token, Token { digest, .. }) = Token::generate(TokenKind::Mail, runtime);
        let number = u64::from_le_bytes(runtime.random_bytes()) % 10_u64.pow(CODE_DIGITS as u32);
        let code = Secret::new(format!("{number:0CODE_DIGITS$}"));
        mails.push(SentMail { token: digest, code: code_digest(digest, &code), sent_at: now, is_lost: false });
        if mutant("new-mail-forgets-wrong-codes") {
            self.state.wrong_codes.clear();
        }
        self.save(transaction);
        let token = Secret::new(format!("{}.{}", token.expose(), URL_SAFE_NO_PAD.encode(login)));
        Some(Mail { to: login.to_owned(), kind: MailKind::SignIn, token, code: Some(code) })
    }

    /// Lets the next mail replace the one with this token.
    pub(crate) fn note_lost(mut self, transaction: &mut Transaction, token: Digest) {
        if let Some(mail) = self.state.mails.iter_mut().find(|mail| mail.token == token) {
            mail.is_lost = true;
            self.save(transaction);
        }
    }

    /// The digest of the token that was mailed with a code; `None` if the code is wrong, which is counted.
    ///
    /// It writes the cell for a right code too. So no guess is answered without a commit, and concurrent ones conflict.
    pub(crate) fn guess(
        mut self,
        transaction: &mut Transaction,
        code: &Secret,
        now: u64,
    ) -> Result<Option<Digest>, ApiError> {
        let State { mails, wrong_codes } = &mut self.state;
        if mails.is_empty() {
            return Err(invalid_proof("no code is pending for the address"));
        }
        if wrong_codes.len() >= WRONG_CODES_MAX {
            return Err(invalid_proof("after too many wrong codes, only links work for the address"));
        }
        let token = mails.iter().find(|mail| mail.code == code_digest(mail.token, code)).map(|mail| mail.token);
        if token.is_none() && !mutant("wrong-code-is-not-counted") {
            wrong_codes.push(now);
        }
        self.save(transaction);
        Ok(token)
    }

    /// Uses a token, and with it all links and codes of the address.
    pub(crate) fn redeem(mut self, transaction: &mut Transaction, token: Digest) -> Result<(), ApiError> {
        if !self.state.mails.iter().any(|mail| mail.token == token) {
            return Err(invalid_proof("the emailed token is unknown, was used or has expired"));
        }
        if !mutant("code-is-redeemed-twice") {
            self.state.mails.clear();
        }
        self.save(transaction);
        Ok(())
    }

    fn save(self, transaction: &mut Transaction) {
        if self.state.mails.is_empty() && self.state.wrong_codes.is_empty() {
            transaction.delete(Space::Meta, self.key);
        } else {
            meta::put_confidential(transaction, self.key, &self.state);
        }
    }
}

fn key(transaction: &Transaction, directory: Directory<'_>, login: &str) -> Result<Option<Key>, TransactionError> {
    let address = directory.address_digest(transaction, login)?;
    Ok(address.map(|address| CellKind::SignInMails.key(directory.database, &address.0)))
}

/// People type a code in groups.
fn code_digest(token: Digest, code: &Secret) -> Digest {
    let digits = code.expose().bytes().filter(|byte| !b" -".contains(byte));
    Digest::of(&Vec::from_iter(token.0.into_iter().chain(digits)))
}
