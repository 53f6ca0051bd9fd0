//! The sign-ups that wait for the proof of their address, and have no record yet.
//!
//! Each has one confidential cell, which a cell of its address and a cell of each of its tokens point to. The keys of
//! the sign-ups sort by age, and one more cell has the sum of their sizes.
//!
//! A proof and an erasure find the sign-ups of an address by a digest of its entry in the index of logins. So a sign-up
//! ends when a new index changes that digest: its tokens stop working, and the hourly cleanup removes it.
//!
//! Invariant: only the confidential cell holds the address, and no master key is needed to remove any of the cells.

use super::account::{MAIL_INTERVAL_MIN, MAILS_MAX};
use super::cells::CellKind;
use super::mail::is_one_recipient;
use super::time::{DAY, MINUTE};
use super::user::Directory;
use super::{Digest, Mail, MailKind, Sending, Token, TokenKind, normalize_login};
use crate::{GlobalId, meta};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use vivarium_consensus::{Error, RangeCursor, Transaction};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DatabaseId, Key, Space};

/// How long a token is valid. A cell that was not written for so long holds nothing.
pub(super) const LIFETIME: u64 = DAY;
/// Room for a form that is sent a few times, and for the owner's beside it.
const PER_ADDRESS_MAX: usize = 5;
/// For all sign-ups of a database, which every node stores: about 60,000 small ones, or 1,000 of the largest.
const BYTES_MAX: u64 = 64 << 20;
/// What the cells of a sign-up take beside its data, roughly.
const OVERHEAD_BYTES: u64 = 1 << 10;
/// Each sign-up gets its mail at once, or a stranger's could keep the owner's from being sent. So the limit of one mail
/// a minute holds only on average, over this time.
const MAIL_WINDOW: u64 = 10 * MINUTE;

/// What a person has sent to sign up.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SignUpForm {
    /// In its normal form.
    pub login: String,
    pub password_hash: String,
    /// The other fields of the record.
    pub data_json: Option<String>,
    /// What the names in the data stood for, so that it can follow a rename.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub numbers: BTreeMap<String, i64>,
}

/// The pending sign-ups of one address.
pub(crate) struct PendingSignUps {
    database: DatabaseId,
    address: Digest,
    state: AddressState,
}

#[derive(Default, Serialize, Deserialize)]
struct AddressState {
    /// The oldest first.
    sign_ups: Vec<SignUpId>,
    /// When each mail within the last [`MAIL_WINDOW`] was issued.
    mailed_at: Vec<u64>,
}

#[derive(Serialize, Deserialize)]
struct SignUp {
    form: SignUpForm,
    address: Digest,
    mails: Vec<SentMail>,
}

#[derive(Serialize, Deserialize)]
struct SentMail {
    token: Digest,
    sent_at: u64,
    /// Whether its delivery was given up. Its token works until the next mail replaces it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_lost: bool,
}

/// Identifies a pending sign-up in its database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignUpId {
    requested_at: u64,
    random: u64,
    /// What it counts towards [`BYTES_MAX`].
    bytes: u64,
}

impl PendingSignUps {
    /// `None` while the index of logins is being built. `login` is in its normal form.
    pub(crate) fn of(
        transaction: &mut Transaction,
        directory: Directory<'_>,
        login: &str,
    ) -> Result<Option<PendingSignUps>, Error> {
        let Some(address) = directory.address_digest(transaction, login)? else { return Ok(None) };
        PendingSignUps::read(transaction, directory.database, address).map(Some)
    }

    /// The form of the sign-up that a token was mailed for, unless it has expired or ended.
    pub(crate) fn form_of_token(
        transaction: &mut Transaction,
        directory: Directory<'_>,
        token: Digest,
        now: u64,
    ) -> Result<Option<SignUpForm>, Error> {
        let database = directory.database;
        let Some(id) = meta::get::<SignUpId>(transaction, &token_key(database, token))? else { return Ok(None) };
        let Some(sign_up) = meta::get::<SignUp>(transaction, &id.key(database))? else { return Ok(None) };
        let is_valid = sign_up.mails.iter().any(|mail| mail.token == token && now < mail.sent_at + LIFETIME);
        if !is_valid || sign_up.is_orphaned(transaction, directory)? {
            return Ok(None);
        }
        Ok(Some(sign_up.form))
    }

    /// Whether the sign-up with this key has ended because the index of logins was replaced.
    pub(super) fn is_orphaned(transaction: &Transaction, directory: Directory<'_>, key: &Key) -> Result<bool, Error> {
        let Some(sign_up) = meta::peek::<SignUp>(transaction, key)? else { return Ok(false) };
        sign_up.is_orphaned(transaction, directory)
    }

