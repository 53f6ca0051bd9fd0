//! Changes relations from the side that stores nothing, by writing the records or links on the other side.
//!
//! Connecting a connected record, or disconnecting an unconnected one, is a no-op and not an error.

use super::coerce::Target;
use super::edit::Changes;
use super::links::{LINKS_EACH_MAX, Removal, RemovalPlanner};
use super::relation::{Action, Change, Many, One};
use super::update::update_one;
use super::upsert::Upsert;
use super::working_set::{WorkingSet, holder};
use super::{create, delete, links, violation};
use crate::catalog::{Collection, Field, FieldKind};
use crate::input_path::InputPath;
use crate::view::relation_prefix;
use crate::view::{IndexRef, LinkIndexes};
use crate::{ApiError, Code, TransactionError};
use std::collections::BTreeSet;
use vivarium_storage::runtime::{BoxFuture, mutant, sometimes};
use vivarium_storage::{CollectionId, Document, DocumentId, FieldId, Key, ValueRef};

/// Maximum related records that `set` and `deleteMany` read.
pub const SET_MAX: usize = 10_000;

/// What a change wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChangeEffect {
    /// Nothing, or links.
    Links,
    /// Other records.
    Records,
}

/// Loads the records whose references are going to be set.
pub(super) async fn load_holders(
    working_set: &mut WorkingSet<'_>,
    changes: &[(&Collection, &Change)],
) -> Result<(), TransactionError> {
    let mut holders: BTreeSet<(CollectionId, DocumentId)> = BTreeSet::new();
    for (collection, change) in changes {
        let kind = collection.field(change.field).map(|field| field.kind);
        if let Some(FieldKind::OneToOne { target, .. } | FieldKind::OneToMany { target, .. }) = kind {
            for named in change.action.targets() {
                holders.extend(working_set.find(named).map(|id| (target, id)));
            }
        }
    }
    working_set.load(holders.into_iter().collect()).await
}

/// Applies the relation changes of a record that is already written. Changes through its own references are made by the
/// update itself.
pub(super) async fn apply(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    id: DocumentId,
    changes: &[Change],
) -> Result<ChangeEffect, TransactionError> {
    let mut touched = ChangeEffect::Links;
    for change in changes {
        let field = collection.field(change.field).expect("a change is of one of the collection's fields");
        let path = InputPath::Whole(&change.path);
        if working_set.is_restricted() {
            // The writes so far may have changed which targets are visible.
            working_set.load_targets(change.action.targets()).await?;
        }
        match (&change.action, field.kind) {
            (Action::One(one), FieldKind::OneToOne { index, .. }) => {
                let (target, reference) = holder(working_set, &field.kind).expect("the other side is in the catalog");
                let inverse_side = InverseHolder { collection: target, reference, index: IndexRef::new(index, target) };
                change_one(working_set, &inverse_side, id, one, (collection, field, &path)).await?;
                touched = ChangeEffect::Records;
            }
            (Action::Many(many), FieldKind::OneToMany { index, .. }) => {
                let (target, reference) = holder(working_set, &field.kind).expect("the other side is in the catalog");
                let side =
                    Side::Holders(InverseHolder { collection: target, reference, index: IndexRef::new(index, target) });
                change_many(working_set, &side, id, many, (collection, field, &path)).await?;
                touched = ChangeEffect::Records;
            }
            (Action::Many(many), FieldKind::ManyToMany { .. }) => {
                let side = Side::Links(LinkIndexes::of(collection.id, field));
                if change_many(working_set, &side, id, many, (collection, field, &path)).await? == ChangeEffect::Records
                {
                    touched = ChangeEffect::Records;
                }
            }
            (Action::One(_), FieldKind::ToOne { .. }) => {}
            _ => unreachable!("an action is read by the kind of its field"),
        }
    }
    Ok(touched)
}

/// Fails if a nested write has deleted the record whose relations are being changed.
pub(super) async fn ensure_not_deleted(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    id: DocumentId,
    path: &InputPath<'_>,
) -> Result<(), TransactionError> {
    working_set.load_documents(collection.id, [id]).await?;
    if working_set.exists(collection.id, id) {
        Ok(())
    } else {
        Err(path.blame(violation::self_deleted(collection, id)).into())
    }
}

