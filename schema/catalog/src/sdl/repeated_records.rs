//! Rejects a `sum`, `avg` or `join` whose path can lead to one record in several ways. A path is a set, so the aggregate
//! would take such a record only once.

use super::ids::Ids;
use super::report::Report;
use super::shape::Shapes;
use crate::catalog::{
    Catalog, Collection, Expression, Field, FieldKind, IndexElement, ListAggregate, Owner, Path, owner_below,
};
use vivarium_storage::FieldId;

pub(super) fn check(catalog: &Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    for (at, shape) in shapes.objects.iter().enumerate().filter(|(_, shape)| !shape.derived.is_empty()) {
        let collection = catalog.collection(ids.collection(at)).expect("the catalog has what was declared");
        for (field, written) in collection.derived.iter().zip(&shape.derived) {
            let Some(relation) = repeating_relation(catalog, collection, field) else { continue };
            let coordinate = format!("{}.{}", collection.name, field.name);
            let message = format!(
                "{coordinate} takes a record only once, even if {relation} leads to it several times. To take it each \
                 time, read the value through a computed field beside {relation}. To take it once, declare the path as \
                 a computed relation."
            );
            let place = written.uses.one("computed").and_then(|computed| computed.place("expr"));
            report.add_recent(place, "computed-repeats", coordinate, message);
        }
    }
}

/// Whether any computed field has such a path.
pub(super) fn is_in(catalog: &Catalog) -> bool {
    let has_path = |each: &Collection| each.derived.iter().any(|it| repeating_relation(catalog, each, it).is_some());
    catalog.collections.iter().any(has_path)
}

/// The relation that leads to a record again, as `Line.product`.
fn repeating_relation(catalog: &Catalog, collection: &Collection, field: &Field) -> Option<String> {
    let mut found = None;
    field.computed.as_ref()?.expression.for_each_part(&mut |part| {
        if let Expression::Related(related) = part
            && let Some(ListAggregate::Sum | ListAggregate::Average | ListAggregate::Join(_)) = related.aggregate
        {
            let start = Reached { owner: Owner::Collection(collection.id), records: Records::One };
            found = found.take().or(follow(catalog, start, &related.path).err());
        }
    });
    found
}

/// Where a path has led from one record.
#[derive(Clone, Copy)]
struct Reached {
    owner: Owner,
    records: Records,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Records {
    One,
    /// They all refer to the same record in this field.
    Siblings(FieldId),
    Many,
}

/// The error is the coordinate of the first relation that can lead to a record again.
fn follow(catalog: &Catalog, from: Reached, path: &Path) -> Result<Reached, String> {
    match path {
        Path::Field(ids) => ids.iter().try_fold(from, |from, id| follow_field(catalog, from, *id)),
        Path::Chain(paths) => paths.iter().try_fold(from, |from, path| follow(catalog, from, path)),
        Path::Reach { .. } | Path::Union(_) | Path::Coalesce(_) => {
            unreachable!("only the definition of a computed relation has such a path")
        }
    }
}

fn follow_field(catalog: &Catalog, from: Reached, id: FieldId) -> Result<Reached, String> {
    let field = catalog.find_field(from.owner, |field| field.id == id).expect("a catalog resolves its own paths");
    if from.records != Records::One && field.relation().is_some() && !keeps_apart(catalog, from, field) {
        let holder = match from.owner {
            Owner::Collection(id) => catalog.collection(id).map(|each| &each.name),
            Owner::Embedded(id) => catalog.embedded(id).map(|each| &each.name),
        };
        return Err(format!("{}.{}", holder.expect("a catalog resolves its own types"), field.name));
    }
    let records = match (from.records, field.kind) {
        (Records::One, FieldKind::OneToMany { field: reference, .. }) => Records::Siblings(reference),
        (Records::One, _) if field.list.is_none() && !field.is_to_many() => Records::One,
        _ => Records::Many,
    };
    Ok(Reached { owner: owner_below(field).expect("a path has relations and embedded values"), records })
}

/// Whether a relation leads from different records only to different records.
fn keeps_apart(catalog: &Catalog, from: Reached, relation: &Field) -> bool {
    if let Some(computed) = relation.computed_relation() {
        let path = &computed.branches[0].path;
        return is_dotted(path) && follow(catalog, from, path).is_ok();
    }
    match (relation.kind, from.owner) {
        (FieldKind::OneToMany { .. } | FieldKind::OneToOne { .. }, _) => true,
        (FieldKind::ToOne { .. }, Owner::Collection(id)) => {
            let is_own = |element: &IndexElement| element.path == [relation.id];
            let is_shared =
                |element: &IndexElement| matches!(element.path[..], [only] if from.records == Records::Siblings(only));
            let indexes = &catalog.collection(id).expect("a catalog resolves its own types").indexes;
            indexes.iter().any(|index| {
                index.unique
                    && index.elements.iter().any(is_own)
                    && index.elements.iter().all(|element| is_own(element) || is_shared(element))
            })
        }
        _ => false,
    }
}

fn is_dotted(path: &Path) -> bool {
    match path {
        Path::Field(_) => true,
        Path::Chain(paths) => paths.iter().all(is_dotted),
        Path::Reach { .. } | Path::Union(_) | Path::Coalesce(_) => false,
    }
}
