//! Steps towards the deletion of a record whose cascade does not fit into a commit: finds the records that refer to it,
//! a few at a time, and clears the references that the deletion would set to null.

use super::Writer;
use super::delete::{self, index_ref};
use super::working_set::WorkingSet;
use crate::TransactionError;
use crate::catalog::{ForeignKey, OnDelete, foreign_keys};
use crate::input_path::InputPath;
use crate::view::{View, relation_prefix};
use vivarium_storage::engine::Scan;
use vivarium_storage::{CollectionId, DocumentId, Key, KeyRange};

/// The dependents of one record that a step deletes or detaches, and the links of a chain that it follows.
pub(crate) const DEPENDENTS_MAX: usize = 2_000;

/// The size of the documents that a step detaches, unless a single one is larger.
const DETACHED_BYTES_WANTED: usize = 4 << 20;

pub(crate) type RecordId = (CollectionId, DocumentId);

/// What a step has found. A later step may start at one of the `entries`.
pub(crate) enum Dependents {
    /// The first `done` of the `SET_NULL` references with these index entries were cleared.
    Detached {
        entries: Vec<Key>,
        done: usize,
    },
    /// These records have to be deleted first. Each has an index entry, unless it is the end of a chain.
    Cascading {
        holder: CollectionId,
        ids: Vec<DocumentId>,
        entries: Vec<Key>,
    },
    /// Only records that were to be left out refer to it.
    LeftOut,
    None,
}

/// Which holders of a reference are wanted.
#[derive(Clone, Copy)]
pub(super) enum Portion<'k> {
    /// The first ones, from an index entry on. The references before that entry's are skipped.
    First {
        start: Option<&'k Key>,
        limit: usize,
    },
    Last {
        limit: usize,
    },
}

/// Records that have the same reference, in the order of its index.
pub(super) struct Holders<'r> {
    pub(super) reference: &'r ForeignKey<'r>,
    pub(super) ids: Vec<DocumentId>,
    entries: Vec<Key>,
}

impl Writer<'_> {
    /// Processes the next records that refer to one that is due, from the index entry `start` on, except those that
    /// are `left_out`.
    pub(crate) async fn next_dependents(
        &mut self,
        record: RecordId,
        start: Option<&Key>,
        left_out: &[RecordId],
    ) -> Result<Dependents, TransactionError> {
        let mut working_set = self.working_set();
        let all = foreign_keys(working_set.catalog);
        let references = Vec::from_iter(all.iter().filter(|key| key.on_delete != OnDelete::Restrict));
        let portion = Portion::First { start, limit: DEPENDENTS_MAX };
        let Some(found) = find(&mut working_set.view, &references, record, portion, left_out).await? else {
            let any = holders(&mut working_set.view, &references, record, portion, &[]).await?;
            return Ok(if any.is_some() { Dependents::LeftOut } else { Dependents::None });
        };

        if found.reference.on_delete == OnDelete::Cascade {
            let Holders { reference, ids, entries } = found;
            return Ok(Dependents::Cascading { holder: reference.collection.id, ids, entries });
        }
        let done = clear(&mut working_set, &found, record.1).await?;
        Ok(Dependents::Detached { entries: found.entries, done })
    }

    /// Clears some of the `SET_NULL` references to a record, and returns how many.
    pub(crate) async fn detach(&mut self, collection: CollectionId, id: DocumentId) -> Result<usize, TransactionError> {
        let mut working_set = self.working_set();
        let all = foreign_keys(working_set.catalog);
        let references = Vec::from_iter(all.iter().filter(|key| key.on_delete == OnDelete::SetNull));
        let Some(found) =
            find(&mut working_set.view, &references, (collection, id), Portion::Last { limit: DEPENDENTS_MAX }, &[])
                .await?
        else {
            return Ok(0);
        };

        clear(&mut working_set, &found, id).await
    }
}

/// Some records that hold the first of `references` that leads to `record`. If that is a cascade with a single
/// holder, it is followed as long as it stays single, and the end of that chain is returned instead.
pub(super) async fn find<'r>(
    view: &mut View<'_>,
    references: &[&'r ForeignKey<'r>],
    record: RecordId,
    portion: Portion<'_>,
    left_out: &[RecordId],
) -> Result<Option<Holders<'r>>, TransactionError> {
    let is_link = |found: &Holders<'_>| found.reference.on_delete == OnDelete::Cascade && found.ids.len() == 1;
    let Some(mut found) = holders(view, references, record, portion, left_out).await? else { return Ok(None) };
    if !is_link(&found) {
        return Ok(Some(found));
    }

    let cascades = Vec::from_iter(references.iter().copied().filter(|key| key.on_delete == OnDelete::Cascade));
    for _ in 0..DEPENDENTS_MAX {
        let link = (found.reference.collection.id, found.ids[0]);
        let Some(next) = holders(view, &cascades, link, Portion::Last { limit: 2 }, left_out).await?.filter(is_link)
        else {
            break;
        };
        found = Holders { entries: Vec::new(), ..next };
    }
    Ok(Some(found))
}

async fn holders<'r>(
    view: &mut View<'_>,
    references: &[&'r ForeignKey<'r>],
    (collection, id): RecordId,
    portion: Portion<'_>,
    left_out: &[RecordId],
) -> Result<Option<Holders<'r>>, TransactionError> {
    let database = view.database();
    let (mut start, limit) = match portion {
        Portion::First { start, limit } => (start, limit),
        Portion::Last { limit } => (None, limit),
    };
    for &reference in references.iter().filter(|key| key.target == collection) {
        let prefix = relation_prefix(database, reference.index.id, id);
        let mut range = KeyRange::prefix(&prefix);
        match start {
            // The entries that earlier steps have deleted would make every scan slower than the last.
            Some(entry) if entry.starts_with(&prefix) => range.start = entry.clone(),
            Some(_) => continue,
            None => {}
        }
        start = None;

        // The record may refer to itself. A reference that is cleared leads to no cycle.
        let left_out = if reference.on_delete == OnDelete::Cascade { left_out } else { &[] };
        let scan = Scan { range, reverse: matches!(portion, Portion::Last { .. }), limit: limit + 1 + left_out.len() };
        let mut found = Holders { reference, ids: Vec::new(), entries: Vec::new() };
        for entry in view.including_hidden().entries(index_ref(reference), &[scan]).await?.iter().flatten() {
            let holder = entry.id()?;
            let record = (reference.collection.id, holder);
            if record != (collection, id) && !left_out.contains(&record) && found.ids.len() < limit {
                found.ids.push(holder);
                found.entries.push(entry.key().into());
            }
        }
        if !found.ids.is_empty() {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// Clears the references of the first holders, and returns how many those are: at least one.
async fn clear(
    working_set: &mut WorkingSet<'_>,
    found: &Holders<'_>,
    target: DocumentId,
) -> Result<usize, TransactionError> {
    let holder = found.reference.collection.id;
    let paths = [found.reference.path.clone()].into();
    let gone = [(found.reference.target, [target].into())].into();

    let (mut done, mut bytes) = (0, 0);
    let mut unloaded = found.ids.clone();
    for id in &found.ids {
        if unloaded.first() == Some(id) {
            working_set.load_first(holder, &mut unloaded).await?;
        }
        bytes += working_set.document(holder, *id).await?.map_or(0, |cell| cell.value.len());
        if done > 0 && bytes > DETACHED_BYTES_WANTED {
            break;
        }
        delete::clear_references(working_set, holder, *id, &paths, &gone, &InputPath::Root(&[])).await?;
        done += 1;
    }
    Ok(done)
}
