//! The part of a catalog in whose API a change may have made names collide.
//!
//! Invariant: each name that the API has for a type begins with one of the type's stems, or with a verb and a stem.
//! What follows the stem begins with a capital.

use super::spatial;
use crate::catalog::{Catalog, Collection, Field, capitalize};
use std::collections::BTreeSet;
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

/// A catalog that has a collision of names if `catalog` has one and `previous` had none.
pub(crate) fn changed_part(previous: &Catalog, catalog: &Catalog) -> Catalog {
    let changed = catalog.collections.not_in(&previous.collections);
    let replaced = previous.collections.not_in(&catalog.collections);
    let has_positions = changed.iter().chain(&replaced).flat_map(|each| &each.fields).any(Field::is_spatial);
    let kept = (&previous.embedded, &previous.abstract_types) == (&catalog.embedded, &catalog.abstract_types)
        && (!has_positions || spatial::filters(previous) == spatial::filters(catalog));
    let changed = if kept { changed } else { Vec::from_iter(&catalog.collections) };
    let enums = catalog.enums.iter().filter(|each| previous.enum_type(each.id) != Some(*each));
    let names = Vec::from_iter(changed.iter().flat_map(|each| stems(each)).chain(enums.map(|each| each.name.clone())));
    let is_near = |each: &&Collection| {
        let is_related = |stem: &&String| names.iter().any(|name| are_related(stem, name));
        [&each.name, &each.singular, &each.plural].iter().any(is_related)
            && !mutant("unchanged-types-escape-the-name-check")
    };
    let whole = catalog.collections.iter().filter(is_near).chain(changed);
    let members = catalog.abstract_types.iter().flat_map(|each| catalog.members(each));
    let whole = BTreeSet::from_iter(whole.chain(members).map(|each| each.id));
    let own = whole.iter().filter_map(|id| catalog.collection(*id)).flat_map(Collection::all_fields);
    let fields = own.chain(catalog.embedded.iter().flat_map(|each| &each.fields));
    let targets: BTreeSet<CollectionId> = fields.filter_map(Field::relation).map(|(target, _)| target).collect();
    let part = |each: &Collection| if whole.contains(&each.id) { each.clone() } else { without_relations(each) };
    Catalog {
        collections: whole.union(&targets).filter_map(|id| catalog.collection(*id)).map(part).collect(),
        embedded: catalog.embedded.clone(),
        enums: catalog.enums.clone(),
        abstract_types: catalog.abstract_types.clone(),
        upload_type: catalog.upload_type.clone(),
        ..Catalog::default()
    }
}

fn stems(collection: &Collection) -> [String; 3] {
    [collection.name.clone(), capitalize(&collection.singular), capitalize(&collection.plural)]
}

/// Whether one stem is the other, or the other and further words. The case of their first letters does not matter.
fn are_related(one: &str, other: &str) -> bool {
    let (mut one, mut other) = (one.as_bytes(), other.as_bytes());
    if let ([first, rest @ ..], [other_first, other_rest @ ..]) = (one, other)
        && first.eq_ignore_ascii_case(other_first)
    {
        (one, other) = (rest, other_rest);
    }
    loop {
        match (one, other) {
            ([next, rest @ ..], [same, other_rest @ ..]) if *next == *same => (one, other) = (rest, other_rest),
            ([], []) => return true,
            ([], [next, ..]) | ([next, ..], []) => return next.is_ascii_uppercase(),
            _ => return false,
        }
    }
}

/// What the API of another collection needs of the target of its relation.
fn without_relations(collection: &Collection) -> Collection {
    let mut alone = collection.clone();
    alone.fields.retain(|field| field.relation().is_none());
    alone.derived.retain(|field| field.relation().is_none());
    alone.indexes.clear();
    alone
}
