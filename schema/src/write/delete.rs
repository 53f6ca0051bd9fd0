//! Deleting records: the cascade is computed level by level, then all its records are removed together.
//!
//! A record does not restrict a cascade that deletes it too. Each record is visited once, so cycles terminate.

use super::authorize::Deletable;
use super::large_cascade;
use super::links::{LINKS_EACH_MAX, Removal, RemovalPlanner};
use super::violation;
use super::violation::NAMED_MAX;
use super::working_set::WorkingSet;
use crate::catalog::{AccessOperation, Catalog, Collection, Field, FieldKind, ForeignKey, OnDelete, foreign_keys};
use crate::input_path::InputPath;
use crate::view::{IndexRef, LinkIndexes, View};
use crate::{ApiError, Code, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::{BoxFuture, mutant, sometimes};
use vivarium_storage::{CollectionId, Document, DocumentBuilder, DocumentId, FieldId, IndexId, Key, Value};

/// Maximum records that one delete may change: they are all in memory, and in one log entry.
pub const CASCADE_MAX: usize = 10_000;

/// The documents that one step of a large deletion holds in memory.
const STEP_BYTES_MAX: usize = 16 << 20;

/// How much a delete may change.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    /// The records besides the given ones.
    pub records: usize,
    /// Its documents, except that of a single given record.
    pub bytes: Bytes,
}

/// The bound on the documents of a delete.
#[derive(Clone, Copy)]
pub(crate) enum Bytes {
    /// It is the request's error if those of one collection exceed the memory of a request.
    EachCollection,
    /// All together must fit into the memory of a request, and into this number.
    Together(usize),
    /// All together may exceed the memory of a request by half. At twice that memory, the request could be ended.
    Overdrawn,
}

impl Size {
    const PLAIN: Size = Size { records: CASCADE_MAX, bytes: Bytes::EachCollection };
    /// Nearly as much as a plain delete, whose memory is counted for each collection.
    pub const ERASURE: Size = Size { records: CASCADE_MAX, bytes: Bytes::Overdrawn };
    /// All that a commit and the memory of a request have room for, in the background.
    pub const WHOLE: Size = Size { records: CASCADE_MAX, bytes: Bytes::Together(usize::MAX) };
    /// What may run in the background, beside other requests on a small node.
    pub const STEP: Size = Size { records: CASCADE_MAX, bytes: Bytes::Together(STEP_BYTES_MAX) };
}

/// Records by collection.
pub(super) type Records = BTreeMap<CollectionId, BTreeSet<DocumentId>>;

/// Deletes visible records, if the caller may.
pub(super) async fn delete_checked(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
    path: &InputPath<'_>,
) -> Result<(), TransactionError> {
    let deletable = working_set.permit_delete(collection.id, ids, path).await?;
    delete(working_set, collection, deletable, path).await.map(drop)
}

/// Deletes records and applies `onDelete` to others, regardless of the caller's rights on those. Returns all that it
/// has deleted.
pub(super) fn delete<'f>(
    working_set: &'f mut WorkingSet<'_>,
    collection: &'f Collection,
    deletable: Deletable<'f>,
    path: &'f InputPath<'_>,
) -> BoxFuture<'f, Result<Records, TransactionError>> {
    Box::pin(async move {
        let first = deletable.ids().first().copied();
        let deleted = delete_within(working_set, collection, deletable, Size::PLAIN, path).await?;
        deleted.ok_or_else(|| {
            let first = first.expect("a cascade begins at a record");
            violation::too_many_affected(collection, first, CASCADE_MAX).into()
        })
    })
}

/// As [`delete_within`], and also `None` if the commit would get too large. The working set is outdated after that.
pub(super) async fn delete_if_it_fits(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
    limit: Size,
    path: &InputPath<'_>,
) -> Result<Option<Records>, TransactionError> {
    let deletable = working_set.permit_delete(collection.id, ids, path).await?;
    let subtransaction = working_set.view.begin_subtransaction();
    let deleted = delete_within(working_set, collection, deletable, limit, path).await;
    if working_set.view.keep_if_they_fit(subtransaction) { deleted } else { Ok(None) }
}

/// Loads the documents of records that are to be deleted. Returns false, and stops, once they exceed `limit`.
pub(super) async fn load_within(
    working_set: &mut WorkingSet<'_>,
    collection: CollectionId,
    ids: &[DocumentId],
    limit: Size,
) -> Result<bool, TransactionError> {
    Loader::new(limit).load_given(working_set, collection, ids).await
}

