//! `@check` as an SQL condition. Both treat a comparison with null as satisfied.

use super::deparse::{self, SqlText};
use super::names::{self, Scope, literal, quote};
use super::{Check, Column, Start, Table, value};
use vivarium_schema::catalog::{self, Field, FieldKind};
use vivarium_schema::{Catalog, Input};
use vivarium_sql_engine::Type;

/// The operators of a filter that compare, and their symbols.
pub(crate) const COMPARISONS: [(&str, &str); 6] =
    [("eq", "="), ("ne", "<>"), ("lt", "<"), ("lte", "<="), ("gt", ">"), ("gte", ">=")];

/// The checks of a table's collection and of its embedded values.
pub(super) fn checks(catalog: &Catalog, table: &Table) -> Vec<Check> {
    let Some(collection) = catalog.collection(table.collection).filter(|_| table.links.is_none()) else {
        return Vec::new();
    };
    let mut declared =
        Vec::from_iter(collection.checks.iter().enumerate().map(|(at, check)| (Some(at), vec![], check)));
    embedded_checks(catalog, &collection.fields, &[], &mut declared);
    let (mut checks, mut scope) = (Vec::new(), Scope::default());
    for (position, path, check) in declared {
        let mut printer = Printer { catalog, table, columns: Vec::new() };
        let written = check
            .condition
            .as_ref()
            .filter(|_| position.is_some())
            .and_then(|it| deparse::of_table(it, catalog, table));
        let (text, mut columns) = match written {
            Some(shown) => (shown.text, shown.columns),
            None => {
                let Some(source) = printer.predicate(&path, &check.predicate) else { continue };
                (
                    deparse::of_table(&source, catalog, table).map_or(SqlText::same(source), |it| it.text),
                    printer.columns,
                )
            }
        };
        columns.sort_unstable();
        columns.dedup();
        if check.name.is_none() && matches!(columns[..], [only] if is_implied(&table.columns[only], check)) {
            continue;
        }
        let column_names = Vec::from_iter(columns.iter().map(|at| table.columns[*at].sql.name.as_str()));
        let given = check.name.as_deref().or_else(|| check.message.as_deref().and_then(names::check_name));
        let name = scope.take_check(&given.map_or_else(|| names::check(&table.name, &column_names), str::to_owned));
        checks.push(Check { name, columns, condition: text.full, pretty: text.pretty, declared: position });
    }
    checks
}

type Declared<'c> = (Option<usize>, Vec<String>, &'c catalog::Check);

fn embedded_checks<'c>(catalog: &'c Catalog, fields: &[Field], path: &[String], found: &mut Vec<Declared<'c>>) {
    for field in fields.iter().filter(|field| field.list.is_none()) {
        let FieldKind::Embedded(id) = field.kind else { continue };
        let embedded = catalog.embedded(id).expect("a catalog resolves its own types");
        let path = [path, std::slice::from_ref(&field.name)].concat();
        found.extend(embedded.checks.iter().map(|check| (None, path.clone(), check)));
        embedded_checks(catalog, &embedded.fields, &path, found);
    }
}

fn is_implied(column: &Column, check: &catalog::Check) -> bool {
    let filter = value::type_check(column.sql.ty, column.sql.modifier);
    filter.is_some()
        && check.field.is_some()
        && check.message.is_none()
        && check.predicate.field(&column.filter_path[0]) == filter.as_ref()
}

struct Printer<'a> {
    catalog: &'a Catalog,
    table: &'a Table,
    /// The columns that the condition has referenced so far.
    columns: Vec<usize>,
}

