//! What is told when a mutation, or one of its root fields, ends: all at once. Until then, records may share a unique key.
//!
//! Invariant: of those that share a key, the one that got it last has the entry. Each other has one behind it, with its id, so that
//! scans of the index meet all. None of that is ever committed.

use crate::Failure;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{DocumentId, Key, key};

/// What one mutation still has to make good.
#[derive(Debug, Default)]
pub struct Deferred {
    /// Who shares a key, in the order in which they got it: two at least.
    shared: BTreeMap<Key, Vec<Sharer>>,
    /// What is told of keys that stay shared, and of broken checks, in the order of the writes.
    failures: Vec<Failure>,
    /// Places among the failures of what cannot be made good any more.
    broken: Vec<usize>,
}

/// A record that shares a key.
#[derive(Debug)]
struct Sharer {
    id: DocumentId,
    /// Its place among the failures. Who had the key first is to blame for nothing.
    failure: Option<usize>,
}

/// What becomes of a key's entries when a record gives it up.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum KeyRelease {
    /// Nobody has it any more.
    Free,
    /// Another has the entry, and this record only one behind it.
    Behind,
    /// It goes back to the one that got it last before.
    To(DocumentId),
}

impl Deferred {
    /// Refuses keys that are still shared, with what the last write of each did, and all that is broken.
    ///
    /// # Errors
    /// `UNIQUE_VIOLATION`, `CHECK_VIOLATION`, or what else a write made of it, with its place.
    pub fn check(&self) -> Result<(), Failure> {
        let last = self.shared.values().filter_map(|sharers| sharers.last()?.failure);
        let last = last.filter(|_| !mutant("defer-01"));
        let told: BTreeSet<usize> = last.chain(self.broken.iter().copied()).collect();
        let mut told = told.into_iter().map(|at| self.failures[at].clone());
        match told.next() {
            Some(first) => Err(told.fold(first, Failure::and)),
            None => Ok(()),
        }
    }

    /// True when the mutation is refused, whatever comes.
    pub(crate) fn is_broken(&self) -> bool {
        !self.broken.is_empty()
    }

    /// Notes what is wrong for good, once where several records are changed alike.
    pub(super) fn refuse(&mut self, failure: Failure) {
        if self.broken.last().is_some_and(|last| self.failures[*last] == failure) {
            return;
        }
        self.broken.push(self.failures.len());
        self.failures.push(failure);
    }

    /// How many failures there are: those that come are behind it.
    pub(crate) fn mark(&self) -> usize {
        self.failures.len()
    }

    /// Changes the failures behind a mark: whoever called the writer knows more of where that was.
    pub(crate) fn since(&mut self, mark: usize, change: impl FnMut(&mut Failure)) {
        self.failures[mark..].iter_mut().for_each(change);
    }

    /// Notes that a record got a key that another has.
    pub(super) fn share(&mut self, key: &Key, there: DocumentId, id: DocumentId, failure: Failure) {
        let sharers = self.shared.entry(key.clone()).or_insert_with(|| vec![Sharer { id: there, failure: None }]);
        sharers.push(Sharer { id, failure: Some(self.failures.len()) });
        self.failures.push(failure);
    }

    /// Tells of a shared key in other words.
    pub(super) fn blame(&mut self, key: &Key, failure: Failure) {
        if let Some(at) = self.shared.get(key).and_then(|sharers| sharers.last()?.failure) {
            self.failures[at] = failure;
        }
    }

    /// Notes that a record gives a key up.
    pub(super) fn leave(&mut self, key: &Key, id: DocumentId) -> KeyRelease {
        let Entry::Occupied(mut shared) = self.shared.entry(key.clone()) else { return KeyRelease::Free };
        let sharers = shared.get_mut();
        let had_it = sharers.last().is_some_and(|last| last.id == id);
        sharers.retain(|sharer| sharer.id != id);
        let last = sharers.last().expect("two at least shared it").id;
        if sharers.len() == 1 {
            sometimes("records that shared a unique key no longer do");
            shared.remove();
        }
        if had_it { KeyRelease::To(last) } else { KeyRelease::Behind }
    }
}

/// The entry of a record that shares a key and did not get it last: it stands behind the other, as those of nulls do.
pub(super) fn behind(key: &Key, id: DocumentId) -> Key {
    let mut bytes = key.to_vec();
    key::push_id(&mut bytes, id);
    bytes.into_boxed_slice()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Code;

    fn failure(message: &str) -> Failure {
        Failure::new(Code::UniqueViolation, message)
    }

    #[test]
    fn a_key_goes_back_to_the_one_that_got_it_last_before() {
        let (key, [a, b, c]) = (Key::from([7]), [1, 2, 3].map(|id| DocumentId([id; 16])));
        let mut deferred = Deferred::default();
        assert_eq!(deferred.leave(&key, a), KeyRelease::Free);
        deferred.share(&key, a, b, failure("b"));
        deferred.share(&key, b, c, failure("c"));
        assert_eq!(deferred.check(), Err(failure("c")));
        assert_eq!(deferred.leave(&key, a), KeyRelease::Behind);
        assert_eq!(deferred.leave(&key, c), KeyRelease::To(b));
        assert_eq!(deferred.check(), Ok(()), "b has it alone");
        assert_eq!(deferred.leave(&key, b), KeyRelease::Free);
    }
}
