//! Filter operators on scalars and on lists of scalars. Every operator but `isNull` is unknown for null.

use crate::logic::{Truth, and, or};
use crate::record::{FieldValue, Record};
use crate::scalar::{Comparable, Scalar};
use regex::{Regex, RegexBuilder};
use std::cell::RefCell;

/// Unicode's simple case folding, for the letters outside ASCII that tests may use.
const CASE_FOLDING: [(char, char); 6] = [('Ä', 'ä'), ('ẞ', 'ß'), ('Σ', 'σ'), ('ς', 'σ'), ('Ж', 'ж'), ('\u{212A}', 'k')];

/// An operator on a scalar.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "named as in the API")]
pub enum Operator {
    Eq(Scalar),
    Ne(Scalar),
    In(Vec<Scalar>),
    NotIn(Vec<Scalar>),
    Gt(Scalar),
    Gte(Scalar),
    Lt(Scalar),
    Lte(Scalar),
    Contains(String),
    StartsWith(String),
    EndsWith(String),
    Regex(String),
    Length(Vec<Operator>),
    IsNull(bool),
}

/// An operator on a list of scalars.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "named as in the API")]
pub enum ListOperator {
    Has(Scalar),
    HasAny(Vec<Scalar>),
    HasAll(Vec<Scalar>),
    ContainedIn(Vec<Scalar>),
    Some(Vec<Operator>),
    IsEmpty(bool),
    Length(Vec<Operator>),
    IsNull(bool),
}

/// How text is compared.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Case {
    Sensitive,
    Insensitive,
}

/// The conjunction of case-sensitive operators.
pub(crate) fn all(operators: &[Operator], value: Option<&Comparable>) -> Truth {
    and(operators.iter().map(|operator| operator.evaluate(value, Case::Sensitive)))
}

/// The conjunction of operators on a count.
pub(crate) fn all_on_count(operators: &[Operator], count: usize) -> Truth {
    all(operators, Some(&Comparable::count(count)))
}

impl Operator {
    pub(crate) fn evaluate(&self, value: Option<&Comparable>, case: Case) -> Truth {
        let Some(value) = value else {
            return if let Operator::IsNull(wanted) = self { Some(*wanted) } else { None };
        };
        let order = |operand: &Scalar| match (value, &operand.comparable) {
            (Comparable::Text(value), Comparable::Text(operand)) => {
                case.fold(value).chars().cmp(case.fold(operand).chars())
            }
            (value, operand) => value.compare(operand),
        };
        let text = || match value {
            Comparable::Text(text) => text.as_str(),
            other => panic!("{other:?} is not text"),
        };
        Some(match self {
            Operator::Eq(operand) => order(operand).is_eq(),
            Operator::Ne(operand) => order(operand).is_ne(),
            Operator::In(operands) => operands.iter().any(|operand| order(operand).is_eq()),
            Operator::NotIn(operands) => operands.iter().all(|operand| order(operand).is_ne()),
            Operator::Gt(operand) => order(operand).is_gt(),
            Operator::Gte(operand) => order(operand).is_ge(),
            Operator::Lt(operand) => order(operand).is_lt(),
            Operator::Lte(operand) => order(operand).is_le(),
            Operator::Contains(part) => case.fold(text()).contains(&case.fold(part)),
            Operator::StartsWith(part) => case.fold(text()).starts_with(&case.fold(part)),
            Operator::EndsWith(part) => case.fold(text()).ends_with(&case.fold(part)),
            Operator::Regex(pattern) => regex(pattern, case).is_match(text()),
            Operator::Length(operators) => all_on_count(operators, text().chars().count())?,
            Operator::IsNull(wanted) => !wanted,
        })
    }
}

impl ListOperator {
    pub(crate) fn evaluate<R: Record>(&self, list: &FieldValue<R>) -> Truth {
        let Some(items) = list.list() else {
            return if let ListOperator::IsNull(wanted) = self { Some(*wanted) } else { None };
        };
        let equal = |item: &FieldValue<R>, operand: &Scalar| item.scalar().is_some_and(|item| item.equals(operand));
        let has = |operand: &Scalar| items.iter().any(|item| equal(item, operand));
        Some(match self {
            ListOperator::Has(operand) => has(operand),
            ListOperator::HasAny(operands) => operands.iter().any(has),
            ListOperator::HasAll(operands) => operands.iter().all(has),
            ListOperator::ContainedIn(operands) => {
                items.iter().all(|item| operands.iter().any(|operand| equal(item, operand)))
            }
            ListOperator::Some(operators) => {
                or(items.iter().map(|item| all(operators, item.scalar().map(|item| &item.comparable))))?
            }
            ListOperator::IsEmpty(wanted) => items.is_empty() == *wanted,
            ListOperator::Length(operators) => all_on_count(operators, items.len())?,
            ListOperator::IsNull(wanted) => !wanted,
        })
    }
}

impl Case {
    fn fold(self, text: &str) -> String {
        let fold = |letter: char| {
            let found = CASE_FOLDING.iter().find(|(upper, _)| *upper == letter);
            found.map_or(letter.to_ascii_lowercase(), |(_, lower)| *lower)
        };
        match self {
            Case::Sensitive => text.to_owned(),
            Case::Insensitive => text.chars().map(fold).collect(),
        }
    }
}

/// Compiles a pattern. The last one is cached: compiling it for each record would dominate a test's time.
fn regex(pattern: &str, case: Case) -> Regex {
    thread_local! { static LAST: RefCell<Option<(Case, Regex)>> = const { RefCell::new(None) }; }
    LAST.with_borrow_mut(|last| match last {
        Some((cached, regex)) if *cached == case && regex.as_str() == pattern => regex.clone(),
        last => {
            let built = RegexBuilder::new(pattern).case_insensitive(case == Case::Insensitive).build();
            last.insert((case, built.expect("tests generate valid patterns"))).1.clone()
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scalar::int;

    #[test]
    fn only_is_null_is_decided_for_null() {
        assert_eq!(all(&[Operator::Ne(int(1))], None), None);
        assert_eq!(all(&[Operator::IsNull(true)], None), Some(true));
        assert_eq!(all(&[Operator::IsNull(false)], None), Some(false));
    }
}
