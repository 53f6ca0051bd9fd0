//! A transaction: one snapshot, a read set, buffered writes and one commit.
//!
//! Reads see the snapshot and the transaction's own writes. Nothing is visible to others before commit.

mod begin;
mod cluster_snapshot;
mod commit;
mod disk_space;
mod erasure;
mod fields;
mod history;
mod locks;
mod memo;
mod metadata;
mod postings;
mod range_cursor;
mod read_budget;
mod refresh;
mod retire;
mod savepoint;
mod scan;
mod scan_share;
mod sealing;
mod segments;
mod shard_map;
mod tombstone;
mod two_phase;
mod unlink;

pub use begin::Consistency;
pub use cluster_snapshot::ClusterSnapshot;
pub use commit::{CommitOptions, RetryTicket};
pub use history::Lineage;
pub use locks::LockMark;
pub use range_cursor::RangeCursor;
pub use read_budget::ReadLimit;
pub use retire::UNMARKED_ROWS_MAX;
pub use savepoint::{Savepoint, Subtransaction};
pub(crate) use shard_map::update_shard_map;
pub use tombstone::{TombstoneId, tombstone_marker, tombstones};

use crate::conflict_check::{ReadSet, UNCOMMITTED, WriteSet, uncommitted_cell};
use crate::rpc::RowLocks;
use crate::running_node::RunningNode;
use crate::{Error, Result};
use cluster_snapshot::{ReadPurpose, RoutedReader};
use read_budget::{KEYS_AT_ONCE, PIECE_BYTES, POINT_BYTES_AT_ONCE, ReadBudget, StartedRead};
use std::collections::BTreeSet;
use std::sync::Arc;
use tombstone::Tombstones;
use vivarium_storage::engine::{ShardSet, catalog_key};
use vivarium_storage::meter::{Meter, TransactionClaim};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Cell, CollectionId, DatabaseId, FieldMask, IndexId, Key, Snapshot, Space, Version, key};

/// A transaction. Dropping it without committing leaves nothing behind.
pub struct Transaction {
    node: Arc<RunningNode>,
    snapshot: Arc<Snapshot>,
    version: Version,
    is_newest: bool,
    writes: WriteSet,
    read_set: ReadSet,
    recording: bool,
    batches: u64,
    budget: ReadBudget,
    /// The undo log since the savepoint.
    undo: Option<Vec<Undo>>,
    /// The link tombstones, loaded at the first index read.
    tombstones: Option<Tombstones>,
    /// Links that were written while a tombstone may hide them, in a store that lacks shards.
    relinked: Vec<Key>,
    /// The writes and tombstones that [`Transaction::swap_earlier_writes`] brings in.
    earlier: Option<Box<(WriteSet, Option<Tombstones>)>>,
    /// They are swapped in.
    reads_earlier: bool,
    /// Shards that its reads treat as empty.
    skipped: ShardSet,
    /// See [`Transaction::expect_documents`].
    purpose: Option<ReadPurpose<'static>>,
    /// The keys of [`Transaction::put_confidential`].
    confidential: BTreeSet<Key>,
    /// The keys of [`Transaction::exempt`].
    exempt: BTreeSet<Key>,
    /// False after [`Transaction::leave_sealed`].
    opens_documents: bool,
    /// Present once it has asked for a row lock.
    locks: Option<Arc<RowLocks>>,
    lock_timeout: Option<std::time::Duration>,
    /// [`Transaction::depend_on_existence`] was called.
    reads_existence: bool,
    /// [`Transaction::validate_without_writes`] was called.
    is_always_validated: bool,
    /// See [`Transaction::memo`].
    memo: Option<Box<memo::Memo>>,
}

/// An undo record: a written key, and this transaction's previous write to it.
type Undo = (Space, Key, Option<Option<Vec<u8>>>);

impl Transaction {
    /// The version of cells that this transaction wrote itself and that are not committed yet.
    pub const OWN: Version = UNCOMMITTED;

    fn new(node: Arc<RunningNode>, snapshot: Arc<Snapshot>, version: Version, is_newest: bool) -> Transaction {
        Transaction {
            budget: ReadBudget::new(node.clone()),
            node,
            snapshot,
            version,
            is_newest,
            writes: WriteSet::default(),
            read_set: ReadSet::default(),
            recording: true,
            batches: 0,
            undo: None,
            tombstones: None,
            relinked: Vec::new(),
            earlier: None,
            reads_earlier: false,
            skipped: ShardSet::EMPTY,
            purpose: None,
            confidential: BTreeSet::new(),
            exempt: BTreeSet::new(),
            opens_documents: true,
            locks: None,
            lock_timeout: None,
            reads_existence: false,
            is_always_validated: false,
            memo: None,
        }
    }

