//! Creating records: coerces the inputs, fetches the referenced records in a few batches, then writes each in turn.
//!
//! Nested creates are flattened into the same list: referenced records before their parent, all others after it.

use super::authorize::Permit;
use super::coerce::{DefaultsMeter, Draft};
use super::conflict::{Conflict, ConflictOutcome};
use super::relation::{self, Nested};
use super::revision::Revision;
use super::working_set::{WorkingSet, check_references};
use super::{change, links, violation};
use crate::catalog::{AccessOperation, Collection, FieldKind, Scalar};
use crate::error::ApiErrorCollector;
use crate::input_path::InputPath;
use crate::view::LinkIndexes;
use crate::{ApiError, Code, Input, PathItem, TransactionError, spelling};
use std::collections::BTreeMap;
use std::ops::Range;
use vivarium_storage::meter::{self, Holding};
use vivarium_storage::runtime::{BoxFuture, mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentBuilder, DocumentId, FieldId, Space, Value, key};

pub(super) use change::Link;

/// The memory of the revisions that are prepared in advance, to look up their unique keys in one batch.
const PREPARED_BYTES_MAX: usize = 8 << 20;
/// A longer key is not locked: the leader bounds its locks by their number.
const LOCKED_KEY_BYTES_MAX: usize = 256;

/// A record that is about to be created.
pub(super) struct PendingRecord<'c, 'p> {
    pub(super) collection: &'c Collection,
    pub(super) draft: Draft,
    pub(super) id: DocumentId,
    pub(super) at: InputLocation<'p>,
    /// The link to the parent that it is created through.
    link: Option<Link>,
    /// Prepared in advance if all its references could be resolved.
    revision: Option<Revision<'c>>,
}

/// The location of an input.
pub(super) enum InputLocation<'p> {
    Given(InputPath<'p>),
    Nested(Vec<PathItem>),
}

impl InputLocation<'_> {
    pub(super) fn place(&self) -> InputPath<'_> {
        match self {
            InputLocation::Given(place) => *place,
            InputLocation::Nested(path) => InputPath::Root(path),
        }
    }
}

/// The results of a create.
#[derive(Debug, Default)]
pub struct Created {
    /// The record of each input.
    pub ids: Vec<DocumentId>,
    /// How many of them were created or changed.
    pub affected: usize,
}

/// One input's record in the list, with its nested creates.
struct Group {
    all: Range<usize>,
    root: usize,
    /// A copy of the draft, kept if it may overwrite an existing record.
    draft: Option<Draft>,
}

/// Creates a record for each input, or applies the conflict policy if it exists.
pub(super) fn create<'f>(
    working_set: &'f mut WorkingSet<'_>,
    collection: &'f Collection,
    data: &'f [(&'f Input, InputPath<'_>)],
    conflict: Option<&'f Conflict>,
) -> BoxFuture<'f, Result<Created, TransactionError>> {
    Box::pin(async move {
        let collection = working_set.collection(collection.id);
        let mut pending = Vec::with_capacity(data.len());
        let mut groups = Vec::with_capacity(data.len());
        let (coercer, mut errors) = (working_set.coercer(), ApiErrorCollector::default());
        let mut drafts: Vec<Draft> = Vec::with_capacity(data.len());
        let mut defaults = DefaultsMeter::new();
        for (input, place) in data {
            working_set.view.charge(input.bytes()).await?;
            drafts.extend(errors.take(defaults.run(|| coercer.create(collection, input, place, None))?));
        }
        errors.end()?;
        for (draft, (_, place)) in drafts.into_iter().zip(data) {
            let kept = conflict.is_some_and(|conflict| conflict.overwrite.is_some()).then(|| draft.clone());
            let start = pending.len();
            let root = add(working_set, (collection, draft), InputLocation::Given(*place), None, &mut pending)?;
            groups.push(Group { all: start..pending.len(), root, draft: kept });
        }
        // The mutation will be rolled back, so skip writing the batch.
        if data.len() > 1 && working_set.deferred.is_broken() {
            return Ok(Created::default());
        }
        number_all(working_set, &mut pending).await?;
        fetch(working_set, &mut pending).await?;
        if let Some(conflict) = conflict {
            conflict.load(working_set, groups.iter().map(|group| &pending[group.root])).await?;
        }
        let mut created = Created::default();
        let mut list = pending.into_iter();
        // A write to other records invalidates the revisions that were prepared in advance.
        let mut moved = false;
        for (group, (input, place)) in groups.into_iter().zip(data) {
            let root = group.root - group.all.start;
            if let Some(conflict) = conflict
                && let Some(there) = conflict.existing_record(working_set, &list.as_slice()[root]).await?
            {
                sometimes("a record that is to be created is there");
                if conflict.resolve(working_set, (collection, there), group.draft, (input, place)).await?
                    == ConflictOutcome::Changed
                {
                    created.affected += 1;
                    moved = true;
                }
                created.ids.push(there);
                list.by_ref().take(group.all.len()).for_each(drop);
                continue;
            }
            created.ids.push(list.as_slice()[root].id);
            created.affected += 1;
            for pending in list.by_ref().take(group.all.len()) {
                moved |= write(working_set, pending, moved).await? == change::ChangeEffect::Records;
            }
        }
        working_set.evict_superseded().await?;
        Ok(created)
    })
}

