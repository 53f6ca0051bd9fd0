//! Converts values between types, by way of the input that a client would write for them.
//!
//! Nothing is truncated or guessed: a value without an equivalent is an error. A vector and a SQL type round as they do in
//! every write, and `alteration` finds the values that this changes.

use crate::catalog::{Catalog, ColumnType, Field, FieldKind, Precision, Scalar};
use crate::scalar::Representation;
use crate::{GlobalId, Input, scalar, untrusted_json};
use vivarium_storage::runtime::mutant;
use vivarium_storage::value::Decimal;
use vivarium_storage::{Value, ValueRef};

const MICROS_A_DAY: i64 = 86_400_000_000;

/// Converts a value of the old field to the type of the new one. Null stays null.
///
/// # Errors
/// A message that says why the value cannot be converted.
pub(crate) fn value(
    (previous, old): (&Catalog, &Field),
    (next, new): (&Catalog, &Field),
    value: ValueRef<'_>,
) -> Result<Value, String> {
    let is_json = |field: &Field| field.kind == FieldKind::Scalar(Scalar::Json) && field.list.is_none();
    let one = |item: ValueRef<'_>| element((previous, old), (next, new), item);
    match (value, new.list) {
        (ValueRef::Null, _) => Ok(Value::Null),
        // A vector is one value, and a list to every other type.
        (value, None) if new.kind == FieldKind::Scalar(Scalar::Vector) => one(value),
        (ValueRef::Bytes(_), Some(_)) if old.kind == FieldKind::Scalar(Scalar::Vector) => {
            member(next, new, &to_input(previous, old.kind, value))
        }
        (ValueRef::List(items), None) if old.list.is_some() && !is_json(new) => match items.len() {
            0 => Ok(Value::Null),
            1 => items.iter().next().map_or(Ok(Value::Null), one),
            // Planted bug: of several elements the first one is kept.
            _ if mutant("list-to-scalar-keeps-first-element") => items.iter().next().map_or(Ok(Value::Null), one),
            many => Err(format!("It has {many} elements, but only one is allowed.")),
        },
        (ValueRef::List(items), Some(list)) if list.element_required && items.iter().any(|item| item.is_null()) => {
            Err("One of its elements is null.".to_owned())
        }
        // Elements are converted one by one, including those of a JSON array.
        (ValueRef::List(items), Some(_)) => items.iter().map(one).collect::<Result<_, _>>().map(Value::List),
        (value, Some(_)) => Ok(Value::List(vec![one(value)?])),
        (value, None) => one(value),
    }
}

/// The result of forcing an unconvertible value: null, except that a list of nullable elements keeps those that
/// convert.
pub(super) fn forced(
    (previous, old): (&Catalog, &Field),
    (next, new): (&Catalog, &Field),
    value: ValueRef<'_>,
) -> Value {
    match (value, new.list) {
        (ValueRef::List(items), Some(list)) if !list.element_required => {
            let one = |item| element((previous, old), (next, new), item).unwrap_or(Value::Null);
            Value::List(items.iter().map(one).collect())
        }
        _ => Value::Null,
    }
}

fn element(
    (previous, old): (&Catalog, &Field),
    (next, new): (&Catalog, &Field),
    value: ValueRef<'_>,
) -> Result<Value, String> {
    match (value, new.kind) {
        (ValueRef::Null, _) => Ok(Value::Null),
        (ValueRef::Date(days), FieldKind::Scalar(Scalar::DateTime)) => {
            Ok(Value::DateTime(i64::from(days) * MICROS_A_DAY))
        }
        (ValueRef::DateTime(micros), FieldKind::Scalar(Scalar::Date)) => {
            // Planted bug: the time of day is truncated.
            let is_whole = micros % MICROS_A_DAY == 0 || mutant("time-to-date-truncates");
            let days = i32::try_from(micros.div_euclid(MICROS_A_DAY)).ok().filter(|_| is_whole);
            days.map(Value::Date).ok_or_else(|| "A Date has no time of day.".to_owned())
        }
        (value, kind) if is_by_label(old, new) => {
            let labelled = match (old.kind, value) {
                (FieldKind::Enum(id), ValueRef::Int(number)) => previous.enum_type(id).and_then(|it| it.value(number)),
                _ => None,
            };
            let input =
                labelled.map_or_else(|| to_input(previous, old.kind, value), |it| Input::String(it.label().to_owned()));
            let FieldKind::Enum(id) = kind else { return from_input(next, new, &input) };
            let (each, label) = (next.enum_type(id).ok_or("The type does not exist.")?, text(&input));
            let found = each.values.iter().find(|value| Some(value.label()) == label.as_deref());
            found
                .map(|value| Value::Int(value.number))
                .ok_or_else(|| format!("{} has no label {}.", each.name, scalar::found(&input)))
        }
        (value, _) => from_input(next, new, &to_input(previous, old.kind, value)),
    }
}

