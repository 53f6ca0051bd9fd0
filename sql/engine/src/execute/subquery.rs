//! Subqueries in expressions. The last result of each is cached, and reused while its captured values are unchanged.

use std::sync::Arc;

use super::{Env, Pushdown, Reservation, evaluate::is_in, lock};
use crate::{
    Error, Result, Row, SqlState, Value,
    plan::{Quantified, Subquery, SubqueryKind},
    value::{are_identical, check_size},
};

pub(super) struct SubqueryResult {
    captured: Row,
    /// Its single value or, for a test, the values of all its rows (sorted for `IN`).
    pub values: Vec<Value>,
    _memory: Reservation,
}

impl Env {
    pub(super) fn subquery(&self, subquery: &Subquery, args: &[Value]) -> Result<Value> {
        let (tested, captured) = args.split_at(subquery.tested);
        let answer = self.answer(subquery, captured)?;
        match &subquery.kind {
            SubqueryKind::Quantified(_) if is_set(subquery) => Ok(is_in(&tested[0], &answer.values)),
            SubqueryKind::Quantified(quantified) => {
                self.quantify(quantified, tested, answer.values.chunks(tested.len()))
            }
            _ => Ok(answer.values.first().cloned().into()),
        }
    }

    pub(super) fn answer(&self, subquery: &Subquery, captured: &[Value]) -> Result<Arc<SubqueryResult>> {
        if self.context.explaining {
            return Err(Error::unsupported("a subquery that EXPLAIN would have to run"));
        }
        let mut answers = lock(&self.context.answers);
        match answers.get(&subquery.id) {
            Some(kept) if are_identical(&kept.captured, captured) && (captured.is_empty() || !subquery.volatile) => {
                return Ok(kept.clone());
            }
            _ => answers.remove(&subquery.id),
        };
        drop(answers);
        let answer = Arc::new(self.run(subquery, captured)?);
        lock(&self.context.answers).insert(subquery.id, answer.clone());
        Ok(answer)
    }

    fn run(&self, subquery: &Subquery, captured: &[Value]) -> Result<SubqueryResult> {
        let limit = match subquery.kind {
            SubqueryKind::Exists => Some(1),
            SubqueryKind::Scalar => Some(2),
            _ => None,
        };
        let rows = self.with_outer(captured).open(&subquery.plan, &[], Pushdown { limit, ..Pushdown::default() })?;
        let mut memory = self.context.reserve();
        let rows = rows.take(limit.map_or(usize::MAX, |limit| limit as usize));
        let rows = rows.map(|row| row.and_then(|row| memory.hold(&row).map(|()| row))).collect::<Result<Vec<Row>>>()?;
        let mut values = match subquery.kind {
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
            _ => rows.into_iter().flatten().collect(),
        };
        if is_set(subquery) {
            values.sort_unstable();
            values.dedup();
        }
        Ok(SubqueryResult { captured: captured.to_vec(), values, _memory: memory })
    }
}

/// Whether the subquery is the right side of a single-value `IN`.
pub(super) fn is_set(subquery: &Subquery) -> bool {
    subquery.tested == 1 && subquery.kind == SubqueryKind::Quantified(Quantified::IN)
}
