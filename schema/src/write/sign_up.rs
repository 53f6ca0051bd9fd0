//! The writes that concern a user whose address nobody has proved: keeping its mark true, keeping its sign-up from
//! other records, and taking that sign-up back.

use super::Writer;
use super::delete::link_sides;
use super::revision::Revision;
use super::working_set::WorkingSet;
use crate::auth::unproved::Unproved;
use crate::catalog::{Collection, Field, foreign_keys};
use crate::input_path::InputPath;
use crate::view::{IndexRef, UNCOMMITTED};
use crate::{ApiError, Code, GlobalId, TransactionError, spelling};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, Document, DocumentBuilder, DocumentId, FieldId, Value};

impl WorkingSet<'_> {
    /// Whether a new record is that of a caller with a JWT, who may have given it any login.
    pub(super) fn is_jwt_sign_up(&self, revision: &Revision<'_>) -> bool {
        let collection = revision.collection;
        if !self.is_restricted() || self.catalog.login_of(collection.id).is_none() {
            return false;
        }
        let subject = self.catalog.account.and_then(|account| collection.field(account.subject?));
        subject.is_some_and(|field| field.defaults_to_caller() && !revision.document().field(field.id).is_null())
    }

    /// Marks a user that [`WorkingSet::is_jwt_sign_up`] has recognized, after its record is written.
    pub(super) async fn mark_jwt_sign_up(
        &mut self,
        users: &Collection,
        id: DocumentId,
    ) -> Result<(), TransactionError> {
        if mutant("jwt-holds-unproved-address") {
            return Ok(());
        }
        self.view.set_unproved(GlobalId { collection: users.id, document: id }, Some(Unproved::Jwt)).await
    }

    /// Removes the mark of an unproved user if this update of the record `old` is an admin's decision about its
    /// address. No other update says that the sign-up's data is the owner's.
    pub(super) async fn accept_sign_up(&mut self, old: &Cell, revision: &Revision<'_>) -> Result<(), TransactionError> {
        let Some(account) = self.catalog.account else { return Ok(()) };
        let before = Document::trusted(&old.value);
        if self.is_restricted() || is_new(old) || mutant("first-proof-drops-what-admin-changed") {
            return Ok(());
        }
        let changes = |field: Option<FieldId>| {
            field.is_some_and(|field| before.field(field).to_value() != revision.document().field(field).to_value())
        };
        let changes_address = changes(account.login) || changes(account.verified);
        let user = GlobalId { collection: account.collection, document: revision.id };
        let is_accepted = match self.view.unproved(user)? {
            None => false,
            Some(Unproved::SignUp(_)) => changes_address,
            // A first proof takes only the login from such a user.
            Some(Unproved::Jwt) => changes_address || changes(account.subject),
        };
        if is_accepted { self.view.set_unproved(user, None).await } else { Ok(()) }
    }

    /// Refuses to change a reference of the record `old` for a sign-up that anybody may have sent, unless that sign-up
    /// has created the record.
    pub(super) fn refuse_unproved_change(
        &self,
        collection: &Collection,
        field: &Field,
        old: &Cell,
        path: &InputPath<'_>,
    ) -> Result<(), ApiError> {
        if !self.deferred.is_unproved_sign_up || is_new(old) || mutant("unproved-sign-up-takes-records") {
            return Ok(());
        }
        let message = format!(
            "A sign-up cannot change {}.{} of another record before its address is proved: connect the record after \
             signing in, or add pendingSignUps: true to @account.",
            collection.name, field.name
        );
        Err(path.fail(Code::Forbidden, message).with("type", collection.name.as_str()))
    }
}

impl Writer<'_> {
    /// Whether any record refers to this one, or is linked to it.
    pub(crate) async fn is_referenced(
        &mut self,
        collection: &Collection,
        id: DocumentId,
    ) -> Result<bool, TransactionError> {
        let catalog = self.view.catalog();
        let mut indexes = Vec::new();
        for key in foreign_keys(catalog).iter().filter(|key| key.target == collection.id) {
            indexes.push(IndexRef::new(key.index.id, key.collection.id));
        }
        for side in link_sides(catalog).iter().filter(|side| side.collection == collection.id) {
            indexes.push(side.indexes().forward);
        }
        for index in indexes {
            if !self.view.including_hidden().relatives(index, &[id], 1).await?.concat().is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Removes a record, but no reference or link to it. The caller must create a record with its id before the commit.
    pub(crate) async fn discard(&mut self, collection: &Collection, id: DocumentId) -> Result<(), TransactionError> {
        self.working_set().remove(collection, id).await
    }

    /// Sets fields of a record to values as they are stored. The bytes of files are neither written nor removed.
    pub(crate) async fn set_stored(
        &mut self,
        collection: &Collection,
        id: DocumentId,
        values: Vec<(FieldId, Value)>,
    ) -> Result<(), TransactionError> {
        let mut working_set = self.working_set();
        let Some(cell) = working_set.document(collection.id, id).await? else { return Ok(()) };
        let before = Document::trusted(&cell.value);
        let mut fields = DocumentBuilder::from_document(before);
        for (field, value) in values {
            fields.set(field, value);
        }
        spelling::forget_changed(before, &mut fields);
        let root = InputPath::Root(&[]);
        let mut revision = working_set.next_revision(collection, id, &cell, fields, &root).await?;
        revision.files.clear();
        working_set.write(revision, &root).await
    }
}

/// Whether this transaction has created a record.
fn is_new(record: &Cell) -> bool {
    record.version == UNCOMMITTED && Document::trusted(&record.value).created().is_none()
}
