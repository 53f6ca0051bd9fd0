//! `CHECK` as `@check`: conditions that compare columns with constants.

use super::default::{Constant, DEPTH_MAX, call, constant};
use super::schema::{CheckEntry, Schema, Slot};
use crate::tables::condition::{COMPARISONS, length_pattern};
use crate::tables::names::{self, Scope};
use sqlparser::ast::{BinaryOperator as Operator, Expr, UnaryOperator};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState, Type, identifier};

impl Schema {
    pub(super) fn add_check(&mut self, table: &str, expr: &Expr, given: Option<String>) -> Result<()> {
        let mut translator = Translator { schema: self, table, slots: Vec::new(), limits_length: false };
        let predicate = translator.predicate(expr, DEPTH_MAX)?;
        let Translator { slots, limits_length, .. } = translator;
        let columns = Vec::from_iter(slots.iter().map(|slot| slot.sql.name.clone()));
        let fields = Vec::from_iter(slots.iter().map(|slot| slot.path[0].clone()));
        let probed = self
            .probe(table, &fields, |it| it.directives.push(Directive::new("check").with("expr", predicate.clone())));
        probed.map_err(|detail| unsupported().with_detail(detail))?;

        let derived = names::check(table, &Vec::from_iter(columns.iter().map(String::as_str)));
        let mut scope = Scope::default();
        self.tables[table].checks.iter().for_each(|check| drop(scope.take(&check.name)));
        let name = given.unwrap_or_else(|| scope.take_check(&derived));
        self.refuse_constraint(table, &name)?;
        let (field, filter) = match &predicate {
            Input::Object(members) if members.len() == 1 && fields.contains(&members[0].0) => {
                (Some(members[0].0.clone()), members[0].1.clone())
            }
            _ => (None, predicate),
        };
        let mut directive = Directive::new("check").with("expr", filter.clone());
        // Without a message, a length limit would be read back as the type `varchar`.
        let message = (name != derived || limits_length).then(|| Input::String(names::check_message(&name)));
        directive.set("message", message);
        match &field {
            Some(field) => self.member(table, field).directives.push(directive),
            None => self.item(table).directives.push(directive),
        }
        self.entry(table).checks.push(CheckEntry { name, columns, field, filter });
        Ok(())
    }

    /// Drops a check that is known to exist.
    pub(super) fn drop_check(&mut self, table: &str, name: &str) {
        let checks = &mut self.entry(table).checks;
        let check = checks.remove(checks.iter().position(|check| check.name == name).expect("the check was looked up"));
        let directives = match &check.field {
            Some(field) => &mut self.member(table, field).directives,
            None => &mut self.item(table).directives,
        };
        let is_it = |each: &Directive| each.name == "check" && each.argument("expr") == Some(&check.filter);
        let at = directives.iter().rposition(is_it).expect("names are in sync with the SDL");
        directives.remove(at);
    }
}

struct Translator<'a> {
    schema: &'a Schema,
    table: &'a str,
    /// The columns that the condition has referenced so far.
    slots: Vec<Slot>,
    limits_length: bool,
}

