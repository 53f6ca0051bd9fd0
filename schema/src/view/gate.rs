//! Applies the caller's policy: drops hidden records and masks hidden fields.
//!
//! Rules are filters, and filters follow relations through a view, so this folder and `filter/` import each other. Rules are
//! evaluated on an unrestricted view, which ends the recursion.

use super::policy::CollectionPolicy;
use super::{Policy, Record, View};
use crate::TransactionError;
use crate::access::Coverage;
use crate::catalog::{AccessOperation, Collection, Field, FieldKind};
use crate::filter::Filter;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Cell, CollectionId, DocumentId, FieldId, ValueRef};

/// Documents that are held in memory at once to evaluate a rule.
pub(super) const BATCH: usize = 1_000;

pub(super) type Evaluation<'f, T> = BoxFuture<'f, Result<T, TransactionError>>;

impl<'a> View<'a> {
    /// The same view for a caller with this policy.
    pub fn restricted(self, policy: Option<&'a Policy>) -> View<'a> {
        View { policy, stand_in: policy.and_then(Policy::stand_in), ..self }
    }

    /// The same view without rules: for rules themselves.
    pub(crate) fn without_rules(&mut self) -> View<'_> {
        View { policy: None, shows_expired: false, ..self.reborrow() }
    }

    /// A view of all stored records: for constraints, which apply to hidden and expired records too.
    pub(crate) fn including_hidden(&mut self) -> View<'_> {
        self.without_rules().including_expired()
    }

    /// Changes the policy, and returns the previous one.
    pub(crate) fn replace_policy(&mut self, policy: Option<&'a Policy>) -> Option<&'a Policy> {
        std::mem::replace(&mut self.policy, policy)
    }

    /// The view, which is unrestricted if the planted bug is active.
    pub(crate) fn unless_mutant(&mut self, is_active: bool) -> View<'_> {
        if is_active { self.without_rules() } else { self.reborrow() }
    }

    pub(crate) fn policy(&self) -> Option<&'a Policy> {
        self.policy
    }

    /// Whether some records of the collection may be hidden.
    pub(crate) fn hides(&self, collection: CollectionId) -> bool {
        self.rules_hide(collection) || self.may_hide_expired(collection)
    }

    /// Whether the caller's rules may hide some records of the collection.
    pub(crate) fn rules_hide(&self, collection: CollectionId) -> bool {
        self.policy.is_some_and(|policy| policy.hides(collection))
    }

    /// As [`View::records`], limited to those on which the caller may also do `operation`.
    pub(crate) async fn records_for(
        &mut self,
        operation: AccessOperation,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Vec<Option<Record>>, TransactionError> {
        let mut records = self.records(collection, ids).await?;
        let permitted =
            self.permitted(collection, operation, records.iter().flatten().map(|record| record.id).collect()).await?;
        for record in &mut records {
            record.take_if(|record| permitted.binary_search(&record.id).is_err());
        }
        Ok(records)
    }

    /// Turns stored documents into the records that the caller sees, in the same order.
    pub(crate) async fn admit(
        &mut self,
        collection: &Collection,
        stored: Vec<(DocumentId, Cell)>,
    ) -> Result<Vec<Record>, TransactionError> {
        let mut stored = self.upgraded(collection.id, stored)?;
        if self.may_hide_expired(collection.id) {
            Box::pin(self.drop_expired(collection.id, &mut stored)).await?;
        }
        let mut records = Record::all(collection, stored);
        let Some(policy) = self.policy.map(|policy| policy.of(collection.id)) else { return Ok(records) };
        match &policy.read {
            None => {}
            Some(rule) if rule.relations.is_empty() => {
                self.compute(|| records.retain(|record| rule.matches_locally(record.document(), record.id)))?
            }
            Some(rule) => {
                let visible = self.evaluate(rule, &records).await?;
                // The caller's own plan may avoid hidden records, whose writes would wake the live query.
                if policy.asks && visible.contains(&false) {
                    return Err(self.stop_sharing());
                }
                let mut visible = visible.into_iter();
                records.retain(|_| visible.next() == Some(true));
            }
        }
        if !policy.masks.is_empty() && !mutant("field-masks-not-applied") {
            self.mask_fields(policy, &mut records).await?;
        }
        if self.newest.is_some() {
            Box::pin(self.restrict_by_newest(collection, &mut records)).await?;
        }
        Ok(records)
    }

    /// The fields of a stored record that the caller cannot read.
    pub(crate) async fn unreadable_fields(
        &mut self,
        collection: &Collection,
        id: DocumentId,
    ) -> Result<Vec<FieldId>, TransactionError> {
        let Some(policy) = self.policy else { return Ok(Vec::new()) };
        let is_closed =
            |field: &&Field| field.hidden || policy.hides_all(collection.id) || policy.reads(field) == Coverage::None;
        let all = Vec::from_iter(collection.fields.iter().map(|field| field.id));
        let mut unreadable = self.masked_fields(collection.id, id, &all).await?;
        unreadable.extend(collection.fields.iter().filter(is_closed).map(|field| field.id));
        Ok(unreadable)
    }

    /// Those of `fields` that the `where` of their rules makes null on a stored record.
    pub(crate) async fn masked_fields(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
        fields: &[FieldId],
    ) -> Result<Vec<FieldId>, TransactionError> {
        let (Some(policy), mut masked) = (self.policy, Vec::new()) else { return Ok(Vec::new()) };
        for (field, rule) in &policy.of(collection).masks {
            if fields.contains(field) && self.satisfying(rule, &[id]).await?.is_empty() {
                masked.push(*field);
            }
        }
        Ok(masked)
    }

    async fn mask_fields(&mut self, policy: &CollectionPolicy, records: &mut [Record]) -> Result<(), TransactionError> {
        // One field's rule may read another masked field, so all are evaluated first.
        let mut shown = Vec::with_capacity(policy.masks.len());
        for (field, rule) in &policy.masks {
            shown.push((*field, self.evaluate(rule, records).await?));
        }
        for (at, record) in records.iter_mut().enumerate() {
            record.clear_fields(shown.iter().filter(|(_, shown)| !shown[at]).map(|(field, _)| *field))?;
        }
        Ok(())
    }

    /// Those of these existing records on which the caller may do `operation`: ascending and distinct.
    pub(crate) async fn permitted(
        &mut self,
        collection: CollectionId,
        operation: AccessOperation,
        mut ids: Vec<DocumentId>,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        ids.sort_unstable();
        ids.dedup();
        let ids = self.screened(collection, ids).await?;
        match self.policy.and_then(|policy| policy.filter(collection, operation)) {
            Some(rule) => self.satisfying(rule, &ids).await,
            None => Ok(ids),
        }
    }

    /// Those of the records that satisfy a rule's condition, in the same order.
    fn satisfying<'f>(&'f mut self, rule: &'f Filter, ids: &'f [DocumentId]) -> Evaluation<'f, Vec<DocumentId>> {
        Box::pin(async move {
            let mut found = Vec::new();
            let mut rest = ids;
            while !rest.is_empty() {
                let records = self.including_hidden().take_visible(rule.collection, &mut rest).await?;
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
    ) -> Result<(), TransactionError> {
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
        Box::pin(async move { self.without_rules().matches(rule, records).await })
    }
}