/// Creates a record through a relation of an existing one.
pub(super) fn create_nested<'f>(
    working_set: &'f mut WorkingSet<'_>,
    target: CollectionId,
    nested: Nested,
    link: Option<Link>,
) -> BoxFuture<'f, Result<DocumentId, TransactionError>> {
    Box::pin(async move {
        let collection = working_set.collection(target);
        let mut pending = Vec::new();
        working_set.spend(1, &InputPath::Root(&nested.path))?;
        let root =
            add(working_set, (collection, nested.draft), InputLocation::Nested(nested.path), link, &mut pending)?;
        let id = pending[root].id;
        number_all(working_set, &mut pending).await?;
        fetch(working_set, &mut pending).await?;
        let mut moved = false;
        for pending in pending {
            moved |= write(working_set, pending, moved).await? == change::ChangeEffect::Records;
        }
        Ok(id)
    })
}

/// Adds a record and its nested creates to the list, and returns its position.
fn add<'c, 'p>(
    working_set: &mut WorkingSet<'c>,
    (collection, mut draft): (&'c Collection, Draft),
    at: InputLocation<'p>,
    link: Option<Link>,
    pending: &mut Vec<PendingRecord<'c, 'p>>,
) -> Result<usize, ApiError> {
    draft.errors.take().into_iter().for_each(|errors| working_set.deferred.refuse(*errors));
    let drawn = working_set.drawn_ids.pop().flatten();
    let id = draft.id.as_ref().map(|(id, _)| *id).or(drawn).unwrap_or_else(|| working_set.runtime.document_id());
    if let Some(Link::Reference(field, to)) = link {
        draft.values.push((field, Value::Uuid(to)));
        draft.given.extend(working_set.is_restricted().then_some(field));
    }
    for (field, nested) in std::mem::take(&mut draft.creates) {
        let target = collection.field(field).and_then(|field| field.relation()).expect("a reference leads on").0;
        let made = nest(working_set, target, *nested, None, pending)?;
        draft.values.push((field, Value::Uuid(pending[made].id)));
    }
    let mut below = Vec::new();
    for change in &mut draft.changes {
        let field = collection.field(change.field).expect("a change is of one of the collection's fields");
        let (target, link) = match field.kind {
            FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => {
                (target, Link::Reference(field, id))
            }
            FieldKind::ManyToMany { target, .. } => (target, Link::Pair(LinkIndexes::of(collection.id, field), id)),
            _ => continue,
        };
        below.extend(change.action.take_creates().into_iter().map(|nested| (target, link, nested)));
    }
    let place = pending.len();
    pending.push(PendingRecord { collection, draft, id, at, link, revision: None });
    for (target, link, nested) in below {
        nest(working_set, target, nested, Some(link), pending)?;
    }
    Ok(place)
}

fn nest<'c>(
    working_set: &mut WorkingSet<'c>,
    target: CollectionId,
    nested: Nested,
    link: Option<Link>,
    pending: &mut Vec<PendingRecord<'c, '_>>,
) -> Result<usize, ApiError> {
    working_set.spend(1, &InputPath::Root(&nested.path))?;
    let collection = working_set.collection(target);
    add(working_set, (collection, nested.draft), InputLocation::Nested(nested.path), link, pending)
}

