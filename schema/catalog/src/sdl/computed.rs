//! Resolves the names in the `@computed` expressions that read only their own record.

use super::ids::Ids;
use super::relation::Relation;
use super::report::Report;
use super::shape::{FieldAt, Shape, Shapes};
use crate::catalog::{Computed, Expression, Scalar, TypeId};
use crate::compute::parse::parse;
use crate::compute::{self, Names, Origin, PathTarget, ResolvedPath};
use std::cell::RefCell;
use std::collections::BTreeMap;

/// Bounds the stack: the most computed fields that wait for each other.
pub(super) const NESTING_MAX: usize = 32;

/// Begins the errors that are also true of the fields that read a field.
const DEPENDS: &str = "it depends on";

pub(super) const MAY_BE_NULL: &str =
    "it may be null, and the field is required: give another value with coalesce(..., ...), or remove the \"!\"";

struct Resolver<'a, 'b> {
    shapes: &'b Shapes<'a>,
    relations: &'b BTreeMap<FieldAt, Relation>,
    numbers: &'b Ids,
    /// The expression of each field, or why it has none.
    resolved: RefCell<BTreeMap<FieldAt, Result<Expression, String>>>,
    /// The fields that are being resolved, outermost first.
    waiting: RefCell<Vec<FieldAt>>,
}

