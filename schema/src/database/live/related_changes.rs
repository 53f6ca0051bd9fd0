//! Finds the records that may enter or leave a stream without being written: because a related record or a link that
//! its filter or its rules read has changed, or because an expiry horizon has hidden such a record from the rules. Also
//! reads the writes of the links that the stream reports.
//!
//! Invariant: every record whose visibility or match differs across a commit is written by it, or is found here.

use super::dependency::{self, Dependency, Follower, HOLDERS_MAX, Ids};
use super::stream_keys::{Conditions, StreamKeys};
use super::stream_routes::Quiet;
use super::way_back::RouteChanges;
use crate::TransactionError;
use crate::catalog::{AccessOperation, Catalog, OnDelete, foreign_keys};
use crate::database::expiry::Queue;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::database::retention::{describe, too_old};
use crate::execute::RelationWrites;
use crate::horizon::{Expiring, Horizons};
use crate::plan::tree::Root;
use crate::view::{IndexRef, LinkIndexes, LinkPage, View, tombstones_of};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::{ChangePage, CommitChanges, Error, Transaction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, FieldId, IndexId, KeyRange, Space, Version};

/// The writes around one page of a stream.
pub(super) struct RelatedChanges<'a> {
    /// Each comes after its parent.
    dependencies: Vec<Dependency<'a>>,
    /// See [`dependency::Found`].
    referenced: BTreeSet<CollectionId>,
    /// The collections whose expiry hides records that the rules read.
    expiring: BTreeSet<CollectionId>,
    writes: BTreeMap<(Version, Source), Vec<DocumentId>>,
    /// The many-to-many relations whose changes the selection can show.
    selected: Vec<(FieldId, LinkIndexes)>,
    links: BTreeMap<Version, Vec<RelationWrites>>,
}

/// What the ids of a write are. The numbers are those of dependencies, and the indexes those of their links.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Records(CollectionId),
    /// Holders that gained or lost links.
    Linked(usize, IndexId),
    /// Related records that got a link tombstone.
    Unlinked(usize, IndexId),
    /// None: the commit replaced the horizons.
    Horizons,
}

