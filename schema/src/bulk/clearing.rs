//! The steps of a follower that delete records, or go through a collection page by page.
//!
//! Invariant: no delete rule runs. The source sends the effects of its own rules, and one here would change records that
//! the source has kept, or never had.

use super::change_batch::CLEAR_MAX;
use super::changes::{Replay, document, relation_edit};
use crate::catalog::{Collection, Field, FieldKind, foreign_keys};
use crate::view::{IndexRef, Record, ScanSource};
use crate::write::Edit;
use crate::{ApiError, Code, GlobalId, Input, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::{CollectionId, DocumentId, key};

impl Replay<'_> {
    /// The `first` records after an id. Notes the last of them if there are more.
    pub(super) async fn page(
        &mut self,
        collection: &Collection,
        after: Option<&str>,
        first: usize,
    ) -> Result<Vec<Record>, TransactionError> {
        let view = &mut self.writer.view;
        let mut scan = view.full_scan(ScanSource::Collection(collection.id));
        if let Some(after) = after {
            scan.skip_through(&key::document(view.database(), collection.id, document(after)?));
        }
        let records = scan.next(view, first.clamp(1, CLEAR_MAX)).await?.records(view).await?;
        if let Some(last) = records.last().filter(|_| !scan.has_ended()) {
            self.written.after = Some(GlobalId { collection: collection.id, document: last.id }.to_string());
        }
        Ok(records)
    }

    pub(super) async fn clear(
        &mut self,
        collection: &Collection,
        field: Option<&Field>,
        mut records: Vec<Record>,
    ) -> Result<(), TransactionError> {
        let ids = Vec::from_iter(records.iter().map(|record| record.id));
        let Some(field) = field else {
            self.check_unreferenced(collection, &ids).await?;
            return self.writer.delete_read(collection, records, &[]).await;
        };
        let edit = if let FieldKind::ManyToMany { target, links, .. } = field.kind {
            let mut linked = self.writer.view.relatives(IndexRef::new(links, target), &ids, 1).await?.into_iter();
            records.retain(|_| linked.next().is_some_and(|others| !others.is_empty()));
            relation_edit(field, "set", &[])?
        } else {
            records.retain(|record| !record.document().field(field.id).is_null());
            Edit::of(Input::Object(vec![(field.name.clone(), Input::Null)]))
        };
        self.writer.update_read(collection, records, &edit).await
    }

    pub(super) async fn sweep(
        &mut self,
        collection: &Collection,
        fields: &[String],
        records: Vec<Record>,
    ) -> Result<(), TransactionError> {
        let is_other = |field: &&Field| {
            let is_stored = field.relation().is_none() || matches!(field.kind, FieldKind::ToOne { .. });
            is_stored && field.computed.is_none() && !field.updated_at && !fields.contains(&field.name)
        };
        let others = Vec::from_iter(collection.fields.iter().filter(is_other));
        let mut ids = Vec::with_capacity(records.len());
        for record in records {
            if others.iter().all(|field| record.document().field(field.id).is_null()) {
                ids.push(record.id);
            } else {
                self.keep(collection, record.id);
            }
        }
        self.release(collection, ids).await
    }

    pub(super) async fn release(
        &mut self,
        collection: &Collection,
        mut ids: Vec<DocumentId>,
    ) -> Result<(), TransactionError> {
        let needed = self.referenced(collection, &ids, &BTreeSet::new()).await?;
        ids.retain(|id| !needed.contains_key(id));
        needed.into_keys().for_each(|id| self.keep(collection, id));
        self.writer.delete(collection, &ids, &[]).await
    }

    pub(super) async fn count(&mut self, field: Option<&Field>, records: &[Record]) -> Result<(), TransactionError> {
        let count = match field.map(|field| field.kind) {
            None => records.len(),
            Some(FieldKind::ManyToMany { target, links, .. }) => {
                let ids = Vec::from_iter(records.iter().map(|record| record.id));
                let linked = self.writer.view.relatives(IndexRef::new(links, target), &ids, usize::MAX).await?;
                linked.iter().map(Vec::len).sum()
            }
            Some(_) => return Err(ApiError::new(Code::BadUserInput, "Only many-to-many links are counted.").into()),
        };
        *self.written.count.get_or_insert(0) += count as u64;
        Ok(())
    }

    /// Checks that only these records themselves refer to any of them.
    pub(super) async fn check_unreferenced(
        &mut self,
        collection: &Collection,
        ids: &[DocumentId],
    ) -> Result<(), TransactionError> {
        let needed = self.referenced(collection, ids, &ids.iter().copied().collect()).await?;
        let Some(holder) = needed.into_values().next() else { return Ok(()) };
        let holder = &self.writer.view.collection(holder).name;
        let message = format!("The source has deleted it, and kept a {holder} that refers to it.");
        Err(ApiError::new(Code::ReferenceViolation, message).into())
    }

    /// The records that another one refers to, which is not among `going`; each with that one's collection.
    async fn referenced(
        &mut self,
        collection: &Collection,
        ids: &[DocumentId],
        going: &BTreeSet<DocumentId>,
    ) -> Result<BTreeMap<DocumentId, CollectionId>, TransactionError> {
        let view = &mut self.writer.view;
        let keys = foreign_keys(view.catalog()).into_iter().filter(|key| key.target == collection.id);
        let mut indexes = BTreeSet::from_iter(keys.map(|key| (key.index.id, key.collection.id)));
        for holder in &view.catalog().collections {
            for field in &holder.fields {
                if let FieldKind::ManyToMany { target, links, inverse_links, .. } = field.kind {
                    indexes.extend((holder.id == collection.id).then_some((links, target)));
                    indexes.extend((target == collection.id).then_some((inverse_links, holder.id)));
                }
            }
        }
        let mut needed = BTreeMap::new();
        for (index, holder) in indexes {
            let is_own = holder == collection.id;
            let limit = if is_own { going.len() + 1 } else { 1 };
            for (id, found) in ids.iter().zip(view.relatives(IndexRef::new(index, holder), ids, limit).await?) {
                if found.iter().any(|other| !is_own || !going.contains(other)) {
                    needed.insert(*id, holder);
                }
            }
        }
        Ok(needed)
    }

    fn keep(&mut self, collection: &Collection, document: DocumentId) {
        self.written.kept.push(GlobalId { collection: collection.id, document }.to_string());
    }
}
