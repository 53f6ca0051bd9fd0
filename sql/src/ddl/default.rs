//! Constants and defaults. What `@default` cannot express is kept as `@default(sql:)`, which only SQL evaluates.

use super::column::drop_default;
use super::enum_type::label;
use super::naming::is_name;
use super::schema::{Schema, named_type, texts};
use crate::tables::declaration::{no_label, usual_text};
use crate::tables::deparse::{of_default as shown, parse_expression};
use crate::tables::names::literal;
use crate::tables::{input_json, spelling, value};
use sqlparser::ast::{self, BinaryOperator, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, UnaryOperator};
use vivarium_schema::sdl::outline::Directive;
use vivarium_schema::sdl::{escaped, unescaped};
use vivarium_schema::{Input, scalar};
use vivarium_sql_engine::{Error, Interval, Result, SqlState, TimeZone, Type, Utc, Value, object_name};

/// How deep the expression of a default, a check or a generated column nests. The SDL's parser allows little more.
pub(super) const DEPTH_MAX: usize = 20;

/// What `@default(plus:)` takes: a thousand years.
const OFFSET_MICROS_MAX: i128 = 365_000 * 86_400_000_000;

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
        let (name, arguments) = call(expr).unwrap_or_default();
        // The writer's time is not that of midnight.
        let source = expr.to_string().to_lowercase();
        let is_of_date = ["current_date", "::date", " as date)"].iter().any(|part| source.contains(part));
        let is_time = ty == Type::Date || matches!(ty, Type::Timestamp | Type::TimestampTz) && !is_of_date;
        let plus = Self::offset_from_now(expr, ty).filter(|_| is_time);
        let (argument, usual) = match (name.as_str(), ty) {
            _ if plus.is_some() => ("now", None),
            _ if is_time && is_now(expr) => ("now", (ty == Type::TimestampTz).then_some("now()")),
            (
                "gen_random_uuid" | "uuid_generate_v4" | "uuid",
                Type::Uuid | Type::Text | Type::Varchar | Type::Bpchar,
            ) => ("uuid", Some("gen_random_uuid()")),
            ("nextval", _) => return self.use_sequence(table, column, &arguments),
            _ => match constant(expr) {
                Some(constant) => return self.declare_constant((table, column), &constant, Some(shown(expr, ty))),
                None if is_evaluable(expr, DEPTH_MAX) => ("", None),
                None => {
                    let hint = "A default is made of constants, operators, now(), gen_random_uuid() and the like.";
                    return Err(Error::unsupported(format_args!("the default of column \"{column}\"")).with_hint(hint));
                }
            },
        };

        let text = shown(expr, ty);
        if argument.is_empty() || self.tables[table].foreign_key(column).is_some() {
            self.declare_for_sql((table, column), &field, text);
            return Ok(());
        }
        let mut default = Directive::new("default").with(argument, Input::Bool(true));
        default.set("plus", plus);
        // `uuid()` is MySQL's.
        default.set("sql", (usual != Some(text.as_str()) && name != "uuid").then_some(Input::String(text)));
        self.member(table, &field).directives.push(default);
        Ok(())
    }

    fn declare_for_sql(&mut self, (table, column): (&str, &str), field: &str, text: String) {
        let notice = format!("only SQL evaluates the default of \"{column}\": other APIs must give a value");
        // A change of the column declares its default again.
        if !self.notices.contains(&notice) {
            self.notices.push(notice);
        }
        self.member(table, field).directives.push(Directive::new("default").with("sql", Input::String(text)));
    }

    /// The Duration that an expression adds to the current time, if that is all it does. Months have no fixed length.
    fn offset_from_now(expr: &Expr, ty: Type) -> Option<Input> {
        let Expr::BinaryOp { left, op, right } = bare(expr) else { return None };
        let (offset, sign): (&Expr, i8) = match op {
            BinaryOperator::Plus if is_now(right) => (&**left, 1),
            BinaryOperator::Plus if is_now(left) => (&**right, 1),
            BinaryOperator::Minus if is_now(left) => (&**right, -1),
            _ => return None,
        };
        let Constant::Text(text) = constant(offset)? else { return None };
        let is_number = matches!(offset, Expr::Value(value) if matches!(value.value, ast::Value::Number(..)));
        let text = if is_number && ty == Type::Date { format!("{} days", text.parse::<i32>().ok()?) } else { text };
        let Ok(Value::Interval(interval)) = Value::from_text(&text, Type::Interval, &Utc) else { return None };
        let is_fixed = interval.months == 0 && interval.span().abs() <= OFFSET_MICROS_MAX;
        if !is_fixed || ty == Type::Date && interval.micros != 0 || is_number && ty != Type::Date {
            return None;
        }
        let signed =
            Interval { months: 0, days: interval.days * i32::from(sign), micros: interval.micros * i64::from(sign) };
        value::to_input(Type::Interval, &Value::Interval(signed)).ok()
    }

    /// Whether a default of the current time reads it as `now() AT TIME ZONE 'utc'` does, in every session alike.
    pub(super) fn is_clock_in_utc(&self, table: &str, default: &Expr) -> bool {
        let clock = match bare(default) {
            Expr::BinaryOp { left, right, .. } => bare(if is_now(left) { left } else { right }),
            clock => clock,
        };
        let names_zone =
            matches!(clock, Expr::AtTimeZone { .. }) || call(clock).is_some_and(|(name, _)| name == "timezone");
        names_zone && self.deparse(table, clock).is_some_and(|shown| shown.ty() == Type::Timestamp)
    }

    /// The default of a column that is not numbered, for [`Schema::set_default`] once its field has changed.
    pub(super) fn declared_default(&mut self, table: &str, column: &str) -> Option<Expr> {
        let (field, ty) = (self.own_field(table, column).ok()?, self.column(table, column).ok()?.sql.ty);
        let member = self.member(table, &field);
        let text = match texts(member.argument("default", "sql").or(member.argument("column", "default"))).pop() {
            Some(text) => text,
            None if member.argument("default", "plus").is_some() => {
                format!("now() + {}::interval", literal(&texts(member.argument("default", "plus")).pop()?))
            }
            None if member.argument("default", "now") == Some(&Input::Bool(true)) => "now()".to_owned(),
            None if member.argument("default", "uuid") == Some(&Input::Bool(true)) => "gen_random_uuid()".to_owned(),
            None => {
                let constant = self.default_constant(table, column)?;
                usual_text(&self.parse(&constant, ty).ok()?, ty)?
            }
        };
        parse_expression(&text)
    }

    /// `declared` is how PostgreSQL shows the constant.
    fn declare_constant(&mut self, place: (&str, &str), constant: &Constant, declared: Option<String>) -> Result<()> {
        let (table, column) = place;
        let (field, sql) = (self.own_field(table, column)?, self.column(table, column)?.sql.clone());
        let written = self.parse(constant, sql.ty)?;
        let value =
            Some(written.clone().assign(sql.ty, &sql, &Utc)?).filter(|fitted| *fitted != written).unwrap_or(written);
        let input = self.input(table, &field, sql.ty, &value)?;
        drop_default(self.member(table, &field));
        if value.is_null() {
            return Ok(());
        }
        // The writer takes the spelling of an interval or a `json` from its literal, and has none for other constants.
        let has_literal = declared.as_ref().is_some_and(|text| text.starts_with('\''))
            && matches!(sql.ty.element().unwrap_or(sql.ty), Type::Json | Type::Interval);
        let is_unspelled = !has_literal && spelling::of(sql.ty, &value).is_some();
        if self.tables[table].foreign_key(column).is_some() || input == Input::Null || is_unspelled {
            let text = declared.unwrap_or(literal(&value.to_text(sql.ty, &Utc)?));
            match self.default_key(table, column, &value)? {
                Some(key) => {
                    let mut default = Directive::new("default").with("key", key);
                    default.set("sql", self.enum_of_key(table, column).is_none().then_some(Input::String(text)));
                    self.member(table, &field).directives.push(default);
                }
                None => self.declare_for_sql(place, &field, text),
            }
            return Ok(());
        }
        let mut default = match is_literal(&input, DEPTH_MAX) {
            true => Directive::new("default").with("value", escaped(&input)),
            false => Directive::new("default").with("json", Input::String(input_json(&input).to_string())),
        };
        let probed =
            self.probe(table, std::slice::from_ref(&field), |item| item.members[1].directives.push(default.clone()));
        probed.map_err(|detail| {
            Error::new(SqlState::INVALID_PARAMETER_VALUE, format!("invalid default of column \"{column}\""))
                .with_detail(detail)
        })?;
        // The text for an enum is always derived, so that it follows the names of its type and of its values.
        let type_name = named_type(self.member(table, &field)).to_owned();
        let is_respelled = matches!(sql.ty.element().unwrap_or(sql.ty), Type::Json | Type::Interval | Type::Bpchar);
        // The declared text of an instant may lack the session's zone.
        let is_zoned = sql.ty.element().unwrap_or(sql.ty) == Type::TimestampTz && self.zone.is_some();
        let is_needed = |text: &String| is_respelled || !is_zoned && Some(text) != usual_text(&value, sql.ty).as_ref();
        default.set(
            "sql",
            declared.filter(|text| self.definition(&type_name).is_none() && is_needed(text)).map(Input::String),
        );
        self.member(table, &field).directives.push(default);
        Ok(())
    }

    /// A value of a foreign key as `@default(key:)`, unless the referenced column is an id or a foreign key itself.
    fn default_key(&self, table: &str, column: &str, value: &Value) -> Result<Option<Input>> {
        let Some(key) = self.tables[table].foreign_key(column) else { return Ok(None) };
        let (target, shown) = (&key.target, &key.target_columns[0]);
        let Some(field) =
            self.own_field(target, shown).ok().filter(|_| self.tables[target].foreign_key(shown).is_none())
        else {
            return Ok(None);
        };
        let input = self.input(target, &field, self.column(target, shown)?.sql.ty, value)?;
        Ok(Some(Input::Object(vec![(field, input)])))
    }

    /// The constant of a column's `@default`.
    fn default_constant(&mut self, table: &str, column: &str) -> Option<Constant> {
        let (field, ty) = (self.own_field(table, column).ok()?, self.column(table, column).ok()?.sql.ty);
        let member = self.member(table, &field).clone();
        if let Some(Input::String(json)) = member.argument("default", "json").filter(|_| ty.element().is_none()) {
            return Some(Constant::Text(json.clone()));
        }
        let declared = self.enum_of_key(table, column).and_then(|name| self.definition(&name));
        let values = declared.map_or(&[][..], |item| &item.members);
        let element = |input: &Input| match input {
            Input::Null => Constant::Null,
            _ if matches!(ty, Type::Json | Type::Jsonb) => Constant::Text(input_json(input).to_string()),
            _ if let (Type::Point, Ok(point)) = (ty, scalar::point(input)) => {
                Constant::Text(format!("({},{})", point.longitude(), point.latitude()))
            }
            Input::Enum(name) => Constant::Text(values.iter().find(|it| it.name == *name).map_or(name.clone(), label)),
            Input::String(text) => Constant::Text(text.clone()),
            other => Constant::Text(input_json(other).to_string()),
        };
        if let Some(Input::Object(key)) = member.argument("default", "key") {
            let (_, input) = key.first()?;
            return self.enum_of_key(table, column).map(|_| element(input));
        }
        Some(match &unescaped(member.argument("default", "value")?) {
            Input::List(items) if ty.element().is_some() => Constant::List(items.iter().map(element).collect()),
            one => element(one),
        })
    }

    /// A constant as an operand of a field's filter.
    pub(super) fn operand(&self, table: &str, (field, ty): (&str, Type), constant: &Constant) -> Result<Input> {
        self.input(table, field, ty, &self.parse(constant, ty)?)
    }

    fn parse(&self, constant: &Constant, ty: Type) -> Result<Value> {
        match (constant, ty.element()) {
            (Constant::Null, _) => Ok(Value::Null),
            // The engine would evaluate these at the session's time, which a draft does not know.
            (Constant::Text(text), _)
                if ty.category() == 'D' && text.trim().starts_with(['n', 'N', 't', 'T', 'y', 'Y']) =>
            {
                Err(Error::unsupported(format_args!("the time '{text}' in a schema")))
            }
            (Constant::Text(text), _) => Value::from_text(text, ty, &self.zone.clone().unwrap_or(TimeZone::UTC)),
            (Constant::List(items), Some(element)) => {
                items.iter().map(|item| self.parse(item, element)).collect::<Result<Vec<_>>>().map(Value::array)
            }
            (Constant::List(_), None) => {
                Err(Error::new(SqlState::DATATYPE_MISMATCH, format!("an array is not a valid value of type {ty}")))
            }
        }
    }

    fn input(&self, table: &str, field: &str, ty: Type, value: &Value) -> Result<Input> {
        let item = self.table_definition(table);
        let declared = item.members.iter().find(|it| it.name == field).and_then(|it| self.definition(named_type(it)));
        match (value, declared.filter(|declared| declared.keyword == "enum")) {
            (Value::Array(array), _) if !ty.is_spatial() => {
                let items = array.items.iter().map(|item| self.input(table, field, ty.element().unwrap_or(ty), item));
                items.collect::<Result<_>>().map(Input::List)
            }
            (Value::Text(text), Some(declared)) => {
                let found = declared.members.iter().find(|member| label(member) == **text);
                let refusal = || no_label(&declared.name, text);
                found.map(|member| Input::Enum(member.name.clone())).ok_or_else(refusal)
            }
            _ => value::to_input(ty, value),
        }
    }
}

