//! `CHECK` as `@check`: a filter where it compares columns with constants, and formulas for the rest.

mod translator;

use super::column_type::is_unsigned;
use super::default::DEPTH_MAX;
use super::schema::{CheckEntry, ReferenceEntry, Schema, texts};
use crate::tables::condition::COMPARISONS;
use crate::tables::deparse::{parse_expression, source_of};
use crate::tables::names;
use sqlparser::ast::{BinaryOperator, DataType, Expr, Ident, InTarget, Value, ValueWithSpan};
use translator::Translator;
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

    /// Adds `CHECK (column >= 0)` if the type is `unsigned`. A foreign key takes only the values of its target.
    pub(super) fn add_sign_check(&mut self, table: &str, column: &str, data_type: &DataType) -> Result<()> {
        if !is_unsigned(data_type) || self.tables[table].foreign_key(column).is_some() {
            return Ok(());
        }

        let left = Box::new(Expr::Identifier(Ident::with_quote('"', column)));
        let right = Box::new(Expr::value(Value::Number("0".to_owned(), false)));
        self.note_refusable(table);
        self.add_new_check(table, &Expr::BinaryOp { left, op: BinaryOperator::GtEq, right }, None)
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
        let condition = source_of(&expr);
        directive.set("condition", (!is_plain || tests_keys).then(|| Input::String(condition.clone())));
        let mut check = CheckEntry { name, columns, field, filter, condition, twins: 0 };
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
                self.redeclared_filters.push(check.filter);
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
            Expr::In { expr, target: InTarget::List(list), .. } => (expr, list.iter().collect()),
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

fn object(name: &str, value: Input) -> Input {
    Input::Object(vec![(name.to_owned(), value)])
}
