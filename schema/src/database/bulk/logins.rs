//! Keeps two people whose logins differ only in case from becoming one user.
//!
//! Both rows find the same record, since a login is stored in its normal form. Their ids tell them apart, or else the
//! spelling that the file had when it created the record.

use super::matching::Row;
use super::source;
use super::write::BatchImport;
use crate::catalog::Field;
use crate::login::normalize_login;
use crate::record_key::RecordKey;
use crate::{ApiError, Code, Input, TransactionError};
use vivarium_storage::{Document, DocumentId, Key, Space, ValueRef, key};

impl<'a> BatchImport<'a> {
    /// Notes how the file spells the login of a user that it has created.
    pub(super) fn remember_login(&mut self, row: &Row<'_>, id: DocumentId) {
        if let Some((key, value)) = self.login(row).and_then(|(_, login)| self.spelling_cell(login, id)) {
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
        let (whose, advice) = if let Some(RecordKey::Id(own)) = row.names.first() {
            if *own == found {
                return Ok(None);
            }
            let at = key::document(self.database, self.collection.id, found);
            let cell = self.cells(Space::Document, vec![at]).await?.into_values().next();
            let Some(cell) = cell else { return Ok(None) };
            let stored = Document::trusted(&cell.value).field(field.id);
            if !matches!(stored, ValueRef::String(text) if normalize_login(text) == normalize_login(login)) {
                return Ok(None);
            }
            ("with another id", "give the row that record's id")
        } else {
            let Some((at, value)) = self.spelling_cell(login, found) else { return Ok(None) };
            let cell = self.cells(Space::Meta, vec![at]).await?.into_values().next();
            if !cell.is_some_and(|cell| cell.value.starts_with(&found.0) && cell.value[..] != value[..]) {
                return Ok(None);
            }
            ("that this file created with another spelling", "spell it as that row did")
        };
        let message = format!(
            "A {} {whose} has the login \"{}\" already, and two logins that differ only in case are one. Change one \
             of them or, if they are one person, {advice}.",
            self.collection.name,
            normalize_login(login)
        );
        Ok(Some(ApiError::new(Code::UniqueViolation, message).with("inputPath", serde_json::json!([field.name]))))
    }

    /// The field that users sign in with, and a row's text for it.
    fn login<'r>(&self, row: &'r Row<'_>) -> Option<(&'a Field, &'r str)> {
        let collection = self.collection;
        let field = collection.field(self.catalog.login_of(collection.id)?)?;
        let Input::String(login) = row.input.field(&field.name)? else { return None };
        Some((field, login.as_str()))
    }

    /// The cell of a login in the batch's file: the user's id and a hash of the spelling. It lies among the
    /// collection's sources, under a name that no importer gives to a row.
    fn spelling_cell(&self, login: &str, id: DocumentId) -> Option<(Key, Vec<u8>)> {
        let file = &self.batch.run.as_ref()?.file;
        let hash = |text: &str| source::key(self.database, self.collection.id, text);
        let mut value = id.0.to_vec();
        value.extend_from_slice(&hash(login.trim()));
        Some((hash(&format!("\0login {file}\0{}", normalize_login(login))), value))
    }
}
