//! Scans of a collection through cached columns, which build no records.
//!
//! Invariant: such a scan selects the records that the gate admits and the filter matches, and shows their fields as
//! the gate would. Where columns cannot tell that, none is opened.

use super::reference_filter::ReferenceFilter;
use super::{COUNTED_MAX, Record, Statistics, View};
use crate::TransactionError;
use crate::catalog::{Field, FieldKind};
use crate::compute;
use crate::filter::{Filter, Predicate};
use crate::scalar::Representation;
use crate::spelling::SPELLINGS;
use std::borrow::Cow;
use std::sync::Arc;
use vivarium_storage::document::{Column, Projection, Segment};
use vivarium_storage::engine::ReadAhead;
use vivarium_storage::meter;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentId, FieldId, Value};

/// What the meter is charged for one value of a computed field.
const COMPUTED_STEPS: usize = 100;

/// A scan in progress, in the order of the ids.
pub(crate) struct ColumnScan<'p> {
    collection: CollectionId,
    /// The rule, if it follows references.
    rule: Option<ReferenceFilter>,
    /// The rule and then the filter, unless they follow references.
    predicates: Vec<Cow<'p, Predicate>>,
    /// The filter, if it follows references.
    filter: Option<ReferenceFilter>,
    fields: Vec<FieldId>,
    /// The shown fields that are not stored. `fields` has those that they read.
    computed: Vec<Field>,
    has_ids: bool,
    /// The first id that has not been read; `None` at the end.
    next: Option<DocumentId>,
    ahead: ReadAhead,
}

/// The matching rows of one segment.
pub(crate) struct ColumnBatch {
    segment: Arc<Segment>,
    /// The columns of the scan's computed fields. They are null outside `rows`.
    computed: Vec<(FieldId, Column)>,
    /// Ascending positions in the columns. All other rows may be hidden from the caller.
    pub(crate) rows: Vec<u32>,
    /// The rows that were examined.
    pub(crate) scanned: usize,
}

