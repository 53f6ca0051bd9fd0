//! Follows a route from many records at once: each leg is one batch of reads.
//!
//! Invariant: every record on the way is visible in the view, so a hidden one ends the way.

use super::filter_match::ascending;
use super::gate::{BATCH, Evaluation};
use super::memo::Subject;
use super::{IndexRef, Record, Verdict, View};
use crate::TransactionError;
use crate::catalog::AccessOperation;
use crate::field_path::referenced_ids;
use crate::filter::{Filter, Hop, Leg, Route, Way};
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// For each start, the ids that it leads to: distinct, and ascending unless the route was followed in order.
pub(super) type Lists = Vec<Vec<DocumentId>>;

/// The records where a route begins.
#[derive(Clone, Copy)]
pub(super) struct Starts<'r> {
    /// Ascending and distinct.
    pub(super) ids: &'r [DocumentId],
    /// The record of each id, or none if they have not been read.
    pub(super) records: &'r [&'r Record],
}

/// Where a route leads from each of its starts.
pub(super) struct Ends {
    pub(super) lists: Lists,
    /// For each start, whether its list depends on a value that cannot be computed.
    pub(super) is_uncertain: Vec<bool>,
    /// Whether the [unwritten start](Starts::unwritten) is in its own list without having followed a relation. Its id
    /// then stands for the unwritten version.
    pub(super) has_unwritten: bool,
}

/// Some [`pairs`], and the visible records that were read for them, ascending.
pub(super) struct Batch<'p> {
    pub(super) pairs: &'p [(DocumentId, usize)],
    pub(super) records: Vec<Record>,
}

/// A leg that has led each start to at most one record.
pub(super) struct StepToOne {
    ends: Ends,
    /// Those records: ascending and distinct.
    frontier: Vec<DocumentId>,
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

    /// The only start, if it is the record that a `check` judges before it is written.
    pub(super) fn unwritten(self) -> Option<&'r Record> {
        self.records.first().copied().filter(|record| record.is_unwritten())
    }
}

impl Ends {
    /// Ends that are stored records, and that depend on no computed value.
    pub(super) fn of(lists: Lists) -> Ends {
        Ends { is_uncertain: vec![false; lists.len()], lists, has_unwritten: false }
    }

    /// The unwritten start, if it is one of the ends.
    pub(super) fn unwritten<'r>(&self, starts: Starts<'r>) -> Option<&'r Record> {
        if self.has_unwritten { starts.unwritten() } else { None }
    }

    /// Removes the unwritten start, so that only stored records are left. Returns whether it was one of the ends.
    pub(super) fn take_unwritten(&mut self, starts: Starts<'_>) -> bool {
        if self.has_unwritten {
            self.lists[0].retain(|id| *id != starts.ids[0]);
        }
        std::mem::take(&mut self.has_unwritten)
    }

    /// Adds the ends of another route from the same starts, to the lists that `takes` accepts.
    fn add(&mut self, other: Ends, takes: fn(&[DocumentId]) -> bool) {
        for (at, more) in other.lists.into_iter().enumerate() {
            let ids = &mut self.lists[at];
            if takes(ids) {
                ids.extend(more);
                *ids = ascending(std::mem::take(ids));
                self.is_uncertain[at] |= other.is_uncertain[at];
                self.has_unwritten |= other.has_unwritten;
            }
        }
    }
}

impl StepToOne {
    /// The distinct records that the leg has led to from `starts`.
    pub(super) fn next_starts<'r>(&'r self, starts: Starts<'r>) -> Starts<'r> {
        if self.ends.has_unwritten { starts } else { Starts::of(&self.frontier) }
    }

    /// The position among those of the record that one start has led to.
    pub(super) fn place(&self, start: usize) -> Option<usize> {
        let id = self.ends.lists[start].first()?;
        Some(self.frontier.partition_point(|other| other < id))
    }

    pub(super) fn is_uncertain(&self, start: usize) -> bool {
        self.ends.is_uncertain[start]
    }
}

