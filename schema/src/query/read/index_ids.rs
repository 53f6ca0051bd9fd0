//! Collects candidate ids: from one index, an intersection, a union or a semi-join.
//!
//! The ids are sorted, distinct and a superset of the matches. The residual filter is applied to their records.

use super::fetch::Fetch;
use super::{BATCH, Reader};
use crate::TransactionError;
use crate::query::planner::access_path::{Access, AccessPath, Element, ElementBound, SemiJoinRelation};
use crate::query::planner::key_ranges::key_ranges;
use crate::view::{IndexRef, ScanSource, Tried};
use std::collections::BTreeSet;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, Key, KeyRange, Value, ValueRef, key};

/// Entries per read.
const ENTRIES: usize = 10_000;
/// Entries that an intersection reads for each id that it might eliminate: the cost of fetching that document.
const NARROWING: usize = 4;
/// The minimum entries read from each further index, regardless of the number of ids.
const NARROWING_MIN: usize = 16;
/// How many candidates a subquery's filter may reject for each record that it may select.
const CANDIDATES_FOR_EACH_MATCH: usize = 16;

/// The ids that an access yields.
pub(super) struct CandidateIds {
    pub(super) ids: Vec<DocumentId>,
    /// The access was read completely. Otherwise the records must pass the whole filter.
    pub(super) complete: bool,
}

impl CandidateIds {
    fn at_most(self, most: usize) -> Tried<CandidateIds> {
        if self.ids.len() <= most { Tried::Done(self) } else { Tried::GaveUp }
    }
}

