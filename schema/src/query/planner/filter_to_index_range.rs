//! Turns a filter into index ranges: for each field, the values, interval or prefix that its conjuncts allow.
//! `candidate` matches these bounds to indexes, and `key_ranges` encodes them as keys.

use super::access_path::ElementBound;
use super::optimizer::SubqueryPlanner;
use super::text;
use crate::catalog::{ElementKind, IndexElement};
use crate::filter::{
    Condition, Filter, JSON_CONTAINER, JsonTest, ListTest, Operator, Predicate, Quantifier, RelationKind, Test,
    TextOperator,
};
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{FieldId, Value};

/// A condition that an index can serve.
#[derive(Clone)]
pub(super) struct IndexablePredicate {
    pub(super) path: Vec<FieldId>,
    /// The path inside a JSON field.
    pub(super) json: Vec<String>,
    pub(super) each: bool,
    pub(super) bound: ElementBound,
    /// What the bound is on: the value, or parts of its text.
    pub(super) kind: ElementKind,
    /// The conjunct that it comes from.
    pub(super) conjunct: usize,
    /// The bound is equivalent to the conjunct, which then needs no recheck.
    pub(super) whole: bool,
}

impl IndexablePredicate {
    /// Whether it bounds the values that an element of an index holds.
    pub(super) fn is_on(&self, element: &IndexElement) -> bool {
        self.kind.is_value() && self.path == element.path && self.json == element.json && self.each == element.each
    }
}

/// The conjuncts: all must hold.
pub(super) fn conjuncts(root: &Predicate) -> Vec<&Predicate> {
    match root {
        Predicate::All(parts) => parts.iter().flat_map(conjuncts).collect(),
        other => vec![other],
    }
}

pub(super) fn extract_indexable(
    planner: SubqueryPlanner<'_>,
    filter: &Filter,
    predicate: &Predicate,
    conjunct: usize,
    within: &[FieldId],
    indexable: &mut Vec<IndexablePredicate>,
) {
    let path = |field: FieldId| [within, &[field]].concat();
    match predicate {
        Predicate::Value { field, test } => {
            indexable.extend(text::of_patterns(test, &path(*field), conjunct));
            indexable.extend(super::place::of_regions(test, &path(*field), conjunct));
            if let Some((bound, whole)) = bound_of(test) {
                indexable.push(IndexablePredicate {
                    path: path(*field),
                    json: Vec::new(),
                    each: false,
                    bound,
                    kind: ElementKind::Value,
                    conjunct,
                    whole,
                });
            }
        }
        Predicate::Words { field, test } => indexable.extend(text::of_words(test, &path(*field), conjunct)),
        Predicate::List { field, test } => {
            let Some((bound, whole)) = bound_of_elements(test) else { return };
            indexable.push(IndexablePredicate {
                path: path(*field),
                json: Vec::new(),
                each: true,
                bound,
                kind: ElementKind::Value,
                conjunct,
                whole,
            });
        }
        // A whole JSON field cannot be indexed.
        Predicate::Json { field, path: json, test } if !json.is_empty() => {
            if let Some((bound, whole)) = bound_of_json(test) {
                indexable.push(IndexablePredicate {
                    path: path(*field),
                    json: json.clone(),
                    each: false,
                    bound,
                    kind: ElementKind::Value,
                    conjunct,
                    whole,
                });
            }
        }
        Predicate::Embedded { field, predicate } => {
            let before = indexable.len();
            extract_indexable(planner, filter, predicate, conjunct, &path(*field), indexable);
            if indexable.len() != before + 1 {
                indexable[before..].iter_mut().for_each(|term| term.whole = false);
            }
        }
        Predicate::Elements { field, quantifier: Quantifier::Some, predicate } => {
            let before = indexable.len();
            extract_indexable(planner, filter, predicate, conjunct, &path(*field), indexable);
            let alone = indexable.len() == before + 1;
            for term in &mut indexable[before..] {
                term.each = true;
                term.whole &= alone;
            }
        }
        Predicate::All(parts) => {
            let before = indexable.len();
            parts.iter().for_each(|part| extract_indexable(planner, filter, part, conjunct, within, indexable));
            if parts.len() > 1 {
                indexable[before..].iter_mut().for_each(|term| term.whole = false);
            }
        }
        Predicate::Related(number) => {
            let relation = &filter.relations[*number];
            let RelationKind::Reference { field, .. } = relation.kind else { return };
            let is_visible = |ids| !planner.may_dangle(relation.target, ids);
            let bound = match &relation.condition {
                Condition::Exists(false) if is_visible(None) => ElementBound::Values(vec![Value::Null]),
                Condition::Matches(inner) => match &inner.root {
                    Predicate::Id { ids, among: true } if is_visible(Some(ids)) => {
                        ElementBound::Values(ids.iter().map(|id| Value::Uuid(*id)).collect())
                    }
                    _ => ElementBound::Selected(Box::new(planner.plan(relation.target, inner))),
                },
                _ => return,
            };
            indexable.push(IndexablePredicate {
                path: path(field),
                json: Vec::new(),
                each: false,
                bound,
                kind: ElementKind::Value,
                conjunct,
                whole: true,
            });
        }
        _ => {}
    }
}

