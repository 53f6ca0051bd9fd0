//! What a predicate costs for one row, which decides whether it may run on a whole collection in place of an index's range.

use super::{Operator, Predicate, Test, TextOperator};

/// The kinds of work for one row, from the cheapest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowCost {
    /// It compares values.
    Comparison,
    /// It passes quickly over a value that may be long, as `contains` does.
    Pass,
    /// It folds, parses or measures a value, which can cost more than fetching the record.
    Analysis,
}

impl Predicate {
    /// The cost of its costliest condition. A relation counts as a comparison of its reference.
    pub fn row_cost(&self) -> RowCost {
        match self {
            Predicate::All(parts) | Predicate::Any(parts) => {
                parts.iter().map(Predicate::row_cost).max().unwrap_or(RowCost::Comparison)
            }
            Predicate::Not(part) => part.row_cost(),
            Predicate::Id { .. } | Predicate::Absent(_) | Predicate::Related(_) => RowCost::Comparison,
            Predicate::Value { test, .. } => test.row_cost(),
            Predicate::List { .. } => RowCost::Pass,
            Predicate::Embedded { predicate, .. } | Predicate::Elements { predicate, .. } => {
                predicate.row_cost().max(RowCost::Pass)
            }
            Predicate::Words { .. } | Predicate::Json { .. } => RowCost::Analysis,
        }
    }

    /// Puts the cheaper parts of each conjunction first, so that the others run only on the rows that remain.
    pub fn sort_by_row_cost(&mut self) {
        match self {
            Predicate::All(parts) => {
                parts.iter_mut().for_each(Predicate::sort_by_row_cost);
                parts.sort_by_cached_key(Predicate::row_cost);
            }
            Predicate::Any(parts) => parts.iter_mut().for_each(Predicate::sort_by_row_cost),
            Predicate::Not(part) => part.sort_by_row_cost(),
            _ => {}
        }
    }
}

impl Test {
    fn row_cost(&self) -> RowCost {
        if self.folded {
            return RowCost::Analysis;
        }

        let cost_of = |operator: &Operator| match operator {
            Operator::Text(TextOperator::Matches(_) | TextOperator::Length(_)) => RowCost::Analysis,
            Operator::Within(_) | Operator::Near(_) => RowCost::Analysis,
            Operator::Text(_) => RowCost::Pass,
            _ => RowCost::Comparison,
        };
        self.operators.iter().map(cost_of).max().unwrap_or(RowCost::Comparison)
    }
}

#[cfg(test)]
mod tests {
    use super::super::ListTest;
    use super::{Predicate, RowCost};
    use vivarium_storage::FieldId;

    #[test]
    fn comparisons_come_first_in_every_conjunction() {
        let list = Predicate::List { field: FieldId(1), test: ListTest::HasAny(Vec::new()) };
        let costly_first = Predicate::All(vec![list, Predicate::Absent(true)]);
        let mut filter = Predicate::Any(vec![Predicate::Not(Box::new(costly_first))]);

        filter.sort_by_row_cost();

        let Predicate::Any(parts) = &filter else { panic!("{filter:?}") };
        let Predicate::Not(negated) = &parts[0] else { panic!("{filter:?}") };
        let Predicate::All(parts) = &**negated else { panic!("{filter:?}") };
        assert_eq!(Vec::from_iter(parts.iter().map(Predicate::row_cost)), [RowCost::Comparison, RowCost::Pass]);
    }
}
