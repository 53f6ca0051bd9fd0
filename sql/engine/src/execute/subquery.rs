//! Subqueries in expressions. Their results are cached by the values that they capture, so that a correlated
//! aggregate is computed once for each group.

use std::{collections::HashMap, sync::Arc};

use super::{Env, Pushdown, Reservation, lock};
use crate::{
    Error, Result, Row, SqlState, Value,
    plan::{Subquery, SubqueryKind},
    value::{are_identical, check_size},
};

/// The cached results of one subquery take at most this part of the memory that is left, besides the last result.
const MEMORY_SHARE: usize = 32;

/// The cached results of one subquery.
#[derive(Default)]
pub(super) struct Answers {
    by_captured: HashMap<Row, Arc<SubqueryResult>>,
    bytes: usize,
}

pub(super) struct SubqueryResult {
    /// Equal values may differ in form, as 1.0 and 1.00 do.
    captured: Row,
    /// Its single value or, for a test, the values of all its rows. For `IN`, those without a null, sorted.
    pub values: Vec<Value>,
    /// For `IN`, the values of the distinct rows with a null.
    partial: Vec<Value>,
    memory: Reservation,
}

impl Env {
    pub(super) fn subquery(&self, subquery: &Subquery, args: &[Value]) -> Result<Value> {
        let (tested, captured) = args.split_at(subquery.tested);
        let answer = self.answer(subquery, captured)?;
        match &subquery.kind {
            SubqueryKind::Quantified(_) if subquery.is_set() => self.membership(tested, &answer),
            SubqueryKind::Quantified(quantified) => {
                self.quantify(quantified, tested, answer.values.chunks(tested.len()))
            }
            _ => Ok(answer.values.first().cloned().into()),
        }
    }

    /// Whether `IN` is true, which is quicker to tell than whether it is false or null.
    pub(super) fn is_member(&self, subquery: &Subquery, args: &[Value]) -> Result<bool> {
        let (tested, captured) = args.split_at(subquery.tested);
        Ok(self.answer(subquery, captured)?.contains(tested))
    }

    pub(super) fn answer(&self, subquery: &Subquery, captured: &[Value]) -> Result<Arc<SubqueryResult>> {
        if self.context.explaining {
            return Err(Error::unsupported("a subquery that EXPLAIN would have to run"));
        }
        if subquery.volatile && !captured.is_empty() {
            return self.run(subquery, captured).map(Arc::new);
        }
        let mut all = lock(&self.context.answers);
        let answers = all.entry(subquery.id).or_default();
        if let Some(kept) = answers.by_captured.get(captured).filter(|kept| are_identical(&kept.captured, captured)) {
            return Ok(kept.clone());
        }
        if answers.bytes > self.context.bytes_left() / MEMORY_SHARE {
            *answers = Answers::default();
        }
        drop(all);
        let answer = Arc::new(self.run(subquery, captured)?);
        let mut all = lock(&self.context.answers);
        let answers = all.entry(subquery.id).or_default();
        answers.bytes += answer.memory.bytes();
        answers.by_captured.insert(captured.to_vec(), answer.clone());
        Ok(answer)
    }

    fn membership(&self, tested: &[Value], answer: &SubqueryResult) -> Result<Value> {
        if answer.contains(tested) {
            return Ok(Value::Bool(true));
        }
        // The result is null if some row differs from the tested one only where either has a null.
        let complete = if tested.iter().any(Value::is_null) { &answer.values[..] } else { &[] };
        for row in answer.partial.chunks(tested.len()).chain(complete.chunks(tested.len())) {
            self.context.step()?;
            if tested.iter().zip(row).all(|(left, right)| left.is_null() || right.is_null() || left == right) {
                return Ok(Value::Null);
            }
        }
        Ok(Value::Bool(false))
    }

    fn run(&self, subquery: &Subquery, captured: &[Value]) -> Result<SubqueryResult> {
        let limit = match subquery.kind {
            SubqueryKind::Exists => Some(1),
            SubqueryKind::Scalar => Some(2),
            _ => None,
        };
        let rows = self.with_outer(captured).open(&subquery.plan, &[], Pushdown { limit, ..Pushdown::default() })?;
        let mut memory = self.context.reserve();
        memory.grow(size_of::<SubqueryResult>() + size_of_val(captured))?;
        memory.hold(captured)?;
        let rows = rows.take(limit.map_or(usize::MAX, |limit| limit as usize));
        let rows = rows.map(|row| row.and_then(|row| memory.hold(&row).map(|()| row)));
        let (mut rows, mut partial) = (rows.collect::<Result<Vec<Row>>>()?, Vec::new());
        let values = match subquery.kind {
            SubqueryKind::Exists => vec![Value::Bool(!rows.is_empty())],
            SubqueryKind::Scalar if rows.len() > 1 => {
                return Err(Error::new(
                    SqlState::CARDINALITY_VIOLATION,
                    "more than one row returned by a subquery used as an expression",
                ));
            }
            SubqueryKind::Array => {
                let array = Value::array(rows.into_iter().flatten());
                check_size(array.size())?;
                vec![array]
            }
            _ if subquery.is_set() => {
                rows.sort_unstable();
                rows.dedup();
                partial.extend(rows.extract_if(.., |row| row.iter().any(Value::is_null)).flatten());
                rows.into_iter().flatten().collect()
            }
            _ => rows.into_iter().flatten().collect(),
        };
        Ok(SubqueryResult { captured: captured.to_vec(), values, partial, memory })
    }
}

impl SubqueryResult {
    fn contains(&self, tested: &[Value]) -> bool {
        let (mut low, mut high) = (0, self.values.len() / tested.len());
        while low < high {
            let middle = low.midpoint(high);
            match self.values[middle * tested.len()..][..tested.len()].cmp(tested) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return true,
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        false
    }
}
