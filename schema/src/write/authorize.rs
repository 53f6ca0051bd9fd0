//! Checks writes against the caller's policy: `where` on the old record, `check` on the new. Without a policy nothing is read.
//!
//! Invariant: a record is checked before the next is written, so that no rule reads a state that another would have refused.

use super::revision::Revision;
use super::working_set::WorkingSet;
use crate::catalog::{AccessOperation, Collection, Field};
use crate::filter::Filter;
use crate::input_path::InputPath;
use crate::view::{BoundCondition, BoundRule, Record};
use crate::{Code, Input, TransactionError};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// The permission to write one record, pending its checks: see [`WorkingSet::confirm_revision`].
#[derive(Clone)]
#[must_use = "a write is allowed only once its permit is confirmed"]
pub(super) struct Permit<'a> {
    collection: CollectionId,
    id: DocumentId,
    operation: AccessOperation,
    /// For the type, and for each written field with rules: the rules whose `where` held. The check of one must hold.
    candidates: Vec<(Option<&'a Field>, Vec<&'a BoundRule>)>,
}

/// Records that the caller may delete.
pub(super) struct Deletable<'i>(&'i [DocumentId]);

impl<'i> Deletable<'i> {
    pub(super) fn ids(&self) -> &'i [DocumentId] {
        self.0
    }
}

impl<'a> WorkingSet<'a> {
    pub(super) fn is_restricted(&self) -> bool {
        self.view.policy().is_some()
    }

    /// Whether the caller may read, update or delete an existing record.
    pub(super) async fn may(
        &mut self,
        operation: AccessOperation,
        collection: CollectionId,
        id: DocumentId,
    ) -> Result<bool, TransactionError> {
        let is_open = !self.is_restricted() && !self.view.may_hide_expired(collection);
        Ok(is_open || !self.view.permitted(collection, operation, vec![id]).await?.is_empty())
    }

