//! Constants and defaults. What `@default` cannot express becomes `@column(default:)`, which only `INSERT` evaluates.

use super::column::drop_default;
use super::column_type::Numbering;
use super::enum_type::label;
use super::naming::is_name;
use super::schema::{Schema, named_type};
use crate::tables::names::literal;
use crate::tables::{input_json, value};
use sqlparser::ast::{self, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, UnaryOperator};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState, Type, Utc, Value, object_name};

/// How deep the expression of a default, a check or a generated column nests. The SDL's parser allows little more.
pub(super) const DEPTH_MAX: usize = 20;

const NOW: [&str; 7] = [
    "now",
    "current_timestamp",
    "current_date",
    "localtimestamp",
    "transaction_timestamp",
    "statement_timestamp",
    "clock_timestamp",
];
/// The other functions that a default may call.
const FUNCTIONS: &str = "gen_random_uuid random localtime current_user session_user md5 lower upper concat substr left \
    replace round floor date_trunc timezone to_char jsonb_build_object jsonb_build_array";

/// A literal, without its casts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Constant {
    Null,
    Text(String),
    List(Vec<Constant>),
}

impl Schema {
    pub(super) fn set_default(&mut self, table: &str, column: &str, expr: &Expr) -> Result<()> {
        let (field, ty) = (self.own_field(table, column)?, self.column(table, column)?.sql.ty);
        if self.tables[table].foreign_key(column).is_some_and(|key| key.columns.len() > 1) {
            return Err(Error::unsupported("a default for one column of a foreign key"));
        }
        let member = self.member(table, &field);
        if member.directive("computed").is_some() {
            return Err(Error::syntax(format!("column \"{column}\" of relation \"{table}\" is a generated column")));
        }
        if member.directive("updatedAt").is_some() && is_now(expr) {
            return Ok(());
        }
        drop_default(member);
        if is_now(expr) && matches!(ty, Type::Timestamp | Type::TimestampTz | Type::Date) {
            member.directives.push(Directive::new("default").with("now", Input::Bool(true)));
            return Ok(());
        }
        let text = match (call(expr), constant(expr)) {
            (_, Some(constant)) => return self.set_constant(table, column, &constant),
            (Some((name, _)), _) if name == "nextval" => return self.number(table, column, Numbering::default()),
            (Some((name, _)), _) if name == "uuid_generate_v4" || name == "uuid" => "gen_random_uuid()".to_owned(),
            _ if is_evaluable(expr, DEPTH_MAX) => expr.to_string(),
            _ => {
                let hint = "A default is made of constants, operators, now(), gen_random_uuid() and the like.";
                return Err(Error::unsupported(format_args!("the default of column \"{column}\"")).with_hint(hint));
            }
        };
        self.member(table, &field).set_argument("column", "default", Some(Input::String(text)));
        Ok(())
    }

    pub(super) fn set_constant(&mut self, table: &str, column: &str, constant: &Constant) -> Result<()> {
        let (field, sql) = (self.own_field(table, column)?, self.column(table, column)?.sql.clone());
        let value = parse(constant, sql.ty)?.assign(sql.ty, &sql, &Utc)?;
        let input = self.input(table, &field, sql.ty, &value)?;
        drop_default(self.member(table, &field));
        if input == Input::Null {
            return Ok(());
        }
        if self.tables[table].foreign_key(column).is_some() || !is_literal(&input, DEPTH_MAX) {
            let text = Input::String(literal(&value.to_text(sql.ty, &Utc)?));
            self.member(table, &field).set_argument("column", "default", Some(text));
            return Ok(());
        }
        let default = Directive::new("default").with("value", input);
        let probed =
            self.probe(table, std::slice::from_ref(&field), |item| item.members[1].directives.push(default.clone()));
        probed.map_err(|detail| {
            Error::new(SqlState::INVALID_PARAMETER_VALUE, format!("invalid default of column \"{column}\""))
                .with_detail(detail)
        })?;
        self.member(table, &field).directives.push(default);
        Ok(())
    }

