//! Reads of all shards at one version: of the local store if it holds them all, otherwise merged from replicas.

use super::read_budget::ReadBudget;
use super::scan_share;
use crate::running_node::RunningNode;
use crate::shard_rpc::{LocalShards, ReadHint, ReadResult, Row, ScanValues, ShardRead};
use crate::{Error, Result};
use futures_util::future::{join, join_all};
use std::collections::BTreeMap;
use std::sync::Arc;
use vivarium_storage::engine::{Bytes, Change, ChangePage, CommitChanges, Scan, Shard, ShardSet};
use vivarium_storage::runtime::{BoxFuture, buggify_setting, mutant, now};
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, FieldId, IndexId, Key, KeyRange, Snapshot, Space, Version, key,
};

/// Link tombstones have the database 0.
const TOMBSTONES_END: [u8; 4] = [0, 0, 0, 1];

pub(super) type Rows = Vec<(Bytes, Cell)>;
/// The shards of one member of a cover, and its scans with their indexes in the batch.
type MemberScans = (ShardSet, Vec<(usize, Scan)>);

/// A bound on the bytes that replicas return for one scan.
struct ByteLimit {
    bytes_max: usize,
    /// The last keys of the replicas that have stopped at the bound.
    stops: Vec<Bytes>,
}

/// The stored rows of all shards as of this node's newest version, for reads outside a transaction. Tombstones hide
/// no links here. Drop it soon: no snapshot can be installed while it is held.
pub struct ClusterSnapshot {
    shards: Arc<LocalShards>,
    snapshot: Arc<Snapshot>,
}

/// Reads for a store that lacks shards.
#[derive(Clone, Copy)]
pub(super) struct RoutedReader<'a> {
    pub shards: &'a LocalShards,
    pub snapshot: &'a Snapshot,
    pub at: Version,
    /// The budget of the transaction that reads, if one does.
    pub budget: Option<&'a ReadBudget>,
    /// Shards that are not read.
    pub skipped: ShardSet,
    pub purpose: Option<ReadPurpose<'a>>,
}

/// What rows are read for.
#[derive(Clone, Copy)]
pub(super) enum ReadPurpose<'a> {
    /// The documents that the unique entries of this index point to.
    Documents(IndexId, (DatabaseId, CollectionId)),
    /// Columns of these fields. Scanned documents may lack all others.
    Columns(&'a [FieldId]),
}

impl ClusterSnapshot {
    pub(crate) fn new(node: &RunningNode) -> ClusterSnapshot {
        ClusterSnapshot { shards: node.shards.clone(), snapshot: node.store.snapshot() }
    }

    /// As [`Snapshot::scan_many`].
    ///
    /// # Errors
    /// Storage errors; `ShardsUnavailable`, `Reopened`.
    pub async fn scan_many(&self, space: Space, scans: &[Scan]) -> Result<Vec<Rows>> {
        match self.routed() {
            Some(reader) => reader.scan_many(space, scans).await,
            None => Ok(self.snapshot.scan_many(space, scans, self.snapshot.version())?),
        }
    }

    /// As [`Snapshot::visit_keys`].
    ///
    /// # Errors
    /// As [`ClusterSnapshot::scan_many`].
    pub async fn visit_keys(
        &self,
        space: Space,
        scan: &Scan,
        visit: &mut (dyn FnMut(&[u8]) + Send),
    ) -> Result<Option<Bytes>> {
        match self.routed() {
            Some(reader) => reader.visit_keys(space, scan, visit).await,
            None => Ok(self.snapshot.visit_keys(space, scan, self.snapshot.version(), visit)?),
        }
    }

