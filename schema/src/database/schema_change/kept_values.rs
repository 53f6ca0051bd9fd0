//! The derived fields that a schema change makes plain. Each record keeps the value that it has on all stored data.
//!
//! Invariant: a write during the change also rewrites each record whose value it may change, so all values are those of
//! the moment at which the new schema takes effect.

use super::dual_write::written_records;
use super::pairs;
use crate::catalog::{Catalog, Collection, Conversion, Field, FieldKind, Owner, Pairs, foreign_keys};
use crate::field_path::referenced_ids;
use crate::filter::{Condition, Derivation, Filter, Hop, Leg, Measure, Relation, RelationKind, Route, Source, Way};
use crate::migrate::Migration;
use crate::view::{Derived, View};
use crate::write::CASCADE_MAX;
use crate::{ApiError, Code, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{Cell, CollectionId, DatabaseId, Document, DocumentId, IndexId, Space, key};

type Ids = BTreeSet<DocumentId>;
type Found<'f> = BoxFuture<'f, Result<Ids, TransactionError>>;

/// A derived field that becomes plain.
#[derive(Clone, Copy)]
pub(super) struct KeptField<'a> {
    /// Its collection in the previous catalog.
    pub(super) holder: &'a Collection,
    pub(super) old: &'a Field,
    pub(super) new: &'a Field,
}

/// What a transaction has changed of all that a derived field reads.
#[derive(Default)]
pub(super) struct Writes {
    /// The records that are new, gone, or have another value in such a field, each as it was before.
    records: BTreeMap<CollectionId, Vec<(DocumentId, Option<Cell>)>>,
    /// By index: the records at its near end that have gained or lost a link.
    links: BTreeMap<IndexId, Ids>,
}

/// Walks a derivation backwards. A value differs from before only if its evaluation now meets something that was written.
/// Unlike a change stream, the walk therefore needs only the state after the writes, and its reads join the read set.
struct Walk<'a> {
    view: View<'a>,
    writes: &'a Writes,
}

impl<'a> KeptField<'a> {
    pub(super) fn all(Migration { previous, target, .. }: Migration<'a>) -> impl Iterator<Item = KeptField<'a>> {
        target.conversions.iter().filter_map(move |conversion| {
            let Conversion::Values { owner: Owner::Collection(id), from, to } = conversion else { return None };
            let holder = previous.collection(*id)?;
            Some(KeptField { holder, old: holder.derived_field(*from)?, new: target.collection(*id)?.field(*to)? })
        })
    }

    /// The value of each record; `None` for one that does not exist. The view has the previous catalog.
    pub(super) async fn values(
        self,
        view: &mut View<'_>,
        ids: &[DocumentId],
    ) -> Result<Vec<Option<Derived>>, TransactionError> {
        let derivation = Derivation::of(view.catalog(), self.holder, self.old)?;
        let found = view.records(self.holder.id, ids).await?;
        let records = Vec::from_iter(found.iter().flatten().cloned());
        let mut values = view.derive(&derivation, &records).await?.into_iter();
        Ok(found.iter().map(|record| record.as_ref().and_then(|_| values.next())).collect())
    }

    /// The records whose value the writes may have changed.
    ///
    /// # Errors
    /// `QUERY_TOO_COMPLEX` if they are more than a deletion may cascade to; transaction errors.
    pub(super) async fn holders<'v>(self, view: View<'v>, writes: &'v Writes) -> Result<Ids, TransactionError> {
        if writes.records.is_empty() && writes.links.is_empty() {
            return Ok(Ids::new());
        }
        let derivation = Derivation::of(view.catalog(), self.holder, self.old)?;
        let mut holders = Walk { view, writes }.through_derivation(&derivation).await?;
        holders.extend(writes.changed(self.holder.id));
        Ok(holders)
    }
}

