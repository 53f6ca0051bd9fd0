//! Receives a snapshot: tracks the leader's notice, runs the fetch and offers the result to Raft.
//!
//! At most one snapshot is in progress. One that Raft rejects is deleted.

use super::message::{DriverHandle, DriverMessage};
use crate::raft::{Group, GroupFailed, SnapshotRequired};
use crate::state_transfer::{FetchedSnapshot, SnapshotFetcher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use vivarium_storage::runtime::{self, Task};
use vivarium_storage::wal::GroupId;

/// Ticks that a fetched snapshot waits for a notice from a sufficiently recent term: several elections.
const WAIT_TICKS_MAX: u32 = 600;

/// The state of an incoming snapshot.
pub(super) struct SnapshotInstaller {
    id: GroupId,
    /// `None` on a standalone node.
    fetcher: Option<SnapshotFetcher>,
    driver_handle: DriverHandle,
    /// The latest snapshot notice; `newest` shares its sender with the fetch task.
    required: Option<SnapshotRequired>,
    newest: Arc<AtomicU64>,
    fetching: Option<Task>,
    /// The fetched snapshot, and the ticks that it has waited.
    completed: Option<(FetchedSnapshot, u32)>,
    /// Raft has accepted the snapshot, so its files must stay untouched.
    taken: bool,
}

impl SnapshotInstaller {
    /// An idle installer.
    pub fn new(id: GroupId, fetcher: Option<SnapshotFetcher>, driver_handle: DriverHandle) -> SnapshotInstaller {
        SnapshotInstaller {
            id,
            fetcher,
            driver_handle,
            required: None,
            newest: Arc::default(),
            fetching: None,
            completed: None,
            taken: false,
        }
    }

    /// Handles a leader's snapshot notice.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn on_required(&mut self, required: SnapshotRequired, group: &mut Group) -> Result<(), GroupFailed> {
        if self.required.is_none_or(|earlier| earlier.term <= required.term) {
            self.required = Some(required);
            self.newest.store(required.from, Ordering::Release);
        }
        if self.completed.is_some() {
            return self.offer_snapshot(group);
        }
        self.fetch(required);
        Ok(())
    }

    fn fetch(&mut self, required: SnapshotRequired) {
        let free = self.fetching.is_none() && !self.taken;
        let Some(fetcher) = self.fetcher.clone().filter(|_| free) else { return };
        let (id, driver_handle, newest) = (self.id, self.driver_handle.clone(), self.newest.clone());
        let fetching = async move {
            let fetched = fetcher.fetch(required, &newest).await;
            // Release the folder lock before notifying the driver, so that the next open finds it free.
            drop(fetcher);
            driver_handle.notify(DriverMessage::SnapshotFetched(id, required, fetched));
        };
        self.fetching = Some(runtime::spawn_dedicated("checkpoint", fetching));
    }

    /// Handles the result of a snapshot fetch.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn on_fetched(
        &mut self,
        required: SnapshotRequired,
        fetched: Result<FetchedSnapshot, String>,
        group: &mut Group,
    ) -> Result<(), GroupFailed> {
        self.fetching = None;
        match fetched {
            Ok(fetched) => {
                self.completed = Some((fetched, 0));
                self.offer_snapshot(group)
            }
            Err(reason) => {
                tracing::warn!(%reason, from = required.from, "a checkpoint could not be fetched");
                // The only replica of a shard gets no snapshot, and can catch up only from the log.
                group.acknowledge_committed(required);
                // The same leader will repeat its notice if necessary; a new leader's notice is already pending.
                if let Some(newest) = self.required.filter(|newest| newest.from != required.from) {
                    self.fetch(newest);
                }
                Ok(())
            }
        }
    }

    /// Advances the logical clock by one tick.
    pub fn tick(&mut self) {
        let Some((_, waited)) = self.completed.as_mut() else { return };
        *waited += 1;
        if *waited > WAIT_TICKS_MAX {
            self.discard();
        }
    }

    /// Cancels the fetch task and waits for it to exit.
    pub async fn end(self) {
        if let Some(fetching) = self.fetching {
            fetching.end().await;
        }
    }

    /// Offers the fetched snapshot to Raft on behalf of the leader that required it. That leader is guaranteed to have
    /// the snapshot's entries only if its term is at least the one in which they were known to be committed.
    fn offer_snapshot(&mut self, group: &mut Group) -> Result<(), GroupFailed> {
        let (Some((fetched, _)), Some(required)) = (&self.completed, self.required) else { return Ok(()) };
        if required.term < fetched.term.max(group.term()) {
            return Ok(());
        }
        if group.offer_snapshot(required, &fetched.meta)? {
            (self.completed, self.taken) = (None, true);
        } else {
            tracing::info!(index = fetched.meta.position.index, "discarding an obsolete checkpoint");
            self.discard();
        }
        Ok(())
    }

    fn discard(&mut self) {
        self.completed = None;
        if let Some(fetcher) = &self.fetcher
            && let Err(error) = fetcher.folder.discard()
        {
            // The removal is retried before the next fetch.
            tracing::warn!(%error, "could not remove an obsolete checkpoint");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::GroupOptions;
    use crate::raft::SnapshotMeta;
    use crate::raft_loop::driver_channel;
    use crate::state_transfer::SnapshotClient;
    use crate::transport::RequestError;
    use tempfile::TempDir;
    use vivarium_storage::engine::Position;
    use vivarium_storage::runtime::Runtime;
    use vivarium_storage::{DataFolder, Store, StoreOptions, Version, Wal, WalOptions};

    const GROUP: GroupId = GroupId(1);

    /// An empty node 2 of three.
    fn node(dir: &TempDir) -> (SnapshotInstaller, Group, Arc<DataFolder>) {
        let folder = Arc::new(DataFolder::open(&dir.path().join("data")).unwrap());
        let wal = WalOptions { segment_bytes: 1 << 16, ..WalOptions::default() };
        let wal = Wal::open(&folder.log(), wal, &Runtime::seeded(1)).unwrap();
        let options = StoreOptions { workers: 0, ..StoreOptions::default() };
        let store = Store::open(&folder.store(), options.clone()).unwrap();
        let group = GroupOptions {
            id: GROUP,
            node: 2,
            seed: 1,
            incarnation: 1,
            uncommitted_bytes_max: 1 << 20,
            initial_voters: vec![1, 2, 3],
            configuration: None,
        };
        let group = Group::open(wal.clone(), store, &wal.recovered(GROUP), group).unwrap();
        let client =
            SnapshotClient::new(|_, _, _| Box::pin(async { Err(RequestError::NotSent("cut off".to_owned())) }));
        let fetcher = SnapshotFetcher { client, folder: folder.clone(), options, node: 2 };
        (SnapshotInstaller::new(GROUP, Some(fetcher), driver_channel().0), group, folder)
    }

    /// A fetched snapshot, known to be committed in `term`.
    fn completed(folder: &DataFolder, group: &Group, term: u64) -> FetchedSnapshot {
        std::fs::create_dir(folder.incoming()).unwrap();
        let position = Position { index: 9, term: 1, version: Version(5) };
        FetchedSnapshot { meta: SnapshotMeta { position, configuration: group.initial_voters() }, term }
    }

    #[tokio::test]
    async fn a_fetched_snapshot_waits_a_bounded_time_for_a_recent_leader() {
        let dir = TempDir::new().unwrap();
        let (mut installer, mut group, folder) = node(&dir);
        let required = SnapshotRequired { from: 1, term: 1, at_least: 5 };
        installer.on_required(required, &mut group).unwrap();
        let fetched = completed(&folder, &group, 2);
        installer.on_fetched(required, Ok(fetched), &mut group).unwrap();
        for _ in 0..WAIT_TICKS_MAX {
            installer.tick();
        }
        assert!(folder.incoming().exists() && group.ready().unwrap().is_none());
        installer.tick();
        assert!(!folder.incoming().exists(), "no leader asked for it");
        let fetched = completed(&folder, &group, 2);
        installer.on_fetched(required, Ok(fetched), &mut group).unwrap();
        installer.on_required(SnapshotRequired { from: 3, term: 2, at_least: 5 }, &mut group).unwrap();
        assert!(group.ready().unwrap().unwrap().checkpoint, "its leader asks for it");
    }

    #[tokio::test]
    async fn an_accepted_snapshot_is_kept_and_a_rejected_one_is_deleted() {
        let dir = TempDir::new().unwrap();
        let (mut installer, mut group, folder) = node(&dir);
        let required = SnapshotRequired { from: 1, term: 1, at_least: 5 };
        installer.on_required(required, &mut group).unwrap();
        let mut outsider = completed(&folder, &group, 1);
        outsider.meta.configuration = vec![8, 1];
        installer.on_fetched(required, Ok(outsider), &mut group).unwrap();
        assert!(!folder.incoming().exists(), "this node is not in its configuration");
        let fetched = completed(&folder, &group, 1);
        installer.on_fetched(required, Ok(fetched), &mut group).unwrap();
        for _ in 0..=WAIT_TICKS_MAX {
            installer.tick();
        }
        installer.on_required(SnapshotRequired { term: 2, ..required }, &mut group).unwrap();
        assert!(folder.incoming().exists() && installer.fetching.is_none());
        installer.end().await;
    }
}
