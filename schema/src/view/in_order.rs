//! Follows a route that [has an order](Route::has_order), and lists its records in that order.
//!
//! Invariant: it finds the records that [`View::follow`] finds. One that several records lead to has the first of their places.

use super::View;
use super::filter_match::ascending;
use super::follow::{Ends, Starts};
use super::gate::Evaluation;
use crate::TransactionError;
use crate::filter::{Leg, Reach, Route, SortKey};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::DocumentId;

/// A placed record takes as much memory as so many ids, without the bytes of its place.
const PLACED_IDS: usize = 2;
/// The same for the bytes of a place in a `reach`.
const DEPTH_IDS: usize = 3;

/// A record at the end of a route.
#[derive(Clone)]
pub(crate) struct Placed {
    pub(crate) id: DocumentId,
    /// What it sorts by. No write to another record of the list changes this, unless it changes the way.
    pub(crate) place: Arc<[u8]>,
}

/// As [`Ends`], with each list in the order of its places.
pub(super) struct OrderedEnds {
    lists: Vec<Vec<Placed>>,
    is_uncertain: Vec<bool>,
    has_unwritten: bool,
}

impl OrderedEnds {
    pub(super) fn into_ends(self) -> Ends {
        let lists = self.lists.into_iter().map(|list| list.iter().map(|placed| placed.id).collect()).collect();
        Ends { lists, is_uncertain: self.is_uncertain, has_unwritten: self.has_unwritten }
    }

    /// The first record of each start.
    pub(super) fn into_first(mut self, starts: Starts<'_>) -> Ends {
        self.lists.iter_mut().for_each(|list| list.truncate(1));
        self.has_unwritten = self.has_unwritten && self.lists[0][0].id == starts.ids[0];
        self.into_ends()
    }
}

