//! Presents rows and the filters of plans to `vivarium_oracle`, which evaluates them.

use super::tables::{Row, Tables};
use crate::workload::rows::filter::{self as plan, Datum, Filter, target};
use crate::workload::rows::table::{Kind, Table};
use std::sync::Arc;
use vivarium_oracle::filter::{Predicate, Quantifier, Where};
use vivarium_oracle::operator::{ListOperator, Operator};
use vivarium_oracle::scalar::{self, Scalar};
use vivarium_oracle::{FieldValue, Record};

/// A row as a record of the oracle. Its name stands in for the id, which the model does not know.
#[derive(Clone, Copy)]
pub(super) struct RowRef<'t> {
    tables: &'t Tables,
    table: Table,
    pub(super) name: &'t str,
    row: &'t Row,
}

impl Tables {
    /// Whether a row exists and matches a filter.
    pub(super) fn matches(&self, table: Table, name: &str, filter: &Filter) -> bool {
        self.record(table, name).is_some_and(|record| translate(table, filter).matches(record))
    }

    /// The rows that match a filter.
    pub(super) fn select(&self, table: Table, filter: Option<&Filter>) -> Vec<RowRef<'_>> {
        let filter = filter.map(|filter| translate(table, filter));
        let all = self.of(table).map(|(name, row)| RowRef { tables: self, table, name, row });
        all.filter(|record| filter.as_ref().is_none_or(|filter| filter.matches(*record))).collect()
    }

    /// The targets of a relation, ordered by name.
    pub(super) fn targets(&self, table: Table, name: &str, field: &str) -> Vec<RowRef<'_>> {
        let to = target(table, field);
        self.related(table, name, field).into_iter().filter_map(|name| self.record(to, name)).collect()
    }

    fn record<'t>(&'t self, table: Table, name: &'t str) -> Option<RowRef<'t>> {
        Some(RowRef { tables: self, table, name, row: self.row(table, name)? })
    }
}

impl Record for RowRef<'_> {
    fn id(&self) -> &str {
        self.name
    }

    fn id_sort_key(&self) -> Vec<u8> {
        self.name.into()
    }

    fn field(&self, field: &str) -> FieldValue<Self> {
        let value = |scalar| FieldValue::Scalar(Arc::new(scalar));
        let targets = || self.tables.targets(self.table, self.name, field);
        match (self.table.kind(field), self.row.field(field)) {
            _ if field == "name" => value(scalar::text(self.name)),
            (Kind::One(..), _) => targets().pop().map_or(FieldValue::Null, FieldValue::Object),
            (Kind::Many(..) | Kind::Links(_) | Kind::Linked(..), _) => FieldValue::ToMany(targets()),
            (_, Datum::Null) => FieldValue::Null,
            (_, Datum::Ints(numbers)) => {
                FieldValue::List(numbers.iter().copied().map(scalar::int).map(value).collect())
            }
            (kind, datum) => value(to_scalar(kind, datum)),
        }
    }
}

/// A plan's filter as the oracle's.
pub(super) fn translate(table: Table, filter: &Filter) -> Where {
    let each = |parts: &[Filter]| parts.iter().map(|part| translate(table, part)).collect();
    let to_many = |field: &String, quantifier| Predicate::ToMany { field: field.clone(), operators: vec![quantifier] };
    let predicate = match filter {
        Filter::Test { field, is } => {
            return Where { predicates: is.iter().map(|operator| on_field(table, field, operator)).collect() };
        }
        Filter::All(parts) => Predicate::And(each(parts)),
        Filter::Any(parts) => Predicate::Or(each(parts)),
        Filter::Not(part) => Predicate::Not(Box::new(translate(table, part))),
        Filter::Related { field, how, filter } => {
            let inner = translate(target(table, field), filter);
            match how {
                plan::Quantifier::One => Predicate::ToOne { field: field.clone(), inner },
                plan::Quantifier::Some => to_many(field, Quantifier::Some(inner)),
                plan::Quantifier::Every => to_many(field, Quantifier::Every(inner)),
                plan::Quantifier::None => to_many(field, Quantifier::None(inner)),
            }
        }
        Filter::Counted { field, is } => {
            to_many(field, Quantifier::Count(is.iter().map(|operator| to_operator(Kind::Int, operator)).collect()))
        }
    };
    Where { predicates: vec![predicate] }
}

fn on_field(table: Table, field: &str, operator: &plan::Operator) -> Predicate {
    let field = field.to_owned();
    match (table.kind(&field), operator) {
        (Kind::One(..), plan::Operator::IsNull(wanted)) => {
            Predicate::ToOne { field, inner: Where { predicates: vec![Predicate::IsNull(*wanted)] } }
        }
        (Kind::Ints, plan::Operator::IsNull(wanted)) => {
            Predicate::List { field, operators: vec![ListOperator::IsNull(*wanted)] }
        }
        (Kind::Ints, plan::Operator::Has(number)) => {
            Predicate::List { field, operators: vec![ListOperator::Has(scalar::int(*number))] }
        }
        (kind, _) => Predicate::Value { field, operators: vec![to_operator(kind, operator)], ignore_case: None },
    }
}

fn to_operator(kind: Kind, operator: &plan::Operator) -> Operator {
    let operand = |datum| to_scalar(kind, datum);
    match operator {
        plan::Operator::Eq(datum) => Operator::Eq(operand(datum)),
        plan::Operator::Ne(datum) => Operator::Ne(operand(datum)),
        plan::Operator::Lt(datum) => Operator::Lt(operand(datum)),
        plan::Operator::Lte(datum) => Operator::Lte(operand(datum)),
        plan::Operator::Gt(datum) => Operator::Gt(operand(datum)),
        plan::Operator::Gte(datum) => Operator::Gte(operand(datum)),
        plan::Operator::In(data) => Operator::In(data.iter().map(operand).collect()),
        plan::Operator::IsNull(wanted) => Operator::IsNull(*wanted),
        plan::Operator::Has(_) => unreachable!("{kind:?} is not a list"),
    }
}

fn to_scalar(kind: Kind, datum: &Datum) -> Scalar {
    match (kind, datum) {
        (Kind::BigInt, Datum::Int(number)) => scalar::big_int(*number),
        (Kind::Enum(declared), Datum::Text(name)) => scalar::enum_value(declared, name),
        (_, Datum::Int(number)) => scalar::int(*number),
        (_, Datum::Float(number)) => scalar::float(*number),
        (_, Datum::Text(text)) => scalar::text(text),
        (_, Datum::Null | Datum::Ints(_) | Datum::Names(_)) => unreachable!("{datum:?} is not a scalar"),
    }
}
