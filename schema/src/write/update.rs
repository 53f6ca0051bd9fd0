//! Updating records: their fields, their references, and what is written through their relations.

use super::edit::{Changes, Edit};
use super::relation::{Action, Change, One};
use super::working_set::{WorkingSet, check_references};
use super::{change, create, delete, violation};
use crate::Abort;
use crate::catalog::{Collection, FieldKind};
use crate::input_path::InputPath;
use std::future::Future;
use std::pin::Pin;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{Document, DocumentBuilder, DocumentId, Value, ValueRef};

/// An update of one record, which may update others.
pub(super) type Updating<'f> = Pin<Box<dyn Future<Output = Result<(), Abort>> + Send + 'f>>;

/// Changes records, each in the same way.
pub(super) async fn update(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
    edit: &Edit<'_>,
) -> Result<(), Abort> {
    let Some(changes) = Changes::read(working_set.coercer(), collection, edit)? else { return Ok(()) };
    working_set.load_documents(collection.id, ids.iter().copied()).await?;
    for id in ids {
        update_one(working_set, collection, *id, &changes).await?;
    }
    Ok(())
}

/// Changes one record.
pub(super) fn update_one<'f>(
    working_set: &'f mut WorkingSet<'_>,
    collection: &'f Collection,
    id: DocumentId,
    changes: &'f Changes,
) -> Updating<'f> {
    Box::pin(async move {
        let draft = &changes.draft;
        draft.errors.iter().for_each(|errors| working_set.deferred.refuse(errors.as_ref().clone()));
        for reference in &draft.references {
            working_set.load_documents(reference.target, [reference.id]).await?;
        }
        let changed = draft.changes.iter().flat_map(|change| change.action.targets());
        working_set.load_targets(draft.connects.iter().map(|(_, target)| target).chain(changed)).await?;
        check_references(working_set, &draft.references);
        let mut made = Vec::with_capacity(draft.creates.len());
        for (field, nested) in &draft.creates {
            let (target, _) =
                collection.field(*field).and_then(|field| field.relation()).expect("a reference leads on");
            made.push((*field, create::create_nested(working_set, target, nested.as_ref().clone(), None).await?));
        }

        let Some(cell) = working_set.document(collection.id, id).await? else {
            let key = violation::id_key(collection, id);
            return Err(InputPath::Root(changes.base()).blame(violation::not_found(collection, key)).into());
        };
        let before = Document::trusted(&cell.value);
        let led_to = own_references(working_set, collection, before, &draft.changes);
        let mut fields = DocumentBuilder::from_document(before);
        for (field, value) in &draft.values {
            fields.set(*field, value.clone());
        }
        for (field, target) in &draft.connects {
            if let Some(id) = working_set.find_or_defer(target)? {
                fields.set(*field, Value::Uuid(id));
            }
        }
        for (field, id) in made {
            fields.set(field, Value::Uuid(id));
        }
        changes.apply(collection, before, &mut fields)?;
        let mark = working_set.deferred.mark();
        let written = working_set.rewrite(collection, id, &cell, fields, &InputPath::Root(&[])).await;
        working_set.deferred.since(mark, |failure| changes.locate(collection, failure));
        written.map_err(|abort| match abort {
            Abort::Failed(mut failure) => {
                changes.locate(collection, &mut failure);
                Abort::Failed(failure)
            }
            other => other,
        })?;
        for (change, target, other) in led_to {
            let place = InputPath::Whole(&change.path);
            working_set.spend(1, &place)?;
            match &change.action {
                Action::One(One::Update(changes)) => {
                    sometimes("a record is updated through a relation");
                    update_one(working_set, target, other, changes).await?;
                }
                _ => delete::delete(working_set, target, &[other], &place).await?,
            }
            change::ensure_not_deleted(working_set, collection, id, &place).await?;
        }
        change::apply(working_set, collection, id, &draft.changes).await?;
        Ok(())
    })
}

/// The records that own references lead to and that are changed or deleted through them.
fn own_references<'c, 'd>(
    working_set: &mut WorkingSet<'d>,
    collection: &Collection,
    before: Document<'_>,
    changes: &'c [Change],
) -> Vec<(&'c Change, &'d Collection, DocumentId)> {
    let mut led_to = Vec::new();
    for change in changes {
        let field = collection.field(change.field).expect("a change is of one of the collection's fields");
        let FieldKind::ToOne { target, .. } = field.kind else { continue };
        let target = working_set.collection(target);
        let ValueRef::Uuid(other) = before.field(field.id) else {
            let failure = violation::unrelated(collection, field, target, None);
            working_set.deferred.refuse(InputPath::Root(&change.path).blame(failure));
            continue;
        };
        led_to.push((change, target, other));
    }
    led_to
}
