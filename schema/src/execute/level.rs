//! The results for one plan node: records, and below them the levels of its children.

use super::abstract_type::AbstractTypeLevel;
use super::aggregate::AggregateLevel;
use super::weights::Weights;
use crate::TransactionError;
use crate::filter::Derivation;
use crate::plan::bound::Bound;
use crate::plan::tree::{ChildPlan, ConnectionPlan, RecordField, RecordPlan};
use crate::query::read::page::Pages;
use crate::query::read::ranked::Rank;
use crate::query::read::sort::SortKeys;
use crate::query::{Page, Reader, Selection};
use crate::search::Correction;
use crate::view::{Derived, IndexRef, Record};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{DocumentId, FieldId, Value, ValueRef};

/// The records of one selection, with their nested results.
#[derive(Debug, Default)]
pub(crate) struct Level {
    pub(crate) records: Vec<Record>,
    pub(crate) children: Vec<Child>,
}

/// What was read for one [`ChildPlan`].
#[derive(Debug)]
pub(crate) enum Child {
    /// Found by the id that a document refers to: records ascending by id.
    Reference(Level),
    /// For each parent record, the index of the record that refers to it.
    OneToOne {
        level: Level,
        of: Vec<Option<usize>>,
    },
    Connection(ConnectionLevel),
    Merged(Box<AbstractTypeLevel>),
    /// The value of each parent record.
    Derived(Vec<Derived>),
}

/// What was read for a connection.
#[derive(Debug, Default)]
pub(crate) struct ConnectionLevel {
    pub(crate) records: Vec<Record>,
    pub(crate) keys: SortKeys,
    /// One for each record of a search, and otherwise none.
    pub(crate) ranks: Vec<Rank>,
    /// Those of each parent record in a search, and otherwise none.
    pub(crate) corrections: Vec<Vec<Correction>>,
    /// One for each record of a `reach`, and otherwise none.
    pub(crate) depths: Vec<u32>,
    /// One for each parent record.
    pub(crate) pages: Vec<Page>,
    /// The nested results, for each view.
    pub(crate) views: Vec<Vec<Child>>,
    pub(crate) aggregates: Vec<AggregateLevel>,
}

impl Level {
    /// The index of a record in a level that is sorted by id.
    pub(crate) fn place(&self, id: DocumentId) -> Option<usize> {
        place_of(&self.records, id)
    }
}

/// Resolves the fields of one GraphQL operation, level by level, with the query core's reader.
pub(crate) struct Resolver<'a> {
    pub(super) reader: Reader<'a>,
    pub(super) bound: &'a Bound,
}

type Reading<'f, T> = BoxFuture<'f, Result<T, TransactionError>>;