/// The records that hold references to this one.
struct InverseHolder<'c> {
    collection: CollectionId,
    reference: &'c Field,
    /// The index over the references.
    index: IndexRef,
}

/// The side that stores a to-many relation.
enum Side<'c> {
    Holders(InverseHolder<'c>),
    Links(LinkIndexes),
}

/// How a new record is related to the one that it is created through.
#[derive(Clone, Copy)]
pub(super) enum Link {
    /// Its reference field points to this parent.
    Reference(FieldId, DocumentId),
    /// It is linked to this parent. The indexes are seen from the parent.
    Pair(LinkIndexes, DocumentId),
}

/// The records that a list change refers to, resolved before any of them is written.
struct ResolvedTargets<'m> {
    many: &'m Many,
    update: Vec<(DocumentId, &'m Target, &'m Changes)>,
    delete: Vec<(DocumentId, &'m Target)>,
    set: Option<BTreeSet<DocumentId>>,
    disconnect: Vec<DocumentId>,
    /// Includes those of `set`.
    connect: BTreeSet<DocumentId>,
    /// The records of `connect`, with the keys that named them.
    connect_targets: Vec<(DocumentId, &'m Target)>,
}

impl<'m> ResolvedTargets<'m> {
    fn of(working_set: &mut WorkingSet<'_>, many: &'m Many) -> Result<ResolvedTargets<'m>, TransactionError> {
        let mut all = |targets: &'m [Target]| -> Result<Vec<(DocumentId, &'m Target)>, TransactionError> {
            let named = targets.iter().map(|target| Ok(working_set.find_or_defer(target)?.map(|id| (id, target))));
            named.filter_map(Result::transpose).collect()
        };
        let set = many.set.as_deref().map(&mut all).transpose()?;
        let mut connect_targets = set.clone().unwrap_or_default();
        connect_targets.extend(all(&many.connect)?);
        let set = set.map(|set| set.into_iter().map(|(id, _)| id).collect());
        let connect = connect_targets.iter().map(|(id, _)| *id).collect();
        let delete = all(&many.delete)?;
        let disconnect = all(&many.disconnect)?.into_iter().map(|(id, _)| id).collect();
        let mut update = Vec::with_capacity(many.update.len());
        for (target, changes) in &many.update {
            update.extend(working_set.find_or_defer(target)?.map(|id| (id, target, changes)));
        }
        let wanted = ResolvedTargets { many, update, delete, set, disconnect, connect, connect_targets };
        wanted.check_consistent(working_set)?;
        Ok(wanted)
    }

    /// Connects one record, and does nothing else.
    fn connecting(many: &'m Many, other: DocumentId) -> ResolvedTargets<'m> {
        ResolvedTargets {
            many,
            update: Vec::new(),
            delete: Vec::new(),
            set: None,
            disconnect: Vec::new(),
            connect: BTreeSet::from([other]),
            connect_targets: Vec::new(),
        }
    }

    /// Refuses contradictory actions on one record.
    fn check_consistent(&self, working_set: &WorkingSet<'_>) -> Result<(), ApiError> {
        let refuse = |what: &str, id: DocumentId, target: &Target| {
            let failure = violation::contradiction(what, working_set.collection(target.collection), id);
            InputPath::Root(&target.path).blame(failure)
        };
        let mut updated = BTreeSet::new();
        for (id, target, _) in &self.update {
            if !updated.insert(*id) {
                return Err(refuse("is updated twice", *id, target));
            }
        }
        let mut deleted = BTreeSet::new();
        for (id, target) in &self.delete {
            let also = match () {
                () if !deleted.insert(*id) => "is deleted twice",
                () if updated.contains(id) => "is updated and deleted",
                () if self.connect.contains(id) => "is connected and deleted",
                () if self.disconnect.contains(id) => "is disconnected and deleted",
                () => continue,
            };
            return Err(refuse(also, *id, target));
        }
        Ok(())
    }

    /// The records to disconnect. One that is also connected stays.
    fn to_disconnect(&self, there: &[DocumentId]) -> Vec<DocumentId> {
        let unset = there.iter().filter(|id| self.set.as_ref().is_some_and(|set| !set.contains(id)));
        let gone = unset.chain(&self.disconnect).copied();
        gone.filter(|id| !self.connect.contains(id)).collect()
    }

    /// Refuses to connect a record that a cascade has deleted.
    async fn ensure_targets_exist(&self, working_set: &mut WorkingSet<'_>) -> Result<(), TransactionError> {
        for (id, target) in &self.connect_targets {
            working_set.load_documents(target.collection, [*id]).await?;
            if !working_set.exists(target.collection, *id) {
                let failure = violation::not_found(working_set.collection(target.collection), target.key_json());
                return Err(InputPath::Root(&target.path).blame(failure).into());
            }
        }
        Ok(())
    }
}

