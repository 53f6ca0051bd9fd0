//! Keeps the mark of a user whose address nobody has proved in step with the writes of its record.

use super::revision::Revision;
use super::working_set::WorkingSet;
use crate::auth::unproved::Unproved;
use crate::catalog::Collection;
use crate::view::UNCOMMITTED;
use crate::{GlobalId, TransactionError};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, Document, DocumentId, FieldId};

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
}

/// Whether this transaction has created a record.
fn is_new(record: &Cell) -> bool {
    record.version == UNCOMMITTED && Document::trusted(&record.value).created().is_none()
}
