//! The cost of an operation: an upper bound on the records in its response, from page sizes or collection sizes.
//!
//! The bound holds unless there are concurrent writes. The cost of a change stream is that of one change.

use super::bound::BoundSlot;
use super::tree::{ListSlot, Plan, Slot};
use crate::query::RelationPath;
use std::collections::BTreeMap;
use vivarium_storage::{CollectionId, IndexId};

/// The number of a slot's records in the whole response.
#[derive(Clone, Copy, Debug)]
struct Cardinality {
    all: u64,
    /// How often the same record may occur.
    times: u64,
}

const ONE: Cardinality = Cardinality { all: 1, times: 1 };

/// The sizes of a plan's collections and relations; `u64::MAX` if too large to count.
#[derive(Debug, Default)]
pub(crate) struct Sizes {
    pub(crate) records: BTreeMap<CollectionId, u64>,
    pub(crate) links: BTreeMap<IndexId, u64>,
}

impl Sizes {
    /// The collections and relations to count, all at zero.
    pub(crate) fn wanted(plan: &Plan) -> Sizes {
        let mut sizes = Sizes::default();
        for slot in &plan.slots {
            let (collection, via) = match slot {
                Slot::List(list) => (list.collection, list.via),
                Slot::Aggregate(aggregate) => (aggregate.collection, None),
                _ => continue,
            };
            sizes.records.insert(collection, 0);
            if let Some(RelationPath::Links { index }) = via {
                sizes.links.insert(index, 0);
            }
        }
        sizes
    }
}

/// The most records that the response can hold. Without `sizes` all pages are assumed full.
pub(super) fn of(plan: &Plan, slots: &[BoundSlot], sizes: Option<&Sizes>) -> u64 {
    let mut amounts: Vec<Cardinality> = Vec::with_capacity(plan.slots.len());
    let mut cost = 0_u64;
    for (slot, filled) in plan.slots.iter().zip(slots) {
        let within = |slot: Option<usize>| slot.map_or(ONE, |slot| amounts[slot]);
        let one_by_one = |all: usize| Cardinality { all: all as u64, times: 1 };
        let amount = match (slot, filled) {
            (Slot::List(list), BoundSlot::List(bound)) => {
                listed(list, within(list.within), bound.window.count as u64, sizes)
            }
            (Slot::Aggregate(aggregate), _) => {
                let bound = &slots[aggregate.list].selects()[0].aggregates[aggregate.position];
                let parents = within(aggregate.within).all;
                let groups = bound.groups.as_ref().map_or(1, |groups| groups.first as u64);
                let groups = sizes.map_or(groups, |sizes| groups.min(sizes.records[&aggregate.collection].max(1)));
                let all = parents.saturating_mul(groups);
                Cardinality { all, times: all }
            }
            (Slot::AbstractType(lists), BoundSlot::AbstractType(merged)) if lists[0].via.is_some() => {
                let parents = within(lists[0].within).all;
                Cardinality { all: parents.saturating_mul(merged.window.count as u64), times: parents }
            }
            (Slot::GroupNodes { groups, nth }, _) => {
                let Slot::Aggregate(of) = &plan.slots[*groups] else { unreachable!("the plan numbers its slots") };
                let first = slots[of.list].selects()[0].aggregates[of.position].nodes()[*nth].first;
                let parents = within(of.within).all;
                // A record is in one group of each parent.
                let most = sizes.map_or(u64::MAX, |sizes| parents.saturating_mul(sizes.records[&of.collection]));
                Cardinality { all: amounts[*groups].all.saturating_mul(first as u64).min(most), times: parents }
            }
            (_, BoundSlot::AbstractType(abstract_type)) => one_by_one(abstract_type.window.count),
            // A bulk write reads one record more than it may change.
            (_, BoundSlot::List(list)) => one_by_one(list.window.count + 1),
            // One id may be given several times.
            (_, BoundSlot::Ids(ids)) => Cardinality { all: ids.len() as u64, times: ids.len() as u64 },
            (_, BoundSlot::History(history)) => Cardinality { all: history.first as u64, times: history.first as u64 },
            (_, BoundSlot::Kv(kv)) => one_by_one(kv.entries_max()),
            (_, BoundSlot::Call(call)) => Cardinality { all: call.records, times: call.records },
            _ => ONE,
        };
        if !matches!(slot, Slot::Path(_) | Slot::Words { .. } | Slot::Order { .. }) {
            cost = cost.saturating_add(amount.all);
        }
        amounts.push(amount);
    }
    cost
}

fn listed(list: &ListSlot, parents: Cardinality, page: u64, sizes: Option<&Sizes>) -> Cardinality {
    let Some(sizes) = sizes else { return Cardinality { all: parents.all.saturating_mul(page), times: 1 } };
    let there = sizes.records[&list.collection];
    let all = parents.all.saturating_mul(page.min(there));
    // A reference may lead all enclosing records to the same parent.
    let times = if list.shared { parents.all } else { parents.times };
    match list.via {
        None => Cardinality { all, times: 1 },
        // Each record is in the list of one parent only.
        Some(RelationPath::Reference { .. }) => Cardinality { all: all.min(there.saturating_mul(times)), times },
        Some(RelationPath::Computed { .. }) => Cardinality { all, times: parents.all },
        Some(RelationPath::Links { index }) => {
            Cardinality { all: all.min(sizes.links[&index].saturating_mul(times)), times: parents.all }
        }
    }
}
