//! Reads `@foreignKey`, and the arguments for SQL of `@unique` and `@index`.

use super::directive::DirectiveUse;
use super::ids::Ids;
use super::report::Report;
use super::shape::Shapes;
use super::table::{NAME_BYTES_MAX, field_mut};
use crate::catalog::{Catalog, Deferral, FieldKind, ForeignKeyMapping, IndexMapping, KeyConstraint, ReferentialAction};

/// Adds each `@foreignKey` to its field.
pub(super) fn resolve(catalog: &mut Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    for at in shapes.places() {
        let uses = shapes.field(at).uses;
        let Some(each) = uses.one("foreignKey") else { continue };
        let (field, coordinate) = (field_mut(catalog, shapes, ids, at), shapes.coordinate(at));
        let on_update = match each.name("onUpdate") {
            Some("RESTRICT") => ReferentialAction::Restrict,
            Some("CASCADE") => ReferentialAction::Cascade,
            Some("SET_NULL") => ReferentialAction::SetNull,
            _ => ReferentialAction::NoAction,
        };
        if !matches!(field.kind, FieldKind::ToOne { index: Some(_), .. }) {
            let message = format!("{coordinate} is not a to-one reference of a collection: remove @foreignKey.");
            report.add(each.place(""), "foreign-key", message);
        } else if on_update == ReferentialAction::SetNull && field.required {
            let message = format!("{coordinate} is required and cannot become null: choose another onUpdate.");
            report.add(each.place("onUpdate"), "foreign-key", message);
        }
        field.column.get_or_insert_default().foreign_key = Some(ForeignKeyMapping {
            name: name(each, "name", report),
            on_update,
            restricts_deletes: uses.one("relation").and_then(|relation| relation.name("onDelete")) == Some("RESTRICT"),
            deferral: deferral(each),
            is_match_full: each.is_true("matchFull"),
            order: each.numbers("order"),
            types: texts(each, "types"),
            fields: Vec::new(),
            parts: Vec::new(),
        });
    }
}

/// The mapping of a `@unique` or an `@index`, without its stored index.
pub(super) fn index_mapping(directive: &str, each: DirectiveUse<'_>, report: &mut Report<'_>) -> IndexMapping {
    let mapping = IndexMapping {
        index: None,
        unique: directive == "unique",
        name: name(each, "sql", report),
        constraint: each.name("constraint").map(|name| match name {
            "PRIMARY" => KeyConstraint::Primary,
            "UNIQUE" => KeyConstraint::Unique,
            _ => KeyConstraint::None,
        }),
        deferral: deferral(each),
        method: each.text("using").map(str::to_owned),
        expressions: texts(each, "expressions"),
        options: texts(each, "options"),
        include: texts(each, "include"),
        predicate: each.text("predicate").map(str::to_owned),
        parameters: texts(each, "parameters"),
    };
    if mapping.name.is_none() && (!mapping.expressions.is_empty() || mapping.predicate.is_some()) {
        let message = format!("This @{directive} has SQL of its own, so it needs a name there: add \"sql\".");
        report.add(each.place(""), "sql-name", message);
    }
    mapping
}

fn name(each: DirectiveUse<'_>, argument: &str, report: &mut Report<'_>) -> Option<String> {
    let name = each.text(argument)?;
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains('\0') {
        let message = format!("A name in SQL has 1 to {NAME_BYTES_MAX} bytes, and no NUL character.");
        report.add(each.place(argument), "sql-name", message);
    }
    Some(name.to_owned())
}

fn deferral(each: DirectiveUse<'_>) -> Deferral {
    match each.name("deferrable") {
        Some("IMMEDIATE") => Deferral::Immediate,
        Some(_) => Deferral::Deferred,
        None => Deferral::Never,
    }
}

fn texts(each: DirectiveUse<'_>, argument: &str) -> Vec<String> {
    each.texts(argument).into_iter().flatten().map(|(text, _)| text.to_owned()).collect()
}