impl<'a> View<'a> {
    /// Opens a scan of the records that match `filter`, with columns for `shown`; `None` if records must be read.
    pub(crate) async fn column_scan<'p>(
        &mut self,
        collection: CollectionId,
        filter: Option<&'p Filter>,
        shown: &[FieldId],
    ) -> Result<Option<ColumnScan<'p>>, TransactionError>
    where
        'a: 'p,
    {
        let policy = self.policy.map(|policy| policy.of(collection));
        let read = policy.and_then(|policy| policy.read.as_ref()).filter(|_| !mutant("columns-ignore-rules"));
        // Only the gate notices that a rule with questions has hidden a record, which ends the sharing of a result.
        let asks = policy.is_some_and(|policy| policy.asks);
        let rule = read.filter(|read| !asks && read.root.follows_relations() && !read.root.has_ball());
        let rule = rule.and_then(ReferenceFilter::of);
        let other_rule: Option<&'p Filter> = read.filter(|_| rule.is_none()).map(Arc::as_ref);
        let by_references = filter.filter(|filter| filter.root.follows_relations() && !filter.root.has_ball());
        let by_references = by_references.and_then(|filter| ReferenceFilter::of(&Arc::new(filter.clone())));
        let other_filter = filter.filter(|_| by_references.is_none());
        let predicates = Vec::from_iter(other_rule.into_iter().chain(other_filter).map(|filter| &filter.root));
        let needs_records = self.segment_rows().is_none()
            || self.collection(collection).sealed.is_some()
            || predicates.iter().any(|predicate| predicate.follows_relations() || predicate.has_ball())
            || policy.is_some() && filter.is_some_and(|filter| filter.requires.is_some());
        if needs_records || self.screens(collection).await? {
            return Ok(None);
        }
        let is_masked = |field: &Field| policy.is_some_and(|policy| policy.masks.iter().any(|(id, _)| *id == field.id));
        let is_computed = |field: &&Field| shown.contains(&field.id) && can_compute(field) && !is_masked(field);
        let computed = Vec::from_iter(self.collection(collection).fields.iter().filter(is_computed).cloned());
        let mut fields =
            Vec::from_iter(shown.iter().copied().filter(|id| computed.iter().all(|field| field.id != *id)));
        computed.iter().flat_map(|field| &field.computed).for_each(|each| each.expression.fields(&mut fields));
        predicates.iter().for_each(|predicate| predicate.add_fields(&mut fields));
        rule.iter().chain(&by_references).for_each(|each| each.add_fields(&mut fields));
        fields.sort_unstable();
        fields.dedup();
        let is_as_stored = |field: &Field| {
            let may_dangle =
                shown.contains(&field.id) && field.relation().is_some_and(|(target, _)| self.hides(target));
            !(is_masked(field) || may_dangle || compute::is_virtual(field))
        };
        let is_column =
            |id: &FieldId| *id == SPELLINGS || self.collection(collection).field(*id).is_some_and(is_as_stored);
        let has_columns = fields.iter().all(is_column);
        Ok(has_columns.then_some(ColumnScan {
            collection,
            has_ids: predicates.iter().any(|predicate| predicate.reads_id())
                || rule.iter().chain(&by_references).any(ReferenceFilter::reads_id),
            rule,
            filter: by_references,
            predicates: predicates.into_iter().map(Cow::Borrowed).collect(),
            fields,
            computed,
            next: Some(DocumentId::MIN),
            ahead: ReadAhead::default(),
        }))
    }

    /// Those of the ascending, distinct ids whose records are visible and match `filter`; `None` if fetching them is
    /// cheaper, or if columns cannot tell.
    pub(crate) async fn matching_on_columns(
        &mut self,
        collection: CollectionId,
        filter: Option<&Filter>,
        mut ids: &[DocumentId],
    ) -> Result<Option<Vec<DocumentId>>, TransactionError> {
        if !self.transaction.prefers_segments_for(ids.len(), self.estimated_count(collection)) {
            return Ok(None);
        }
        let declared = self.collection(collection);
        let has_short_values =
            |scan: &ColumnScan<'_>| scan.fields.iter().all(|id| declared.field(*id).is_none_or(is_short));
        let Some(mut scan) = self.column_scan(collection, filter, &[]).await?.filter(has_short_values) else {
            return Ok(None);
        };
        sometimes("the candidates of a search are tested on columns");
        let (of, mut matching) = ((self.database, collection), Vec::new());
        // Also through segments without any of the ids, so that the cache has the same ones as after a scan.
        while let Some(from) = scan.next.filter(|_| !ids.is_empty()) {
            let (segment, covered) =
                self.transaction.segment_for(of, (from, ids), &scan.fields, &mut scan.ahead).await?;
            let (own, later) = ids.split_at(covered);
            let asked = self.compute(|| rows_of(&segment, own))?;
            let rows = scan.matching(self, &segment, asked).await?;
            matching.extend(rows.iter().map(|row| segment.ids()[*row as usize]));
            (scan.next, ids) = (segment.range().end, later);
        }
        Ok(Some(matching))
    }

    /// The rows of a full segment; `None` if this view has no columns.
    pub(crate) fn segment_rows(&self) -> Option<usize> {
        self.transaction.segment_rows().filter(|_| self.newest.is_none() && self.upgrades.is_none())
    }

    /// The rows after which a read along an index should give way to a scan of the collection's columns. `None` if it has
    /// none that stay cached, or if the scan would use up much of what optional paths may read.
    pub(crate) fn rows_before_columns(&self, collection: CollectionId) -> Option<u64> {
        let segment_rows = self.segment_rows().filter(|_| self.collection(collection).sealed.is_none())?;
        let records = self.estimated_count(collection);
        let has_room = records <= self.transaction.speculative_room() / 2;

        // Without a count, the estimate is that of the whole store. The collection is counted if the path proves wide.
        let can_count =
            self.transaction.known_count(self.database, collection).is_none() && records < COUNTED_MAX as u64;
        let fewest = if can_count { records.min(segment_rows as u64) } else { records };
        let is_useful = has_room && self.transaction.keeps_segments(fewest);
        is_useful.then(|| self.transaction.lookups_like_segments(records))
    }

    /// Whether a collection's columns are quickly built, and stay cached. Long values may be much of its documents.
    pub(crate) fn has_cheap_columns(&self, collection: CollectionId, has_long_values: bool) -> bool {
        let is_store_small = self.prefers_columns(collection);
        if is_store_small && !has_long_values {
            return true;
        }

        // Otherwise its count and a sample of its documents decide.
        let records =
            if is_store_small { Some(self.estimated_count(collection)) } else { self.counted_records(collection) };
        let Some(records) = records.filter(|records| self.transaction.keeps_segments(*records)) else { return false };
        let Some(document_bytes) = Statistics::of(self.node).document_bytes(self.database, collection) else {
            return false;
        };
        let bytes = document_bytes * records;
        (is_store_small || self.transaction.builds_segments_quickly(bytes))
            && (!has_long_values || self.transaction.keeps_wide_segments(bytes))
    }

    /// Whether a collection's columns are cheaper to read than all entries of one of its indexes.
    pub(crate) fn prefers_columns(&self, collection: CollectionId) -> bool {
        self.collection(collection).sealed.is_none()
            && self.transaction.prefers_segments(self.estimated_count(collection))
    }
}