/// Resolves the expression of every computed field. Invalid ones are reported and omitted.
pub(super) fn resolve(
    (shapes, relations): (&Shapes<'_>, &BTreeMap<FieldAt, Relation>),
    numbers: &Ids,
    report: &mut Report<'_>,
) -> BTreeMap<FieldAt, Computed> {
    let resolver = Resolver { shapes, relations, numbers, resolved: RefCell::default(), waiting: RefCell::default() };
    let mut found = BTreeMap::new();
    for at in shapes.places() {
        let field = shapes.field(at);
        let Some(each) = field.uses.one("computed") else { continue };
        let name = shapes.coordinate(at);
        if let Some(argument) = ["where", "orderBy"].into_iter().find(|argument| each.value(argument).is_some()) {
            report.add(each.place(argument), "computed", only_for_relations(&name, argument));
        }
        match resolver.expression(at) {
            Ok(expression) => {
                found.insert(at, Computed { expression, stored: each.is_true("stored") });
            }
            Err(fragment) => {
                report.add(each.place("expr"), "computed", format!("{name} cannot be computed: {fragment}."));
            }
        }
    }
    found
}

pub(super) fn only_for_relations(name: &str, argument: &str) -> String {
    format!("{name} is a value, and \"{argument}\" is for computed relations: declare one, and name that in \"expr\".")
}

/// Describes the cycle through these fields, of which the last reads the first.
pub(super) fn cycle(names: &[String]) -> String {
    format!("{DEPENDS} itself: {} -> {}", names.join(" -> "), names[0])
}

/// What a scalar field holds, if so many names follow it in a path.
pub(super) fn scalar_target(name: &str, scalar: Scalar, following: usize) -> Result<PathTarget, String> {
    match scalar {
        Scalar::Json => Ok(PathTarget::Json(following)),
        _ if scalar.is_spatial() => {
            Err(format!("{name} is a {}, which cannot be used in an expression", scalar.name()))
        }
        _ if following > 0 => Err(format!("{name} has no fields inside")),
        _ => Ok(PathTarget::Scalar(scalar)),
    }
}

pub(super) fn unknown_field(owner: &str, name: &str) -> String {
    match name {
        "id" => format!("{owner}.id identifies the record and cannot be used in an expression"),
        _ => format!("{owner} has no field \"{name}\""),
    }
}

/// The number of a value of an enum.
pub(super) fn enum_value(shapes: &Shapes<'_>, numbers: &Ids, id: TypeId, name: &str) -> Result<i64, String> {
    let at = numbers.enums.iter().position(|each| each.id == id).expect("an expression has the schema's enums");
    let declared = shapes.enums[at].definition;
    let position = declared.values.iter().position(|value| value.value == name);
    position.map(|nth| numbers.enums[at].values[nth]).ok_or_else(|| format!("{} has no value {name}", declared.name))
}

impl Resolver<'_, '_> {
    fn expression(&self, at: FieldAt) -> Result<Expression, String> {
        if let Some(known) = self.resolved.borrow().get(&at) {
            return known.clone();
        }
        let waiting = self.waiting.borrow().clone();
        if let Some(first) = waiting.iter().position(|other| *other == at) {
            return Err(cycle(&Vec::from_iter(waiting[first..].iter().map(|at| self.shapes.coordinate(*at)))));
        }
        if waiting.len() == NESTING_MAX {
            return Err(format!("{DEPENDS} more than {NESTING_MAX} computed fields in a row"));
        }
        self.waiting.borrow_mut().push(at);
        let resolved = self.compile(at);
        self.waiting.borrow_mut().pop();
        self.resolved.borrow_mut().insert(at, resolved.clone());
        resolved
    }

    fn compile(&self, at: FieldAt) -> Result<Expression, String> {
        let field = self.shapes.field(at);
        let Shape::Scalar(scalar) = field.kind else { unreachable!("other types were refused") };
        let text = field.uses.one("computed").and_then(|each| each.text("expr")).unwrap_or_default();
        let names = Names {
            path: &|path| self.follow(at, path),
            enum_value: &|id, name| enum_value(self.shapes, self.numbers, id, name),
        };
        match compute::resolve(&parse(text)?, PathTarget::Scalar(scalar), &names)? {
            (_, true) if field.required => Err(MAY_BE_NULL.to_owned()),
            (expression, _) => Ok(expression),
        }
    }

    /// Resolves a path in the expression of `reader`.
    fn follow(&self, reader: FieldAt, path: &[String]) -> Result<ResolvedPath, String> {
        let mut found = ResolvedPath::empty();
        let mut inside = reader.0;
        for (depth, name) in path.iter().enumerate() {
            let owner = self.shapes.objects[inside].name;
            let at = self.shapes.field_named(inside, name).ok_or_else(|| unknown_field(owner, name))?;
            let field = self.shapes.field(at);
            let name = self.shapes.coordinate(at);
            let following = path.len() - depth - 1;
            found.path.push(self.numbers.field(at));
            found.nullable |= !field.required;
            found.listed |= field.list.is_some();
            found.holds = match field.kind {
                Shape::Embedded(inner) => {
                    inside = inner;
                    continue;
                }
                Shape::Scalar(scalar) => {
                    if field.uses.one("computed").is_some() {
                        found.origin = Origin::Inlined(self.inlined(at, scalar)?);
                    }
                    scalar_target(&name, scalar, following)?
                }
                Shape::Enum(_) if following > 0 => return Err(format!("{name} has no fields inside")),
                Shape::Enum(place) => PathTarget::Enum(self.numbers.enums[place].id),
                // Only a hidden Boolean names a relation and is not derived. A check compares references through it.
                Shape::Record(_) if matches!(self.relations.get(&at), Some(Relation::Reference { .. })) => {
                    PathTarget::Scalar(Scalar::Uuid)
                }
                Shape::Record(_) => return Err(format!("{name} is stored by its other side: name one of its fields")),
            };
            break;
        }
        Ok(found)
    }

    fn inlined(&self, at: FieldAt, scalar: Scalar) -> Result<Expression, String> {
        let field = self.shapes.field(at);
        if field.uses.one("column").is_some_and(|each| each.value("type").is_some()) {
            return Err(format!(
                "{} has a type of SQL that may change its value: inline its expression",
                self.shapes.coordinate(at)
            ));
        }
        let expression = self.expression(at).map_err(|fragment| {
            let is_shared = fragment.starts_with(DEPENDS);
            if is_shared { fragment } else { format!("it reads {}, which has an error", self.shapes.coordinate(at)) }
        })?;
        Ok(Expression::Inlined(scalar, super::default::precision(field), Box::new(expression)))
    }
}
