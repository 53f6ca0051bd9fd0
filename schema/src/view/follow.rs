//! Follows a route from many records at once: each leg is one batch of reads.
//!
//! Invariant: every record on the way is visible in the view, so a hidden one ends the way.

use super::filter_match::{ascending, hold_relations};
use super::gate::{BATCH, Evaluation};
use super::{IndexRef, Record, View};
use crate::TransactionError;
use crate::catalog::AccessOperation;
use crate::field_path::referenced_ids;
use crate::filter::{Filter, Hop, Leg, Route, SortKey, Way};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DocumentId, FieldId, Value, meter};

/// What the meter is charged for one id in a list.
pub(super) const ID_STEPS: usize = 32;

/// For each start, the ids that it leads to: ascending and distinct.
pub(super) type Lists = Vec<Vec<DocumentId>>;

/// The records where a route begins.
#[derive(Clone, Copy)]
pub(super) struct Starts<'r> {
    /// Ascending and distinct.
    pub(super) ids: &'r [DocumentId],
    /// The record of each id, or none if they have not been read.
    pub(super) records: &'r [&'r Record],
}

impl<'r> Starts<'r> {
    pub(super) fn of(ids: &'r [DocumentId]) -> Starts<'r> {
        Starts { ids, records: &[] }
    }

    /// The starts from a position on, at most a batch.
    pub(super) fn batch(self, from: usize) -> Starts<'r> {
        let range = from..self.ids.len().min(from + BATCH);
        Starts { ids: &self.ids[range.clone()], records: self.records.get(range).unwrap_or_default() }
    }
}