/// Writes a record, its links, and its changes to other records.
fn write<'f>(
    working_set: &'f mut WorkingSet<'_>,
    pending: PendingRecord<'f, 'f>,
    moved: bool,
) -> BoxFuture<'f, Result<change::ChangeEffect, TransactionError>> {
    Box::pin(async move {
        let PendingRecord { collection, mut draft, id, at, link, revision } = pending;
        let place = at.place();
        if matches!(at, InputLocation::Nested(_)) {
            sometimes("a record is created through a relation");
        }
        let has_upserts = !draft.upserts.is_empty();
        for (field, upsert) in std::mem::take(&mut draft.upserts) {
            draft.values.push((field, Value::Uuid(Box::pin(upsert.record(working_set)).await?)));
        }
        let mut permit = working_set.permit(AccessOperation::Create, (collection.id, id), &draft.given, &place).await?;
        if let Some(Link::Pair(indexes, _)) = link {
            working_set.require_link_rule(&mut permit, indexes);
        }
        if let Some((_, path)) = &draft.id {
            working_set.check_chosen_id(collection, id, &InputPath::Root(path))?;
            working_set.load_documents(collection.id, [id]).await?;
            if working_set.exists(collection.id, id) {
                let failure = working_set.deferred.about(violation::id_taken(collection, id), collection, id);
                return Err(InputPath::Root(path).blame(failure).into());
            }
        }
        check_references(working_set, &draft.references).await?;
        let first_links = take_first_links(working_set, collection, &mut draft).await?;
        let revision = match revision {
            // Any earlier write may have changed what a restricted caller can refer to.
            Some(revision) if !moved && !working_set.is_restricted() => revision,
            _ => {
                working_set.load_targets(draft.connects.iter().map(|(_, target)| target)).await?;
                let revision = revise(working_set, collection, id, &draft, &place)?;
                working_set.load_entries(revision.unique_keys().collect::<Vec<_>>()).await?;
                revision
            }
        };
        if working_set.is_restricted()
            && !(matches!(at, InputLocation::Nested(_)) && mutant("nested-write-not-authorized"))
        {
            put_own_links(working_set, id, link, &first_links);
            working_set.confirm_revision(&permit, &revision, &place).await?;
        }
        note_new_keys(working_set, &draft, &revision);
        let is_jwt_sign_up = working_set.is_jwt_sign_up(&revision);
        working_set.write(revision, &place).await?;
        if is_jwt_sign_up {
            Box::pin(working_set.mark_jwt_sign_up(collection, id)).await?;
        }
        if let Some(Link::Pair(indexes, from)) = link
            && !mutant("nested-create-not-linked")
        {
            links::update(working_set, indexes, from, &[], &[id]).await?;
        }
        for (indexes, other, _) in &first_links {
            links::update(working_set, *indexes, id, &[], &[*other]).await?;
        }
        working_set.keep(permit)?;
        for (.., permit) in &first_links {
            working_set.confirm(permit, &place).await?;
        }
        if let Some(Link::Pair(indexes, from)) = link {
            working_set.reconfirm((indexes.inverse.target, from), &place).await?;
        }
        let changed = draft.changes.iter().flat_map(|change| change.action.targets());
        working_set.load_targets(changed).await?;
        let effect = change::apply(working_set, collection, id, &draft.changes).await?;
        Ok(if has_upserts { change::ChangeEffect::Records } else { effect })
    })
}

/// Lists the keys at which a new record can meet another. A drawn number cannot, nor a key with a null, which ends in the id.
fn note_new_keys(working_set: &mut WorkingSet<'_>, draft: &Draft, revision: &Revision<'_>) {
    let room = working_set.deferred.new_keys_max - working_set.deferred.new_keys.len();
    if room == 0 {
        return;
    }
    let chosen = draft.id.is_some().then(|| key::document(working_set.database, revision.collection.id, revision.id));
    let entries = revision.added.iter().filter(|(key, _, index)| {
        index.unique
            && key.len() <= LOCKED_KEY_BYTES_MAX
            && !key.ends_with(&revision.id.0)
            && !index.elements.iter().any(|element| draft.numbered.contains(&element.path[0]))
    });
    let entries = entries.map(|(key, ..)| (Space::Index, key.clone()));
    working_set
        .deferred
        .new_keys
        .extend(chosen.map(|key| (Space::Document, key)).into_iter().chain(entries).take(room));
}