/// The location of a change: the collection, the field and the input path.
type At<'a, 'p> = (&'a Collection, &'a Field, &'a InputPath<'p>);

async fn change_one(
    working_set: &mut WorkingSet<'_>,
    inverse_side: &InverseHolder<'_>,
    id: DocumentId,
    one: &One,
    at: At<'_, '_>,
) -> Result<(), TransactionError> {
    let (collection, field, place) = at;
    let wanted = match one {
        One::To(target) => match working_set.find_or_defer(target)? {
            Some(id) => Some(id),
            None => return Ok(()),
        },
        One::Upsert(upsert) => Box::pin(upsert.find(working_set)).await?,
        _ => None,
    };
    let there = working_set.view.relatives(inverse_side.index, &[id], 1).await?.concat();
    if let One::Update(_) | One::Delete = one {
        let target = working_set.collection(inverse_side.collection);
        let Some(other) = there.first().copied() else {
            working_set.deferred.refuse(place.blame(violation::unrelated(collection, field, target, None)));
            return Ok(());
        };
        working_set.spend(1, place)?;
        match one {
            One::Update(changes) => update_one(working_set, target, other, changes).await?,
            _ => delete::delete_checked(working_set, target, &[other], place).await?,
        }
        return ensure_not_deleted(working_set, collection, id, place).await;
    }
    if wanted.is_some() && there.first().copied() == wanted {
        return Ok(());
    }
    // A required reference cannot be cleared. Its record shares the unique key with the new one until it is pointed
    // elsewhere.
    let stays = inverse_side.reference.required && (wanted.is_some() || matches!(one, One::Create(_) | One::Upsert(_)));
    let left = there.first().filter(|_| stays).copied();
    for holder in there.into_iter().filter(|_| !stays) {
        working_set.check_displacement(inverse_side.collection, holder, inverse_side.reference, place);
        working_set.set_reference(inverse_side.collection, holder, inverse_side.reference, None, place).await?;
    }
    if let Some(holder) = wanted {
        connect_holder(working_set, inverse_side, holder, id, place).await?;
    }
    let link = Some(Link::Reference(inverse_side.reference.id, id));
    if let One::Create(nested) = one {
        create::create_nested(working_set, inverse_side.collection, nested.as_ref().clone(), link).await?;
    } else if let (One::Upsert(upsert), None) = (one, wanted) {
        Box::pin(upsert.create(working_set, link)).await?;
    }
    if let Some(left) = left {
        let failure =
            violation::orphaned(working_set.collection(inverse_side.collection), inverse_side.reference, left);
        let shared = Key::from(relation_prefix(working_set.database, inverse_side.index.id, id));
        working_set.deferred.blame(&shared, place.blame(failure));
    }
    Ok(())
}

fn change_many<'f>(
    working_set: &'f mut WorkingSet<'_>,
    side: &'f Side<'_>,
    id: DocumentId,
    many: &'f Many,
    at: At<'f, 'f>,
) -> BoxFuture<'f, Result<ChangeEffect, TransactionError>> {
    Box::pin(async move {
        let mut touched = ChangeEffect::Links;
        let mut wanted = ResolvedTargets::of(working_set, many)?;
        if !many.update.is_empty() || !many.delete.is_empty() || many.delete_many.is_some() {
            change_related(working_set, side, id, &wanted, at).await?;
            ensure_not_deleted(working_set, at.0, id, at.2).await?;
            wanted.ensure_targets_exist(working_set).await?;
            touched = ChangeEffect::Records;
        }
        // What is found counts as connected, so `set` does not disconnect it first.
        let mut missing: Vec<&Upsert> = Vec::new();
        for upsert in &many.upsert {
            match Box::pin(upsert.find(working_set)).await? {
                Some(other) => _ = wanted.connect.insert(other),
                None => missing.push(upsert),
            }
        }
        side.relink(working_set, id, &wanted, at).await?;
        let link = Some(side.link(id));
        for nested in &many.create {
            create::create_nested(working_set, side.index().target, nested.clone(), link).await?;
        }
        for upsert in missing {
            // An earlier element may have created it meanwhile.
            match Box::pin(upsert.find(working_set)).await? {
                Some(other) => side.relink(working_set, id, &ResolvedTargets::connecting(many, other), at).await?,
                None => drop(Box::pin(upsert.create(working_set, link)).await?),
            }
        }
        if matches!(side, Side::Holders(_)) || !many.create.is_empty() || !many.upsert.is_empty() {
            touched = ChangeEffect::Records;
        }
        Ok(touched)
    })
}

