//! Carries related pairs over when relations change shape: a relation reuses its references or links, or gets new
//! storage that is populated from the old.

use super::previous::PreviousCatalog;
use super::relation::Relation;
use super::shape::{FieldAt, Shapes};
use crate::catalog::{Catalog, Collection, Field, FieldKind, Pairs};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// Where a relation was stored.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RelationStorage {
    References(CollectionId, FieldId),
    /// Identified by the lower of the two index IDs, so that both sides agree.
    Links(IndexId),
}

/// Which end of a relation a field of the previous catalog was at.
#[derive(Clone, Copy, PartialEq)]
enum End {
    Near,
    Far,
}

/// A two-sided relation's claim on the pairs that one of its sides had before.
#[derive(Clone, Copy, PartialEq)]
enum Ownership {
    /// The side held it, alone or together with the other side.
    Own,
    /// The side shared them with a field that is no longer its inverse. They are used only if the new inverse has none
    /// of its own.
    Shared,
}

/// What each relation inherits. Keyed by the field that holds the references, or by the first side of links.
#[derive(Default)]
pub(super) struct RelationCarryOver {
    references: BTreeSet<FieldAt>,
    links: BTreeMap<FieldAt, (IndexId, IndexId)>,
    pairs: BTreeMap<FieldAt, Vec<Pairs>>,
}

impl RelationCarryOver {
    /// Whether a field keeps its stored references.
    pub(super) fn keeps_references(&self, at: FieldAt) -> bool {
        self.references.contains(&at)
    }

    /// The link indexes that are reused: this side's, then the inverse's.
    pub(super) fn links(&self, at: FieldAt) -> Option<(IndexId, IndexId)> {
        self.links.get(&at).copied()
    }

    /// The sources that populate a relation with new storage.
    pub(super) fn pairs(&self, at: FieldAt) -> Option<&[Pairs]> {
        self.pairs.get(&at).map(Vec::as_slice)
    }
}

/// Decides for all relations of collections.
pub(super) fn resolve(
    shapes: &Shapes<'_>,
    relations: &BTreeMap<FieldAt, Relation>,
    known: PreviousCatalog<'_>,
) -> RelationCarryOver {
    let mut carry = RelationCarryOver::default();
    let Some(previous) = known.0 else { return carry };
    let mut claims: Vec<(IndexId, FieldAt, (IndexId, IndexId))> = Vec::new();
    let numbers = |(owner, field): (&Collection, &Field)| (owner.id, field.id);
    let places: BTreeMap<(CollectionId, FieldId), FieldAt> =
        relations.keys().filter_map(|at| Some((numbers(known.relation(shapes, *at)?), *at))).collect();
    for (at, relation) in relations {
        let inverse = match relation {
            Relation::Reference { inverse, .. } => *inverse,
            // Links are handled once, at their first side.
            Relation::Links { inverse, .. } if inverse.is_none_or(|other| *at < other) => *inverse,
            _ => continue,
        };
        let near = known.relation(shapes, *at).map(|field| (End::Near, field));
        let far = inverse.and_then(|other| known.relation(shapes, other)).map(|field| (End::Far, field));
        let mut ends = Vec::new();
        for (end, (owner, field)) in near.into_iter().chain(far) {
            let opposite = if end == End::Near { inverse } else { Some(*at) };
            let ownership = ownership(&places, field, opposite);
            if let (Some(ownership), Some((store, pairs))) = (ownership, kept(previous, owner, field, end)) {
                ends.push((ownership, store, pairs));
            }
        }
        let has_own = ends.iter().any(|(ownership, ..)| *ownership == Ownership::Own);
        let mut found: BTreeMap<RelationStorage, Pairs> = BTreeMap::new();
        for (_, store, pairs) in ends.into_iter().filter(|(ownership, ..)| !has_own || *ownership == Ownership::Own) {
            found.entry(store).or_insert(pairs);
        }
        let own = near.map(|(_, (owner, field))| RelationStorage::References(owner.id, field.id));
        let only = if found.len() == 1 { found.first_key_value() } else { None };
        match (relation, only) {
            (Relation::Reference { .. }, Some((store, _))) if Some(*store) == own => {
                carry.references.insert(*at);
            }
            (Relation::Links { .. }, Some((RelationStorage::Links(lower), pairs))) => {
                claims.push((*lower, *at, sides(previous, pairs.index)));
            }
            _ => {}
        }
        if found.len() > 1 {
            sometimes("two relations become one");
        }
        if !found.is_empty() {
            // Planted bug: of two relations that become one, the first is kept.
            let kept = if mutant("relation-merge-drops-second-side") { 1 } else { found.len() };
            carry.pairs.insert(*at, found.into_values().take(kept).collect());
        }
    }
    // When a relation is split, only one half can reuse its links. The choice is independent of declaration order.
    let number = |at: FieldAt| known.relation(shapes, at).map(numbers);
    claims.sort_by_key(|(lower, at, _)| (*lower, number(*at).is_none(), number(*at)));
    claims.dedup_by_key(|(lower, ..)| *lower);
    carry.links = claims.into_iter().map(|(_, at, links)| (at, links)).collect();
    let reused: Vec<FieldAt> = carry.references.iter().chain(carry.links.keys()).copied().collect();
    reused.iter().for_each(|at| {
        carry.pairs.remove(at);
    });
    carry
}

