//! Determines what happens to related pairs when relations differ between two catalogs.

use super::Safety;
use super::effect::Effect;
use crate::catalog::{Catalog, Conversion, Field, FieldKind, Pairs};
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// The relations of two catalogs.
#[derive(Clone, Copy)]
pub(super) struct RelationDiff<'a> {
    pub(super) previous: &'a Catalog,
    pub(super) next: &'a Catalog,
}

impl RelationDiff<'_> {
    /// Whether the field's pairs are converted to another kind of relation.
    pub(super) fn is_converted(&self, old: &Field) -> bool {
        let kept = entries(old);
        self.next.conversions.iter().any(|conversion| match conversion {
            Conversion::Values { .. } | Conversion::Keys(_) => false,
            Conversion::References { from, .. } | Conversion::Links { from, .. } => {
                from.iter().any(|from| kept.contains(&from.index))
            }
        })
    }

    /// Whether the field's pairs survive its removal.
    pub(super) fn stays(&self, old: &Field) -> bool {
        let holds = |at, field| self.next.collection(at).and_then(|owner| owner.field(field)).is_some();
        let has_links = |at: IndexId| {
            let mut fields = self.next.collections.iter().flat_map(|collection| &collection.fields);
            fields.any(|field| match field.kind {
                FieldKind::ManyToMany { links, inverse_links, .. } => [links, inverse_links].contains(&at),
                _ => false,
            })
        };
        self.is_converted(old)
            || match old.kind {
                FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => {
                    holds(target, field)
                }
                FieldKind::ManyToMany { links, .. } => has_links(links),
                _ => false,
            }
    }

    /// What happens to a field's pairs when a relation of the same name remains.
    fn outcome(&self, owner: CollectionId, old: &Field, field: &Field) -> Outcome {
        let after = RelationStorage::of(owner, field);
        match self.sources(after) {
            [] if after == RelationStorage::of(owner, old) => Outcome::Kept,
            [one] if entries(old).contains(&one.index) => Outcome::Kept,
            [one, other, ..] => Outcome::Joined([one.index, other.index]),
            _ => Outcome::Replaced,
        }
    }

    /// The sources from which a converted relation is populated.
    fn sources(&self, store: Option<RelationStorage>) -> &[Pairs] {
        let made = self.next.conversions.iter().find_map(|conversion| match conversion {
            Conversion::References { holder, field, from } => {
                (store == Some(RelationStorage::References(*holder, *field))).then_some(from)
            }
            Conversion::Links { links, inverse_links, from, .. } => {
                (store == Some(RelationStorage::Links(*links.min(inverse_links)))).then_some(from)
            }
            Conversion::Values { .. } | Conversion::Keys(_) => None,
        });
        made.map_or(&[][..], Vec::as_slice)
    }

    /// Describes a new relation that is populated from its inverse.
    pub(super) fn made(&self, owner: CollectionId, field: &Field) -> Option<(Safety, String)> {
        let is_made = matches!(field.kind, FieldKind::ToOne { .. })
            && !self.sources(RelationStorage::of(owner, field)).is_empty();
        let other = other_side(self.next, field).filter(|_| is_made)?;
        let (safety, unconvertible) = if field.required {
            (Safety::Breaking, "to none or to several, and creates must set it")
        } else {
            (Safety::NeedsBackfill, "to several")
        };
        Some((
            safety,
            format!("Adds the relation, populated from {other}; rejected if a record is related {unconvertible}."),
        ))
    }

    /// Describes a change of inverse field, which replaces or extends the relation's pairs.
    pub(super) fn inverse_changed(
        &self,
        owner: CollectionId,
        old: &Field,
        field: &Field,
    ) -> Option<(Safety, String, Effect)> {
        let other = other_side(self.next, field)?;
        let instead = other_side(self.previous, old).filter(|before| *before != other);
        let instead = instead.map(|before| format!(" instead of {before}")).unwrap_or_default();
        match self.outcome(owner, old, field) {
            Outcome::Joined(entries) => {
                let what = format!("Merges the relation with {other}{instead}.");
                Some((Safety::NeedsBackfill, what, Effect::Joins(entries)))
            }
            Outcome::Replaced => {
                let keeps = if self.stays(old) && !instead.is_empty() { ", which keeps its values" } else { "" };
                let what = format!(
                    "Its other side becomes {other}{instead}{keeps}. It shows what {other} relates from now on."
                );
                Some((Safety::Breaking, what, Effect::None))
            }
            Outcome::Kept => {
                let before = self.split_from(old, field)?;
                let what =
                    format!("Its other side becomes {other} instead of {before}: both relations have all links.");
                Some((Safety::Breaking, what, Effect::None))
            }
        }
    }

    /// The former inverse, if it is now a separate relation with a copy of the links.
    fn split_from(&self, old: &Field, field: &Field) -> Option<String> {
        let (FieldKind::ManyToMany { target, inverse, .. }, Some((_, Some(now)))) = (old.kind, field.relation()) else {
            return None;
        };
        let before = self.previous.collection(target)?.field(inverse?)?;
        let other = self.next.collection(target)?;
        let stays = other.field(before.id).or_else(|| other.field_named(&before.name));
        let stays = stays.filter(|stays| stays.id != now && stays.relation().is_some())?;
        (self.outcome(target, before, stays) == Outcome::Kept).then(|| format!("{}.{}", other.name, before.name))
    }

    /// A new relation in the opposite direction of the removed one.
    pub(super) fn opposite(&self, owner: CollectionId, old: &Field) -> Option<String> {
        let (target, _) = old.relation().filter(|_| !old.is_by_value())?;
        let (known, other) = (self.previous.collection(target)?, self.next.collection(target)?);
        let leads_back = |it: &&Field| !it.is_by_value() && it.relation().is_some_and(|(target, _)| target == owner);
        let field = other.fields.iter().filter(leads_back).find(|field| known.field_named(&field.name).is_none())?;
        Some(format!("{}.{}", other.name, field.name))
    }
}

