//! The parts of two-phase commits that this node has prepared, stored in its write-ahead log beside the Raft entries.
//!
//! Invariant: a part is found only once it is durable, so a replay after a crash finds every part that was applied.

use super::prepared_writes::{PreparedTransaction, PreparedWrites};
use crate::encoding;
use crate::{Error, Result};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::wal::{PARTS, Record};
use vivarium_storage::{Version, Wal};

const FORMAT: u8 = 1;

/// The parts in one node's log.
pub(crate) struct PrepareLog {
    wal: Wal,
    index: Mutex<PrepareIndex>,
    /// The last record that is durable.
    durable: Arc<AtomicU64>,
    stored_bytes: AtomicU64,
    on_failure: Arc<dyn Fn(&vivarium_storage::Error) + Send + Sync>,
}

#[derive(Default)]
struct PrepareIndex {
    /// The last record that was purged.
    purged: u64,
    /// The records after it.
    records: VecDeque<PreparedTransaction>,
    /// By transaction and record. A node may get the shards of one transaction in several parts.
    shards: BTreeMap<(u128, u64), ShardSet>,
}

impl PrepareLog {
    /// Indexes the parts in `wal`.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn open(wal: Wal) -> Result<PrepareLog> {
        let recovered = wal.recovered(PARTS);
        let (purged, last) = (recovered.first.0, recovered.last.0);
        let index = Mutex::new(PrepareIndex { purged, ..PrepareIndex::default() });
        let (durable, stored_bytes) = (Arc::new(AtomicU64::new(last)), AtomicU64::new(0));
        let log = PrepareLog { wal, index, durable, stored_bytes, on_failure: Arc::new(|_| {}) };
        for number in purged + 1..=last {
            let part = log.read(number)?.expect("the log has the records that it has recovered");
            log.index().push(&part);
        }
        Ok(log)
    }

    /// Calls `on_failure` when a write fails, even if its caller no longer waits for it.
    pub fn reporting(self, on_failure: impl Fn(&vivarium_storage::Error) + Send + Sync + 'static) -> PrepareLog {
        PrepareLog { on_failure: Arc::new(on_failure), ..self }
    }

    /// Stores a part durably.
    ///
    /// # Errors
    /// The log has failed or is closed.
    pub async fn store(&self, part: &PreparedWrites) -> Result<()> {
        let payload = encoding::append(vec![FORMAT], part).into();
        self.stored_bytes.fetch_add(part.bytes() as u64, Ordering::Relaxed);
        let ((done, written), durable) = (oneshot::channel(), self.durable.clone());
        {
            // Under the lock, so that records are queued in the order of their numbers.
            let mut index = self.index();
            let number = index.push(part);
            let on_written = move |written: vivarium_storage::Result<()>| {
                durable.fetch_max(if written.is_ok() { number } else { 0 }, Ordering::AcqRel);
                // The receiver may be dropped.
                let _ = done.send(written);
            };
            self.append(Record::Entry { term: 0, index: number, payload }, on_written);
        }
        Ok(written.await.map_err(|_| Error::Stopped("the log is closed".to_owned()))??)
    }

    /// The bytes that were stored since the last call.
    pub fn take_bytes(&self) -> u64 {
        self.stored_bytes.swap(0, Ordering::Relaxed)
    }

    /// True if the log's write queue has room for a part.
    pub fn has_room(&self, part: &PreparedWrites) -> bool {
        self.wal.backlog().takes(part.bytes())
    }

    /// The shards for which it has a part of the transaction.
    pub fn shards(&self, prepared: PreparedTransaction) -> ShardSet {
        self.records(prepared).into_iter().fold(ShardSet::EMPTY, |all, (_, shards)| all | shards)
    }

    /// The stored part of a transaction, restricted to `shards`.
    ///
    /// # Errors
    /// Storage errors.
    pub fn find(&self, prepared: PreparedTransaction, shards: ShardSet) -> Result<PreparedWrites> {
        let mut found = PreparedWrites::empty(prepared);
        for (number, stored) in self.records(prepared) {
            if !((stored & shards) - found.shards).is_empty()
                && let Some(part) = self.read(number)?
            {
                found.merge(&part.only(shards));
            }
        }
        Ok(found)
    }

    /// Deletes the oldest parts that have expired by `version`. No replica may still need the log up to that version.
    pub fn purge(&self, version: Version) {
        let mut index = self.index();
        let before = index.purged;
        while let Some(oldest) = index.records.pop_front_if(|oldest| oldest.expires <= version) {
            index.purged += 1;
            let key = (oldest.id, index.purged);
            index.shards.remove(&key);
        }
        if index.purged > before {
            debug_assert_eq!(index.shards.len(), index.records.len(), "exactly the parts that are kept can be found");
            sometimes("parts are purged");
            self.append(Record::PurgePrefix { index: index.purged, term: 0 }, drop);
        }
    }

    /// The version by which all parts in the log's retired segments have expired.
    pub fn retired_expiry(&self) -> Version {
        let (last, index) = (self.wal.retired_index(PARTS).unwrap_or(0), self.index());
        let retired = index.records.iter().take(last.saturating_sub(index.purged) as usize);
        retired.map(|prepared| prepared.expires).max().unwrap_or_default()
    }

    fn append(&self, record: Record, done: impl FnOnce(vivarium_storage::Result<()>) + Send + 'static) {
        let on_failure = self.on_failure.clone();
        let done = move |written: vivarium_storage::Result<()>| done(written.inspect_err(&*on_failure));
        self.wal.append(PARTS, vec![record], Box::new(done));
    }

    fn records(&self, PreparedTransaction { id, .. }: PreparedTransaction) -> Vec<(u64, ShardSet)> {
        let durable = self.durable.load(Ordering::Acquire);
        self.index().shards.range((id, 0)..=(id, durable)).map(|((_, number), shards)| (*number, *shards)).collect()
    }

    /// `None` after a concurrent purge.
    fn read(&self, number: u64) -> Result<Option<PreparedWrites>> {
        let Some((.., payload)) = self.wal.entries(PARTS, number..number + 1, 0)?.pop() else { return Ok(None) };
        let part = payload.strip_prefix(&[FORMAT]).and_then(|bytes| postcard::from_bytes(bytes).ok());
        let detail = || format!("record {number} is malformed");
        let corrupt = || vivarium_storage::Error::Corrupt { what: "part", path: "log".into(), detail: detail() };
        Ok(Some(part.ok_or_else(corrupt)?))
    }

    fn index(&self) -> MutexGuard<'_, PrepareIndex> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PrepareIndex {
    /// Returns the number of the part's record.
    fn push(&mut self, part: &PreparedWrites) -> u64 {
        self.records.push_back(part.prepared);
        let number = self.purged + self.records.len() as u64;
        self.shards.insert((part.prepared.id, number), part.shards);
        number
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;
    use crate::state_machine::PreparedValue;
    use vivarium_storage::WalOptions;
    use vivarium_storage::runtime::Runtime;

    fn part(id: u128, shard: u8) -> PreparedWrites {
        let values = vec![PreparedValue { nth: shard.into(), shard, value: [shard][..].into() }];
        PreparedWrites {
            prepared: PreparedTransaction { id, expires: Version(10 * id as u64) },
            shards: ShardSet(1 << shard),
            values,
        }
    }

    #[tokio::test]
    async fn parts_add_up_survive_a_restart_and_stay_until_they_expire() {
        let dir = tempfile::TempDir::new().unwrap();
        let options = WalOptions { segment_bytes: 1 << 16, ..WalOptions::default() };
        let open = || Wal::open(&dir.path().join("log"), options.clone(), &Runtime::seeded(1)).unwrap();
        let log = PrepareLog::open(open()).unwrap();
        for part in [part(1, 0), part(2, 3), part(2, 5), part(2, 3)] {
            log.store(&part).await.unwrap();
        }
        log.purge(Version(19));
        log.wal.close();
        let log = PrepareLog::open(open()).unwrap();
        assert_eq!(log.shards(part(1, 0).prepared), ShardSet::EMPTY);
        let mut both = part(2, 3);
        both.merge(&part(2, 5));
        assert_eq!(log.find(both.prepared, ShardSet::ALL).unwrap(), both);
        assert_eq!(log.find(both.prepared, ShardSet(1 << 5 | 1)).unwrap(), part(2, 5));
        log.purge(Version(20));
        assert_eq!(log.shards(both.prepared), ShardSet::EMPTY);
    }
}