impl View<'_> {
    /// The records that a route leads to from each of the parents, which ascend, with their places.
    pub(crate) async fn follow_with_places(
        &mut self,
        route: &Route,
        parents: &[DocumentId],
    ) -> Result<Vec<Vec<Placed>>, TransactionError> {
        Ok(self.follow_in_order(&route.legs, Starts::of(parents)).await?.lists)
    }

    /// Boxed, because it recurs for each leg before the one that has the order.
    pub(super) fn follow_in_order<'f>(
        &'f mut self,
        legs: &'f [Leg],
        starts: Starts<'f>,
    ) -> Evaluation<'f, OrderedEnds> {
        Box::pin(async move {
            if let Some(step) = self.step_to_one(legs, starts).await? {
                let shared = self.follow_in_order(&legs[1..], step.next_starts(starts)).await?;
                let mut ends =
                    OrderedEnds { lists: Vec::new(), is_uncertain: Vec::new(), has_unwritten: shared.has_unwritten };
                let mut held = 0;
                for at in 0..starts.ids.len() {
                    let place = step.place(at);
                    let list = place.map_or(&[][..], |place| shared.lists[place].as_slice());
                    self.hold_ids(&mut held, PLACED_IDS * list.len()).await?;
                    ends.lists.push(list.to_vec());
                    ends.is_uncertain.push(step.is_uncertain(at) || place.is_some_and(|it| shared.is_uncertain[it]));
                }
                return Ok(ends);
            }
            let mut ends = match &legs[0] {
                Leg::Reach(reach) => self.placed_by_depth(reach, starts).await?,
                Leg::Sorted(among, keys, _) => self.placed_by_keys(among, keys, starts).await?,
                _ => unreachable!("the route has an order"),
            };
            for list in &mut ends.lists {
                list.sort_unstable_by(|one, other| one.place.cmp(&other.place));
                self.hold_ids(&mut 0, list.len()).await?;
            }
            if legs.len() > 1 {
                self.follow_from_places(&legs[1..], starts, &mut ends).await?;
            }
            Ok(ends)
        })
    }

    async fn placed_by_depth(&mut self, reach: &Reach, starts: Starts<'_>) -> Result<OrderedEnds, TransactionError> {
        let (reached, is_uncertain) = self.reach(reach, starts).await?;
        let placed = |(id, depth): (DocumentId, u32)| Placed {
            id,
            place: [&depth.to_be_bytes()[..], &id.0[..]].concat().into(),
        };
        let mut lists = Vec::with_capacity(reached.len());
        let mut held = 0;
        for found in reached {
            self.hold_ids(&mut held, (PLACED_IDS + DEPTH_IDS) * found.len()).await?;
            lists.push(found.into_iter().map(placed).collect());
        }
        Ok(OrderedEnds { lists, is_uncertain, has_unwritten: reach.least == 0 && starts.unwritten().is_some() })
    }

    async fn placed_by_keys(
        &mut self,
        among: &Route,
        keys: &[SortKey],
        starts: Starts<'_>,
    ) -> Result<OrderedEnds, TransactionError> {
        let found = self.follow_legs(&among.legs, starts).await?;
        let unwritten = found.unwritten(starts);
        let distinct = Vec::from_iter(ascending(found.lists.concat()).into_iter().map(|id| (id, 0)));
        // Each record, ascending, and whether its place depends on a value that cannot be computed.
        let mut all: Vec<(Placed, bool)> = Vec::with_capacity(distinct.len());
        let mut held = 0;
        let mut rest = distinct.as_slice();
        while !rest.is_empty() {
            let records = self.take_batch(among.target, &mut rest, unwritten).await?.records;
            let positions = self.positions(keys, &records).await?;
            let bytes = positions.iter().map(|position| 2 * size_of::<Placed>() + position.bytes.len()).sum();
            self.hold_bytes(&mut held, bytes).await?;
            for (record, position) in records.iter().zip(positions) {
                all.push((Placed { id: record.id, place: position.bytes.into() }, position.is_uncertain));
            }
        }
        let Ends { lists, is_uncertain, has_unwritten } = found;
        let mut ends = OrderedEnds { lists: Vec::with_capacity(lists.len()), is_uncertain, has_unwritten };
        for (start, ids) in lists.into_iter().enumerate() {
            self.hold_ids(&mut held, PLACED_IDS * ids.len()).await?;
            let mut list = Vec::with_capacity(ids.len());
            for at in ids.iter().filter_map(|id| all.binary_search_by_key(id, |(placed, _)| placed.id).ok()) {
                list.push(all[at].0.clone());
                ends.is_uncertain[start] |= all[at].1;
            }
            ends.lists.push(list);
        }
        Ok(ends)
    }

    /// Replaces each record by the one that some legs lead it to, if there is one.
    async fn follow_from_places(
        &mut self,
        legs: &[Leg],
        starts: Starts<'_>,
        ends: &mut OrderedEnds,
    ) -> Result<(), TransactionError> {
        let frontier = ascending(ends.lists.iter().flatten().map(|placed| placed.id).collect());
        let unwritten = ends.has_unwritten.then(|| starts.ids[0]);
        let stored = Vec::from_iter(frontier.into_iter().filter(|id| Some(*id) != unwritten));
        let of_stored = self.follow_legs(legs, Starts::of(&stored)).await?;
        let of_unwritten =
            if ends.has_unwritten { self.follow_legs(legs, starts).await? } else { Ends::of(Vec::new()) };
        ends.has_unwritten = of_unwritten.has_unwritten;
        for (list, is_uncertain) in ends.lists.iter_mut().zip(&mut ends.is_uncertain) {
            self.hold_ids(&mut 0, PLACED_IDS * list.len()).await?;
            let mut met = BTreeSet::new();
            list.retain_mut(|placed| {
                let (next, at) = match stored.binary_search(&placed.id) {
                    Ok(at) => (&of_stored, at),
                    Err(_) => (&of_unwritten, 0),
                };
                *is_uncertain |= next.is_uncertain[at];
                let Some(end) = next.lists[at].first() else { return false };
                placed.id = *end;
                met.insert(*end)
            });
        }
        Ok(())
    }
}