impl ColumnScan<'_> {
    /// Lets its batches tell their ids. In a file, those are larger than most columns.
    pub(crate) fn with_ids(mut self) -> Self {
        self.has_ids = true;
        self
    }

    /// Copies its conditions, so that it can go on in another view of the same transaction.
    pub(crate) fn into_owned(self) -> ColumnScan<'static> {
        let ColumnScan { collection, rule, predicates, filter, fields, computed, has_ids, next, ahead } = self;
        let predicates = predicates.into_iter().map(|predicate| Cow::Owned(predicate.into_owned())).collect();
        ColumnScan { collection, rule, predicates, filter, fields, computed, has_ids, next, ahead }
    }

    /// Skips the records up to and including `id`.
    pub(crate) fn after(mut self, id: DocumentId) -> Self {
        self.next = u128::from_be_bytes(id.0).checked_add(1).map(|next| DocumentId(next.to_be_bytes()));
        self
    }

    /// The next batch, which may have no rows; `None` at the end.
    pub(crate) async fn next(&mut self, view: &mut View<'_>) -> Result<Option<ColumnBatch>, TransactionError> {
        let Some(from) = self.next else { return Ok(None) };
        let wanted = Projection { fields: &self.fields, has_ids: self.has_ids };
        let segment = view.transaction.segment((view.database, self.collection), from, wanted, &mut self.ahead).await?;
        self.next = segment.range().end;
        let first = segment.rows_before(from);
        let rows = if self.rule.is_none() && self.predicates.is_empty() && self.filter.is_none() {
            view.pause().await?;
            Vec::from_iter(first as u32..segment.rows() as u32)
        } else {
            let mut asked = vec![true; segment.rows()];
            asked[..first].fill(false);
            self.matching(view, &segment, asked).await?
        };
        let mut computed = Vec::new();
        for field in &self.computed {
            let mut values = vec![Value::Null; segment.rows()];
            let evaluate = |at: usize| {
                meter::charge(COMPUTED_STEPS);
                let row = rows[if mutant("computed-column-repeats-a-row") { 0 } else { at }] as usize;
                values[rows[at] as usize] = compute::virtual_value(field, &|id| {
                    let column = segment.column(id);
                    column.value(column.codes()[row])
                });
            };
            view.repeat(rows.len(), evaluate).await?;
            computed.push((field.id, Column::of_values(&values)));
        }
        Ok(Some(ColumnBatch { scanned: segment.rows() - first, segment, computed, rows }))
    }

    /// Those of the `asked` rows that are visible and match, ascending. The rule runs before the caller's filter, so what
    /// is read does not depend on whether a hidden row matches that.
    async fn matching(
        &mut self,
        view: &mut View<'_>,
        segment: &Segment,
        mut asked: Vec<bool>,
    ) -> Result<Vec<u32>, TransactionError> {
        if let Some(rule) = &self.rule {
            if mutant("column-rule-follows-the-filter") {
                view.compute(|| self.predicates.iter().for_each(|each| each.retain_rows(segment, &mut asked)))?;
            }
            rule.retain(&mut view.without_rules(), segment, &mut asked).await?;
        }

        let mut predicates = Vec::from_iter(self.predicates.iter().map(|predicate| &**predicate));
        if let Some(filter) = &self.filter {
            view.compute(|| predicates.drain(..).for_each(|rule| rule.retain_rows(segment, &mut asked)))?;
            filter
                .retain(&mut view.unless_mutant(mutant("column-filter-sees-hidden-targets")), segment, &mut asked)
                .await?;
        }
        let rows = view.compute(|| Predicate::matching_among(&predicates, segment, asked))?;
        view.pause().await?;
        Ok(rows)
    }
}

