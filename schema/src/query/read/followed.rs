//! The pages of a select over a computed relation. In the order of ids or depths, only their own records are fetched.

use super::Reader;
use super::page::Pages;
use super::selection::Page;
use super::top_k::TopK;
use crate::TransactionError;
use crate::filter::Route;
use crate::query::planner::SelectPlan;
use crate::query::planner::access_path::Access;
use crate::query::select::Outputs;
use crate::view::{Reached, Record};
use vivarium_storage::DocumentId;

/// What the meter is charged for offering one record.
const OFFER_STEPS: usize = 64;

impl Reader<'_> {
    /// The pages of any relation, one for each of `parents`, and for a `reach` the depth of each of their records.
    pub(super) async fn pages_with_depths(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
        parents: &[DocumentId],
    ) -> Result<(Pages, Vec<u32>), TransactionError> {
        match &list.access_path.access {
            Access::Route(route) if outputs != Outputs::default() => {
                Box::pin(self.followed_pages(list, route, outputs, parents)).await
            }
            _ => Ok((self.related_pages(list, outputs, parents).await?, Vec::new())),
        }
    }

    async fn followed_pages(
        &mut self,
        list: &SelectPlan,
        route: &Route,
        outputs: Outputs,
        parents: &[DocumentId],
    ) -> Result<(Pages, Vec<u32>), TransactionError> {
        let began = self.start_step();
        let mut distinct = parents.to_vec();
        distinct.sort_unstable();
        distinct.dedup();
        let mut reached = self.view.follow_with_depths(route, &distinct).await?;
        let mut pages = if list.order.needs_no_record() || is_only_total(outputs) {
            self.record_step(&list.access_path, reached.iter().map(Vec::len).sum(), None);
            self.pages_of_ids(list, outputs, &mut reached).await?
        } else {
            let ids = reached.iter().map(|found| found.iter().map(|(id, _)| *id).collect()).collect();
            self.top_k_pages(list, ids).await?
        };
        self.record_step(&list.access_path, 0, began);
        let mut depths = Vec::with_capacity(pages.records.len());
        for (page, found) in pages.pages.iter().zip(&reached) {
            let records = pages.records.get(page.start..page.start + page.count).unwrap_or_default();
            depths.extend(records.iter().map(|record| depth_of(found, record)));
        }
        if outputs.cursors && list.order.needs_no_record() {
            pages.keys =
                pages.records.iter().zip(&depths).map(|(it, depth)| list.order.depth_key(it.id, *depth)).collect();
        } else if outputs.cursors {
            pages.keys = self.sort_keys(&list.order, &pages.records).await?;
        }
        if !route.has_depths() {
            depths.clear();
        }
        let place = |parent: &DocumentId| pages.pages[distinct.partition_point(|other| other < parent)];
        pages.pages = parents.iter().map(place).collect();
        Ok((pages, depths))
    }

    /// The page of each parent in an order that needs no record.
    async fn pages_of_ids(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
        reached: &mut Reached,
    ) -> Result<Pages, TransactionError> {
        if let Some(filter) = list.access_path.residual.as_ref().filter(|filter| !filter.is_trivial()) {
            self.view.retain_matching(filter, reached).await?;
        }
        let mut records = Vec::new();
        let mut pages: Vec<Page> = Vec::with_capacity(reached.len());
        for found in reached.iter() {
            if is_only_total(outputs) {
                pages.push(Page { total: found.len() as u64, ..Page::default() });
                continue;
            }
            let mut top_k = TopK::for_offers(&list.window, found.len());
            for (id, depth) in found {
                top_k.offer(list.order.depth_key(*id, *depth), || Record::without_document(*id));
            }
            pages.push(top_k.page(&mut records));
            self.view.charge(found.len() * OFFER_STEPS).await?;
        }
        if !outputs.records {
            records.clear();
        }
        Ok(Pages { records: self.with_documents(list.access_path.collection, records).await?, keys: Vec::new(), pages })
    }
}

fn is_only_total(outputs: Outputs) -> bool {
    outputs == Outputs { total: true, ..Outputs::default() }
}

/// The depth of one of the records that a walk has found.
pub(super) fn depth_of(found: &[(DocumentId, u32)], record: &Record) -> u32 {
    found[found.partition_point(|(id, _)| *id < record.id)].1
}
