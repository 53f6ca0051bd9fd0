//! A user's credentials: password hash, identities, passkeys, sessions and mailed tokens, in one cell outside all
//! collections.
//!
//! A token's own cell only points to the account. The token is valid while the account lists it or its session, so one
//! write revokes any number of tokens.

use super::cells::CellKind;
use super::time::{DAY, HOUR, MINUTE, SECOND};
use super::token::Salt;
use super::unproved::Unproved;
use super::user::User;
use super::{
    Digest, LinkedIdentity, Mail, MailKind, MailOrder, Passkey, Secret, Sending, Token, TokenKind, activity,
    invalid_token,
};
use crate::meta::{self, Marker};
use crate::{ApiError, Code, GlobalId, TransactionError};
use serde::{Deserialize, Serialize};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::runtime::{Runtime, mutant};
use vivarium_storage::{DatabaseId, Key, Space, Version};

const SESSION_IDLE_MAX: u64 = 30 * DAY;
const SESSION_AGE_MAX: u64 = 90 * DAY;
/// How long after its sign-in a session may change the ways into its account.
pub(crate) const FRESH_MINUTES: u64 = 10;
/// Maximum sessions per user. A new one evicts the session that would expire first.
const SESSIONS_MAX: usize = 32;
/// How long a replaced token still works, for requests in flight and for a retried refresh.
const REFRESH_GRACE: u64 = 30 * SECOND;
/// Refreshes per session, each of which leaves a cell: more than one every 15 minutes for 90 days.
const REFRESHES_MAX: u32 = 10_000;
/// The minimum interval between two mails of one kind to one address.
pub(super) const MAIL_INTERVAL_MIN: u64 = MINUTE;
/// Valid mailed tokens per user and kind. No more are issued until one expires, so a stranger's requests can neither
/// flood a mailbox nor invalidate a token in it.
pub(super) const MAILS_MAX: usize = 5;

/// A session's new token.
pub struct SignedIn {
    /// The token.
    pub token: Secret,
    /// When the session expires unless it is used.
    pub expires_at: u64,
    /// The user's record.
    pub user: GlobalId,
}

/// The result of a sign-up.
pub enum SignedUp {
    /// The user is signed in.
    SignedIn(SignedIn),
    /// The schema requires verification. The client must not learn which email is to be queued.
    Pending(MailOrder),
}

/// A sign-in that may have been a sign-up.
pub struct Entered {
    /// The new session.
    pub session: SignedIn,
    /// Whether the user is new.
    pub is_created: bool,
}

/// A password hash for the server to compare.
#[derive(Clone)]
pub struct StoredPassword {
    /// The user's record. A pending sign-up has none yet, and its id is all zeros.
    pub user: GlobalId,
    /// The hash, as computed by the server.
    pub hash: Secret,
}

/// A user with its credentials.
pub(crate) struct Account {
    pub user: User,
    pub state: AccountState,
}

/// What a user gets back when a restore brings back its record.
#[derive(Clone, Copy)]
pub(crate) struct Revival {
    /// Whether a password, identities and passkeys that are still stored work again.
    pub keeps_password: bool,
    /// Whether the user was blocked in the state that it comes from.
    pub is_blocked: bool,
}

/// The credential that the first proof of an address leaves, because it is the prover's own.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kept {
    Nothing,
    Password,
    Session(u64),
}

/// The stored form of an account.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct AccountState {
    /// [`User::created`]; `None` if that is the version of this cell.
    created: Option<Version>,
    pub password: Option<String>,
    pub blocked: bool,
    sessions: Vec<UserSession>,
    mails: Vec<SentMail>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub identities: Vec<LinkedIdentity>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passkeys: Vec<Passkey>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unproved: Option<Unproved>,
}

