//! Sort keys of records: relations on the way are followed in batches.
//!
//! Many records may lead to one long value, so the keys are counted against the limit on memory as they grow.

use super::Reader;
use crate::TransactionError;
use crate::filter::Route;
use crate::query::order::{DerivedKey, DerivedValue, Order, OrderKey, OrderLeaf, OrderStep, shuffled};
use crate::view::{IndexRef, Record};
use vivarium_storage::runtime::mutant;
use vivarium_storage::value::RecordRef;
use vivarium_storage::{CollectionId, Document, DocumentId, FieldId, ValueRef};

/// Room for a number and an id.
const KEY_BYTES: usize = 32;

/// The sort keys of records, in their order.
pub(crate) type SortKeys = Vec<Vec<u8>>;

impl Reader<'_> {
    /// The bytes that each record sorts by.
    pub(crate) async fn sort_keys(&mut self, order: &Order, records: &[Record]) -> Result<SortKeys, TransactionError> {
        self.scored_keys(order, records, &[]).await
    }

    /// The same for records of a search, whose `hits` ascend by id.
    pub(super) async fn scored_keys(
        &mut self,
        order: &Order,
        records: &[Record],
        hits: &[(DocumentId, f64)],
    ) -> Result<SortKeys, TransactionError> {
        let mut keys: SortKeys = records.iter().map(|_| Vec::with_capacity(KEY_BYTES)).collect();
        let mut held = 0;
        for key in &order.keys {
            if key.leaf == OrderLeaf::Score {
                for (record, bytes) in records.iter().zip(&mut keys) {
                    key.encode(ValueRef::Float(hits[hits.partition_point(|(id, _)| *id < record.id)].1), bytes);
                }
                continue;
            }
            match own_steps(key) {
                Some((embedded, field)) => {
                    let append = |at: usize| {
                        append_value(key, own_value(records[at].document(), &embedded, field), &mut keys[at])
                    };
                    self.view.repeat_holding(records.len(), &mut held, append).await?;
                }
                None => Box::pin(self.append_related_key(key, records, &mut keys, &mut held)).await?,
            }
        }
        for (record, bytes) in records.iter().zip(&mut keys) {
            order.push_id(record.id, bytes);
        }
        Ok(keys)
    }

    /// Appends a key that leads through relations.
    async fn append_related_key(
        &mut self,
        key: &OrderKey,
        records: &[Record],
        keys: &mut SortKeys,
        held: &mut usize,
    ) -> Result<(), TransactionError> {
        // The record that the path has reached so far, for each input record.
        let mut at: Vec<Option<Record>> = records.iter().cloned().map(Some).collect();
        let mut embedded: Vec<FieldId> = Vec::new();
        for (place, step) in key.steps.iter().enumerate() {
            let is_read = |field: FieldId| reads_after(key, place, field);
            match *step {
                OrderStep::Embedded(field) => embedded.push(field),
                OrderStep::Reference { field, target } => {
                    let path = std::mem::take(&mut embedded);
                    let reference = |record: &Option<Record>| {
                        let scope = record.as_ref().map(Record::document)?;
                        match own_value(scope, &path, field) {
                            ValueRef::Uuid(id) => Some(id),
                            _ => None,
                        }
                    };
                    let ids: Vec<Option<DocumentId>> = at.iter().map(reference).collect();
                    at = self.fetch_each(target, &ids, is_read).await?;
                }
                OrderStep::OneToOne { index, target } => {
                    let ids: Vec<Option<DocumentId>> = at.iter().map(|record| Some(record.as_ref()?.id)).collect();
                    let ids = self.referring(IndexRef::new(index, target), &ids).await?;
                    at = self.fetch_each(target, &ids, is_read).await?;
                }
                OrderStep::Computed { collection, field, target } => {
                    let ids = self.leading_to(collection, field, &at).await?;
                    at = self.fetch_each(target, &ids, is_read).await?;
                }
            }
        }
        if let OrderLeaf::Derived(derived) = &key.leaf {
            return self.append_derived(key, derived, at, keys, held).await;
        }
        if let OrderLeaf::Count(index) = key.leaf {
            let ids: Vec<Option<DocumentId>> = at.iter().map(|record| Some(record.as_ref()?.id)).collect();
            for (count, bytes) in self.counts(index, &ids).await?.into_iter().zip(keys) {
                key.encode(count.map_or(ValueRef::Null, ValueRef::Int), bytes);
            }
            return Ok(());
        }
        let append = |position: usize| {
            let value = at[position].as_ref().map_or(ValueRef::Null, |record| match key.leaf {
                OrderLeaf::Id => ValueRef::Uuid(record.id),
                OrderLeaf::Random(seed) => ValueRef::Int(shuffled(seed, record.id)),
                OrderLeaf::Field(field) | OrderLeaf::Distance(field, _) => {
                    own_value(record.document(), &embedded, field)
                }
                _ => unreachable!("the other values are in no record"),
            });
            append_value(key, value, &mut keys[position])
        };
        self.view.repeat_holding(at.len(), held, append).await
    }

    /// Appends the value of each record, and null where there is none.
    async fn append_derived(
        &mut self,
        key: &OrderKey,
        derived: &DerivedKey,
        at: Vec<Option<Record>>,
        keys: &mut SortKeys,
        held: &mut usize,
    ) -> Result<(), TransactionError> {
        let exists = Vec::from_iter(at.iter().map(Option::is_some));
        let records = Vec::from_iter(at.into_iter().flatten());
        let values = match &derived.value {
            DerivedValue::Field(derivation) => self.view.derive_for_order(derivation, &records).await?,
            DerivedValue::Statistic(fold, statistic) => {
                self.view.statistics_of_relatives(fold, *statistic, &records).await?
            }
        };
        let mut values = values.iter();
        let append = |at: usize| {
            let value = if exists[at] { values.next().and_then(|value| value.scalar()) } else { None };
            append_value(key, value.unwrap_or(ValueRef::Null), &mut keys[at])
        };
        self.view.repeat_holding(exists.len(), held, append).await
    }

    /// The record that a computed relation leads to from each.
    async fn leading_to(
        &mut self,
        collection: CollectionId,
        field: FieldId,
        records: &[Option<Record>],
    ) -> Result<Vec<Option<DocumentId>>, TransactionError> {
        let (catalog, collection) = (self.view.catalog(), self.view.collection(collection));
        let field = collection.derived_field(field).expect("a plan is used with its own catalog");
        let route = self.view.compute(|| Route::of_field(catalog, collection, field))??;
        let distinct = ascending(records.iter().flatten().map(|record| record.id).collect());
        let found = self.view.follow(&route, &distinct).await?;
        let of = |record: &Option<Record>| found[distinct.binary_search(&record.as_ref()?.id).ok()?].first().copied();
        Ok(records.iter().map(of).collect())
    }

    /// The record of each id; every one is read once. Only the fields for which `is_read` holds are sure to be there.
    async fn fetch_each(
        &mut self,
        target: CollectionId,
        ids: &[Option<DocumentId>],
        is_read: impl Fn(FieldId) -> bool + Send + Sync,
    ) -> Result<Vec<Option<Record>>, TransactionError> {
        let distinct = ascending(ids.iter().flatten().copied().collect());
        let mut view = self.view.unless_mutant(mutant("sort-reads-hidden-relative"));
        let found = view.visible_fields(target, &distinct, is_read).await?;
        let place = |id: &Option<DocumentId>| found.binary_search_by_key(&(*id)?, |record| record.id).ok();
        Ok(ids.iter().map(|id| Some(found[place(id)?].clone())).collect())
    }

    async fn referring(
        &mut self,
        index: IndexRef,
        ids: &[Option<DocumentId>],
    ) -> Result<Vec<Option<DocumentId>>, TransactionError> {
        let distinct = ascending(ids.iter().flatten().copied().collect());
        let found = self.view.referrers(index, &distinct).await?;
        Ok(ids.iter().map(|id| found[distinct.binary_search(&(*id)?).ok()?]).collect())
    }

    async fn counts(
        &mut self,
        index: IndexRef,
        ids: &[Option<DocumentId>],
    ) -> Result<Vec<Option<i64>>, TransactionError> {
        let distinct = ascending(ids.iter().flatten().copied().collect());
        let mut view = self.view.unless_mutant(mutant("relation-count-includes-hidden"));
        let counts = view.count_relatives(index, &distinct).await?;
        let count = |id: &Option<DocumentId>| i64::try_from(counts[distinct.binary_search(&(*id)?).ok()?]).ok();
        Ok(ids.iter().map(count).collect())
    }
}

