//! Updating records: their fields, their references, and what is written through their relations.

use super::account::{is_other_login, lost_verification};
use super::coerce::DefaultsMeter;
use super::edit::{Changes, Edit};
use super::hidden::Hidden;
use super::relation::{Action, Change, One};
use super::working_set::{WorkingSet, check_references};
use super::{Origin, change, create, delete, violation};
use crate::TransactionError;
use crate::catalog::{AccessOperation, Collection, FieldKind};
use crate::input_path::InputPath;
use crate::spelling;
use vivarium_storage::runtime::{BoxFuture, sometimes};
use vivarium_storage::{Document, DocumentBuilder, DocumentId, FieldId, Value, ValueRef};

/// An update of one record, which may update others.
pub(super) type Updating<'f> = BoxFuture<'f, Result<(), TransactionError>>;

/// Applies the same changes to each record.
pub(super) async fn update(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
    edit: &Edit<'_>,
) -> Result<(), TransactionError> {
    let Some(changes) = read(working_set, collection, edit)? else {
        for id in ids {
            permit_nothing(working_set, collection, *id).await?;
        }
        return Ok(());
    };
    working_set.load_documents(collection.id, ids.iter().copied()).await?;
    for id in ids {
        update_one(working_set, collection, *id, &changes).await?;
    }
    working_set.evict_superseded().await
}

/// Applies a separate edit to each record that exists, up to the first that breaks a constraint. Returns those before it.
pub(super) async fn update_each(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    edits: &[(DocumentId, &Edit<'_>)],
) -> Result<Vec<DocumentId>, TransactionError> {
    let mut updated = Vec::with_capacity(edits.len());
    for alike in edits.chunk_by(|(_, one), (_, next)| one.repeats(next, collection)) {
        // It is read for the first record that exists.
        let mut changes = None;
        for (id, edit) in alike {
            if working_set.document(collection.id, *id).await?.is_none() {
                continue;
            }
            if changes.is_none() {
                changes = read(working_set, collection, edit)?;
            }
            match &changes {
                Some(changes) => update_one(working_set, collection, *id, changes).await?,
                None => permit_nothing(working_set, collection, *id).await?,
            }
            working_set.evict_superseded().await?;
            if working_set.deferred.is_broken() {
                return Ok(updated);
            }
            updated.push(*id);
        }
    }
    Ok(updated)
}

fn read(
    working_set: &WorkingSet<'_>,
    collection: &Collection,
    edit: &Edit<'_>,
) -> Result<Option<Changes>, TransactionError> {
    Ok(DefaultsMeter::new().run(|| Changes::read(working_set.coercer(), collection, edit))??)
}

/// Authorizes an update without changes. Nothing is written, so nothing is left to check.
async fn permit_nothing(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    id: DocumentId,
) -> Result<(), TransactionError> {
    working_set.permit(AccessOperation::Update, (collection.id, id), &[], &InputPath::Root(&[])).await.map(drop)
}

/// Changes one record.
pub(super) fn update_one<'f>(
    working_set: &'f mut WorkingSet<'_>,
    collection: &'f Collection,
    id: DocumentId,
    changes: &'f Changes,
) -> Updating<'f> {
    Box::pin(async move {
        let (draft, base) = (&changes.draft, InputPath::Root(changes.base()));
        let (hidden, unwritten) = Box::pin(compare(working_set, collection, id, changes)).await?;
        let given = Vec::from_iter(draft.given.iter().copied().filter(|field| !unwritten.contains(field)));
        let permit = working_set.permit(AccessOperation::Update, (collection.id, id), &given, &base).await?;
        draft.errors.iter().for_each(|errors| working_set.deferred.refuse(errors.as_ref().clone()));
        for reference in &draft.references {
            working_set.load_documents(reference.target, [reference.id]).await?;
        }
        if working_set.deferred.is_for_sql() && !(draft.connects.is_empty() && draft.changes.is_empty()) {
            super::referenced::load_connected(working_set, vec![(collection, draft)]).await?;
        }
        let changed = draft.changes.iter().flat_map(|change| change.action.targets());
        working_set.load_targets(draft.connects.iter().map(|(_, target)| target).chain(changed)).await?;
        check_references(working_set, &draft.references).await?;
        let mut made = Vec::with_capacity(draft.creates.len());
        for (field, nested) in &draft.creates {
            let (target, _) =
                collection.field(*field).and_then(|field| field.relation()).expect("a reference leads on");
            made.push((*field, create::create_nested(working_set, target, nested.as_ref().clone(), None).await?));
        }
        for (field, upsert) in &draft.upserts {
            made.push((*field, Box::pin(upsert.record(working_set)).await?));
        }

        let Some(cell) = working_set.document(collection.id, id).await? else {
            let key = violation::id_key(collection, id);
            return Err(base.blame(violation::not_found(collection, key)).into());
        };
        let before = Document::trusted(&cell.value);
        if working_set.is_restricted() && !made.is_empty() {
            working_set.load_targets(draft.connects.iter().map(|(_, target)| target)).await?;
        }
        let led_to = own_references(working_set, collection, before, &draft.changes).await?;
        // A rule may allow the delete because of the very reference that is about to be cleared.
        let mut deletable = Vec::new();
        for (change, target, other) in &led_to {
            let ids = if matches!(change.action, Action::One(One::Delete)) { std::slice::from_ref(other) } else { &[] };
            deletable.push(working_set.permit_delete(target.id, ids, &InputPath::Whole(&change.path)).await?);
        }
        let mut fields = DocumentBuilder::from_document(before);
        let values = || draft.values.iter().filter(|(field, _)| !unwritten.contains(field));
        if let Some(account) = working_set.catalog.account.filter(|account| account.collection == collection.id)
            && let Some((login, verified)) = account.login.zip(account.verified)
            && values().any(|(field, value)| *field == login && is_other_login(before.field(login), value))
        {
            // A new address is unverified, unless this write also sets `verified`.
            fields.set(verified, Value::Null);
            if working_set.deferred.is_for_migration
                && !matches!(before.field(verified), ValueRef::Null)
                && values().all(|(field, _)| *field != verified)
            {
                working_set.deferred.refuse(lost_verification(collection, verified));
            }
        }
        for given in values() {
            match changes.value(collection, before, &hidden, given) {
                Ok(value) => fields.set(given.0, value),
                Err(failure) => working_set.deferred.refuse(failure),
            }
        }
        if !draft.files.is_empty() {
            working_set.set_files((collection, id), &draft.files, Some((before, &hidden)), &mut fields);
        }
        for (field, target) in &draft.connects {
            if let Some(id) = working_set.find_or_defer(target)? {
                fields.set(*field, Value::Uuid(id));
            }
        }
        for (field, id) in made {
            fields.set(field, Value::Uuid(id));
        }
        working_set.view.compute(|| changes.apply(collection, before, &hidden, &mut fields))??;
        spelling::forget_changed(before, &mut fields);
        spelling::apply(&mut fields, &draft.spellings);
        let located = |mut abort| {
            if let TransactionError::Failed(failure) = &mut abort {
                changes.locate(collection, failure);
            }
            abort
        };
        let (mark, root) = (working_set.deferred.mark(), InputPath::Root(&[]));
        let revision = working_set.next_revision(collection, id, &cell, fields, &root).await.map_err(located)?;
        working_set.confirm_revision(&permit, &revision, &base).await?;
        if working_set.catalog.login_of(collection.id).is_some() {
            Box::pin(working_set.accept_sign_up(&cell, &revision)).await?;
        }
        let written = working_set.write(revision, &root).await;
        working_set.deferred.since(mark, |failure| changes.locate(collection, failure));
        written.map_err(located)?;
        working_set.keep(permit)?;
        for (&(change, target, other), deletable) in led_to.iter().zip(deletable) {
            let path = InputPath::Whole(&change.path);
            working_set.spend(1, &path)?;
            match &change.action {
                Action::One(One::Update(changes)) => {
                    sometimes("a record is updated through a relation");
                    update_one(working_set, target, other, changes).await?;
                }
                _ => delete::delete(working_set, target, deletable, &path).await.map(drop)?,
            }
            change::ensure_not_deleted(working_set, collection, id, &path).await?;
        }
        change::apply(working_set, collection, id, &draft.changes).await?;
        Ok(())
    })
}

