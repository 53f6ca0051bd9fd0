//! `CHECK` as `@check`: a filter where it compares columns with constants, and formulas for the rest.

use super::default::{Constant, DEPTH_MAX, call, constant};
use super::schema::{CheckEntry, ReferenceEntry, Schema, Slot, texts};
use crate::tables::condition::{COMPARISONS, length_pattern};
use crate::tables::deparse::parse_expression;
use crate::tables::names;
use sqlparser::ast::{BinaryOperator as Operator, Expr, UnaryOperator, Value, ValueWithSpan};
use std::cmp::Ordering;
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, SqlState, Type, identifier};

impl Schema {
    /// A check of a foreign key's values begins a step if this one has edited the target: its backfill reads stored keys.
    pub(super) fn add_new_check(&mut self, table: &str, expr: &Expr, given: Option<String>) -> Result<()> {
        let earlier = self.steps.last().unwrap_or(&self.first_text);
        let has_edited_target = |key: &&ReferenceEntry| {
            let target = self.definition(&self.tables[&key.target].type_name);
            self.may_exist(table) && target.is_some_and(|item| !earlier.contains(&item.to_string()))
        };
        let edited = Vec::from_iter(self.tables[table].references().filter(has_edited_target).cloned());
        if !edited.is_empty() {
            let mut trial = self.clone();
            trial.add_check(table, expr, given.clone())?;
            if edited.iter().any(|key| trial.is_checked(table, key)) {
                self.end_step()?;
                self.note_refusable(table);
            }
        }
        self.add_check(table, expr, given)
    }

    fn add_check(&mut self, table: &str, expr: &Expr, given: Option<String>) -> Result<()> {
        let expr = self.own_expression(table, expr)?;
        let shown = self.deparse(table, &expr);
        let read = shown.iter().flat_map(|shown| &shown.columns);
        let columns = Vec::from_iter(read.map(|at| self.tables[table].columns[*at].sql.name.clone()));
        let only = if columns.len() == 1 { &columns[..] } else { &[] };
        let name = given.unwrap_or_else(|| self.constraint_name(table, only, "check"));
        self.refuse_constraint(table, &name)?;
        if shown.as_ref().is_some_and(|shown| !matches!(shown.ty(), Type::Bool | Type::Unknown)) {
            return Err(Error::new(SqlState::DATATYPE_MISMATCH, "argument of CHECK must be type boolean"));
        }
        let is_derived = name == names::check(table, &Vec::from_iter(columns.iter().map(String::as_str)));
        let is_plain = self.is_plain_test(table, &expr);

        let mut translator = Translator { schema: self, table, name: &name, fields: Vec::new(), limits_length: false };
        let predicate = translator.predicate(&expr, DEPTH_MAX)?;
        let Translator { fields, limits_length, .. } = translator;
        let own = without_keys(&predicate, &fields);
        let tests_keys = own.as_ref() != Some(&predicate);
        own.map_or(Ok(()), |own| self.probe_check(table, &fields, own))?;
        shown.ok_or_else(unsupported)?;
        let is_column = |field: &String| self.tables[table].columns.iter().any(|slot| slot.path == [field.as_str()]);
        let has_formula = !fields.iter().all(is_column);
        let (field, filter) = match &predicate {
            Input::Object(members) if members.len() == 1 && is_column(&members[0].0) && !tests_keys => {
                (Some(members[0].0.clone()), members[0].1.clone())
            }
            _ => (None, predicate),
        };
        let mut directive = Directive::new("check").with("expr", filter.clone());
        // Without a message, a length limit would be read back as the type `varchar`.
        let has_message = !is_derived || limits_length || has_formula;
        directive.set("message", has_message.then(|| Input::String(names::check_message(&name))));
        directive.set("condition", (!is_plain || tests_keys).then(|| Input::String(expr.to_string())));
        let mut check = CheckEntry { name, columns, field, filter, condition: expr.to_string(), twins: 0 };
        let directives = self.check_directives(table, &check);
        check.twins = directives.iter().filter(|each| check.has_filter(each)).count();
        directives.push(directive);
        self.entry(table).checks.push(check);
        Ok(())
    }

