//! Prints the expressions of checks, indexes and defaults as PostgreSQL does, with its parentheses and implicit casts.
//!
//! Tools compare these texts with their own. What cannot be printed exactly is `None`.

mod node;
mod resolve;

use super::declaration::enum_oid;
use super::names::qualified;
use super::{SCHEMA, Table};
use node::{Form, Node};
use sqlparser::ast::{
    self, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, InTarget, SelectItem, SetExpr,
};
use vivarium_schema::Catalog;
use vivarium_schema::catalog::snake_case;
use vivarium_sql_engine::{Column, Type, identifier, parse};

/// The two forms in which the catalogs print an expression.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SqlText {
    /// With every operation in parentheses.
    pub full: String,
    /// With only the necessary parentheses.
    pub pretty: String,
}

/// An expression whose types are resolved.
pub(crate) struct Deparsed {
    pub(crate) text: SqlText,
    /// The positions of the columns that it reads, each once.
    pub(crate) columns: Vec<usize>,
    /// Its value depends on more than the row.
    pub(crate) is_mutable: bool,
    root: Node,
}

/// What the names of an expression refer to.
#[derive(Clone, Copy)]
pub(crate) struct Names<'a> {
    pub(crate) columns: &'a [Column],
    /// The name of a type with a modifier.
    pub(crate) type_name: &'a dyn Fn(Type, i32) -> String,
}

impl SqlText {
    pub(crate) fn same(text: String) -> SqlText {
        SqlText { full: text.clone(), pretty: text }
    }

    /// One of the forms.
    pub fn get(&self, is_pretty: bool) -> &str {
        if is_pretty { &self.pretty } else { &self.full }
    }
}

impl Deparsed {
    pub(crate) fn ty(&self) -> Type {
        self.root.ty
    }

    pub(crate) fn is_column(&self) -> bool {
        matches!(self.root.form, Form::Column(_))
    }

    /// The name that it contributes to that of an index.
    pub(crate) fn label(&self) -> String {
        self.root.label()
    }

    /// As an element of an index, where all but columns and calls are in parentheses.
    pub(crate) fn as_element(&self) -> SqlText {
        match self.root.form {
            Form::Column(_) | Form::Call(_) => self.text.clone(),
            _ => SqlText { full: format!("({})", self.text.full), pretty: format!("({})", self.text.pretty) },
        }
    }
}

/// Resolves and prints an expression.
pub(crate) fn deparse(expr: &Expr, names: Names<'_>) -> Option<Deparsed> {
    let mut resolver = resolve::Resolver::new(names.columns);
    let root = resolver.node(expr)?;
    let print = |is_pretty| node::Printer { type_name: names.type_name, is_pretty }.text(&root);
    let text = SqlText { full: print(false), pretty: print(true) };
    Some(Deparsed { text, columns: resolver.read, is_mutable: resolver.is_mutable, root })
}

/// As [`deparse`], for a text of the schema.
pub(crate) fn of_table(source: &str, catalog: &Catalog, table: &Table) -> Option<Deparsed> {
    let shown = |column: &super::Column| match column.sql.ty {
        Type::Enum(id) if id.is_text => Column { ty: Type::Text, ..column.sql.clone() },
        _ => column.sql.clone(),
    };
    let type_name = |ty: Type, modifier: i32| {
        let declared = ty.enum_id().and_then(|id| catalog.enums.iter().find(|each| enum_oid(each.id) == id.oid));
        let Some(each) = declared else { return ty.with_modifier(modifier) };
        let name = each.sql_name.clone().unwrap_or_else(|| snake_case(&each.name));
        qualified(each.sql_schema.as_deref().unwrap_or(SCHEMA), &name) + if ty.element().is_some() { "[]" } else { "" }
    };
    let columns = Vec::from_iter(table.columns.iter().map(shown));
    deparse(&parse_expression(source)?, Names { columns: &columns, type_name: &type_name })
}

/// The default of a column of this type; as it was written if it cannot be printed exactly.
pub(crate) fn of_default(expr: &Expr, ty: Type) -> String {
    let Some(root) = resolve::Resolver::new(&[]).node(expr) else { return source_of(expr) };
    // The cast to the column's type is not shown, but a literal takes that type.
    let root = if root.ty == Type::Unknown { resolve::coerce(root, ty) } else { root };
    node::Printer { type_name: &Type::with_modifier, is_pretty: false }.text(&root)
}

/// The text of an expression, with a column renamed; `None` if it does not read that column.
pub(crate) fn with_column_renamed(source: &str, old: &str, new: &str) -> Option<String> {
    let mut expr = parse_expression(source)?;
    let mut is_changed = false;
    for column in columns_mut(&mut expr) {
        if matches!(column, Expr::Identifier(name) if identifier(name) == old) {
            (*column, is_changed) = (Expr::Identifier(Ident::with_quote('"', new)), true);
        }
    }
    is_changed.then(|| source_of(&expr))
}

/// The references to columns in the expression of a definition.
pub(crate) fn columns_mut(expr: &mut Expr) -> Vec<&mut Expr> {
    let (mut pending, mut columns) = (vec![expr], Vec::new());
    while let Some(next) = pending.pop() {
        if matches!(next, Expr::Identifier(_) | Expr::CompoundIdentifier(_)) {
            columns.push(next);
        } else {
            pending.extend(operands_mut(next));
        }
    }
    columns
}