/// Changes and deletes records that are related.
async fn change_related(
    working_set: &mut WorkingSet<'_>,
    side: &Side<'_>,
    id: DocumentId,
    wanted: &ResolvedTargets<'_>,
    at: At<'_, '_>,
) -> Result<(), TransactionError> {
    let (collection, field, path) = at;
    let target = working_set.collection(side.index().target);
    let mut unrelated = BTreeSet::new();
    let named = wanted.update.iter().map(|(other, key, _)| (*other, *key));
    for (other, key) in named.chain(wanted.delete.iter().copied()) {
        if !is_related(working_set, side, id, other).await? && !mutant("nested-write-reaches-unrelated") {
            let failure = violation::unrelated(collection, field, target, Some(key.key_json()));
            working_set.deferred.refuse(InputPath::Root(&key.path).blame(failure));
            unrelated.insert(other);
        }
    }
    for (other, key, changes) in wanted.update.iter().filter(|(other, ..)| !unrelated.contains(other)) {
        let path = InputPath::Root(&key.path);
        working_set.spend(1, &path)?;
        sometimes("a record is updated through a relation");
        update_one(working_set, target, *other, changes).await?;
    }
    let mut to_delete: BTreeSet<DocumentId> = wanted.delete.iter().map(|(other, _)| *other).collect();
    to_delete.retain(|other| !unrelated.contains(other));
    if let Some(filter) = &wanted.many.delete_many {
        let there = relatives(working_set, side.index(), id, at).await?;
        working_set.load_documents(target.id, there.iter().copied()).await?;
        to_delete.extend(working_set.matching(target.id, &there, filter).await?);
    }
    if to_delete.is_empty() {
        return Ok(());
    }
    let to_delete: Vec<DocumentId> = to_delete.into_iter().collect();
    working_set.spend(to_delete.len(), path)?;
    sometimes("records are deleted through a relation");
    let deletable = working_set.permit_delete(target.id, &to_delete, path).await?;
    // Unlink first: links may restrict the deletion of their ends.
    if let Side::Links(indexes) = side {
        links::update(working_set, *indexes, id, &to_delete, &[]).await?;
    }
    delete::delete(working_set, target, deletable, path).await.map(drop)
}

impl Side<'_> {
    /// The index that lists a record's related records.
    fn index(&self) -> IndexRef {
        match self {
            Side::Holders(inverse_side) => inverse_side.index,
            Side::Links(indexes) => indexes.forward,
        }
    }

    /// How a record that is created through `parent` is related to it.
    fn link(&self, parent: DocumentId) -> Link {
        match self {
            Side::Holders(inverse_side) => Link::Reference(inverse_side.reference.id, parent),
            Side::Links(indexes) => Link::Pair(*indexes, parent),
        }
    }

    /// Connects and disconnects existing records.
    async fn relink(
        &self,
        working_set: &mut WorkingSet<'_>,
        id: DocumentId,
        wanted: &ResolvedTargets<'_>,
        at: At<'_, '_>,
    ) -> Result<(), TransactionError> {
        match self {
            Side::Holders(inverse_side) => change_holders(working_set, inverse_side, id, wanted, at).await,
            Side::Links(indexes) => change_links(working_set, *indexes, id, wanted, at).await,
        }
    }
}

async fn is_related(
    working_set: &mut WorkingSet<'_>,
    side: &Side<'_>,
    id: DocumentId,
    other: DocumentId,
) -> Result<bool, TransactionError> {
    match side {
        Side::Holders(inverse_side) => Ok(referenced_id(working_set, inverse_side, other).await? == Some(id)),
        Side::Links(indexes) => {
            let [forward, _] = indexes.entries(working_set.database, id, other);
            working_set.load_entries(vec![forward.clone()]).await?;
            Ok(working_set.entry(&forward.key).is_some())
        }
    }
}