    /// Fails unless the SDL takes a filter over these fields.
    fn probe_check(&self, table: &str, fields: &[String], filter: Input) -> Result<()> {
        let probed = self.probe(table, fields, |it| it.directives.push(Directive::new("check").with("expr", filter)));
        probed.map_err(|detail| unsupported().with_detail(detail))
    }

    /// Drops a check that is known to exist.
    pub(super) fn drop_check(&mut self, table: &str, name: &str) {
        let checks = &mut self.entry(table).checks;
        let check = checks.remove(checks.iter().position(|check| check.name == name).expect("the check was looked up"));
        let is_later =
            |it: &&mut CheckEntry| (&it.field, &it.filter) == (&check.field, &check.filter) && it.twins > check.twins;
        checks.iter_mut().filter(is_later).for_each(|later| later.twins -= 1);
        let directives = self.check_directives(table, &check);
        let removed = directives.remove(check.position(directives));
        if check.field.is_none() && removed.argument("condition").is_some() {
            self.remove_formulas(table, &tested_fields(&check.filter));
        }
    }

    /// Drops the checks that read one of these columns and that SQL can declare again, and returns their names and
    /// conditions. Their directives fit the columns' fields, which are about to change.
    pub(super) fn take_checks(&mut self, table: &str, columns: &[String]) -> Vec<(String, Expr)> {
        let checks = self.declarable_checks(table, columns);
        checks.iter().for_each(|(name, _)| self.drop_check(table, name));
        checks
    }

    /// The checks that [`Schema::take_checks`] would drop. One with a message of its own was written in the SDL.
    pub(super) fn declarable_checks(&mut self, table: &str, columns: &[String]) -> Vec<(String, Expr)> {
        let mut found = Vec::new();
        for check in self.tables[table].checks.clone() {
            if !check.columns.iter().any(|it| columns.contains(it)) {
                continue;
            }
            let directives = self.check_directives(table, &check);
            let directive = &directives[check.position(directives)];
            let has_message = texts(directive.argument("message")).iter().any(|it| names::check_name(it).is_none());
            if let Some(expr) = self.condition_of(table, &check).filter(|_| !has_message) {
                found.push((check.name, expr));
            }
        }
        found
    }

    /// Declares again what [`Schema::take_checks`] returned.
    pub(super) fn restore_checks(&mut self, table: &str, checks: Vec<(String, Expr)>) -> Result<()> {
        checks.into_iter().try_for_each(|(name, expr)| self.add_check(table, &expr, Some(name)))
    }

    /// As it was written, where the directive has that.
    pub(super) fn condition_of(&mut self, table: &str, check: &CheckEntry) -> Option<Expr> {
        let directives = self.check_directives(table, check);
        let written = texts(directives[check.position(directives)].argument("condition")).pop();
        parse_expression(written.as_ref().unwrap_or(&check.condition))
    }

    /// Changes the text that is shown for a check that is known to exist, and not what it tests.
    pub(super) fn set_condition(&mut self, table: &str, name: &str, condition: String) {
        let directive = self.change_check(table, name, |check| check.condition.clone_from(&condition));
        directive.set("condition", Some(Input::String(condition)));
    }

    /// Renames a check that is known to exist.
    pub(super) fn name_check(&mut self, table: &str, old: &str, new: &str) {
        let directive = self.change_check(table, old, |check| new.clone_into(&mut check.name));
        let is_in_message = texts(directive.argument("message")) == [names::check_message(old)];
        if is_in_message {
            directive.set("message", Some(Input::String(names::check_message(new))));
        }
        directive.set("sql", (!is_in_message).then(|| Input::String(new.to_owned())));
    }