    /// The number of read batches so far, regardless of their size. Reported when a plan is analyzed.
    pub fn batches(&self) -> u64 {
        self.batches
    }

    /// How many rows count against its [`ReadLimit`] so far.
    pub fn rows_read(&self) -> u64 {
        self.budget.rows()
    }

    /// How many further rows count against [`ReadLimit::speculative_rows_max`].
    pub fn speculative_rows_read(&self) -> u64 {
        self.budget.speculative_rows()
    }

    /// See [`ReadLimit::allows_attempts`].
    pub fn allows_attempts(&self) -> bool {
        self.budget.allows_attempts()
    }

    /// Moves the reads since [`Transaction::rows_read`] was `since` to [`ReadLimit::speculative_rows_max`], as far as
    /// that has room. They stay in the read set.
    pub fn count_as_speculative(&mut self, since: u64) {
        self.budget.count_as_speculative(since);
    }

    /// The rows that can still be counted as speculative.
    pub fn speculative_room(&self) -> u64 {
        self.budget.speculative_room()
    }

    /// Makes its reads fail with `ReadsTooMuch` once [`Transaction::rows_read`] exceeds a cap below its limit. Returns the
    /// previous cap, which the caller must put back.
    pub fn replace_rows_cap(&mut self, rows_cap: u64) -> u64 {
        self.budget.replace_cap(rows_cap)
    }

    /// How long its reads have waited for the shards of other nodes. That time cost this node no work.
    pub fn remote_wait(&self) -> std::time::Duration {
        self.budget.remote_wait()
    }

    /// Counts as [`Transaction::remote_wait`] a time that is not the cost of its own work either.
    pub fn discount(&self, time: std::time::Duration) {
        self.budget.add_remote_wait(time);
    }

    /// The version that it reads.
    pub fn version(&self) -> Version {
        self.version
    }

    /// See [`Snapshot::memtable_bytes_kept_later`].
    pub fn memtable_bytes_kept_later(&self) -> u64 {
        self.snapshot.memtable_bytes_kept_later()
    }

    /// True if the snapshot includes every commit acknowledged before the transaction began. A stale transaction can
    /// still commit, since the leader validates its reads; but they are validated only if it commits a write.
    pub fn is_newest(&self) -> bool {
        self.is_newest
    }

    /// The commit that last changed the catalog of `database`, as of the snapshot. Joins the read set, so that a commit
    /// planned under an older catalog conflicts.
    pub fn catalog_version(&mut self, database: DatabaseId) -> Version {
        if self.recording && !mutant("commit-with-old-catalog-admitted") {
            self.read_set.key(Space::Meta, &catalog_key(database));
        }
        self.snapshot.catalog_version(database)
    }

    /// The approximate number of documents.
    pub fn documents(&self) -> u64 {
        self.snapshot.documents()
    }

    /// The cached document count of a collection. Available only to a read-only transaction at its snapshot's newest
    /// version.
    pub fn known_count(&self, database: DatabaseId, collection: CollectionId) -> Option<u64> {
        let known = || self.snapshot.known_count(database, collection);
        (!self.recording && !self.is_historical()).then(known).flatten()
    }

    /// As [`Transaction::known_count`], but also while reads are recorded: the collection then joins the read set.
    pub fn read_count(&mut self, database: DatabaseId, collection: CollectionId) -> Option<u64> {
        let count = self.snapshot.known_count(database, collection).filter(|_| self.sees_newest_documents())?;
        if self.recording {
            self.read_set.range(Space::Document, key::documents(database, collection));
        }
        Some(count)
    }

    fn sees_newest_documents(&self) -> bool {
        !self.is_historical() && self.writes.is_untouched(Space::Document)
    }

    /// Caches the result of a full count of a collection.
    pub fn cache_count(&self, database: DatabaseId, collection: CollectionId, count: u64) {
        if self.sees_newest_documents() {
            self.snapshot.cache_count(database, collection, count);
        }
    }

    /// The number of live store snapshots, including this transaction's and the newest.
    pub fn snapshots_held(&self) -> usize {
        self.node.store.snapshots_held()
    }

    /// From now on reads are not recorded: for read-only operations, which need no validation.
    pub fn read_only(&mut self) {
        assert!(self.writes.is_empty(), "a read-only transaction has no writes");
        self.recording = false;
    }

