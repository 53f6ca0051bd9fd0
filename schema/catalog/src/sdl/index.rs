//! Declared indexes: `@unique` and `@index`, on a field or on a type, with paths into embedded values.

use super::constraint::index_mapping;
use super::directive::DirectiveUse;
use super::relation::Relation;
use super::report::Report;
use super::search;
use super::shape::{FieldAt, ObjectAt, Shape, Shapes};
use crate::catalog::{ElementKind, IndexMapping, Scalar};
use apollo_compiler::parser::SourceSpan;
use std::collections::BTreeMap;

/// Keeps entries short and key inputs readable.
const ELEMENTS_MAX: usize = 8;
/// Each index adds to the cost of every write.
const INDEXES_MAX: usize = 64;

/// What an index is declared over.
pub(super) type Model<'a, 'b> = (&'b Shapes<'a>, &'b BTreeMap<FieldAt, Relation>);

/// An index as it was declared.
pub(super) struct IndexDeclaration {
    pub(super) name: String,
    pub(super) elements: Vec<Element>,
    pub(super) unique: bool,
}

/// One of its fields.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Element {
    /// The path, starting at the collection's field.
    pub(super) path: Vec<FieldAt>,
    /// The rest of the path, inside a JSON field.
    pub(super) json: Vec<String>,
    /// The path passes through a list.
    pub(super) each: bool,
    pub(super) kind: ElementKind,
}

impl Element {
    /// The whole value at a path.
    pub(super) fn value(path: Vec<FieldAt>, each: bool) -> Element {
        Element { path, json: Vec::new(), each, kind: ElementKind::Value }
    }
}

/// What a collection declares, in source order.
#[derive(Default)]
pub(super) struct Declarations {
    /// The indexes to store.
    pub(super) stored: Vec<IndexDeclaration>,
    /// Each directive, with its fields.
    pub(super) mappings: Vec<(Vec<Element>, IndexMapping)>,
}

/// Reads the directives of a collection.
pub(super) fn declared(
    shapes: &Shapes<'_>,
    relations: &BTreeMap<FieldAt, Relation>,
    object: ObjectAt,
    report: &mut Report<'_>,
) -> Declarations {
    let shape = &shapes.objects[object];
    let mut found = Declarations::default();
    let mut texts = Vec::new();
    for directive in ["unique", "index"] {
        for each in shape.object.uses.all(directive) {
            let Some(fields) = each.texts("fields").filter(|fields| !fields.is_empty()) else {
                if directive == "index" && each.value("expressions").is_some() && !search::is_unlisted(each) {
                    found.mappings.push((Vec::new(), index_mapping(directive, each, report)));
                    continue;
                }
                let message =
                    format!("@{directive} on a type needs to know which fields: @{directive}(fields: [\"name\"]).");
                report.add(each.place("fields"), "index-fields", message);
                continue;
            };
            match read((shapes, relations), object, directive, each, &fields, report) {
                Some(index) if search::is_unlisted(each) => texts.extend(search::of_kind(shapes, index, each, report)),
                Some(index) => add(shapes, object, index, each, &mut found, report),
                None => {}
            }
        }
        for field in &shape.fields {
            for each in field.uses.all(directive) {
                if each.value("fields").is_some() {
                    let message = format!(
                        "@{directive} on a field applies to that field: remove \"fields\", or move it to the type."
                    );
                    report.add(each.place("fields"), "index-fields", message);
                    continue;
                }
                let fields = [(field.name.as_str(), each.place(""))];
                match read((shapes, relations), object, directive, each, &fields, report) {
                    Some(index) if search::is_unlisted(each) => {
                        texts.extend(search::of_kind(shapes, index, each, report))
                    }
                    Some(index) => add(shapes, object, index, each, &mut found, report),
                    None => {}
                }
            }
        }
    }
    texts.extend(search::words((shapes, relations), object, report));
    let count = found.mappings.len() + texts.len();
    search::add(shapes, object, texts, &mut found.stored, report);
    if count > INDEXES_MAX {
        let message = format!("{} declares {count} indexes; the limit is {INDEXES_MAX}.", shape.name);
        report.add(shape.name.location(), "limit", message);
    }
    found
}

