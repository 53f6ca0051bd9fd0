//! The estimated cost of an operation: the records in its response if all pages are full. It reads no data.
//!
//! The cost of a change stream is that of one change.

use super::bound::BoundSlot;
use super::tree::{Plan, Slot};

/// The most records that the response can hold.
pub(super) fn of(plan: &Plan, slots: &[BoundSlot]) -> u64 {
    // The records of each slot in the whole response.
    let mut amounts: Vec<u64> = Vec::with_capacity(plan.slots.len());
    let mut cost = 0_u64;
    for (slot, filled) in plan.slots.iter().zip(slots) {
        let within =
            |slot: Option<usize>, each: usize| slot.map_or(1, |slot| amounts[slot]).saturating_mul(each as u64);
        let amount = match (slot, filled) {
            (Slot::List(list), BoundSlot::List(bound)) => within(list.within, bound.window.count),
            (Slot::Aggregate(aggregate), _) => {
                let bound = &slots[aggregate.list].selects()[0].aggregates[aggregate.position];
                within(aggregate.within, bound.groups.as_ref().map_or(1, |groups| groups.first))
            }
            (Slot::AbstractType(lists), BoundSlot::AbstractType(merged)) => {
                within(lists[0].within, merged.window.count)
            }
            (Slot::GroupNodes { groups, nth }, _) => {
                let Slot::Aggregate(of) = &plan.slots[*groups] else { unreachable!("the plan numbers its slots") };
                within(Some(*groups), slots[of.list].selects()[0].aggregates[of.position].nodes()[*nth].first)
            }
            // A bulk write reads one record more than it may change.
            (_, BoundSlot::List(list)) => list.window.count as u64 + 1,
            (_, BoundSlot::Ids(ids)) => ids.len() as u64,
            (_, BoundSlot::History(history)) => history.first as u64,
            (_, BoundSlot::Kv(kv)) => kv.entries_max() as u64,
            (_, BoundSlot::Call(call)) => call.records_max as u64,
            _ => 1,
        };
        if !matches!(slot, Slot::Path(_) | Slot::Words { .. } | Slot::Order { .. }) {
            cost = cost.saturating_add(amount);
        }
        amounts.push(amount);
    }
    cost
}