/// Removes the many-to-many links from a restricted caller's draft. They are permitted before the record exists, and
/// written with it, so that its `check` can read them.
async fn take_first_links<'a>(
    working_set: &mut WorkingSet<'a>,
    collection: &Collection,
    draft: &mut Draft,
) -> Result<Vec<(LinkIndexes, DocumentId, Permit<'a>)>, TransactionError> {
    let mut links = Vec::new();
    if !working_set.is_restricted() || mutant("link-change-not-authorized") {
        return Ok(links);
    }
    for change in &mut draft.changes {
        let field = collection.field(change.field).expect("a change is of one of the collection's fields");
        let (FieldKind::ManyToMany { .. }, relation::Action::Many(many)) = (field.kind, &mut change.action) else {
            continue;
        };
        let targets = std::mem::take(&mut many.connect);
        working_set.load_targets(targets.iter()).await?;
        for target in &targets {
            let Some(other) = working_set.find_or_defer(target)? else { continue };
            let path = InputPath::Root(&target.path);
            let indexes = LinkIndexes::of(collection.id, field);
            links.push((indexes, other, working_set.permit_link(indexes, other, &path).await?));
        }
    }
    Ok(links)
}

/// Writes a new record's own side of its links: its `check` can follow them, but they do not lead back to it yet.
pub(super) fn put_own_links(
    working_set: &mut WorkingSet<'_>,
    id: DocumentId,
    parent: Option<Link>,
    others: &[(LinkIndexes, DocumentId, Permit<'_>)],
) {
    if let Some(Link::Pair(indexes, parent)) = parent {
        let [_, own] = indexes.entries(working_set.database, parent, id);
        working_set.put_entry(own.key, Vec::new(), parent);
    }
    for (indexes, other, _) in others {
        let [own, _] = indexes.entries(working_set.database, id, *other);
        working_set.put_entry(own.key, Vec::new(), *other);
    }
}

/// Assigns all `@autoIncrement` numbers, and advances sequences past the numbers that clients chose.
async fn number_all(
    working_set: &mut WorkingSet<'_>,
    pending: &mut [PendingRecord<'_, '_>],
) -> Result<(), TransactionError> {
    let mut collections: BTreeMap<CollectionId, &Collection> = BTreeMap::new();
    for each in pending.iter() {
        collections.entry(each.collection.id).or_insert(each.collection);
    }
    for collection in collections.into_values() {
        if collection.fields.iter().any(|field| field.auto_increment.is_some()) {
            advance_past_given(working_set, collection, pending).await?;
            number(working_set, collection, pending).await?;
        }
    }
    Ok(())
}

/// The drafts of one collection's records.
fn drafts<'l>(collection: &Collection, pending: &'l [PendingRecord<'_, '_>]) -> impl Iterator<Item = &'l Draft> {
    let id = collection.id;
    pending.iter().filter(move |each| each.collection.id == id).map(|each| &each.draft)
}

/// Gives `@autoIncrement` fields their numbers, one block for all records.
async fn number(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    pending: &mut [PendingRecord<'_, '_>],
) -> Result<(), TransactionError> {
    let mut wanted: BTreeMap<FieldId, usize> = BTreeMap::new();
    for field in drafts(collection, pending).flat_map(|draft| &draft.numbered) {
        *wanted.entry(*field).or_default() += 1;
    }
    for (id, count) in wanted {
        let field = collection.field(id).expect("a numbered field is one of the collection's");
        let ahead = working_set.deferred.drawn_ahead.get_mut(&(collection.id, id));
        let mut numbers = ahead.map_or_else(Vec::new, |ahead| ahead.drain(..count.min(ahead.len())).collect());
        let missing = count - numbers.len();
        if missing > 0 {
            numbers
                .extend(working_set.view.draw_numbers(working_set.sequences, (collection.id, field), missing).await?);
        }
        let last = if field.kind == FieldKind::Scalar(Scalar::Int) { i64::from(i32::MAX) } else { i64::MAX };
        let last = field.sequence().and_then(|sequence| sequence.max).map_or(last, |max| max.min(last));
        if numbers.len() < count || numbers.iter().any(|number| *number > last) {
            let message = format!("{}.{} has no numbers left below {last}.", collection.name, field.name);
            return Err(ApiError::new(Code::CheckViolation, message)
                .with("constraint", format!("{}.{}", collection.name, field.name))
                .with("fields", vec![field.name.clone()])
                .into());
        }
        let drawn = numbers.last().filter(|_| missing > 0);
        working_set.deferred.drawn.extend(drawn.map(|number| ((collection.id, id), *number)));
        let of = pending.iter_mut().filter(|each| each.collection.id == collection.id).map(|each| &mut each.draft);
        for (draft, number) in of.filter(|draft| draft.numbered.contains(&id)).zip(numbers) {
            draft.values.push((id, Value::Int(number)));
        }
    }
    Ok(())
}

