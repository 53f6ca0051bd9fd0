//! Logins: their normal form, and the stored spellings of one login.
//!
//! Invariant: a write stores a login in its normal form, or leaves it as it is. Other spellings are older than this
//! rule, or than the collection's `@account`. An encrypted login has no other spellings.

use crate::catalog::{Catalog, IndexElement};
use std::collections::BTreeSet;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{DatabaseId, DocumentId, FieldId, IndexId, Key, KeyRange, Space, ValueRef};

/// Reads of one search for spellings. It needs a few, and more only for each spelling that is stored.
const SEEKS_MAX: usize = 1_024;

/// The form in which a login is stored: trimmed and in lower case.
pub fn normalize_login(login: &str) -> String {
    login.trim().to_lowercase()
}

/// The unique index over one text field of the users.
#[derive(Clone, Copy)]
pub(crate) struct UserIndex<'c> {
    database: DatabaseId,
    pub(crate) id: IndexId,
    element: &'c IndexElement,
}

impl UserIndex<'_> {
    pub(crate) fn of(catalog: &Catalog, database: DatabaseId, field: FieldId) -> Option<UserIndex<'_>> {
        let mut unique = catalog.users()?.indexes.iter().filter(|index| index.unique && index.ready);
        let index = unique.find(|index| matches!(&index.elements[..], [element] if element.path == [field]))?;
        Some(UserIndex { database, id: index.id, element: &index.elements[0] })
    }

    pub(crate) fn of_logins(catalog: &Catalog, database: DatabaseId) -> Option<UserIndex<'_>> {
        UserIndex::of(catalog, database, catalog.account?.login?)
    }

    /// The key of a text; `None` if it is too long to have one, or the index is locked.
    pub(crate) fn entry(self, text: &str) -> Option<Key> {
        let mut bytes = key::index(self.database, self.id);
        self.element.encoder().ok()?.encode(ValueRef::String(text), &mut bytes);
        key::finish(bytes).ok()
    }

    /// The users whose login is `normal` with some letters as capitals.
    ///
    /// The index is sorted by bytes, so each such login begins with a part of `normal` and one capital. One read rules
    /// out all of these beginnings up to the entry that it finds. No write adds such a login, so the gaps need not be
    /// in the read set.
    pub(crate) async fn with_capitals(
        self,
        transaction: &mut Transaction,
        normal: &str,
    ) -> Result<Vec<DocumentId>, Error> {
        if self.element.blind.is_some() || self.entry(normal).is_none() {
            return Ok(Vec::new());
        }
        let letters = Vec::from_iter(normal.chars());
        let mut beginnings: BTreeSet<String> = normal
            .char_indices()
            .filter_map(|(at, letter)| Some(format!("{}{}", &normal[..at], capital(letter)?)))
            .collect();
        let end = KeyRange::prefix(&key::index(self.database, self.id)).end;
        let (mut found, mut next, mut seeks) = (Vec::new(), None::<(Key, DocumentId)>, 0);
        while let Some(beginning) = beginnings.pop_first().filter(|_| seeks < SEEKS_MAX) {
            let mut start = key::index(self.database, self.id);
            key::encode_prefix(&beginning, Direction::Ascending, &mut start);
            if next.as_ref().is_none_or(|(entry, _)| **entry < *start) {
                seeks += 1;
                let range = KeyRange { start: start.as_slice().into(), end: end.clone() };
                let rows = transaction.scan_rows(Space::Index, &Scan { range, reverse: false, limit: 1 }).await?;
                let Some((entry, cell)) = rows.first() else { break };
                next = Some((Key::from(&**entry), key::document_id(&cell.value)?));
            }
            let Some((entry, id)) = next.as_ref().filter(|(entry, _)| entry.starts_with(&start)) else { continue };
            match letters.get(beginning.chars().count()) {
                Some(&letter) => {
                    let spellings = capital(letter).into_iter().chain([letter]);
                    beginnings.extend(spellings.map(|letter| format!("{beginning}{letter}")));
                }
                None if self.entry(&beginning).as_ref() == Some(entry) => found.push(*id),
                None => {}
            }
        }
        Ok(found)
    }
}

/// The capital of a small letter, if it has one of its own.
fn capital(letter: char) -> Option<char> {
    // The capital of a dotless ı belongs to i, and a sigma has two small forms.
    let is_its_own = |capital: &char| letter == 'ς' || capital.to_lowercase().eq([letter]);
    letter.to_uppercase().next().filter(|capital| *capital != letter && is_its_own(capital))
}