fn read(
    (shapes, relations): Model<'_, '_>,
    object: ObjectAt,
    directive: &str,
    each: DirectiveUse<'_>,
    fields: &[(&str, Option<SourceSpan>)],
    report: &mut Report<'_>,
) -> Option<IndexDeclaration> {
    let before = report.count();
    let unique = directive == "unique";
    if let Some(kind @ "HASH") = each.name("kind") {
        let message = format!(
            "@index(kind: {kind}) is not supported yet by this release: remove \"kind\", which makes it BTREE."
        );
        report.add(each.place("kind"), "not-supported-yet", message);
    }
    if fields.len() > ELEMENTS_MAX {
        report.add(
            each.place("fields"),
            "limit",
            format!("This index has {} fields; the limit is {ELEMENTS_MAX}.", fields.len()),
        );
    }
    let mut elements: Vec<Element> = Vec::new();
    for (text, place) in fields {
        let Some(element) = resolve((shapes, relations), object, text, *place, unique, report) else { continue };
        if let Some(last) = element.path.last().filter(|_| unique && each.value("sql").is_none())
            && shapes.field(*last).kind == Shape::Scalar(Scalar::Float)
        {
            let refused = "is a Float, and whether two of those are equal is a matter of rounding: use Decimal or Int";
            report.add(*place, "index-fields", format!("{} {refused}.", shapes.coordinate(*last)));
        }
        if elements.contains(&element) {
            report.add(*place, "index-fields", format!("This index names \"{text}\" twice: remove one of them."));
        }
        if element.each && elements.iter().any(|earlier| earlier.each) {
            let message = format!(
                "\"{text}\" is the second list of this index, and every pair of elements would be an entry: index one list at a time."
            );
            report.add(*place, "index-fields", message);
        }
        elements.push(element);
    }
    let name = each.text("name").map_or_else(
        || fields.iter().map(|(text, _)| text.replace('.', "_")).collect::<Vec<_>>().join("_"),
        str::to_owned,
    );
    if name.is_empty() || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_') {
        let message = format!("\"{name}\" cannot be the name of an index: use letters, digits and \"_\".");
        report.add(each.place("name"), "index-name", message);
    }
    let index = IndexDeclaration { name, elements, unique };
    if report.count() == before {
        super::spatial::check_index(shapes, &index, each, report);
    }
    (report.count() == before).then_some(index)
}

/// Adds a directive. With a name in SQL it may repeat the fields of another, whose stored index it then shares.
fn add(
    shapes: &Shapes<'_>,
    object: ObjectAt,
    index: IndexDeclaration,
    each: DirectiveUse<'_>,
    found: &mut Declarations,
    report: &mut Report<'_>,
) {
    let mapping = index_mapping(if index.unique { "unique" } else { "index" }, each, report);
    let is_unnamed = |(elements, earlier): &&(Vec<Element>, IndexMapping)| {
        *elements == index.elements && earlier.name.is_none() && mapping.name.is_none()
    };
    if let [Element { path, .. }] = index.elements.as_slice()
        && let [only] = path.as_slice()
        && matches!(shapes.field(*only).kind, Shape::Record(_))
        && !index.unique
    {
        if mapping.name.is_none() {
            let message =
                format!("{} is a relation and has an index already: remove @index.", shapes.coordinate(*only));
            report.add(each.place(""), "index-redundant", message);
        }
        found.mappings.push((index.elements, mapping));
        return;
    }
    if let Some((_, earlier)) = found.mappings.iter().find(is_unnamed) {
        let message = match (earlier.unique, index.unique) {
            (true, false) => "@unique over these fields is an index already: remove @index.".to_owned(),
            _ => format!(
                "An index over these fields of {} is declared already: remove this one.",
                shapes.objects[object].name
            ),
        };
        report.add(each.place(""), "index-redundant", message);
        return;
    }
    if found.stored.iter().any(|earlier| earlier.name == index.name && earlier.elements != index.elements) {
        let message = format!(
            "{} has two indexes called \"{}\": give one of them another name.",
            shapes.objects[object].name, index.name
        );
        report.add(each.place("name"), "index-name", message);
        return;
    }
    let elements = index.elements.clone();
    // Each `@unique` is read before any `@index`, so the first directive decides whether the index is unique.
    match found.stored.iter_mut().find(|earlier| earlier.elements == elements) {
        Some(shared) if mapping.name.is_none() => shared.name = index.name,
        Some(_) => {}
        None => found.stored.push(index),
    }
    found.mappings.push((elements, mapping));
}