#[derive(Serialize, Deserialize)]
struct UserSession {
    id: u64,
    started_at: u64,
    /// The current token.
    token: Digest,
    issued_at: u64,
    refreshes: u32,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SentMail {
    token: Digest,
    pub kind: MailKind,
    pub to: String,
    sent_at: u64,
    /// Whether its delivery was given up. Its token works until the next mail replaces it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_lost: bool,
}

/// The cell of a session's current or replaced token.
#[derive(Serialize, Deserialize)]
pub(crate) struct SessionToken {
    user: String,
    pub session: u64,
    /// For a replaced token, the end of its grace period.
    pub grace_until: Option<u64>,
    /// For a replaced token, what its successor is derived with. Earlier releases wrote none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    salt: Option<Salt>,
}

impl SessionToken {
    /// The token and its account, unless the session was ended. It may have expired.
    pub(crate) async fn resolve(
        transaction: &mut Transaction,
        database: DatabaseId,
        digest: Digest,
    ) -> Result<Option<(SessionToken, Account)>, Error> {
        // Every change of this cell also writes the account, which joins the read set.
        let key = CellKind::SessionToken.key(database, &digest.0);
        let Some(token) = meta::peek::<SessionToken>(transaction, &key)? else { return Ok(None) };
        let account = Account::by_id(transaction, database, &token.user).await?;
        Ok(account.filter(|account| account.session(token.session).is_some()).map(|account| (token, account)))
    }
}

impl Account {
    /// A user's account. It is empty if none is stored, or if the stored one belongs to a deleted record with this id.
    pub(crate) fn of(transaction: &mut Transaction, user: User) -> Result<Account, Error> {
        let mut account = Account { user, state: AccountState::default() };
        let key = account.key();
        transaction.depend_on(Space::Meta, &key);
        if let Some(cell) = transaction.peek(&key)? {
            let state: AccountState = meta::decode(&cell.value)?;
            if state.created.unwrap_or(cell.version) == account.user.created() {
                account.state = state;
            }
            if super::session_cutoff::applies(transaction, account.user.database, cell.version)? {
                account.state.sessions.clear();
                account.state.mails.clear();
            }
        }
        account.state.created = Some(account.user.created()).filter(|created| *created != Transaction::OWN);
        Ok(account)
    }

    /// Resets the account of a record that returns with its creation version, which makes a leftover cell valid again.
    /// A block stays, and no session or mailed token does.
    pub(crate) fn revive(transaction: &mut Transaction, user: User, revival: Revival) -> Result<(), Error> {
        let database = user.database;
        let mut account = Account::of(transaction, user)?;
        if (account.is_empty() && !revival.is_blocked) || mutant("restore-revives-sessions") {
            return Ok(());
        }
        account.drop_lost_identities(transaction)?;
        account.unlink(transaction, &|_| !revival.keeps_password)?;
        let AccountState { password, blocked, sessions, mails, passkeys, .. } = &mut account.state;
        *password = password.take().filter(|_| revival.keeps_password);
        passkeys.retain(|_| revival.keeps_password);
        *blocked |= revival.is_blocked;
        sessions.clear();
        mails.clear();
        account.save(transaction);
        Marker::Revocation(database).touch(transaction);
        Ok(())
    }

    /// Writes a user's account again if it has one, so that it is sealed as its record is.
    pub(crate) fn reseal(transaction: &mut Transaction, user: User) -> Result<(), Error> {
        let account = Account::of(transaction, user)?;
        if transaction.peek(&account.key())?.is_some() {
            account.save(transaction);
        }
        Ok(())
    }

    /// The value of a stored account for a copy of its database, without its sessions and mailed tokens. It is confidential.
    pub(crate) fn copied_cell(source: &Transaction, key: &Key) -> Result<Option<Vec<u8>>, Error> {
        let Some(cell) = source.peek(key)? else { return Ok(None) };
        let state: AccountState = meta::decode(&cell.value)?;
        let created = state.created.or(Some(cell.version));
        let copied = AccountState { created, sessions: Vec::new(), mails: Vec::new(), ..state };
        Ok(Some(serde_json::to_vec(&copied).expect("metadata has a JSON form")))
    }

    pub(super) async fn by_id(
        transaction: &mut Transaction,
        database: DatabaseId,
        id: &str,
    ) -> Result<Option<Account>, Error> {
        let Some(id) = GlobalId::parse(id) else { return Ok(None) };
        User::read(transaction, database, id).await?.map(|user| Account::of(transaction, user)).transpose()
    }

    /// The account that a mailed token was issued for. [`Account::mail`] tells whether the token is still valid.
    pub(crate) async fn by_mail(
        transaction: &mut Transaction,
        database: DatabaseId,
        digest: Digest,
    ) -> Result<Option<Account>, Error> {
        match meta::peek::<String>(transaction, &CellKind::MailToken.key(database, &digest.0))? {
            Some(id) => Account::by_id(transaction, database, &id).await,
            None => Ok(None),
        }
    }

    pub(super) fn key(&self) -> Key {
        CellKind::Account.key(self.user.database, self.user.id.to_string().as_bytes())
    }

    pub(super) fn is_empty(&self) -> bool {
        let AccountState { password, blocked, sessions, mails, identities, passkeys, unproved, created: _ } =
            &self.state;
        let has_links = !identities.is_empty() || !passkeys.is_empty();
        password.is_none() && !blocked && sessions.is_empty() && mails.is_empty() && !has_links && unproved.is_none()
    }

    pub(crate) fn save(&self, transaction: &mut Transaction) {
        meta::put_confidential(transaction, self.key(), &self.state);
    }

    pub(crate) fn stored_password(self) -> Option<StoredPassword> {
        Some(StoredPassword { user: self.user.id, hash: Secret::new(self.state.password?) })
    }

