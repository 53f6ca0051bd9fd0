//! Directives that fill or constrain a field: `@default`, `@updatedAt`, `@autoIncrement`, `@readOnly`, `@hidden`,
//! `@precision`.

use super::caller_value;
use super::directive::DirectiveUse;
use super::report::Report;
use super::shape::{FieldAt, FieldShape, Shape, Shapes};
use crate::access::Parameter;
use crate::catalog::{DECIMAL_DIGITS_MAX, Default, Precision, Scalar};
use crate::scalar;
use crate::{Input, untrusted_json};
use apollo_compiler::Node;
use apollo_compiler::ast::Value;

const PRECISION_DIGITS_MAX: i64 = DECIMAL_DIGITS_MAX as i64;
/// A thousand years, so that a default stays within the years of a DateTime.
const PLUS_MICROS_MAX: u64 = 365_000 * 86_400_000_000;

/// Checks that a field's directives suit its type and each other.
pub(super) fn check_behaviour(shapes: &Shapes<'_>, at: FieldAt, report: &mut Report<'_>) {
    let field = shapes.field(at);
    let name = shapes.coordinate(at);
    let uses = field.uses;
    let single = field.list.is_none();
    super::spatial::check(shapes, at, report);
    if matches!(field.kind, Shape::Record(_)) {
        let fillers = ["default", "updatedAt", "autoIncrement", "computed", "precision", "check"];
        let has_key = uses.one("default").is_some_and(|each| each.value("key").is_some() || is_sql(each));
        let has_default = has_key || caller_default(shapes, at).is_some();
        let fillers = fillers.iter().filter(|filler| !(has_default && **filler == "default"));
        for (filler, each) in fillers.flat_map(|filler| uses.all(filler).map(move |each| (filler, each))) {
            let message = match each.text("value") {
                Some(text) if text.starts_with("$user") || text.starts_with("$jwt") => format!(
                    "{name} is a relation. To refer to the caller, write @default(value: \"$user.id\"), and add \
                     @account to the collection of users."
                ),
                _ => format!("@{filler} works on values, and {name} is a relation: remove it."),
            };
            report.add(each.place(""), "behaviour-type", message);
        }
        if let Some(each) = uses.one("readOnly")
            && field.required
            && single
            && !has_default
        {
            report.add(
                each.place(""),
                "behaviour-conflict",
                format!("{name} is required, so it must be given: remove @readOnly. To let users set it only once, write @access(to: [CREATE, READ])."),
            );
        }
        return;
    }
    if let Some(each) = uses.one("updatedAt")
        && !(single && field.kind == Shape::Scalar(Scalar::DateTime))
    {
        report.add(
            each.place(""),
            "behaviour-type",
            format!("@updatedAt is the time of the last write: {name} must be a DateTime."),
        );
    }
    if let Some(each) = uses.one("autoIncrement")
        && !(single && matches!(field.kind, Shape::Scalar(Scalar::Int | Scalar::BigInt)))
    {
        report.add(
            each.place(""),
            "behaviour-type",
            format!("@autoIncrement counts: {name} must be an Int or a BigInt."),
        );
    }
    if let Some(each) = uses.one("precision") {
        check_precision(field, &name, each, report);
    }
    if let Some(each) = uses.one("computed") {
        let scalar = matches!(field.kind, Shape::Scalar(scalar) if scalar != Scalar::Json);
        if !(single && scalar) {
            let message =
                format!("@computed gives one value: {name} must be a scalar other than JSON, and not a list.");
            report.add(each.place(""), "behaviour-type", message);
        }
        if let Some(other) = uses.one("readOnly") {
            let message = format!("{name} is computed, so nobody writes it anyway: remove @readOnly.");
            report.add(other.place(""), "behaviour-conflict", message);
        }
    }
    let fillers: Vec<&str> = ["default", "updatedAt", "autoIncrement", "computed"]
        .into_iter()
        .filter(|filler| uses.one(filler).is_some())
        .collect();
    if let [first, second, ..] = fillers.as_slice() {
        let place = uses.one(second).and_then(|each| each.place(""));
        report.add(place, "behaviour-conflict", format!("@{first} and @{second} both fill {name}: keep one of them."));
    }
    if let Some(each) = uses.one("readOnly")
        && field.required
        && fillers.is_empty()
    {
        let message = format!(
            "{name} is required and @readOnly, so nothing could ever fill it: add @default, or make it optional."
        );
        report.add(each.place(""), "behaviour-conflict", message);
    }
    if let Some(each) = uses.one("default") {
        check_default_arguments(field, &name, each, report);
    }
}

fn check_precision(field: &FieldShape<'_>, name: &str, each: DirectiveUse<'_>, report: &mut Report<'_>) {
    if field.kind != Shape::Scalar(Scalar::Decimal) {
        report.add(
            each.place(""),
            "behaviour-type",
            format!("@precision is for Decimals, but {name} is not one: remove it."),
        );
        return;
    }
    let (Some(digits), Some(scale)) = (each.number("digits"), each.number("scale")) else { return };
    if !(1..=PRECISION_DIGITS_MAX).contains(&digits) {
        report.add(
            each.place("digits"),
            "precision",
            format!("\"digits\" of {name} must be from 1 to {PRECISION_DIGITS_MAX}."),
        );
    } else if !(0..=digits).contains(&scale) {
        report.add(
            each.place("scale"),
            "precision",
            format!("\"scale\" of {name} must be from 0 to its digits, {digits}."),
        );
    }
}

