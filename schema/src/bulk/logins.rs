//! Keeps two people whose logins differ only in case from becoming one user.
//!
//! Both rows find the same record, since a login is stored in its normal form. Their ids tell them apart. Without one,
//! a row is the stored user only if it has another of its keys, or spells the login as it was imported or is stored.

use super::compare::is_same;
use super::matching::Row;
use super::row;
use super::write::BatchImport;
use crate::catalog::Field;
use crate::login::normalize_login;
use crate::record_key::RecordKey;
use crate::{ApiError, Code, Input, TransactionError};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, DocumentId, Key, Space, ValueRef, key};

impl<'a> BatchImport<'a> {
    /// Notes how a row spells the login of a user that it has created.
    pub(super) fn remember_login(&mut self, row: &Row<'_>, id: DocumentId) {
        if let Some((key, value)) = self.login(row).map(|(_, login)| self.spelling_cells(login, id).swap_remove(0)) {
            self.transaction.put(Space::Meta, key, value);
        }
    }

    /// The error for a row that has found another person's record by its login.
    pub(super) async fn login_collision(
        &mut self,
        row: &Row<'_>,
        found: DocumentId,
    ) -> Result<Option<ApiError>, TransactionError> {
        let Some((field, login)) = self.login(row) else { return Ok(None) };
        let has_id = match row.names.first() {
            Some(RecordKey::Id(own)) if *own == found => return Ok(None),
            first => matches!(first, Some(RecordKey::Id(_))),
        };
        let at = key::document(self.database, self.collection.id, found);
        let Some(cell) = self.cells(Space::Document, vec![at]).await?.into_values().next() else { return Ok(None) };
        let document = Document::trusted(&cell.value);
        let ValueRef::String(stored) = document.field(field.id) else { return Ok(None) };
        if normalize_login(stored) != normalize_login(login) {
            return Ok(None);
        }
        let (whose, advice) = if has_id {
            ("with another id", "give the row that record's id")
        } else {
            let (keys, values): (Vec<_>, Vec<_>) = self.spelling_cells(login, found).into_iter().unzip();
            let mut imported = self.cells(Space::Meta, keys).await?.into_values();
            let (is_alike, advice) = match imported.find(|cell| cell.value.starts_with(&found.0)) {
                Some(cell) => {
                    (values.contains(&cell.value.to_vec()), "spell it as its import did, or give the row its id")
                }
                None => (stored.trim() == login.trim(), "spell it as it is stored"),
            };
            if is_alike || self.shares_another_key(row, field, document) || mutant("import-merges-two-spellings") {
                return Ok(None);
            }
            ("that was created with another spelling", advice)
        };
        let message = format!(
            "A {} {whose} has the login \"{}\" already, and two logins that differ only in case are one. Change one \
             of them or, if they are one person, {advice}.",
            self.collection.name,
            normalize_login(login)
        );
        Ok(Some(ApiError::new(Code::UniqueViolation, message).with("inputPath", serde_json::json!([field.name]))))
    }

    /// Whether a row has the record's values in a unique key without the login.
    fn shares_another_key(&self, given: &Row<'_>, login: &Field, document: Document<'_>) -> bool {
        let is_shared = |field: &&Field| {
            let value = given.input.field(&field.name).filter(|value| field.id != login.id && **value != Input::Null);
            value.is_some_and(|value| is_same(self.catalog, field, document.field(field.id), value))
        };
        row::identities(self.collection).any(|fields| fields.iter().all(is_shared))
    }

    /// The field that users sign in with, and a row's text for it.
    fn login<'r>(&self, row: &'r Row<'_>) -> Option<(&'a Field, &'r str)> {
        let collection = self.collection;
        let field = collection.field(self.catalog.login_of(collection.id)?)?;
        let Input::String(login) = row.input.field(&field.name)? else { return None };
        Some((field, login.as_str()))
    }

    /// The cell of an imported login: the user's id and a hash of the spelling. It lies among the collection's
    /// sources, under a name that no importer gives to a row. Its form of today comes first.
    fn spelling_cells(&self, login: &str, id: DocumentId) -> Vec<(Key, Vec<u8>)> {
        let values = self.sources.all(login.trim()).into_iter().map(|hash| [&id.0[..], &hash].concat());
        self.sources.all(&format!("\0login\0{}", normalize_login(login))).into_iter().zip(values).collect()
    }
}