async fn change_holders(
    working_set: &mut WorkingSet<'_>,
    inverse_side: &InverseHolder<'_>,
    id: DocumentId,
    wanted: &ResolvedTargets<'_>,
    at: At<'_, '_>,
) -> Result<(), TransactionError> {
    let there = match &wanted.set {
        Some(_) => relatives(working_set, inverse_side.index, id, at).await?,
        None => Vec::new(),
    };
    let gone = wanted.to_disconnect(&there);
    working_set
        .load_documents(inverse_side.collection, gone.iter().chain(&wanted.connect).copied().collect::<Vec<_>>())
        .await?;
    for holder in gone {
        if referenced_id(working_set, inverse_side, holder).await? == Some(id) {
            working_set.set_reference(inverse_side.collection, holder, inverse_side.reference, None, at.2).await?;
        }
    }
    for holder in &wanted.connect {
        connect_holder(working_set, inverse_side, *holder, id, at.2).await?;
    }
    Ok(())
}

/// Makes `holder` refer to the record `id`, which takes it from the record that it has referred to.
async fn connect_holder(
    working_set: &mut WorkingSet<'_>,
    inverse_side: &InverseHolder<'_>,
    holder: DocumentId,
    id: DocumentId,
    place: &InputPath<'_>,
) -> Result<(), TransactionError> {
    match referenced_id(working_set, inverse_side, holder).await? {
        Some(earlier) if earlier == id => return Ok(()),
        Some(_) => working_set.check_displacement(inverse_side.collection, holder, inverse_side.reference, place),
        None => {}
    }
    working_set.set_reference(inverse_side.collection, holder, inverse_side.reference, Some(id), place).await
}

/// The record that `holder` currently refers to.
async fn referenced_id(
    working_set: &mut WorkingSet<'_>,
    inverse_side: &InverseHolder<'_>,
    holder: DocumentId,
) -> Result<Option<DocumentId>, TransactionError> {
    let Some(cell) = working_set.document(inverse_side.collection, holder).await? else { return Ok(None) };
    Ok(match Document::trusted(&cell.value).field(inverse_side.reference.id) {
        ValueRef::Uuid(id) => Some(id),
        _ => None,
    })
}

async fn change_links(
    working_set: &mut WorkingSet<'_>,
    indexes: LinkIndexes,
    id: DocumentId,
    wanted: &ResolvedTargets<'_>,
    at @ (.., place): At<'_, '_>,
) -> Result<(), TransactionError> {
    let mut linked = Vec::new();
    if wanted.set.is_some() && working_set.is_restricted() {
        // Each link needs a permit, and hidden ones stay, so a tombstone is of no use.
        linked = relatives(working_set, indexes.forward, id, at).await?;
    } else if wanted.set.is_some() {
        let first = working_set.view.relatives(indexes.forward, &[id], LINKS_EACH_MAX + 1).await?.concat();
        match RemovalPlanner::default().plan(&working_set.view, indexes, id, first, place)? {
            Removal::OneByOne(all) => linked = all,
            // This removes the links that stay as well, which are then written again.
            Removal::Tombstone => working_set.put_tombstone(indexes, id)?,
        }
    }
    let connect: Vec<DocumentId> = wanted.connect.iter().copied().collect();
    links::update_checked(working_set, (indexes, id), &wanted.to_disconnect(&linked), &connect, place).await
}

/// All visible records that a record is related to.
async fn relatives(
    working_set: &mut WorkingSet<'_>,
    index: IndexRef,
    id: DocumentId,
    (collection, field, place): At<'_, '_>,
) -> Result<Vec<DocumentId>, TransactionError> {
    let there = working_set
        .view
        .unless_mutant(mutant("set-unlinks-hidden-relatives"))
        .relatives(index, &[id], SET_MAX + 1)
        .await?
        .concat();
    if there.len() > SET_MAX {
        let message = format!(
            "{} {} has more than {SET_MAX} {}: name those that are to change instead of setting all.",
            collection.name,
            violation::global(collection, id),
            field.name
        );
        return Err(place.fail(Code::BadUserInput, message).into());
    }
    Ok(there)
}
