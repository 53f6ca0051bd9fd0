//! The indexes that an operation's plan reads, for usage statistics.

use super::bound::{Bound, BoundSlot};
use super::tree::Plan;
use crate::query::SelectPlan;
use vivarium_storage::IndexId;

/// The indexes that an operation reads, each once. Excludes the indexes of relations that only a filter or an order
/// traverses.
pub(crate) fn indexes(plan: &Plan, bound: &Bound) -> Vec<IndexId> {
    let mut found = plan.followed.clone();
    for slot in &bound.slots {
        found.extend(slot.selects().iter().flat_map(SelectPlan::indexes));
        match slot {
            BoundSlot::Key(key) => found.extend(key.index()),
            BoundSlot::History(history) => found.extend(history.key.index()),
            _ => {}
        }
    }
    found.sort_unstable();
    found.dedup();
    found
}
