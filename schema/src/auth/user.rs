//! Finds users: the records of the `@account` collection, by id, login or JWT subject. No rules apply here.

use crate::{ApiError, Catalog, Code, GlobalId, TransactionError};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::{Cell, DatabaseId, Document, FieldId, Key, Space, ValueRef, Version, key};

/// A user, as admins see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserInfo {
    /// The record.
    pub id: GlobalId,
    /// Its login.
    pub login: Option<String>,
    /// Its JWT subject.
    pub subject: Option<String>,
    /// Whether the login is verified; `None` if the schema does not require verification.
    pub verified: Option<bool>,
    /// Whether an admin has blocked it.
    pub blocked: bool,
    /// Whether it has a password.
    pub has_password: bool,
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

/// The form in which sign-up stores a login: trimmed, with ASCII letters in lower case.
pub fn normalize_login(login: &str) -> String {
    login.trim().to_ascii_lowercase()
}

impl User {
    pub(crate) async fn read(
        transaction: &mut Transaction,
        database: DatabaseId,
        id: GlobalId,
    ) -> Result<Option<User>, Error> {
        let key = key::document(database, id.collection, id.document);
        transaction.depend_on(Space::Document, &key);
        Ok(transaction.peek_in(Space::Document, &key).await?.map(|cell| User { database, id, cell }))
    }

    /// The commit that created the record. Clients can choose ids, so only this distinguishes a record from a deleted
    /// one with the same id.
    pub(crate) fn created(&self) -> Version {
        Document::trusted(&self.cell.value).created().unwrap_or(self.cell.version)
    }

    pub(crate) fn login(&self, catalog: &Catalog) -> Option<&str> {
        self.text(catalog.account?.login?)
    }

    pub(crate) fn subject(&self, catalog: &Catalog) -> Option<&str> {
        self.text(catalog.account?.subject?)
    }

    /// `None` if the schema does not verify logins.
    pub(crate) fn verified(&self, catalog: &Catalog) -> Option<bool> {
        Some(!matches!(Document::trusted(&self.cell.value).field(catalog.account?.verified?), ValueRef::Null))
    }

    fn text(&self, field: FieldId) -> Option<&str> {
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

    pub(crate) fn has_passwords(self) -> bool {
        self.catalog.account.is_some_and(|account| account.login.is_some())
    }

    pub(crate) async fn by_id(self, transaction: &mut Transaction, id: GlobalId) -> Result<Option<User>, Error> {
        if self.covers(id) { User::read(transaction, self.database, id).await } else { Ok(None) }
    }

    /// The exact spelling comes first, so that no sign-up can shadow a record that was imported with capitals.
    pub(crate) async fn by_login(self, transaction: &mut Transaction, login: &str) -> Result<Option<User>, Error> {
        match self.by_entry(transaction, self.login_entry(login)).await? {
            Some(user) => Ok(Some(user)),
            None => self.by_entry(transaction, self.login_entry(&normalize_login(login))).await,
        }
    }

    pub(crate) async fn by_subject(self, transaction: &mut Transaction, subject: &str) -> Result<Option<User>, Error> {
        self.by_entry(transaction, self.catalog.account.and_then(|account| self.entry(account.subject?, subject))).await
    }

    /// The user that an admin names by global id, login or subject.
    pub(crate) async fn find(self, transaction: &mut Transaction, name: &str) -> Result<User, TransactionError> {
        let found = match GlobalId::parse(name).filter(|id| self.covers(*id)) {
            Some(id) => self.by_id(transaction, id).await?,
            None => self.by_login(transaction, name).await?.or(self.by_subject(transaction, name).await?),
        };
        let message = || format!("There is no user {name}: `vivarium user list` shows all.");
        found.ok_or_else(|| ApiError::new(Code::NotFound, message()).into())
    }

    /// The key of a login in its unique index.
    pub(crate) fn login_entry(self, login: &str) -> Option<Key> {
        self.entry(self.catalog.account?.login?, login)
    }

    fn entry(self, field: FieldId, text: &str) -> Option<Key> {
        let collection = self.catalog.collection(self.catalog.account?.collection)?;
        let mut unique = collection.indexes.iter().filter(|index| index.unique && index.ready);
        let index = unique.find(|index| matches!(&index.elements[..], [element] if element.path == [field]))?;
        let mut bytes = key::index(self.database, index.id);
        key::encode(ValueRef::String(text), index.elements[0].direction, &mut bytes);
        key::finish(bytes).ok()
    }

    async fn by_entry(self, transaction: &mut Transaction, entry: Option<Key>) -> Result<Option<User>, Error> {
        let (Some(entry), Some(account)) = (entry, self.catalog.account) else { return Ok(None) };
        transaction.depend_on(Space::Index, &entry);
        let Some(cell) = transaction.peek_in(Space::Index, &entry).await? else { return Ok(None) };
        self.by_id(transaction, GlobalId { collection: account.collection, document: key::document_id(&cell.value)? })
            .await
    }
}