impl<'a> Resolver<'a> {
    pub(crate) fn new(reader: Reader<'a>, bound: &'a Bound) -> Resolver<'a> {
        Resolver { reader: Reader { analysis: bound.analysis.as_ref(), ..reader }, bound }
    }

    /// Reads the selections nested below records.
    pub(super) async fn level(
        &mut self,
        plan: &RecordPlan,
        records: Vec<Record>,
        weights: &Weights,
    ) -> Result<Level, TransactionError> {
        self.reader.memory.keep(&records, &[])?;
        let began = self.reader.start_step();
        let children = self.children(plan, &records, weights).await?;
        self.reader.record_step(plan, records.len(), began);
        Ok(Level { records, children })
    }

    pub(super) async fn children(
        &mut self,
        plan: &RecordPlan,
        records: &[Record],
        weights: &Weights,
    ) -> Result<Vec<Child>, TransactionError> {
        let mut children = Vec::with_capacity(plan.children.len());
        for child in &plan.children {
            children.push(self.child(child, records, weights).await?);
        }
        Ok(children)
    }

    // Boxed: the plan's depth is not known to the compiler.
    fn child<'f>(&'f mut self, plan: &'f ChildPlan, records: &'f [Record], weights: &'f Weights) -> Reading<'f, Child> {
        Box::pin(async move {
            Ok(match plan {
                ChildPlan::Reference { path, record } => {
                    let mut ids = Vec::with_capacity(records.len());
                    records
                        .iter()
                        .for_each(|record| references(record.document().field(path[0]), &path[1..], &mut ids));
                    ids.sort_unstable();
                    ids.dedup();
                    if selects_only_id(record)
                        && let Some(targets) = self.reader.view.unread_targets(record.collection, &ids)?
                    {
                        return Ok(Child::Reference(self.level(record, targets, &Weights::none()).await?));
                    }
                    let found = self
                        .reader
                        .records_unless_mutant(mutant("reference-shows-hidden-record"), record.collection, &ids)
                        .await?;
                    let weights = weights.referred(records, path, &found);
                    Child::Reference(self.level(record, found, &weights).await?)
                }
                ChildPlan::OneToOne { index, record } => {
                    let mut parents: Vec<DocumentId> = records.iter().map(|record| record.id).collect();
                    parents.sort_unstable();
                    parents.dedup();
                    let referring =
                        self.reader.view.referrers(IndexRef::new(*index, record.collection), &parents).await?;
                    let mut ids: Vec<DocumentId> = referring.iter().flatten().copied().collect();
                    ids.sort_unstable();
                    let found = self
                        .reader
                        .records_unless_mutant(mutant("reference-shows-hidden-record"), record.collection, &ids)
                        .await?;
                    let place = |record: &Record| place_of(&found, referring[parents.binary_search(&record.id).ok()?]?);
                    let of: Vec<Option<usize>> = records.iter().map(place).collect();
                    let pairs = of.iter().enumerate().filter_map(|(parent, child)| Some((parent, (*child)?)));
                    let weights = weights.below(found.len(), pairs);
                    Child::OneToOne { level: self.level(record, found, &weights).await?, of }
                }
                ChildPlan::Connection(connection) => {
                    let parents: Vec<DocumentId> = records.iter().map(|record| record.id).collect();
                    let (bound, began) = (self.bound, self.reader.start_step());
                    let selection = if weights.is_empty() {
                        self.reader.read_related(bound.list(connection.slot), &parents).await?
                    } else {
                        Box::pin(self.read_counted(connection, &parents, weights)).await?
                    };
                    let level = self.connection(connection, selection, weights).await?;
                    self.reader.record_step(connection, level.records.len(), began);
                    Child::Connection(level)
                }
                ChildPlan::Merged(merged, combination) => {
                    let level = Box::pin(self.merged_related(merged, *combination, records, weights)).await?;
                    Child::Merged(Box::new(level))
                }
                ChildPlan::Derived(derivation) => Child::Derived(Box::pin(self.derived(derivation, records)).await?),
            })
        })
    }

    async fn derived(&mut self, derivation: &Derivation, records: &[Record]) -> Result<Vec<Derived>, TransactionError> {
        let began = self.reader.start_step();
        let values =
            self.reader.view.unless_mutant(mutant("response-has-value-of-rule")).derive(derivation, records).await?;
        let size = |value: &Value| value.scalar().map_or(0, |value| value.size());
        self.reader
            .memory
            .keep_bytes(size_of_val(values.as_slice()) + values.iter().flatten().map(size).sum::<usize>())?;
        self.reader.record_step(derivation, values.len(), began);
        Ok(values)
    }

    /// Reads the selections nested below a connection's records, once for each selection of them. The selection has
    /// been counted.
    pub(super) async fn connection(
        &mut self,
        plan: &ConnectionPlan,
        selection: Selection,
        parents: &Weights,
    ) -> Result<ConnectionLevel, TransactionError> {
        let pages = selection.pages;
        let mut views = Vec::with_capacity(plan.views.len());
        for view in &plan.views {
            let weights = parents.on_pages(pages.records.len(), &pages.pages);
            views.push(self.children(view, &pages.records, &weights).await?);
        }
        let mut aggregates = Vec::with_capacity(plan.aggregates.len());
        for (node, rows) in plan.aggregates.iter().zip(selection.aggregates) {
            aggregates.push(self.aggregate_level(node, rows, parents).await?);
        }
        let Pages { records, keys, pages } = pages;
        Ok(ConnectionLevel {
            records,
            keys,
            ranks: selection.ranks,
            corrections: selection.corrections,
            depths: selection.depths,
            pages,
            views,
            aggregates,
        })
    }
}

/// The index of a record among records that are sorted by id.
pub(super) fn place_of(records: &[Record], id: DocumentId) -> Option<usize> {
    records.binary_search_by(|record| record.id.cmp(&id)).ok()
}

/// Whether a reference to a record holds all that the plan selects of it.
fn selects_only_id(plan: &RecordPlan) -> bool {
    plan.fields.iter().all(|field| matches!(field.kind, RecordField::Id | RecordField::Typename(_)))
}

/// The ids at the end of a path, through embedded values and lists of them.
pub(super) fn references(value: ValueRef<'_>, path: &[FieldId], ids: &mut Vec<DocumentId>) {
    match (value, path.split_first()) {
        (ValueRef::Uuid(id), None) => ids.push(id),
        (ValueRef::Record(record), Some((field, rest))) => references(record.field(*field), rest, ids),
        (ValueRef::List(list), _) => list.iter().for_each(|element| references(element, path, ids)),
        _ => {}
    }
}
