//! The pages of a select over a computed relation. In the order of ids, depths or places, only their own records are fetched.

use super::Reader;
use super::page::Pages;
use super::selection::Page;
use super::top_k::TopK;
use crate::TransactionError;
use crate::filter::Route;
use crate::query::Order;
use crate::query::planner::SelectPlan;
use crate::query::planner::access_path::Access;
use crate::query::select::Outputs;
use crate::view::{Placed, Reached, Record};
use vivarium_storage::{DocumentId, ValueRef};

/// What the meter is charged for offering one record.
const OFFER_STEPS: usize = 64;

/// The records that a route leads to from each distinct parent.
struct Followed {
    reached: Reached,
    /// For an order by place: the same records with their places, ascending by id.
    placed: Option<Vec<Vec<Placed>>>,
}

impl Followed {
    /// The sort key of one of a parent's records, in an order that needs no record.
    fn key(&self, order: &Order, parent: usize, id: DocumentId, depth: u32) -> Vec<u8> {
        let Some(placed) = &self.placed else { return order.route_key(id, ValueRef::Int(depth.into())) };
        let at = placed[parent].partition_point(|other| other.id < id);
        order.route_key(id, ValueRef::Bytes(&placed[parent][at].place))
    }
}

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
        let mut followed = self.followed(&list.order, route, &distinct).await?;
        let mut pages = if list.order.needs_no_record() || is_only_total(outputs) {
            self.record_step(&list.access_path, followed.reached.iter().map(Vec::len).sum(), None);
            self.pages_of_ids(list, outputs, &mut followed).await?
        } else {
            let ids = followed.reached.iter().map(|found| found.iter().map(|(id, _)| *id).collect()).collect();
            self.top_k_pages(list, ids).await?
        };
        self.record_step(&list.access_path, 0, began);
        let mut depths = Vec::with_capacity(pages.records.len());
        let mut owners = Vec::with_capacity(pages.records.len());
        for (parent, (page, found)) in pages.pages.iter().zip(&followed.reached).enumerate() {
            let records = pages.records.get(page.start..page.start + page.count).unwrap_or_default();
            depths.extend(records.iter().map(|record| depth_of(found, record)));
            owners.resize(depths.len(), parent);
        }
        if outputs.cursors && list.order.needs_no_record() {
            let mut keys = Vec::with_capacity(depths.len());
            let add = |at: usize| {
                keys.push(followed.key(&list.order, owners[at], pages.records[at].id, depths[at]));
                keys[at].len()
            };
            self.view.repeat_holding(depths.len(), &mut 0, add).await?;
            pages.keys = keys;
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

    async fn followed(
        &mut self,
        order: &Order,
        route: &Route,
        parents: &[DocumentId],
    ) -> Result<Followed, TransactionError> {
        if !order.is_by_place() {
            return Ok(Followed { reached: self.view.follow_with_depths(route, parents).await?, placed: None });
        }
        let mut placed = self.view.follow_with_places(route, parents).await?;
        placed.iter_mut().for_each(|list| list.sort_unstable_by_key(|it| it.id));
        let reached = placed.iter().map(|list| list.iter().map(|it| (it.id, 0)).collect()).collect();
        Ok(Followed { reached, placed: Some(placed) })
    }

    /// The page of each parent in an order that needs no record.
    async fn pages_of_ids(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
        followed: &mut Followed,
    ) -> Result<Pages, TransactionError> {
        if let Some(filter) = list.access_path.residual.as_ref().filter(|filter| !filter.is_trivial()) {
            self.view.retain_matching(filter, &mut followed.reached).await?;
        }
        let mut records = Vec::new();
        let mut pages: Vec<Page> = Vec::with_capacity(followed.reached.len());
        for (parent, found) in followed.reached.iter().enumerate() {
            if is_only_total(outputs) {
                pages.push(Page { total: found.len() as u64, ..Page::default() });
                continue;
            }
            let mut top_k = TopK::for_offers(&list.window, found.len());
            let mut key_bytes = 0;
            for (id, depth) in found {
                let key = followed.key(&list.order, parent, *id, *depth);
                key_bytes += key.len();
                top_k.offer(key, || Record::without_document(*id));
            }
            pages.push(top_k.page(&mut records));
            self.view.charge(found.len() * OFFER_STEPS + key_bytes).await?;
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
