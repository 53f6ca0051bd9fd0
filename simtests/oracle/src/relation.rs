//! What writes do to relations: referential actions of deletes, and `set`, `connect` and `disconnect`.
//!
//! `K` identifies a record. The functions decide; the caller applies the result to its own data.

use std::collections::BTreeSet;

/// What happens to a record when the record it references is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnDelete {
    /// The delete fails, unless it deletes this record too.
    Restrict,
    /// It is deleted too.
    Cascade,
    /// The reference becomes null.
    SetNull,
}

/// A reference from one record to another.
pub struct Reference<'a, K> {
    /// The referencing record.
    pub from: K,
    /// Its top-level field that contains the reference.
    pub field: &'a str,
    /// The referenced record.
    pub to: K,
    /// The declared action.
    pub on_delete: OnDelete,
}

/// The effects of a delete.
pub struct Deletion<'a, K> {
    /// The targets and all records that the delete cascades to.
    pub deleted: BTreeSet<K>,
    /// References from surviving records to deleted ones.
    pub set_null: Vec<Reference<'a, K>>,
}

/// The effects of deleting records, given all references in the database; `None` if one of them restricts it.
pub fn delete<K: Ord + Clone>(targets: BTreeSet<K>, mut references: Vec<Reference<'_, K>>) -> Option<Deletion<'_, K>> {
    let mut deleted = targets;
    while let Some(cascade) = references.iter().find(|it| it.on_delete == OnDelete::Cascade && it.dangles(&deleted)) {
        deleted.insert(cascade.from.clone());
    }
    references.retain(|reference| reference.dangles(&deleted));
    let allowed = references.iter().all(|reference| reference.on_delete == OnDelete::SetNull);
    allowed.then_some(Deletion { deleted, set_null: references })
}

impl<K: Ord> Reference<'_, K> {
    fn dangles(&self, deleted: &BTreeSet<K>) -> bool {
        deleted.contains(&self.to) && !deleted.contains(&self.from)
    }
}

/// The part of an input that changes which records a to-many relation has.
#[allow(missing_docs, reason = "named as in the API")]
pub struct Relink<'a, K> {
    pub set: Option<&'a [K]>,
    pub connect: &'a [K],
    pub disconnect: &'a [K],
}

impl<K: Ord> Relink<'_, K> {
    /// The records to link, whether or not they are linked already.
    pub fn added(&self) -> BTreeSet<&K> {
        self.set.into_iter().flatten().chain(self.connect).collect()
    }

    /// Those of the `current` records to unlink. A record that is both disconnected and connected stays.
    pub fn removed(&self, mut current: Vec<K>) -> Vec<K> {
        let added = self.added();
        current.retain(|record| (self.set.is_some() || self.disconnect.contains(record)) && !added.contains(record));
        current
    }
}

#[cfg(test)]
mod tests {
    use super::OnDelete::{Cascade, Restrict, SetNull};
    use super::*;

    /// The records that deleting record 1 deletes, and those that lose a reference.
    fn effects(references: &[(u8, OnDelete, u8)]) -> Option<(Vec<u8>, Vec<u8>)> {
        let references = references.iter().map(|&(from, on_delete, to)| Reference { from, field: "", to, on_delete });
        let Deletion { deleted, set_null } = delete([1].into(), references.collect())?;
        Some((Vec::from_iter(deleted), set_null.iter().map(|reference| reference.from).collect()))
    }

    #[test]
    fn a_cascade_is_transitive_and_only_survivors_restrict_it() {
        let cycle = [(3, Cascade, 2), (2, Cascade, 1), (1, Cascade, 3), (3, Restrict, 1), (4, SetNull, 3)];
        assert_eq!(effects(&cycle), Some((vec![1, 2, 3], vec![4])));
        assert_eq!(effects(&[(2, Cascade, 1), (3, Restrict, 2)]), None);
    }
}