    /// Removes all sign-ups of an address.
    pub(crate) fn end(transaction: &mut Transaction, directory: Directory<'_>, login: &str) -> Result<(), Error> {
        let Some(pending) = PendingSignUps::of(transaction, directory, login)? else { return Ok(()) };
        for id in pending.state.sign_ups {
            id.remove(transaction, directory.database)?;
        }
        Ok(())
    }

    /// Removes the sign-ups for the address of a record that this transaction erases, if that is a user.
    pub(crate) async fn erase(
        transaction: &mut Transaction,
        directory: Directory<'_>,
        record: GlobalId,
    ) -> Result<(), Error> {
        if !directory.covers(record) || transaction.peek(&total_key(directory.database))?.is_none() {
            return Ok(());
        }
        let mut before = transaction.at(transaction.version())?;
        let ended = async {
            let user = directory.by_id(&mut before, record).await?;
            let Some(login) = user.as_ref().and_then(|user| user.login(directory.catalog)) else { return Ok(()) };
            PendingSignUps::end(transaction, directory, &normalize_login(login))
        };
        match ended.await {
            // Nobody can read these sign-ups either, and the hourly cleanup removes them.
            Err(Error::KeyMissing(_)) => Ok(()),
            ended => ended,
        }
    }

    /// Removes the sign-up with this id in its key, if it is still there.
    pub(super) fn remove(transaction: &mut Transaction, database: DatabaseId, id: &[u8]) -> Result<(), Error> {
        match SignUpId::parse(id) {
            Some(id) => id.remove(transaction, database),
            None => Ok(()),
        }
    }

    /// Stores a sign-up, after dropping the oldest ones if a bound is full.
    pub(crate) async fn add(
        self,
        transaction: &mut Transaction,
        form: SignUpForm,
        runtime: &Runtime,
    ) -> Result<SignUpId, Error> {
        let PendingSignUps { database, address, state } = self;
        let bytes = OVERHEAD_BYTES + form.data_json.as_ref().map_or(0, String::len) as u64;
        let id = SignUpId { requested_at: runtime.now_micros(), random: runtime.random(), bytes };
        if state.sign_ups.len() >= PER_ADDRESS_MAX {
            state.sign_ups[0].remove(transaction, database)?;
        }
        make_room(transaction, database, bytes).await?;

        let total = total_bytes(transaction, database)?;
        meta::put(transaction, total_key(database), &(total + bytes));
        let mut pending = PendingSignUps::read(transaction, database, address)?;
        pending.state.sign_ups.push(id);
        pending.save(transaction);
        meta::put_confidential(transaction, id.key(database), &SignUp { form, address, mails: Vec::new() });
        Ok(id)
    }

    /// The address's newest sign-up.
    pub(crate) fn newest(&self) -> Option<SignUpId> {
        self.state.sign_ups.last().copied()
    }

    /// Issues a token for a sign-up, unless that has ended or too many were issued.
    pub(crate) fn issue_mail(
        mut self,
        transaction: &mut Transaction,
        id: SignUpId,
        sending: Sending,
        runtime: &Runtime,
    ) -> Result<Option<Mail>, Error> {
        let now = runtime.now_micros();
        let Some(mut sign_up) = meta::get::<SignUp>(transaction, &id.key(self.database))? else { return Ok(None) };
        let has_expired = now >= sign_up.mails.last().map_or(id.requested_at, |mail| mail.sent_at) + LIFETIME;
        if has_expired || sign_up.address != self.address || !is_one_recipient(&sign_up.form.login) {
            return Ok(None);
        }

        let mut replaced = Vec::from_iter(sign_up.mails.extract_if(.., |mail| mail.is_lost));
        self.state.mailed_at.retain(|time| now < time + MAIL_WINDOW);
        let is_full = sign_up.mails.len() >= MAILS_MAX;
        let is_too_soon = sign_up.mails.last().is_some_and(|mail| now < mail.sent_at + MAIL_INTERVAL_MIN)
            || self.state.mailed_at.len() as u64 >= MAIL_WINDOW / MAIL_INTERVAL_MIN;
        if sending == Sending::First && (is_full || is_too_soon) {
            return Ok(None);
        }
        replaced.extend(is_full.then(|| sign_up.mails.remove(0)));
        for mail in replaced {
            transaction.delete(Space::Meta, token_key(self.database, mail.token));
        }

        let (token, Token { digest, .. }) = Token::generate(TokenKind::Mail, runtime);
        meta::put(transaction, token_key(self.database, digest), &id);
        sign_up.mails.push(SentMail { token: digest, sent_at: now, is_lost: false });
        meta::put_confidential(transaction, id.key(self.database), &sign_up);
        self.state.mailed_at.push(now);
        self.save(transaction);
        Ok(Some(Mail { to: sign_up.form.login, kind: MailKind::Verify, token, code: None }))
    }