    /// The bytes of the keys and values of a scan, and its last key if it reached its limit.
    pub(crate) async fn measure(&self, space: Space, scan: &Scan) -> Result<(u64, Option<Bytes>)> {
        let (mut rows, mut bytes, mut last) = (0, 0, None);
        let Some(reader) = self.routed() else {
            for row in self.snapshot.scan(space, scan, self.snapshot.version())? {
                let (key, cell) = row?;
                (rows, bytes) = (rows + 1, bytes + (key.len() + cell.value.len()) as u64);
                last = Some(key);
            }
            return Ok((bytes, last.filter(|_| rows == scan.limit)));
        };
        for (key, cell) in reader.merge_scans(space, std::slice::from_ref(scan), ScanValues::Lengths).await?.concat() {
            let length = (*cell.value).try_into().map(u32::from_be_bytes).map_err(|_| malformed())?;
            (rows, bytes) = (rows + 1, bytes + key.len() as u64 + u64::from(length));
            last = Some(key);
        }
        Ok((bytes, last.filter(|_| rows == scan.limit)))
    }

    fn routed(&self) -> Option<RoutedReader<'_>> {
        let (shards, snapshot) = (&*self.shards, &*self.snapshot);
        let reader = RoutedReader {
            shards,
            snapshot,
            at: snapshot.version(),
            budget: None,
            skipped: ShardSet::EMPTY,
            purpose: None,
        };
        (!snapshot.holdings().is_complete()).then_some(reader)
    }
}