fn check_default_arguments(field: &FieldShape<'_>, name: &str, each: DirectiveUse<'_>, report: &mut Report<'_>) {
    if each.value("expr").is_some() {
        let message = format!("@default(expr:) is not supported yet by this release: give {name} a value instead.");
        report.add(each.place("expr"), "not-supported-yet", message);
        return;
    }
    let values = ["value", "json", "key"].into_iter().filter(|argument| each.value(argument).is_some());
    let mut given = values.chain(["now", "uuid"].into_iter().filter(|argument| each.is_true(argument)));
    let is_one_of =
        |scalars: &[Scalar]| field.list.is_none() && scalars.iter().any(|it| field.kind == Shape::Scalar(*it));
    let (argument, message) = match (given.next(), given.next()) {
        (Some(first), Some(second)) => {
            let message = format!("{name} has two defaults, \"{first}\" and \"{second}\": keep one of them.");
            report.add(each.place(second), "behaviour-conflict", message);
            return;
        }
        _ if each.value("plus").is_some() && !(each.is_true("now") && plus_micros(each).is_some()) => (
            "plus",
            format!("\"plus\" of {name} is a Duration such as \"P7D\", of up to 1,000 years, beside now: true."),
        ),
        (None, _) if is_sql(each) => return,
        (None, _) => (
            "",
            format!(
                "@default of {name} has no value: write @default(value: ...), or @default(now: true) for a DateTime."
            ),
        ),
        (Some("now"), _) if !is_one_of(&[Scalar::DateTime, Scalar::Date]) => {
            ("now", format!("@default(now: true) is a time: {name} must be a DateTime or a Date."))
        }
        (Some("uuid"), _) if !is_one_of(&[Scalar::Uuid, Scalar::String]) => {
            ("uuid", format!("@default(uuid: true) is a random UUID: {name} must be a UUID or a String."))
        }
        (Some("json"), _) if field.kind != Shape::Scalar(Scalar::Json) || json_default(field, each).is_none() => {
            ("json", format!("@default(json:) takes the text of a value other than null, and {name} must be JSON."))
        }
        _ => return,
    };
    report.add(each.place(argument), "default", message);
}

/// Whether a `@default` has only an expression of SQL.
fn is_sql(each: DirectiveUse<'_>) -> bool {
    let others = ["value", "json", "key", "now", "uuid"];
    each.text("sql").is_some() && others.iter().all(|argument| each.value(argument).is_none())
}

/// The length of `@default(plus:)`, if it is valid.
fn plus_micros(each: DirectiveUse<'_>) -> Option<i64> {
    match scalar::coerce(Scalar::Duration, None, &Input::String(each.text("plus")?.to_owned())) {
        Ok(vivarium_storage::Value::Duration(micros)) if micros.unsigned_abs() <= PLUS_MICROS_MAX => Some(micros),
        _ => None,
    }
}

/// The value of `@default(json:)`, if it is valid. Unlike a literal, it can have members with any name.
fn json_default(field: &FieldShape<'_>, each: DirectiveUse<'_>) -> Option<Input> {
    let input = Input::from_json(&mut untrusted_json::from_str(each.text("json")?).ok()?);
    let fits = input != Input::Null && (field.list.is_none() || matches!(input, Input::List(_)));
    (fits && scalar::coerce(Scalar::Json, None, &input).is_ok()).then_some(input)
}

/// A field's `@precision`, already validated.
pub(super) fn precision(field: &FieldShape<'_>) -> Option<Precision> {
    let each = field.uses.one("precision")?;
    let bounded = |number: i64| u32::try_from(number).ok();
    Some(Precision { digits: bounded(each.number("digits")?)?, scale: bounded(each.number("scale")?)? })
}

/// A field's `@default`, its value checked against the field's type.
pub(super) fn default(shapes: &Shapes<'_>, at: FieldAt, report: &mut Report<'_>) -> Option<Default> {
    let field = shapes.field(at);
    let each = field.uses.one("default")?;
    if let Some(key) = each.value("key") {
        return Some(Default::Key(input(key)));
    }
    if each.is_true("now") {
        return Some(plus_micros(each).map_or(Default::Now, Default::Later));
    }
    if is_sql(each) {
        return Some(Default::Sql);
    }
    if each.is_true("uuid") {
        return Some(Default::Uuid);
    }
    let Some(written) = each.value("value") else { return json_default(field, each).map(Default::Value) };
    caller_default(shapes, at).or_else(|| check_value(shapes, at, written, report).map(Default::Value))
}

