//! Checks writes against the caller's policy: `where` on the old record, `check` on the new. Without a policy nothing is read.
//!
//! Invariant: a record is checked before the next is written, so that no rule reads a state that another would have refused.

use super::revision::Revision;
use super::working_set::WorkingSet;
use crate::access::RuleOperation;
use crate::catalog::{AccessOperation, Collection, Field, FieldKind};
use crate::filter::Filter;
use crate::input_path::InputPath;
use crate::view::{BoundCondition, BoundRule, LinkIndexes, Record};
use crate::{Code, GlobalId, Input, TransactionError};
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

/// The field at the far end of a link, if it has rules.
struct FarSide<'a> {
    field: &'a Field,
    /// The caller's rules of the field that have `LINK`.
    link_rules: Vec<&'a BoundRule>,
    /// Whether the caller has `UPDATE` of the field. Only then do the rules of its type allow a link.
    is_updated: bool,
}

/// A condition that does not hold.
struct FailedCondition<'r> {
    rule: &'r BoundRule,
    /// `where` or `check`.
    argument: &'static str,
    condition: Option<&'r BoundCondition>,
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

    /// Finds the rules that allow a link to the visible record `other`, or its removal: those of the field at that end,
    /// and those of its type.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub(super) async fn permit_link(
        &mut self,
        indexes: LinkIndexes,
        other: DocumentId,
        path: &InputPath<'_>,
    ) -> Result<Permit<'a>, TransactionError> {
        let collection = indexes.forward.target;
        let mut permit = Permit { collection, id: other, operation: AccessOperation::Link, candidates: Vec::new() };
        let Some(policy) = self.view.policy() else { return Ok(permit) };
        let far_side = self.far_side(indexes);
        let mut rules = Vec::new();
        if far_side.as_ref().is_none_or(|side| side.is_updated) || mutant("type-rule-overrides-link-rule") {
            rules.extend(policy.of(collection).rules.iter().filter(|rule| allows(rule, AccessOperation::Link)));
        }
        rules.extend(far_side.into_iter().flat_map(|side| side.link_rules));
        let record = Box::pin(self.stored(&permit)).await?;
        Box::pin(self.add_candidates(&mut permit, None, rules, record.as_ref(), path)).await?;
        Ok(permit)
    }

    /// Extends the permit of a record that is created through a many-to-many relation. If only `LINK` rules open the
    /// field at its end, the new record must match one of them.
    pub(super) fn require_link_rule(&self, permit: &mut Permit<'a>, indexes: LinkIndexes) {
        if let Some(side) = self.far_side(indexes)
            && !side.is_updated
            && !mutant("nested-create-skips-link-rule")
        {
            permit.candidates.push((Some(side.field), side.link_rules));
        }
    }

    /// Checks the next version of a record before it is written. A route that takes no step, such as `reach(parent, 0)`,
    /// has that version. A `check` that follows relations back to the record finds the old version, or none: a
    /// new membership must not count as the membership that allows it.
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
        let stored = vec![(revision.id, revision.cell())];
        let mut record = self.view.without_rules().admit(revision.collection, stored).await?.pop();
        if !mutant("check-reads-its-start-from-the-store") {
            record = record.map(Record::into_unwritten);
        }
        Box::pin(self.check(permit, record.as_ref(), path)).await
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
                // Without a proof of the new address, a rule that says who updates the login still decides.
                let has_update_rule = field.rules.iter().any(|rule| rule.operations.contains(&AccessOperation::Update));
                let is_exempt = is_login && (account.verified.is_some() || !has_update_rule);
                return is_exempt || account.verified == Some(field.id) || field.updated_at;
            }
            is_login && policy.signs_up.is_some() && operation == AccessOperation::Create
        };
        let mut guards: Vec<(Option<&Field>, &[BoundRule])> = vec![(None, &compiled.rules)];
        let is_given = |field: &&Field| fields.contains(&field.id) && !is_set_by_server(field);
        let collection = self.collection(permit.collection);
        for field in collection.fields.iter().filter(is_given) {
            if !policy.writes(collection, field, operation) {
                guards.push((Some(field), &[]));
            } else if let Some((_, rules)) = compiled.fields.iter().find(|(id, _)| *id == field.id) {
                guards.push((Some(field), rules));
            }
        }
        let record = if operation == AccessOperation::Create { None } else { self.stored(permit).await? };
        for (field, rules) in guards {
            let rules = Vec::from_iter(rules.iter().filter(|rule| allows(rule, operation)));
            self.add_candidates(permit, field, rules, record.as_ref(), path).await?;
        }
        Ok(())
    }

    /// Adds the rules whose `where` holds to a permit, and fails if there is none.
    async fn add_candidates(
        &mut self,
        permit: &mut Permit<'a>,
        field: Option<&'a Field>,
        rules: Vec<&'a BoundRule>,
        record: Option<&Record>,
        path: &InputPath<'_>,
    ) -> Result<(), TransactionError> {
        let mut candidates = Vec::new();
        let mut failed = Vec::new();
        for rule in rules {
            if permit.operation == AccessOperation::Create || self.holds(rule.filter.as_ref(), record).await? {
                candidates.push(rule);
            } else {
                failed.push(FailedCondition { rule, argument: "where", condition: rule.filter.as_ref() });
            }
        }
        if candidates.is_empty() {
            return Err(self.forbidden(permit, record, field, failed, path).await?);
        }
        permit.candidates.push((field, candidates));
        Ok(())
    }

    /// `None` for an admin, and if the relation has no field at its far end or that field has no rules.
    fn far_side(&self, indexes: LinkIndexes) -> Option<FarSide<'a>> {
        let compiled = self.view.policy()?.of(indexes.forward.target);
        let is_far =
            |field: &&Field| matches!(field.kind, FieldKind::ManyToMany { links, .. } if links == indexes.inverse.id);
        let field = self.collection(indexes.forward.target).fields.iter().find(is_far)?;
        let (_, rules) = compiled.fields.iter().find(|(id, _)| *id == field.id)?;
        Some(FarSide {
            field,
            link_rules: rules.iter().filter(|rule| rule.operations.contains(&AccessOperation::Link)).collect(),
            is_updated: rules.iter().any(|rule| rule.operations.contains(&AccessOperation::Update)),
        })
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
                let failed = Vec::from_iter(rules.iter().map(|&rule| FailedCondition {
                    rule,
                    argument: "check",
                    condition: postcondition(rule, permit.operation),
                }));
                return Err(self.forbidden(permit, record, *field, failed, path).await?);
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

    /// The `FORBIDDEN` error. `failed` has a condition of each rule that was tried.
    async fn forbidden(
        &mut self,
        permit: &Permit<'_>,
        record: Option<&Record>,
        field: Option<&Field>,
        failed: Vec<FailedCondition<'_>>,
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
        if field.is_some_and(|field| self.catalog.is_protected_login(collection, field)) {
            message += " Leave the login out, and change it with /auth/email.";
        }
        let mut explanation = Vec::new();
        if self.view.has_audience() {
            explanation = Box::pin(self.explain(permit, record, field, &failed)).await;
        }
        if policy.diagnostics {
            if failed.is_empty() {
                let operation = permit.operation.name();
                let owner = coordinate(collection, field);
                message += &format!(" No {operation} rule of {owner} applies to this caller's roles and values.");
            }
            for FailedCondition { rule, argument, condition } in failed {
                let owner = coordinate(collection, rule.field.and_then(|id| collection.field(id)));
                let members = self.failing_members(collection, condition, record).await?.join(", ");
                message += &format!(" Rule {} of {owner}: {argument} fails at {members}.", rule.number);
            }
        }
        let failure = path.fail(Code::Forbidden, message).with("type", collection.name.as_str());
        Ok(self.view.explained(failure, explanation).into())
    }

    /// The lines for the rules that have failed, and for those that do not apply to the caller.
    async fn explain(
        &mut self,
        permit: &Permit<'_>,
        record: Option<&Record>,
        field: Option<&Field>,
        failed: &[FailedCondition<'_>],
    ) -> Vec<String> {
        let collection = self.collection(permit.collection);
        let id = GlobalId { collection: collection.id, document: permit.id };
        let target = if permit.operation == AccessOperation::Create { String::new() } else { format!(" {id}") };
        let is_check = failed.iter().any(|each| each.argument == "check");
        let stage = if is_check { ", for the values after the write" } else { "" };
        let mut lines =
            vec![format!("{} of {}{target}: denied{stage}", permit.operation.name(), coordinate(collection, field))];

        let Some(mut explainer) = self.view.explainer() else { return lines };
        let mut rules = Vec::from_iter(RuleOperation::all_of(collection));
        rules.retain(|each| {
            each.operation == permit.operation
                || permit.operation == AccessOperation::Link && each.operation == AccessOperation::Update
        });
        rules.dedup_by_key(|each| (each.field.map(|field| field.id), each.index));
        for granted in rules {
            let owner = granted.field.map(|field| field.id);
            let is_failed = failed.iter().any(|each| (each.rule.field, each.rule.number) == (owner, granted.index + 1));
            let condition = granted.rule.check.as_ref().filter(|_| is_check).or(granted.rule.filter.as_ref());
            let report = match condition.zip(record) {
                Some((condition, record)) if is_failed => Some(explainer.failure(granted, condition, record).await),
                _ if owner == field.map(|field| field.id) => explainer.inapplicable(granted),
                _ => None,
            };
            lines.extend(report.iter().flat_map(|report| report.lines()));
        }
        lines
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

fn coordinate(collection: &Collection, field: Option<&Field>) -> String {
    field.map_or_else(|| collection.name.clone(), |field| format!("{}.{}", collection.name, field.name))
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
