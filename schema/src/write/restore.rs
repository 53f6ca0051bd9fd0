//! Restoring records as they were at an older version, under today's constraints and rules.
//!
//! A record gets its old fields and links. A relation that cannot be reset gets a warning. Records that refer to it stay.

use super::authorize::Permit;
use super::create::put_own_links;
use super::delete::{clear_below, link_sides};
use super::working_set::{NESTED_MAX, WorkingSet};
use super::{coerce, conformance, links, violation};
use crate::catalog::{AccessOperation, Collection, Field, FieldKind, OnDelete, foreign_keys};
use crate::field_path::referenced_ids;
use crate::input_path::InputPath;
use crate::spelling;
use crate::view::{Fork, LinkIndexes, Record};
use crate::{ApiError, Code, TransactionError, compute};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::Error;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{Cell, CollectionId, Document, DocumentBuilder, DocumentId, FieldId, IndexId, Value, Version};

type Values = BTreeMap<FieldId, Value>;
/// Links to add or to remove, each with the permit for its other end.
type Links<'a> = Vec<(LinkIndexes, DocumentId, Permit<'a>)>;

/// The results of a restore.
#[derive(Default)]
pub(crate) struct Restored {
    pub(crate) ids: Vec<DocumentId>,
    /// How many of them were changed.
    pub(crate) affected: usize,
    /// One for each relation and reason for which links differ from those of the version.
    pub(crate) warnings: BTreeSet<String>,
}

/// Restores each record in turn. Those that already match the old version do not count as affected.
pub(super) async fn restore(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
    version: Version,
) -> Result<Restored, TransactionError> {
    let (collection, root) = (working_set.collection(collection.id), InputPath::Root(&[]));
    if version > working_set.view.version() {
        let message = format!("Version {version} is later than the newest commit: give the version of an earlier one.");
        return Err(root.name("version").fail(Code::BadUserInput, message).into());
    }
    let old = working_set.view.fork(version)?;
    let batch = ids.iter().copied().collect();
    let mut restorer =
        Restorer { working_set, collection, old, batch, unlinks_left: NESTED_MAX, warnings: BTreeSet::new() };
    let (mut restored, mut seen, list) = (Restored::default(), BTreeSet::new(), root.name("ids"));
    // All ids are freed first: a later eviction would cascade to restored records that refer to its id.
    for id in ids {
        restorer.working_set.evict_if_expired(collection.id, *id).await?;
    }
    for (at, id) in ids.iter().enumerate() {
        if seen.insert(*id) {
            restored.affected += usize::from(restorer.restore(*id, &list.at(at)).await?);
            restored.ids.push(*id);
        }
    }
    restored.warnings = restorer.warnings;
    working_set.evict_superseded().await?;
    Ok(restored)
}

/// Fails the mutation for each restored record whose expiry is still in the past.
pub(super) async fn refuse_overdue(working_set: &mut WorkingSet<'_>) -> Result<(), TransactionError> {
    for (collection, id, failure) in std::mem::take(&mut working_set.deferred.overdue) {
        let cell = working_set.document(collection, id).await?;
        if cell.is_some_and(|cell| is_overdue(working_set, working_set.collection(collection), &cell)) {
            working_set.deferred.confirm(failure);
        }
    }
    Ok(())
}

fn is_overdue(working_set: &WorkingSet<'_>, collection: &Collection, cell: &Cell) -> bool {
    collection.expiry(Document::trusted(&cell.value)).is_some_and(|expiry| expiry <= working_set.now_micros)
}

struct Restorer<'r, 'a> {
    working_set: &'r mut WorkingSet<'a>,
    collection: &'a Collection,
    old: Fork,
    /// The records of the call, which may refer to each other.
    batch: BTreeSet<DocumentId>,
    /// The newer links that the call may still remove.
    unlinks_left: usize,
    warnings: BTreeSet<String>,
}