    /// From now on its reads treat these shards as empty, unless the store holds all shards. For background work that
    /// can use a part of the data; never for an answer to a client.
    ///
    /// # Panics
    /// Unless [`Transaction::read_only`] was called.
    pub fn skip_shards(&mut self, shards: ShardSet) {
        assert!(!self.recording, "nothing is committed on the strength of a partial read");
        self.skipped = shards;
    }

    /// Announces that the documents of the keys that it gets from `index` will be fetched too, so that other nodes
    /// send both in one round. It changes no result, and replaces an earlier announcement.
    pub fn expect_documents(&mut self, index: IndexId, of: (DatabaseId, CollectionId)) {
        self.purpose = Some(ReadPurpose::Documents(index, of));
    }

    /// Ends the transaction and returns its recorded reads, for [`crate::Node::changed`].
    pub fn into_reads(mut self) -> ReadSet {
        self.read_set.coarsen();
        self.read_set
    }

    /// Lets a watch of its reads ignore the updates of a record that change none of the `fields` of its collection. It
    /// comes after the last read.
    pub fn watch_only(&mut self, database: DatabaseId, fields: impl Fn(CollectionId) -> FieldMask) {
        self.read_set.watch_only(database, fields);
    }

    /// Limits the transaction's total reads. Reads beyond the limit fail.
    pub fn limit_reads(&mut self, limit: ReadLimit) {
        // A planted bug: an interactive transaction forgets the reads of its earlier statements.
        if mutant("sql-block-forgets-earlier-reads") {
            self.read_set = ReadSet::default();
        }
        self.budget.limit(limit);
    }

    /// The meter for the work on what it reads and writes. It has the deadline of its reads.
    pub fn meter(&mut self) -> &mut Meter {
        &mut self.budget.meter
    }

    /// Its claim on the memory of the node.
    pub fn claim(&mut self) -> &mut TransactionClaim {
        &mut self.budget.claim
    }

    /// Yields if its time slice is used up, as a read does.
    ///
    /// # Errors
    /// `DeadlineExceeded` where its reads have a limit.
    pub async fn pause(&mut self) -> Result<()> {
        self.budget.charge(0).await
    }

    /// The cells of `keys`, in the order of `keys`, own writes included. Sorted keys are fetched fastest.
    /// A cell that this transaction wrote itself has version [`Transaction::OWN`].
    ///
    /// # Errors
    /// `VersionGone`, `Storage`, `ShardsUnavailable`, `KeyMissing`, `Reopened` (retry); `ReadsTooMuch`,
    /// `DeadlineExceeded` where its reads have a limit.
    pub async fn get_many(&mut self, space: Space, keys: &[Key]) -> Result<Vec<Option<Cell>>> {
        match self.start_get(space, keys, usize::MAX)? {
            StartedRead::Done(cells) => Ok(cells),
            StartedRead::Waiting(rest) => rest.await,
        }
    }