impl Translator<'_> {
    fn predicate(&mut self, expr: &Expr, depth: usize) -> Result<Input> {
        let depth = depth
            .checked_sub(1)
            .ok_or_else(|| Error::new(SqlState::STATEMENT_TOO_COMPLEX, "the check nests too deep"))?;
        let negated = |predicate: Input, negated: bool| if negated { object("not", predicate) } else { predicate };
        match unnested(expr) {
            Expr::BinaryOp { op: op @ (Operator::And | Operator::Or), .. } => {
                let parts = chain(unnested(expr), op).into_iter().map(|part| self.predicate(part, depth));
                let parts = parts.collect::<Result<_>>()?;
                Ok(if *op == Operator::And { all(parts) } else { object("or", Input::List(parts)) })
            }
            Expr::UnaryOp { op: UnaryOperator::Not, expr } => Ok(negated(self.predicate(expr, depth)?, true)),
            Expr::IsNull(column) => self.test(column, "isNull", |_, _| Ok(Input::Bool(true))),
            Expr::IsNotNull(column) => self.test(column, "isNull", |_, _| Ok(Input::Bool(false))),
            column @ Expr::Identifier(_) => self.test(column, "eq", |_, _| Ok(Input::Bool(true))),
            Expr::InList { expr, list, negated } => {
                let items = list.iter().map(constant).collect::<Option<_>>().map(Constant::List);
                self.among(expr, if *negated { "notIn" } else { "in" }, items)
            }
            Expr::AnyOp { left, compare_op: Operator::Eq, right, .. } => self.among(left, "in", constant(right)),
            Expr::AllOp { left, compare_op: Operator::NotEq, right } => self.among(left, "notIn", constant(right)),
            Expr::Between { expr, negated: not, low, high } => {
                let between = match length_of(expr) {
                    Some(column) => self.length(column, whole(low)?, Some(whole(high)?))?,
                    None => all(vec![self.compare(expr, "gte", low)?, self.compare(expr, "lte", high)?]),
                };
                Ok(negated(between, *not))
            }
            Expr::Like { negated: not, expr, pattern, escape_char: None, any: false } => {
                Ok(negated(self.matches(expr, like(&text(pattern)?), Case::Exact)?, *not))
            }
            Expr::ILike { negated: not, expr, pattern, escape_char: None, any: false } => {
                Ok(negated(self.matches(expr, like(&text(pattern)?), Case::Ignored)?, *not))
            }
            Expr::BinaryOp { left, op, right } => self.binary(left, &op.to_string(), right),
            _ => Err(unsupported()),
        }
    }

    fn binary(&mut self, left: &Expr, symbol: &str, right: &Expr) -> Result<Input> {
        if let Some(at) = COMPARISONS.iter().position(|(_, each)| *each == symbol) {
            const MIRRORED: [usize; 6] = [0, 1, 4, 5, 2, 3];
            let (column, at, operand) =
                if constant(left).is_some() { (right, MIRRORED[at], left) } else { (left, at, right) };
            let Some(column) = length_of(column) else { return self.compare(column, COMPARISONS[at].0, operand) };
            let length = whole(operand)?;
            return match COMPARISONS[at].0 {
                "eq" => self.length(column, length, Some(length)),
                "ne" => Ok(object("not", self.length(column, length, Some(length))?)),
                "lt" => self.length(column, 0, Some(length.checked_sub(1).ok_or_else(unsupported)?)),
                "lte" => self.length(column, 0, Some(length)),
                "gt" => self.length(column, length.saturating_add(1), None),
                _ => self.length(column, length, None),
            };
        }
        let case = if symbol.ends_with('*') { Case::Ignored } else { Case::Exact };
        let matches = match symbol.trim_start_matches('!').trim_end_matches('*') {
            "~" => self.matches(left, ("regex", text(right)?), case)?,
            "~~" => self.matches(left, like(&text(right)?), case)?,
            _ => return Err(unsupported()),
        };
        Ok(if symbol.starts_with('!') { object("not", matches) } else { matches })
    }

    fn compare(&mut self, column: &Expr, operator: &str, operand: &Expr) -> Result<Input> {
        let operand = constant(operand).filter(|operand| *operand != Constant::Null).ok_or_else(unsupported)?;
        let (schema, table) = (self.schema, self.table);
        self.test(column, operator, |field, ty| schema.operand(table, (field, ty), &operand))
    }

    fn among(&mut self, column: &Expr, operator: &str, items: Option<Constant>) -> Result<Input> {
        let (schema, table, items) = (self.schema, self.table, items.ok_or_else(unsupported)?);
        self.test(column, operator, |field, ty| {
            schema.operand(table, (field, ty.array().ok_or_else(unsupported)?), &items)
        })
    }

    fn length(&mut self, column: &Expr, least: u32, most: Option<u32>) -> Result<Input> {
        self.limits_length = true;
        self.matches(column, ("regex", length_pattern(least, most)), Case::Exact)
    }

    fn matches(&mut self, column: &Expr, (operator, pattern): (&str, String), case: Case) -> Result<Input> {
        let slot = self.column(column)?;
        if slot.sql.ty.category() != 'S' {
            return Err(Error::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("column \"{}\" is not of a text type", slot.sql.name),
            ));
        }
        let mut filter = vec![(operator.to_owned(), Input::String(pattern))];
        filter.extend((case == Case::Ignored).then(|| ("ignoreCase".to_owned(), Input::Bool(true))));
        Ok(object(&slot.path[0], Input::Object(filter)))
    }

    fn test(
        &mut self,
        column: &Expr,
        operator: &str,
        operand: impl FnOnce(&str, Type) -> Result<Input>,
    ) -> Result<Input> {
        let slot = self.column(column)?;
        Ok(object(&slot.path[0], object(operator, operand(&slot.path[0], slot.sql.ty)?)))
    }

    /// The column that an expression refers to, ignoring the casts that `pg_dump` adds and that affect no comparison.
    fn column(&mut self, expr: &Expr) -> Result<Slot> {
        let (expr, cast) = match unnested(expr) {
            Expr::Cast { expr, data_type, .. } => (unnested(expr), Some(Type::from_ast(data_type)?.0)),
            other => (other, None),
        };
        let Expr::Identifier(name) = expr else { return Err(unsupported()) };
        let name = identifier(name);
        self.schema.own_field(self.table, &name)?;
        let slot = self.schema.column(self.table, &name)?;
        let widens = |to: Type| {
            matches!(to, Type::Text | Type::Numeric | Type::Float8) && to.category() == slot.sql.ty.category()
        };
        if self.schema.tables[self.table].foreign_key(&name).is_some() {
            return Err(Error::unsupported(format_args!("a check of the foreign key \"{name}\"")));
        }
        if !cast.is_none_or(widens) {
            return Err(unsupported());
        }
        if self.slots.iter().all(|each| each.sql.name != name) {
            self.slots.push(slot.clone());
        }
        Ok(slot.clone())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    Exact,
    Ignored,
}