/// Whether a key reads a field of the record that its step at `place` leads to.
fn reads_after(key: &OrderKey, place: usize, field: FieldId) -> bool {
    match (key.steps.get(place + 1), &key.leaf) {
        (Some(OrderStep::Embedded(next) | OrderStep::Reference { field: next, .. }), _) => *next == field,
        (Some(OrderStep::OneToOne { .. } | OrderStep::Computed { .. }), _) => false,
        (None, OrderLeaf::Field(leaf) | OrderLeaf::Distance(leaf, _)) => *leaf == field,
        (None, leaf) => matches!(leaf, OrderLeaf::Derived(_)),
    }
}

/// Appends what a value sorts by, and returns the number of its bytes.
fn append_value(key: &OrderKey, value: ValueRef<'_>, bytes: &mut Vec<u8>) -> usize {
    let length = bytes.len();
    key.encode_field(value, bytes);
    bytes.len() - length
}

/// The embedded values that a key leads through and its field, when it stays in the record's own document.
fn own_steps(key: &OrderKey) -> Option<(Vec<FieldId>, FieldId)> {
    let embedded = |step: &OrderStep| match step {
        OrderStep::Embedded(field) => Some(*field),
        _ => None,
    };
    match key.leaf {
        OrderLeaf::Field(field) | OrderLeaf::Distance(field, _) => {
            Some((key.steps.iter().map(embedded).collect::<Option<_>>()?, field))
        }
        OrderLeaf::Id | OrderLeaf::Random(_) | OrderLeaf::Count(_) | OrderLeaf::Derived(_) => None,
        OrderLeaf::Score | OrderLeaf::Depth | OrderLeaf::Place => {
            unreachable!("a record lacks its score, depth and place")
        }
    }
}

fn own_value<'a>(document: Document<'a>, embedded: &[FieldId], leaf: FieldId) -> ValueRef<'a> {
    let Some((first, rest)) = embedded.split_first() else { return document.field(leaf) };
    let mut value = document.field(*first);
    for field in rest {
        value = within(value).map_or(ValueRef::Null, |record| record.field(*field));
    }
    within(value).map_or(ValueRef::Null, |record| record.field(leaf))
}

fn within(value: ValueRef<'_>) -> Option<RecordRef<'_>> {
    match value {
        ValueRef::Record(record) => Some(record),
        _ => None,
    }
}

fn ascending(mut ids: Vec<DocumentId>) -> Vec<DocumentId> {
    ids.sort_unstable();
    ids.dedup();
    ids
}
