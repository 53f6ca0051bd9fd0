//! Translates the condition of a `CHECK` into a filter.

use super::{object, unnested, unsupported};
use crate::ddl::default::{Constant, call, constant};
use crate::ddl::schema::{ReferenceEntry, Schema, Slot};
use crate::tables::condition::{COMPARISONS, length_pattern};
use sqlparser::ast::{BinaryOperator as Operator, Expr, InTarget, UnaryOperator};
use std::cmp::Ordering;
use vivarium_schema::Input;
use vivarium_sql_engine::{Error, Result, SqlState, Type, identifier, translate_pattern};

pub(super) struct Translator<'a> {
    pub(super) schema: &'a mut Schema,
    pub(super) table: &'a str,
    /// The name of the check.
    pub(super) name: &'a str,
    /// The fields that the filter has tested so far, without references.
    pub(super) fields: Vec<String>,
    pub(super) limits_length: bool,
}

impl Translator<'_> {
    pub(super) fn predicate(&mut self, expr: &Expr, depth: usize) -> Result<Input> {
        let depth = depth
            .checked_sub(1)
            .ok_or_else(|| Error::new(SqlState::STATEMENT_TOO_COMPLEX, "the check nests too deep"))?;
        match unnested(expr) {
            Expr::BinaryOp { op: op @ (Operator::And | Operator::Or), .. } => {
                let parts = chain(unnested(expr), op).into_iter().map(|part| self.predicate(part, depth));
                let parts = parts.collect::<Result<_>>()?;
                Ok(if *op == Operator::And { all(parts) } else { object("or", Input::List(parts)) })
            }
            Expr::UnaryOp { op: UnaryOperator::Not, expr } => Ok(object("not", self.predicate(expr, depth)?)),
            test if self.schema.compares_date_with_time(self.table, test) => {
                Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, "a check cannot compare a date with a time of day")
                    .with_hint("Compare it with a date."))
            }
            test => match self.filter(test) {
                Err(error) if error.code == SqlState::FEATURE_NOT_SUPPORTED => self.formula(test),
                filter => filter,
            },
        }
    }

    /// A test of a hidden field that computes the condition.
    fn formula(&mut self, expr: &Expr) -> Result<Input> {
        let formula = self.schema.formula(self.table, expr);
        let field = formula.and_then(|formula| self.schema.add_formula(self.table, self.name, Type::Bool, formula));
        let field = field.map_err(|error| Error { message: unsupported().message, ..error })?;
        self.fields.push(field.clone());
        Ok(object(&field, object("eq", Input::Bool(true))))
    }

    /// A test of one column against constants.
    fn filter(&mut self, expr: &Expr) -> Result<Input> {
        let negated = |predicate: Input, negated: bool| if negated { object("not", predicate) } else { predicate };
        match expr {
            Expr::IsNull(column) => self.test(column, "isNull", Input::Bool(true)),
            Expr::IsNotNull(column) => self.test(column, "isNull", Input::Bool(false)),
            column @ Expr::Identifier(_) => self.test(column, "eq", Input::Bool(true)),
            Expr::In { expr, target: InTarget::List(list), negated, global: false } => {
                let items = list.iter().map(constant).collect::<Option<_>>().map(Constant::List);
                self.among(expr, if *negated { "notIn" } else { "in" }, items)
            }
            Expr::AnyOp { left, compare_op: Operator::Eq, right, .. } => self.among(left, "in", constant(right)),
            Expr::AllOp { left, compare_op: Operator::NotEq, right } => self.among(left, "notIn", constant(right)),
            Expr::Between { expr, negated: not, low, high } => {
                let between = match self.length_of(expr) {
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
            let Some(column) = self.length_of(column) else { return self.compare(column, COMPARISONS[at].0, operand) };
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
            "~" => self.matches(left, ("regex", self.regex(text(right)?)?), case)?,
            "~~" => self.matches(left, like(&text(right)?), case)?,
            _ => return Err(unsupported()),
        };
        Ok(if symbol.starts_with('!') { object("not", matches) } else { matches })
    }

    /// The operand of `regex` for a pattern of `~`. The catalogs show a `regex` of the SDL as such a pattern too, and it
    /// must keep its meaning when DDL declares its check again, or loads it from a dump.
    fn regex(&self, pattern: String) -> Result<String> {
        let is_of_sdl = self.schema.redeclared_filters.iter().any(|filter| has_regex(filter, &pattern))
            || [r"\p", r"\P", r"\b", r"\z"].iter().any(|escape| pattern.contains(escape));
        if is_of_sdl { Ok(pattern) } else { translate_pattern(&pattern) }
    }

    fn compare(&mut self, column: &Expr, operator: &str, written: &Expr) -> Result<Input> {
        let operand = constant(written).filter(|operand| *operand != Constant::Null).ok_or_else(unsupported)?;
        let column = self.schema.without_text_cast(self.table, column, operator, &operand).ok_or_else(unsupported)?;
        let slot = self.column(column)?;
        // A filter on an integer takes no fraction.
        let is_fraction = matches!(&operand, Constant::Text(text) if text.contains('.') && text.parse::<f64>().is_ok());
        if is_fraction && slot.sql.ty.is_integer() {
            return Err(unsupported());
        }
        // A filter would compare the texts of addresses.
        if slot.sql.ty.element().unwrap_or(slot.sql.ty) == Type::Inet && !matches!(operator, "eq" | "ne") {
            return Err(unsupported());
        }
        let is_real = slot.sql.ty == Type::Float4
            && self
                .schema
                .deparse(self.table, written)
                .is_some_and(|it| it.ty().category() == 'N' && it.ty() != Type::Float4);
        let operator = if is_real { for_nearest_real(operator, &operand)? } else { operator };
        let operand = self.schema.operand(self.table, (&slot.path[0], slot.sql.ty), &operand)?;
        self.test(column, operator, operand)
    }

    fn among(&mut self, column: &Expr, operator: &str, items: Option<Constant>) -> Result<Input> {
        let items = items.ok_or_else(unsupported)?;
        let column = self.schema.without_text_cast(self.table, column, operator, &items).ok_or_else(unsupported)?;
        let slot = self.column(column)?;
        let ty = slot.sql.ty.array().ok_or_else(unsupported)?;
        let items = self.schema.operand(self.table, (&slot.path[0], ty), &items)?;
        self.test(column, operator, items)
    }

    fn length(&mut self, column: &Expr, least: u32, most: Option<u32>) -> Result<Input> {
        self.limits_length = true;
        if !self.is_bytea(column) {
            return self.matches(column, ("regex", length_pattern(least, most)), Case::Exact);
        }
        let bounds = [("gte", least)].into_iter().chain(most.map(|most| ("lte", most)));
        let bounds = bounds.map(|(operator, bound)| (operator.to_owned(), Input::Int(bound.into())));
        self.test(column, "length", Input::Object(bounds.collect()))
    }

    /// The argument of a function that returns what the operator `length` compares.
    fn length_of<'e>(&self, expr: &'e Expr) -> Option<&'e Expr> {
        let (name, arguments) = call(expr)?;
        let [argument] = arguments[..] else { return None };
        let names: &[&str] = match self.is_bytea(argument) {
            true => &["length", "octet_length"],
            false => &["length", "char_length", "character_length"],
        };
        names.contains(&name.as_str()).then_some(argument)
    }

    fn is_bytea(&self, expr: &Expr) -> bool {
        let Expr::Identifier(name) = unnested(expr) else { return false };
        self.schema.column(self.table, &identifier(name)).is_ok_and(|slot| slot.sql.ty == Type::Bytea)
    }

    fn matches(&mut self, column: &Expr, (operator, pattern): (&str, String), case: Case) -> Result<Input> {
        let slot = self.column(column)?;
        if slot.sql.ty.category() != 'S' {
            return Err(Error::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("column \"{}\" is not of a text type", slot.sql.name),
            ));
        }
        // A filter would not read the label.
        if self.schema.enum_of_key(self.table, &slot.sql.name).is_some() {
            return Err(unsupported());
        }
        let mut filter = vec![(operator.to_owned(), Input::String(pattern))];
        filter.extend((case == Case::Ignored).then(|| ("ignoreCase".to_owned(), Input::Bool(true))));
        self.on(&slot, Input::Object(filter))
    }

    fn test(&mut self, column: &Expr, operator: &str, operand: Input) -> Result<Input> {
        let slot = self.column(column)?;
        // A formula tests a reference for null, and older releases understand that.
        if operator == "isNull" && slot.path.len() > 1 {
            return Err(unsupported());
        }
        self.on(&slot, object(operator, operand))
    }

    /// Applies the filter of a value to a column. That of a foreign key is a field of the target.
    fn on(&self, slot: &Slot, filter: Input) -> Result<Input> {
        let Some(key) = self.schema.tables[self.table].foreign_key(&slot.sql.name) else {
            return Ok(object(&slot.path[0], filter));
        };
        let filter = object(&slot.path[1], filter);
        self.schema.probe_check(&key.target, &slot.path[1..], filter.clone())?;
        Ok(object(&slot.path[0], filter))
    }

    /// The field of the target that a column of a foreign key shows, if that stores the very value.
    fn shown_field(&self, key: &ReferenceEntry, slot: &Slot) -> Result<String> {
        let (target, column) = (&key.target, key.target_column(&slot.sql.name));
        let is_padded = |slot: &Slot| slot.sql.ty == Type::Bpchar;
        let members = self.schema.members(target, &key.target_columns);
        let is_stored = members.iter().all(|it| it.directive("computed").or(it.directive("encrypted")).is_none())
            && key.target_columns.iter().all(|each| self.schema.tables[target].foreign_key(each).is_none());
        if !is_stored
            || self.schema.enum_of_key(target, column).is_some()
            || is_padded(slot) != is_padded(self.schema.column(target, column)?)
        {
            return Err(unsupported());
        }
        self.schema.own_field(target, column)
    }

    /// The column that an expression refers to, ignoring the casts that `pg_dump` adds and that affect no comparison.
    /// The path of a foreign key's column goes on to the field of the target.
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
        if !cast.is_none_or(widens) {
            return Err(unsupported());
        }
        if let Some(key) = self.schema.tables[self.table].foreign_key(&name) {
            return Ok(Slot { path: vec![slot.path[0].clone(), self.shown_field(key, slot)?], ..slot.clone() });
        }
        self.fields.push(slot.path[0].clone());
        Ok(slot.clone())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    Exact,
    Ignored,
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

