//! What becomes of related records when relations change their shape: a relation goes on with the references or links that it
//! had, or gets its own from all that it was before.

use super::previous::PreviousCatalog;
use super::relation::Relation;
use super::shape::{FieldAt, Shapes};
use crate::catalog::{Catalog, Collection, Field, FieldKind, Pairs};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// Where related records were kept.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RelationStorage {
    References(CollectionId, FieldId),
    /// By the lower of its two numbers, so that both sides say the same.
    Links(IndexId),
}

/// Which end of a relation a field of the previous catalog was at.
#[derive(Clone, Copy, PartialEq)]
enum End {
    Near,
    Far,
}

/// How a relation that has two sides stands to what one of them related before.
#[derive(Clone, Copy, PartialEq)]
enum Ownership {
    /// The side held it, alone or together with the other side.
    Own,
    /// The side shared it with a field that is not the other side: the relation has it only if the other side brings nothing
    /// of its own.
    Shared,
}

/// What each relation goes on with. Keyed by the field that holds the references, or by the first side of links.
#[derive(Default)]
pub(super) struct RelationCarryOver {
    references: BTreeSet<FieldAt>,
    links: BTreeMap<FieldAt, (IndexId, IndexId)>,
    pairs: BTreeMap<FieldAt, Vec<Pairs>>,
}

impl RelationCarryOver {
    /// True where a field goes on holding the references that it held.
    pub(super) fn keeps_references(&self, at: FieldAt) -> bool {
        self.references.contains(&at)
    }

    /// The entries that links go on with: those of this side, and those of the other.
    pub(super) fn links(&self, at: FieldAt) -> Option<(IndexId, IndexId)> {
        self.links.get(&at).copied()
    }

    /// What a relation that begins anew was before.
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
            // The first side speaks for both.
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
            // A planted bug: of two relations that become one, the first is kept.
            let kept = if mutant("conv-07") { 1 } else { found.len() };
            carry.pairs.insert(*at, found.into_values().take(kept).collect());
        }
    }
    // Two relations that were one cannot both go on with its links. The order of declarations has no say in it.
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

/// How a relation stands to what a field related, of which `opposite` is the other side now. `None` where the references stay with the
/// field that holds them, which is in another relation.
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
    // A field without another side keeps what it showed.
    let Some(opposite) = opposite else { return Some(Ownership::Own) };
    match places.get(&shared_with) {
        Some(place) if *place == opposite => Some(Ownership::Own),
        Some(_) if is_held_there => None,
        _ => Some(Ownership::Shared),
    }
}

/// Where a field kept what it related, and the entries that say so, seen from the near end.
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

/// Both numbers of links, that of the side that `index` is keyed by first.
fn sides(previous: &Catalog, index: IndexId) -> (IndexId, IndexId) {
    let fields = previous.collections.iter().flat_map(|collection| &collection.fields);
    let mut found = fields.filter_map(|field| match field.kind {
        FieldKind::ManyToMany { links, inverse_links, .. } if links == index => Some((links, inverse_links)),
        FieldKind::ManyToMany { links, inverse_links, .. } if inverse_links == index => Some((inverse_links, links)),
        _ => None,
    });
    found.next().expect("the entries were found in a field")
}
