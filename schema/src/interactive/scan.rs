//! The reads of an interactive transaction: scans in batches, records by id, and links.

use super::Interactive;
use super::filtered::Condition;
use crate::catalog::{Collection, FieldKind};
use crate::database::request::prepared_operation::binder;
use crate::filter::{Criterion, Operator};
use crate::plan::bind::Binder;
use crate::plan::explain::SelectExplainer;
use crate::plan::variables::Variables;
use crate::query::order::{OrderKey, OrderLeaf, OrderStep, ReorderedEnum};
use crate::query::planner::access_path::AccessPath;
use crate::query::read::batches::Batches;
use crate::query::{Order, Reader, Select, SelectPlan, Window};
use crate::search::distance::Origin;
use crate::view::{IndexRef, PathAttempt, Record, Statistics};
use crate::{ApiError, Code, TransactionError};
use std::collections::VecDeque;
use std::sync::Arc;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// The largest limit that a top-k sort serves. Beyond it the caller sorts.
const TOP_MAX: u32 = 10_000;

/// The records to scan.
#[derive(Clone, Debug)]
pub struct Query {
    /// Their collection.
    pub collection: CollectionId,
    /// The conditions that all records must satisfy.
    pub criteria: Vec<Criterion>,
    /// The requested order: see [`Scan::is_ordered`]. Ties come in any order.
    pub order: Vec<SortKey>,
    /// The number of leading records needed. Ignored if the scan is not ordered.
    pub limit: Option<u32>,
}

/// A scalar or an enum to sort by.
#[derive(Clone, Debug)]
pub struct SortKey {
    /// The path from the record through embedded values.
    pub path: Vec<FieldId>,
    /// The sort direction.
    pub direction: Direction,
    /// Whether nulls come before all values, whatever the direction.
    pub nulls_first: bool,
}

/// The records whose positions are nearest to an origin, and after those the ones with null.
///
/// A `Vector` needs no `@vector`: see [`Target::rank`](crate::search::vector::Target::rank). A bound on the distance is
/// a criterion with [`Operator::Near`].
#[derive(Clone, Debug)]
pub struct Nearest {
    /// The path from the record through embedded values.
    pub path: Vec<FieldId>,
    /// What distances are measured from.
    pub origin: Origin,
    /// How many are needed.
    pub count: u32,
}

/// A planned scan and its position. It belongs to the transaction that made it.
pub struct Scan {
    /// Read one after the other.
    parts: VecDeque<Batches>,
    is_ordered: bool,
    left: usize,
    condition: Option<Arc<Condition>>,
}

impl Scan {
    /// Whether its records come in the order of its query.
    pub fn is_ordered(&self) -> bool {
        self.is_ordered
    }

    /// Makes a scan without an order return its first records before it has found all: its caller may stop early.
    pub fn read_in_pieces(&mut self) {
        self.parts.iter_mut().for_each(Batches::read_in_pieces);
    }

    /// How its first part finds records.
    pub(super) fn access_path(&self) -> &AccessPath {
        &self.parts[0].plan.access_path
    }

    /// The plan of its first part.
    pub(super) fn into_plan(mut self) -> Option<SelectPlan> {
        self.parts.pop_front().map(|part| part.plan)
    }

    /// Whether it is known without a read that no records follow.
    pub fn has_ended(&self) -> bool {
        self.left == 0 || self.parts.iter().all(Batches::has_ended)
    }
}

impl Interactive {
    /// Plans a scan. Nothing is read but statistics.
    ///
    /// # Errors
    /// `FORBIDDEN` for a collection that the caller may not list, or a field that it may not filter or sort by;
    /// `QUERY_TOO_COMPLEX` for a full scan that `limits.refuse_scans` forbids.
    pub fn scan(&self, query: &Query) -> Result<Scan, ApiError> {
        self.scan_from(query, None)
    }

    /// As [`Interactive::scan`] of a query without an order. It may leave out all but the nearest records.
    ///
    /// # Errors
    /// As [`Interactive::scan`].
    pub fn scan_nearest(&self, query: &Query, nearest: &Nearest) -> Result<Scan, ApiError> {
        self.scan_from(query, Some(nearest).filter(|nearest| nearest.count <= TOP_MAX))
    }

