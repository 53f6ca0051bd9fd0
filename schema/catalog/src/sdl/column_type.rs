//! `@column(type:)`, `@sequence` and `@default(key:)`: reads them, and checks that they suit their field.

use super::directive::DirectiveUse;
use super::report::Report;
use crate::Input;
use crate::catalog::{
    Catalog, Collection, ColumnMapping, ColumnType, Default, Field, FieldKind, Scalar, SequenceKind, SequenceMapping,
};

/// The characters of a UUID as text.
const UUID_LENGTH: u32 = 36;

/// Adds the type of a `@column` to its mapping.
pub(super) fn read(
    field: &Field,
    coordinate: &str,
    each: DirectiveUse<'_>,
    mapping: &mut ColumnMapping,
    report: &mut Report<'_>,
) {
    let Some(given) = each.text("type") else { return };
    let message = match ColumnType::parse(given) {
        None => format!(
            "\"type\" of @column is one of {}; char has a length, and numeric a precision and a scale. Other types \
             follow from the field: remove it.",
            ColumnType::ALL.map(|(_, name, _)| name).join(", ")
        ),
        Some((ty, _)) if !ty.suits(field.kind) => {
            let holder = ty.scalar().map_or("an enum", |scalar| scalar.name());
            format!("The type {given} is for fields of {holder}, which {coordinate} is not.")
        }
        Some(_) if field.precision.is_some() => format!("{coordinate} has a @precision already: remove \"type\"."),
        Some((ty, modifiers)) => {
            (mapping.column_type, mapping.modifiers) = (Some(ty), modifiers);
            let typed = Field { column: Some(Box::new(mapping.clone())), ..field.clone() };
            let Err(sentence) = check_default(&typed) else { return };
            format!("The default of {coordinate} does not fit: {sentence}")
        }
    };
    report.add(each.place("type"), "column", message);
}

/// Reads a `@sequence`, whose name is `name`.
pub(super) fn sequence(
    field: &Field,
    coordinate: &str,
    name: Option<String>,
    each: DirectiveUse<'_>,
    report: &mut Report<'_>,
) -> SequenceMapping {
    let kind = SequenceKind::ALL.into_iter().find(|(_, word)| each.name("kind") == Some(*word));
    let [bytes, start, min, max, cache] =
        ["bytes", "start", "min", "max", "cache"].map(|argument| each.number(argument));
    let first = field.auto_increment.or(start).unwrap_or(1);
    let kind = kind.map_or(
        if field.auto_increment.is_some() { SequenceKind::ByDefault } else { SequenceKind::Serial },
        |(kind, _)| kind,
    );
    let refusal = match field.kind {
        _ if each.value("schema").is_some() => Some("It is in the schema of its table: remove \"schema\"."),
        _ if bytes.is_some_and(|bytes| ![2, 4, 8].contains(&bytes)) => Some("\"bytes\" is 2, 4 or 8."),
        _ if field.auto_increment.is_some() && start.is_some() => Some("Move \"start\" to @autoIncrement."),
        _ if field.auto_increment.is_none() && kind != SequenceKind::Serial => {
            Some("An identity needs @autoIncrement.")
        }
        _ if min.is_some_and(|min| first < min) || max.is_some_and(|max| first > max) => {
            Some("Its first number is not from \"min\" to \"max\".")
        }
        FieldKind::Scalar(Scalar::Int | Scalar::BigInt) if field.list.is_none() => None,
        _ => Some("The field must be an Int or a BigInt."),
    };
    if let Some(reason) = refusal {
        report.add(each.place(""), "column", format!("The @sequence of {coordinate} cannot be used. {reason}"));
    }
    let bytes = bytes.and_then(|bytes| bytes.try_into().ok());
    SequenceMapping { name, kind, bytes, start, min, max, cache, cycles: each.is_true("cycle") }
}

/// Checks that a `@default(key:)` can name a record of the reference's target.
pub(super) fn check_key(
    catalog: &Catalog,
    field: &Field,
    coordinate: &str,
    each: Option<DirectiveUse<'_>>,
    report: &mut Report<'_>,
) {
    let (Some(each), Some(Default::Key(key))) = (each, &field.default) else { return };
    let is_key = |target: &Collection, (name, value): &(String, Input)| {
        let unique = target.field_named(name).filter(|unique| target.unique_index(&[unique.id]).is_some());
        unique.is_some_and(|unique| match (unique.kind, value) {
            (FieldKind::Scalar(scalar), _) => unique.coerce(scalar, value).is_ok(),
            (FieldKind::Enum(id), Input::Enum(name)) => {
                catalog.enum_type(id).is_some_and(|it| it.value_named(name).is_some())
            }
            _ => false,
        })
    };
    let fits = match (field.kind, key) {
        (FieldKind::ToOne { target, index: Some(_), .. }, Input::Object(members)) if members.len() == 1 => {
            catalog.collection(target).is_some_and(|target| is_key(target, &members[0]))
        }
        _ => false,
    };
    if !fits {
        let message = format!(
            "@default(key:) takes one unique field of the target with its value, and {coordinate} must be a reference."
        );
        report.add(each.place("key"), "default", message);
    }
}

fn check_default(field: &Field) -> Result<(), String> {
    match (&field.default, field.kind) {
        // As in PostgreSQL, a `real` is fitted by the write that takes the default. Earlier releases accepted any.
        (Some(Default::Value(_)), _) if matches!(field.column_type(), Some((ColumnType::Real, _))) => Ok(()),
        (Some(Default::Value(input)), FieldKind::Scalar(scalar)) => {
            let items = match input {
                Input::List(items) if field.list.is_some() => items.as_slice(),
                one => std::slice::from_ref(one),
            };
            let mut items = items.iter().filter(|item| **item != Input::Null);
            items.try_for_each(|item| field.fit(field.coerce(scalar, item)?).map(drop))
        }
        (Some(Default::Uuid), _) if matches!(field.column_type(), Some((ColumnType::Inet, _))) => {
            Err("A UUID is not an IP address.".to_owned())
        }
        (Some(Default::Uuid), _) if matches!(field.column_type(), Some((_, [length])) if *length < UUID_LENGTH) => {
            Err(format!("A UUID has {UUID_LENGTH} characters."))
        }
        _ => Ok(()),
    }
}
