//! Tells the derived fields from the others, and refuses the directives that need a value to be stored.

use crate::catalog::{List, Scalar};
use crate::compute::parse::parse;
use crate::sdl::directive::Directives;
use crate::sdl::document::{Document, Field, Object};
use crate::sdl::report::Report;
use crate::sdl::shape::Shape;
use apollo_compiler::ast::FieldDefinition;
use std::collections::BTreeSet;

/// What only a record's own fields can have, with its way out.
const REFUSED: [(&[&str], &str); 4] = [
    (&["unique", "index", "check", "precision", "search", "encrypted"], STORE_IT),
    (&["default", "updatedAt", "autoIncrement", "sequence", "readOnly", "vector", "convert"], "Remove that."),
    (&["column", "foreignKey"], "SQL does not show the field: remove that."),
    (&["relation"], "The relations that it references have their own: remove that."),
];

pub(in crate::sdl) const STORE_IT: &str = "Declare an ordinary field instead, and let a @trigger keep it current.";

/// A derived field as it is written.
pub(in crate::sdl) struct DerivedShape<'a> {
    pub(in crate::sdl) definition: &'a FieldDefinition,
    pub(in crate::sdl) uses: &'a Directives<'a>,
    /// `None` for an interface or a union.
    pub(in crate::sdl) kind: Option<Shape>,
    pub(in crate::sdl) required: bool,
    pub(in crate::sdl) list: Option<List>,
}

/// The names of a type and of one of its fields.
pub(in crate::sdl) type Coordinates<'a> = BTreeSet<(&'a str, &'a str)>;

/// The computed fields of collections that are relations, or whose expression reads other records.
pub(in crate::sdl) fn find<'a>(document: &'a Document<'a>) -> Coordinates<'a> {
    let mut computed = Vec::new();
    for object in document.objects.iter().filter(|object| object.is_collection()) {
        for field in &object.fields {
            let Some(text) = field.uses.one("computed").and_then(|each| each.text("expr")) else { continue };
            computed.push((object, field, parse(text).ok()));
        }
    }
    let mut derived = Coordinates::new();
    loop {
        let known = derived.len();
        for (object, field, syntax) in &computed {
            let (object, field): (&'a Object<'a>, &'a Field<'a>) = (object, field);
            let leaves = |path: &&[String]| leaves_record(document, (object, field), path, &derived);
            if is_relation(document, field) || syntax.as_ref().is_some_and(|it| it.paths().iter().any(leaves)) {
                derived.insert((object.definition.name.as_str(), field.definition.name.as_str()));
            }
        }
        if derived.len() == known {
            return derived;
        }
    }
}

fn type_of<'d>(document: &'d Document<'d>, field: &Field<'_>) -> Option<&'d Object<'d>> {
    document.objects.iter().find(|object| object.definition.name == *field.definition.ty.inner_named_type())
}

fn is_relation<'d>(document: &'d Document<'d>, field: &Field<'_>) -> bool {
    let name = field.definition.ty.inner_named_type();
    type_of(document, field).is_some_and(Object::is_collection) || document.abstract_types().any(|it| it == name)
}

/// Whether a path in the expression of `reader` needs another record.
fn leaves_record<'d>(
    document: &'d Document<'d>,
    (object, reader): (&'d Object<'d>, &Field<'_>),
    path: &[String],
    derived: &Coordinates<'_>,
) -> bool {
    let mut inside = object;
    for (depth, name) in path.iter().enumerate() {
        let Some(field) = inside.fields.iter().find(|field| field.definition.name == name.as_str()) else { break };
        if derived.iter().any(|(owner, known)| inside.definition.name == *owner && *known == name.as_str()) {
            return true;
        }
        if is_relation(document, field) {
            let is_reference = depth + 1 == path.len() && !field.definition.ty.is_list();
            return !(is_reference && compares_references(reader.definition, &reader.uses));
        }
        let Some(embedded) = type_of(document, field) else { break };
        inside = embedded;
    }
    false
}

/// Whether a field may read references as values: a hidden Boolean shows no id.
pub(super) fn compares_references(definition: &FieldDefinition, uses: &Directives<'_>) -> bool {
    definition.ty.inner_named_type() == "Boolean" && uses.one("hidden").is_some()
}

impl DerivedShape<'_> {
    /// Checks its type and its directives. `owner` is the name of its collection.
    pub(in crate::sdl) fn check(&self, owner: &str, report: &mut Report<'_>) {
        let name = format!("{owner}.{}", self.definition.name);
        let computed = self.uses.one("computed").expect("a derived field is computed");
        let refusal = |what: &str, advice: &str| {
            format!("{name} is computed from other records whenever it is read, so it cannot have {what}. {advice}")
        };
        for (directives, advice) in REFUSED {
            for directive in directives {
                let Some(each) = self.uses.one(directive) else { continue };
                report.add(each.place(""), "computed", refusal(&format!("@{directive}"), advice));
            }
        }
        if computed.is_true("stored") {
            report.add(computed.place("stored"), "computed", refusal("stored: true", STORE_IT));
        }
        if computed.value("sql").is_some() {
            report.add(computed.place("sql"), "computed", refusal("\"sql\"", REFUSED[2].1));
        }
        let message = match (self.kind, self.list) {
            (None | Some(Shape::Record(_)), Some(list)) if !(list.element_required && self.required) => format!(
                "A list of records is never null and neither are its elements: write {}: [{}!]!.",
                self.definition.name,
                self.definition.ty.inner_named_type()
            ),
            (None | Some(Shape::Record(_)), _) | (Some(Shape::Enum(_)), None) => return,
            (Some(Shape::Scalar(scalar)), None) if scalar != Scalar::Json && !scalar.is_spatial() => return,
            _ => format!(
                "{name} must be a relation, an enum, or a scalar other than JSON, GeoPoint and Vector, and no list of values."
            ),
        };
        report.add(computed.place(""), "behaviour-type", message);
    }
}