impl Writes {
    pub(super) async fn read(
        transaction: &mut Transaction,
        database: DatabaseId,
        catalog: &Catalog,
        kept: KeptField<'_>,
    ) -> Result<Writes, TransactionError> {
        let read = catalog.fields_read_by(kept.holder.id, kept.old);
        let entries = transaction.written(Space::Index);
        let mut writes = Writes::default();
        // The fields that are read, and the references behind the relations among them.
        let mut fields: BTreeMap<CollectionId, Vec<&Field>> = BTreeMap::new();
        for (owner, field) in read.into_iter().filter(|(_, field)| !field.is_derived()) {
            if let Owner::Collection(id) = owner {
                fields.entry(id).or_default().push(field);
            }
            if let Some((target, inverse)) = field.relation() {
                let inverse = inverse.and_then(|id| catalog.collection(target)?.field(id));
                fields.entry(target).or_default().extend(inverse.filter(|_| !field.is_stored()));
            }
            if let FieldKind::ManyToMany { links, .. } = field.kind {
                let from = [Pairs { index: links, unique: false, held: None }];
                for (near, _) in pairs::touched(transaction, &from, &entries).await? {
                    writes.links.entry(links).or_default().insert(near);
                }
            }
        }
        for (collection, ids) in written_records(transaction, database, catalog) {
            let Some(fields) = fields.get(&collection) else { continue };
            let keys = Vec::from_iter(ids.iter().map(|id| key::document(database, collection, *id)));
            let before = transaction.get_stored(Space::Document, &keys).await?;
            let after = transaction.get_many(Space::Document, &keys).await?;
            for ((id, before), after) in ids.into_iter().zip(before).zip(after) {
                if before.as_ref().zip(after.as_ref()).is_none_or(|(before, after)| may_differ(fields, before, after)) {
                    writes.records.entry(collection).or_default().push((id, before));
                }
            }
        }
        Ok(writes)
    }

    fn changed(&self, collection: CollectionId) -> impl Iterator<Item = DocumentId> {
        self.records.get(&collection).into_iter().flatten().map(|(id, _)| *id)
    }

    /// The records at the start of a hop that it may lead to other records than before.
    fn rerouted(&self, hop: &Hop) -> Vec<DocumentId> {
        match &hop.way {
            Way::Forward { .. } => self.changed(hop.from).collect(),
            Way::Backward { path, .. } => {
                let before = self.records.get(&hop.target).into_iter().flatten().filter_map(|(_, cell)| cell.as_ref());
                before.flat_map(|cell| referenced_ids(Document::trusted(&cell.value), path)).collect()
            }
            Way::Links { index, .. } => self.links.get(index).into_iter().flatten().copied().collect(),
        }
    }
}

/// A field that is computed from its own record may have changed with any other.
fn may_differ(fields: &[&Field], before: &Cell, after: &Cell) -> bool {
    let value = |cell: &Cell, field: &Field| Document::trusted(&cell.value).field(field.id).to_value();
    fields.iter().any(|field| field.computed.is_some() || value(before, field) != value(after, field))
}