/// What the caller cannot read of the fields that it changes, and those that it leaves as they are: by writing null, or by
/// repeating the login.
async fn compare<'a>(
    working_set: &mut WorkingSet<'a>,
    collection: &Collection,
    id: DocumentId,
    changes: &Changes,
) -> Result<(Hidden<'a>, Vec<FieldId>), TransactionError> {
    let mut fields = changes.compared_fields();
    fields.extend(changes.draft.files.iter().map(|file| file.field));
    let mut hidden = working_set.hidden((collection, id), &fields, &[]).await?;
    hidden.hides_json_null = working_set.origin == Origin::Application && !working_set.deferred.is_for_sql();

    let has_login = working_set.catalog.login_of(collection.id).is_some();
    let stored = if fields.is_empty() && !has_login { None } else { working_set.document(collection.id, id).await? };
    let Some(cell) = stored else { return Ok((hidden, Vec::new())) };

    let before = Document::trusted(&cell.value);
    let mut unwritten = changes.null_over_null(collection, before, &hidden);
    unwritten.extend(working_set.repeated_login(collection, before, &changes.draft.values));
    Ok((hidden, unwritten))
}

/// The referenced records that are updated or deleted through this record's own references.
async fn own_references<'c, 'd>(
    working_set: &mut WorkingSet<'d>,
    collection: &Collection,
    before: Document<'_>,
    changes: &'c [Change],
) -> Result<Vec<(&'c Change, &'d Collection, DocumentId)>, TransactionError> {
    let mut led_to = Vec::new();
    for change in changes {
        let field = collection.field(change.field).expect("a change is of one of the collection's fields");
        let FieldKind::ToOne { target, .. } = field.kind else { continue };
        let target = working_set.collection(target);
        if let ValueRef::Uuid(other) = before.field(field.id)
            && working_set.may(AccessOperation::Read, target.id, other).await?
        {
            led_to.push((change, target, other));
        } else {
            let failure = violation::unrelated(collection, field, target, None);
            working_set.deferred.refuse(InputPath::Root(&change.path).blame(failure));
        }
    }
    Ok(led_to)
}