/// Moves the sequences of `@autoIncrement` fields past the numbers that clients chose.
async fn advance_past_given(
    working_set: &mut WorkingSet<'_>,
    collection: &Collection,
    pending: &[PendingRecord<'_, '_>],
) -> Result<(), TransactionError> {
    for field in &collection.fields {
        // The rules refuse the write only later, and no rollback moves a sequence back.
        let is_refused =
            working_set.view.policy().is_some_and(|it| !it.writes(collection, field, AccessOperation::Create));
        if !working_set.advances_sequence(field) || is_refused {
            continue;
        }
        let chosen = drafts(collection, pending).filter(|draft| !draft.numbered.contains(&field.id));
        let numbers = chosen.flat_map(|draft| &draft.values).filter(|(id, _)| *id == field.id);
        let greatest =
            numbers.filter_map(|(_, value)| if let Value::Int(number) = value { Some(*number) } else { None });
        if let Some(number) = greatest.max() {
            working_set.view.skip_number(working_set.sequences, (collection.id, field), number).await?;
        }
    }
    Ok(())
}

/// Loads everything that the drafts refer to, one batch for each step, and prepares the revisions that it can.
async fn fetch(
    working_set: &mut WorkingSet<'_>,
    pending: &mut [PendingRecord<'_, '_>],
) -> Result<(), TransactionError> {
    for each in pending.iter().filter(|each| each.draft.id.is_some()) {
        working_set.evict_if_expired(each.collection.id, each.id).await?;
    }
    let chosen = pending.iter().filter(|each| each.draft.id.is_some());
    let chosen = chosen.map(|each| (each.collection.id, each.id));
    let references = pending.iter().flat_map(|each| &each.draft.references);
    let references = references.map(|reference| (reference.target, reference.id));
    let documents: Vec<_> = chosen.chain(references).collect();
    working_set.load(documents).await?;
    if working_set.deferred.is_for_sql() {
        let drafts = pending.iter().map(|each| (each.collection, &each.draft)).collect();
        super::referenced::load_connected(working_set, drafts).await?;
    }
    let connected = pending.iter().flat_map(|each| each.draft.keyed_references()).map(|(_, target)| target);
    let changed = pending.iter().flat_map(|each| &each.draft.changes).flat_map(|change| change.action.targets());
    working_set.load_targets(connected.chain(changed)).await?;
    let mut changes: Vec<(&Collection, &relation::Change)> = Vec::new();
    for each in pending.iter() {
        changes.extend(each.draft.changes.iter().map(|change| (each.collection, change)));
    }
    change::load_holders(working_set, &changes).await?;
    let mut keys = Vec::new();
    let mut bytes = 0;
    for each in pending {
        let there = each.draft.connects.iter().all(|(_, target)| working_set.find(target).is_some());
        if there && each.draft.upserts.is_empty() && bytes < PREPARED_BYTES_MAX {
            let revision = revise(working_set, each.collection, each.id, &each.draft, &each.at.place())?;
            keys.extend(revision.unique_keys());
            let added = revision.bytes();
            each.revision = Some(revision);
            bytes += added;
            if bytes > meter::UNCOUNTED_BYTES {
                working_set.view.hold(Holding::Revisions, bytes).await?;
            }
            working_set.view.charge(added).await?;
        }
    }
    working_set.load_entries(keys).await
}

fn revise<'c>(
    working_set: &mut WorkingSet<'_>,
    collection: &'c Collection,
    id: DocumentId,
    draft: &Draft,
    path: &InputPath<'_>,
) -> Result<Revision<'c>, TransactionError> {
    let mut fields = DocumentBuilder::with_capacity(draft.values.len() + draft.connects.len());
    for (field, value) in &draft.values {
        fields.set(*field, value.clone());
    }
    for (field, target) in &draft.connects {
        if let Some(id) = working_set.find_or_defer(target)? {
            fields.set(*field, Value::Uuid(id));
        }
    }
    if !draft.files.is_empty() {
        working_set.set_files((collection, id), &draft.files, None, &mut fields);
    }
    spelling::apply(&mut fields, &draft.spellings);
    working_set.revise(collection, id, None, fields, path)
}
