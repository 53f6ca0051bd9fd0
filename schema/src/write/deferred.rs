//! Deferred constraints: violations are reported together when a root field or the mutation ends. Until then, records
//! may share a unique key.
//!
//! Invariant: the last record to take a shared key has its entry. The others have entries with their id appended, so
//! that index scans find them all. Such entries are never committed.

use super::violation;
use crate::ApiError;
use crate::catalog::Collection;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentId, FieldId, Key, Space, key};

/// The pending violations of one mutation.
#[derive(Debug, Default)]
pub struct Deferred {
    /// The records that share each key, in the order in which they took it: at least two.
    shared: BTreeMap<Key, Vec<KeyOwner>>,
    /// The errors for shared keys and failed checks, in write order.
    failures: Vec<ApiError>,
    /// The positions in `failures` of violations that no later write can resolve.
    broken: Vec<usize>,
    /// Records that were restored with an expiry in the past, and the positions of their errors in `failures`.
    pub(super) overdue: Vec<(CollectionId, DocumentId, usize)>,
    /// The erased records, which must not be created again in the same commit.
    pub(super) erased: Vec<(CollectionId, DocumentId)>,
    /// The records whose references by value, and whose checks of keys, have yet to be tested.
    pub(super) unsettled: BTreeSet<(CollectionId, DocumentId)>,
    /// Set for SQL: the absent records that references may lead to until the commit.
    placeholders: Option<Arc<BTreeSet<(CollectionId, DocumentId)>>>,
    /// The last number that each `@autoIncrement` field was given.
    pub(crate) drawn: BTreeMap<(CollectionId, FieldId), i64>,
    /// Numbers that SQL has drawn ahead, which new records take before any others.
    pub(crate) drawn_ahead: BTreeMap<(CollectionId, FieldId), VecDeque<i64>>,
    /// Whether it is an import that must not take a link from another record.
    pub(crate) keeps_links: bool,
    /// Set while another database's changes are replayed, in an order of their own. A foreign key then does not restrict
    /// the change of a key, and the records that refer to that key are collected here.
    pub(crate) outdated_references: Option<BTreeSet<(CollectionId, DocumentId)>>,
    /// The first keys of new records that another transaction may be inserting too.
    pub(crate) new_keys: Vec<(Space, Key)>,
    /// How many of those the caller wants.
    pub(crate) new_keys_max: usize,
    /// Whether a function has sent the mutation.
    pub(crate) is_for_function: bool,
    /// Whether that function is one of a data migration.
    pub(crate) is_for_migration: bool,
    /// The uploads, and their limits.
    pub(crate) files: super::file::MutationFiles,
}

/// A record that shares a key.
#[derive(Debug)]
struct KeyOwner {
    id: DocumentId,
    /// Its position in `failures`; `None` for the key's first owner.
    failure: Option<usize>,
}

/// What happens to a key's entries when a record releases it.
#[derive(Debug, PartialEq, Eq)]
pub enum KeyRelease {
    /// No record has the key any more.
    Free,
    /// Another record has the entry; this one only had a suffixed entry.
    Suffixed,
    /// The entry returns to its previous owner.
    To(DocumentId),
}

impl Deferred {
    /// For a call of an SQL transaction, whose errors also name their `record` and their `check`.
    pub(crate) fn for_sql(placeholders: Arc<BTreeSet<(CollectionId, DocumentId)>>) -> Deferred {
        Deferred { placeholders: Some(placeholders), ..Deferred::default() }
    }

    /// The state for the next operation of a transaction, after this one has passed its checks.
    pub(crate) fn continued(&self) -> Deferred {
        Deferred { erased: self.erased.clone(), files: self.files.clone(), ..Deferred::default() }
    }

    pub(super) fn is_for_sql(&self) -> bool {
        self.placeholders.is_some()
    }

    pub(super) fn is_placeholder(&self, collection: CollectionId, id: DocumentId) -> bool {
        self.placeholders.as_ref().is_some_and(|all| all.contains(&(collection, id)))
    }

    /// For SQL, adds the record that errors are about. SQL reads its values under the caller's rules.
    pub(super) fn about(&self, mut failure: ApiError, collection: &Collection, id: DocumentId) -> ApiError {
        if self.is_for_sql() {
            failure.each(&mut |each| each.extra.push(("record", violation::global(collection, id).into())));
        }
        failure
    }