/// Deletes records if that is no more than `limit`.
pub(super) async fn delete_step(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
    limit: Size,
) -> Result<(), TransactionError> {
    if delete_if_it_fits(working_set, collection, ids, limit, &InputPath::Root(&[])).await?.is_some() {
        return Ok(());
    }

    let message = format!("Deleting this {} would change more than fits into a commit.", collection.name);
    Err(ApiError::new(Code::AffectedLimitExceeded, message).into())
}

/// As [`delete`]. `None`, with nothing written, if it would exceed `limit`.
fn delete_within<'f>(
    working_set: &'f mut WorkingSet<'_>,
    collection: &'f Collection,
    deletable: Deletable<'f>,
    limit: Size,
    path: &'f InputPath<'_>,
) -> BoxFuture<'f, Result<Option<Records>, TransactionError>> {
    Box::pin(async move {
        let ids = deletable.ids();
        let Some(first) = ids.first() else { return Ok(Some(Records::new())) };
        let mut loader = Loader::new(limit);
        if !loader.load_given(working_set, collection.id, ids).await? {
            return Ok(None);
        }
        if let Some(id) = ids.iter().find(|id| !working_set.exists(collection.id, **id)) {
            let failure = violation::not_found(collection, violation::id_key(collection, *id));
            return Err(path.blame(failure).into());
        }
        let mut budget = Budget { left: limit.records };
        let references = foreign_keys(working_set.catalog);
        let Some(to_delete) = cascade(working_set, &references, collection, ids, &mut budget).await? else {
            return Ok(None);
        };
        // An erasure must not wait, and removes what it reaches whatever the `@ttl` is.
        if !working_set.is_erasing && to_delete.keys().any(|id| working_set.view.may_hide_expired(*id)) {
            Box::pin(working_set.check_not_held(&to_delete)).await?;
        }
        let is_redacted = working_set.is_restricted() && !mutant("delete-error-names-hidden-records");
        if is_redacted {
            Box::pin(restrict_visible(working_set, &to_delete, path)).await?;
        }
        let redact = |abort| match abort {
            TransactionError::Failed(failure) if is_redacted && failure.code == Code::ReferenceViolation => {
                path.blame(violation::restricted_by_hidden(collection)).into()
            }
            TransactionError::Failed(_) if is_redacted => {
                path.blame(violation::too_many_links(collection, *first)).into()
            }
            other => other,
        };
        restrict(working_set, &references, &to_delete, path).await.map_err(redact)?;
        let Some(set_null) = set_null(working_set, &to_delete, &mut budget).await? else { return Ok(None) };
        let (links, unlinked) = links(working_set, &to_delete, path).await.map_err(redact)?;
        let cleared = set_null.iter().map(|(holder, ids)| (*holder, Vec::from_iter(ids.keys().copied())));
        let deleted = to_delete.iter().map(|(holder, ids)| (*holder, Vec::from_iter(ids.iter().copied())));
        for (holder, ids) in Vec::from_iter(cleared.chain(deleted)) {
            if !loader.load(working_set, holder, ids).await? {
                return Ok(None);
            }
        }
        for (to_delete, ids) in &to_delete {
            for id in ids {
                working_set.remove(working_set.collection(*to_delete), *id).await?;
            }
        }
        for key in links {
            working_set.delete_entry(key);
        }
        for (indexes, id) in unlinked {
            working_set.put_tombstone(indexes, id)?;
        }
        for (holder, ids) in set_null {
            for (id, paths) in ids {
                clear_references(working_set, holder, id, &paths, &to_delete, path).await?;
            }
        }
        if to_delete.keys().any(|id| working_set.collection(*id).has_large_cascade) {
            Box::pin(large_cascade::end_horizons(working_set, &to_delete)).await?;
        }
        Ok(Some(to_delete))
    })
}