/// Resolves a dotted path to a sortable field.
pub(super) fn resolve(
    (shapes, relations): Model<'_, '_>,
    object: ObjectAt,
    text: &str,
    place: Option<SourceSpan>,
    unique: bool,
    report: &mut Report<'_>,
) -> Option<Element> {
    let mut path = Vec::new();
    let mut each = false;
    let mut inside = object;
    let names: Vec<&str> = text.split('.').collect();
    for (depth, name) in names.iter().enumerate() {
        let owner = shapes.objects[inside].name;
        let Some(at) = shapes.field_named(inside, name) else {
            let message = match *name {
                "id" => format!("{owner}.id is always indexed and ends every index: remove it from this one."),
                _ => shapes.refusal_of_derived(inside, name, "an index").unwrap_or_else(|| {
                    format!("{owner} has no field \"{name}\" to index: correct the name, or declare the field.")
                }),
            };
            report.add(place, "index-fields", message);
            return None;
        };
        path.push(at);
        let field = shapes.field(at);
        let last = depth + 1 == names.len();
        let refused = match field.kind {
            Shape::Embedded(inner) if !last => {
                each |= field.list.is_some();
                inside = inner;
                continue;
            }
            Shape::Embedded(_) => Some("is an embedded value: name one of its fields, like \"address.city\""),
            _ if !last && field.kind != Shape::Scalar(Scalar::Json) => Some("has no fields inside: end the path here"),
            Shape::Record(_) if field.list.is_some() => {
                Some("is a list of records, which has an index of its own: remove it from this one")
            }
            Shape::Record(_) if matches!(relations.get(&at), Some(Relation::One { .. })) => {
                Some("is the side of a relation that stores nothing: declare the index on the other side")
            }
            Shape::Scalar(Scalar::Json) if field.list.is_some() || each => {
                Some("is JSON in a list, which an index does not look into: index a field of another type")
            }
            Shape::Scalar(Scalar::Json) if last => Some(
                "is JSON, which has no order that an index could keep: index a part of it, like \"preferences.theme\"",
            ),
            Shape::Scalar(Scalar::Json) if unique => {
                Some("is JSON, whose parts cannot be unique keys: use @index, or a field of another type")
            }
            Shape::Scalar(Scalar::Json) if names[depth + 1..].iter().any(|step| step.is_empty()) => {
                Some("is followed by an empty name: name the members of the JSON that lead to what is indexed")
            }
            Shape::Scalar(Scalar::Json) => {
                let json = names[depth + 1..].iter().map(|step| (*step).to_owned()).collect();
                return Some(Element { json, ..Element::value(path, each) });
            }
            _ => None,
        };
        if let Some(refused) = refused {
            report.add(place, "index-fields", format!("{} {refused}.", shapes.coordinate(at)));
            return None;
        }
        each |= field.list.is_some();
    }
    if each && unique {
        let message = format!(
            "\"{text}\" passes through a list, whose elements cannot be unique keys: use @index, or make each a record of its own."
        );
        report.add(place, "index-fields", message);
        return None;
    }
    Some(Element::value(path, each))
}
