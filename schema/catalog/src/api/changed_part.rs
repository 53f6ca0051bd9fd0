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
    let kept = (&previous.embedded, &previous.abstract_types) == (&catalog.embedded, &catalog.abstract_types)
        && spatial::filters(previous) == spatial::filters(catalog);
    let changed = catalog.collections.iter().filter(|each| !kept || previous.collection(each.id) != Some(*each));
    let changed = Vec::from_iter(changed);
    let enums = catalog.enums.iter().filter(|each| previous.enum_type(each.id) != Some(*each));
    let names = Vec::from_iter(changed.iter().flat_map(|each| stems(each)).chain(enums.map(|each| each.name.clone())));
    let is_near = |each: &&Collection| {
        stems(each).iter().any(|stem| names.iter().any(|name| continues(stem, name) || continues(name, stem)))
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

/// Whether a name is a stem, or the stem and further words.
fn continues(name: &str, stem: &str) -> bool {
    name.strip_prefix(stem).is_some_and(|rest| rest.chars().next().is_none_or(|next| next.is_ascii_uppercase()))
}

/// What the API of another collection needs of the target of its relation.
fn without_relations(collection: &Collection) -> Collection {
    let mut alone = collection.clone();
    alone.fields.retain(|field| field.relation().is_none());
    alone.derived.retain(|field| field.relation().is_none());
    alone.indexes.clear();
    alone
}