/// Fails if a relation restricts a delete that is too large to compute whole. For each restricting relation, it computes
/// only the part of the cascade that leads to its ends. If even that is too large, it checks only the given records.
pub(super) async fn refuse_restricted(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    ids: &[DocumentId],
    path: &InputPath<'_>,
) -> Result<(), TransactionError> {
    let catalog = working_set.catalog;
    let is_reached = |other: CollectionId| catalog.cascades_from(other, |each| each.id == collection.id);
    let given = Records::from([(collection.id, BTreeSet::from_iter(ids.iter().copied()))]);
    for key in foreign_keys(catalog).iter().filter(|key| key.on_delete == OnDelete::Restrict && is_reached(key.target))
    {
        let found = cascade_towards(working_set, &[key.target, key.collection.id], collection, ids).await?;
        // Holders that the cascade reaches may be deleted too.
        if let Some(going) = found.as_ref().or((!is_reached(key.collection.id)).then_some(&given)) {
            restrict(working_set, std::slice::from_ref(key), going, path).await?;
        }
    }

    let mut sides = link_sides(catalog);
    sides.retain(|side| side.on_delete == OnDelete::Restrict && is_reached(side.collection));
    let ends = Vec::from_iter(sides.iter().flat_map(|side| [side.collection, side.other]));
    if !ends.is_empty()
        && let Some(going) = cascade_towards(working_set, &ends, collection, ids).await?
    {
        links(working_set, &going, path).await?;
    }
    Ok(())
}

/// The part of a cascade that has all its records of the collections `ends`.
async fn cascade_towards(
    working_set: &mut WorkingSet<'_>,
    ends: &[CollectionId],
    collection: &Collection,
    ids: &[DocumentId],
) -> Result<Option<Records>, TransactionError> {
    let catalog = working_set.catalog;
    let mut references = foreign_keys(catalog);
    references.retain(|key| ends.iter().any(|end| catalog.cascades_from(*end, |each| each.id == key.collection.id)));
    cascade(working_set, &references, collection, ids, &mut Budget { left: CASCADE_MAX }).await
}

/// The remaining number of records that a delete may change.
struct Budget {
    left: usize,
}

impl Budget {
    /// Counts one record. Returns false if the budget was used up.
    fn spend(&mut self) -> bool {
        let has_room = self.left > 0;
        self.left = self.left.saturating_sub(1);
        has_room
    }

    /// The scan limit: one extra row shows that the budget is exceeded.
    fn rows(&self) -> usize {
        self.left + 1
    }
}

/// Counts the documents that a delete loads.
struct Loader {
    bytes: usize,
    bound: Bytes,
}

impl Loader {
    fn new(limit: Size) -> Loader {
        Loader { bytes: 0, bound: limit.bytes }
    }

    /// As [`Loader::load`], but a single record always fits.
    async fn load_given(
        &mut self,
        working_set: &mut WorkingSet<'_>,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<bool, TransactionError> {
        if let [id] = ids {
            return working_set.load_documents(collection, [*id]).await.map(|()| true);
        }
        self.load(working_set, collection, ids.to_vec()).await
    }

