//! Finds fields that lead to each other's collections without `inverse`. Other products pair them; here they are two
//! relations.

use crate::catalog::{Catalog, Collection, Field};

/// One warning for each such field that has a counterpart later in the catalog.
pub(super) fn warnings(catalog: &Catalog) -> Vec<String> {
    let fields = catalog.collections.iter().flat_map(|owner| owner.fields.iter().map(move |field| (owner, field)));
    // A reference by value cannot have another side.
    let fields = fields.filter(|(_, field)| !field.is_by_value());
    let unpaired = Vec::from_iter(fields.filter(|(_, field)| matches!(field.relation(), Some((_, None)))));
    let warning = |(at, &(owner, field)): (usize, &(&Collection, &Field))| {
        let (far, other) = unpaired[at + 1..].iter().find(|other| could_be_one((owner, field), **other))?;
        Some(format!(
            "{}.{} and {}.{} are two relations. If they are the sides of one, write @relation(inverse:) on both.",
            owner.name, field.name, far.name, other.name
        ))
    };
    unpaired.iter().enumerate().filter_map(warning).collect()
}

/// Within one collection only a parent and its children are likely to be meant as one relation.
fn could_be_one((owner, field): (&Collection, &Field), (far, other): (&Collection, &Field)) -> bool {
    field.relation() == Some((far.id, None))
        && other.relation() == Some((owner.id, None))
        && (owner.id != far.id || field.is_to_many() != other.is_to_many())
}