/// What happens to a field's pairs.
#[derive(Clone, Copy, PartialEq)]
enum Outcome {
    /// They are unchanged.
    Kept,
    /// They are merged with another relation's; holds both indexes.
    Joined([IndexId; 2]),
    /// They are replaced by another relation's.
    Replaced,
}

/// Where a relation is stored.
#[derive(Clone, Copy, PartialEq)]
enum RelationStorage {
    References(CollectionId, FieldId),
    /// Identified by the lower of the two index IDs.
    Links(IndexId),
}

impl RelationStorage {
    fn of(owner: CollectionId, field: &Field) -> Option<RelationStorage> {
        match field.kind {
            FieldKind::ToOne { .. } => Some(RelationStorage::References(owner, field.id)),
            FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => {
                Some(RelationStorage::References(target, field))
            }
            FieldKind::ManyToMany { links, inverse_links, .. } => {
                Some(RelationStorage::Links(links.min(inverse_links)))
            }
            FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_) => None,
        }
    }
}

/// The indexes that store a field's pairs.
fn entries(field: &Field) -> Vec<IndexId> {
    match field.kind {
        FieldKind::ToOne { index: Some(index), .. }
        | FieldKind::OneToOne { index, .. }
        | FieldKind::OneToMany { index, .. } => vec![index],
        FieldKind::ManyToMany { links, inverse_links, .. } => vec![links, inverse_links],
        _ => Vec::new(),
    }
}

/// The field on the other side of a relation: "Customer.orders".
fn other_side(catalog: &Catalog, field: &Field) -> Option<String> {
    let (target, inverse) = field.relation()?;
    let owner = catalog.collection(target)?;
    Some(format!("{}.{}", owner.name, owner.field(inverse?)?.name))
}

/// Whether the field's inverse is a one-to-one relation.
pub(super) fn is_one_to_one(catalog: &Catalog, field: &Field) -> bool {
    let other = field.relation().and_then(|(target, inverse)| catalog.collection(target)?.field(inverse?));
    other.is_some_and(|other| matches!(other.kind, FieldKind::OneToOne { .. }))
}
