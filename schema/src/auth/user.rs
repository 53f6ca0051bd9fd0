//! Finds users: the records of the `@account` collection, by id, login or JWT subject. No rules apply here.

use super::mail::is_one_recipient;
use super::{Digest, LinkedIdentity, Passkey, check_address};
use crate::catalog::{FieldKind, Scalar, SignInMethods};
use crate::horizon::Horizons;
use crate::login::{UserIndex, normalize_login};
use crate::{ApiError, Catalog, Code, GlobalId, Input, TransactionError, blind_keys, scalar};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, DatabaseId, Document, FieldId, Key, Space, ValueRef, Version, key};

/// A user, as admins see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserInfo {
    /// The record.
    pub id: GlobalId,
    /// Its login.
    pub login: Option<String>,
    /// The other users whose logins differ from it only in case.
    pub collides_with: Vec<GlobalId>,
    /// Its JWT subject.
    pub subject: Option<String>,
    /// Whether the login is verified; `None` if the schema does not require verification.
    pub verified: Option<bool>,
    /// Whether an admin has blocked it.
    pub blocked: bool,
    /// Whether it has a password.
    pub has_password: bool,
    /// Its identities at providers.
    pub identities: Vec<LinkedIdentity>,
    /// Its passkeys.
    pub passkeys: Vec<Passkey>,
    /// The number of its valid sessions.
    pub sessions: usize,
    /// When the record was created.
    pub created_at: u64,
}

/// A user's record.
#[derive(Clone)]
pub(crate) struct User {
    pub database: DatabaseId,
    pub id: GlobalId,
    pub cell: Cell,
}

/// The users of one database under one catalog.
#[derive(Clone, Copy)]
pub(crate) struct Directory<'a> {
    pub database: DatabaseId,
    pub catalog: &'a Catalog,
}

impl User {
    /// `None` also for a deleted user whose large cascade is still being removed.
    pub(crate) async fn read(
        transaction: &mut Transaction,
        database: DatabaseId,
        id: GlobalId,
    ) -> Result<Option<User>, Error> {
        let key = key::document(database, id.collection, id.document);
        transaction.depend_on(Space::Document, &key);
        if Horizons::peek(transaction, database)?.has_deleted(id.collection, id.document)
            && !mutant("deleted-user-signs-in")
        {
            return Ok(None);
        }
        Ok(transaction.peek_in(Space::Document, &key).await?.map(|cell| User { database, id, cell }))
    }

    /// The commit that created the record. Admins can choose ids, so only this distinguishes a record from a deleted
    /// one with the same id.
    pub(crate) fn created(&self) -> Version {
        Document::trusted(&self.cell.value).created().unwrap_or(self.cell.version)
    }

    pub(crate) fn login(&self, catalog: &Catalog) -> Option<&str> {
        self.text(catalog.account?.login?)
    }

    /// The login, if a mail may go to it. A login of the type `String` can be a list of addresses.
    pub(crate) fn recipient(&self, catalog: &Catalog) -> Option<&str> {
        self.login(catalog).filter(|login| is_one_recipient(login))
    }

    pub(crate) fn subject(&self, catalog: &Catalog) -> Option<&str> {
        self.text(catalog.account?.subject?)
    }

    /// `None` if the schema does not verify logins.
    pub(crate) fn verified(&self, catalog: &Catalog) -> Option<bool> {
        Some(!matches!(Document::trusted(&self.cell.value).field(catalog.account?.verified?), ValueRef::Null))
    }

    pub(crate) fn text(&self, field: FieldId) -> Option<&str> {
        match Document::trusted(&self.cell.value).field(field) {
            ValueRef::String(text) => Some(text),
            _ => None,
        }
    }
}

