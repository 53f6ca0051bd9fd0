//! The public handle of a node: opening and closing, transactions and cluster administration.

mod announcer;
mod backup_log;
mod clocks;
mod compaction;
mod disks;
mod encryption;
mod export;
mod feeds;
mod lifecycle;
mod memory;
mod regions;
mod rpc_server;
mod shards;
#[cfg(test)]
#[cfg(not(madsim))]
mod tests;

pub use backup_log::{LogGap, LogPage};
pub use compaction::{NodeCompaction, Remnant};
pub use encryption::MemberKeys;
pub use export::ClusterExport;
pub use memory::NodeMemory;
pub use regions::RoundTrips;
pub use shards::Moves;

use crate::address_book::AddressBook;
use crate::clocks::Clocks;
use crate::conflict_check::ReadSet;
use crate::membership::{self, LostMajority, Member, Token};
use crate::options::{ClusterOptions, NodeOptions, VOTERS_MAX};
use crate::progress::with_deadline;
use crate::raft::Role;
use crate::raft_loop::{DriverMessage, QueueDepths};
use crate::rpc::snapshot_client;
use crate::running_node::{ClusterAccess, NodeStatus, RunningNode};
use crate::state_machine::{CommitOutcome, FeatureLevel, IdempotencyKey, idempotency};
use crate::transaction::{Consistency, Transaction};
use crate::transport::{Transport, TransportOptions};
use crate::watch::WatchProbe;
use crate::{Error, Result, recovery};
use arc_swap::ArcSwapOption;
use lifecycle::NodeLifecycle;
use rpc_server::RpcServer;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::meter::{ClaimSource, TransactionClaim};
use vivarium_storage::runtime::{self, BoxFuture, Instant, Runtime, Task};
use vivarium_storage::{DataFolder, Identity, Store, Version};

/// The longest replay: a log of five segments is applied in seconds, on a slow disk in minutes.
const OPEN_TIME_MAX: Duration = Duration::from_secs(30 * 60);
/// The pause before retrying a call that was interrupted by reopening.
const REOPEN_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// With fewer live followers, a cluster needs its leader's share of the clients' work.
const SPARING_FOLLOWERS_MIN: usize = 4;

/// One node of a cluster. Cheap to clone; the last clone does not close it, [`Node::close`] does.
#[derive(Clone)]
pub struct Node {
    handle: Arc<Handle>,
}

vivarium_storage::thread_safe!(Node: handle);

struct Handle {
    lifecycle: Arc<NodeLifecycle>,
    tasks: Arc<BackgroundTasks>,
    claim_source: ArcSwapOption<ClaimSource>,
}

/// The supervisor, the announcer, the comparison of clocks and the rebalancer. They end when the node closes, or with its last clone.
type BackgroundTasks = Mutex<Vec<Task>>;

