//! The indexes that lead an operation to records, by its plan: what counts as their use.

use super::access::{Access, AccessPath, SemiJoinRelation};
use super::bind::{Bound, BoundSlot};
use super::tree::{Needs, Plan, Slot};
use vivarium_storage::IndexId;

/// The indexes that an operation reads, each once. Those of relations that only a filter or an order looks through are
/// not among them.
pub(crate) fn indexes(plan: &Plan, bound: &Bound) -> Vec<IndexId> {
    let mut found = plan.followed.clone();
    for (slot, bound) in plan.slots.iter().zip(&bound.slots) {
        match (slot, bound) {
            // Of a connection that is only folded, what its folds say is read.
            (Slot::List(list), _) if list.needs == Needs::default() => {}
            (_, BoundSlot::List(list)) => of_access_path(&list.access_path, &mut found),
            (_, BoundSlot::Aggregate(aggregate)) => of_access_path(&aggregate.access_path, &mut found),
            (_, BoundSlot::AbstractType(abstract_type)) => {
                abstract_type.lists.iter().for_each(|list| of_access_path(&list.access_path, &mut found))
            }
            (_, BoundSlot::Key(key)) => found.extend(key.index()),
            (_, BoundSlot::Ids(_) | BoundSlot::Path(_) | BoundSlot::Order(_) | BoundSlot::Null) => {}
        }
    }
    found.sort_unstable();
    found.dedup();
    found
}

fn of_access_path(access_path: &AccessPath, found: &mut Vec<IndexId>) {
    match &access_path.access {
        Access::Index { index, .. } | Access::Links { index, .. } => found.push(*index),
        Access::SemiJoin { relation: SemiJoinRelation::Links(index), .. } => found.push(*index),
        Access::SemiJoin { .. } | Access::Ids(_) | Access::Documents { .. } => {}
        Access::Intersection(_) | Access::Union { .. } => {}
    }
    access_path.parts().into_iter().for_each(|part| of_access_path(part, found));
    if let Some((_, fallback)) = &access_path.fallback {
        of_access_path(fallback, found);
    }
}