    /// The constant of a column's `@default(value:)`.
    pub(super) fn default_text(&mut self, table: &str, column: &str) -> Option<Constant> {
        let (field, ty) = (self.own_field(table, column).ok()?, self.column(table, column).ok()?.sql.ty);
        let member = self.member(table, &field).clone();
        let values = self.definition(named_type(&member)).map_or(&[][..], |item| &item.members);
        let element = |input: &Input| match input {
            Input::Null => Constant::Null,
            _ if matches!(ty, Type::Json | Type::Jsonb) => Constant::Text(input_json(input).to_string()),
            Input::Enum(name) => Constant::Text(values.iter().find(|it| it.name == *name).map_or(name.clone(), label)),
            Input::String(text) => Constant::Text(text.clone()),
            other => Constant::Text(input_json(other).to_string()),
        };
        Some(match &vivarium_schema::sdl::unescaped(member.argument("default", "value")?) {
            Input::List(items) if ty.element().is_some() => Constant::List(items.iter().map(element).collect()),
            one => element(one),
        })
    }

    /// A constant as an operand of a field's filter.
    pub(super) fn operand(&self, table: &str, (field, ty): (&str, Type), constant: &Constant) -> Result<Input> {
        self.input(table, field, ty, &parse(constant, ty)?)
    }

    fn input(&self, table: &str, field: &str, ty: Type, value: &Value) -> Result<Input> {
        let item = self.definition(&self.tables[table].type_name).expect("names are in sync with the SDL");
        let declared = item.members.iter().find(|it| it.name == field).and_then(|it| self.definition(named_type(it)));
        match (value, declared.filter(|declared| declared.keyword == "enum")) {
            (Value::Array(array), _) => {
                let items = array.items.iter().map(|item| self.input(table, field, ty.element().unwrap_or(ty), item));
                items.collect::<Result<_>>().map(Input::List)
            }
            (Value::Text(text), Some(declared)) => {
                let found = declared.members.iter().find(|member| label(member) == **text);
                let refusal = || {
                    Error::new(
                        SqlState::INVALID_TEXT_REPRESENTATION,
                        format!("invalid input value for enum {}: \"{text}\"", declared.name),
                    )
                };
                found.map(|member| Input::Enum(member.name.clone())).ok_or_else(refusal)
            }
            _ => value::to_input(ty, value),
        }
    }
}

/// The expression as a literal, if it is one.
pub(super) fn constant(expr: &Expr) -> Option<Constant> {
    let scalar = |expr: &Expr| match bare(expr) {
        Expr::Value(value) | Expr::TypedString(ast::TypedString { value, .. }) => match &value.value {
            ast::Value::Null => Some(Constant::Null),
            ast::Value::Number(digits, _) => Some(Constant::Text(digits.clone())),
            ast::Value::Boolean(value) => Some(Constant::Text(value.to_string())),
            ast::Value::HexStringLiteral(_) | ast::Value::SingleQuotedByteStringLiteral(_) => None,
            other => other.clone().into_string().map(Constant::Text),
        },
        Expr::UnaryOp { op: op @ (UnaryOperator::Minus | UnaryOperator::Plus), expr } => match bare(expr) {
            Expr::Value(ast::ValueWithSpan { value: ast::Value::Number(digits, _), .. }) => {
                Some(Constant::Text(format!("{op}{digits}")))
            }
            _ => None,
        },
        Expr::Interval(ast::Interval { value, leading_field: None, .. }) => match bare(value) {
            Expr::Value(value) => value.clone().into_string().map(Constant::Text),
            _ => None,
        },
        _ => None,
    };
    match bare(expr) {
        Expr::Array(array) => array.elem.iter().map(scalar).collect::<Option<_>>().map(Constant::List),
        other => scalar(other),
    }
}