impl Reader<'_> {
    /// The elements of a path through an index, with their subqueries resolved. Other paths have none.
    pub(super) async fn resolved_elements(&mut self, path: &AccessPath) -> Result<Vec<Element>, TransactionError> {
        match &path.access {
            Access::Index { elements, .. } => self.resolve_subqueries(elements).await,
            _ => Ok(Vec::new()),
        }
    }

    /// Runs the subqueries among the bounds and replaces them with their ids.
    pub(super) async fn resolve_subqueries(&mut self, elements: &[Element]) -> Result<Vec<Element>, TransactionError> {
        Ok(self.resolve_within(elements, usize::MAX).await?.without_cutoff())
    }

    /// As [`Reader::resolve_subqueries`], but gives up if one of them is too large for `most`.
    pub(super) async fn resolve_within(
        &mut self,
        elements: &[Element],
        most: usize,
    ) -> Result<Tried<Vec<Element>>, TransactionError> {
        let mut resolved = Vec::with_capacity(elements.len());
        for element in elements {
            let bound = match &element.bound {
                ElementBound::Selected(access_path) => {
                    let mut reader = self.subquery_reader(access_path);
                    let selected = Box::pin(reader.matching_ids(access_path, most)).await?;
                    let Tried::Done(ids) = selected else { return Ok(Tried::GaveUp) };
                    ElementBound::Values(ids.into_iter().map(Value::Uuid).collect())
                }
                other => other.clone(),
            };
            resolved.push(Element { encoder: element.encoder.clone(), bound });
        }
        Ok(Tried::Done(resolved))
    }

    /// The reader for a subquery. Its ids are transient, so nothing is charged to this reader's budget.
    fn subquery_reader(&mut self, subquery: &AccessPath) -> Reader<'_> {
        let view = if subquery.is_of_rule { self.view.without_rules() } else { self.view.reborrow() };
        Reader { view, analysis: self.analysis, deadline: self.deadline, memory: self.memory.clone() }
    }

    /// The sorted ids of all records that match an access path and its filter.
    pub(super) async fn all_matching_ids(&mut self, path: &AccessPath) -> Result<Vec<DocumentId>, TransactionError> {
        Ok(self.matching_ids(path, usize::MAX).await?.without_cutoff())
    }

    /// As [`Reader::all_matching_ids`], but gives up if an index leads to more than `most` of them, or to far more
    /// candidates.
    async fn matching_ids(
        &mut self,
        access_path: &AccessPath,
        most: usize,
    ) -> Result<Tried<Vec<DocumentId>>, TransactionError> {
        let is_scan = matches!(access_path.access, Access::Documents { .. });
        let mut fetch = if is_scan {
            self.fetch_collection(access_path).await.timed()
        } else {
            let began = self.start_step();
            let slack = if access_path.residual.is_some() { CANDIDATES_FOR_EACH_MATCH } else { 1 };
            let candidates = self.candidate_ids(access_path, most.saturating_mul(slack)).await?;
            self.record_step(access_path, 0, began);
            let Tried::Done(candidates) = candidates else { return Ok(Tried::GaveUp) };
            if access_path.remaining_filter(candidates.complete).is_none() {
                return Ok(Tried::Done(candidates.ids));
            }
            Fetch::of_candidates(access_path, candidates)
        };
        let mut matching = Vec::new();
        while let Some(records) = self.fetch_matching(&mut fetch).await? {
            matching.extend(records.iter().map(|record| record.id));
            if !is_scan && matching.len() > most {
                return Ok(Tried::GaveUp);
            }
        }
        Ok(Tried::Done(matching))
    }

    /// As [`Reader::candidate_ids`], for one of a select's own paths. The search of a speculative path is an attempt, so
    /// all of `limits.rows_read_max` is left for its records.
    pub(super) async fn collect_ids(
        &mut self,
        access_path: &AccessPath,
        most: usize,
    ) -> Result<Tried<CandidateIds>, TransactionError> {
        let Some(attempt) = self.view.attempt_if(access_path.is_speculative) else { return Ok(Tried::GaveUp) };
        let candidates = self.candidate_ids(access_path, most).await;
        attempt.finish(&mut self.view, candidates)
    }

    /// The sorted, distinct ids that an access yields before filtering. It gives up if there are more than `most` ids or
    /// index entries.
    pub(super) async fn candidate_ids(
        &mut self,
        access_path: &AccessPath,
        most: usize,
    ) -> Result<Tried<CandidateIds>, TransactionError> {
        let mut complete = true;
        let mut ids = match &access_path.access {
            Access::Ids(ids) => self.view.screened(access_path.collection, ids.clone()).await?,
            Access::Index { index, unique, elements, rest, .. } => {
                let Tried::Done(elements) = self.resolve_within(elements, most).await? else {
                    return Ok(Tried::GaveUp);
                };
                let ranges = key_ranges(key::index(self.view.database(), *index), &elements, None);
                let ids = if *unique && rest.is_empty() {
                    self.points_and_ranges(access_path.index(), ranges, &elements, most).await?
                } else if self.view.has_posting_lists(access_path.index()) {
                    Box::pin(self.listed_ids(access_path.index(), ranges, most)).await?
                } else {
                    self.entries(access_path.index(), ranges, most).await?
                };
                // The scan was cut short, so the result is incomplete even if few distinct ids remain.
                if ids.len() > most {
                    self.record_step(access_path, ids.len(), None);
                    return Ok(Tried::GaveUp);
                }
                ids
            }
            Access::SemiJoin { relation, from } => {
                let mut reader = self.subquery_reader(from);
                let Tried::Done(selected) = Box::pin(reader.matching_ids(from, most)).await? else {
                    return Ok(Tried::GaveUp);
                };
                let ids = reader.semi_join(relation, from.collection, &selected, access_path.collection).await?;
                self.view.screened(access_path.collection, ids).await?
            }
            Access::Intersection(parts) => {
                let Tried::Done(candidates) = Box::pin(self.intersect(parts, most)).await? else {
                    return Ok(Tried::GaveUp);
                };
                complete = candidates.complete;
                candidates.ids
            }
            Access::Union { parts, .. } => {
                let mut ids = Vec::new();
                for part in parts {
                    let Tried::Done(candidates) = Box::pin(self.candidate_ids(part, most)).await? else {
                        return Ok(Tried::GaveUp);
                    };
                    ids.extend(candidates.ids);
                    complete &= candidates.complete;
                }
                ids
            }
            Access::Documents { .. } | Access::Links { .. } | Access::Route(_) => {
                unreachable!("collections are streamed, links and routes belong to a parent")
            }
        };
        ids.sort_unstable();
        ids.dedup();
        self.record_step(access_path, ids.len(), None);
        Ok(CandidateIds { ids, complete }.at_most(most))
    }

    /// Intersects the ids of the parts. A part that is too large is left to the filter.
    async fn intersect(&mut self, parts: &[AccessPath], most: usize) -> Result<Tried<CandidateIds>, TransactionError> {
        let (first, others) = parts.split_first().expect("an intersection has parts");
        let Tried::Done(mut candidates) = self.candidate_ids(first, most).await? else { return Ok(Tried::GaveUp) };
        for part in others {
            let (Some(least), Some(greatest)) = (candidates.ids.first(), candidates.ids.last()) else { break };
            let most = candidates.ids.len() * NARROWING + NARROWING_MIN;
            let span = self.between(part, *least, *greatest);
            if let Some(range) = self.listed_range(part)
                && self
                    .view
                    .narrow_by_list(part.index(), (&range, span.as_ref().unwrap_or(&range)), &mut candidates.ids)
                    .await?
            {
                self.record_step(part, candidates.ids.len(), None);
                continue;
            }
            let found = match span {
                // The entries are ordered by id, so only the span of the candidates is read.
                Some(range) => {
                    let ids = self.entries(part.index(), vec![range], most).await?;
                    self.record_step(part, ids.len(), None);
                    CandidateIds { ids, complete: true }.at_most(most)
                }
                None => self.candidate_ids(part, most).await?,
            };
            let Tried::Done(found) = found else {
                candidates.complete = false;
                continue;
            };
            candidates.complete &= found.complete;
            // Planted bug: ids that only one index yields are kept.
            if mutant("index-intersection-keeps-nonmatches") {
                candidates.ids.extend(found.ids);
                candidates.ids.sort_unstable();
                candidates.ids.dedup();
                continue;
            }
            let mut others = found.ids.into_iter().peekable();
            candidates.ids.retain(|id| {
                while others.next_if(|other| other < id).is_some() {}
                others.peek() == Some(id)
            });
        }
        Ok(Tried::Done(candidates))
    }

    /// The range of an access that reads one word or one trigram.
    fn listed_range(&self, access_path: &AccessPath) -> Option<KeyRange> {
        let Access::Index { index, elements, .. } = &access_path.access else { return None };
        let is_plain = |element: &Element| matches!(element.bound, ElementBound::Values(_) | ElementBound::Prefix(_));
        if !self.view.has_posting_lists(access_path.index()) || !elements.iter().all(is_plain) {
            return None;
        }
        let mut ranges = key_ranges(key::index(self.view.database(), *index), elements, None);
        ranges.pop().filter(|_| ranges.is_empty())
    }

    /// As [`Reader::entries`], from posting lists where there are some.
    async fn listed_ids(
        &mut self,
        index: IndexRef,
        ranges: Vec<KeyRange>,
        most: usize,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let (mut ids, mut unlisted, enough) = (Vec::new(), Vec::new(), most.saturating_add(1));
        let lists = self.view.posting_lists(index, &ranges, enough).await?;
        for (range, list) in ranges.into_iter().zip(lists) {
            match list {
                Some(list) => list.append_ids(enough - ids.len(), &mut ids),
                None => unlisted.push(range),
            }
            self.memory.check(size_of_val(ids.as_slice()))?;
        }
        if ids.len() <= most {
            ids.extend(self.entries(index, unlisted, most).await?);
        }
        Ok(ids)
    }

    /// The key range for ids between two bounds, if the access's entries are ordered by id.
    fn between(&self, access_path: &AccessPath, least: DocumentId, greatest: DocumentId) -> Option<KeyRange> {
        let Access::Index { index, unique: false, elements, rest, .. } = &access_path.access else { return None };
        let one = |element: &Element| matches!(&element.bound, ElementBound::Values(values) if values.len() == 1);
        if !rest.is_empty() || !elements.iter().all(one) {
            return None;
        }
        let prefix = key_ranges(key::index(self.view.database(), *index), elements, None).pop()?.start.into_vec();
        let at = |id: DocumentId| {
            let mut key = prefix.clone();
            key::push_id(&mut key, id);
            key
        };
        Some(KeyRange::inclusive(at(least).into(), &at(greatest)))
    }

    async fn points_and_ranges(
        &mut self,
        index: IndexRef,
        ranges: Vec<KeyRange>,
        elements: &[Element],
        most: usize,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let has_null = |element: &Element| match &element.bound {
            ElementBound::Values(values) => values.iter().any(Value::is_null),
            ElementBound::Range { .. }
            | ElementBound::Prefix(_)
            | ElementBound::Intervals(_)
            | ElementBound::Words(_) => true,
            ElementBound::Parent | ElementBound::Selected(_) => false,
        };
        // During a mutation records may share a unique key, and all but one have entries after it.
        if elements.iter().any(has_null) || self.view.has_writes() {
            return self.entries(index, ranges, most).await;
        }
        // Each range contains only its start key.
        let keys: Vec<Key> = ranges.into_iter().map(|range| range.start).collect();
        Ok(self.view.unique(index, &keys).await?.into_iter().flatten().collect())
    }

    /// The id of each entry in the ranges. Stops once there are more than `most`.
    async fn entries(
        &mut self,
        index: IndexRef,
        ranges: Vec<KeyRange>,
        most: usize,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let mut ids = Vec::new();
        let enough = most.saturating_add(1);
        if ranges.len() == 1 {
            let mut stream =
                self.view.scan(ScanSource::Index(index), ranges.into_iter().next().expect("there is one"), false);
            loop {
                let rows = stream.next(&mut self.view, ENTRIES.min(enough - ids.len())).await?;
                if rows.is_empty() {
                    return Ok(ids);
                }
                for id in rows.ids() {
                    ids.push(id?);
                }
                self.memory.check(size_of_val(ids.as_slice()))?;
            }
        }
        for ranges in ranges.chunks(BATCH) {
            if ids.len() > most {
                break;
            }
            let found = self.view.ids_in_ranges(index, ranges.to_vec(), enough).await?;
            ids.extend(found.into_iter().flatten());
            self.memory.check(size_of_val(ids.as_slice()))?;
        }
        Ok(ids)
    }

    async fn semi_join(
        &mut self,
        relation: &SemiJoinRelation,
        collection: CollectionId,
        selected: &[DocumentId],
        target: CollectionId,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let mut ids = BTreeSet::new();
        // One walk from all of them meets each record once.
        let batch = if let SemiJoinRelation::Route(_) = relation { usize::MAX } else { BATCH };
        for selected in selected.chunks(batch) {
            self.check_deadline()?;
            match *relation {
                SemiJoinRelation::Route(ref inverse) => ids.extend(self.view.spread(inverse, selected.to_vec()).await?),
                SemiJoinRelation::Reference(field) => {
                    let mut fetch = Fetch::of_ids(collection, selected, None);
                    while let Some(records) = self.fetch_matching(&mut fetch).await? {
                        for record in records {
                            if let ValueRef::Uuid(id) = record.document().field(field) {
                                ids.insert(id);
                            }
                        }
                    }
                }
                SemiJoinRelation::Links(index) => {
                    let found = self.view.relatives(IndexRef::new(index, target), selected, usize::MAX).await?;
                    ids.extend(found.into_iter().flatten());
                }
            }
        }
        Ok(ids.into_iter().collect())
    }
}
