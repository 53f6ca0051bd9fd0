//! The links of a many-to-many relation that one commit added or removed.
//!
//! The store knows only which records had entries written, and some of those writes changed nothing. So they are
//! suspects, and a link counts as changed only if it exists on one side of the commit and not on the other.

use super::gate::BATCH;
use super::{Fork, IndexRef, LinkIndexes, Policy, View, relation_prefix};
use crate::TransactionError;
use crate::catalog::{Collection, Field, FieldKind};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::{ChangePage, Error, Transaction, tombstones};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DatabaseId, DocumentId, IndexId, Key, KeyRange, Space, Version, key};

/// The links of one record that are followed: as many as one write can name.
pub(crate) const FOLLOWED_LINKS_MAX: usize = 10_000;
/// With this few records at one end, every pair is looked up.
const FEW: usize = 16;
/// Links that are looked up in one batch.
const PAIRS_AT_ONCE: usize = 4_096;

type Ids = BTreeSet<DocumentId>;
/// A record that has the relation's field, and the record at the other end.
type Pair = (DocumentId, DocumentId);

/// The records for which one commit wrote entries of a relation.
#[derive(Debug, Default)]
pub(crate) struct LinkWrites {
    pub(crate) holders: Ids,
    pub(crate) targets: Ids,
    /// Those that got a tombstone, or lost it.
    unlinked_holders: Ids,
    pub(crate) unlinked_targets: Ids,
}

/// The writes of one relation, by their commit.
pub(crate) struct LinkPage {
    pub(crate) commits: BTreeMap<Version, LinkWrites>,
    /// It is complete up to this version.
    pub(crate) through: Version,
}

/// The links that differ between two states.
#[derive(Debug, Default)]
pub(crate) struct LinkChanges {
    pub(crate) added: Vec<Pair>,
    pub(crate) removed: Vec<Pair>,
    /// A holder lost more than [`FOLLOWED_LINKS_MAX`] links, and `removed` has only some.
    pub(crate) lacks_targets: bool,
    /// The same for a target.
    pub(crate) lacks_holders: bool,
}

impl LinkIndexes {
    /// The indexes of a field, if it is a many-to-many relation that the caller can read on every visible record.
    pub(crate) fn shown(policy: Option<&Policy>, collection: &Collection, field: &Field) -> Option<LinkIndexes> {
        let is_links = matches!(field.kind, FieldKind::ManyToMany { .. }) && !field.hidden;
        let is_shown = is_links && policy.is_none_or(|policy| policy.shows(collection, field));
        is_shown.then(|| LinkIndexes::of(collection.id, field))
    }
}

/// The tombstones of the records by which an index is keyed. Their keys end in the record's id.
pub(crate) fn tombstones_of(database: DatabaseId, index: IndexId) -> KeyRange {
    KeyRange::prefix(&[&tombstones(database).start[..], &index.0.to_be_bytes()[..]].concat())
}

fn entries_of(database: DatabaseId, index: IndexRef) -> KeyRange {
    KeyRange::prefix(&key::index(database, index.id))
}

impl LinkPage {
    /// The writes of the whole relation after a version. They join the read set.
    pub(crate) async fn read(
        (transaction, database): (&mut Transaction, DatabaseId),
        LinkIndexes { forward, inverse }: LinkIndexes,
        (after, limit): (Version, usize),
    ) -> Result<LinkPage, Error> {
        let mut page = LinkPage { commits: BTreeMap::new(), through: transaction.version() };
        let holders = retained(transaction, &entries_of(database, inverse), after, limit).await?;
        if !holders.commits.is_empty() {
            let targets = retained(transaction, &entries_of(database, forward), after, limit).await?;
            page.add(targets, |writes| &mut writes.targets);
        }
        page.add(holders, |writes| &mut writes.holders);
        let holders = retained(transaction, &tombstones_of(database, forward.id), after, limit).await?;
        page.add(holders, |writes| &mut writes.unlinked_holders);
        let targets = retained(transaction, &tombstones_of(database, inverse.id), after, limit).await?;
        page.add(targets, |writes| &mut writes.unlinked_targets);
        Ok(page)
    }

    fn add(&mut self, page: ChangePage, ids: fn(&mut LinkWrites) -> &mut Ids) {
        self.through = self.through.min(page.through);
        for commit in page.commits {
            ids(self.commits.entry(commit.version).or_default()).extend(commit.changes.iter().map(|change| change.id));
        }
    }
}