impl View<'_> {
    /// The ids that a route leads to from each of the parents, which ascend.
    pub(crate) fn follow<'f>(&'f mut self, route: &'f Route, parents: &'f [DocumentId]) -> Evaluation<'f, Lists> {
        self.follow_legs(&route.legs, Starts::of(parents))
    }

    /// The records that one stored relation leads to from any of these, which ascend.
    pub(crate) async fn neighbours(
        &mut self,
        hop: &Hop,
        ids: &[DocumentId],
    ) -> Result<Vec<DocumentId>, TransactionError> {
        Ok(ascending(self.hop(hop, Starts::of(ids)).await?.concat()))
    }

    /// The records that a route leads to from any of these, which ascend. Beyond one step, a `reach` has no lower bound.
    pub(crate) fn spread<'f>(
        &'f mut self,
        route: &'f Route,
        mut ids: Vec<DocumentId>,
    ) -> Evaluation<'f, Vec<DocumentId>> {
        Box::pin(async move {
            for leg in &route.legs {
                ids = match leg {
                    Leg::Reach(reach) => self.reach_from_any(reach, &ids).await?,
                    Leg::Union(routes) => {
                        let mut all = Vec::new();
                        for route in routes {
                            all.extend(self.spread(route, ids.clone()).await?);
                        }
                        ascending(all)
                    }
                    other => ascending(self.leg(other, Starts::of(&ids)).await?.concat()),
                };
            }
            Ok(ids)
        })
    }

    /// Those of the ids, which ascend, whose records are visible and match.
    pub(crate) async fn keep(
        &mut self,
        filter: &Filter,
        ids: &[DocumentId],
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let mut kept = Vec::new();
        for ids in ids.chunks(BATCH) {
            kept.extend(self.matching_among(filter.collection, filter, ids.to_vec()).await?);
        }
        Ok(kept)
    }

    /// Boxed, because routes nest.
    pub(super) fn follow_legs<'f>(&'f mut self, legs: &'f [Leg], starts: Starts<'f>) -> Evaluation<'f, Lists> {
        Box::pin(async move {
            let Some((first, others)) = legs.split_first() else {
                return Ok(starts.ids.iter().map(|id| vec![*id]).collect());
            };
            let mut lists = self.leg(first, starts).await?;
            for leg in others {
                let frontier = ascending(lists.concat());
                let next = self.leg(leg, Starts::of(&frontier)).await?;
                let mut held = 0;
                for ids in &mut lists {
                    let places = Vec::from_iter(ids.iter().map(|id| frontier.partition_point(|other| other < id)));
                    let more = places.iter().map(|at| next[*at].len()).sum();
                    self.hold_ids(&mut held, more).await?;
                    *ids = places.iter().flat_map(|at| &next[*at]).copied().collect();
                    ids.sort_unstable();
                    if !mutant("diamond-counts-twice") {
                        ids.dedup();
                    }
                }
            }
            Ok(lists)
        })
    }

    /// Charges the meter for so many more ids than `held`, and waits for their memory.
    pub(super) async fn hold_ids(&mut self, held: &mut usize, more: usize) -> Result<(), TransactionError> {
        let portions = |count: usize| count * size_of::<DocumentId>() / meter::UNCOUNTED_BYTES;
        let before = *held;
        *held += more;
        if portions(*held) > portions(before) {
            hold_relations(*held * size_of::<DocumentId>()).await?;
        }
        self.charge(more * ID_STEPS).await
    }

    async fn leg(&mut self, leg: &Leg, starts: Starts<'_>) -> Result<Lists, TransactionError> {
        match leg {
            Leg::Hop(hop) => self.hop(hop, starts).await,
            Leg::Keep(filter) => {
                let mut kept = self.keep(filter, starts.ids).await?.into_iter().peekable();
                Ok(starts.ids.iter().map(|id| Vec::from_iter(kept.next_if_eq(id))).collect())
            }
            Leg::Reach(reach) => {
                let found = self.reach(reach, starts).await?;
                Ok(found.into_iter().map(|found| found.into_iter().map(|(id, _)| id).collect()).collect())
            }
            Leg::Union(routes) | Leg::Coalesce(routes) => {
                let mut lists = vec![Vec::new(); starts.ids.len()];
                for route in routes {
                    let found = self.follow_legs(&route.legs, starts).await?;
                    for (ids, more) in lists.iter_mut().zip(found) {
                        if ids.is_empty() || matches!(leg, Leg::Union(_)) {
                            ids.extend(more);
                        }
                    }
                }
                Ok(lists.into_iter().map(ascending).collect())
            }
            Leg::First(among, keys) => self.first(among, keys, starts).await,
        }
    }

    async fn hop(&mut self, hop: &Hop, starts: Starts<'_>) -> Result<Lists, TransactionError> {
        // A past that the caller may not read need not be retained.
        if starts.ids.is_empty() || self.policy.is_some_and(|policy| policy.hides_past(hop.target)) {
            return Ok(vec![Vec::new(); starts.ids.len()]);
        }
        if let Some(lists) = Box::pin(self.children_from_columns(hop, starts.ids)).await? {
            return Ok(lists);
        }
        let mut lists = Vec::with_capacity(starts.ids.len());
        let mut held = 0;
        for from in (0..starts.ids.len()).step_by(BATCH) {
            let batch = starts.batch(from);
            let found = match &hop.way {
                Way::Forward { path, .. } => self.referenced(hop, path, batch).await?,
                Way::Backward { index, .. } | Way::Links { index, .. } => {
                    self.relatives(IndexRef::new(*index, hop.target), batch.ids, usize::MAX).await?
                }
            };
            let more = found.iter().map(Vec::len).sum();
            self.hold_ids(&mut held, more).await?;
            lists.extend(found.into_iter().map(ascending));
        }
        Ok(lists)
    }

    /// The visible records that each start refers to.
    async fn referenced(&mut self, hop: &Hop, path: &[FieldId], starts: Starts<'_>) -> Result<Lists, TransactionError> {
        let of = |record: &Record| referenced_ids(record.document(), path);
        let mut lists: Lists = if starts.records.is_empty() {
            // The starts have been admitted, and no rule masks a reference.
            let records = self.including_hidden().records(hop.from, starts.ids).await?;
            records.iter().map(|record| record.as_ref().map(of).unwrap_or_default()).collect()
        } else {
            starts.records.iter().map(|record| of(record)).collect()
        };
        let visible = self.permitted(hop.target, AccessOperation::Read, lists.concat()).await?;
        lists.iter_mut().for_each(|ids| ids.retain(|id| visible.binary_search(id).is_ok()));
        Ok(lists)
    }

    async fn first(&mut self, among: &Route, keys: &[SortKey], starts: Starts<'_>) -> Result<Lists, TransactionError> {
        let lists = self.follow_legs(&among.legs, starts).await?;
        let pairs = pairs(lists);
        let mut best: Vec<Option<(Vec<u8>, DocumentId)>> = vec![None; starts.ids.len()];
        for pairs in pairs.chunks(BATCH) {
            let ids = ascending(pairs.iter().map(|(id, _)| *id).collect());
            let records = self.visible(among.target, &ids).await?;
            let positions = self.positions(keys, &records).await?;
            for (id, start) in pairs {
                let Ok(at) = records.binary_search_by_key(id, |record| record.id) else { continue };
                if best[*start].as_ref().is_none_or(|(known, _)| positions[at] < *known) {
                    best[*start] = Some((positions[at].clone(), *id));
                }
            }
        }
        Ok(best.into_iter().map(|best| best.into_iter().map(|(_, id)| id).collect()).collect())
    }

    /// The bytes that each of the records, which ascend, sorts by.
    async fn positions(&mut self, keys: &[SortKey], records: &[Record]) -> Result<Vec<Vec<u8>>, TransactionError> {
        let ids = Vec::from_iter(records.iter().map(|record| record.id));
        let records = Vec::from_iter(records);
        let starts = Starts { ids: &ids, records: &records };
        let mut positions = vec![Vec::new(); ids.len()];
        for key in keys {
            let summaries = self.fold(&key.fold.route, &key.fold.measures, starts).await?;
            let holders = match &key.counted {
                Some(route) => Some(self.follow_legs(&route.legs, starts).await?),
                None => None,
            };
            for (at, summary) in summaries.into_iter().enumerate() {
                let value = match &holders {
                    Some(holders) if holders[at].is_empty() => Value::Null,
                    Some(_) => Value::Int(summary.records()),
                    None => summary.checked()?.tallies[0].only(),
                };
                key.encode(&value, &mut positions[at]);
            }
        }
        Ok(positions)
    }
}

/// Each id with the position of a list that has it, by id.
pub(super) fn pairs(lists: Lists) -> Vec<(DocumentId, usize)> {
    let mut pairs = Vec::with_capacity(lists.iter().map(Vec::len).sum());
    for (at, ids) in lists.into_iter().enumerate() {
        pairs.extend(ids.into_iter().map(|id| (id, at)));
    }
    // The stable sort merges runs.
    pairs.sort();
    pairs
}
