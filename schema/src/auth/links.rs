//! A user's identities at providers, and its passkeys. Both are listed in the account.
//!
//! An identity's own cell only points to a user, as a token's does. It counts while that user's account lists it.

use super::Digest;
use super::account::{Account, AccountState};
use super::cells::CellKind;
use crate::{ApiError, Code, GlobalId, meta};
use serde::{Deserialize, Serialize};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DatabaseId, Key, Space};

/// Of identities, and of passkeys, for one user. Every check of a session reads them.
const LINKS_MAX: usize = 8;
/// Of a passkey's name, for the same reason.
const NAME_CHARACTERS_MAX: usize = 100;

/// What a provider has vouched for.
#[derive(Clone, Debug)]
pub struct ProvedIdentity {
    /// The provider's name in the configuration.
    pub provider: String,
    /// Whose subjects these are.
    pub issuer: String,
    /// The user at the issuer.
    pub subject: String,
    /// The user's address, if the provider has verified it.
    pub address: Option<String>,
    /// Whether the address also leads into an account that exists.
    pub links_by_address: bool,
}

/// An identity with which a user signs in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedIdentity {
    /// The digest of its issuer and its subject.
    pub id: Digest,
    /// The provider's name when it was linked.
    pub provider: String,
    /// The verified address that it had then.
    pub address: Option<String>,
    /// When it was linked.
    pub created_at: u64,
}

/// A WebAuthn credential. The server checks its signatures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passkey {
    /// Its credential id, in base64url.
    pub id: String,
    /// Its SubjectPublicKeyInfo, in base64url.
    pub public_key: String,
    /// The authenticator's count of signatures; 0 if it keeps none.
    pub counter: u32,
    /// When it was added.
    pub created_at: u64,
    /// What its owner calls it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When it last signed in. Earlier releases do not record that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used_at: Option<u64>,
}

/// What [`Account::remove_link`] has removed.
#[derive(Clone, Copy)]
pub(crate) enum LinkKind {
    Identity,
    Passkey,
}

impl ProvedIdentity {
    pub(crate) fn id(&self) -> Digest {
        let length = (self.issuer.len() as u64).to_be_bytes();
        Digest::of(&[&length[..], self.issuer.as_bytes(), self.subject.as_bytes()].concat())
    }
}

impl Account {
    /// The account that an identity is linked to.
    pub(crate) async fn by_identity(
        transaction: &mut Transaction,
        database: DatabaseId,
        id: Digest,
    ) -> Result<Option<Account>, Error> {
        let Some(user) = meta::get::<String>(transaction, &key(database, id))? else { return Ok(None) };
        let account = Account::by_id(transaction, database, &user).await?;
        Ok(account.filter(|account| account.state.identities.iter().any(|identity| identity.id == id)))
    }

    /// Links an identity that no user has. The caller saves the account.
    pub(crate) fn link(
        &mut self,
        transaction: &mut Transaction,
        proved: &ProvedIdentity,
        now: u64,
    ) -> Result<(), ApiError> {
        let (id, provider) = (proved.id(), proved.provider.clone());
        let identity = LinkedIdentity { id, provider, address: proved.address.clone(), created_at: now };
        self.add_identity(transaction, identity)
    }

    /// As [`Account::link`], for an identity that was proved elsewhere.
    pub(crate) fn add_identity(
        &mut self,
        transaction: &mut Transaction,
        identity: LinkedIdentity,
    ) -> Result<(), ApiError> {
        check_room(self.state.identities.len(), "identities")?;
        meta::put(transaction, key(self.user.database, identity.id), &self.user.id.to_string());
        self.state.identities.push(identity);
        Ok(())
    }

    /// Adds a passkey, in place of one with its id. The caller saves the account.
    pub(crate) fn add_passkey(&mut self, passkey: Passkey) -> Result<(), ApiError> {
        let name = passkey.name.as_deref().unwrap_or_default();
        if name.chars().count() > NAME_CHARACTERS_MAX || name.chars().any(char::is_control) {
            let message =
                format!("A passkey's name has at most {NAME_CHARACTERS_MAX} characters, and no control character.");
            return Err(ApiError::new(Code::BadUserInput, message));
        }
        self.state.passkeys.retain(|known| known.id != passkey.id);
        check_room(self.state.passkeys.len(), "passkeys")?;
        self.state.passkeys.push(passkey);
        Ok(())
    }

    /// Removes the identities that `removes` chooses, with their cells. The caller saves the account.
    pub(crate) fn unlink(
        &mut self,
        transaction: &mut Transaction,
        removes: &dyn Fn(Digest) -> bool,
    ) -> Result<(), Error> {
        for identity in self.state.identities.extract_if(.., |identity| removes(identity.id)) {
            release(transaction, self.user.database, identity.id, self.user.id)?;
        }
        Ok(())
    }

    /// Removes the identity or the passkey with this id, if there is one. The caller saves the account.
    pub(crate) fn remove_link(&mut self, transaction: &mut Transaction, id: &str) -> Result<Option<LinkKind>, Error> {
        let has_identity = self.state.identities.iter().any(|identity| identity.id.to_string() == id);
        let has_passkey = self.state.passkeys.iter().any(|passkey| passkey.id == id);
        self.unlink(transaction, &|identity| identity.to_string() == id)?;
        self.state.passkeys.retain(|passkey| passkey.id != id);
        Ok(if has_identity { Some(LinkKind::Identity) } else { has_passkey.then_some(LinkKind::Passkey) })
    }

    /// Forgets the identities that went to other users while this one was gone.
    pub(super) fn drop_lost_identities(&mut self, transaction: &mut Transaction) -> Result<(), Error> {
        for identity in std::mem::take(&mut self.state.identities) {
            if points_to(transaction, self.user.database, identity.id, self.user.id)? {
                self.state.identities.push(identity);
            }
        }
        Ok(())
    }

    /// Deletes the account of an erased record, and the cells of its identities.
    pub(crate) fn erase(transaction: &mut Transaction, database: DatabaseId, user: GlobalId) -> Result<(), Error> {
        let key = CellKind::Account.key(database, user.to_string().as_bytes());
        let state = match meta::get::<AccountState>(transaction, &key) {
            // The hourly cleanup finds the cells that point to nobody.
            Err(Error::KeyMissing(_)) => None,
            state => state?,
        };
        for identity in
            state.iter().flat_map(|state| &state.identities).filter(|_| !mutant("identity-outlives-erasure"))
        {
            release(transaction, database, identity.id, user)?;
        }
        transaction.delete(Space::Meta, key);
        Ok(())
    }
}

fn release(transaction: &mut Transaction, database: DatabaseId, id: Digest, user: GlobalId) -> Result<(), Error> {
    if points_to(transaction, database, id, user)? {
        transaction.delete(Space::Meta, key(database, id));
    }
    Ok(())
}

fn points_to(transaction: &mut Transaction, database: DatabaseId, id: Digest, user: GlobalId) -> Result<bool, Error> {
    Ok(meta::get::<String>(transaction, &key(database, id))? == Some(user.to_string()))
}

fn check_room(count: usize, what: &str) -> Result<(), ApiError> {
    if count < LINKS_MAX {
        return Ok(());
    }
    Err(ApiError::new(
        Code::PreconditionFailed,
        format!("An account has at most {LINKS_MAX} {what}: remove one first."),
    ))
}

fn key(database: DatabaseId, id: Digest) -> Key {
    CellKind::Identity.key(database, &id.0)
}