    /// Whether the hash that the server compared is still this user's.
    pub(crate) fn has_password(&self, compared: &StoredPassword) -> bool {
        self.user.id == compared.user && self.state.password.as_deref() == Some(compared.hash.expose())
    }

    /// Sets the password, and invalidates all mailed tokens. The account is then no longer that of an earlier sign-up.
    pub(crate) fn set_password(&mut self, hash: &Secret) {
        self.state.password = Some(hash.expose().to_owned());
        self.state.unproved = None;
        self.state.mails.clear();
    }

    /// Removes every way in but `kept`. Whoever set them up had not proved the address, and its owner now has.
    pub(crate) fn evict(&mut self, transaction: &mut Transaction, kept: Kept) -> Result<(), Error> {
        self.state.unproved = None;
        if kept != Kept::Password && !mutant("first-proof-keeps-password") {
            self.state.password = None;
        }
        self.state.passkeys.retain(|_| mutant("first-proof-keeps-passkey"));
        self.unlink(transaction, &|_| !mutant("first-proof-keeps-identity"))?;
        self.invalidate_all_mails();
        self.end_sessions(transaction, |session| kept != Kept::Session(session));
        Ok(())
    }

    /// Whether a session began within the last [`FRESH_MINUTES`].
    pub(crate) fn is_fresh(&self, session: u64, now: u64) -> bool {
        self.session(session).is_some_and(|session| now < session.started_at + FRESH_MINUTES * MINUTE)
    }

    pub(crate) fn start_session(
        &mut self,
        transaction: &mut Transaction,
        runtime: &Runtime,
    ) -> Result<SignedIn, Error> {
        // From now on the user can write data of their own.
        self.state.unproved = None;
        if self.state.sessions.len() >= SESSIONS_MAX {
            let first = self.session_expiries(transaction)?.into_iter().min().map(|(_, id)| id);
            self.end_sessions(transaction, |id| Some(id) == first);
        }
        let (token, Token { digest, .. }) = Token::generate(TokenKind::Session, runtime);
        let (id, now) = (runtime.random(), runtime.now_micros());
        self.state.sessions.push(UserSession { id, started_at: now, token: digest, issued_at: now, refreshes: 0 });
        self.put_token(transaction, digest, id, None, None);
        Ok(SignedIn { token, expires_at: self.session_expiry(transaction, id)?, user: self.user.id })
    }

    /// Replaces a session's token, and saves the account. The old token's cell stays as long as the session, to detect
    /// its reuse. A token that is replaced already leads to the current one, so all holders of it get the same.
    pub(crate) fn refresh_session(
        &mut self,
        transaction: &mut Transaction,
        (id, text): (u64, &Secret),
        runtime: &Runtime,
    ) -> Result<SignedIn, TransactionError> {
        if let Some(token) = self.current_token(transaction, text)?.filter(|_| !mutant("second-refresh-replaces-token"))
        {
            return Ok(SignedIn { token, expires_at: self.session_expiry(transaction, id)?, user: self.user.id });
        }
        let session = self.state.sessions.iter_mut().find(|session| session.id == id).ok_or_else(invalid_token)?;
        if session.refreshes >= REFRESHES_MAX {
            let message = format!("A session can be refreshed {REFRESHES_MAX} times: sign in again.");
            return Err(ApiError::new(Code::Unauthenticated, message).into());
        }
        let salt: Salt = std::array::from_fn(|_| runtime.random());
        let (token, Token { digest, .. }) = Token::successor(text, salt);
        let (replaced, now) = (session.token, runtime.now_micros());
        *session = UserSession { token: digest, issued_at: now, refreshes: session.refreshes + 1, ..*session };
        let salt = (replaced == Digest::of(text.expose().as_bytes())).then_some(salt);
        self.put_token(transaction, replaced, id, Some(now + REFRESH_GRACE), salt);
        self.put_token(transaction, digest, id, None, None);
        self.save(transaction);
        Marker::Revocation(self.user.database).touch(transaction);
        Ok(SignedIn { token, expires_at: self.session_expiry(transaction, id)?, user: self.user.id })
    }

    /// Ends the sessions for whose ids `ends` returns true, and invalidates the credential caches of the database.
    pub(crate) fn end_sessions(&mut self, transaction: &mut Transaction, ends: impl Fn(u64) -> bool) {
        self.state.sessions.retain(|session| !ends(session.id));
        Marker::Revocation(self.user.database).touch(transaction);
    }

    /// The digest of a session's current token, unless it was ended.
    pub(super) fn session_digest(&self, id: u64) -> Option<Digest> {
        self.session(id).map(|session| session.token)
    }