/// As [`Transaction::link_changes`]. A relation may be younger than the history of its collection.
async fn retained(
    transaction: &mut Transaction,
    range: &KeyRange,
    after: Version,
    limit: usize,
) -> Result<ChangePage, Error> {
    match transaction.link_changes(range, after, limit).await {
        Err(Error::NotRetained { oldest, .. }) => transaction.link_changes(range, oldest, limit).await,
        page => page,
    }
}

impl View<'_> {
    /// The retained writes of one record's links; `None` if it has more than [`FOLLOWED_LINKS_MAX`].
    pub(crate) async fn link_history(
        &mut self,
        indexes: LinkIndexes,
        holder: DocumentId,
    ) -> Result<Option<LinkPage>, TransactionError> {
        let (LinkIndexes { forward, inverse }, database) = (indexes, self.database);
        let linked = self.including_hidden().relatives(forward, &[holder], FOLLOWED_LINKS_MAX + 1).await?;
        if linked[0].len() > FOLLOWED_LINKS_MAX {
            return Ok(None);
        }
        let mut page = LinkPage { commits: BTreeMap::new(), through: self.version() };
        let oldest = self.transaction.oldest_version(database, inverse.target);
        let own = KeyRange::prefix(&relation_prefix(database, forward.id, holder));
        for range in [own, tombstones_of(database, inverse.id)] {
            page.add(self.transaction.entry_writes(&range, oldest).await?, |writes| &mut writes.targets);
        }
        let tombstone = KeyRange::prefix(&[&tombstones_of(database, forward.id).start[..], &holder.0[..]].concat());
        page.add(self.transaction.entry_writes(&tombstone, oldest).await?, |writes| &mut writes.unlinked_holders);
        page.commits.values_mut().for_each(|writes| writes.holders = [holder].into());
        Ok(Some(page))
    }

    /// The transaction's own writes of a relation. `written` are its keys of [`Space::Index`], ascending.
    pub(crate) fn own_link_writes(&self, indexes: LinkIndexes, written: &[Key]) -> LinkWrites {
        let ids = |range: KeyRange| {
            let from = written.partition_point(|key| *key < range.start);
            let within = written[from..].iter().take_while(|key| range.covers(key));
            within.filter_map(|key| key.last_chunk().copied().map(DocumentId)).collect()
        };
        LinkWrites {
            holders: ids(entries_of(self.database, indexes.inverse)),
            targets: ids(entries_of(self.database, indexes.forward)),
            unlinked_holders: ids(tombstones_of(self.database, indexes.forward.id)),
            unlinked_targets: ids(tombstones_of(self.database, indexes.inverse.id)),
        }
    }

    /// The index entries that the transaction has written or deleted, ascending.
    pub(crate) fn written_entries(&self) -> Vec<Key> {
        self.transaction.written(Space::Index)
    }

    /// The links that `writes` have changed between an earlier state and this view's. Their ends may be hidden.
    pub(crate) async fn links_changed_since(
        &mut self,
        earlier: &mut Fork,
        indexes: LinkIndexes,
        writes: &LinkWrites,
    ) -> Result<LinkChanges, TransactionError> {
        let mut earlier = self.through(earlier);
        let mut states = States { before: earlier.including_hidden(), after: self.including_hidden(), indexes };
        let (mut suspects, [holders, targets]) = states.narrow(writes).await?;
        let mut changes = LinkChanges::default();
        for holder in &writes.unlinked_holders {
            let lost = states.linked_before(indexes.forward, *holder).await?;
            changes.lacks_targets |= lost.len() > FOLLOWED_LINKS_MAX;
            suspects.extend(lost.into_iter().map(|target| (*holder, target)));
        }
        for target in &writes.unlinked_targets {
            let lost = states.linked_before(indexes.inverse, *target).await?;
            changes.lacks_holders |= lost.len() > FOLLOWED_LINKS_MAX;
            suspects.extend(lost.into_iter().map(|holder| (holder, *target)));
        }
        suspects.retain(|(holder, target)| !(holders.contains(holder) && targets.contains(target)));
        states.compare(&Vec::from_iter(suspects), &mut changes).await?;
        for holder in holders {
            states.compare(&Vec::from_iter(targets.iter().map(|target| (holder, *target))), &mut changes).await?;
        }
        changes.added.sort_unstable();
        changes.removed.sort_unstable();
        // The sweep's removal of a tombstone is a write too.
        changes.lacks_targets &= !changes.removed.is_empty();
        changes.lacks_holders &= !changes.removed.is_empty();
        Ok(changes)
    }

    /// Drops the links to records that the caller's rules hide.
    pub(crate) async fn retain_visible_links(
        &mut self,
        indexes: LinkIndexes,
        pairs: &mut Vec<Pair>,
    ) -> Result<(), TransactionError> {
        let collection = indexes.forward.target;
        if !self.rules_hide(collection) || mutant("changed-links-include-hidden") {
            return Ok(());
        }
        let targets = Vec::from_iter(Ids::from_iter(pairs.iter().map(|(_, target)| *target)));
        let (mut view, mut visible) = (self.reborrow().including_expired(), Ids::new());
        for ids in targets.chunks(BATCH) {
            visible.extend(view.visible(collection, ids).await?.iter().map(|record| record.id));
        }
        pairs.retain(|(_, target)| visible.contains(target));
        Ok(())
    }
}