/// Moves the end of a range to another, if that lies further `inward`.
pub(super) fn narrow_end(end: &mut Option<(Value, bool)>, other: Option<&(Value, bool)>, inward: Direction) {
    let place = |(value, is_inclusive): &(Value, bool)| {
        let mut bytes = Vec::new();
        key::encode_value(value, inward, &mut bytes);
        (bytes, !is_inclusive)
    };
    if other.map(place) > end.as_ref().map(place) {
        *end = other.cloned();
    }
}

/// The bound that a test implies, and whether it is equivalent to the test.
fn bound_of(test: &Test) -> Option<(ElementBound, bool)> {
    if test.folded {
        return None;
    }
    let alone = test.operators.len() == 1;
    let (mut lower, mut upper, mut others) = (None, None, false);
    let mut rejects_null = false;
    for operator in &test.operators {
        match operator {
            Operator::Equal(value) => return Some((ElementBound::Values(vec![value.clone()]), alone)),
            Operator::In(values) => return Some((ElementBound::Values(values.clone()), alone)),
            Operator::IsNull(true) => return Some((ElementBound::Values(vec![Value::Null]), alone)),
            Operator::Text(TextOperator::StartsWith(prefix)) if alone && !prefix.is_empty() => {
                return Some((ElementBound::Prefix(prefix.clone()), true));
            }
            Operator::Greater(value) if lower.is_none() => lower = Some((value.clone(), false)),
            Operator::GreaterOrEqual(value) if lower.is_none() => lower = Some((value.clone(), true)),
            Operator::Less(value) if upper.is_none() => upper = Some((value.clone(), false)),
            Operator::LessOrEqual(value) if upper.is_none() => upper = Some((value.clone(), true)),
            Operator::IsNull(false) => rejects_null = true,
            _ => others = true,
        }
    }
    (lower.is_some() || upper.is_some() || rejects_null).then_some((ElementBound::Range { lower, upper }, !others))
}

/// As [`bound_of`], for one element of a list.
fn bound_of_elements(test: &ListTest) -> Option<(ElementBound, bool)> {
    match test {
        ListTest::HasAll(values) => Some((ElementBound::Values(vec![values.first()?.clone()]), values.len() == 1)),
        ListTest::HasAny(values) => Some((ElementBound::Values(values.clone()), true)),
        // An index does not tell a null element from a list without elements.
        ListTest::Some(test) if !test.operators.iter().any(|it| matches!(it, Operator::IsNull(true))) => bound_of(test),
        _ => None,
    }
}

/// As [`bound_of`], for a part of JSON: numbers are ordered among numbers and strings among strings.
fn bound_of_json(test: &JsonTest) -> Option<(ElementBound, bool)> {
    let container = || Value::Bytes(JSON_CONTAINER.to_vec());
    match test {
        JsonTest::IsNull(true) => Some((ElementBound::Values(vec![Value::Null]), true)),
        JsonTest::Equal(Value::Map(_) | Value::List(_)) => Some((ElementBound::Values(vec![container()]), false)),
        JsonTest::Equal(value) => Some((ElementBound::Values(vec![value.clone()]), true)),
        // A range of strings may reach into other types.
        JsonTest::Text(test) => bound_of(test).map(|(bound, _)| (bound, false)),
        JsonTest::Compare(Test { operators, .. }) => {
            let [operator] = operators.as_slice() else { return None };
            let (Operator::Less(value)
            | Operator::LessOrEqual(value)
            | Operator::Greater(value)
            | Operator::GreaterOrEqual(value)) = operator
            else {
                return None;
            };
            // The limits of the operand's type in the order of all JSON values.
            let (first, last) = match value {
                Value::Int(_) | Value::Float(_) | Value::Decimal(_) => {
                    ((Value::Bool(true), false), (Value::String(String::new()), false))
                }
                Value::String(_) => ((Value::String(String::new()), true), (container(), false)),
                _ => return None,
            };
            let (lower, upper) = match operator {
                Operator::Less(_) => (first, (value.clone(), false)),
                Operator::LessOrEqual(_) => (first, (value.clone(), true)),
                Operator::Greater(_) => ((value.clone(), false), last),
                _ => ((value.clone(), true), last),
            };
            Some((ElementBound::Range { lower: Some(lower), upper: Some(upper) }, true))
        }
        _ => None,
    }
}