fn lock(tasks: &BackgroundTasks) -> MutexGuard<'_, Vec<Task>> {
    tasks.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Node {
    /// Opens the data folder, replays the log into the store, and starts the driver and the applier. A new folder
    /// becomes a single-node cluster; with cluster options, the folder must already be initialized or joined. Returns
    /// once every acknowledged commit is applied.
    ///
    /// # Errors
    /// Storage errors: locked, foreign or corrupt folder, and I/O errors; `Refused` for an empty folder where a node of
    /// a cluster is expected.
    pub fn open(options: NodeOptions) -> BoxFuture<'static, Result<Node>> {
        Box::pin(async move {
            if options.cluster.is_some() {
                recovery::expect_node(&options.dir)?;
            }
            let folder = Arc::new(DataFolder::open(&options.dir)?);
            let identity = recovery::identify(&folder, &options.runtime)?;
            let Some(cluster) = options.cluster.clone() else {
                return Node::open_with(folder, identity, options, ClusterAccess::none()).await;
            };
            let token = membership::prepare(&folder, &identity, &options.runtime)?;
            // Resume a replacement that a crash interrupted.
            let identity = membership::replace(&folder, identity, &cluster, &token, &options.runtime).await?;
            match Node::open_member(&folder, identity, &options, &cluster, &token).await {
                Err(Error::Storage(vivarium_storage::Error::Corrupt { .. }))
                    if membership::begin_replacement(&folder, &identity, &options)? =>
                {
                    let identity = membership::replace(&folder, identity, &cluster, &token, &options.runtime).await?;
                    Node::open_member(&folder, identity, &options, &cluster, &token).await
                }
                opened => opened,
            }
        })
    }

    /// Opens a clustered node.
    async fn open_member(
        folder: &Arc<DataFolder>,
        identity: Identity,
        options: &NodeOptions,
        cluster: &ClusterOptions,
        token: &Token,
    ) -> Result<Node> {
        let server = Arc::new(RpcServer::new(identity.node, cluster.checkpoint_bytes_per_second_max));
        let listen = TransportOptions {
            cluster: identity.cluster,
            node: identity.node,
            epoch: identity.epoch,
            secret: token.secret.clone(),
            listen: cluster.listen.clone(),
            tls: cluster.tls.clone(),
            link_delays: cluster.link_delays.clone(),
            runtime: options.runtime.clone(),
        };
        let transport = Transport::start(listen, server.clone()).await?;
        let address = cluster.advertise.clone().unwrap_or_else(|| transport.address().to_owned());
        let access = ClusterAccess {
            initial_voters: Vec::new(),
            sink: Arc::new(transport.clone()),
            address_book: Arc::new(AddressBook::new(
                transport.clone(),
                Arc::downgrade(folder),
                identity.node,
                cluster.voters_max,
            )),
            client: Some(snapshot_client(transport.clone())),
            window_limit: Arc::default(),
            disks: Arc::default(),
            clocks: Arc::new(Clocks::unchecked()),
            keys: Arc::default(),
        };
        let opened = Node::open_and_attach(folder.clone(), identity, options.clone(), access, |lifecycle, tasks| {
            server.attach(lifecycle);
            let announcer = announcer::run(lifecycle.clone(), Arc::downgrade(tasks), address, cluster.others.clone());
            lock(tasks).push(runtime::spawn("announce", announcer));
            lock(tasks).push(runtime::spawn("clocks", clocks::watch(lifecycle.clone(), options.runtime.clone())));
        });
        match opened.await {
            Ok(node) => Ok(node),
            Err(error) => {
                transport.close().await;
                Err(error)
            }
        }
    }

    async fn open_with(
        folder: Arc<DataFolder>,
        identity: Identity,
        options: NodeOptions,
        access: ClusterAccess,
    ) -> Result<Node> {
        Node::open_and_attach(folder, identity, options, access, |_, _| {}).await
    }

    /// Opens a node. `reachable` attaches it to the network before it waits to catch up.
    async fn open_and_attach(
        folder: Arc<DataFolder>,
        identity: Identity,
        options: NodeOptions,
        access: ClusterAccess,
        reachable: impl FnOnce(&Weak<NodeLifecycle>, &Arc<BackgroundTasks>),
    ) -> Result<Node> {
        let lifecycle = NodeLifecycle::open(folder, identity, options, access).await?;
        let tasks = Arc::default();
        reachable(&Arc::downgrade(&lifecycle), &tasks);
        lock(&tasks).push(runtime::spawn("supervisor", lifecycle::supervise(Arc::downgrade(&lifecycle))));
        let node = Node { handle: Arc::new(Handle { lifecycle, tasks, claim_source: ArcSwapOption::empty() }) };
        node.caught_up(runtime::now() + OPEN_TIME_MAX).await?;
        Ok(node)
    }

    /// Waits until the store has everything that was acknowledged before the node opened.
    async fn caught_up(&self, deadline: Instant) -> Result<()> {
        loop {
            match self.handle.lifecycle.wait_running().await?.catch_up(deadline).await {
                // A snapshot arrived: yield to the supervisor, which reopens the node.
                Err(Error::Reopened) if runtime::now() < deadline => runtime::sleep(REOPEN_POLL_INTERVAL).await,
                caught_up => return caught_up,
            }
        }
    }

    /// The current running node.
    pub(crate) fn running(&self) -> Result<Arc<RunningNode>> {
        self.handle.lifecycle.running()
    }

    /// As [`Node::running`], once the node is not reopening.
    ///
    /// # Errors
    /// `Unavailable` while readers block the reopening; `DeadlineExceeded`, `Stopped`.
    async fn wait_running(&self, deadline: Instant) -> Result<Arc<RunningNode>> {
        if let Ok(running) = self.running() {
            return Ok(running);
        }
        let left = deadline.saturating_duration_since(runtime::now());
        let running = self.handle.lifecycle.wait_unless_blocked();
        runtime::timeout(left, running).await.unwrap_or(Err(Error::DeadlineExceeded))
    }

    /// True while the leader's log no longer reaches back to this node, which must fetch a checkpoint.
    pub fn needs_checkpoint(&self) -> bool {
        self.running().is_ok_and(|running| running.progress.checkpoint_needed_since().is_some())
    }

    /// True while the node reopens. It waits for its open transactions, which can no longer read or commit.
    pub fn is_reopening(&self) -> bool {
        matches!(self.running(), Err(Error::Reopened))
    }

    /// Begins a transaction at the newest version (strong: no older than any commit acknowledged before). Waits while
    /// the node reopens.
    ///
    /// # Errors
    /// `Unavailable`, `DeadlineExceeded`, `VersionGone`, `Stopped`.
    pub async fn begin(&self, consistency: Consistency, deadline: Instant) -> Result<Transaction> {
        // Every request begins a stale transaction, which needs no waiting and no allocation.
        if let Some(transaction) = self.begin_at_once(consistency) {
            return Ok(transaction);
        }
        self.begin_waiting(consistency, deadline).await
    }

    fn begin_at_once(&self, consistency: Consistency) -> Option<Transaction> {
        if consistency != Consistency::Stale {
            return None;
        }
        Some(self.with_claim(Transaction::begin_stale(self.running().ok()?).ok()?))
    }

    fn with_claim(&self, mut transaction: Transaction) -> Transaction {
        *transaction.claim() = TransactionClaim::new(self.handle.claim_source.load_full());
        transaction
    }

    fn begin_waiting(&self, consistency: Consistency, deadline: Instant) -> BoxFuture<'_, Result<Transaction>> {
        Box::pin(async move {
            loop {
                match Transaction::begin(self.wait_running(deadline).await?, consistency, deadline).await {
                    Err(Error::Reopened) => self.pause_for_reopen(deadline).await?,
                    begun => return begun.map(|transaction| self.with_claim(transaction)),
                }
            }
        })
    }

    /// Makes `version` readable: no future commit gets it or a lower one, and the local store has all commits up to
    /// it. If it is later than the newest commit, the leader commits an empty transaction.
    ///
    /// # Errors
    /// `VersionGone` if it is ahead of the leader's clock; those of [`Node::begin`].
    pub fn close_version(&self, version: Version, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            loop {
                let reached = self.wait_running(deadline).await?.leader.reach_version(version, deadline).await;
                match reached {
                    Err(Error::Reopened) => self.pause_for_reopen(deadline).await?,
                    reached => return reached,
                }
            }
        })
    }

    /// Resolves once a commit after `since` has written a key in `reads` and is readable on this node. Holds no
    /// snapshot.
    ///
    /// It also resolves when that cannot be ruled out: when very many keys were written between `since` and this call,
    /// and when the node reopens, stops or closes. A node that is cut off sees no commits; a strong read detects that.
    pub fn changed(&self, reads: ReadSet, since: Version) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.handle.lifecycle.wait_running().await.is_ok()
                && let Ok(watch) = self.watch(reads, since)
            {
                watch.await;
            }
        })
    }

    /// As [`Node::changed`], but the future does not hold the node, and so keeps no folder open.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`.
    pub fn watch(&self, reads: ReadSet, since: Version) -> Result<BoxFuture<'static, ()>> {
        Ok(Box::pin(self.running()?.watches.clone().watch(reads, since).fired()))
    }

    /// As [`Node::watch`], with a probe that tells how far the watch has seen no write.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`.
    pub fn probed_watch(&self, reads: ReadSet, since: Version) -> Result<(WatchProbe, BoxFuture<'static, ()>)> {
        let watch = self.running()?.watches.clone().watch(reads, since);
        Ok((watch.probe(), Box::pin(watch.fired())))
    }

    /// The version at which a transaction with [`Consistency::Within`] would begin now; `None` if it would have to wait
    /// or would fail.
    pub fn version_within(&self, age: Duration) -> Option<Version> {
        let running = self.running().ok()?;
        let is_fresh = running.progress.is_fresh(age) && running.progress.check().is_ok();
        is_fresh.then(|| running.store.snapshot().version())
    }

    /// `None` if this node leads. Otherwise a future that resolves when it may have begun to, and when it reopens or
    /// stops. The future does not hold the node.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`.
    pub fn election(&self) -> Result<Option<BoxFuture<'static, ()>>> {
        let running = self.running()?;
        if running.role() == Role::Leader {
            return Ok(None);
        }
        let elected = running.progress.next_election()?;
        // An election may have ended in between.
        if running.role() == Role::Leader {
            return Ok(None);
        }
        // Nothing is ever sent.
        Ok(Some(Box::pin(async move { elected.await.unwrap_or(()) })))
    }

    /// The number of watches that are waiting.
    pub fn watches(&self) -> usize {
        self.running().map_or(0, |running| running.watches.count())
    }

    /// Yields to the supervisor, which is about to reopen the node.
    async fn pause_for_reopen(&self, deadline: Instant) -> Result<()> {
        if runtime::now() + REOPEN_POLL_INTERVAL >= deadline {
            return Err(Error::DeadlineExceeded);
        }
        runtime::sleep(REOPEN_POLL_INTERVAL).await;
        Ok(())
    }

    /// All nodes of the cluster, as this one knows them, in ascending order.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`.
    pub fn members(&self) -> Result<Vec<Member>> {
        Ok(membership::members(&*self.running()?))
    }

    /// Why no leader can be elected, if this node reaches too few voters.
    pub fn lost_majority(&self) -> Option<LostMajority> {
        LostMajority::of(&*self.running().ok()?)
    }

    /// The members that are not known to run the feature level `required`, in ascending order. While there are any, data
    /// of that level must not be written: see `docs/internals/wire.md`.
    ///
    /// Free on a single node. In a cluster it costs one round trip, half a second at most, and needs no leader.
    ///
    /// # Errors
    /// `Reopened` while the node reopens; `DeadlineExceeded` if its store stays behind a join; `Stopped`, `Storage`.
    pub fn members_below(&self, required: FeatureLevel) -> BoxFuture<'_, Result<Vec<u64>>> {
        Box::pin(async move { membership::members_below(&self.running()?, required).await })
    }

    /// Makes the store require [`FeatureLevel::FLOOR`], after which no older release can open it or join. Nothing else
    /// checks for that level, so call this before writing any data.
    ///
    /// # Errors
    /// `Refused`, with the members that are below it; transaction errors.
    pub fn require_floor(&self, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { membership::require_floor(&self.running()?, deadline).await })
    }

    /// The cluster's join token; `None` for a standalone node.
    ///
    /// # Errors
    /// Data folder errors.
    pub fn token(&self) -> Result<Option<Token>> {
        self.handle.lifecycle.token()
    }

    /// True if clients should prefer other nodes: this one leads so many that ordering their commits is work enough.
    pub fn should_be_spared(&self) -> bool {
        let has_enough_followers = |running: Arc<RunningNode>| {
            let raft_status = running.raft_status.load();
            raft_status.followers.iter().filter(|follower| follower.active).count() >= SPARING_FOLLOWERS_MIN
        };
        self.handle.lifecycle.options.cluster.is_some() && self.running().is_ok_and(has_enough_followers)
    }

    /// How many members vote: by the leader's settings, or by this node's until it has heard those.
    pub fn voters_max(&self) -> usize {
        self.running().map_or(VOTERS_MAX, |running| running.voters_max())
    }

    /// Whether peer connections use TLS.
    pub fn has_peer_tls(&self) -> bool {
        self.handle.lifecycle.options.cluster.as_ref().is_some_and(|cluster| cluster.tls.is_some())
    }

    /// Uses other certificates for new connections between nodes. Open connections go on.
    ///
    /// # Errors
    /// Why the old ones stay in use, as a message fragment.
    pub fn replace_peer_tls(&self, files: &crate::PeerTls) -> std::result::Result<(), String> {
        let running = self.running().map_err(|error| error.to_string())?;
        let parts = self.handle.lifecycle.options.cluster.as_ref().zip(running.address_book.transport());
        let (cluster, transport) = parts.ok_or("this node has no cluster address")?;
        transport.replace_tls(files, cluster.advertise.as_ref().unwrap_or(&cluster.listen))
    }

    /// Removes a member permanently, and returns once it has left the Raft configuration. Its id is never reused. A
    /// reachable member first hands over its shards.
    ///
    /// # Errors
    /// `Refused` if there is no such node, or the rest would lack a quorum or a shard, or the removal is
    /// cancelled; `Unavailable`; `DeadlineExceeded`, after which the removal may still complete.
    pub fn remove_member(&self, id: u64, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { membership::remove(&self.running()?, id, deadline).await })
    }

    /// Transfers leadership to the voter `to`, or by default to the most up-to-date one, and waits for the transfer.
    ///
    /// # Errors
    /// `Refused` if the target is not a voter or does not take over in time; `Unavailable`.
    pub fn transfer_leadership(&self, to: Option<u64>, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move { self.running()?.leader.transfer_leadership(to, deadline).await })
    }

    /// The outcome of the mutation with this key, if it committed and has not expired.
    ///
    /// # Errors
    /// As [`Node::begin`] with strong consistency.
    pub fn outcome<'f>(
        &'f self,
        key: &'f IdempotencyKey,
        deadline: Instant,
    ) -> BoxFuture<'f, Result<Option<CommitOutcome>>> {
        Box::pin(async move {
            loop {
                let running = self.wait_running(deadline).await?;
                match running.leader.linearizable_barrier(deadline).await {
                    Err(Error::Reopened) => {}
                    reached => {
                        reached?;
                        let record = idempotency::find(&running.store.snapshot(), key)?;
                        return Ok(record.map(|record| record.outcome));
                    }
                }
                // Holding the running node would block reopening.
                drop(running);
                self.pause_for_reopen(deadline).await?;
            }
        })
    }

    /// As [`Node::outcome`], but from the local store only: `None` is not conclusive.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`, `Storage`.
    pub fn local_outcome(&self, key: &IdempotencyKey) -> Result<Option<CommitOutcome>> {
        let record = idempotency::find(&self.running()?.store.snapshot(), key)?;
        Ok(record.map(|record| record.outcome))
    }

    /// The current queue depths.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`, `DeadlineExceeded`.
    pub fn queues(&self, deadline: Instant) -> BoxFuture<'_, Result<QueueDepths>> {
        Box::pin(async move {
            let running = self.running()?;
            let (client, counted) = oneshot::channel();
            running.notify(DriverMessage::QueueDepths(client));
            with_deadline(deadline, counted)
                .await
                .ok_or(Error::DeadlineExceeded)?
                .map_err(|_| running.progress.stop_error())
        })
    }

    /// The node's status; while it reopens, the last known one.
    pub fn status(&self) -> NodeStatus {
        self.handle.lifecycle.status()
    }

    /// Resolves when the node has stopped by itself, after a storage failure, with the reason.
    pub fn stopped(&self) -> BoxFuture<'_, String> {
        Box::pin(async move { self.handle.lifecycle.stopped().await })
    }

    /// The store, which may lack shards, for status, verification and export. Drop it soon: no snapshot can be installed while it is held.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped` when that failed.
    pub fn store(&self) -> Result<Store> {
        Ok(self.running()?.store.clone())
    }

    /// The clock and the source of randomness.
    pub fn runtime(&self) -> &Runtime {
        &self.handle.lifecycle.options.runtime
    }

    /// Refuses new work, finishes what is in flight, makes everything durable and closes. Closing again does nothing.
    /// The folder stays locked until the last clone is dropped.
    ///
    /// # Errors
    /// Errors of the final fsyncs; `Stopped` if the node had already failed.
    pub fn close(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let closed = self.handle.lifecycle.close().await;
            // In the middle of a round, each holds the folder's lock.
            let next = || lock(&self.handle.tasks).pop();
            while let Some(task) = next() {
                task.end().await;
            }
            closed
        })
    }
}