fn unsupported() -> Error {
    Error::unsupported("this check").with_hint(
        "A check compares columns with constants: =, <, BETWEEN, IN, LIKE, ~, IS NULL and length(), joined by AND, OR and NOT.",
    )
}

pub(super) fn unnested(mut expr: &Expr) -> &Expr {
    while let Expr::Nested(inner) = expr {
        expr = inner;
    }
    expr
}

/// The operands of `a AND b AND c`.
fn chain<'e>(mut expr: &'e Expr, operator: &Operator) -> Vec<&'e Expr> {
    let mut parts = Vec::new();
    while let Expr::BinaryOp { left, op, right } = expr
        && op == operator
    {
        parts.push(&**right);
        expr = left;
    }
    parts.push(expr);
    parts.reverse();
    parts
}

fn object(name: &str, value: Input) -> Input {
    Input::Object(vec![(name.to_owned(), value)])
}

/// A conjunction, as one filter where its parts are different comparisons of one field.
fn all(parts: Vec<Input>) -> Input {
    let (mut field, mut operators) = (None, Vec::new());
    let merges = parts.iter().all(|part| {
        let Input::Object(members) = part else { return false };
        let [(name, Input::Object(filter))] = &members[..] else { return false };
        let is_new = |(operator, _): &(String, Input)| {
            COMPARISONS.iter().any(|(each, _)| each == operator) && operators.iter().all(|(each, _)| each != operator)
        };
        let fits = *field.get_or_insert(name) == name && name != "not" && filter.iter().all(is_new);
        operators.extend(filter.iter().cloned());
        fits
    });
    match field.filter(|_| merges) {
        Some(field) => object(field, Input::Object(operators)),
        None => object("and", Input::List(parts)),
    }
}

fn length_of(expr: &Expr) -> Option<&Expr> {
    let (name, arguments) = call(expr)?;
    let is_length = ["length", "char_length", "character_length"].contains(&name.as_str()) && arguments.len() == 1;
    is_length.then(|| arguments[0])
}

fn text(expr: &Expr) -> Result<String> {
    if let Some(Constant::Text(text)) = constant(expr) { Ok(text) } else { Err(unsupported()) }
}

fn whole(expr: &Expr) -> Result<u32> {
    text(expr)?.parse().map_err(|_| unsupported())
}

/// The filter operator and operand equivalent to a `LIKE` pattern.
fn like(pattern: &str) -> (&'static str, String) {
    let (mut letters, mut plain, mut regex, mut wildcards) =
        (pattern.chars(), String::new(), String::new(), Vec::new());
    while let Some(letter) = letters.next() {
        if let '%' | '_' = letter {
            regex.push_str(if letter == '%' { ".*" } else { "." });
            wildcards.push((letter, plain.len()));
            continue;
        }
        let letter = if letter == '\\' { letters.next().unwrap_or(letter) } else { letter };
        plain.push(letter);
        regex.extend(r"\.+*?()|[]{}^$".contains(letter).then_some('\\').into_iter().chain([letter]));
    }
    match wildcards[..] {
        [('%', end)] if end == plain.len() => ("startsWith", plain),
        [('%', 0)] => ("endsWith", plain),
        [('%', 0), ('%', end)] if end == plain.len() => ("contains", plain),
        _ => ("regex", format!("(?s)^{regex}$")),
    }
}