impl Printer<'_> {
    /// A `Where` of the record, or of the embedded value at `path`. `None` if SQL cannot express some part.
    fn predicate(&mut self, path: &[String], input: &Input) -> Option<String> {
        let Input::Object(members) = input else { return None };
        let parts = members.iter().map(|(name, value)| match (name.as_str(), value) {
            ("and" | "or", Input::List(parts)) => {
                joined(parts.iter().map(|part| self.predicate(path, part)), if name == "and" { "AND" } else { "OR" })
            }
            ("and" | "or", part) => self.predicate(path, part),
            ("not", part) => Some(format!("NOT ({})", self.predicate(path, part)?)),
            _ => self.member(&[path, std::slice::from_ref(name)].concat(), value),
        });
        joined(parts, "AND")
    }

    fn member(&mut self, path: &[String], filter: &Input) -> Option<String> {
        let is_at_path = |column: &Column| matches!(column.start, Start::Field(_)) && column.filter_path == path;
        // Only `isNull` can test a reference, and the columns of its key are null together.
        let is_of_reference = |column: &Column| {
            matches!(&column.start, Start::Field(fields) if fields.len() == path.len())
                && column.filter_path.starts_with(path)
                && matches!(filter, Input::Object(tests) if tests.iter().all(|(name, _)| name == "isNull"))
        };
        let position = self.table.columns.iter().position(|column| is_at_path(column) || is_of_reference(column));
        let Some(at) = position else { return self.predicate(path, filter) };
        self.columns.push(at);
        let Input::Object(operators) = filter else { return None };
        let folds = filter.field("ignoreCase") == Some(&Input::Bool(true));
        let operators = operators.iter().filter(|(name, _)| name != "ignoreCase");
        joined(operators.map(|(name, operand)| self.test(&self.table.columns[at], name, operand, folds)), "AND")
    }

    fn test(&self, column: &Column, operator: &str, operand: &Input, folds: bool) -> Option<String> {
        let name = quote(&column.sql.name);
        let (like, matches) = if folds { ("ILIKE", "~*") } else { ("LIKE", "~") };
        let pattern = |before: &str, text: &str, after: &str| {
            let escaped = text.replace('\\', "\\\\").replace('%', "\\%").replace('_', "\\_");
            format!("{like} {}", literal(&format!("{before}{escaped}{after}")))
        };
        let is_whole = !matches!(column.sql.ty, Type::Json | Type::Jsonb | Type::Array(_));
        let test = match (operator, operand) {
            ("isNull", Input::Bool(true)) => "IS NULL".to_owned(),
            ("isNull", Input::Bool(false)) => "IS NOT NULL".to_owned(),
            _ if !is_whole => return None,
            ("startsWith", Input::String(text)) => pattern("", text, "%"),
            ("endsWith", Input::String(text)) => pattern("%", text, ""),
            ("contains", Input::String(text)) => pattern("%", text, "%"),
            ("regex", Input::String(text)) => match length_bounds(text) {
                Some((least, None)) => return Some(format!("length({name}) >= {least}")),
                Some((least, Some(most))) => {
                    return Some(format!("length({name}) BETWEEN {least} AND {most}"));
                }
                None => format!("{matches} {}", literal(text)),
            },
            ("length", Input::Object(tests)) => {
                let test = |(operator, operand): &(String, Input)| {
                    let (_, symbol) = COMPARISONS.iter().find(|(each, _)| each == operator)?;
                    let Input::Int(length) = operand else { return None };
                    Some(format!("length({name}) {symbol} {length}"))
                };
                return joined(tests.iter().map(test), "AND");
            }
            _ if folds => return None,
            ("in" | "notIn", Input::List(items)) if !items.is_empty() => {
                let items: Option<Vec<_>> = items.iter().map(|item| column.literal(self.catalog, item)).collect();
                format!("{}IN ({})", if operator == "in" { "" } else { "NOT " }, items?.join(", "))
            }
            _ => {
                let (_, symbol) = COMPARISONS.iter().find(|(name, _)| *name == operator)?;
                format!("{symbol} {}", column.literal(self.catalog, operand)?)
            }
        };
        Some(format!("{name} {test}"))
    }
}

/// The regular expression for texts whose length is within these bounds.
pub(crate) fn length_pattern(least: u32, most: Option<u32>) -> String {
    format!("(?s)^.{{{least},{}}}$", most.map(|most| most.to_string()).unwrap_or_default())
}

/// The inverse of [`length_pattern`].
fn length_bounds(pattern: &str) -> Option<(u32, Option<u32>)> {
    let (least, most) = pattern.strip_prefix("(?s)^.{")?.strip_suffix("}$")?.split_once(',')?;
    Some((least.parse().ok()?, if most.is_empty() { None } else { Some(most.parse().ok()?) }))
}

fn joined(parts: impl Iterator<Item = Option<String>>, word: &str) -> Option<String> {
    let mut parts: Vec<String> = parts.collect::<Option<_>>()?;
    if parts.len() < 2 { parts.pop() } else { Some(format!("({})", parts.join(&format!(" {word} ")))) }
}
