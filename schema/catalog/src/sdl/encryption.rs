//! `@encrypted`: finds the fields that it covers, and refuses what would store their values in clear.

use super::ids::Ids;
use super::index::Element;
use super::report::Report;
use super::shape::{FieldAt, ObjectAt, Shape, Shapes};
use crate::catalog::{Catalog, Collection, Conversion, Expression, Field, KeyDirection, key_values};
use vivarium_storage::FieldId;
use vivarium_storage::runtime::mutant;

const RULE: &str = "encrypted";

/// Whether a field is marked, or computed from a marked one.
pub(super) fn is_encrypted(shapes: &Shapes<'_>, ids: &Ids, at: FieldAt) -> bool {
    // A planted bug: the index of a computed field shows the value that it was computed from.
    let reads_marked = |expression| reads_marked(shapes, ids, at.0, expression) && !mutant("computed-index-is-plain");
    is_marked(shapes, at) || ids.computed.get(&at).is_some_and(|computed| reads_marked(&computed.expression))
}

/// Whether an index element needs a hash. A reference stays visible, also inside an encrypted value.
pub(super) fn is_blind(shapes: &Shapes<'_>, ids: &Ids, element: &Element) -> bool {
    element.path.iter().any(|at| is_encrypted(shapes, ids, *at))
        && element.path.iter().all(|at| !matches!(shapes.field(*at).kind, Shape::Record(_)))
}

/// Seals the collections that have an encrypted field, and keeps sealed those that were: their documents may still hold
/// the values of dropped fields.
pub(super) fn seal(catalog: &mut Catalog, previous: Option<&Catalog>) {
    for at in 0..catalog.collections.len() {
        let Collection { id, fields, .. } = &catalog.collections[at];
        let needed = catalog.has_encrypted(fields).then(|| catalog.key_generation.unwrap_or_default());
        catalog.collections[at].sealed = needed.or_else(|| previous?.collection(*id)?.sealed);
    }
}

/// Reports the fields that cannot be encrypted.
pub(super) fn check(
    catalog: &Catalog,
    (shapes, ids): (&Shapes<'_>, &Ids),
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    for at in shapes.places() {
        let (field, name) = (shapes.field(at), shapes.coordinate(at));
        let Some(each) = field.uses.one(RULE) else { continue };
        if matches!(field.kind, Shape::Record(_)) {
            report.add(
                each.place(""),
                RULE,
                format!("{name} is a relation, whose links stay visible: remove @encrypted."),
            );
        } else if field.uses.one("autoIncrement").is_some() {
            report.add(
                each.place(""),
                RULE,
                format!("{name} has @autoIncrement, whose counter stays visible: remove @encrypted."),
            );
        }
    }
    for (object, shape) in shapes.objects.iter().enumerate().filter(|(_, shape)| shape.collection.is_some()) {
        let collection = catalog.collection(ids.collection(object)).expect("the catalog has what was declared");
        for (path, problem) in exposures(catalog, collection, previous) {
            let place = field_numbered(shapes, ids, object, path[0]).and_then(|at| shapes.field(at).name.location());
            report.add(
                place,
                RULE,
                format!("{}.{} {problem}.", shape.name, collection.path_names(catalog, &path).join(".")),
            );
        }
    }
}

/// The paths of a collection at which an encrypted value would show.
fn exposures(
    catalog: &Catalog,
    collection: &Collection,
    previous: Option<&Catalog>,
) -> Vec<(Vec<FieldId>, &'static str)> {
    let mut found = Vec::new();
    if let Some(ttl) = collection.ttl.as_ref().filter(|ttl| collection.is_encrypted_at(catalog, &[ttl.field])) {
        found.push((vec![ttl.field], "is encrypted, and @ttl needs its order: expire by another field"));
    }
    for element in collection.indexes.iter().flat_map(|index| &index.elements) {
        if element.blind.is_some() && element.kind == crate::catalog::ElementKind::Point {
            found.push((element.path.clone(), "is encrypted, and a GEO index would reveal it: remove that index"));
        } else if element.blind.is_some() && !element.kind.is_value() {
            let problem = "is encrypted, and an index of its words or trigrams would reveal it: remove that index";
            found.push((element.path.clone(), problem));
        }
        if element.blind.is_some() && collection.field_at(catalog, &element.path).is_some_and(Field::has_few_values) {
            let problem = "is encrypted and has few values, which an index reveals by their frequency: do not index it";
            found.push((element.path.clone(), problem));
        }
    }
    let conversions = catalog.conversions.iter().filter_map(Conversion::of_keys);
    for keys in conversions.filter(|keys| keys.holder == collection.id && keys.direction == KeyDirection::ToValues) {
        let sources = previous.map(|previous| key_values(previous, keys.target, &keys.key)).unwrap_or_default();
        for (source, copy) in sources.into_iter().zip(&keys.values) {
            if source.is_some_and(|source| source.encrypted) && !collection.is_encrypted_at(catalog, &[*copy]) {
                found.push((vec![*copy], "would get the values of an encrypted key: give it @encrypted"));
            }
        }
    }
    found
}

fn is_marked(shapes: &Shapes<'_>, at: FieldAt) -> bool {
    shapes.field(at).uses.one(RULE).is_some()
}

fn reads_marked(shapes: &Shapes<'_>, ids: &Ids, object: ObjectAt, expression: &Expression) -> bool {
    match expression {
        Expression::Field(path) | Expression::ListAggregate(_, path) => passes_marked(shapes, ids, object, path),
        Expression::Apply(_, operands) => operands.iter().any(|operand| reads_marked(shapes, ids, object, operand)),
        Expression::Inlined(_, _, inner) => reads_marked(shapes, ids, object, inner),
        Expression::Related(_)
        | Expression::Relation(_)
        | Expression::Null
        | Expression::Boolean(_)
        | Expression::Whole(_)
        | Expression::Decimal { .. }
        | Expression::Text(_) => false,
    }
}

fn passes_marked(shapes: &Shapes<'_>, ids: &Ids, object: ObjectAt, path: &[FieldId]) -> bool {
    let Some(at) = path.first().and_then(|first| field_numbered(shapes, ids, object, *first)) else { return false };
    is_marked(shapes, at)
        || matches!(shapes.field(at).kind, Shape::Embedded(inner) if passes_marked(shapes, ids, inner, &path[1..]))
}

fn field_numbered(shapes: &Shapes<'_>, ids: &Ids, object: ObjectAt, id: FieldId) -> Option<FieldAt> {
    (0..shapes.objects[object].fields.len()).map(|place| (object, place)).find(|at| ids.field(*at) == id)
}