impl Directory<'_> {
    /// Whether an id belongs to the `@account` collection.
    pub(crate) fn covers(self, id: GlobalId) -> bool {
        self.catalog.account.is_some_and(|account| account.collection == id.collection)
    }

    /// `None` if users have no login, and so no sessions.
    pub(crate) fn methods(self) -> Option<SignInMethods> {
        self.catalog.account.filter(|account| account.login.is_some()).map(|account| account.methods)
    }

    /// The address as a login, if it names one mailbox and the type of the login's field takes it.
    pub(crate) fn login_for(self, address: &str) -> Result<String, ApiError> {
        let login = check_address(address)?;
        let field = self.catalog.account.and_then(|account| self.catalog.users()?.field(account.login?));
        if field.is_some_and(|field| field.kind == FieldKind::Scalar(Scalar::Email))
            && let Err(message) = scalar::coerce(Scalar::Email, None, &Input::String(login.clone()))
        {
            return Err(ApiError::new(Code::BadUserInput, message));
        }
        Ok(login)
    }

    pub(crate) async fn by_id(self, transaction: &mut Transaction, id: GlobalId) -> Result<Option<User>, Error> {
        if self.covers(id) { User::read(transaction, self.database, id).await } else { Ok(None) }
    }

    /// The user of a login in any spelling. Among users whose logins collide, only the spelling decides.
    pub(crate) async fn by_login(self, transaction: &mut Transaction, login: &str) -> Result<Option<User>, Error> {
        self.unlock(transaction)?;
        // The second is what sign-up stored in earlier releases.
        let mut spellings = vec![login.to_owned(), login.trim().to_ascii_lowercase(), normalize_login(login)];
        spellings.dedup();
        for spelling in &spellings {
            if let Some(user) = self.by_entry(transaction, self.login_entry(spelling)).await? {
                return Ok(Some(user));
            }
        }
        match self.with_capitals(transaction, login).await?[..] {
            [only] => self.by_id(transaction, only).await,
            _ => Ok(None),
        }
    }

    /// The other users whose logins have the same normal form.
    pub(crate) async fn collisions(self, transaction: &mut Transaction, user: &User) -> Result<Vec<GlobalId>, Error> {
        let Some(login) = user.login(self.catalog) else { return Ok(Vec::new()) };
        let mut ids = self.with_capitals(transaction, login).await?;
        let normal = Some(normalize_login(login)).filter(|normal| normal != login);
        let entry = normal.and_then(|normal| self.login_entry(&normal));
        ids.extend(self.by_entry(transaction, entry).await?.map(|other| other.id));
        ids.retain(|id| *id != user.id);
        Ok(ids)
    }

    pub(crate) async fn by_subject(self, transaction: &mut Transaction, subject: &str) -> Result<Option<User>, Error> {
        self.unlock(transaction)?;
        let index =
            self.catalog.account.and_then(|account| UserIndex::of(self.catalog, self.database, account.subject?));
        self.by_entry(transaction, index.and_then(|index| index.entry(subject))).await
    }

    /// The user that an admin names by global id, login or subject.
    pub(crate) async fn find(self, transaction: &mut Transaction, name: &str) -> Result<User, TransactionError> {
        let found = match GlobalId::parse(name).filter(|id| self.covers(*id)) {
            Some(id) => self.by_id(transaction, id).await?,
            None => self.by_login(transaction, name).await?.or(self.by_subject(transaction, name).await?),
        };
        let message = || format!("There is no user {name}: `vivarium user list` shows all users.");
        found.ok_or_else(|| ApiError::new(Code::NotFound, message()).into())
    }

    /// The key of a login in its unique index.
    pub(crate) fn login_entry(self, login: &str) -> Option<Key> {
        UserIndex::of_logins(self.catalog, self.database)?.entry(login)
    }

    /// What stands for a login in the key of a cell. The entry of an encrypted login is a keyed hash, so the digest then
    /// does not confirm a guess at the address.
    pub(super) fn address_digest(self, transaction: &Transaction, login: &str) -> Result<Option<Digest>, Error> {
        self.unlock(transaction)?;
        Ok(self.login_entry(login).map(|entry| Digest::of(&entry)))
    }

    /// Without this, a locked index would find nobody.
    fn unlock(self, transaction: &Transaction) -> Result<(), Error> {
        self.catalog.users().map_or(Ok(()), |users| blind_keys::unlock(transaction, self.database, users))
    }

    async fn with_capitals(self, transaction: &mut Transaction, login: &str) -> Result<Vec<GlobalId>, Error> {
        let Some((account, index)) = self.catalog.account.zip(UserIndex::of_logins(self.catalog, self.database)) else {
            return Ok(Vec::new());
        };
        let ids = index.with_capitals(transaction, &normalize_login(login)).await?;
        Ok(ids.into_iter().map(|document| GlobalId { collection: account.collection, document }).collect())
    }

    async fn by_entry(self, transaction: &mut Transaction, entry: Option<Key>) -> Result<Option<User>, Error> {
        let (Some(entry), Some(account)) = (entry, self.catalog.account) else { return Ok(None) };
        transaction.depend_on(Space::Index, &entry);
        let Some(cell) = transaction.peek_in(Space::Index, &entry).await? else { return Ok(None) };
        self.by_id(transaction, GlobalId { collection: account.collection, document: key::document_id(&cell.value)? })
            .await
    }
}

/// The error for a login that has no [`Directory::address_digest`].
pub(crate) fn logins_unindexed() -> ApiError {
    ApiError::new(Code::Unavailable, "The index of logins is being built. Try again later.")
}