/// The claim on a field's old pairs, given its new inverse `opposite`. `None` if the references stay with their holding
/// field, which is now in another relation.
fn ownership(
    places: &BTreeMap<(CollectionId, FieldId), FieldAt>,
    field: &Field,
    opposite: Option<FieldAt>,
) -> Option<Ownership> {
    let (shared_with, is_held_there) = match field.kind {
        FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => {
            ((target, field), true)
        }
        FieldKind::ManyToMany { target, inverse: Some(inverse), .. } => ((target, inverse), false),
        _ => return Some(Ownership::Own),
    };
    // A field without an inverse keeps its pairs.
    let Some(opposite) = opposite else { return Some(Ownership::Own) };
    match places.get(&shared_with) {
        Some(place) if *place == opposite => Some(Ownership::Own),
        Some(_) if is_held_there => None,
        _ => Some(Ownership::Shared),
    }
}

/// A field's previous storage and the index that lists its pairs, seen from the near end.
fn kept(previous: &Catalog, owner: &Collection, field: &Field, end: End) -> Option<(RelationStorage, Pairs)> {
    let over = |holder: CollectionId, index: IndexId, reference: FieldId, held_near: bool| {
        let unique = previous.collection(holder)?.index(index)?.unique;
        let pairs = Pairs { index, unique, held: held_near.then_some(reference) };
        Some((RelationStorage::References(holder, reference), pairs))
    };
    match field.kind {
        FieldKind::ToOne { index, .. } => over(owner.id, index?, field.id, end == End::Near),
        FieldKind::OneToOne { target, field, index } | FieldKind::OneToMany { target, field, index } => {
            over(target, index, field, end == End::Far)
        }
        FieldKind::ManyToMany { links, inverse_links, .. } => {
            let index = if end == End::Near { links } else { inverse_links };
            Some((RelationStorage::Links(links.min(inverse_links)), Pairs { index, unique: false, held: None }))
        }
        FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_) => None,
    }
}

/// Both index IDs of a link relation, `index` first.
fn sides(previous: &Catalog, index: IndexId) -> (IndexId, IndexId) {
    let fields = previous.collections.iter().flat_map(|collection| &collection.fields);
    let mut found = fields.filter_map(|field| match field.kind {
        FieldKind::ManyToMany { links, inverse_links, .. } if links == index => Some((links, inverse_links)),
        FieldKind::ManyToMany { links, inverse_links, .. } if inverse_links == index => Some((inverse_links, links)),
        _ => None,
    });
    found.next().expect("the entries were found in a field")
}
