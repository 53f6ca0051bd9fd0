//! The page of an order by distance, from the records that are near enough to be on it.
//!
//! Invariant: reading stops only when the page, and one more record, are nearer than every record that was not read.

use super::Reader;
use super::fetch::Fetch;
use super::index_ids::CandidateIds;
use super::page::PageRecords;
use super::top_k::TopK;
use crate::TransactionError;
use crate::query::planner::SelectPlan;
use crate::query::planner::access_path::{Access, Element, ElementBound};
use crate::query::planner::key_ranges::key_ranges;
use crate::query::planner::place::Circles;
use crate::search::cell;
use crate::search::point::METERS_MAX;
use crate::view::Tried;
use std::collections::BTreeSet;
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DocumentId, KeyRange, Value, ValueRef, key};

/// A circle that is too small costs one batch of seeks, and one that is too large all of its records.
const FIRST_METERS: f64 = 100.0;
const GROWTH: f64 = 4.0;
/// A guessed circle is given up if it has more entries than this for each wanted record.
const GUESSED_ENTRIES: usize = 32;
/// More than a key rounds a point.
const KEY_METERS: f64 = 0.1;

/// The matching records that have been read so far.
pub(super) struct Neighbours<'a> {
    list: &'a SelectPlan,
    top_k: TopK<'a>,
    /// The least distances behind the cursor `after`, ascending: those of the page, and one more.
    distances: Vec<f64>,
}

impl<'a> Neighbours<'a> {
    pub(super) fn new(list: &'a SelectPlan) -> Neighbours<'a> {
        Neighbours { list, top_k: TopK::new(&list.window), distances: Vec::new() }
    }

    /// The records that make the page, and one more.
    pub(super) fn needed(&self) -> usize {
        self.top_k.wanted() + 1
    }

    /// The number of records that have matched.
    pub(super) fn matches(&self) -> usize {
        self.top_k.within + self.top_k.earlier + self.top_k.later
    }

    /// The distance beyond which no record matters; infinite until there are enough.
    pub(super) fn reach(&self) -> f64 {
        self.distances.get(self.top_k.wanted()).copied().unwrap_or(f64::INFINITY)
    }
}

impl Reader<'_> {
    /// Reads ever larger circles. It gives up if the page may have nulls, or the plan's own access path reads less.
    pub(super) async fn page_by_circles(
        &mut self,
        list: &SelectPlan,
        circles: &Circles,
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let (mut neighbours, mut read) = (Neighbours::new(list), BTreeSet::new());
        let wanted = neighbours.needed();
        let mut guess = self.guessed_meters(circles, wanted).await?;
        let mut meters = guess.unwrap_or(FIRST_METERS);
        loop {
            let (circle, began, is_guessed) = (circles.within(meters), self.start_step(), guess.take().is_some());
            let most = if is_guessed { wanted * GUESSED_ENTRIES } else { list.access_path.rows as usize };
            // An analysis knows a step by its address, and this one is temporary.
            let analysis = self.analysis.take();
            let found = self.candidate_ids(&circle, most).await;
            self.analysis = analysis;
            let mut ids = match found? {
                Tried::Done(CandidateIds { ids, .. }) => ids,
                Tried::GaveUp if is_guessed => {
                    meters = FIRST_METERS;
                    continue;
                }
                Tried::GaveUp => return Ok(Tried::GaveUp),
            };
            ids.retain(|id| read.insert(*id));
            self.add_neighbours(&mut neighbours, Fetch::of_ids(circle.collection, &ids, circle.residual.as_ref()))
                .await?;
            self.record_step(&circles.access_path, ids.len(), began);
            let reach = neighbours.reach();
            if reach <= meters || reach.is_finite() && mutant("nearest-stops-at-the-cover") {
                return self.page_of_neighbours(neighbours).await.map(Tried::Done);
            }
            if meters >= METERS_MAX {
                return Ok(Tried::GaveUp);
            }
            meters = reach.min(meters * GROWTH);
        }
    }

    /// A radius that holds `wanted` entries, from those next to the centre in the index. They are near it, and often the nearest.
    async fn guessed_meters(&mut self, circles: &Circles, wanted: usize) -> Result<Option<f64>, TransactionError> {
        let Access::Index { index, elements, .. } = &circles.access_path.access else { return Ok(None) };
        let is_listed = |element: &Element| matches!(element.bound, ElementBound::Values(_));
        let Some((point, leading)) = elements.split_last().filter(|(_, leading)| leading.iter().all(is_listed)) else {
            return Ok(None);
        };
        let [all] = &key_ranges(key::index(self.view.database(), *index), leading, None)[..] else { return Ok(None) };
        let mut middle = all.start.to_vec();
        point.encoder.encode(ValueRef::Bytes(&cell::of_point(circles.centre)), &mut middle);
        let before = KeyRange { start: all.start.clone(), end: middle.as_slice().into() };
        let after = KeyRange { start: middle.into(), end: all.end.clone() };
        let scans = [(before, true), (after, false)].map(|(range, reverse)| Scan { range, reverse, limit: wanted });
        let meters = |mut bytes: &[u8]| match key::decode(&mut bytes, point.encoder.direction) {
            Ok(Value::Bytes(key)) => Some(circles.centre.meters(cell::to_point(key.try_into().ok()?))),
            _ => None,
        };
        let entries = self.view.entries(circles.access_path.index(), &scans).await?;
        let mut found = Vec::from_iter(entries.iter().flatten().filter_map(|it| meters(&it.key()[all.start.len()..])));
        found.sort_by(f64::total_cmp);
        Ok(found.get(wanted - 1).map(|meters| meters + KEY_METERS))
    }

    /// The ids on the page of each parent, or on the single one, without those whose distance is null.
    pub(super) async fn nearest_ids(
        &mut self,
        list: &SelectPlan,
        parents: Option<&[DocumentId]>,
    ) -> Result<Vec<Vec<(DocumentId, f64)>>, TransactionError> {
        let found = match parents {
            Some(parents) => self.related_pages(list, list.outputs, parents).await?,
            None => self.root_page(list, list.outputs).await?,
        };
        let id = |at: usize| list.order.distance(&found.keys[at]).map(|distance| (found.records[at].id, distance));
        Ok(found.pages.iter().map(|page| (page.start..page.start + page.count).filter_map(id).collect()).collect())
    }

    /// Reads records, and keeps those that match.
    pub(super) async fn add_neighbours(
        &mut self,
        neighbours: &mut Neighbours<'_>,
        mut fetch: Fetch<'_>,
    ) -> Result<(), TransactionError> {
        let Neighbours { list, top_k, distances } = neighbours;
        while let Some(records) = self.fetch_matching(&mut fetch).await? {
            let keys = self.sort_keys(&list.order, &records).await?;
            let later = keys.iter().filter(|key| list.window.after.as_ref().is_none_or(|after| **key > after.position));
            distances.extend(later.filter_map(|key| list.order.distance(key)).filter(|distance| !distance.is_nan()));
            distances.sort_by(f64::total_cmp);
            distances.truncate(top_k.wanted() + 1);
            self.keep_best(top_k, records, keys)?;
        }
        Ok(())
    }

    /// The page, whose total counts only what was read.
    pub(super) async fn page_of_neighbours(
        &mut self,
        neighbours: Neighbours<'_>,
    ) -> Result<PageRecords, TransactionError> {
        let mut records = Vec::new();
        let page = neighbours.top_k.page(&mut records);
        Ok((self.with_documents(neighbours.list.access_path.collection, records).await?, page))
    }
}
