//! `onUpdate` of `@foreignKey`: what happens to the records that refer to one whose key changes.
//!
//! A reference holds an id, so it follows by itself. If it is part of a key, that key changes too.

use super::delete::{CASCADE_MAX, clear_references};
use super::revision::Revision;
use super::violation;
use super::working_set::WorkingSet;
use crate::TransactionError;
use crate::catalog::{Catalog, Collection, Field, ForeignKey, ReferentialAction, foreign_keys};
use crate::input_path::InputPath;
use crate::view::IndexRef;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, Document, DocumentId, FieldId, ValueRef};

/// A reference that has to become null.
pub(super) struct Cleared {
    holder: (CollectionId, DocumentId),
    field: FieldId,
    target: (CollectionId, DocumentId),
}

/// Whether a change of a field of the collection needs more than that references follow.
pub(super) fn is_guarded(catalog: &Catalog, collection: CollectionId, changed: &[FieldId]) -> bool {
    referring(catalog, collection, changed).any(|(key, field)| {
        field.on_update() != ReferentialAction::Cascade
            || is_typed_chain(catalog, field)
            || key.collection.looks_up_by(field)
            || key.collection.checks_key_of(field)
            || is_guarded(catalog, key.collection.id, &[field.id])
    })
}

/// Whether a revision, which changes the fields `changed`, has a key that a reference to it could not show.
pub(super) fn is_lost(working_set: &WorkingSet<'_>, revision: &Revision<'_>, changed: &[FieldId]) -> bool {
    referring(working_set.catalog, revision.collection.id, changed)
        .any(|(_, field)| !is_fit(working_set, field, revision.document()))
}

/// Whether a reference shows a key that some record might have no value for, or a wider one than its columns hold.
pub(super) fn is_selective(field: &Field) -> bool {
    !own_types(field).is_empty() || field.column.as_ref().is_some_and(|column| !column.references.is_empty())
}

/// Refuses the new references of a revision whose columns cannot show the keys of their targets.
pub(super) async fn check_connected(
    working_set: &mut WorkingSet<'_>,
    revision: &Revision<'_>,
    path: &InputPath<'_>,
) -> Result<(), TransactionError> {
    for (field, target, id) in revision.connected.iter().copied() {
        let is_itself = (target, id) == (revision.collection.id, revision.id);
        let cell = if is_itself { Some(revision.cell()) } else { working_set.referenced(target, id).await? };
        if cell.is_some_and(|cell| !is_fit(working_set, field, Document::trusted(&cell.value)))
            || !holds_chain(working_set, revision, field, (target, id)).await?
        {
            let target = working_set.collection(target);
            return Err(path.blame(violation::unfit_key(revision.collection, field, target)).into());
        }
    }
    Ok(())
}

/// Whether a reference may lead to a record. Without `@foreignKey` it says nothing of keys, except to SQL.
fn is_fit(working_set: &WorkingSet<'_>, field: &Field, record: Document<'_>) -> bool {
    let needs_key = field.foreign_key().is_some() || working_set.deferred.is_for_sql();
    !needs_key || can_show(working_set.catalog, field, record)
}

/// Whether the columns of a reference can hold the key of a record. A part that is a reference need only be set.
fn can_show(catalog: &Catalog, field: &Field, record: Document<'_>) -> bool {
    let (key, types) = (field.referenced_key(catalog), own_types(field));
    key.iter().enumerate().all(|(at, id)| {
        let ty = if types.len() == key.len() { types[at].as_str() } else { "" };
        !record.field(*id).is_null() && holds(ty, record.field(*id))
    })
}

/// Whether the columns of a reference have types of their own, and show values that further records store.
fn is_typed_chain(catalog: &Catalog, field: &Field) -> bool {
    let target = field.relation().and_then(|(target, _)| catalog.collection(target));
    let is_reference = |id: &FieldId| target.and_then(|target| target.field(*id)?.relation()).is_some();
    !own_types(field).is_empty() && field.referenced_key(catalog).iter().any(is_reference)
}