/// SQL compares a `real` with a number exactly. This operator has the same result for the `real` nearest to the number.
fn for_nearest_real<'o>(operator: &'o str, number: &Constant) -> Result<&'o str> {
    let Constant::Text(digits) = number else { return Err(unsupported()) };
    let (Ok(nearest), Ok(exact)) = (digits.parse::<f32>(), digits.parse::<f64>()) else { return Err(unsupported()) };
    Ok(match (f64::from(nearest).total_cmp(&exact), operator) {
        (Ordering::Equal, _) => operator,
        (Ordering::Greater, "gt" | "gte") => "gte",
        (Ordering::Greater, "lt" | "lte") => "lt",
        (Ordering::Less, "gt" | "gte") => "gt",
        (Ordering::Less, "lt" | "lte") => "lte",
        _ => return Err(unsupported()),
    })
}

fn text(expr: &Expr) -> Result<String> {
    if let Some(Constant::Text(text)) = constant(expr) { Ok(text) } else { Err(unsupported()) }
}

fn whole(expr: &Expr) -> Result<u32> {
    text(expr)?.parse().map_err(|_| unsupported())
}

fn has_regex(filter: &Input, pattern: &str) -> bool {
    match filter {
        Input::List(parts) => parts.iter().any(|part| has_regex(part, pattern)),
        Input::Object(members) => members.iter().any(|(name, operand)| match operand {
            Input::String(text) => name == "regex" && text == pattern,
            _ => has_regex(operand, pattern),
        }),
        _ => false,
    }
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
