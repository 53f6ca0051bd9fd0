//! Applies the caller's policy: drops hidden records and masks hidden fields.
//!
//! Rules are filters, and filters follow relations through a view, so this folder and `filter/` import each other. Rules are
//! evaluated on an unrestricted view, which ends the recursion.

use super::{Policy, Record, View};
use crate::catalog::{AccessOperation, Collection, FieldKind};
use crate::filter::Filter;
use crate::{Abort, compute};
use std::future::Future;
use std::pin::Pin;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, CollectionId, DocumentId, FieldId, ValueRef};

/// Documents that are held in memory at once to evaluate a rule.
const BATCH: usize = 1_000;

type Evaluation<'f, T> = Pin<Box<dyn Future<Output = Result<T, Abort>> + Send + 'f>>;

impl<'a> View<'a> {
    /// The same view for a caller with this policy.
    pub fn restricted(self, policy: Option<&'a Policy>) -> View<'a> {
        View { policy, ..self }
    }

    /// The same view without rules: for rules themselves, and for constraints, which hold of hidden records too.
    pub(crate) fn unrestricted(&mut self) -> View<'_> {
        self.reborrow().restricted(None)
    }

    /// The view, which is unrestricted if the planted bug is active.
    pub(crate) fn unless_mutant(&mut self, is_active: bool) -> View<'_> {
        if is_active { self.unrestricted() } else { self.reborrow() }
    }

    pub(crate) fn policy(&self) -> Option<&'a Policy> {
        self.policy
    }

    /// Whether some records of the collection may be hidden.
    pub(crate) fn hides(&self, collection: CollectionId) -> bool {
        self.policy.is_some_and(|policy| policy.hides(collection))
    }

    /// Turns stored documents into the records that the caller sees, in the same order.
    pub(crate) async fn admit(
        &mut self,
        collection: &Collection,
        stored: Vec<(DocumentId, Cell)>,
    ) -> Result<Vec<Record>, Abort> {
        let computes = collection.fields.iter().any(compute::is_virtual);
        let record =
            |(id, cell)| Record { id, cell: if computes { compute::with_computed(collection, cell) } else { cell } };
        let mut records: Vec<Record> = stored.into_iter().map(record).collect();
        let Some(policy) = self.policy.map(|policy| policy.of(collection.id)) else { return Ok(records) };
        match &policy.read {
            None => {}
            Some(rule) if rule.relations.is_empty() => records.retain(|record| rule.matches_locally(record)),
            Some(rule) => {
                let mut visible = self.evaluate(rule, &records).await?.into_iter();
                records.retain(|_| visible.next() == Some(true));
            }
        }
        if policy.masks.is_empty() || mutant("acc-11") {
            return Ok(records);
        }
        // One field's rule may read another masked field, so all are evaluated first.
        let mut shown = Vec::with_capacity(policy.masks.len());
        for (field, rule) in &policy.masks {
            shown.push((*field, self.evaluate(rule, &records).await?));
        }
        for (at, record) in records.iter_mut().enumerate() {
            record.clear_fields(shown.iter().filter(|(_, shown)| !shown[at]).map(|(field, _)| *field))?;
        }
        Ok(records)
    }

    /// Those of these existing records that the caller may read, update or delete: ascending and distinct.
    pub(crate) async fn permitted(
        &mut self,
        collection: CollectionId,
        operation: AccessOperation,
        mut ids: Vec<DocumentId>,
    ) -> Result<Vec<DocumentId>, Abort> {
        ids.sort_unstable();
        ids.dedup();
        match self.policy.and_then(|policy| policy.filter(collection, operation)) {
            Some(rule) => self.satisfying(rule, &ids).await,
            None => Ok(ids),
        }
    }

    /// Those of the records that satisfy a rule's condition, in the same order.
    fn satisfying<'f>(&'f mut self, rule: &'f Filter, ids: &'f [DocumentId]) -> Evaluation<'f, Vec<DocumentId>> {
        Box::pin(async move {
            let mut found = Vec::new();
            for ids in ids.chunks(BATCH) {
                let records = self.unrestricted().visible(rule.collection, ids).await?;
                let matches = self.evaluate(rule, &records).await?;
                found.extend(records.iter().zip(matches).filter(|(_, matches)| *matches).map(|(record, _)| record.id));
            }
            Ok(found)
        })
    }

    /// Makes those of `fields` null that refer to hidden records, for readers that use a reference without following it.
    pub(crate) async fn mask_references(
        &mut self,
        collection: CollectionId,
        fields: &[FieldId],
        records: &mut [Record],
    ) -> Result<(), Abort> {
        for field in self.collection(collection).fields.iter().filter(|field| fields.contains(&field.id)) {
            let FieldKind::ToOne { target, .. } = field.kind else { continue };
            if !self.hides(target) {
                continue;
            }
            let reference = |record: &Record| match record.document().field(field.id) {
                ValueRef::Uuid(id) => Some(id),
                _ => None,
            };
            let ids = records.iter().filter_map(reference).collect();
            let visible = self.permitted(target, AccessOperation::Read, ids).await?;
            for record in records.iter_mut() {
                if reference(record).is_some_and(|id| visible.binary_search(&id).is_err()) {
                    record.clear_fields(std::iter::once(field.id))?;
                }
            }
        }
        Ok(())
    }

    /// Whether each record satisfies a rule's condition. Boxed: this closes the cycle through `Filter::matches`.
    pub(crate) fn evaluate<'f>(&'f mut self, rule: &'f Filter, records: &'f [Record]) -> Evaluation<'f, Vec<bool>> {
        Box::pin(async move { rule.matches(&mut self.unrestricted(), records).await })
    }
}