    /// Plans a scan of all records in order, for a caller that will probably stop near the query's limit. `None` if
    /// no index has that order, or if [`Interactive::scan`] fails.
    pub fn scan_leading(&self, query: &Query) -> Option<Scan> {
        let mut scan = self.scan(query).ok().filter(Scan::is_ordered)?;
        if !scan.parts.iter().all(|part| part.plan.has_cheap_pages()) {
            return None;
        }
        // The caller may reject most records, so an index for the criteria is safer than one for the order alone.
        let scans = |scan: &Scan| scan.parts.iter().any(|part| part.plan.access_path.scans);
        if scans(&scan) && !scans(&self.scan(&Query { limit: None, ..query.clone() }).ok()?) {
            return None;
        }
        scan.parts.iter_mut().for_each(Batches::read_past_window);
        Some(Scan { left: if mutant("join-reads-only-its-limit") { scan.left } else { usize::MAX }, ..scan })
    }

    fn scan_from(&self, query: &Query, nearest: Option<&Nearest>) -> Result<Scan, ApiError> {
        let collection = self.offering(query.collection, "list", |collection| collection.operations.list)?;
        let (variables, statistics) = (Variables::default(), Statistics::of(self.database.node()));
        let mut binder = binder(&self.database, &self.caller, &variables, &statistics);
        binder.planner.lists_are_keys = true;
        binder.planner.policy.take_if(|_| mutant("sql-scan-ignores-rules"));
        let planner = ScanPlanner { binder, collection, limit: query.limit.filter(|limit| *limit <= TOP_MAX) };
        let parts = match nearest {
            Some(nearest) => Some([planner.nearest(&query.criteria, nearest)?].into()),
            None => planner.ordered(&query.criteria, &query.order)?,
        };
        let condition = if nearest.is_none() { self.condition(query.collection, &query.criteria) } else { None };
        let scan = match parts {
            Some(parts) => Scan {
                parts,
                is_ordered: true,
                left: query.limit.map_or(usize::MAX, |limit| limit as usize),
                condition,
            },
            None => {
                let part = ScanPlanner { limit: None, ..planner }.part(&query.criteria, Vec::new())?;
                Scan { parts: [part].into(), is_ordered: false, left: usize::MAX, condition }
            }
        };
        if self.database.limits().refuse_scans {
            let binder = self::binder(&self.database, &self.caller, &variables, &statistics);
            for part in &scan.parts {
                binder.warn_of_scans(&part.plan, &collection.plural, &mut Vec::new())?;
            }
        }
        Ok(scan)
    }

    /// Whether the caller's rules may hide records of a collection, or fields of some records.
    pub fn may_hide(&self, collection: CollectionId) -> bool {
        self.caller.policy().is_some_and(|policy| policy.read_conditions(collection).next().is_some())
    }

    /// The estimated record count of a collection, hidden ones included. For planning; it must not be shown.
    /// The first call after a start counts the records.
    pub fn estimate(&self, collection: CollectionId) -> Option<u64> {
        Statistics::of(self.database.node()).counted_records(self.database.id(), collection)
    }

    /// The records and index entries that it has read, hidden ones included. For planning; it must not be shown.
    pub fn rows_read(&self) -> u64 {
        self.transaction.rows_read() + self.transaction.speculative_rows_read()
    }

    /// How many more `limits.rows_read_max` allows. For planning; it must not be shown.
    pub fn reads_left(&self) -> u64 {
        self.database.limits().rows_read_max.saturating_sub(self.transaction.rows_read())
    }

    /// Begins reads that may turn out to be speculative; `None` if they must not be tried.
    pub fn attempt(&mut self) -> Option<PathAttempt> {
        // The reads may be of catalogs alone, so this does not count as a use of records.
        self.caller.view(&self.database, &mut self.transaction).attempt()
    }

    /// Counts the reads of an attempt against `limits.speculative_rows_max` instead of `limits.rows_read_max`.
    pub fn count_as_speculative(&mut self, attempt: PathAttempt) {
        attempt.refund(&mut self.caller.view(&self.database, &mut self.transaction));
    }

    /// Whether a search for the nearest is spared most records by the vector cache. For planning.
    pub fn caches_vectors(&mut self, collection: CollectionId, path: &[FieldId], origin: &Origin) -> bool {
        matches!(origin, Origin::Vector(target) if self.view().caches_all_vectors((collection, path), target))
    }

