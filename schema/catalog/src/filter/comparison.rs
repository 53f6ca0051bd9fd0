//! Tests of one value: the operators of a scalar's or an enum's filter.

use super::case_fold::fold;
use super::predicate::{CONDITION_STEPS, Truth};
use crate::search::point::Point;
use crate::search::region::Region;
use crate::search::vector::Ball;
use std::borrow::Cow;
use std::cmp::Ordering;
use std::sync::Arc;
use vivarium_pattern::Pattern;
use vivarium_storage::meter;
use vivarium_storage::{Value, ValueRef};

/// All operators of one filter object. All must hold.
#[derive(Clone, Debug)]
pub struct Test {
    /// All of them must hold.
    pub operators: Vec<Operator>,
    /// `ignoreCase`: operands are folded already, the value is folded here.
    pub folded: bool,
}

/// One operator with its operand, which has the stored type of the field.
#[derive(Clone, Debug)]
pub enum Operator {
    /// `=`
    Equal(Value),
    /// `<>`
    NotEqual(Value),
    /// `IN`. Within a filter the list is sorted and has no duplicates.
    In(Vec<Value>),
    /// `NOT IN`, likewise sorted.
    NotIn(Vec<Value>),
    /// `<`
    Less(Value),
    /// `<=`
    LessOrEqual(Value),
    /// `>`
    Greater(Value),
    /// `>=`
    GreaterOrEqual(Value),
    /// `IS NULL`, or `IS NOT NULL`.
    IsNull(bool),
    /// A match on a string.
    Text(TextOperator),
    /// A point is in a region.
    Within(Region),
    /// A vector is within a distance of another.
    Near(Arc<Ball>),
}

/// An operator on a string of characters or, for the length, of bytes.
#[derive(Clone, Debug)]
pub enum TextOperator {
    /// Has this substring.
    Contains(String),
    /// Has this prefix.
    StartsWith(String),
    /// Has this suffix.
    EndsWith(String),
    /// Matches this regular expression.
    Matches(Pattern),
    /// Its number of Unicode code points, or of bytes, passes the test.
    Length(Test),
}

impl Test {
    /// Whether a value passes; unknown when it is null and compared with something.
    pub fn truth(&self, value: ValueRef<'_>) -> Truth {
        meter::charge(CONDITION_STEPS + value.size());
        let folded;
        let value = match value {
            ValueRef::String(text) if self.folded => {
                folded = fold(text);
                ValueRef::String(&folded)
            }
            other => other,
        };
        let mut all = Truth::True;
        for operator in &self.operators {
            all = all.and(operator.truth(&value));
            if all == Truth::False {
                break;
            }
        }
        all
    }

    /// A case-sensitive test with one operator.
    pub fn of(operator: Operator) -> Test {
        Test { operators: vec![operator], folded: false }
    }

    fn admits_length(&self, length: usize) -> bool {
        self.truth(ValueRef::Int(i64::try_from(length).unwrap_or(i64::MAX))) == Truth::True
    }
}

impl Operator {
    fn truth(&self, value: &ValueRef<'_>) -> Truth {
        if let Operator::IsNull(wanted) = self {
            return Truth::of(value.is_null() == *wanted);
        }
        if value.is_null() {
            return Truth::Unknown;
        }
        Truth::of(match self {
            Operator::Equal(operand) => operand.compare_ref(value) == Ordering::Equal,
            Operator::NotEqual(operand) => operand.compare_ref(value) != Ordering::Equal,
            Operator::In(operands) => contains(operands, value),
            Operator::NotIn(operands) => !contains(operands, value),
            Operator::Less(operand) => operand.compare_ref(value) == Ordering::Greater,
            Operator::LessOrEqual(operand) => operand.compare_ref(value) != Ordering::Less,
            Operator::Greater(operand) => operand.compare_ref(value) == Ordering::Less,
            Operator::GreaterOrEqual(operand) => operand.compare_ref(value) != Ordering::Greater,
            Operator::IsNull(_) => unreachable!("answered above"),
            Operator::Within(region) => Point::of(*value).is_some_and(|point| region.contains(point)),
            Operator::Near(ball) => matches!(value, ValueRef::Bytes(vector) if ball.contains(vector)),
            Operator::Text(operator) => match (operator, value) {
                (_, ValueRef::String(text)) => operator.holds(text),
                (TextOperator::Length(test), ValueRef::Bytes(bytes)) => test.admits_length(bytes.len()),
                _ => false,
            },
        })
    }
}

impl TextOperator {
    fn holds(&self, text: &str) -> bool {
        match self {
            TextOperator::Contains(part) => text.contains(part.as_str()),
            TextOperator::StartsWith(part) => text.starts_with(part.as_str()),
            TextOperator::EndsWith(part) => text.ends_with(part.as_str()),
            TextOperator::Matches(regex) => regex.is_match_charging(text, &mut meter::charge),
            TextOperator::Length(test) => test.admits_length(text.chars().count()),
        }
    }
}

/// Whether a sorted list has the value.
pub(super) fn contains(sorted: &[Value], value: &ValueRef<'_>) -> bool {
    sorted.binary_search_by(|operand| operand.compare_ref(value)).is_ok()
}

/// Sorts and deduplicates a list for [`Operator::In`].
pub(super) fn sorted(mut values: Vec<Value>) -> Vec<Value> {
    values.sort_by(Value::compare);
    values.dedup_by(|one, other| Value::compare(one, other) == Ordering::Equal);
    values
}

/// An operand, case-folded if requested.
pub(super) fn folded(value: Value, fold_it: bool) -> Value {
    match value {
        Value::String(text) if fold_it => Value::String(fold(&text)),
        other => other,
    }
}

/// A search string, case-folded if requested.
pub(super) fn folded_text(text: &str, fold_it: bool) -> Cow<'_, str> {
    if fold_it { Cow::Owned(fold(text)) } else { Cow::Borrowed(text) }
}
