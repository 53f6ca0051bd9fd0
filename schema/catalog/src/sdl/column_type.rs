//! `@column(type:)` and `@sequence`: reads them, and checks that they suit their field.

use super::directive::DirectiveUse;
use super::report::Report;
use crate::Input;
use crate::catalog::{ColumnMapping, ColumnType, Default, Field, FieldKind, SequenceKind, SequenceMapping};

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
    let [min, max, cache] = ["min", "max", "cache"].map(|argument| each.number(argument));
    let refusal = match field.auto_increment {
        None => Some(format!("@sequence describes the numbers of @autoIncrement, which {coordinate} lacks.")),
        Some(start) if min.is_some_and(|min| start < min) || max.is_some_and(|max| start > max) => {
            Some(format!("The numbers of {coordinate} start at {start}, which is not from \"min\" to \"max\"."))
        }
        Some(_) => None,
    };
    if let Some(message) = refusal {
        report.add(each.place(""), "column", message);
    }
    SequenceMapping { name, kind: kind.map(|(kind, _)| kind).unwrap_or_default(), min, max, cache }
}

fn check_default(field: &Field) -> Result<(), String> {
    match (&field.default, field.kind) {
        (Some(Default::Value(input)), FieldKind::Scalar(scalar)) => {
            let items = match input {
                Input::List(items) if field.list.is_some() => items.as_slice(),
                one => std::slice::from_ref(one),
            };
            let mut items = items.iter().filter(|item| **item != Input::Null);
            items.try_for_each(|item| field.fit(field.coerce(scalar, item)?).map(drop))
        }
        (Some(Default::Uuid), _) if matches!(field.column_type(), Some((_, [length])) if *length < UUID_LENGTH) => {
            Err(format!("A UUID has {UUID_LENGTH} characters."))
        }
        _ => Ok(()),
    }
}