impl<'a> RelatedChanges<'a> {
    /// Has no writes yet.
    pub(super) fn of(ready: &'a PreparedOperation, collection: CollectionId) -> RelatedChanges<'a> {
        let catalog: &Catalog = &ready.caller.schema.catalog;
        let (policy, mut found) = (ready.caller.policy(), dependency::Found::default());
        if let Some(filter) = &ready.bound.changes(0).filter {
            dependency::collect((catalog, policy), filter, (Follower::Caller, None), &mut found);
        }
        if let Some(rules) = policy.filter(|_| !mutant("stream-ignores-relations-of-rules")) {
            for rule in rules.read_conditions(collection).chain(rules.filter(collection, AccessOperation::Subscribe)) {
                dependency::collect((catalog, policy), rule, (Follower::Rule, None), &mut found);
            }
        }
        let (dependency::Found { dependencies, referenced }, mut expiring) = (found, BTreeSet::new());
        for target in dependencies.iter().filter(|each| each.follower == Follower::Rule).flat_map(Dependency::targets) {
            let cascades = |id: &CollectionId| catalog.cascades_from(target, |each| each.id == *id);
            let all = catalog.collections.iter().map(|each| each.id);
            expiring.extend(all.filter(|id| catalog.may_expire(*id) && cascades(id)));
        }
        let Root::Changes(plan) = &ready.plan.roots[0].kind else { unreachable!("a change stream has one root field") };
        let collection = catalog.collection(collection).expect("a plan is used with its own catalog");
        let shown = |field: FieldId| Some((field, LinkIndexes::shown(policy, collection, collection.field(field)?)?));
        let selected = plan.links.iter().filter_map(|(field, _)| shown(*field)).collect();
        RelatedChanges { dependencies, referenced, expiring, writes: BTreeMap::new(), selected, links: BTreeMap::new() }
    }

    /// The keys of the stream whose relations these are.
    pub(super) fn keys(&self, ready: &PreparedOperation, collection: CollectionId) -> StreamKeys {
        let schema = &ready.caller.schema;
        let rule = |operation| ready.caller.policy()?.filter(collection, operation);
        let filter = ready.bound.changes(0).filter.as_ref();
        let required = [filter, rule(AccessOperation::Read), rule(AccessOperation::Subscribe)];
        let conditions = Conditions {
            collection: schema.catalog.collection(collection).expect("a plan is used with its own catalog"),
            required: required.into_iter().flatten().collect(),
            dependencies: &self.dependencies,
            whole: &self.expiring,
        };
        StreamKeys::of(&conditions, schema.version)
    }

    /// The collections whose records the filter and the rules read through relations.
    fn collections(&self) -> BTreeSet<CollectionId> {
        self.dependencies.iter().flat_map(Dependency::targets).chain(self.expiring.iter().copied()).collect()
    }

    /// Those, and the collections of which they read only ids.
    pub(super) fn targets(&self) -> BTreeSet<CollectionId> {
        &self.collections() | &self.referenced
    }

    /// Whether the stream's own filter tests values of the collection through a relation.
    pub(super) fn is_filtered_by(&self, collection: CollectionId) -> bool {
        self.dependencies.iter().any(|each| {
            each.follower == Follower::Caller && each.targets().contains(&collection) && !each.reads_only_id()
        })
    }

    /// Reads the related writes after `after`, and adds them to the read set. Adds their commits to the stream's page,
    /// without changes, and ends it where one of them is no longer known.
    pub(super) async fn read(
        &mut self,
        (transaction, database): (&mut Transaction, DatabaseId),
        page: &mut ChangePage,
        quiet: &Quiet,
        (after, limit): (Version, usize),
    ) -> Result<(), Error> {
        let mut pages = Vec::new();
        for collection in self.collections() {
            let found =
                quiet.changes(transaction, database, collection, after, limit).await.map_err(|error| match error {
                    Error::VersionGone { version, oldest } => {
                        Error::NotRetained { version, oldest, space: Space::Document, id: collection.0 }
                    }
                    other => other,
                })?;
            pages.push((Source::Records(collection), found));
        }
        for (source, range) in self.link_ranges(database) {
            pages.push((source, transaction.link_changes(&range, after, limit).await?));
        }
        if !self.expiring.is_empty() {
            pages.push((Source::Horizons, Horizons::changes(transaction, database, after, limit).await?));
        }
        for (source, found) in pages {
            page.through = page.through.min(found.through);
            for CommitChanges { version, changes } in found.commits {
                self.writes.entry((version, source)).or_default().extend(changes.iter().map(|change| change.id));
                page.commits.push(CommitChanges { version, changes: Vec::new() });
            }
        }
        for &(field, indexes) in &self.selected {
            let found = LinkPage::read((&mut *transaction, database), indexes, (after, limit)).await?;
            page.through = page.through.min(found.through);
            for (version, writes) in found.commits {
                self.links.entry(version).or_default().push(RelationWrites { field, indexes, writes });
                page.commits.push(CommitChanges { version, changes: Vec::new() });
            }
        }
        // The sort is stable, so the stream's own changes are kept.
        page.commits.sort_by_key(|commit| commit.version);
        page.commits.dedup_by_key(|commit| commit.version);
        page.commits.retain(|commit| commit.version <= page.through);
        Ok(())
    }

    /// The records of the stream's collection that a commit of the page did not write, but may have moved into or out
    /// of the stream.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if they are too many; transaction errors.
    pub(super) async fn concerned(
        &self,
        view: &View<'_>,
        commit: &CommitChanges,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let version = commit.version;
        let lapsed = self.lapsed(view, version).await?;
        // By the dependency that leads to them, and by their collection.
        let mut holders: BTreeMap<Option<usize>, BTreeMap<CollectionId, Ids>> = BTreeMap::new();
        for (at, dependency) in self.dependencies.iter().enumerate().rev() {
            let mut changes =
                RouteChanges { records: holders.remove(&Some(at)).unwrap_or_default(), links: BTreeMap::new() };
            for target in dependency.targets() {
                let changed = changes.records.entry(target).or_default();
                changed.extend(self.written(version, Source::Records(target)));
                changed.extend(lapsed.get(&target).into_iter().flatten());
            }
            for (index, _) in dependency.links() {
                let ids = |source| Ids::from_iter(self.written(version, source).iter().copied());
                changes.links.insert(index, (ids(Source::Linked(at, index)), ids(Source::Unlinked(at, index))));
            }
            let Some(mut found) = dependency.holders(view, version, changes).await? else {
                let message = format!(
                    "The commit {} changed a relation that the stream's filter or rules follow, for more than \
                     {HOLDERS_MAX} records or before it had its index. Query the data again, and stream from that \
                     query's version.",
                    describe(version)
                );
                return Err(too_old(message, version).into());
            };
            holders.entry(dependency.parent).or_default().entry(dependency.holder).or_default().append(&mut found);
        }
        let mut concerned = Ids::from_iter(holders.remove(&None).unwrap_or_default().into_values().flatten());
        for change in &commit.changes {
            concerned.remove(&change.id);
        }
        Ok(Vec::from_iter(concerned))
    }

    /// What a commit of the page wrote of the relations that the selection can show.
    pub(super) fn links(&self, commit: Version) -> &[RelationWrites] {
        self.links.get(&commit).map_or(&[], Vec::as_slice)
    }

    fn written(&self, version: Version, source: Source) -> &[DocumentId] {
        self.writes.get(&(version, source)).map_or(&[], Vec::as_slice)
    }

    fn link_ranges(&self, database: DatabaseId) -> Vec<(Source, KeyRange)> {
        let mut ranges = Vec::new();
        for (at, dependency) in self.dependencies.iter().enumerate() {
            for (index, inverse) in dependency.links() {
                let links =
                    dependency.link_ranges(database, inverse).into_iter().chain([tombstones_of(database, index)]);
                ranges.extend(links.map(|range| (Source::Linked(at, index), range)));
                ranges.push((Source::Unlinked(at, index), tombstones_of(database, inverse)));
            }
        }
        ranges
    }

    /// The records that a horizon hides on only one side of a commit.
    async fn lapsed(&self, view: &View<'_>, commit: Version) -> Result<BTreeMap<CollectionId, Ids>, TransactionError> {
        let mut lapsed: BTreeMap<CollectionId, Ids> = BTreeMap::new();
        if self.expiring.is_empty() {
            return Ok(lapsed);
        }
        let (mut before, mut after) = (view.fork(Version(commit.0 - 1))?, view.fork(commit)?);
        let (mut before, mut after) = (view.through(&mut before), view.through(&mut after));
        let (old, new) = (before.horizons().await?, after.horizons().await?);
        if old == new && new.is_empty() {
            return Ok(lapsed);
        }
        let mut ahead = Vec::new();
        for &collection in &self.expiring {
            let mut ids = self.written(commit, Source::Records(collection)).to_vec();
            let [one, other] = [&old, &new].map(|each| each.get(Expiring::Collection(collection)).unwrap_or(i64::MIN));
            if let Some(ttl) = view.collection(collection).ttl {
                let queue = Queue::Records(collection, ttl);
                let start = queue.after(view.database(), one.min(other));
                let items = queue.items(&mut after, start, one.max(other), usize::MAX).await?;
                ids.extend(items.iter().filter_map(|item| item.record));
            }
            let deleted = old.deleted().chain(new.deleted());
            let changed = deleted.filter(|record| old.get(record.data()) != new.get(record.data()));
            ids.extend(changed.filter(|record| record.collection == collection).map(|record| record.id));
            ahead.push((collection, ids));
        }
        let mut cascades = foreign_keys(view.catalog());
        cascades.retain(|key| key.on_delete == OnDelete::Cascade && self.expiring.contains(&key.collection.id));
        while let Some((collection, ids)) = ahead.pop() {
            let was = before.expired_under(&old, collection, &ids).await?;
            let is = after.expired_under(&new, collection, &ids).await?;
            let known = lapsed.entry(collection).or_default();
            let ids: Vec<DocumentId> = was.symmetric_difference(&is).copied().filter(|id| known.insert(*id)).collect();
            for key in &cascades {
                if key.target == collection && !ids.is_empty() {
                    let index = IndexRef::new(key.index.id, key.collection.id);
                    let dependents = after.including_hidden().relatives(index, &ids, usize::MAX).await?;
                    ahead.push((key.collection.id, dependents.concat()));
                }
            }
        }
        Ok(lapsed)
    }
}