impl View<'_> {
    /// The ids that a route leads to from each of the parents, which ascend.
    pub(crate) fn follow<'f>(&'f mut self, route: &'f Route, parents: &'f [DocumentId]) -> Evaluation<'f, Lists> {
        Box::pin(async move { Ok(self.follow_legs(&route.legs, Starts::of(parents)).await?.lists) })
    }

    /// How many visible relatives each of the parents, which ascend, has in an index.
    pub(crate) async fn count_relatives(
        &mut self,
        index: IndexRef,
        parents: &[DocumentId],
    ) -> Result<Vec<usize>, TransactionError> {
        let recalled = self.recall::<usize>(Subject::Count(index.id), Starts::of(parents));
        let relatives = self.relatives(index, recalled.missing().ids, usize::MAX).await?;
        let counts = Vec::from_iter(relatives.iter().map(Vec::len));
        self.complete(recalled, counts).await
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
                        let mut held = 0;
                        for route in routes {
                            let found = self.spread(route, ids.clone()).await?;
                            self.hold_ids(&mut held, found.len()).await?;
                            all.extend(found);
                        }
                        ascending(all)
                    }
                    other => ascending(self.leg(other, Starts::of(&ids)).await?.lists.concat()),
                };
            }
            Ok(ids)
        })
    }

    /// Whether each start is visible and matches.
    pub(super) async fn test_starts(
        &mut self,
        filter: &Filter,
        starts: Starts<'_>,
    ) -> Result<Vec<Verdict>, TransactionError> {
        if let Some(record) = starts.unwritten() {
            return Box::pin(self.verdicts(filter, std::slice::from_ref(record))).await;
        }
        let mut verdicts = Vec::with_capacity(starts.ids.len());
        for ids in starts.ids.chunks(BATCH) {
            let found = self.verdicts_among(filter.collection, filter, ids.to_vec()).await?;
            verdicts.extend(ids.iter().map(|id| found.of(*id)));
        }
        Ok(verdicts)
    }

    /// Boxed, because routes nest.
    pub(super) fn follow_legs<'f>(&'f mut self, legs: &'f [Leg], starts: Starts<'f>) -> Evaluation<'f, Ends> {
        Box::pin(async move {
            let Some((first, others)) = legs.split_first() else {
                let ends = Ends::of(starts.ids.iter().map(|id| vec![*id]).collect());
                return Ok(Ends { has_unwritten: starts.unwritten().is_some(), ..ends });
            };
            let mut ends = self.leg(first, starts).await?;
            for leg in others {
                let has_unwritten = ends.take_unwritten(starts);
                let frontier = ascending(ends.lists.concat());
                let next = self.leg(leg, Starts::of(&frontier)).await?;
                let mut held = 0;
                for (ids, is_uncertain) in ends.lists.iter_mut().zip(&mut ends.is_uncertain) {
                    let places = Vec::from_iter(ids.iter().map(|id| frontier.partition_point(|other| other < id)));
                    let more = places.iter().map(|at| next.lists[*at].len()).sum();
                    self.hold_ids(&mut held, more).await?;
                    *is_uncertain |= places.iter().any(|at| next.is_uncertain[*at]);
                    *ids = places.iter().flat_map(|at| &next.lists[*at]).copied().collect();
                    ids.sort_unstable();
                    ids.dedup();
                }
                if has_unwritten {
                    let more = self.leg(leg, starts).await?;
                    ends.add(more, |_| true);
                }
            }
            Ok(ends)
        })
    }

    /// Follows the first of the legs if it leads to one record, so that the starts can share what lies beyond it.
    pub(super) async fn step_to_one(
        &mut self,
        legs: &[Leg],
        starts: Starts<'_>,
    ) -> Result<Option<StepToOne>, TransactionError> {
        if !legs.first().is_some_and(|leg| leg.is_to_one(self.catalog)) {
            return Ok(None);
        }
        let ends = self.follow_legs(&legs[..1], starts).await?;
        debug_assert!(ends.lists.iter().all(|ids| ids.len() <= 1), "the leg leads to one record");
        Ok(Some(StepToOne { frontier: ascending(ends.lists.concat()), ends }))
    }

    /// Reads the records of the next batch of [`pairs`], and removes that batch from `rest`. Long documents end a batch
    /// early, and the unwritten record has a batch of its own.
    pub(super) async fn take_batch<'p>(
        &mut self,
        collection: CollectionId,
        rest: &mut &'p [(DocumentId, usize)],
        unwritten: Option<&Record>,
    ) -> Result<Batch<'p>, TransactionError> {
        let all = *rest;
        let mut pairs = &all[..all.len().min(BATCH)];
        if let Some(record) = unwritten
            && let Some(at) = pairs.iter().position(|(id, _)| *id == record.id)
        {
            if at == 0 {
                *rest = &all[1..];
                return Ok(Batch { pairs: &all[..1], records: vec![record.clone()] });
            }
            pairs = &pairs[..at];
        }

        loop {
            let ids = ascending(pairs.iter().map(|(id, _)| *id).collect());
            let (records, count) = self.first_visible(collection, &ids).await?;
            let covered = pairs.iter().take_while(|(id, _)| *id <= ids[count - 1]).count();
            if covered >= count {
                *rest = &all[covered..];
                return Ok(Batch { pairs: &all[..covered], records });
            }
            // The pairs do not ascend, so the records that fit are not those of the first pairs.
            pairs = &pairs[..count];
        }
    }

    async fn leg(&mut self, leg: &Leg, starts: Starts<'_>) -> Result<Ends, TransactionError> {
        match leg {
            Leg::Hop(hop) => Ok(Ends::of(self.hop(hop, starts).await?)),
            Leg::Keep(filter) => {
                let verdicts = self.test_starts(filter, starts).await?;
                let mut ends = Ends::of(vec![Vec::new(); starts.ids.len()]);
                for (at, verdict) in verdicts.into_iter().enumerate() {
                    ends.is_uncertain[at] = verdict == Verdict::Undecided;
                    if verdict == Verdict::Yes {
                        ends.lists[at] = vec![starts.ids[at]];
                        ends.has_unwritten = starts.unwritten().is_some();
                    }
                }
                Ok(ends)
            }
            Leg::Reach(reach) => {
                let (reached, is_uncertain) = self.reach(reach, starts).await?;
                let lists = reached.into_iter().map(|found| found.into_iter().map(|(id, _)| id).collect()).collect();
                Ok(Ends { lists, is_uncertain, has_unwritten: reach.least == 0 && starts.unwritten().is_some() })
            }
            Leg::Union(routes) | Leg::Coalesce(routes) => {
                let mut ends = Ends::of(vec![Vec::new(); starts.ids.len()]);
                let mut held = 0;
                for route in routes {
                    let found = self.follow_legs(&route.legs, starts).await?;
                    let more = found.lists.iter().map(Vec::len).sum();
                    self.hold_ids(&mut held, more).await?;
                    match leg {
                        Leg::Union(_) => ends.add(found, |_| true),
                        _ => ends.add(found, |ids| ids.is_empty()),
                    }
                }
                Ok(ends)
            }
            Leg::First(among, keys) => self.first(among, keys, starts).await,
            Leg::Sorted(among, ..) => self.follow_legs(&among.legs, starts).await,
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
            let mut lists = vec![Vec::new(); starts.ids.len()];
            let mut rest = starts.ids;
            while !rest.is_empty() {
                // The starts have been admitted, and no rule masks a reference.
                for record in self.including_hidden().take_visible(hop.from, &mut rest).await? {
                    lists[starts.ids.partition_point(|id| *id < record.id)] = of(&record);
                }
            }
            lists
        } else {
            starts.records.iter().map(|record| of(record)).collect()
        };
        let visible = self.permitted(hop.target, AccessOperation::Read, lists.concat()).await?;
        lists.iter_mut().for_each(|ids| ids.retain(|id| visible.binary_search(id).is_ok()));
        Ok(lists)
    }
}

/// Each id with the position of a list that has it, by id.
pub(super) fn pairs(lists: Lists) -> Vec<(DocumentId, usize)> {
    let mut pairs = pairs_in_order(lists);
    // The stable sort merges runs.
    pairs.sort();
    pairs
}

/// As [`pairs`], in the order of the lists.
pub(super) fn pairs_in_order(lists: Lists) -> Vec<(DocumentId, usize)> {
    let mut pairs = Vec::with_capacity(lists.iter().map(Vec::len).sum());
    for (at, ids) in lists.into_iter().enumerate() {
        pairs.extend(ids.into_iter().map(|id| (id, at)));
    }
    pairs
}