/// Whether the columns of such a reference hold the key of a record, once the revision is written.
async fn holds_chain(
    working_set: &mut WorkingSet<'_>,
    revision: &Revision<'_>,
    field: &Field,
    record: (CollectionId, DocumentId),
) -> Result<bool, TransactionError> {
    let catalog = working_set.catalog;
    if !is_typed_chain(catalog, field) {
        return Ok(true);
    }
    let mut types = own_types(field).iter();
    let mut pending = Vec::from_iter(field.referenced_key(catalog).iter().rev().map(|part| (record, *part)));
    while let Some(((collection, id), part)) = pending.pop() {
        let is_itself = (collection, id) == (revision.collection.id, revision.id);
        let cell = if is_itself { Some(revision.cell()) } else { working_set.document(collection, id).await? };
        // A deferred foreign key has no record yet.
        let Some(cell) = cell else { return Ok(true) };
        let value = Document::trusted(&cell.value).field(part);
        let part = catalog.collection(collection).and_then(|collection| collection.field(part));
        match (part.and_then(|part| Some((part.relation()?.0, part.referenced_key(catalog)))), value) {
            (Some((target, key @ [_, ..])), ValueRef::Uuid(to)) => {
                pending.extend(key.iter().rev().map(|part| ((target, to), *part)));
            }
            _ if types.next().is_some_and(|ty| !holds(ty, value)) => return Ok(false),
            _ => {}
        }
    }
    Ok(true)
}

/// Whether a column of this SQL type is wide enough for a value.
fn holds(ty: &str, value: ValueRef<'_>) -> bool {
    match (value, ty) {
        (ValueRef::Int(number), "smallint") => i16::try_from(number).is_ok(),
        (ValueRef::Int(number), "integer") => i32::try_from(number).is_ok(),
        (ValueRef::String(text), _) => {
            let length = ty.strip_suffix(')').and_then(|ty| ty.split_once('(')?.1.parse::<usize>().ok());
            let is_short = length.is_none_or(|most| text.trim_end_matches(' ').chars().count() <= most);
            // The spaces at the end of a `character` are no part of its value.
            !ty.starts_with("char") || is_short && !(ty.starts_with("character(") && text.ends_with(' '))
        }
        (ValueRef::Decimal(number), _) => {
            let modifiers = ty.strip_prefix("numeric(").and_then(|rest| rest.strip_suffix(')')?.split_once(','));
            let Some((Ok(digits), Ok(scale))) =
                modifiers.map(|(digits, scale)| (digits.parse::<u32>(), scale.parse::<u32>()))
            else {
                return true;
            };
            let whole_digits = number.trunc().mantissa().unsigned_abs().checked_ilog10().map_or(0, |power| power + 1);
            number.normalize().scale() <= scale && whole_digits <= digits.saturating_sub(scale)
        }
        _ => true,
    }
}

fn own_types(field: &Field) -> &[String] {
    field.column.as_ref().and_then(|column| column.foreign_key.as_ref()).map_or(&[], |key| &key.types[..])
}