impl ColumnBatch {
    /// About the memory that it does not share with the cache.
    pub(crate) fn own_bytes(&self) -> usize {
        size_of_val(self.rows.as_slice()) + self.computed.len() * self.segment.rows() * size_of::<Value>()
    }

    /// The column of a field that the scan shows.
    pub(crate) fn column(&self, field: FieldId) -> &Column {
        let computed = self.computed.iter().find(|(id, _)| *id == field);
        computed.map_or_else(|| self.segment.column(field), |(_, column)| column)
    }

    /// Requires [`ColumnScan::with_ids`].
    pub(crate) fn id(&self, row: u32) -> DocumentId {
        self.segment.ids()[row as usize]
    }

    /// A row's record, without its document.
    pub(crate) fn record(&self, row: u32) -> Record {
        Record::without_document(self.id(row))
    }
}

/// Whether a field is computed on read, and its values are so short that a segment's fit in memory.
fn can_compute(field: &Field) -> bool {
    use Representation::{Boolean, Date, DateTime, Decimal, Duration, Float, Int32, Int64};
    let FieldKind::Scalar(scalar) = field.kind else { return false };
    compute::is_virtual(field)
        && matches!(scalar.representation(), Boolean | Int32 | Int64 | Float | Decimal | DateTime | Date | Duration)
}

/// Whether a field's column is likely to be much smaller than its records.
fn is_short(field: &Field) -> bool {
    use Representation::{Bytes, Json, Vector};
    match field.kind {
        FieldKind::Scalar(scalar) => {
            field.search.is_none() && !matches!(scalar.representation(), Json | Bytes | Vector)
        }
        kind => !matches!(kind, FieldKind::Embedded(_)),
    }
}

/// For each row, whether it has one of the ascending ids.
fn rows_of(segment: &Segment, ids: &[DocumentId]) -> Vec<bool> {
    /// The rows that are searched without a branch. The gaps between the ids are too irregular to be predicted.
    const WINDOW: usize = 16;
    let (own, mut row) = (segment.ids(), 0);
    let mut rows = vec![false; own.len()];
    for id in ids {
        while own.get(row + WINDOW).is_some_and(|it| it <= id) {
            row += WINDOW;
        }
        row += match own[row..].first_chunk::<WINDOW>() {
            Some(window) => window.partition_point(|it| it < id),
            None => own[row..].partition_point(|it| it < id),
        };
        if own.get(row) == Some(id) {
            rows[row] = true;
        }
    }
    rows
}