impl<'a> RoutedReader<'a> {
    /// As [`Snapshot::get_many`].
    pub fn get_many(self, space: Space, keys: &'a [Key]) -> BoxFuture<'a, Result<Vec<Option<Cell>>>> {
        self.get_within(space, keys, usize::MAX)
    }

    /// The cells of the first keys: all, unless the replicas have returned about `bytes_max` bytes before.
    pub fn get_within(
        self,
        space: Space,
        keys: &'a [Key],
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<Vec<Option<Cell>>>> {
        Box::pin(async move {
            let (mut cells, mut sharded, uses_caches) = (vec![None; keys.len()], Vec::new(), self.uses_caches());
            for (nth, key) in keys.iter().enumerate() {
                if Shard::of_key(space, key).is_none() {
                    cells[nth] = self.snapshot.get_many(space, &keys[nth..=nth], self.at)?.pop().flatten();
                } else if uses_caches && let Some(cell) = self.snapshot.cached_cell(space, key, self.at) {
                    cells[nth] = Some(cell);
                } else {
                    sharded.push((nth, key.clone()));
                }
            }
            if sharded.is_empty() {
                return Ok(cells);
            }
            let results = self.read(ShardRead::Get { space, keys: sharded }, bytes_max).await?;
            let stop = results.iter().filter_map(ReadResult::stop).map(|(nth, _)| nth).min();
            for Row { nth, cell, .. } in self.rows(results)? {
                let key = keys.get(nth).ok_or_else(malformed)?;
                let is_local = self.snapshot.holdings().holds(space, key);
                cells[nth] = Some(if is_local { cell } else { self.snapshot.cache_cell(space, key, cell, self.at) });
            }
            if let Some(last) = stop {
                cells.truncate(last + 1);
            }
            Ok(cells)
        })
    }

    /// As [`Snapshot::scan_many`].
    pub fn scan_many(self, space: Space, scans: &'a [Scan]) -> BoxFuture<'a, Result<Vec<Rows>>> {
        Box::pin(async move {
            if !self.uses_caches() {
                return self.scan_replicas(space, scans).await;
            }
            let cached = self.snapshot.cached_scans(space, scans, self.at);
            let read = self.scan_replicas(space, &cached.missing()).await?;
            Ok(cached.complete(read))
        })
    }

    /// The rows of one scan, past the caches. If the replicas have returned about `bytes_max` bytes before its end, the
    /// rows end early, at the key that is returned with them.
    pub async fn scan_within(self, space: Space, scan: &Scan, bytes_max: usize) -> Result<(Rows, Option<Bytes>)> {
        let mut limit = ByteLimit { bytes_max, stops: Vec::new() };
        let found = self.merge_within(space, std::slice::from_ref(scan), ScanValues::Whole, &mut limit).await?;
        let mut rows = found.into_iter().next().unwrap_or_default();
        let stop = scan_share::first_stop(scan, &limit.stops);
        if stop.is_some() {
            let complete = scan_share::through(scan, stop.map(|stop| &**stop)).range;
            rows.retain(|(key, _)| complete.covers(key));
        }
        Ok((rows, stop.cloned()))
    }

    async fn scan_replicas(self, space: Space, scans: &[Scan]) -> Result<Vec<Rows>> {
        if scans.is_empty() {
            return Ok(Vec::new());
        }
        Box::pin(self.merge_scans(space, scans, ScanValues::Whole)).await
    }

    /// The caches have the rows of all shards, so a read that skips some must neither use nor fill them.
    pub fn uses_caches(self) -> bool {
        self.skipped.is_empty() && !buggify_setting("buggify: rows of other shards are not cached")
    }

    /// As [`Snapshot::visit_keys`].
    pub fn visit_keys(
        self,
        space: Space,
        scan: &'a Scan,
        visit: &'a mut (dyn FnMut(&[u8]) + Send),
    ) -> BoxFuture<'a, Result<Option<Bytes>>> {
        Box::pin(async move {
            let mut rows = self.merge_scans(space, std::slice::from_ref(scan), ScanValues::Lengths).await?.concat();
            rows.iter().for_each(|(key, _)| visit(key));
            Ok((rows.len() == scan.limit).then(|| rows.pop()).flatten().map(|(key, _)| key))
        })
    }

    /// As [`Snapshot::changes`].
    pub fn changes(
        self,
        collection: (DatabaseId, CollectionId),
        after: Version,
        limit: usize,
    ) -> BoxFuture<'a, Result<ChangePage>> {
        self.merge_changes(ShardRead::Changes { collection, after, limit }, after, limit)
    }

    /// The commits after `after` that wrote links or link tombstones in a range. Also for a store with all shards.
    pub fn link_changes(self, range: &'a KeyRange, after: Version, limit: usize) -> BoxFuture<'a, Result<ChangePage>> {
        let read = ShardRead::Links { range: range.clone(), after, limit };
        if !read.shards().is_empty() {
            return self.merge_changes(read, after, limit);
        }
        // Every node has the tombstones.
        Box::pin(async move {
            let reader = self.snapshot.read_shards(ShardSet::EMPTY, self.at).expect("the snapshot has the version");
            let (mut writes, mut rest) = (Vec::new(), Some(range.clone()));
            while let Some(range) = rest {
                let (page, next) = reader.link_changes(&range, after, usize::MAX)?;
                for commit in &page.commits {
                    writes.extend(commit.changes.iter().map(|change| (commit.version, change.id)));
                }
                rest = next;
            }
            Ok(ChangePage::of_links(writes, self.at, limit))
        })
    }

    fn merge_changes(self, read: ShardRead, after: Version, limit: usize) -> BoxFuture<'a, Result<ChangePage>> {
        Box::pin(async move {
            let (mut through, mut merged) = (self.at, BTreeMap::<Version, Vec<Change>>::new());
            let gone = |error| match error {
                Error::VersionGone { oldest, .. } => Error::VersionGone { version: after, oldest },
                error => error,
            };
            for found in self.read(read, usize::MAX).await.map_err(gone)? {
                let ReadResult::Changes(page) = found else { return Err(malformed()) };
                // A planted bug: a page of changes extends to the end of the furthest replica's page.
                through =
                    if mutant("change-page-ends-at-fastest-replica") { through } else { through.min(page.through) };
                page.commits
                    .into_iter()
                    .for_each(|commit| merged.entry(commit.version).or_default().extend(commit.changes));
            }
            let (mut page, mut count) = (ChangePage { commits: Vec::new(), through }, 0);
            // The pages of all replicas are complete only up to `through`.
            for (version, mut changes) in merged.into_iter().take_while(|(version, _)| *version <= through) {
                if let Some(last) = page.commits.last().filter(|_| count >= limit) {
                    page.through = last.version;
                    break;
                }
                changes.sort_by_key(|change| change.id);
                count += changes.len();
                page.commits.push(CommitChanges { version, changes });
            }
            Ok(page)
        })
    }

    /// As [`Snapshot::versions`], up to the reader's version.
    pub fn versions(self, key: Key, limit: usize) -> BoxFuture<'a, Result<Vec<CommitChanges>>> {
        Box::pin(async move {
            match self.read(ShardRead::Versions { key, limit }, usize::MAX).await?.pop() {
                Some(ReadResult::Versions(versions)) => Ok(versions),
                _ => Err(malformed()),
            }
        })
    }

