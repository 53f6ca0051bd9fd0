//! Schema changes in a cluster that has outdated members, which run a release of feature level 0.
//!
//! Those members ignore `Catalog::pending` and `Catalog::conversions`: their writes maintain only the catalog being served.
//! A backfill therefore uses their protocol, which serves the target catalog with its unfinished parts hidden, and changes
//! that this protocol cannot make safely are refused.

use super::kept_values::KeptField;
use super::{Error, transition};
use crate::api;
use crate::catalog::{Catalog, Collection, Field, FieldKind, Index};
use crate::migrate::Migration;
use crate::suggest::upgrade_advice;
use vivarium_consensus::{FeatureLevel, Node};

/// The catalog to serve during a backfill so that outdated members maintain it too; `None` if all members are up to date.
///
/// # Errors
/// `Refused` if the change has to wait for the upgrade, and node errors.
pub(super) async fn legacy_transitional(
    node: &Node,
    previous: &Catalog,
    target: &Catalog,
) -> Result<Option<Catalog>, Error> {
    check_kept_values(node, Migration { previous, target, lossy: false }).await?;
    let outdated = node.outdated_members().await?;
    if outdated.is_empty() {
        return Ok(None);
    }
    let advice = |reason| format!("Nothing was applied. {reason} {}", upgrade_advice(&outdated));
    plan(previous, target).map(Some).map_err(|reason| Error::Refused(advice(reason)))
}

/// Refuses to make a derived field plain while a member would write records without its values.
async fn check_kept_values(node: &Node, migration: Migration<'_>) -> Result<(), Error> {
    let Some(kept) = KeptField::all(migration).next() else { return Ok(()) };
    let outdated = node.members_below(FeatureLevel::FINER_ACCESS).await?;
    if outdated.is_empty() {
        return Ok(());
    }
    Err(Error::Refused(format!(
        "Nothing was applied. Older releases cannot keep the values of {}.{}. {}",
        kept.holder.name,
        kept.old.name,
        upgrade_advice(&outdated)
    )))
}

/// Gives a collection's first `@search` the first analyzer while a member of any older level lacks the second.
///
/// # Errors
/// Node errors.
pub(super) async fn choose_analyzer(node: &Node, previous: &Catalog, target: &mut Catalog) -> Result<(), Error> {
    if target.may_choose_analyzer(previous) && !node.members_below(FeatureLevel::EXACT_RESULTS).await?.is_empty() {
        target.choose_first_analyzer(previous);
    }
    Ok(())
}

/// Guards a rollback that rebuilds the previous catalog's indexes, which outdated members would not maintain. The change stays
/// pending until such a member rolls it back itself, or none is left.
///
/// # Errors
/// `Refused` while there are outdated members, and node errors.
pub(super) async fn check_rebuilding_rollback(node: &Node) -> Result<(), Error> {
    let reason = "A failed schema change that an older release began has not been rolled back yet.";
    refuse_if_outdated(node, reason).await
}

/// Guards a change of several stages, because all but the first rely on dual writes.
///
/// # Errors
/// `Refused` while there are outdated members, and node errors.
pub(super) async fn check_stages(node: &Node) -> Result<(), Error> {
    let reason =
        "Nothing was applied. Older releases cannot make these statements one change; they may work one by one.";
    refuse_if_outdated(node, reason).await
}

async fn refuse_if_outdated(node: &Node, reason: &str) -> Result<(), Error> {
    let outdated = node.outdated_members().await?;
    if outdated.is_empty() {
        return Ok(());
    }
    Err(Error::Refused(format!("{reason} {}", upgrade_advice(&outdated))))
}

/// Whether every write that is valid under `target` also maintains `previous`, so that a rollback has nothing to repair.
pub(super) fn is_additive(previous: &Catalog, target: &Catalog) -> bool {
    let keeps = |before: &[Field], after: &[Field]| {
        before.iter().all(|old| after.iter().any(|new| new.id == old.id && has_same_type(old, new)))
    };
    previous.collections.iter().all(|old| target.collection(old.id).is_some_and(|new| keeps(&old.fields, &new.fields)))
        && previous
            .embedded
            .iter()
            .all(|old| target.embedded(old.id).is_some_and(|new| keeps(&old.fields, &new.fields)))
        && transition::dropped_indexes(previous, target).is_empty()
        && transition::tightened(target, previous).is_empty()
}

/// The legacy transitional catalog, or the reason why there is none.
fn plan(previous: &Catalog, target: &Catalog) -> Result<Catalog, &'static str> {
    if !target.conversions.is_empty() {
        return Err("Older releases cannot convert values or relations, nor fill an existing field.");
    }
    for collection in &target.collections {
        let Some(old) = previous.collection(collection.id) else { continue };
        if transition::gaining_sequences(previous, target, collection).next().is_some() {
            return Err("Older releases cannot start @autoIncrement after the existing numbers.");
        }
        // Deleting one of two duplicates during a legacy backfill removes the other one's index entry.
        if collection.indexes.iter().any(|index| index.unique && !index.ready && !starts_null(old, collection, index)) {
            return Err("Older releases cannot safely build a unique key over existing values.");
        }
    }
    let served = hide_unfilled(previous, target);
    if !is_additive(previous, target) || !api::is_valid(&served) {
        return Err(
            "With older releases, a change that needs a backfill cannot also remove, loosen or redefine anything; \
                    its parts may work as separate changes.",
        );
    }
    Ok(served)
}

/// Compares two versions of one field. Only scalars can change their type and keep their field ID.
fn has_same_type(old: &Field, new: &Field) -> bool {
    !matches!(old.kind, FieldKind::Scalar(_)) || (old.kind, old.precision) == (new.kind, new.precision)
}

/// Whether the index key of every existing record contains a null, which rules out duplicates.
fn starts_null(old: &Collection, new: &Collection, index: &Index) -> bool {
    let mut roots = index.elements.iter().filter_map(|element| new.field(*element.path.first()?));
    roots.any(|field| old.field(field.id).is_none() && !is_backfilled(field))
}

/// Whether existing records get a value when the field is added.
fn is_backfilled(field: &Field) -> bool {
    field.computed.is_some() || field.required && (field.default.is_some() || field.updated_at)
}

/// The target, with the new fields that the backfill has yet to fill hidden from clients. Creates still fill them.
fn hide_unfilled(previous: &Catalog, target: &Catalog) -> Catalog {
    let mut served = target.clone();
    let collections =
        served.collections.iter_mut().filter_map(|new| Some((&previous.collection(new.id)?.fields, &mut new.fields)));
    let embedded =
        served.embedded.iter_mut().filter_map(|new| Some((&previous.embedded(new.id)?.fields, &mut new.fields)));
    for (before, after) in collections.chain(embedded) {
        let added = after.iter_mut().filter(|field| before.iter().all(|old| old.id != field.id));
        for field in added.filter(|field| field.is_stored() && is_backfilled(field)) {
            (field.hidden, field.read_only, field.required) = (true, true, false);
        }
    }
    for abstract_type in &mut served.abstract_types {
        let members = served.collections.iter().filter(|collection| abstract_type.members.contains(&collection.id));
        let hidden: Vec<&Field> = members.flat_map(|member| &member.fields).filter(|field| field.hidden).collect();
        abstract_type.fields.retain(|shared| hidden.iter().all(|field| field.name != shared.name));
    }
    served
}