/// The default of a field, if it is a parameter. In a schema without access control such a
/// default is plain text, as it is in releases without it.
pub(super) fn caller_default(shapes: &Shapes<'_>, at: FieldAt) -> Option<Default> {
    let text = shapes.field(at).uses.one("default")?.text("value")?;
    Parameter::parse(text)?;
    shapes.has_callers().then(|| Default::Caller(text.to_owned()))
}

/// Checks a default value against a field; `None` if an error was reported.
fn check_value(shapes: &Shapes<'_>, at: FieldAt, written: &Node<Value>, report: &mut Report<'_>) -> Option<Input> {
    let field = shapes.field(at);
    let name = shapes.coordinate(at);
    if written.is_null() {
        let message = format!(
            "null is not a valid default: an optional field that is not given is null anyway. Remove the default of {name}."
        );
        report.add(written.location(), "default", message);
        return None;
    }
    let Some(list) = field.list else { return check_element(shapes, at, written, report) };
    let single = [written.clone()];
    // A single value is coerced to a list, as everywhere in GraphQL.
    let elements = written.as_list().unwrap_or(&single);
    let mut values = Vec::new();
    for element in elements {
        if element.is_null() && !list.element_required {
            values.push(Input::Null);
        } else if element.is_null() {
            report.add(
                element.location(),
                "default",
                format!("The elements of {name} are never null: remove this one."),
            );
            return None;
        } else {
            values.push(check_element(shapes, at, element, report)?);
        }
    }
    Some(Input::List(values))
}

fn check_element(shapes: &Shapes<'_>, at: FieldAt, written: &Node<Value>, report: &mut Report<'_>) -> Option<Input> {
    let field = shapes.field(at);
    let name = shapes.coordinate(at);
    let input = caller_value::unescaped(&input(written));
    match field.kind {
        Shape::Scalar(scalar) => {
            let fits = |value| match (super::spatial::vector(field), value) {
                (Some(space), vivarium_storage::Value::Bytes(bytes)) => space.check(&bytes),
                _ => Ok(()),
            };
            if let Err(sentence) = scalar::coerce(scalar, precision(field), &input).and_then(fits) {
                report.add(written.location(), "default", format!("The default of {name} does not fit: {sentence}"));
                return None;
            }
            Some(input)
        }
        Shape::Enum(place) => {
            let values = &shapes.enums[place].definition.values;
            let known = written.as_enum().is_some_and(|name| values.iter().any(|value| value.value == *name));
            if !known {
                let names: Vec<&str> = values.iter().map(|value| value.value.as_str()).collect();
                let message = format!("The default of {name} must be one of {}.", names.join(", "));
                report.add(written.location(), "default", message);
                return None;
            }
            Some(input)
        }
        Shape::Embedded(object) => check_object(shapes, object, &name, written, report),
        Shape::Record(_) => None,
    }
}

fn check_object(
    shapes: &Shapes<'_>,
    object: usize,
    name: &str,
    written: &Node<Value>,
    report: &mut Report<'_>,
) -> Option<Input> {
    let shape = &shapes.objects[object];
    let Some(members) = written.as_object() else {
        report.add(
            written.location(),
            "default",
            format!("The default of {name} must be an object with the fields of {}.", shape.name),
        );
        return None;
    };
    let before = report.count();
    let mut fields = Vec::new();
    for (member, value) in members {
        let Some(at) = shapes.field_named(object, member) else {
            report.add(member.location(), "default", format!("{} has no field \"{member}\".", shape.name));
            continue;
        };
        if matches!(shapes.field(at).kind, Shape::Record(_)) {
            let message = format!(
                "{} refers to a record, which a schema cannot name: remove it from the default.",
                shapes.coordinate(at)
            );
            report.add(member.location(), "default", message);
        } else if value.is_null() && !shapes.field(at).required {
            fields.push((member.to_string(), Input::Null));
        } else if let Some(input) = check_value(shapes, at, value, report) {
            fields.push((member.to_string(), input));
        }
    }
    for field in &shape.fields {
        let given = members.iter().any(|(member, _)| member == field.name);
        if field.required && !given && field.uses.one("default").is_none() {
            report.add(
                written.location(),
                "default",
                format!("The default of {name} needs \"{}\", which is required.", field.name),
            );
        }
    }
    (report.count() == before).then_some(Input::Object(fields))
}

/// A literal as an input value.
pub(super) fn input(value: &Value) -> Input {
    match value {
        Value::Null => Input::Null,
        Value::Enum(name) => Input::Enum(name.to_string()),
        // Variables cannot appear in a schema; the parser rejects them.
        Value::Variable(name) => Input::String(format!("${name}")),
        Value::String(text) => Input::String(text.clone()),
        Value::Float(number) => Input::Number(number.as_str().to_owned()),
        Value::Int(number) => {
            number.as_str().parse().map_or_else(|_| Input::Number(number.as_str().to_owned()), Input::Int)
        }
        Value::Boolean(value) => Input::Bool(*value),
        Value::List(elements) => Input::List(elements.iter().map(|element| input(element)).collect()),
        Value::Object(members) => {
            Input::Object(members.iter().map(|(name, value)| (name.to_string(), input(value))).collect())
        }
    }
}