    async fn merge_scans(self, space: Space, scans: &[Scan], values: ScanValues) -> Result<Vec<Rows>> {
        let mut unlimited = ByteLimit { bytes_max: usize::MAX, stops: Vec::new() };
        self.merge_within(space, scans, values, &mut unlimited).await
    }

    /// Only a single scan may have a limit that it can reach.
    async fn merge_within(
        self,
        space: Space,
        scans: &[Scan],
        values: ScanValues,
        limit: &mut ByteLimit,
    ) -> Result<Vec<Rows>> {
        let mut found = scans.iter().map(|scan| self.unsharded_rows(space, scan)).collect::<Result<Vec<_>>>()?;
        found.iter_mut().flatten().for_each(|(_, cell)| values.apply(cell));
        let spanned = scans.iter().fold(ShardSet::EMPTY, |all, scan| all | ShardSet::of_range(space, &scan.range));
        let share =
            |shards| (shards, scans.iter().map(|scan| scan_share::first(space, scan, shards)).enumerate().collect());
        let shares: Vec<MemberScans> =
            self.shards.divide(self.snapshot, spanned - self.skipped).into_iter().map(share).collect();
        let mut ends = Vec::new();
        let answers = self.scan_members(space, &shares, values, limit).await?;
        for (answer, (shards, shares)) in answers.into_iter().zip(&shares) {
            let (mut own, mut lasts) = (vec![Rows::new(); scans.len()], Vec::new());
            distribute(answer, &mut own)?;
            for (mut rows, (nth, share)) in own.into_iter().zip(shares) {
                lasts.extend(scan_share::cut(share, &mut rows).map(|last| (*nth, last)));
                found[*nth].append(&mut rows);
            }
            ends.push((*shards, lasts));
        }
        found.iter_mut().zip(scans).for_each(|(rows, scan)| scan_share::merge(scan, rows));
        let rest =
            |(nth, last): (usize, Bytes)| Some((nth, scan_share::rest(&scans[nth], &found[nth], &last, &limit.stops)?));
        let mut rests: Vec<MemberScans> =
            ends.into_iter().map(|(shards, lasts)| (shards, lasts.into_iter().filter_map(rest).collect())).collect();
        rests.retain(|(_, scans)| !scans.is_empty());
        if !rests.is_empty() {
            for answer in self.scan_members(space, &rests, values, limit).await? {
                distribute(answer, &mut found)?;
            }
            found.iter_mut().zip(scans).for_each(|(rows, scan)| scan_share::merge(scan, rows));
        }
        Ok(found)
    }