/// Whether an expression is the transaction's timestamp or date, in UTC.
pub(super) fn is_now(expr: &Expr) -> bool {
    let is_utc = |zone: &Expr| matches!(constant(zone), Some(Constant::Text(zone)) if zone.eq_ignore_ascii_case("utc"));
    let is_plain = |expr: &Expr| {
        call(expr).is_some_and(|(name, _)| NOW.contains(&name.as_str()))
            || constant(expr) == Some(Constant::Text("now".into()))
    };
    match (bare(expr), call(expr)) {
        (Expr::AtTimeZone { timestamp, time_zone }, _) => is_plain(timestamp) && is_utc(time_zone),
        (_, Some((name, arguments))) if name == "timezone" => {
            matches!(arguments[..], [zone, time] if is_utc(zone) && is_plain(time))
        }
        _ => is_plain(expr),
    }
}

/// The name and the arguments of a plain call.
pub(super) fn call(expr: &Expr) -> Option<(String, Vec<&Expr>)> {
    let Expr::Function(function) = bare(expr) else { return None };
    let arguments = match &function.args {
        FunctionArguments::None => &[][..],
        FunctionArguments::List(list) => &list.args,
        FunctionArguments::Subquery(_) => return None,
    };
    let arguments = arguments.iter().map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
        _ => None,
    });
    Some((object_name(&function.name).ok()?.pop()?, arguments.collect::<Option<_>>()?))
        .filter(|_| function.over.is_none())
}

/// An expression without the parentheses and casts around it.
fn bare(mut expr: &Expr) -> &Expr {
    while let Expr::Nested(inner) | Expr::Cast { expr: inner, .. } = expr {
        expr = inner;
    }
    expr
}

fn parse(constant: &Constant, ty: Type) -> Result<Value> {
    match (constant, ty.element()) {
        (Constant::Null, _) => Ok(Value::Null),
        // The engine would evaluate these at the session's time, and a schema has no session.
        (Constant::Text(text), _)
            if ty.category() == 'D' && text.trim().starts_with(['n', 'N', 't', 'T', 'y', 'Y']) =>
        {
            Err(Error::unsupported(format_args!("the time '{text}' in a schema")))
        }
        (Constant::Text(text), _) => Value::from_text(text, ty, &Utc),
        (Constant::List(items), Some(element)) => {
            items.iter().map(|item| parse(item, element)).collect::<Result<Vec<_>>>().map(Value::array)
        }
        (Constant::List(_), None) => {
            Err(Error::new(SqlState::DATATYPE_MISMATCH, format!("an array is not a valid value of type {ty}")))
        }
    }
}

/// Whether an input can be written as a GraphQL literal: its object keys must be valid GraphQL names.
fn is_literal(input: &Input, depth: usize) -> bool {
    match input {
        Input::List(items) => depth > 0 && items.iter().all(|item| is_literal(item, depth - 1)),
        Input::Object(members) => {
            depth > 0 && members.iter().all(|(name, it)| is_name(name) && is_literal(it, depth - 1))
        }
        // In a schema with rules, `@default` would interpret it as a caller variable.
        Input::String(text) => !text.starts_with('$'),
        _ => true,
    }
}

/// Whether an expression needs no row and no table.
fn is_evaluable(expr: &Expr, depth: usize) -> bool {
    let Some(depth) = depth.checked_sub(1) else { return false };
    match (bare(expr), call(expr)) {
        (_, Some((name, arguments))) => {
            NOW.into_iter().chain(FUNCTIONS.split(' ')).any(|known| known == name)
                && arguments.iter().all(|argument| is_evaluable(argument, depth))
        }
        (Expr::BinaryOp { left, right, .. } | Expr::AtTimeZone { timestamp: left, time_zone: right }, _) => {
            is_evaluable(left, depth) && is_evaluable(right, depth)
        }
        (
            Expr::Extract { expr, .. } | Expr::Floor { expr, .. } | Expr::Interval(ast::Interval { value: expr, .. }),
            _,
        ) => is_evaluable(expr, depth),
        _ => constant(expr).is_some(),
    }
}