/// An enum that SQL has declared converts by its labels.
pub(super) fn is_by_label(old: &Field, new: &Field) -> bool {
    [old, new].iter().any(|field| matches!(field.column_type(), Some((ColumnType::Enum, _))))
}

/// Converts a value to the input that a client would write.
pub(super) fn to_input(catalog: &Catalog, kind: FieldKind, value: ValueRef<'_>) -> Input {
    match (kind, value) {
        (_, ValueRef::Null) => Input::Null,
        (_, ValueRef::Bool(value)) => Input::Bool(value),
        (_, ValueRef::String(text)) => Input::String(text.to_owned()),
        (FieldKind::Scalar(Scalar::Json), ValueRef::Record(_)) => Input::Null,
        (FieldKind::Scalar(Scalar::Json), ValueRef::Bytes(digits)) => {
            Input::Number(String::from_utf8_lossy(digits).into_owned())
        }
        (FieldKind::Scalar(scalar), ValueRef::Bytes(_)) if scalar.is_spatial() => scalar::to_input(scalar, value),
        (FieldKind::Enum(id), ValueRef::Int(number)) => {
            let value = catalog.enum_type(id).and_then(|each| each.value(number));
            value.map_or(Input::Int(number), |value| Input::Enum(value.name.clone()))
        }
        (_, ValueRef::Int(number)) => Input::Int(number),
        (_, ValueRef::List(items)) => Input::List(items.iter().map(|item| to_input(catalog, kind, item)).collect()),
        (_, ValueRef::Map(entries)) => Input::Object(
            entries.iter().map(|(name, value)| (name.to_owned(), to_input(catalog, kind, value))).collect(),
        ),
        (FieldKind::Embedded(id), ValueRef::Record(record)) => {
            let fields = catalog.embedded(id).map_or(&[][..], |embedded| &embedded.fields);
            let member = |field: &Field| (field.name.clone(), to_input(catalog, field.kind, record.field(field.id)));
            Input::Object(fields.iter().filter(|field| !record.field(field.id).is_null()).map(member).collect())
        }
        (FieldKind::ToOne { target, .. }, ValueRef::Uuid(document)) => {
            Input::String(GlobalId { collection: target, document }.to_string())
        }
        (_, value) => {
            let mut printed = Vec::new();
            scalar::write_json(Scalar::String, value, &mut printed);
            let printed = String::from_utf8(printed).expect("JSON is text");
            match value {
                ValueRef::Float(_) | ValueRef::Decimal(_) => Input::Number(printed.trim_matches('"').to_owned()),
                // Times, UUIDs and base64 have nothing that JSON escapes.
                _ => Input::String(printed.trim_matches('"').to_owned()),
            }
        }
    }
}

/// Coerces an input to a field's type.
fn from_input(catalog: &Catalog, field: &Field, input: &Input) -> Result<Value, String> {
    match field.kind {
        FieldKind::Scalar(kind) => field.fit(scalar_from_input(kind, field.precision, input)?),
        FieldKind::Enum(id) => {
            let each = catalog.enum_type(id).ok_or("The type does not exist.")?;
            let named = text(input).and_then(|name| each.value_named(&name).map(|value| Value::Int(value.number)));
            named.ok_or_else(|| format!("{} has no value {}.", each.name, scalar::found(input)))
        }
        FieldKind::Embedded(id) => {
            let embedded = catalog.embedded(id).ok_or("The type does not exist.")?;
            let Input::Object(members) = input else {
                return Err(format!("{} is an object, not {}.", embedded.name, scalar::found(input)));
            };
            if let Some((name, _)) = members.iter().find(|(name, _)| embedded.field_named(name).is_none()) {
                return Err(format!("{} has no field {name}.", embedded.name));
            }
            let mut record = Vec::with_capacity(members.len());
            for (name, input) in members {
                let field = embedded.field_named(name).expect("all are known");
                let value = member(catalog, field, input).map_err(|sentence| format!("{name}: {sentence}"))?;
                if !value.is_null() {
                    record.push((field.id, value));
                }
            }
            record.sort_by_key(|(field, _)| *field);
            Ok(Value::Record(record))
        }
        FieldKind::ToOne { target, .. } => {
            let id = text(input).and_then(|text| GlobalId::parse(&text)).filter(|id| id.collection == target);
            id.map(|id| Value::Uuid(id.document))
                .ok_or_else(|| format!("{} does not reference a record.", scalar::found(input)))
        }
        FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } | FieldKind::ManyToMany { .. } => {
            Err("Relations hold no values.".to_owned())
        }
    }
}