    fn start_get<'a>(
        &'a mut self,
        space: Space,
        keys: &'a [Key],
        bytes_max: usize,
    ) -> Result<StartedRead<'a, Vec<Option<Cell>>>> {
        self.record_get(space, keys)?;
        if keys.is_empty() {
            return Ok(StartedRead::Done(Vec::new()));
        }
        if keys.len() > KEYS_AT_ONCE || self.routed(space).is_some() {
            return Ok(StartedRead::Waiting(Box::pin(self.current(space, keys, bytes_max))));
        }
        let cells = self.get_local_piece(space, keys)?;
        if cells.len() < keys.len() {
            return Ok(StartedRead::Waiting(Box::pin(self.current(space, keys, bytes_max))));
        }
        let mut cells = self.open_cells(space, keys, cells)?;
        self.hide_dead_links(space, keys, &mut cells);
        self.apply_writes(space, keys, &mut cells);
        self.budget.charge_for(keys.len(), cells)
    }

    /// As [`Transaction::get_many`] for documents, but long documents end the cells before the keys.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub async fn get_first(&mut self, keys: &[Key]) -> Result<Vec<Option<Cell>>> {
        match self.start_get(Space::Document, keys, PIECE_BYTES)? {
            StartedRead::Done(cells) => Ok(cells),
            StartedRead::Waiting(rest) => rest.await,
        }
    }

    /// Calls `visit` with the index and the document of each key, in order, and holds few documents at a time.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn visit_documents<'f>(
        &'f mut self,
        keys: &'f [Key],
        visit: &'f mut (dyn FnMut(usize, Option<&Cell>) + Send),
    ) -> BoxFuture<'f, Result<()>> {
        Box::pin(async move {
            self.record_get(Space::Document, keys)?;
            let mut visited = 0;
            while visited < keys.len() {
                for cell in self.current(Space::Document, &keys[visited..], PIECE_BYTES).await? {
                    visit(visited, cell.as_ref());
                    visited += 1;
                }
            }
            Ok(())
        })
    }

    /// Whether each key has a document. It reads as [`Transaction::visit_documents`] does.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn documents_exist<'f>(&'f mut self, keys: &'f [Key]) -> BoxFuture<'f, Result<Vec<bool>>> {
        Box::pin(async move {
            let mut exist = Vec::with_capacity(keys.len());
            self.visit_documents(keys, &mut |_, cell| exist.push(cell.is_some())).await?;
            Ok(exist)
        })
    }

    /// As [`Transaction::stored`], with its own writes. No replica is asked for a key that it has written.
    async fn current(&mut self, space: Space, keys: &[Key], bytes_max: usize) -> Result<Vec<Option<Cell>>> {
        let is_written = |writes: &WriteSet, key: &Key| writes.get(space, key).is_some();
        let mut cells = if self.routed(space).is_some() && keys.iter().any(|key| is_written(&self.writes, key)) {
            let others = Vec::from_iter(keys.iter().filter(|key| !is_written(&self.writes, key)).cloned());
            let mut stored = self.stored(space, &others, bytes_max).await?.into_iter();
            let stored_count = stored.len();
            let cell_of = |key: &Key| if is_written(&self.writes, key) { Some(None) } else { stored.next() };
            let cells = Vec::from_iter(keys.iter().map_while(cell_of));
            self.budget.charge(cells.len() - stored_count).await?;
            cells
        } else {
            self.stored(space, keys, bytes_max).await?
        };
        self.apply_writes(space, keys, &mut cells);
        Ok(cells)
    }

    fn apply_writes(&self, space: Space, keys: &[Key], cells: &mut [Option<Cell>]) {
        if !self.writes.is_untouched(space) {
            for (key, cell) in keys.iter().zip(cells) {
                if let Some(written) = self.writes.get(space, key) {
                    *cell = written.map(uncommitted_cell);
                }
            }
        }
    }

    /// As [`Transaction::get_many`], but ignores the transaction's own writes.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn get_stored<'f>(&'f mut self, space: Space, keys: &'f [Key]) -> BoxFuture<'f, Result<Vec<Option<Cell>>>> {
        Box::pin(async move {
            self.record_get(space, keys)?;
            self.stored(space, keys, usize::MAX).await
        })
    }

    /// Counts a batch of point reads, and adds its keys to the read set.
    fn record_get(&mut self, space: Space, keys: &[Key]) -> Result<()> {
        self.node.progress.check_reads()?;
        self.batches += 1;
        self.prepare_reads(space, keys.first().map(|key| &**key))?;
        if self.recording {
            keys.iter().for_each(|key| self.read_set.key(space, key));
        }
        Ok(())
    }

    /// The stored cells of the keys, up to the piece that takes them beyond `bytes_max`. A small limit on the
    /// operation's memory lowers that number, unless it is `usize::MAX`.
    async fn stored(&mut self, space: Space, keys: &[Key], mut bytes_max: usize) -> Result<Vec<Option<Cell>>> {
        if bytes_max < usize::MAX {
            bytes_max = bytes_max.min(self.budget.claim.batch_bytes_max());
        }
        let is_routed = self.routed(space).is_some();
        let mut at_once = self.keys_at_once(space).min(keys.len());
        let mut cells = Vec::new();
        let mut bytes = 0;
        while cells.len() < keys.len() {
            let piece = &keys[cells.len()..keys.len().min(cells.len() + at_once)];
            let found = if is_routed {
                self.get_piece(space, piece, bytes_max).await?
            } else {
                self.get_local_piece(space, piece)?
            };
            let found = self.open_cells(space, piece, found)?;
            let count = found.len();
            // The local store reads a piece twice if it turns out too long, so the next piece is shorter.
            at_once = if count < piece.len() { count.div_ceil(2) } else { KEYS_AT_ONCE.min(2 * at_once) };
            bytes += found.iter().flatten().map(|cell| cell.value.len()).sum::<usize>();
            // Usually there is only one chunk.
            if cells.is_empty() {
                cells = found
            } else {
                cells.extend(found)
            }
            self.budget.charge(count).await?;
            if bytes > bytes_max || is_routed {
                break;
            }
        }
        self.hide_dead_links(space, keys, &mut cells);
        Ok(cells)
    }

    /// A batch costs replicas one round trip, whatever its size.
    fn keys_at_once(&self, space: Space) -> usize {
        if self.routed(space).is_some() { usize::MAX } else { KEYS_AT_ONCE }
    }

    /// The cells of the keys. Replicas that have returned about `bytes_max` bytes end them early.
    async fn get_piece(&self, space: Space, keys: &[Key], bytes_max: usize) -> Result<Vec<Option<Cell>>> {
        match self.routed(space) {
            Some(reader) => reader.get_within(space, keys, bytes_max).await.map_err(|error| self.routed_error(error)),
            None => self.snapshot.get_many(space, keys, self.version).map_err(|error| self.read_error(error)),
        }
    }

    /// The cells of the first keys, in the local store. Long documents end them early.
    fn get_local_piece(&self, space: Space, keys: &[Key]) -> Result<Vec<Option<Cell>>> {
        let bytes_max = if mutant("point-reads-ignore-bytes") { usize::MAX } else { POINT_BYTES_AT_ONCE };
        self.snapshot.get_first(space, keys, self.version, bytes_max).map_err(|error| self.read_error(error))
    }

    fn hide_dead_links(&self, space: Space, keys: &[Key], cells: &mut [Option<Cell>]) {
        if let Some(tombstones) = self.tombstones.as_ref().filter(|_| space == Space::Index) {
            for (key, cell) in keys.iter().zip(cells) {
                cell.take_if(|cell| tombstones.hides(key, cell.version));
            }
        }
    }

    /// The keys that it has written or deleted in a space so far, ascending.
    pub fn written(&self, space: Space) -> Vec<Key> {
        self.writes.iter().filter(|(at, ..)| *at == space).map(|(_, key, _)| key.clone()).collect()
    }

    /// The reader of a space, if the store lacks some of its shards.
    fn routed(&self, space: Space) -> Option<RoutedReader<'_>> {
        (!self.snapshot.holdings().is_complete() && space != Space::Meta).then(|| self.reader())
    }

    fn reader(&self) -> RoutedReader<'_> {
        let (shards, snapshot) = (&*self.node.shards, &*self.snapshot);
        // The cache admits no documents of the past.
        let purpose = self.purpose.filter(|_| !self.is_historical());
        RoutedReader { shards, snapshot, at: self.version, budget: Some(&self.budget), skipped: self.skipped, purpose }
    }

    fn routed_error(&self, error: Error) -> Error {
        if let Error::Storage(error) = error { self.read_error(error) } else { error }
    }

    /// Converts a storage read error, and starts a repair if it is corruption.
    fn read_error(&self, error: vivarium_storage::Error) -> Error {
        match error {
            vivarium_storage::Error::HistoryGone { version, watermark } => {
                Error::VersionGone { version, oldest: watermark }
            }
            vivarium_storage::Error::Corrupt { .. } if self.node.store_repair.repair_if_corrupt(&self.node.store) => {
                Error::Reopened
            }
            other => Error::Storage(other),
        }
    }

    /// Buffers a write.
    pub fn put(&mut self, space: Space, key: Key, value: Vec<u8>) {
        let value = if space == Space::Index { self.relink_value(&key, value) } else { value };
        self.write(space, key, Some(value));
    }

    /// Buffers a removal.
    pub fn delete(&mut self, space: Space, key: Key) {
        self.write(space, key, None);
    }

    fn write(&mut self, space: Space, key: Key, value: Option<Vec<u8>>) {
        assert!(self.recording, "a read-only transaction writes nothing");
        assert!(!self.reads_earlier, "nothing is written to the copy of earlier writes");
        assert!(!key.is_empty(), "every key has a first byte");
        match &mut self.undo {
            Some(undo) => {
                let earlier = self.writes.write(space, key.clone(), value);
                undo.push((space, key, earlier));
            }
            None => {
                self.writes.write(space, key, value);
            }
        }
    }

    /// Sets the savepoint for [`Transaction::roll_back`], replacing any earlier one.
    pub fn savepoint(&mut self) {
        self.undo = Some(Vec::new());
    }

    /// Undoes the writes since the savepoint. The savepoint and the read set are kept.
    pub fn roll_back(&mut self) {
        self.roll_back_to(Savepoint::default());
    }

    /// True when there is nothing to commit.
    pub fn is_read_only(&self) -> bool {
        self.writes.is_empty()
    }
}