    /// The access paths of a scan that has not begun, one on each line.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may see plans.
    pub fn explain(&self, scan: &Scan) -> Result<Vec<String>, ApiError> {
        if !self.has_diagnostics() {
            return Err(ApiError::new(Code::Forbidden, "Only admins may see plans."));
        }
        let explainer = SelectExplainer { catalog: &self.caller.schema.catalog, analysis: None };
        Ok(scan.parts.iter().flat_map(|part| explainer.lines(&part.plan)).collect())
    }

    /// The next records of a scan; none at its end. They hold hidden fields too: show only those of [`Interactive::catalog`].
    ///
    /// # Errors
    /// Those of [`Reader::read`].
    pub fn next<'f>(&'f mut self, scan: &'f mut Scan) -> BoxFuture<'f, Result<Vec<Record>, TransactionError>> {
        Box::pin(async move {
            let read = self.begin_filtered(scan.condition.as_ref());
            let records = self.next_batch(scan).await;
            self.end_filtered(read);
            records
        })
    }

    async fn next_batch(&mut self, scan: &mut Scan) -> Result<Vec<Record>, TransactionError> {
        while let Some(part) = scan.parts.front_mut().filter(|_| scan.left > 0) {
            let (deadline, memory_bytes_max) = (self.deadline, self.database.limits().memory_bytes_max);
            if part.is_new() {
                self.database.note_use(&part.plan.indexes());
            }
            match part.next(&mut Reader::new(self.view(), deadline, memory_bytes_max)).await? {
                None => drop(scan.parts.pop_front()),
                Some(records) if records.is_empty() => {}
                Some(mut records) => {
                    records.truncate(scan.left);
                    scan.left -= records.len();
                    return Ok(records);
                }
            }
        }
        Ok(Vec::new())
    }

    /// Fetches records by ids that came from a reference or a write; `None` for an absent or hidden record.
    ///
    /// # Errors
    /// Transaction errors.
    pub fn get<'f>(
        &'f mut self,
        collection: CollectionId,
        ids: &'f [DocumentId],
    ) -> BoxFuture<'f, Result<Vec<Option<Record>>, TransactionError>> {
        Box::pin(async move { self.view().records(collection, ids).await })
    }

    /// Whether a stored reference to the collection may lead to a record that the caller does not see.
    pub fn hides(&mut self, collection: CollectionId) -> bool {
        self.view().hides(collection)
    }

    /// The visible records that a many-to-many field links to each of `records`.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may read the field on all records; transaction errors.
    pub fn links<'f>(
        &'f mut self,
        (collection, field): (CollectionId, FieldId),
        records: &'f [Record],
    ) -> BoxFuture<'f, Result<Vec<Vec<DocumentId>>, TransactionError>> {
        Box::pin(async move {
            let field = self.catalog().collection(collection).and_then(|collection| collection.field(field));
            let Some(FieldKind::ManyToMany { target, links, .. }) =
                field.filter(|field| field.is_queryable()).map(|field| field.kind)
            else {
                return Err(ApiError::new(Code::Forbidden, "You may not list these links.").into());
            };
            let parents: Vec<DocumentId> = records.iter().map(|record| record.id).collect();
            self.view().relatives(IndexRef::new(links, target), &parents, usize::MAX).await
        })
    }
}

struct ScanPlanner<'a> {
    binder: Binder<'a>,
    /// The collection in the caller's API.
    collection: &'a Collection,
    limit: Option<u32>,
}