fn member(catalog: &Catalog, field: &Field, input: &Input) -> Result<Value, String> {
    match (input, field.list) {
        (Input::Null, _) => Ok(Value::Null),
        (Input::List(items), Some(_)) => {
            let item =
                |item: &Input| if *item == Input::Null { Ok(Value::Null) } else { from_input(catalog, field, item) };
            items.iter().map(item).collect::<Result<_, _>>().map(Value::List)
        }
        (input, Some(_)) => Ok(Value::List(vec![from_input(catalog, field, input)?])),
        (input, None) => from_input(catalog, field, input),
    }
}

fn scalar_from_input(kind: Scalar, precision: Option<Precision>, input: &Input) -> Result<Value, String> {
    let coerce = |input: &Input| scalar::coerce(kind, precision, input);
    match kind.representation() {
        Representation::Json => coerce(&enums_to_strings(input)),
        Representation::Boolean => {
            let means = |value, word| number(input) == Some(value) || text(input).as_deref() == Some(word);
            match () {
                () if means(Decimal::ZERO, "false") => Ok(Value::Bool(false)),
                () if means(Decimal::ONE, "true") => Ok(Value::Bool(true)),
                () => coerce(input),
            }
        }
        Representation::Int32 | Representation::Int64 | Representation::Float | Representation::Decimal => {
            match input {
                Input::Bool(value) => coerce(&Input::Int(i64::from(*value))),
                Input::String(digits) if is_number(digits) => {
                    check_lossless(kind, coerce(&Input::Number(digits.clone()))?, digits)
                }
                Input::String(_) => Err(format!("{} is not a number.", scalar::found(input))),
                Input::Int(number) => check_lossless(kind, coerce(input)?, &number.to_string()),
                Input::Number(digits) => check_lossless(kind, coerce(input)?, digits),
                input => coerce(input),
            }
        }
        Representation::Vector => {
            let parsed =
                text(input).and_then(|text| Some(Input::from_json(&mut untrusted_json::from_str(&text).ok()?)));
            match parsed.as_ref().unwrap_or(input) {
                // Many words are the base64 of some floats by accident.
                text @ Input::String(_) => Err(format!("{} is not a list of numbers.", scalar::found(text))),
                other => coerce(other),
            }
        }
        Representation::GeoPoint if scalar::has_height(input) => {
            Err("The point has a height, which a GeoPoint does not keep.".to_owned())
        }
        // Not stringified: numbers and enum names can look like base64 by accident.
        Representation::Bytes | Representation::GeoPoint => coerce(input),
        Representation::String
        | Representation::DateTime
        | Representation::Date
        | Representation::Duration
        | Representation::Uuid => match text(input) {
            Some(text) => coerce(&Input::String(text)),
            None => coerce(input),
        },
    }
}

/// Replaces enum values, which JSON lacks, with strings.
fn enums_to_strings(input: &Input) -> Input {
    match input {
        Input::Enum(name) => Input::String(name.clone()),
        Input::List(items) => Input::List(items.iter().map(enums_to_strings).collect()),
        Input::Object(members) => {
            Input::Object(members.iter().map(|(name, value)| (name.clone(), enums_to_strings(value))).collect())
        }
        other => other.clone(),
    }
}

/// A numeric input as a Decimal.
pub(super) fn number(input: &Input) -> Option<Decimal> {
    match input {
        Input::Int(number) => Some(Decimal::from(*number)),
        Input::Number(digits) => decimal(digits),
        _ => None,
    }
}

fn decimal(digits: &str) -> Option<Decimal> {
    Decimal::from_str_exact(digits).or_else(|_| Decimal::from_scientific(digits)).ok()
}

/// A scalar input as text; `None` for null, lists and objects.
pub(super) fn text(input: &Input) -> Option<String> {
    match input {
        Input::String(text) | Input::Enum(text) | Input::Number(text) => Some(text.clone()),
        Input::Int(number) => Some(number.to_string()),
        Input::Bool(value) => Some(value.to_string()),
        Input::Null | Input::List(_) | Input::Object(_) | Input::Coerced(_) => None,
    }
}

/// Follows JSON's number grammar, so "007" is rejected: it would lose its zeros.
fn is_number(text: &str) -> bool {
    serde_json::from_str::<serde_json::Number>(text).is_ok() && text.trim() == text
}

/// Refuses a double that has lost digits of a number.
fn check_lossless(kind: Scalar, value: Value, digits: &str) -> Result<Value, String> {
    let Value::Float(double) = value else { return Ok(value) };
    let mut printed = Vec::new();
    scalar::write_json(kind, ValueRef::Float(double), &mut printed);
    let kept = std::str::from_utf8(&printed).ok().and_then(decimal);
    let is_same = match decimal(digits) {
        Some(original) => kept == Some(original),
        // Outside the Decimal range: a double that prints at least as many digits has lost none.
        None => {
            digits.bytes().filter(u8::is_ascii_digit).count()
                <= printed.iter().filter(|byte| byte.is_ascii_digit()).count()
        }
    };
    if is_same { Ok(value) } else { Err(format!("A Float would lose digits of {digits}.")) }
}