    /// Reports the last write of each key that is still shared, and all final violations.
    ///
    /// # Errors
    /// `UNIQUE_VIOLATION`, `CHECK_VIOLATION` or another deferred error, with its `inputPath`.
    pub fn check(&self) -> Result<(), ApiError> {
        let last = self.shared.values().filter_map(|owners| owners.last()?.failure);
        let last = last.filter(|_| !mutant("deferred-unique-check-skipped"));
        let reported: BTreeSet<usize> = last.chain(self.broken.iter().copied()).collect();
        let mut reported = reported.into_iter().map(|at| self.failures[at].clone());
        match reported.next() {
            Some(first) => Err(reported.fold(first, ApiError::and)),
            None => Ok(()),
        }
    }

    /// Removes the final violations, and fails with them if there are any.
    pub(super) fn take_broken(&mut self) -> Result<(), ApiError> {
        let broken = std::mem::take(&mut self.broken).into_iter().map(|at| self.failures[at].clone());
        broken.reduce(ApiError::and).map_or(Ok(()), Err)
    }

    /// True if the mutation will fail regardless of later writes.
    pub(crate) fn is_broken(&self) -> bool {
        !self.broken.is_empty()
    }

    /// True if the record has this key together with others.
    pub(crate) fn is_shared_by(&self, key: &Key, id: DocumentId) -> bool {
        self.shared.get(key).is_some_and(|owners| owners.iter().any(|owner| owner.id == id))
    }

    /// Records a final violation, unless it repeats the previous one.
    pub(super) fn refuse(&mut self, failure: ApiError) {
        if self.broken.last().is_some_and(|last| self.failures[*last] == failure) {
            return;
        }
        self.broken.push(self.failures.len());
        self.failures.push(failure);
    }

    /// Records a restored record whose expiry a later write of the mutation must extend.
    pub(super) fn restore_overdue(&mut self, collection: CollectionId, id: DocumentId, failure: ApiError) {
        self.overdue.push((collection, id, self.failures.len()));
        self.failures.push(failure);
    }

    /// Makes the error at a position final.
    pub(super) fn confirm(&mut self, position: usize) {
        self.broken.push(position);
    }

    /// Marks the current end of the errors.
    pub(crate) fn mark(&self) -> usize {
        self.failures.len()
    }

    /// Edits the errors after a mark, so that the caller can add their location.
    pub(crate) fn since(&mut self, mark: usize, change: impl FnMut(&mut ApiError)) {
        self.failures[mark..].iter_mut().for_each(change);
    }

    /// Records that a record took a key that another one holds.
    #[doc(hidden)]
    pub fn share(&mut self, key: &Key, there: DocumentId, id: DocumentId, failure: ApiError) {
        let owners = self.shared.entry(key.clone()).or_insert_with(|| vec![KeyOwner { id: there, failure: None }]);
        owners.push(KeyOwner { id, failure: Some(self.failures.len()) });
        self.failures.push(failure);
    }

    /// Replaces the error of a shared key.
    pub(super) fn blame(&mut self, key: &Key, failure: ApiError) {
        if let Some(at) = self.shared.get(key).and_then(|owners| owners.last()?.failure) {
            self.failures[at] = failure;
        }
    }

    /// Records that a record released a key.
    #[doc(hidden)]
    pub fn leave(&mut self, key: &Key, id: DocumentId) -> KeyRelease {
        let Entry::Occupied(mut shared) = self.shared.entry(key.clone()) else { return KeyRelease::Free };
        let owners = shared.get_mut();
        let had_it = owners.last().is_some_and(|last| last.id == id);
        owners.retain(|owner| owner.id != id);
        let last = owners.last().expect("two at least shared it").id;
        if owners.len() == 1 {
            sometimes("records that shared a unique key no longer do");
            shared.remove();
        }
        if had_it { KeyRelease::To(last) } else { KeyRelease::Suffixed }
    }
}

/// The entry of an earlier owner of a shared key: the key with its id appended, as for nulls.
pub(super) fn suffixed_key(key: &Key, id: DocumentId) -> Key {
    let mut bytes = key.to_vec();
    key::push_id(&mut bytes, id);
    bytes.into()
}