    /// Changes the entry of a check, and returns its directive.
    fn change_check(&mut self, table: &str, name: &str, change: impl FnOnce(&mut CheckEntry)) -> &mut Directive {
        let check = self.entry(table).checks.iter_mut().find(|it| it.name == name).expect("the check was looked up");
        change(check);
        let check = check.clone();
        let directives = self.check_directives(table, &check);
        let at = check.position(directives);
        &mut directives[at]
    }

    fn check_directives(&mut self, table: &str, check: &CheckEntry) -> &mut Vec<Directive> {
        match &check.field {
            Some(field) => &mut self.member(table, field).directives,
            None => &mut self.item(table).directives,
        }
    }

    /// Whether a condition is printed from its filter as it was written: one column against literals.
    fn is_plain_test(&self, table: &str, expr: &Expr) -> bool {
        let (column, operands) = match expr {
            Expr::BinaryOp { left, op, right } if COMPARISONS.iter().any(|(_, each)| *each == op.to_string()) => {
                (left, vec![&**right])
            }
            Expr::Between { expr, negated: false, low, high } => (expr, vec![&**low, &**high]),
            Expr::InList { expr, list, .. } => (expr, list.iter().collect()),
            _ => return false,
        };
        let Expr::Identifier(column) = &**column else { return false };
        let is_number = self.column(table, &identifier(column)).is_ok_and(|slot| slot.sql.ty.category() == 'N');
        operands.into_iter().all(|operand| match operand {
            Expr::Value(ValueWithSpan { value: Value::Number(digits, _), .. }) => digits.parse::<i16>().is_ok(),
            Expr::Value(ValueWithSpan { value: Value::SingleQuotedString(_), .. }) => !is_number,
            _ => false,
        })
    }
}

impl CheckEntry {
    fn has_filter(&self, directive: &Directive) -> bool {
        directive.name == "check" && directive.argument("expr") == Some(&self.filter)
    }

    fn position(&self, directives: &[Directive]) -> usize {
        let same = directives.iter().enumerate().filter(|(_, each)| self.has_filter(each));
        same.take(self.twins + 1).last().expect("names are in sync with the SDL").0
    }
}

/// The fields that a filter of a type tests.
fn tested_fields(filter: &Input) -> Vec<String> {
    match filter {
        Input::List(parts) => parts.iter().flat_map(tested_fields).collect(),
        Input::Object(members) => {
            let fields = |(name, part): &(String, Input)| match name.as_str() {
                "and" | "or" | "not" => tested_fields(part),
                _ => vec![name.clone()],
            };
            members.iter().flat_map(fields).collect()
        }
        _ => Vec::new(),
    }
}

/// The part of a filter that tests these fields, and not the keys of references. `None` if there is none.
fn without_keys(filter: &Input, fields: &[String]) -> Option<Input> {
    match filter {
        Input::List(parts) => {
            let kept = Vec::from_iter(parts.iter().filter_map(|part| without_keys(part, fields)));
            (!kept.is_empty()).then_some(Input::List(kept))
        }
        Input::Object(members) => match members.first()? {
            (name, part) if matches!(name.as_str(), "and" | "or" | "not") => {
                Some(object(name, without_keys(part, fields)?))
            }
            (name, _) => fields.contains(name).then(|| filter.clone()),
        },
        _ => None,
    }
}

struct Translator<'a> {
    schema: &'a mut Schema,
    table: &'a str,
    /// The name of the check.
    name: &'a str,
    /// The fields that the filter has tested so far, without references.
    fields: Vec<String>,
    limits_length: bool,
}

impl Translator<'_> {
    fn predicate(&mut self, expr: &Expr, depth: usize) -> Result<Input> {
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
            test if self.schema.compares_date_with_time(self.table, test) => Err(unsupported()),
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
            Expr::InList { expr, list, negated } => {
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
            "~" => self.matches(left, ("regex", text(right)?), case)?,
            "~~" => self.matches(left, like(&text(right)?), case)?,
            _ => return Err(unsupported()),
        };
        Ok(if symbol.starts_with('!') { object("not", matches) } else { matches })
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