    /// The rows of each member. The local one is the last, and reads while the others do.
    async fn scan_members(
        self,
        space: Space,
        members: &[MemberScans],
        values: ScanValues,
        limit: &mut ByteLimit,
    ) -> Result<Vec<Vec<Row>>> {
        let share_bytes = limit.bytes_max / members.len().max(1);
        let deadline = self.budget.and_then(ReadBudget::deadline);
        let hint = match self.purpose {
            Some(ReadPurpose::Columns(fields)) => Some(ReadHint::Fields(fields.to_vec())),
            Some(ReadPurpose::Documents(..)) | None => None,
        };
        let read = |nth: usize| {
            let (shards, scans) = members[nth].clone();
            self.shards.read(
                (self.snapshot, self.at),
                (shards, ShardRead::Scan { space, scans, values }),
                hint.as_ref(),
                deadline,
                share_bytes,
            )
        };
        let remote = members.partition_point(|(shards, _)| (*shards & self.snapshot.holdings().held).is_empty());
        let local = join_all((remote..members.len()).map(read));
        let (answers, (own, idle_since)) = join(join_all((0..remote).map(read)), async { (local.await, now()) }).await;
        self.budget.inspect(|budget| budget.add_remote_wait(now() - idle_since));
        let (mut all, mut unavailable) = (Vec::new(), ShardSet::EMPTY);
        for answer in answers.into_iter().chain(own) {
            match answer {
                Err(Error::ShardsUnavailable(shards)) => unavailable = unavailable | shards,
                answer => {
                    let (results, _) = answer?;
                    let stops = results.iter().filter_map(|(_, found)| found.stop());
                    limit.stops.extend(stops.map(|(_, key)| key.clone()));
                    all.push(self.rows(results.into_iter().map(|(_, found)| found))?);
                }
            }
        }
        if unavailable.is_empty() { Ok(all) } else { Err(Error::ShardsUnavailable(unavailable)) }
    }

    /// The rows of a scan that every node has: metadata and link tombstones.
    fn unsharded_rows(self, space: Space, scan: &Scan) -> Result<Rows> {
        let mut scan = scan.clone();
        match space {
            Space::Meta => {}
            Space::Index => scan.range.end = scan.range.end.min(TOMBSTONES_END.into()),
            Space::Document | Space::KeyValue => return Ok(Vec::new()),
        }
        if scan.range.is_empty() {
            return Ok(Vec::new());
        }
        Ok(self.snapshot.scan(space, &scan, self.at)?.collect::<vivarium_storage::Result<_>>()?)
    }

    fn rows(self, results: impl IntoIterator<Item = ReadResult>) -> Result<Vec<Row>> {
        let mut all = Vec::new();
        for found in results {
            match found {
                ReadResult::Rows(rows) => all.extend(rows),
                ReadResult::Entries { rows, documents } => {
                    self.cache_documents(documents);
                    all.extend(rows);
                }
                ReadResult::Stop { .. } => {}
                _ => return Err(malformed()),
            }
        }
        Ok(all)
    }

    /// The hint for a read of keys that begins with `first`.
    fn documents_hint(self, space: Space, first: &[u8]) -> Option<ReadHint> {
        let ReadPurpose::Documents(index, of) = self.purpose? else { return None };
        let is_wanted = space == Space::Index && first.starts_with(&key::index(of.0, index)) && self.uses_caches();
        is_wanted.then(|| ReadHint::Documents { of, shards: ShardSet::ALL - self.snapshot.holdings().held })
    }

    /// The reader then fetches them as usual, so they join its read set and pass its rules.
    fn cache_documents(self, documents: Vec<(Key, Cell)>) {
        for (key, cell) in documents {
            self.snapshot.cache_cell(Space::Document, &key, cell, self.at);
        }
    }

    async fn read(self, read: ShardRead, bytes_max: usize) -> Result<Vec<ReadResult>> {
        let deadline = self.budget.and_then(ReadBudget::deadline);
        let shards = read.shards() - self.skipped;
        let hint = match &read {
            ShardRead::Get { space, keys } => keys.first().and_then(|(_, key)| self.documents_hint(*space, key)),
            _ => None,
        };
        let (found, waited) =
            self.shards.read((self.snapshot, self.at), (shards, read), hint.as_ref(), deadline, bytes_max).await?;
        self.budget.inspect(|budget| budget.add_remote_wait(waited));
        Ok(found.into_iter().map(|(_, found)| found).collect())
    }
}

/// Appends each row to the rows of its scan.
fn distribute(rows: Vec<Row>, found: &mut [Rows]) -> Result<()> {
    for Row { nth, key, cell } in rows {
        found.get_mut(nth).ok_or_else(malformed)?.push((key, cell));
    }
    Ok(())
}

fn malformed() -> Error {
    let detail = "it does not match the request".to_owned();
    vivarium_storage::Error::Corrupt { what: "response from a replica", path: "store".into(), detail }.into()
}