    /// Returns false, and stops, once the documents exceed the limit.
    async fn load(
        &mut self,
        working_set: &mut WorkingSet<'_>,
        collection: CollectionId,
        mut ids: Vec<DocumentId>,
    ) -> Result<bool, TransactionError> {
        let (bytes_max, may_overdraw) = match self.bound {
            Bytes::EachCollection => return working_set.load_documents(collection, ids).await.map(|()| true),
            Bytes::Together(bytes_max) => (bytes_max, false),
            Bytes::Overdrawn => (usize::MAX, true),
        };

        while !ids.is_empty() {
            self.bytes += working_set.load_first(collection, &mut ids).await?;
            let counted = if may_overdraw { self.bytes / 3 * 2 } else { self.bytes };
            if self.bytes > bytes_max || !working_set.view.hold_if_allowed(counted).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

pub(super) fn index_ref(key: &ForeignKey<'_>) -> IndexRef {
    IndexRef::new(key.index.id, key.collection.id)
}

/// The given records, all that their deletion cascades to, and the expired records that would restrict it.
/// `None` if they exceed the budget.
async fn cascade(
    working_set: &mut WorkingSet<'_>,
    references: &[ForeignKey<'_>],
    collection: &Collection,
    ids: &[DocumentId],
    budget: &mut Budget,
) -> Result<Option<Records>, TransactionError> {
    let mut to_delete = Records::from([(collection.id, BTreeSet::from_iter(ids.iter().copied()))]);
    let mut level = to_delete.clone();
    while !level.is_empty() {
        let mut next = Records::new();
        for holder in references {
            let Some(targets) = level.get(&holder.target) else { continue };
            let targets: Vec<DocumentId> = targets.iter().copied().collect();
            // Records that another reference has led to were already charged to the budget.
            let known = to_delete.get(&holder.collection.id);
            let rows = budget.rows() + known.map_or(0, BTreeSet::len);
            for id in deleted_along(&mut working_set.view, holder, &targets, rows).await? {
                if to_delete.entry(holder.collection.id).or_default().insert(id) {
                    if !budget.spend() {
                        return Ok(None);
                    }
                    next.entry(holder.collection.id).or_default().insert(id);
                }
            }
        }
        if !next.is_empty() {
            sometimes("a delete cascades");
        }
        if mutant("cascade-skips-last-record")
            && let Some(ids) = next.values_mut().next_back()
            && let Some(last) = ids.pop_last()
        {
            to_delete.values_mut().for_each(|ids| ids.retain(|id| *id != last));
        }
        level = next;
    }
    to_delete.retain(|_, ids| !ids.is_empty());
    Ok(Some(to_delete))
}

/// The holders of a reference that are deleted together with its targets, at most `limit` for each.
async fn deleted_along(
    view: &mut View<'_>,
    holder: &ForeignKey<'_>,
    targets: &[DocumentId],
    limit: usize,
) -> Result<Vec<DocumentId>, TransactionError> {
    let collection = holder.collection.id;
    let horizons = if holder.on_delete == OnDelete::Restrict { view.backlog(collection).await? } else { None };
    if holder.on_delete != OnDelete::Cascade && horizons.is_none() {
        return Ok(Vec::new());
    }
    let ids = view.including_hidden().relatives(index_ref(holder), targets, limit).await?.concat();
    match horizons {
        Some(horizons) => Ok(Vec::from_iter(Box::pin(view.expired_under(&horizons, collection, &ids)).await?)),
        None => Ok(ids),
    }
}

/// Fails if one of `references` restricts, and leads from a surviving record to a deleted one.
async fn restrict(
    working_set: &mut WorkingSet<'_>,
    references: &[ForeignKey<'_>],
    to_delete: &Records,
    place: &InputPath<'_>,
) -> Result<(), TransactionError> {
    for holder in references.iter().filter(|holder| holder.on_delete == OnDelete::Restrict) {
        let Some(targets) = to_delete.get(&holder.target) else { continue };
        let targets: Vec<DocumentId> = targets.iter().copied().collect();
        let going = to_delete.get(&holder.collection.id);
        // Read enough rows to get past all records that are being deleted.
        let rows = going.map_or(0, BTreeSet::len) + NAMED_MAX + 1;
        let found = working_set.view.including_hidden().relatives(index_ref(holder), &targets, rows).await?;
        for (target, by) in targets.into_iter().zip(found) {
            let stays = by.into_iter().filter(|id| going.is_none_or(|going| !going.contains(id)));
            let stays: Vec<DocumentId> = stays.take(NAMED_MAX + 1).collect();
            if !stays.is_empty() {
                let path = holder.collection.path_names(working_set.catalog, &holder.path).join(".");
                let target_type = working_set.collection(holder.target);
                let failure = violation::restricted(
                    (target_type, target),
                    (holder.collection, &path),
                    (holder.collection, &stays),
                );
                return Err(place.blame(working_set.deferred.about(failure, target_type, target)).into());
            }
        }
    }
    Ok(())
}

/// Fails if a visible record restricts the deletion of a visible one, through a relation that the caller can read.
async fn restrict_visible(
    working_set: &mut WorkingSet<'_>,
    to_delete: &Records,
    place: &InputPath<'_>,
) -> Result<(), TransactionError> {
    let (catalog, policy) = (working_set.catalog, working_set.view.policy().expect("only a policy hides records"));
    let references = foreign_keys(catalog)
        .into_iter()
        .filter(|key| key.on_delete == OnDelete::Restrict)
        .map(|key| (key.target, index_ref(&key), key.collection, key.collection.path_names(catalog, &key.path)));
    let links = link_sides(catalog)
        .into_iter()
        .filter(|side| side.on_delete == OnDelete::Restrict)
        .map(|side| (side.collection, IndexRef::new(side.links, side.other), side.declared, vec![side.name]));
    let relations: Vec<_> = references.chain(links).collect();
    for (target, index, owner, path) in relations {
        let is_readable = owner.field_named(path[0]).is_some_and(|field| !field.hidden && policy.shows(owner, field));
        let Some(ids) = to_delete.get(&target).filter(|_| is_readable) else { continue };
        let ids = working_set.view.permitted(target, AccessOperation::Read, ids.iter().copied().collect()).await?;
        let going = to_delete.get(&index.target);
        let found = working_set.view.relatives(index, &ids, going.map_or(0, BTreeSet::len) + NAMED_MAX + 1).await?;
        for (id, mut stays) in ids.into_iter().zip(found) {
            stays.retain(|other| going.is_none_or(|going| !going.contains(other)));
            if !stays.is_empty() {
                let (target, others) = (working_set.collection(target), working_set.collection(index.target));
                let failure = violation::restricted((target, id), (owner, &path.join(".")), (others, &stays));
                return Err(place.blame(working_set.deferred.about(failure, target, id)).into());
            }
        }
    }
    Ok(())
}

/// Surviving records whose references become null, with the paths of those references.
type SetNull = BTreeMap<CollectionId, BTreeMap<DocumentId, BTreeSet<Vec<FieldId>>>>;

/// `None` if they exceed the budget.
async fn set_null(
    working_set: &mut WorkingSet<'_>,
    to_delete: &Records,
    budget: &mut Budget,
) -> Result<Option<SetNull>, TransactionError> {
    let mut set_null = SetNull::new();
    for holder in foreign_keys(working_set.catalog).iter().filter(|holder| holder.on_delete == OnDelete::SetNull) {
        let Some(targets) = to_delete.get(&holder.target) else { continue };
        let targets: Vec<DocumentId> = targets.iter().copied().collect();
        let going = to_delete.get(&holder.collection.id);
        // Deleted records were already charged to the budget.
        let rows = budget.rows() + going.map_or(0, BTreeSet::len);
        for id in working_set.view.including_hidden().relatives(index_ref(holder), &targets, rows).await?.concat() {
            if going.is_none_or(|going| !going.contains(&id)) {
                let paths = set_null.entry(holder.collection.id).or_default().entry(id).or_default();
                if paths.is_empty() && !budget.spend() {
                    return Ok(None);
                }
                paths.insert(holder.path.clone());
            }
        }
    }
    Ok(Some(set_null))
}

/// The link entries to remove, and the records whose links get a tombstone instead.
async fn links(
    working_set: &mut WorkingSet<'_>,
    to_delete: &Records,
    path: &InputPath<'_>,
) -> Result<(BTreeSet<Key>, Vec<(LinkIndexes, DocumentId)>), TransactionError> {
    let (mut keys, mut unlinked) = (BTreeSet::new(), Vec::new());
    let mut planner = RemovalPlanner::default();
    for side in link_sides(working_set.catalog) {
        let indexes = side.indexes();
        let Some(ids) = to_delete.get(&side.collection) else { continue };
        let ids: Vec<DocumentId> = ids.iter().copied().collect();
        let going = to_delete.get(&side.other);
        // Read enough rows to get past all records that are being deleted.
        let rows = LINKS_EACH_MAX.max(going.map_or(0, BTreeSet::len) + NAMED_MAX) + 1;
        let found = working_set.view.including_hidden().relatives(indexes.forward, &ids, rows).await?;
        for (id, others) in ids.into_iter().zip(found) {
            let alive = match side.on_delete == OnDelete::Restrict && working_set.catalog.may_expire(side.other) {
                true => &working_set.view.without_rules().relatives(indexes.forward, &[id], rows).await?.concat(),
                false => &others,
            };
            let stays = alive.iter().filter(|other| going.is_none_or(|going| !going.contains(*other)));
            let stays: Vec<DocumentId> = stays.take(NAMED_MAX + 1).copied().collect();
            if side.on_delete == OnDelete::Restrict && !stays.is_empty() {
                let failure = violation::restricted(
                    (working_set.collection(side.collection), id),
                    (side.declared, side.name),
                    (working_set.collection(side.other), &stays),
                );
                let failure = working_set.deferred.about(failure, working_set.collection(side.collection), id);
                return Err(path.blame(failure).into());
            }
            match planner.plan(&working_set.view, indexes, id, others, path)? {
                Removal::Tombstone => unlinked.push((indexes, id)),
                Removal::OneByOne(others) => {
                    let entries = others.into_iter().flat_map(|other| indexes.entries(working_set.database, id, other));
                    keys.extend(entries.map(|entry| entry.key));
                    planner.removed = keys.len() / 2;
                }
            }
        }
    }
    Ok((keys, unlinked))
}

/// One side of an n-m relation.
pub(crate) struct LinkSide<'c> {
    /// The collection whose records the entries are keyed by.
    pub(crate) collection: CollectionId,
    /// Entries keyed by this side.
    pub(crate) links: IndexId,
    /// The collection at the other end.
    pub(crate) other: CollectionId,
    /// Entries keyed by the other end.
    pub(crate) inverse_links: IndexId,
    /// Whether links keep a record of this side from being deleted.
    pub(crate) on_delete: OnDelete,
    /// The collection that declares it, and the field.
    pub(crate) declared: &'c Collection,
    pub(crate) name: &'c str,
}

impl LinkSide<'_> {
    pub(super) fn indexes(&self) -> LinkIndexes {
        LinkIndexes {
            forward: IndexRef::new(self.links, self.other),
            inverse: IndexRef::new(self.inverse_links, self.collection),
        }
    }
}

/// Both sides of every n-m relation, each once.
pub(crate) fn link_sides(catalog: &Catalog) -> Vec<LinkSide<'_>> {
    let mut sides = Vec::new();
    for collection in &catalog.collections {
        for field in &collection.fields {
            let FieldKind::ManyToMany { target, inverse, links, inverse_links, on_delete } = field.kind else {
                continue;
            };
            // In a two-sided relation `onDelete` governs the field's own records; in a one-sided relation, the targets.
            let (near, inverse_side) = match inverse {
                Some(_) => (on_delete, None),
                None => (OnDelete::SetNull, Some(on_delete)),
            };
            let (declared, name) = (collection, field.name.as_str());
            sides.push(LinkSide {
                collection: collection.id,
                links,
                other: target,
                inverse_links,
                on_delete: near,
                declared,
                name,
            });
            if let Some(on_delete) = inverse_side {
                let (links, inverse_links) = (inverse_links, links);
                sides.push(LinkSide {
                    collection: target,
                    links,
                    other: collection.id,
                    inverse_links,
                    on_delete,
                    declared,
                    name,
                });
            }
        }
    }
    sides
}

/// Sets a surviving record's references to deleted records to null.
pub(super) async fn clear_references(
    working_set: &mut WorkingSet<'_>,
    holder: CollectionId,
    id: DocumentId,
    paths: &BTreeSet<Vec<FieldId>>,
    to_delete: &Records,
    place: &InputPath<'_>,
) -> Result<(), TransactionError> {
    let collection = working_set.collection(holder);
    let Some(cell) = working_set.document(holder, id).await? else { return Ok(()) };
    let mut roots: BTreeMap<FieldId, Value> = BTreeMap::new();
    for path in paths {
        let Some((first, rest)) = path.split_first() else { continue };
        let Some(Field { kind: FieldKind::ToOne { target, .. }, .. }) = collection.field_at(working_set.catalog, path)
        else {
            continue;
        };
        let Some(gone) = to_delete.get(target) else { continue };
        // Two paths may share a prefix: the second applies to the result of the first.
        let value = roots.entry(*first).or_insert_with(|| Document::trusted(&cell.value).field(*first).to_value());
        clear_below(value, rest, gone);
    }
    let mut fields = DocumentBuilder::from_document(Document::trusted(&cell.value));
    roots.into_iter().for_each(|(field, value)| fields.set(field, value));
    let revision = working_set.next_revision(collection, id, &cell, fields, place).await?;
    working_set.write(revision, place).await
}

pub(crate) fn clear_below(value: &mut Value, rest: &[FieldId], gone: &BTreeSet<DocumentId>) {
    match (value, rest) {
        (Value::List(items), _) => items.iter_mut().for_each(|item| clear_below(item, rest, gone)),
        (Value::Record(fields), [first, rest @ ..]) => {
            for (_, value) in fields.iter_mut().filter(|(field, _)| field == first) {
                clear_below(value, rest, gone);
            }
            fields.retain(|(_, value)| !value.is_null());
        }
        (value, []) => {
            if matches!(value, Value::Uuid(id) if gone.contains(id)) {
                *value = Value::Null;
            }
        }
        _ => {}
    }
}