/// The references that become null once a revision, which changes the fields `changed`, is written.
///
/// # Errors
/// `REFERENCE_VIOLATION` if one restricts the change; `AFFECTED_LIMIT_EXCEEDED`.
pub(super) fn plan<'f>(
    working_set: &'f mut WorkingSet<'_>,
    revision: &'f Revision<'_>,
    changed: Vec<FieldId>,
    path: &'f InputPath<'_>,
) -> BoxFuture<'f, Result<Vec<Cleared>, TransactionError>> {
    Box::pin(async move {
        let (catalog, written) = (working_set.catalog, revision.cell());
        let (mut ahead, mut cleared, mut count) =
            (vec![(revision.collection.id, vec![revision.id], changed)], Vec::new(), 0);
        while let Some((target, ids, changed)) = ahead.pop() {
            for (key, field) in Vec::from_iter(referring(catalog, target, &changed)) {
                let holder = key.collection.id;
                let loses_key = target == revision.collection.id
                    && ids == [revision.id]
                    && !is_fit(working_set, field, revision.document());
                let is_null = |part: &FieldId| revision.document().field(*part).is_null();
                let takes_null = loses_key && !field.required && field.referenced_key(catalog).iter().all(is_null);
                // The values that a reference is looked up by would have to follow, or it would have to.
                let cannot_follow =
                    field.on_update() == ReferentialAction::Cascade && key.collection.looks_up_by(field);
                let is_checked = key.collection.checks_key_of(field);
                let action = match field.on_update() {
                    _ if cannot_follow => ReferentialAction::Restrict,
                    ReferentialAction::Cascade if takes_null => ReferentialAction::SetNull,
                    ReferentialAction::Cascade if loses_key => ReferentialAction::Restrict,
                    action => action,
                };
                if action == ReferentialAction::Cascade {
                    refuse_too_wide(working_set, revision, (&key, field), &ids, path).await?;
                }
                if action == ReferentialAction::Cascade && !is_checked && !is_guarded(catalog, holder, &[field.id]) {
                    continue;
                }
                let restricts = matches!(action, ReferentialAction::NoAction | ReferentialAction::Restrict);
                // The second may be needed to get past the record itself.
                let rows =
                    if restricts && working_set.deferred.outdated_references.is_none() { 2 } else { CASCADE_MAX + 1 };
                let index = IndexRef::new(key.index.id, holder);
                let found = working_set.view.without_rules().relatives(index, &ids, rows).await?;
                for (id, mut holders) in ids.iter().zip(found) {
                    let stays =
                        matches!(Document::trusted(&written.value).field(field.id), ValueRef::Uuid(to) if to == *id);
                    holders.retain(|each| stays || (holder, *each) != (revision.collection.id, revision.id));
                    count += holders.len();
                    if restricts
                        && count <= CASCADE_MAX
                        && let Some(outdated) = &mut working_set.deferred.outdated_references
                    {
                        outdated.extend(holders.iter().map(|each| (holder, *each)));
                    } else if cannot_follow && !holders.is_empty() {
                        return Err(path.blame(violation::key_looked_up(revision.collection)).into());
                    } else if restricts && !holders.is_empty() {
                        return Err(path.blame(refusal(working_set, (target, *id), key.collection, field)).into());
                    } else if count > CASCADE_MAX {
                        return Err(path.blame(violation::too_many_nested(CASCADE_MAX)).into());
                    } else if action == ReferentialAction::SetNull {
                        let clear = |each| Cleared { holder: (holder, each), field: field.id, target: (target, *id) };
                        cleared.extend(holders.into_iter().map(clear));
                    } else if !holders.is_empty() {
                        let checked = holders.iter().filter(|_| is_checked).map(|each| (holder, *each));
                        working_set.deferred.unsettled.extend(checked);
                        ahead.push((holder, holders, vec![field.id]));
                    }
                }
            }
        }
        Ok(cleared)
    })
}

/// Refuses a cascade through a chain of keys if a reference to one of these records cannot hold its new key.
async fn refuse_too_wide(
    working_set: &mut WorkingSet<'_>,
    revision: &Revision<'_>,
    (key, field): (&ForeignKey<'_>, &Field),
    ids: &[DocumentId],
    path: &InputPath<'_>,
) -> Result<(), TransactionError> {
    for id in ids {
        if holds_chain(working_set, revision, field, (key.target, *id)).await? {
            continue;
        }
        let index = IndexRef::new(key.index.id, key.collection.id);
        let holders = working_set.view.without_rules().relatives(index, std::slice::from_ref(id), 1).await?;
        if holders.iter().any(|holders| !holders.is_empty()) {
            return Err(path.blame(refusal(working_set, (key.target, *id), key.collection, field)).into());
        }
    }
    Ok(())
}

/// Sets references to null, regardless of the caller's rights on their records.
pub(super) fn clear<'f>(
    working_set: &'f mut WorkingSet<'_>,
    references: Vec<Cleared>,
    path: &'f InputPath<'_>,
) -> BoxFuture<'f, Result<(), TransactionError>> {
    Box::pin(async move {
        for Cleared { holder, field, target } in references {
            let (paths, gone) =
                (BTreeSet::from([vec![field]]), BTreeMap::from([(target.0, BTreeSet::from([target.1]))]));
            clear_references(working_set, holder.0, holder.1, &paths, &gone, path).await?;
        }
        Ok(())
    })
}

/// The references that show one of these fields. They have no cycle.
fn referring<'c>(
    catalog: &'c Catalog,
    target: CollectionId,
    changed: &[FieldId],
) -> impl Iterator<Item = (ForeignKey<'c>, &'c Field)> {
    foreign_keys(catalog).into_iter().filter(move |key| key.target == target).filter_map(move |key| {
        let field = key.collection.field(key.path[0]).filter(|_| key.path.len() == 1)?;
        field.referenced_key(catalog).iter().any(|part| changed.contains(part)).then_some((key, field))
    })
}

fn refusal(
    working_set: &WorkingSet<'_>,
    (target, id): (CollectionId, DocumentId),
    holder: &Collection,
    field: &Field,
) -> crate::ApiError {
    let is_shown = working_set.view.policy().is_none_or(|policy| !field.hidden && policy.shows(holder, field));
    let target = working_set.collection(target);
    let failure = violation::key_in_use(target, is_shown.then_some((holder, field)));
    working_set.deferred.about(failure, target, id)
}
