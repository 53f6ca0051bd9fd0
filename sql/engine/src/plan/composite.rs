//! Indexes on several columns. One finds rows by as many of its first columns as have known values.

use super::{Expr, Op};
use crate::{Comparison, Index};

/// The slots of the first columns of an index, without those that a condition has fixed.
pub(super) struct Composite {
    pub slots: Vec<usize>,
    /// Whether at most one row has given values in all of them.
    pub is_unique: bool,
}

impl Composite {
    /// `columns` has the slot of each column that the query mentions.
    pub fn of(index: &Index, columns: &[Option<usize>]) -> Option<Composite> {
        let slots: Vec<usize> = index.columns.iter().map_while(|column| columns[*column]).collect();
        let is_unique = index.is_unique && slots.len() == index.columns.len();
        (slots.len() > 1).then_some(Composite { slots, is_unique })
    }

    /// Returns its first slots, as far as their values are known.
    pub fn leading(&self, is_known: impl Fn(usize) -> bool) -> &[usize] {
        &self.slots[..self.slots.iter().take_while(|slot| is_known(**slot)).count()]
    }

    /// Returns the known slots that find the fewest rows in one of the indexes, if they are several.
    pub fn best(all: &[Composite], is_known: impl Fn(usize) -> bool) -> Option<&[usize]> {
        let ranked = all.iter().map(|index| {
            let slots = index.leading(&is_known);
            (index.is_unique && slots.len() == index.slots.len(), slots)
        });
        ranked.filter(|it| it.1.len() > 1).max_by_key(|(is_key, slots)| (*is_key, slots.len())).map(|best| best.1)
    }
}

/// Moves one item for each of the slots to the front, in their order.
pub(super) fn lead_with<T>(items: &mut [T], slots: &[usize], key: impl Fn(&T) -> &Expr) {
    for (to, slot) in slots.iter().enumerate() {
        let from = items[to..].iter().position(|item| key(item).as_column() == Some(*slot));
        items.swap(to, to + from.expect("each slot is the key of an item"));
    }
}

/// If a condition equates a column with a value that is the same for all rows, returns its slot and that value.
pub(crate) fn equated(condition: &Expr) -> Option<(usize, &Expr)> {
    let (Op::Compare(Comparison::Equal), [left, right]) = (&condition.op, &condition.args[..]) else { return None };
    [(left, right), (right, left)]
        .into_iter()
        .find_map(|(column, value)| value.is_fixed().then_some((column.as_column()?, value)))
}