impl Walk<'_> {
    fn through_derivation<'f>(&'f mut self, derivation: &'f Derivation) -> Found<'f> {
        Box::pin(async move {
            let mut found = Ids::new();
            for fold in &derivation.folds {
                let at_end = self.through_measures(&fold.measures).await?;
                found.extend(self.along(&fold.route, at_end).await?);
            }
            Ok(found)
        })
    }

    async fn through_measures(&mut self, measures: &[Measure]) -> Result<Ids, TransactionError> {
        let mut found = Ids::new();
        for measure in measures {
            if let Source::Derived(derivation) = &measure.source {
                found.extend(self.through_derivation(derivation).await?);
            }
        }
        Ok(found)
    }

    /// The records whose relatives may have changed what a filter says of them.
    fn through_filter<'f>(&'f mut self, filter: &'f Filter) -> Found<'f> {
        Box::pin(async move {
            let mut found = Ids::new();
            for relation in &filter.relations {
                let at_end = match &relation.condition {
                    Condition::Matches(inner) | Condition::Quantified(_, inner) => self.through_filter(inner).await?,
                    Condition::Aggregate(measures, _) => self.through_measures(measures).await?,
                    Condition::Value(derivation, _) => self.through_derivation(derivation).await?,
                    Condition::Exists(_) | Condition::Count(_) => Ids::new(),
                };
                if let RelationKind::Route(route) = &relation.kind {
                    found.extend(self.along(route, at_end).await?);
                    continue;
                }
                for hop in stored_hops(self.view.catalog(), filter.collection, relation) {
                    found.extend(self.across_hop(&hop, at_end.clone()).await?);
                }
            }
            Ok(found)
        })
    }

    /// The records from which a route leads to one of `found`, or past something that was written.
    fn along<'f>(&'f mut self, route: &'f Route, mut found: Ids) -> Found<'f> {
        Box::pin(async move {
            for leg in route.legs.iter().rev() {
                found = self.across(leg, found).await?;
            }
            Ok(found)
        })
    }

    async fn across(&mut self, leg: &Leg, mut found: Ids) -> Result<Ids, TransactionError> {
        match leg {
            Leg::Hop(hop) => return self.across_hop(hop, found).await,
            Leg::Keep(filter) => found.extend(self.through_filter(filter).await?),
            Leg::Union(routes) | Leg::Coalesce(routes) => {
                let at_end = std::mem::take(&mut found);
                for route in routes {
                    found.extend(self.along(route, at_end.clone()).await?);
                }
            }
            Leg::First(among, keys) | Leg::Sorted(among, keys, _) => {
                for key in keys {
                    let at_end = self.through_measures(&key.fold.measures).await?;
                    found.extend(self.along(&key.fold.route, at_end).await?);
                }
                return self.along(among, found).await;
            }
            Leg::Reach(reach) => {
                let mut frontier = found.clone();
                for _ in 0..reach.most.unwrap_or(u32::MAX) {
                    frontier = self.along(&reach.step, frontier).await?;
                    frontier.retain(|id| found.insert(*id));
                    check_count(&found)?;
                    if frontier.is_empty() {
                        break;
                    }
                }
            }
        }
        Ok(found)
    }

    async fn across_hop(&mut self, hop: &Hop, mut targets: Ids) -> Result<Ids, TransactionError> {
        targets.extend(self.writes.changed(hop.target));
        let mut found = Ids::from_iter(self.view.neighbours(&hop.inverse(), &Vec::from_iter(targets)).await?);
        found.extend(self.writes.rerouted(hop));
        check_count(&found)?;
        Ok(found)
    }
}

fn check_count(found: &Ids) -> Result<(), ApiError> {
    if found.len() <= CASCADE_MAX {
        return Ok(());
    }
    let message = format!(
        "it concerns more than {CASCADE_MAX} records of a computed field that becomes plain. Repeat it after the change."
    );
    Err(ApiError::new(Code::QueryTooComplex, message))
}

/// The hops of a filter's stored relation. A reference in an embedded type has one for each place of that type.
fn stored_hops(catalog: &Catalog, from: CollectionId, relation: &Relation) -> Vec<Hop> {
    let hop = |way| Hop { from, target: relation.target, way };
    match relation.kind {
        RelationKind::Reference { field, .. } => {
            let mut keys = foreign_keys(catalog);
            keys.retain(|key| {
                (key.collection.id, key.target, key.path.last()) == (from, relation.target, Some(&field))
            });
            keys.into_iter().map(|key| hop(Way::Forward { path: key.path, index: key.index.id })).collect()
        }
        RelationKind::Unique { index, field } | RelationKind::Many { index, field } => {
            vec![hop(Way::Backward { path: vec![field], index })]
        }
        RelationKind::Links { index, inverse } => vec![hop(Way::Links { index, inverse })],
        _ => Vec::new(),
    }
}
