//! What holds for every write of a user's record: one login is one user, and a new user has a new id.

use super::revision::Revision;
use super::working_set::WorkingSet;
use crate::catalog::{Collection, Index};
use crate::input_path::InputPath;
use crate::login::{UserIndex, normalize_login};
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, DocumentBuilder, DocumentId, FieldId, Value, ValueRef};

impl WorkingSet<'_> {
    /// Normalises the login among a record's next fields. One that is written back as it is stored stays so.
    pub(super) fn normalize_login(
        &self,
        collection: &Collection,
        before: Option<Document<'_>>,
        fields: &mut DocumentBuilder,
    ) {
        let Some(field) = self.catalog.login_of(collection.id) else { return };
        let Some(Value::String(login)) = fields.get(field) else { return };
        let is_kept = matches!(before.map(|before| before.field(field)), Some(ValueRef::String(old)) if old == login);
        if !(is_kept || before.is_some() && mutant("updated-login-keeps-capitals")) {
            fields.set(field, Value::String(normalize_login(login)));
        }
    }

    /// The login, if the caller may not update it and `values` only repeat it, as an upsert or an ORM's `UPDATE` does.
    pub(super) fn repeated_login(
        &self,
        collection: &Collection,
        before: Document<'_>,
        values: &[(FieldId, Value)],
    ) -> Option<FieldId> {
        let login = collection.field(self.catalog.login_of(collection.id)?)?;
        let (_, given) = values.iter().find(|(field, _)| *field == login.id)?;

        // The outcome would confirm a guess at a hidden login.
        let is_closed = self.is_restricted() && self.catalog.is_protected_login(collection, login) && !login.hidden;
        (is_closed && !is_other_login(before.field(login.id), given)).then_some(login.id)
    }

    /// The index of logins, if a revision takes a login that another user has with capitals.
    pub(super) async fn taken_login<'c>(
        &mut self,
        revision: &Revision<'c>,
    ) -> Result<Option<&'c Index>, TransactionError> {
        let (collection, cell) = (revision.collection.id, revision.cell());
        let Some((field, logins)) =
            self.catalog.login_of(collection).zip(UserIndex::of_logins(self.catalog, self.database))
        else {
            return Ok(None);
        };
        let index = revision.added.iter().map(|(.., index)| *index).find(|index| index.id == logins.id);
        let (Some(index), ValueRef::String(login)) = (index, Document::trusted(&cell.value).field(field)) else {
            return Ok(None);
        };
        let mut holders = self.view.logins_with_capitals(logins, login).await?;
        holders.retain(|holder| *holder != revision.id && !mutant("login-with-capitals-is-free"));
        let is_taken = !holders.is_empty() && self.view.expired(collection, &holders).await?.len() < holders.len();
        Ok(is_taken.then_some(index))
    }

    /// Refuses the id of a new record if only admins may choose it. A user's id owns keys and records, also after the
    /// user is deleted.
    pub(super) fn check_chosen_id(
        &self,
        collection: &Collection,
        id: DocumentId,
        path: &InputPath<'_>,
    ) -> Result<(), ApiError> {
        let Some(policy) = self.view.policy() else { return Ok(()) };
        let is_user = self.catalog.account.is_some_and(|account| account.collection == collection.id);
        let is_closed = collection.read_only_id || is_user && !mutant("user-chooses-account-id");
        if !is_closed || is_user && policy.signs_up == Some(id) {
            return Ok(());
        }
        let message = format!("Only an admin may choose the id of a new {}: leave it out.", collection.name);
        Err(path.fail(Code::Forbidden, message).with("type", collection.name.as_str()))
    }
}

/// Whether a value for the login names another login than the stored one.
pub(super) fn is_other_login(stored: ValueRef<'_>, given: &Value) -> bool {
    match (stored, given) {
        (ValueRef::String(stored), Value::String(given)) => normalize_login(stored) != normalize_login(given),
        (stored, given) => stored.to_value() != *given,
    }
}

/// For a migration that changes a verified address. Otherwise it could lock all users out without an error.
pub(super) fn lost_verification(users: &Collection, verified: FieldId) -> ApiError {
    let name = users.field(verified).map_or("", |field| field.name.as_str());
    let message = format!(
        "A migration that changes a verified address must also set {}.{name}: to its current value if the new address is \
         the same person's, or else to null, which requires the user to verify it before they can sign in.",
        users.name
    );
    ApiError::new(Code::BadUserInput, message)
}
