//! The value of a derived field for one record, and what stands in for it when it overflows.
//!
//! A response shows only values that fit their type. Conditions and orders use the fallback.

use super::fold::Summary;
use super::{Derived, Record};
use crate::catalog::{Expression, Related};
use crate::compute;
use crate::filter::Derivation;
use std::sync::Arc;
use vivarium_storage::{Value, ValueRef};

/// The value of a derived field.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    /// After a failure this is the fallback, or null if there is none.
    pub(super) value: Value,
    pub(super) failure: Option<Failure>,
}

/// Why a field has no value of its type.
#[derive(Clone, Debug)]
pub(super) struct Failure {
    /// A message fragment.
    pub(super) fragment: String,
    pub(super) fallback: Fallback,
}

/// What stands in for a value, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fallback {
    /// The exact value, computed as if each `Int` had 64 bits.
    Wide,
    /// A sum as `having` compares it. It may have another type than the field, so no expression can use it.
    Approximate,
    /// The value cannot be computed.
    Missing,
}

/// What the expression of a derived field reads of other records, for one record.
pub(super) struct Operands<'o> {
    pub(super) derivation: &'o Derivation,
    /// For each fold, the summaries of all records.
    pub(super) folds: &'o [Vec<Arc<Summary>>],
    /// The position of the record among those.
    pub(super) at: usize,
}

impl Outcome {
    /// The value that conditions and orders use, if there is one.
    pub(super) fn compared(&self) -> Option<ValueRef<'_>> {
        match &self.failure {
            Some(Failure { fallback: Fallback::Missing, .. }) => None,
            _ => Some(self.value.scalar().expect("derived values are scalars")),
        }
    }

    /// The value that a response shows.
    pub(super) fn shown(self) -> Derived {
        match self.failure {
            Some(failure) => Err(failure.fragment),
            None => Ok(self.value),
        }
    }

    pub(super) fn heap_bytes(&self) -> usize {
        value_bytes(&self.value) + self.failure.as_ref().map_or(0, |failure| failure.fragment.len())
    }
}

impl Operands<'_> {
    /// Evaluates the expression.
    pub(super) fn outcome(&self, record: &Record) -> Outcome {
        let field = &self.derivation.field;
        let fragment = match compute::derived_value(field, record.document(), &|related| self.value(related, None)) {
            Ok(value) => return Outcome { value, failure: None },
            Err(fragment) => fragment,
        };
        let wide = compute::wide_value(field, record.document(), &|related| self.value(related, Some(Fallback::Wide)));
        let (value, fallback) = match wide {
            Ok(value) => (value, Fallback::Wide),
            Err(_) => self.approximation().map_or((Value::Null, Fallback::Missing), |it| (it, Fallback::Approximate)),
        };
        Outcome { value, failure: Some(Failure { fragment, fallback }) }
    }

    /// The bytes that an evaluation copies.
    pub(super) fn bytes(&self) -> usize {
        let of_operand = |(related, fold, measure): &(Related, usize, Option<usize>)| {
            measure.map_or(0, |nth| self.folds[*fold][self.at].tallies[nth].copied_bytes(related.aggregate.as_ref()))
        };
        self.derivation.operands.iter().map(of_operand).sum()
    }

    /// One operand. `accepted` is the worst fallback that may stand in for the values of the related records.
    fn value(&self, wanted: &Related, accepted: Option<Fallback>) -> Result<Value, String> {
        let (fold, measure) = self.place(wanted);
        let summary = &self.folds[fold][self.at];
        if summary.is_uncertain {
            return Err("the where or the orderBy of a relation on its way reads a value that overflows".to_owned());
        }
        let Some(nth) = measure else { return Ok(Value::Int(summary.records())) };
        let tally = &summary.tallies[nth];
        match &tally.failure {
            Some(failure) if Some(failure.fallback) > accepted => Err(failure.fragment.clone()),
            _ => tally.aggregate(&self.derivation.folds[fold].measures[nth], wanted.aggregate.as_ref()),
        }
    }

    /// The value as `having` compares it, if the whole expression is one operand.
    fn approximation(&self) -> Option<Value> {
        let Expression::Related(related) = &self.derivation.field.computed.as_ref()?.expression else { return None };
        let (fold, measure) = self.place(related);
        let summary = &self.folds[fold][self.at];
        let tally = &summary.tallies[measure?];
        if summary.is_uncertain || tally.is_incomplete() {
            return None;
        }
        tally.approximation(related.aggregate.as_ref())
    }

    /// The positions of an operand's fold and of its measure there.
    fn place(&self, wanted: &Related) -> (usize, Option<usize>) {
        let operand = self.derivation.operands.iter().find(|(related, ..)| related == wanted);
        let (_, fold, measure) = operand.expect("each operand was compiled");
        (*fold, *measure)
    }
}

/// The memory that a scalar points to, approximately.
pub(super) fn value_bytes(value: &Value) -> usize {
    value.scalar().map_or(0, |value| value.size())
}