impl<'a> Restorer<'_, 'a> {
    /// Restores one record, and returns whether that changed anything.
    async fn restore(&mut self, id: DocumentId, path: &InputPath<'_>) -> Result<bool, TransactionError> {
        let collection = self.collection;
        let old = self.old_record(id, path).await?;
        let current = self.working_set.document(collection.id, id).await?;
        let unreadable = self.working_set.view.through(&mut self.old).unreadable_fields(collection, id).await?;
        let closed = if current.is_some() { self.closed_fields(id, &unreadable).await? } else { Vec::new() };
        let revived =
            if current.is_none() { self.working_set.revive(collection, &old, &unreadable).await? } else { None };
        let source = revived.as_ref().map_or(old.document(), |revived| Document::trusted(&revived.document));
        let mut values = self.values(id, source, current.as_ref(), &closed, path).await?;
        let operation = if current.is_some() { AccessOperation::Update } else { AccessOperation::Create };
        if !(if current.is_some() { collection.operations.update } else { collection.operations.create }) {
            let message =
                format!("Restoring this {} needs {} in @collection(operations:).", collection.name, operation.name());
            return Err(path.fail(Code::BadUserInput, message).into());
        }
        let mut given = self.given_fields(&values, current.as_ref(), &unreadable);
        given.retain(|field| !revived.as_ref().is_some_and(|revived| revived.kept.contains(field)));
        let held = current.as_ref().map_or_else(Vec::new, |cell| spelling::all(Document::trusted(&cell.value)));
        let spellings = restored_spellings(source, &held, &closed);
        let is_changed = current.is_none() || !given.is_empty() || spellings != held;
        let missing = self.missing_links(id, operation, &mut given, path).await?;
        let newer = if current.is_some() { self.newer_links(id, &mut given, path).await? } else { Vec::new() };
        let permit = self.working_set.permit(operation, (collection.id, id), &given, path).await?;
        if !is_changed && missing.is_empty() && newer.is_empty() {
            return Ok(false);
        }
        sometimes("a record is restored");
        if let Some(cell) = &current {
            // As in an update, a changed address becomes unverified.
            let account = self.working_set.catalog.account.filter(|account| account.collection == collection.id);
            let reset = account
                .filter(|account| account.login.is_some_and(|login| given.contains(&login)))
                .and_then(|account| account.verified);
            let kept = closed.into_iter().filter(|field| Some(*field) != reset);
            values.extend(kept.map(|field| (field, Document::trusted(&cell.value).field(field).to_value())));
        }
        let mut fields = self.fields(values).await?;
        spelling::apply(&mut fields, &spellings);
        let working_set = &mut *self.working_set;
        let mut revision = working_set.revise(collection, id, current.as_ref(), fields, path)?;
        if let Err(reason) =
            conformance::fits(working_set.catalog, collection, Document::trusted(&revision.cell().value))
        {
            let reason = if working_set.is_restricted() { "does not fit the current schema" } else { &reason };
            let message = format!("At this version the {} {reason}: restore a later one.", collection.name);
            return Err(path.fail(Code::CheckViolation, message).into());
        }
        if is_overdue(working_set, collection, &revision.cell()) {
            let message = format!(
                "This version of the {} has expired, so restoring it would delete the record. Extend it with an update \
                 later in the same mutation.",
                collection.name
            );
            working_set.deferred.restore_overdue(collection.id, id, path.fail(Code::PreconditionFailed, message));
        }
        if mutant("restored-record-not-indexed") {
            revision.added.clear();
        }
        if !revision.files.is_empty() {
            // The fields that a revived record keeps are those of its last version.
            let last = if revived.is_some() { working_set.last_versions(collection, id).await? } else { Vec::new() };
            working_set.offer_earlier(&revision, &[vec![self.old.version()], last].concat()).await?;
        }
        working_set.load_entries(revision.unique_keys().collect()).await?;
        if current.is_none() {
            put_own_links(working_set, id, None, &missing);
        }
        working_set.confirm_revision(&permit, &revision, path).await?;
        working_set.write(revision, path).await?;
        working_set.keep(permit)?;
        self.relink(id, [&newer, &missing], path).await?;
        Ok(true)
    }

    /// Removes and adds links of a record that is written, and checks the rules at both ends.
    async fn relink(
        &mut self,
        id: DocumentId,
        [newer, missing]: [&Links<'a>; 2],
        path: &InputPath<'_>,
    ) -> Result<(), TransactionError> {
        let working_set = &mut *self.working_set;
        for (indexes, other, _) in newer {
            links::update(working_set, *indexes, id, &[*other], &[]).await?;
        }
        for (indexes, other, _) in missing {
            links::update(working_set, *indexes, id, &[], &[*other]).await?;
        }
        if working_set.is_restricted() && !(newer.is_empty() && missing.is_empty()) {
            for (.., permit) in newer.iter().chain(missing) {
                working_set.confirm(permit, path).await?;
            }
            working_set.reconfirm((self.collection.id, id), path).await?;
        }
        Ok(())
    }

    /// The old version with all its fields, if the caller may read it.
    async fn old_record(&mut self, id: DocumentId, path: &InputPath<'_>) -> Result<Record, TransactionError> {
        let (collection, version) = (self.collection, self.old.version());
        let is_erased = self.working_set.view.is_erased_since(collection.id, id, version)?;
        let mut past = self.working_set.view.past(&mut self.old).including_expired();
        let mut found = past.visible(collection.id, &[id]).await?;
        if !found.is_empty() && past.policy().is_some() {
            found = past.including_hidden().visible(collection.id, &[id]).await?;
        }
        let hint = match past.policy() {
            Some(_) => ", or the access rules hide it",
            None if is_erased => ": it was erased",
            None => "",
        };
        found.pop().filter(|_| !is_erased).ok_or_else(|| {
            let global = violation::global(collection, id);
            let message = format!("There was no {} with the id {global} at version {version}{hint}.", collection.name);
            path.blame(ApiError { message, ..violation::not_found(collection, violation::id_key(collection, id)) })
                .into()
        })
    }

    /// The fields of an existing record that keep their values: the caller cannot write them, or cannot read both versions.
    async fn closed_fields(
        &mut self,
        id: DocumentId,
        unreadable_then: &[FieldId],
    ) -> Result<Vec<FieldId>, TransactionError> {
        let (collection, view) = (self.collection, &mut self.working_set.view);
        let Some(policy) = view.policy() else { return Ok(Vec::new()) };
        let mut closed = view.unreadable_fields(collection, id).await?;
        closed.extend(unreadable_then);
        closed.extend(
            collection
                .fields
                .iter()
                .filter(|field| !policy.writes(collection, field, AccessOperation::Update))
                .map(|field| field.id),
        );
        Ok(closed)
    }

    /// The old values of all but the closed fields. A reference whose target is gone becomes null under `SET_NULL`, and
    /// is refused otherwise. One whose target is hidden is never written: the record keeps its own, or is refused.
    async fn values(
        &mut self,
        id: DocumentId,
        old: Document<'_>,
        current: Option<&Cell>,
        closed: &[FieldId],
        path: &InputPath<'_>,
    ) -> Result<Values, TransactionError> {
        let (catalog, collection) = (self.working_set.catalog, self.collection);
        // The writer looks these up again: another record may have the key today.
        let by_value = Vec::from_iter(collection.fields.iter().filter(|it| it.is_by_value()).map(|it| it.id));
        let closed = &[closed, &by_value[..]].concat();
        let is_restored = |field: &&Field| field.is_stored() && field.computed.is_none() && !field.updated_at;
        let restored = collection.fields.iter().filter(is_restored).filter(|field| !closed.contains(&field.id));
        let mut values: Values = restored.map(|field| (field.id, old.field(field.id).to_value())).collect();
        let mut unreachable = Vec::new();
        for reference in foreign_keys(catalog)
            .into_iter()
            .filter(|key| key.collection.id == collection.id && !closed.contains(&key.path[0]))
        {
            let kept = current.map(|cell| referenced_ids(Document::trusted(&cell.value), &reference.path));
            for target in referenced_ids(old, &reference.path) {
                if kept.as_ref().is_some_and(|kept| kept.contains(&target))
                    || reference.target == collection.id && self.batch.contains(&target)
                    || self.is_visible(reference.target, target).await?
                {
                    continue;
                }
                if reference.on_delete != OnDelete::SetNull {
                    return Err(path.blame(self.dangling(&reference.path, reference.target, target)).into());
                }
                if self.exists(reference.target, target).await? && !mutant("restore-takes-hidden-for-gone") {
                    unreachable.push((reference.path.clone(), reference.target, target));
                } else if let Some(value) = values.get_mut(&reference.path[0]) {
                    clear_below(value, &reference.path[1..], &[target].into());
                }
            }
        }
        let current = current.map(|cell| Document::trusted(&cell.value));
        if let Some(current) = current.filter(|_| self.working_set.is_restricted()) {
            let fields = Vec::from_iter(values.keys().copied());
            let hidden = self.working_set.hidden((collection, id), &fields, &[old]).await?;
            for field in &collection.fields {
                let Some(value) = values.remove(&field.id) else { continue };
                let value = hidden.carry_over(field, &current.field(field.id).to_value(), value, None);
                values.insert(field.id, value.map_err(|failure| path.blame(failure))?);
            }
        }
        for (reference, target, other) in unreachable {
            let Some(value) = values.get_mut(&reference[0]) else { continue };
            let mut without = value.clone();
            clear_below(&mut without, &reference[1..], &[other].into());
            match current {
                _ if without == *value => {}
                Some(current) if reference.len() == 1 => *value = current.field(reference[0]).to_value(),
                _ => return Err(path.blame(self.dangling(&reference, target, other)).into()),
            }
        }
        Ok(values)
    }

    fn dangling(&self, path: &[FieldId], target: CollectionId, id: DocumentId) -> ApiError {
        let (collection, working_set) = (self.collection, &self.working_set);
        let mut failure = match collection.field_at(working_set.catalog, path).filter(|_| !working_set.is_restricted())
        {
            Some(field) => violation::dangling(&collection.name, field, working_set.collection(target), id),
            None => ApiError::new(
                Code::ReferenceViolation,
                format!("This {} refers to a record that is gone, or that the access rules hide.", collection.name),
            ),
        };
        failure.message.push_str(" Restore that record first.");
        failure
    }

    /// The fields that count as written by the caller. A deleted record gets its server-managed fields back without a rule, except
    /// for a user's, which decide its rights. Its `unreadable` fields count even if null, or a refusal would reveal that one is set.
    fn given_fields(&self, values: &Values, current: Option<&Cell>, unreadable: &[FieldId]) -> Vec<FieldId> {
        let is_user = self.working_set.catalog.users().is_some_and(|users| users.id == self.collection.id);
        let is_managed = |field: &Field| (field.read_only || field.auto_increment.is_some()) && field.rules.is_empty();
        let is_given = |field: &&Field| match (values.get(&field.id), current) {
            (None, _) => false,
            (Some(value), Some(cell)) => {
                !compute::is_kept(&Document::trusted(&cell.value).field(field.id).to_value(), value)
            }
            (Some(value), None) => {
                (!value.is_null() || unreadable.contains(&field.id)) && (is_user || !is_managed(field))
            }
        };
        self.collection.fields.iter().filter(is_given).map(|field| field.id).collect()
    }

    /// The fields to write, with `@updatedAt` set. Moves sequences past the restored numbers.
    async fn fields(&mut self, mut values: Values) -> Result<DocumentBuilder, TransactionError> {
        let (working_set, mut fields) = (&mut self.working_set, DocumentBuilder::new());
        for field in &self.collection.fields {
            let value = if field.updated_at {
                Some(coerce::now(field, working_set.now_micros))
            } else {
                values.remove(&field.id)
            };
            if let (Some(Value::Int(number)), Some(_)) = (&value, field.auto_increment) {
                working_set.view.skip_number(working_set.sequences, (self.collection.id, field), *number).await?;
            }
            fields.set(field.id, value.unwrap_or(Value::Null));
        }
        Ok(fields)
    }

    /// The old links that are gone although their other end is visible, in the relations that the caller can read and write. Adds
    /// those relations to `given`.
    async fn missing_links(
        &mut self,
        id: DocumentId,
        operation: AccessOperation,
        given: &mut Vec<FieldId>,
        path: &InputPath<'_>,
    ) -> Result<Links<'a>, TransactionError> {
        let (collection, mut missing) = (self.collection, Vec::new());
        for side in link_sides(self.working_set.catalog).into_iter().filter(|side| side.collection == collection.id) {
            let is_side =
                |field: &&Field| matches!(field.kind, FieldKind::ManyToMany { links, .. } if links == side.links);
            let field = collection.fields.iter().find(is_side);
            if let Some(policy) = self.working_set.view.policy()
                && !field
                    .is_some_and(|field| policy.shows(collection, field) && policy.writes(collection, field, operation))
            {
                // For a record that exists, `newer_links` warns.
                if operation == AccessOperation::Create {
                    self.warn_of_closed_links(id, side.indexes()).await?;
                }
                continue;
            }
            let indexes = side.indexes();
            let mut past = self.working_set.view.through(&mut self.old);
            let others = past.including_hidden().relatives(indexes.forward, &[id], NESTED_MAX + 1).await?.concat();
            self.working_set.spend(others.len(), path)?;
            for other in others {
                let [entry, _] = indexes.entries(self.working_set.database, id, other);
                self.working_set.load_entries(vec![entry.clone()]).await?;
                let is_itself = (side.other, other) == (collection.id, id);
                if self.working_set.entry(&entry.key).is_some() {
                    continue;
                }
                if is_itself || self.is_visible(side.other, other).await? {
                    if let Some(permit) = self.permit_link(indexes, other, path).await? {
                        missing.push((indexes, other, permit));
                        given.extend(field.map(|field| field.id));
                    } else if let Some(field) = field {
                        self.warn(field, "no access rule lets you add an old link. Let an admin restore the record");
                    }
                } else if let Some(field) = field
                    && !(side.other == collection.id && self.batch.contains(&other))
                    && self.could_read(side.other, other).await?
                {
                    self.warn(field, "a record that it was linked to is gone. Restore that record too");
                }
            }
        }
        Ok(missing)
    }

    /// Warns if a deleted record had visible links in a relation that the caller can read, and cannot write.
    async fn warn_of_closed_links(&mut self, id: DocumentId, indexes: LinkIndexes) -> Result<(), TransactionError> {
        let Some(policy) = self.working_set.view.policy() else { return Ok(()) };
        let shown = |collection: &'a Collection, index: IndexId| {
            let is_side = |field: &&Field| matches!(field.kind, FieldKind::ManyToMany { links, .. } if links == index);
            let field = collection.fields.iter().find(is_side)?;
            policy.shows(collection, field).then_some((collection, field))
        };
        let other = self.working_set.collection(indexes.forward.target);
        let side = shown(self.collection, indexes.forward.id).or_else(|| shown(other, indexes.inverse.id));
        let Some((collection, field)) = side else { return Ok(()) };

        let mut past = self.working_set.view.through(&mut self.old);
        let others = past.including_hidden().relatives(indexes.forward, &[id], NESTED_MAX + 1).await?.concat();
        if !self.working_set.view.visible(other.id, &others).await?.is_empty() {
            let reason = "no access rule lets you write it. Let an admin restore the record";
            self.warnings.insert(difference(collection, field, reason));
        }
        Ok(())
    }

    /// The visible links that the old version lacks, and that the caller may remove. Adds their relations to `given`.
    /// A relation that only the other collection declares is no part of this record, and keeps its links.
    async fn newer_links(
        &mut self,
        id: DocumentId,
        given: &mut Vec<FieldId>,
        path: &InputPath<'_>,
    ) -> Result<Links<'a>, TransactionError> {
        let (collection, policy, mut newer) = (self.collection, self.working_set.view.policy(), Vec::new());
        for field in collection.fields.iter().filter(|field| matches!(field.kind, FieldKind::ManyToMany { .. })) {
            if policy.is_some_and(|policy| !policy.shows(collection, field)) || mutant("restore-keeps-newer-links") {
                continue;
            }
            let (indexes, view) = (LinkIndexes::of(collection.id, field), &mut self.working_set.view);
            let now = view.relatives(indexes.forward, &[id], NESTED_MAX + 1).await?.concat();
            let mut past = view.through(&mut self.old);
            let then = past.including_hidden().relatives(indexes.forward, &[id], NESTED_MAX + 1).await?.concat();
            let (now, then) = (BTreeSet::from_iter(now), BTreeSet::from_iter(then));
            let added = Vec::from_iter(now.difference(&then).copied());
            if policy.is_some_and(|policy| !policy.writes(collection, field, AccessOperation::Update)) {
                let removed = Vec::from_iter(then.difference(&now).copied());
                if !added.is_empty() || !view.visible(indexes.forward.target, &removed).await?.is_empty() {
                    self.warn(field, "no access rule lets you write it. Let an admin restore the record");
                }
            } else if now.len() > NESTED_MAX || added.len() > self.unlinks_left {
                self.warn(field, &format!("one restore resets at most {NESTED_MAX} links. Disconnect the newer ones"));
            } else {
                self.unlinks_left -= added.len();
                let permitted = self.permit_unlinks(field, added, path).await?;
                given.extend((!permitted.is_empty()).then_some(field.id));
                newer.extend(permitted);
            }
        }
        Ok(newer)
    }

    /// The links to those of `others` that the caller may unlink.
    async fn permit_unlinks(
        &mut self,
        field: &Field,
        others: Vec<DocumentId>,
        path: &InputPath<'_>,
    ) -> Result<Links<'a>, TransactionError> {
        let (indexes, mut permitted) = (LinkIndexes::of(self.collection.id, field), Vec::new());
        for other in others {
            match self.permit_link(indexes, other, path).await? {
                Some(permit) => permitted.push((indexes, other, permit)),
                None => {
                    self.warn(field, "no access rule lets you remove a newer link. Let an admin restore the record")
                }
            }
        }
        Ok(permitted)
    }

    /// `None` if no rule lets the caller change a link to `other`. That does not fail the restore.
    async fn permit_link(
        &mut self,
        indexes: LinkIndexes,
        other: DocumentId,
        path: &InputPath<'_>,
    ) -> Result<Option<Permit<'a>>, TransactionError> {
        match self.working_set.permit_link(indexes, other, path).await {
            Err(TransactionError::Failed(failure)) if failure.code == Code::Forbidden => Ok(None),
            permit => permit.map(Some),
        }
    }

    fn warn(&mut self, field: &Field, reason: &str) {
        self.warnings.insert(difference(self.collection, field, reason));
    }

    /// Whether the caller can learn that a record existed at the old version.
    async fn could_read(&mut self, collection: CollectionId, id: DocumentId) -> Result<bool, TransactionError> {
        if !self.working_set.view.rules_hide(collection) {
            return Ok(true);
        }
        match self.working_set.view.past(&mut self.old).visible(collection, &[id]).await {
            Err(TransactionError::Consensus(Error::NotRetained { .. })) => Ok(false),
            found => Ok(!found?.is_empty()),
        }
    }

    /// Whether a record exists, though rules may hide it.
    async fn exists(&mut self, collection: CollectionId, id: DocumentId) -> Result<bool, TransactionError> {
        Ok(!self.working_set.view.without_rules().visible(collection, &[id]).await?.is_empty())
    }

    async fn is_visible(&mut self, collection: CollectionId, id: DocumentId) -> Result<bool, TransactionError> {
        Ok(!self.working_set.view.visible(collection, &[id]).await?.is_empty())
    }
}

/// The warning for a relation whose links were not reset.
fn difference(collection: &Collection, field: &Field, reason: &str) -> String {
    format!("{}.{} is not as it was at that version: {reason}.", collection.name, field.name)
}

/// The spellings of the old version, and for closed fields those that the record holds now.
fn restored_spellings(old: Document<'_>, held: &[spelling::Change], closed: &[FieldId]) -> Vec<spelling::Change> {
    let is_closed = |(path, _): &spelling::Change| path.first().is_some_and(|field| closed.contains(field));
    let kept = held.iter().filter(|each| is_closed(each)).cloned();
    let mut all = Vec::from_iter(spelling::all(old).into_iter().filter(|each| !is_closed(each)).chain(kept));
    all.sort();
    all
}