    /// When a session expires unless it is used; 0 if it was ended.
    pub(super) fn session_expiry(&self, transaction: &Transaction, id: u64) -> Result<u64, Error> {
        let (Some(session), database) = (self.session(id), self.user.database) else { return Ok(0) };
        // Backups omit token cells.
        if transaction.peek(&CellKind::SessionToken.key(database, &session.token.0))?.is_none() {
            return Ok(0);
        }
        let used_at = activity::last_use(transaction, database, session.token)?.unwrap_or(0).max(session.issued_at);
        Ok((used_at + SESSION_IDLE_MAX).min(session.started_at + SESSION_AGE_MAX))
    }

    /// The expiry and id of each session.
    pub(crate) fn session_expiries(&self, transaction: &Transaction) -> Result<Vec<(u64, u64)>, Error> {
        self.state
            .sessions
            .iter()
            .map(|session| Ok((self.session_expiry(transaction, session.id)?, session.id)))
            .collect()
    }

    /// Issues a token for the address `to`, unless too many were issued recently.
    pub(crate) fn issue_mail(
        &mut self,
        transaction: &mut Transaction,
        to: String,
        kind: MailKind,
        sending: Sending,
        runtime: &Runtime,
    ) -> Option<Mail> {
        let now = runtime.now_micros();
        self.state.mails.retain(|mail| now < mail.expires_at() && !(mail.is_lost && mail.kind == kind));
        let earlier = || self.state.mails.iter().filter(|mail| mail.kind == kind);
        let is_full = earlier().count() >= MAILS_MAX;
        let is_too_soon = earlier().any(|mail| mail.to == to && now < mail.sent_at + MAIL_INTERVAL_MIN);
        if sending == Sending::First && (is_full || is_too_soon) {
            return None;
        }
        if let Some(oldest) = self.state.mails.iter().position(|mail| is_full && mail.kind == kind) {
            self.state.mails.remove(oldest);
        }

        let (token, Token { digest, .. }) = Token::generate(TokenKind::Mail, runtime);
        meta::put(transaction, CellKind::MailToken.key(self.user.database, &digest.0), &self.user.id.to_string());
        self.state.mails.push(SentMail { token: digest, kind, to: to.clone(), sent_at: now, is_lost: false });
        Some(Mail { to, kind, token, code: None })
    }

    /// The mail with this token, unless it was used or has expired.
    pub(crate) fn mail(&self, digest: Digest, now: u64) -> Option<&SentMail> {
        self.state.mails.iter().find(|mail| mail.token == digest && now < mail.expires_at())
    }

    /// Lets the next mail of its kind replace the one with this token, and saves the account.
    pub(crate) fn note_lost_mail(mut self, transaction: &mut Transaction, digest: Digest) {
        if let Some(mail) = self.state.mails.iter_mut().find(|mail| mail.token == digest) {
            mail.is_lost = true;
            self.save(transaction);
        }
    }

    pub(crate) fn invalidate_mails(&mut self, kind: MailKind) {
        self.state.mails.retain(|mail| mail.kind != kind);
    }

    pub(crate) fn invalidate_all_mails(&mut self) {
        self.state.mails.clear();
    }

    pub(crate) fn has_session(&self, id: u64) -> bool {
        self.session(id).is_some()
    }

    fn session(&self, id: u64) -> Option<&UserSession> {
        self.state.sessions.iter().find(|session| session.id == id)
    }

    /// The current token of the session whose token `text` was; `None` if it still is, or if a salt is missing.
    fn current_token(&self, transaction: &Transaction, text: &Secret) -> Result<Option<Secret>, Error> {
        let mut successor = None;
        for _ in 0..=REFRESHES_MAX {
            let text = successor.as_ref().unwrap_or(text);
            let key = CellKind::SessionToken.key(self.user.database, &Digest::of(text.expose().as_bytes()).0);
            match meta::peek::<SessionToken>(transaction, &key)? {
                Some(SessionToken { grace_until: None, .. }) => return Ok(successor),
                Some(SessionToken { salt: Some(salt), .. }) => successor = Some(Token::successor(text, salt).0),
                _ => break,
            }
        }
        Ok(None)
    }

    fn put_token(
        &self,
        transaction: &mut Transaction,
        digest: Digest,
        session: u64,
        grace_until: Option<u64>,
        salt: Option<Salt>,
    ) {
        let token = SessionToken { user: self.user.id.to_string(), session, grace_until, salt };
        meta::put(transaction, CellKind::SessionToken.key(self.user.database, &digest.0), &token);
    }
}

impl SentMail {
    fn expires_at(&self) -> u64 {
        match self.kind {
            MailKind::Verify => self.sent_at + DAY,
            MailKind::Reset | MailKind::NewEmail => self.sent_at + HOUR,
            // No account lists it.
            MailKind::SignIn => self.sent_at,
        }
    }
}
