//! The collections of a catalog, which its copies and successors share until one of them is changed.
//!
//! Invariant: sharing shows only in the time that a copy or a comparison takes.

use super::{Catalog, Collection};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::ops::{Index, IndexMut};
use std::sync::{Arc, OnceLock};
use std::{fmt, iter, slice};

/// A list of collections, with the methods of a `Vec`. Mutable access copies a shared one.
#[derive(Clone, Default)]
pub struct Collections {
    /// Changed only through [`Collections::edit`].
    all: Vec<Arc<Collection>>,
    has_swept: OnceLock<bool>,
}

/// The iterator of [`Collections::iter`].
#[derive(Clone)]
pub struct CollectionIter<'c>(slice::Iter<'c, Arc<Collection>>);

/// The iterator of [`Collections::iter_mut`].
pub type CollectionIterMut<'c> =
    iter::Map<slice::IterMut<'c, Arc<Collection>>, fn(&mut Arc<Collection>) -> &mut Collection>;

impl Collections {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The first one.
    pub fn first(&self) -> Option<&Collection> {
        self.iter().next()
    }

    /// All of them, in order.
    pub fn iter(&self) -> CollectionIter<'_> {
        CollectionIter(self.all.iter())
    }

    /// All of them, to be changed. None that it yields is shared afterwards.
    pub fn iter_mut(&mut self) -> CollectionIterMut<'_> {
        let unshare: fn(&mut Arc<Collection>) -> &mut Collection = Arc::make_mut;
        self.edit().iter_mut().map(unshare)
    }

    /// Appends one.
    pub fn push(&mut self, collection: Collection) {
        self.edit().push(Arc::new(collection));
    }

    /// Removes the last one.
    pub fn pop(&mut self) -> Option<Collection> {
        self.edit().pop().map(Arc::unwrap_or_clone)
    }

    /// Keeps those that pass a test.
    pub fn retain(&mut self, mut test: impl FnMut(&Collection) -> bool) {
        self.edit().retain(|each| test(each));
    }

    /// As [`slice::sort_by_key`].
    pub fn sort_by_key<K: Ord>(&mut self, key: impl Fn(&Collection) -> K) {
        self.edit().sort_by_key(|each| key(each));
    }

    /// As [`slice::binary_search_by_key`].
    ///
    /// # Errors
    /// The position at which one with that key would be.
    pub fn binary_search_by_key<K: Ord>(&self, wanted: &K, key: impl Fn(&Collection) -> K) -> Result<usize, usize> {
        self.all.binary_search_by_key(wanted, |each| key(each))
    }

    /// Adds those of `other`, each in place of the one with its id. These must be ascending by id, and stay so.
    pub fn merge(&mut self, other: Collections) {
        for collection in other.all {
            match self.binary_search_by_key(&collection.id, |each| each.id) {
                Ok(at) => self.edit()[at] = collection,
                Err(at) => self.edit().insert(at, collection),
            }
        }
    }

    /// Those that `other` lacks, or has in another form. Both must be ascending by id.
    pub fn not_in(&self, other: &Collections) -> Vec<&Collection> {
        let (mut found, mut rest) = (Vec::new(), &other.all[..]);
        for each in &self.all {
            while let [first, after @ ..] = rest
                && !Arc::ptr_eq(first, each)
                && first.id.0 < each.id.0
            {
                rest = after;
            }
            match rest {
                [first, after @ ..] if is_equal(first, each) => rest = after,
                _ => found.push(&**each),
            }
        }
        found
    }

    /// Whether any of them [is swept](Collection::is_swept). Every read asks, so the answer is kept.
    pub(super) fn has_swept(&self) -> bool {
        *self.has_swept.get_or_init(|| self.iter().any(Collection::is_swept))
    }

    fn edit(&mut self) -> &mut Vec<Arc<Collection>> {
        self.has_swept.take();
        &mut self.all
    }
}

impl Catalog {
    /// Its collections, but for those whose records, rules and protections are the same in `other`.
    pub fn differing_from(&self, other: &Catalog) -> Vec<&Collection> {
        let keeps = |one: &Catalog, next: &Catalog| one.enums.iter().all(|each| next.enum_type(each.id) == Some(each));
        let is_alike = self.conversions.is_empty()
            && other.conversions.is_empty()
            && (&self.embedded, &self.account) == (&other.embedded, &other.account)
            && (keeps(self, other) || keeps(other, self));
        if is_alike { self.collections.not_in(&other.collections) } else { self.collections.iter().collect() }
    }
}

fn is_equal(one: &Arc<Collection>, other: &Arc<Collection>) -> bool {
    Arc::ptr_eq(one, other) || **one == **other
}

impl PartialEq for Collections {
    fn eq(&self, other: &Collections) -> bool {
        self.len() == other.len() && self.all.iter().zip(&other.all).all(|(one, other)| is_equal(one, other))
    }
}

impl fmt::Debug for Collections {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.all, out)
    }
}

impl Serialize for Collections {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self)
    }
}

impl<'de> Deserialize<'de> for Collections {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Collections, D::Error> {
        Vec::<Collection>::deserialize(deserializer).map(Collections::from_iter)
    }
}

impl Index<usize> for Collections {
    type Output = Collection;

    #[inline]
    fn index(&self, at: usize) -> &Collection {
        &self.all[at]
    }
}

impl IndexMut<usize> for Collections {
    fn index_mut(&mut self, at: usize) -> &mut Collection {
        Arc::make_mut(&mut self.edit()[at])
    }
}

impl FromIterator<Collection> for Collections {
    fn from_iter<I: IntoIterator<Item = Collection>>(all: I) -> Collections {
        Collections { all: all.into_iter().map(Arc::new).collect(), has_swept: OnceLock::new() }
    }
}

impl Extend<Collection> for Collections {
    fn extend<I: IntoIterator<Item = Collection>>(&mut self, all: I) {
        self.edit().extend(all.into_iter().map(Arc::new));
    }
}

impl<'c> IntoIterator for &'c Collections {
    type Item = &'c Collection;
    type IntoIter = CollectionIter<'c>;

    #[inline]
    fn into_iter(self) -> CollectionIter<'c> {
        CollectionIter(self.all.iter())
    }
}

impl<'c> IntoIterator for &'c mut Collections {
    type Item = &'c mut Collection;
    type IntoIter = CollectionIterMut<'c>;

    fn into_iter(self) -> CollectionIterMut<'c> {
        self.iter_mut()
    }
}

impl<'c> Iterator for CollectionIter<'c> {
    type Item = &'c Collection;

    #[inline]
    fn next(&mut self) -> Option<&'c Collection> {
        Some(&**self.0.next()?)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}

impl<'c> DoubleEndedIterator for CollectionIter<'c> {
    fn next_back(&mut self) -> Option<&'c Collection> {
        Some(&**self.0.next_back()?)
    }
}

impl ExactSizeIterator for CollectionIter<'_> {}