/// The text that the schema keeps for an expression. [`parse_expression`] reads the same expression from it.
pub(crate) fn source_of(expr: &Expr) -> String {
    // The parser prints a quote singly if it stands beside another or after a backslash, but never changes a doubled one.
    let mut escaped = expr.clone();
    let mut pending = vec![&mut escaped];
    while let Some(next) = pending.pop() {
        match next {
            Expr::Value(value) => escape_literal(&mut value.value),
            Expr::TypedString(typed) => escape_literal(&mut typed.value.value),
            Expr::Identifier(name) => escape_name(name),
            Expr::CompoundIdentifier(path) => path.iter_mut().for_each(escape_name),
            Expr::Cast { data_type, .. } => escape_type(data_type),
            _ => {}
        }
        pending.extend(operands_mut(next));
    }
    escaped.to_string()
}

fn escape_literal(value: &mut ast::Value) {
    if let ast::Value::SingleQuotedString(text) | ast::Value::NationalStringLiteral(text) = value {
        *text = text.replace('\'', "''");
    }
}

/// MySQL's backticks become double quotes, since the text is read in PostgreSQL's dialect.
fn escape_name(name: &mut Ident) {
    if name.quote_style.is_some() {
        name.quote_style = Some('"');
        name.value = name.value.replace('"', "\"\"");
    }
}

fn escape_type(data_type: &mut ast::DataType) {
    match data_type {
        ast::DataType::Array(ast::ArrayElemTypeDef::SquareBracket(element, _)) => escape_type(element),
        ast::DataType::Custom(name, _) => {
            for part in &mut name.0 {
                if let ast::ObjectNamePart::Identifier(part) = part {
                    escape_name(part);
                }
            }
        }
        _ => {}
    }
}

/// The expression that a text of the schema holds.
pub(crate) fn parse_expression(source: &str) -> Option<Expr> {
    let ast::Statement::Query(query) = parse(&format!("SELECT ({source})")).ok()?.pop()? else { return None };
    let SetExpr::Select(mut select) = *query.body else { return None };
    match select.projection.pop()? {
        SelectItem::UnnamedExpr(Expr::Nested(expr)) => Some(*expr),
        _ => None,
    }
}

/// The operands of each kind of expression that a definition can have.
pub(crate) fn operands_mut(expr: &mut Expr) -> Vec<&mut Expr> {
    match expr {
        Expr::Nested(expr)
        | Expr::Cast { expr, .. }
        | Expr::UnaryOp { expr, .. }
        | Expr::Collate { expr, .. }
        | Expr::Extract { expr, .. }
        | Expr::Ceil { expr, .. }
        | Expr::Floor { expr, .. }
        | Expr::Interval(ast::Interval { value: expr, .. })
        | Expr::IsUnknown(expr)
        | Expr::IsNotUnknown(expr)
        | Expr::IsNull(expr)
        | Expr::IsNotNull(expr)
        | Expr::IsTrue(expr)
        | Expr::IsNotTrue(expr)
        | Expr::IsFalse(expr)
        | Expr::IsNotFalse(expr) => vec![&mut **expr],
        Expr::BinaryOp { left, right, .. }
        | Expr::AnyOp { left, right, .. }
        | Expr::AllOp { left, right, .. }
        | Expr::AtTimeZone { timestamp: left, time_zone: right }
        | Expr::IsDistinctFrom(left, right)
        | Expr::IsNotDistinctFrom(left, right)
        | Expr::Position { expr: left, r#in: right } => vec![&mut **left, &mut **right],
        Expr::Like { expr, pattern, escape_char, .. }
        | Expr::ILike { expr, pattern, escape_char, .. }
        | Expr::SimilarTo { expr, pattern, escape_char, .. } => {
            [&mut **expr, &mut **pattern].into_iter().chain(escape_char.as_deref_mut()).collect()
        }
        Expr::Trim { expr, trim_what, trim_characters, .. } => {
            let characters = trim_what.as_deref_mut().into_iter().chain(trim_characters.iter_mut().flatten());
            characters.chain([&mut **expr]).collect()
        }
        Expr::Substring { expr, substring_from, substring_for, .. } => {
            [Some(&mut **expr), substring_from.as_deref_mut(), substring_for.as_deref_mut()]
                .into_iter()
                .flatten()
                .collect()
        }
        Expr::Overlay { expr, overlay_what, overlay_from, overlay_for } => {
            [&mut **expr, &mut **overlay_what, &mut **overlay_from]
                .into_iter()
                .chain(overlay_for.as_deref_mut())
                .collect()
        }
        Expr::Case { operand, conditions, else_result, .. } => {
            let branches = conditions.iter_mut().flat_map(|branch| [&mut branch.condition, &mut branch.result]);
            operand.as_deref_mut().into_iter().chain(branches).chain(else_result.as_deref_mut()).collect()
        }
        Expr::Between { expr, low, high, .. } => vec![&mut **expr, &mut **low, &mut **high],
        Expr::In { expr, target: InTarget::List(list), .. } => list.iter_mut().chain([&mut **expr]).collect(),
        Expr::Array(ast::Array { elem: items, .. }) | Expr::Tuple(items) => items.iter_mut().collect(),
        Expr::Function(ast::Function { args: FunctionArguments::List(list), .. }) => {
            let arguments = list.args.iter_mut().filter_map(|argument| match argument {
                FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
                _ => None,
            });
            arguments.collect()
        }
        _ => Vec::new(),
    }
}
