//! A copy of a database has one state of its source, without the records that were erased before it was asked for.
//!
//! Write `n` adds item `n`, which refers and links to its predecessor, and stamps all items and pairs with `n`. Erasures
//! take the oldest item. So two counts describe a state.

use super::Violation;
use serde_json::{Value, json};
use std::ops::RangeInclusive;

/// The query whose answer is checked.
pub const READ: &str = r#"{ kvs(bucket: "stamps") { entries { key value } }
  items(first: 100, orderBy: { number: ASC }) { nodes { number stamp previous { number } related { nodes { number } } } } }"#;

/// What the source has done from the request for a copy until that was seen whole.
#[derive(Clone, Debug)]
pub struct CopiedPeriod {
    /// The counts of its writes.
    pub writes: RangeInclusive<u64>,
    /// The counts of its erasures.
    pub erasures: RangeInclusive<u64>,
    /// The earlier write whose records were asked for.
    pub chosen: Option<u64>,
}

/// A violation of the checker `databases`.
pub fn violation(class: &str, detail: String) -> Violation {
    Violation::new("databases", class, detail)
}

impl CopiedPeriod {
    /// Checks what a copy answers to [`READ`].
    ///
    /// # Errors
    /// If it is no state of the period.
    pub fn check(&self, data: &Value) -> Result<(), Violation> {
        let is_after =
            |write| self.erasures.clone().any(|erased| *data == state(erased, self.chosen.unwrap_or(write), write));
        if self.writes.clone().any(is_after) {
            return Ok(());
        }
        Err(violation("copy-differs", format!("a copy of {self:?} has {data}")))
    }
}

/// The answer with the items after one write, and the pairs after another.
fn state(erased: u64, items: u64, pairs: u64) -> Value {
    let item = |number: u64| {
        let previous = (number > erased + 1).then(|| json!({ "number": number - 1 }));
        json!({ "number": number, "stamp": items, "previous": previous, "related": { "nodes": previous.as_slice() } })
    };
    let entries = ["first".to_owned(), format!("only-{pairs}"), "third".to_owned()]
        .map(|key| json!({ "key": key, "value": pairs }));
    json!({ "kvs": { "entries": entries }, "items": { "nodes": Vec::from_iter((erased + 1..=items).map(item)) } })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_states_of_its_period_are_a_copy() {
        let present = CopiedPeriod { writes: 4..=6, erasures: 1..=2, chosen: None };
        let holds = |period: &CopiedPeriod, (erased, items, pairs)| period.check(&state(erased, items, pairs)).is_ok();
        assert!(holds(&present, (1, 4, 4)) && holds(&present, (2, 6, 6)));
        assert!([(0, 5, 5), (3, 5, 5), (1, 3, 3), (1, 5, 4)].into_iter().all(|wrong| !holds(&present, wrong)));
        let past = CopiedPeriod { chosen: Some(3), ..present };
        assert!(holds(&past, (1, 3, 5)) && !holds(&past, (1, 5, 5)));
    }
}
