//! Filters, evaluated as they are written, on one record at a time.
//!
//! Logic is three-valued, except that a predicate on a relation is never unknown.

use crate::json::{JsonOperator, at_path};
use crate::logic::{Truth, and, not, or};
use crate::operator::{self, Case, ListOperator, Operator};
use crate::record::{FieldValue, Record};
use crate::scalar::Comparable;
use serde_json::Value as Json;

/// A Where input.
#[derive(Clone, Debug)]
pub struct Where {
    /// All have to be true.
    pub predicates: Vec<Predicate>,
}

/// One field of a Where input.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "named as in the API")]
pub enum Predicate {
    And(Vec<Where>),
    Or(Vec<Where>),
    Not(Box<Where>),
    /// Of an embedded value or a to-one relation.
    IsNull(bool),
    Id(Vec<Operator>),
    Value {
        field: String,
        operators: Vec<Operator>,
        ignore_case: Option<bool>,
    },
    List {
        field: String,
        operators: Vec<ListOperator>,
    },
    Json {
        field: String,
        path: Vec<String>,
        operators: Vec<JsonOperator>,
    },
    Embedded {
        field: String,
        inner: Where,
    },
    ToOne {
        field: String,
        inner: Where,
    },
    /// A to-many relation, or a list of embedded values.
    ToMany {
        field: String,
        operators: Vec<Quantifier>,
    },
}

/// An operator on a to-many relation or a list of embedded values.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "named as in the API")]
pub enum Quantifier {
    Some(Where),
    Every(Where),
    None(Where),
    Count(Vec<Operator>),
    /// Of lists only: a to-many relation is never null.
    IsNull(bool),
}

impl Where {
    /// Whether the filter is true of a record, rather than false or unknown.
    pub fn matches(&self, record: impl Record) -> bool {
        self.evaluate(Some(record)) == Some(true)
    }

    /// `object` is `None` for an embedded value that is null.
    fn evaluate<R: Record>(&self, object: Option<R>) -> Truth {
        and(self.predicates.iter().map(|predicate| predicate.evaluate(object)))
    }

    /// A missing target satisfies nothing but `isNull: true`.
    fn matches_target<R: Record>(&self, target: Option<R>) -> bool {
        match target {
            Some(target) => self.matches(target),
            None => self.predicates.iter().all(|predicate| matches!(predicate, Predicate::IsNull(true))),
        }
    }
}

impl Predicate {
    fn evaluate<R: Record>(&self, object: Option<R>) -> Truth {
        let read = |name: &str| object.map_or(FieldValue::Null, |object| object.field(name));
        match self {
            Predicate::And(parts) => and(parts.iter().map(|part| part.evaluate(object))),
            Predicate::Or(parts) => or(parts.iter().map(|part| part.evaluate(object))),
            Predicate::Not(part) => not(part.evaluate(object)),
            Predicate::IsNull(wanted) => Some(object.is_none() == *wanted),
            Predicate::Id(operators) => operator::all(operators, Some(&Comparable::Text(object?.id().to_owned()))),
            Predicate::Value { field, operators, ignore_case } => {
                let case = if *ignore_case == Some(true) { Case::Insensitive } else { Case::Sensitive };
                let value = read(field);
                let value = value.scalar().map(|scalar| &scalar.comparable);
                and(operators.iter().map(|operator| operator.evaluate(value, case)))
            }
            Predicate::List { field, operators } => {
                and(operators.iter().map(|operator| operator.evaluate(&read(field))))
            }
            Predicate::Json { field, path, operators } => {
                let value = read(field);
                let found = value.scalar().map_or(&Json::Null, |scalar| at_path(&scalar.json, path));
                and(operators.iter().map(|operator| operator.evaluate(found)))
            }
            Predicate::Embedded { field, inner } => inner.evaluate(read(field).object()),
            Predicate::ToOne { field, inner } => Some(inner.matches_target(read(field).object())),
            Predicate::ToMany { field, operators } => match read(field) {
                FieldValue::ToMany(targets) => Some(operators.iter().all(|operator| operator.on_relation(&targets))),
                list => and(operators.iter().map(|operator| operator.on_list(&list))),
            },
        }
    }
}

impl Quantifier {
    /// The filter that it applies to each element, if it has one.
    pub fn filter(&self) -> Option<&Where> {
        match self {
            Quantifier::Some(filter) | Quantifier::Every(filter) | Quantifier::None(filter) => Some(filter),
            Quantifier::Count(_) | Quantifier::IsNull(_) => None,
        }
    }

    pub(crate) fn on_relation<R: Record>(&self, targets: &[R]) -> bool {
        match self {
            Quantifier::Some(filter) => targets.iter().any(|target| filter.matches(*target)),
            Quantifier::Every(filter) => targets.iter().all(|target| filter.matches(*target)),
            Quantifier::None(filter) => !targets.iter().any(|target| filter.matches(*target)),
            Quantifier::Count(operators) => operator::all_on_count(operators, targets.len()) == Some(true),
            Quantifier::IsNull(_) => panic!("a to-many relation is never null"),
        }
    }

    fn on_list<R: Record>(&self, list: &FieldValue<R>) -> Truth {
        let truths = |filter: &Where| -> Option<Vec<Truth>> {
            Some(list.list()?.iter().map(|item| filter.evaluate(item.object())).collect())
        };
        match self {
            Quantifier::Some(filter) => or(truths(filter)?),
            Quantifier::Every(filter) => and(truths(filter)?),
            Quantifier::None(filter) => not(or(truths(filter)?)),
            Quantifier::Count(operators) => operator::all_on_count(operators, list.list()?.len()),
            Quantifier::IsNull(wanted) => Some(list.is_null() == *wanted),
        }
    }
}