    /// Finds the rules that allow a write of a record and of its `fields`. An existing record must be known to be visible.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub(super) async fn permit(
        &mut self,
        operation: AccessOperation,
        (collection, id): (CollectionId, DocumentId),
        fields: &[FieldId],
        path: &InputPath<'_>,
    ) -> Result<Permit<'a>, TransactionError> {
        let mut permit = Permit { collection, id, operation, candidates: Vec::new() };
        if self.is_restricted() {
            Box::pin(self.find_candidates(&mut permit, fields, path)).await?;
        }
        Ok(permit)
    }

    /// Checks the next version of a record before it is written. A `check` that follows relations back to the record finds
    /// the old version, or none: a new membership must not count as the membership that allows it.
    ///
    /// # Errors
    /// `FORBIDDEN`; or the violations so far, because rules must not read invalid records.
    pub(super) async fn confirm_revision(
        &mut self,
        permit: &Permit<'a>,
        revision: &Revision<'_>,
        path: &InputPath<'_>,
    ) -> Result<(), TransactionError> {
        if !self.is_restricted() {
            return Ok(());
        }
        let record = self.view.without_rules().admit(revision.collection, vec![(revision.id, revision.cell())]).await?;
        Box::pin(self.check(permit, record.first(), path)).await
    }

    /// As [`WorkingSet::confirm_revision`], for a record whose links have changed.
    pub(super) async fn confirm(&mut self, permit: &Permit<'a>, path: &InputPath<'_>) -> Result<(), TransactionError> {
        let record = self.stored(permit).await?;
        Box::pin(self.check(permit, record.as_ref(), path)).await
    }

    /// Keeps the permit of a record that is now written, for the changes of its links that follow.
    ///
    /// # Errors
    /// As [`WorkingSet::stop_if_invalid`].
    pub(super) fn keep(&mut self, permit: Permit<'a>) -> Result<(), TransactionError> {
        if self.is_restricted() {
            self.permits.insert((permit.collection, permit.id), permit);
        }
        self.stop_if_invalid()
    }

    /// Ends a restricted caller's mutation with the violations so far, if there are any.
    pub(super) fn stop_if_invalid(&mut self) -> Result<(), TransactionError> {
        if self.is_restricted() { Ok(self.deferred.take_broken()?) } else { Ok(()) }
    }

    /// Checks a record again after its links have changed.
    pub(super) async fn reconfirm(
        &mut self,
        record: (CollectionId, DocumentId),
        path: &InputPath<'_>,
    ) -> Result<(), TransactionError> {
        match self.permits.get(&record).cloned() {
            Some(permit) => self.confirm(&permit, path).await,
            None => Ok(()),
        }
    }

    /// Checks that the caller may delete these visible records.
    pub(super) async fn permit_delete<'i>(
        &mut self,
        collection: CollectionId,
        ids: &'i [DocumentId],
        path: &InputPath<'_>,
    ) -> Result<Deletable<'i>, TransactionError> {
        for id in ids {
            // Nothing is left to check after a delete.
            drop(self.permit(AccessOperation::Delete, (collection, *id), &[], path).await?);
        }
        Ok(Deletable(ids))
    }

    async fn find_candidates(
        &mut self,
        permit: &mut Permit<'a>,
        fields: &[FieldId],
        path: &InputPath<'_>,
    ) -> Result<(), TransactionError> {
        let policy = self.view.policy().expect("only a restricted caller has rules");
        let (compiled, operation) = (policy.of(permit.collection), permit.operation);
        let account = self.catalog.account.filter(|account| account.collection == permit.collection);
        let is_set_by_server = |field: &Field| {
            let Some(account) = account else { return false };
            let is_login = account.login == Some(field.id);
            if policy.changes_login {
                return is_login || account.verified == Some(field.id) || field.updated_at;
            }
            is_login && policy.signs_up.is_some() && operation == AccessOperation::Create
        };
        let mut guards: Vec<(Option<&Field>, &[BoundRule])> = vec![(None, &compiled.rules)];
        let is_given = |field: &&Field| fields.contains(&field.id) && !is_set_by_server(field);
        for field in self.collection(permit.collection).fields.iter().filter(is_given) {
            if !policy.writes(field, operation) {
                guards.push((Some(field), &[]));
            } else if let Some((_, rules)) = compiled.fields.iter().find(|(id, _)| *id == field.id) {
                guards.push((Some(field), rules));
            }
        }
        let record = if operation == AccessOperation::Create { None } else { self.stored(permit).await? };
        for (field, rules) in guards {
            let (mut candidates, mut failed) = (Vec::new(), Vec::new());
            for rule in rules {
                if !allows(rule, operation) {
                    continue;
                }
                if operation == AccessOperation::Create || self.holds(rule.filter.as_ref(), record.as_ref()).await? {
                    candidates.push(rule);
                } else {
                    failed.push((rule.number, "where", rule.filter.as_ref()));
                }
            }
            if candidates.is_empty() {
                return Err(self.forbidden(permit, record.as_ref(), field, failed, path).await?);
            }
            permit.candidates.push((field, candidates));
        }
        Ok(())
    }

    async fn check(
        &mut self,
        permit: &Permit<'a>,
        record: Option<&Record>,
        path: &InputPath<'_>,
    ) -> Result<(), TransactionError> {
        self.stop_if_invalid()?;
        if permit.operation == AccessOperation::Update && mutant("update-result-not-authorized") {
            return Ok(());
        }
        for (field, rules) in &permit.candidates {
            let mut holds = false;
            for rule in rules {
                holds = holds || self.holds(postcondition(rule, permit.operation), record).await?;
            }
            if !holds {
                let failed = rules.iter().map(|rule| (rule.number, "check", postcondition(rule, permit.operation)));
                return Err(self.forbidden(permit, record, *field, failed.collect(), path).await?);
            }
        }
        Ok(())
    }

    /// A permit's record as rules see it.
    async fn stored(&mut self, permit: &Permit<'_>) -> Result<Option<Record>, TransactionError> {
        Ok(self.view.without_rules().records(permit.collection, &[permit.id]).await?.pop().flatten())
    }

    async fn holds(
        &mut self,
        condition: Option<&BoundCondition>,
        record: Option<&Record>,
    ) -> Result<bool, TransactionError> {
        let Some(condition) = condition else { return Ok(true) };
        self.satisfies(&condition.filter, record).await
    }

    async fn satisfies(&mut self, filter: &Filter, record: Option<&Record>) -> Result<bool, TransactionError> {
        let Some(record) = record else { return Ok(false) };
        Ok(self.view.evaluate(filter, std::slice::from_ref(record)).await? == [true])
    }

    /// The `FORBIDDEN` error. `failed` has the number of each rule that was tried, and the name and value of its
    /// condition.
    async fn forbidden(
        &mut self,
        permit: &Permit<'_>,
        record: Option<&Record>,
        field: Option<&Field>,
        failed: Vec<(usize, &'static str, Option<&BoundCondition>)>,
        path: &InputPath<'_>,
    ) -> Result<TransactionError, TransactionError> {
        let policy = self.view.policy().expect("only a restricted caller is refused");
        let collection = self.collection(permit.collection);
        let field = field.filter(|field| policy.diagnostics || policy.names(collection, field));
        let action = match (field, permit.operation) {
            (Some(field), _) => format!("set {} of", field.name),
            (None, AccessOperation::Create) => "create".to_owned(),
            (None, AccessOperation::Delete) => "delete".to_owned(),
            (None, AccessOperation::Link) => "link or unlink".to_owned(),
            (None, _) => "change".to_owned(),
        };
        let mut message = format!("You may not {action} this {}.", collection.name);
        if policy.diagnostics {
            let owner =
                field.map_or_else(|| collection.name.clone(), |field| format!("{}.{}", collection.name, field.name));
            if failed.is_empty() {
                let operation = permit.operation.name();
                message += &format!(" No {operation} rule of {owner} applies to this caller's roles and values.");
            }
            for (number, argument, condition) in failed {
                let members = self.failing_members(collection, condition, record).await?.join(", ");
                message += &format!(" Rule {number} of {owner}: {argument} fails at {members}.");
            }
        }
        Ok(path.fail(Code::Forbidden, message).with("type", collection.name.as_str()).into())
    }

    /// The top-level members of a condition that a record does not satisfy.
    async fn failing_members(
        &mut self,
        collection: &Collection,
        condition: Option<&BoundCondition>,
        record: Option<&Record>,
    ) -> Result<Vec<String>, TransactionError> {
        let Some(BoundCondition { source: Input::Object(members), .. }) = condition else { return Ok(Vec::new()) };
        let mut failing = Vec::new();
        for member in members {
            let filter = Filter::of_rule(self.catalog, collection, &Input::Object(vec![member.clone()]))?;
            if !self.satisfies(&filter, record).await? {
                failing.push(member.0.clone());
            }
        }
        Ok(failing)
    }
}

/// `UPDATE` includes `LINK`.
fn allows(rule: &BoundRule, operation: AccessOperation) -> bool {
    rule.operations.contains(&operation)
        || operation == AccessOperation::Link && rule.operations.contains(&AccessOperation::Update)
}

/// A `LINK` rule's `where` is not checked again, so that a member can leave a team.
fn postcondition(rule: &BoundRule, operation: AccessOperation) -> Option<&BoundCondition> {
    let is_link_rule = operation == AccessOperation::Link && rule.operations.contains(&operation);
    rule.check.as_ref().or(rule.filter.as_ref().filter(|_| !is_link_rule))
}