impl ScanPlanner<'_> {
    /// The parts that yield the records in this order; `None` if that would need a full sort.
    fn ordered(&self, criteria: &[Criterion], order: &[SortKey]) -> Result<Option<VecDeque<Batches>>, ApiError> {
        let mut keys = order.iter().map(|key| self.order_key(key, criteria)).collect::<Result<Vec<_>, _>>()?;
        let whole = self.part(criteria, keys.clone())?;
        if order.is_empty() || whole.plan.access_path.streams() {
            return Ok(Some([whole].into()));
        }
        // An index has its nulls at the other end, so its values and its nulls are read separately.
        if !keys[0].natural_nulls && self.is_indexed(&order[0].path) {
            let with =
                |is_null| [criteria, &[Criterion::Value(order[0].path.clone(), Operator::IsNull(is_null))]].concat();
            keys[0].natural_nulls = true;
            let mut values = self.part(&with(false), keys)?;
            // Skipping the nulls does not count as an unindexed filter.
            values.plan.access_path.scans &= !criteria.is_empty();
            if values.plan.access_path.streams()
                && let Some(mut parts) = self.ordered(&with(true), &order[1..])?
            {
                parts.insert(if order[0].nulls_first { parts.len() } else { 0 }, values);
                return Ok(Some(parts));
            }
        }
        Ok(self.limit.map(|_| [whole].into()))
    }

    fn nearest(&self, criteria: &[Criterion], nearest: &Nearest) -> Result<Batches, ApiError> {
        let by_value = SortKey { path: nearest.path.clone(), direction: Direction::Ascending, nulls_first: false };
        let OrderKey { steps, leaf: OrderLeaf::Field(field), .. } = self.order_key(&by_value, criteria)? else {
            unreachable!("a sort key ends with a field")
        };
        let planner = ScanPlanner { binder: Binder { ..self.binder }, limit: Some(nearest.count), ..*self };
        planner.part(criteria, vec![OrderKey::distance(steps, field, nearest.origin.clone())])
    }

    fn is_indexed(&self, path: &[FieldId]) -> bool {
        let indexes = self.collection.indexes.iter().filter(|index| !index.is_text());
        indexes.flat_map(|index| &index.elements).any(|element| element.path == path)
    }

    fn part(&self, criteria: &[Criterion], keys: Vec<OrderKey>) -> Result<Batches, ApiError> {
        let (catalog, planner) = (self.binder.catalog, &self.binder.planner);
        let mut plan = self.plan(criteria, Order::new(self.collection, keys))?;
        let is_sortable = |path: &[FieldId]| {
            let field = self.collection.queryable_field(catalog, path);
            field.is_some_and(|field| field.relation().is_none_or(|(target, _)| !planner.hides(target)))
        };
        // The order of ties is open, so they may come as an index has them.
        for order in plan.continued_orders(self.collection, is_sortable) {
            let other = self.plan(criteria, order)?;
            if other.improves_on(&plan) && !mutant("sql-sorts-ties-by-id") {
                plan = other;
                break;
            }
        }
        // The planner takes a small collection for a larger one, and `EXPLAIN` would show that.
        if let Some(records) = planner.statistics.known_records(planner.database, self.collection.id) {
            plan.access_path.rows = plan.access_path.rows.min(records as f64);
        }
        Ok(if self.limit.is_some() { Batches::window(plan) } else { Batches::all(plan) })
    }

    fn plan(&self, criteria: &[Criterion], order: Order) -> Result<SelectPlan, ApiError> {
        let mut select = Select::new(self.collection, Window::first(self.limit.unwrap_or(0)));
        select.order = order;
        if !criteria.is_empty() {
            select.predicate = Some(Criterion::All(criteria.to_vec()).compile(self.binder.catalog, self.collection)?);
        }
        let planner = &self.binder.planner;
        Ok(if self.limit.is_some() { planner.plan(select) } else { planner.plan_all(select) })
    }

    fn order_key(&self, key: &SortKey, criteria: &[Criterion]) -> Result<OrderKey, ApiError> {
        let (catalog, path) = (self.binder.catalog, key.path.as_slice());
        let field = self.collection.queryable_field(catalog, path);
        let Some(field) = field.filter(|field| matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_))) else {
            return Err(ApiError::new(
                Code::Forbidden,
                format!("You may not sort {} by this field.", self.collection.name),
            ));
        };
        let is_required =
            |length| self.collection.field_at(catalog, &path[..length]).is_some_and(|field| field.is_non_null());
        let is_never_null = (1..=path.len()).all(is_required) || criteria.iter().any(|each| each.rejects_null(path));
        Ok(OrderKey {
            steps: path[..path.len() - 1].iter().copied().map(OrderStep::Embedded).collect(),
            leaf: OrderLeaf::Field(field.id),
            direction: key.direction,
            natural_nulls: is_never_null || key.nulls_first == (key.direction == Direction::Ascending),
            reordered: ReorderedEnum::of(catalog, field.kind),
        })
    }
}