/// Whether a `@default` has only an expression of SQL.
pub(super) fn is_sql_only(default: &Directive) -> bool {
    ["value", "json", "key", "now", "uuid"].iter().all(|argument| default.argument(argument).is_none())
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
        // Without the cast to text, PostgreSQL reads the word once, when the default is declared.
        let is_late = || shown(expr, Type::Unknown).contains("'now'::text");
        call(expr).is_some_and(|(name, _)| NOW.contains(&name.as_str()))
            || constant(expr) == Some(Constant::Text("now".into())) && is_late()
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
    let name = object_name(&function.name).ok()?.pop()?;
    function.over.is_none().then_some((name, arguments.collect::<Option<_>>()?))
}

/// An expression without the parentheses and casts around it.
fn bare(mut expr: &Expr) -> &Expr {
    while let Expr::Nested(inner) | Expr::Cast { expr: inner, .. } = expr {
        expr = inner;
    }
    expr
}

/// Whether an input can be written as a GraphQL literal: its object keys must be valid GraphQL names.
fn is_literal(input: &Input, depth: usize) -> bool {
    match input {
        Input::List(items) => depth > 0 && items.iter().all(|item| is_literal(item, depth - 1)),
        Input::Object(members) => {
            depth > 0 && members.iter().all(|(name, it)| is_name(name) && is_literal(it, depth - 1))
        }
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