    /// Lets the next mail replace the one with this token, if that is for a pending sign-up.
    pub(crate) fn note_lost(transaction: &mut Transaction, database: DatabaseId, token: Digest) -> Result<(), Error> {
        let Some(id) = meta::get::<SignUpId>(transaction, &token_key(database, token))? else { return Ok(()) };
        let Some(mut sign_up) = meta::get::<SignUp>(transaction, &id.key(database))? else { return Ok(()) };
        let Some(mail) = sign_up.mails.iter_mut().find(|mail| mail.token == token) else { return Ok(()) };
        mail.is_lost = true;

        let mut pending = PendingSignUps::read(transaction, database, sign_up.address)?;
        pending.state.mailed_at.retain(|time| *time != mail.sent_at);
        pending.save(transaction);
        meta::put_confidential(transaction, id.key(database), &sign_up);
        Ok(())
    }

    fn read(transaction: &mut Transaction, database: DatabaseId, address: Digest) -> Result<PendingSignUps, Error> {
        let state = meta::get(transaction, &address_key(database, address))?.unwrap_or_default();
        Ok(PendingSignUps { database, address, state })
    }

    fn save(self, transaction: &mut Transaction) {
        let key = address_key(self.database, self.address);
        if self.state.sign_ups.is_empty() {
            transaction.delete(Space::Meta, key);
        } else {
            meta::put(transaction, key, &self.state);
        }
    }
}

impl SignUp {
    /// Whether its address no longer leads to it.
    fn is_orphaned(&self, transaction: &Transaction, directory: Directory<'_>) -> Result<bool, Error> {
        Ok(directory.address_digest(transaction, &self.form.login)? != Some(self.address))
    }
}

impl SignUpId {
    fn parse(id: &[u8]) -> Option<SignUpId> {
        let number = |at: usize| Some(u64::from_be_bytes(*id.get(at..)?.first_chunk()?));
        Some(SignUpId { requested_at: number(0)?, random: number(8)?, bytes: number(16)? })
    }

    fn key(self, database: DatabaseId) -> Key {
        CellKind::SignUp.key(database, &[self.requested_at, self.random, self.bytes].map(u64::to_be_bytes).concat())
    }

    /// Removes the sign-up, and what points to it.
    fn remove(self, transaction: &mut Transaction, database: DatabaseId) -> Result<(), Error> {
        let key = self.key(database);
        match meta::get::<SignUp>(transaction, &key) {
            Ok(None) => return Ok(()),
            Ok(Some(sign_up)) => {
                for mail in sign_up.mails {
                    transaction.delete(Space::Meta, token_key(database, mail.token));
                }
                let mut pending = PendingSignUps::read(transaction, database, sign_up.address)?;
                pending.state.sign_ups.retain(|id| *id != self);
                pending.save(transaction);
            }
            // The hourly cleanup finds the cells that point to it.
            Err(Error::KeyMissing(_)) => {}
            Err(error) => return Err(error),
        }
        transaction.delete(Space::Meta, key);

        match total_bytes(transaction, database)?.saturating_sub(self.bytes) {
            0 => transaction.delete(Space::Meta, total_key(database)),
            total => meta::put(transaction, total_key(database), &total),
        }
        Ok(())
    }
}

/// Drops the oldest sign-ups of a database until so many bytes fit.
async fn make_room(transaction: &mut Transaction, database: DatabaseId, bytes: u64) -> Result<(), Error> {
    let mut cursor = RangeCursor::new(Space::Meta, CellKind::SignUp.range(database));
    while total_bytes(transaction, database)? + bytes > BYTES_MAX {
        let Some((key, _)) = cursor.next(transaction, 1).await?.and_then(|mut rows| rows.pop()) else { break };
        let (_, _, id) = CellKind::split(&key).expect("the range has only sign-ups");
        PendingSignUps::remove(transaction, database, id)?;
    }
    Ok(())
}

fn total_bytes(transaction: &mut Transaction, database: DatabaseId) -> Result<u64, Error> {
    Ok(meta::get(transaction, &total_key(database))?.unwrap_or(0))
}

fn total_key(database: DatabaseId) -> Key {
    CellKind::SignUpBytes.key(database, &[])
}

fn address_key(database: DatabaseId, address: Digest) -> Key {
    CellKind::SignUpAddress.key(database, &address.0)
}

fn token_key(database: DatabaseId, token: Digest) -> Key {
    CellKind::SignUpToken.key(database, &token.0)
}