/// A relation on both sides of a commit, without rules.
struct States<'b, 'a> {
    before: View<'b>,
    after: View<'a>,
    indexes: LinkIndexes,
}

impl States<'_, '_> {
    /// Any written holder may have been linked to any written target. Records with few links are settled by listing
    /// those. Returns their changed pairs, and the holders and the targets that are left.
    async fn narrow(&mut self, writes: &LinkWrites) -> Result<(BTreeSet<Pair>, [Ids; 2]), TransactionError> {
        let (mut pairs, mut holders, mut targets) = (BTreeSet::new(), writes.holders.clone(), writes.targets.clone());
        let mut links_max = FEW;
        while holders.len().min(targets.len()) > links_max {
            pairs.extend(self.settle(self.indexes.forward, &mut holders, links_max).await?);
            if holders.len() > links_max {
                let found = self.settle(self.indexes.inverse, &mut targets, links_max).await?;
                pairs.extend(found.into_iter().map(|(target, holder)| (holder, target)));
            }
            links_max *= 4;
        }
        Ok((pairs, [holders, targets]))
    }

    /// Takes the records with at most `links_max` links out of `ids`, and returns their changed links.
    async fn settle(
        &mut self,
        index: IndexRef,
        ids: &mut Ids,
        links_max: usize,
    ) -> Result<Vec<Pair>, TransactionError> {
        let (all, mut changed) = (Vec::from_iter(ids.iter().copied()), Vec::new());
        for chunk in all.chunks(PAIRS_AT_ONCE.div_ceil(links_max)) {
            let old = self.before.relatives(index, chunk, links_max + 1).await?;
            let new = self.after.relatives(index, chunk, links_max + 1).await?;
            for ((id, old), new) in chunk.iter().zip(old).zip(new) {
                if old.len().max(new.len()) <= links_max {
                    ids.remove(id);
                    let (old, new) = (Ids::from_iter(old), Ids::from_iter(new));
                    changed.extend(old.symmetric_difference(&new).map(|other| (*id, *other)));
                }
            }
        }
        Ok(changed)
    }

    async fn linked_before(&mut self, index: IndexRef, id: DocumentId) -> Result<Vec<DocumentId>, TransactionError> {
        Ok(self.before.relatives(index, &[id], FOLLOWED_LINKS_MAX + 1).await?.concat())
    }

    /// Adds the pairs that are linked in only one state.
    async fn compare(&mut self, pairs: &[Pair], changes: &mut LinkChanges) -> Result<(), TransactionError> {
        for pairs in pairs.chunks(PAIRS_AT_ONCE) {
            let entries = Vec::from_iter(pairs.iter().map(|(holder, target)| {
                let [forward, _] = self.indexes.entries(self.after.database, *holder, *target);
                forward
            }));
            let old = self.before.probe_entries(entries.clone()).await?;
            let new = self.after.probe_entries(entries).await?;
            for ((pair, (_, old)), (_, new)) in pairs.iter().zip(old).zip(new) {
                match (old, new) {
                    (None, Some(_)) => changes.added.push(*pair),
                    (Some(_), None) => changes.removed.push(*pair),
                    _ => {}
                }
            }
        }
        Ok(())
    }
}
