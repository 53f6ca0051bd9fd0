//! `extend schema @sqlSchema(name:)`: the SQL schemas other than `public`.
//!
//! Invariant: every schema that `@table` or `@sql` names is declared.

use super::directive::DirectiveUse;
use super::report::Report;

/// As for the names of tables.
const NAME_BYTES_MAX: usize = 255;
/// As many as there can be types.
const SCHEMAS_MAX: usize = 1_000;
const PUBLIC: &str = "public";

/// The names of the declared schemas, in source order.
pub(super) fn declared(uses: &[DirectiveUse<'_>], report: &mut Report<'_>) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for each in uses {
        let Some(name) = each.text("name") else { continue };
        let message = if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains('\0') {
            format!("The name of a schema has 1 to {NAME_BYTES_MAX} bytes, and no NUL character.")
        } else if name.starts_with("pg_") || name == "information_schema" {
            format!("The name {name:?} is reserved for system schemas: choose another name.")
        } else if name == PUBLIC || names.iter().any(|other| other == name) {
            format!("The schema {name:?} exists already: remove this @sqlSchema.")
        } else if names.len() == SCHEMAS_MAX {
            format!("A database has at most {SCHEMAS_MAX} SQL schemas.")
        } else {
            names.push(name.to_owned());
            continue;
        };
        report.add(each.place("name"), "sql-name", message);
    }
    names
}

/// The argument `schema` of a directive; `None` for `public`.
pub(super) fn named(declared: &[String], each: DirectiveUse<'_>, report: &mut Report<'_>) -> Option<String> {
    let name = each.text("schema").filter(|name| *name != PUBLIC)?;
    if !declared.iter().any(|other| other == name) {
        let message = format!("There is no SQL schema {name:?}: add `extend schema @sqlSchema(name: {name:?})`.");
        report.add(each.place("schema"), "sql-name", message);
    }
    Some(name.to_owned())
}
