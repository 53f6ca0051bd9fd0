//! The part of a node that outlives reopening: the data folder, the options and the supervisor task.
//!
//! A node is open, reopening or stopped. Closing and reopening exclude each other.

use crate::clocks::Clocks;
use crate::conflict_check::WindowLimit;
use crate::disk_health::DiskHealth;
use crate::keyring::NodeKeys;
use crate::membership::Token;
use crate::options::NodeOptions;
use crate::progress::{Progress, RETRY_WHILE_REOPENING, Termination};
use crate::raft::Role;
use crate::running_node::{ClusterAccess, NodeStatus, RunningNode};
use crate::transport::Secret;
use crate::{Error, Result};
use std::future::pending;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use vivarium_storage::runtime::{self, Task};
use vivarium_storage::{DataFolder, Identity};

/// How long callers wait for a node whose old store is still being read. A caller may hold such a reader itself.
const READERS_WAIT_MAX: Duration = Duration::from_secs(1);

/// Owns the [`RunningNode`], and replaces it on reopening.
pub(crate) struct NodeLifecycle {
    folder: Arc<DataFolder>,
    pub options: NodeOptions,
    access: ClusterAccess,
    identity: Identity,
    state: watch::Sender<State>,
    /// Set once closing has been requested.
    closing: watch::Sender<bool>,
    /// Held while the node closes or reopens.
    transition: Mutex<()>,
    _disk_watch: Task,
}

#[derive(Clone)]
enum State {
    Open(Arc<RunningNode>),
    /// With the last known status.
    Reopening(Box<NodeStatus>),
    /// Reopening, but readers have held the old store for longer than [`READERS_WAIT_MAX`].
    Blocked(Box<NodeStatus>),
    Stopped(Box<NodeStatus>, String),
}

impl NodeLifecycle {
    /// Opens the node in a data folder.
    ///
    /// # Errors
    /// Storage errors.
    pub async fn open(
        folder: Arc<DataFolder>,
        identity: Identity,
        options: NodeOptions,
        access: ClusterAccess,
    ) -> Result<Arc<NodeLifecycle>> {
        // The caller cancels by dropping this future.
        let running = RunningNode::open_or_repair(&folder, identity, &options, &access, pending()).await?;
        let state = watch::Sender::new(State::Open(Arc::new(running)));
        let closing = watch::Sender::new(false);
        let (transition, _disk_watch) = (Mutex::new(()), super::disks::spawn_watch(&access, &options));
        Ok(Arc::new(NodeLifecycle { folder, options, access, identity, state, closing, transition, _disk_watch }))
    }

    /// What the node knows of disks.
    pub fn disks(&self) -> &DiskHealth {
        &self.access.disks
    }

    /// What the node knows of clocks.
    pub fn clocks(&self) -> &Clocks {
        &self.access.clocks
    }

    /// The limit of its conflict windows.
    pub fn window_limit(&self) -> &WindowLimit {
        &self.access.window_limit
    }

    /// Its master keys.
    pub fn keys(&self) -> &NodeKeys {
        &self.access.keys
    }

    /// The current running node.
    ///
    /// # Errors
    /// `Reopened` while it reopens, `Stopped` when that failed.
    pub fn running(&self) -> Result<Arc<RunningNode>> {
        match &*self.state.borrow() {
            State::Open(running) => Ok(running.clone()),
            State::Reopening(_) | State::Blocked(_) => Err(Error::Reopened),
            State::Stopped(_, reason) => Err(Error::Stopped(reason.clone())),
        }
    }

    /// As [`NodeLifecycle::running`], once the node is not reopening.
    ///
    /// # Errors
    /// `Stopped`.
    pub async fn wait_running(&self) -> Result<Arc<RunningNode>> {
        let mut states = self.state.subscribe();
        // `self` owns the sender, so waiting cannot fail.
        let _ = states.wait_for(|state| matches!(state, State::Open(_) | State::Stopped(..))).await;
        self.running()
    }

    /// As [`NodeLifecycle::wait_running`], for a caller that may hold a transaction, for which the reopening waits.
    ///
    /// # Errors
    /// `Unavailable` while readers block the reopening; `Stopped`.
    pub async fn wait_unless_blocked(&self) -> Result<Arc<RunningNode>> {
        let mut states = self.state.subscribe();
        // `self` owns the sender, so waiting cannot fail.
        let _ = states.wait_for(|state| !matches!(state, State::Reopening(_))).await;
        self.running().map_err(|error| match error {
            Error::Reopened => Error::Unavailable { retry_after: RETRY_WHILE_REOPENING },
            error => error,
        })
    }

    /// See [`super::Node::token`].
    ///
    /// # Errors
    /// As [`super::Node::token`].
    pub fn token(&self) -> Result<Option<Token>> {
        let Some(secret) = self.folder.secret()? else { return Ok(None) };
        Ok(Some(Token { cluster: self.identity.cluster, secret: Secret(secret) }))
    }

    /// The node's status; while it reopens, the last known one.
    pub fn status(&self) -> NodeStatus {
        match &*self.state.borrow() {
            State::Open(running) => running.status(),
            State::Reopening(status) | State::Blocked(status) | State::Stopped(status, _) => {
                NodeStatus { disk: self.disks().own(), ..(**status).clone() }
            }
        }
    }

    /// Resolves when the node has stopped by itself, with the reason.
    pub async fn stopped(&self) -> String {
        let mut states = self.state.subscribe();
        loop {
            let state = states.borrow_and_update().clone();
            match state {
                State::Stopped(_, reason) => return reason,
                State::Reopening(_) | State::Blocked(_) => {}
                State::Open(running) => {
                    // This wait is unbounded and must not keep the store open.
                    let progress = running.progress.clone();
                    drop(running);
                    if let Termination::Stopped(reason) = progress.ended().await {
                        return reason;
                    }
                }
            }
            // `self` owns the sender, so waiting cannot fail.
            let _ = states.changed().await;
        }
    }

    /// Closes the node if it is open: see [`super::Node::close`].
    ///
    /// # Errors
    /// As [`super::Node::close`].
    pub async fn close(&self) -> Result<()> {
        self.closing.send_replace(true);
        let _transition = self.transition.lock().await;
        self.running()?.close().await
    }

    /// Resolves once closing has been requested.
    async fn close_requested(&self) {
        let mut closing = self.closing.subscribe();
        // `self` owns the sender, so waiting cannot fail.
        let _ = closing.wait_for(|closing| *closing).await;
    }

    fn progress(&self) -> Option<Arc<Progress>> {
        self.running().ok().map(|running| running.progress.clone())
    }

    /// Closes and reopens the node. False if it was closed or has stopped.
    async fn reopen(&self) -> bool {
        let _transition = self.transition.lock().await;
        let Ok(running) = self.running() else { return false };
        // The tasks are gone if the node was closed concurrently.
        let Some(tasks) = running.take_tasks() else { return false };
        let status = running.status();
        self.state.send_replace(State::Reopening(Box::new(status.clone().without_role())));
        tracing::info!("reopening the node to install a checkpoint or replace its store");
        let opened = async {
            let [applier, driver] = tasks;
            for task in [driver, applier] {
                task.finish().await.map_err(Error::Stopped)?;
            }
            if let Some(reason) = running.progress.stop_reason() {
                return Err(Error::Stopped(reason));
            }
            self.release(running, status.clone().without_role()).await?;
            let close_requested = self.close_requested();
            RunningNode::open_or_repair(&self.folder, self.identity, &self.options, &self.access, close_requested).await
        };
        match opened.await {
            Ok(running) => {
                self.state.send_replace(State::Open(Arc::new(running)));
                true
            }
            Err(error) => {
                let reason = match error {
                    Error::Stopped(reason) => reason,
                    error => format!("it could not be reopened: {error}"),
                };
                tracing::error!(%reason, "stopping the node");
                let stopped = NodeStatus { stopped: Some(reason.clone()), ..status.without_role() };
                self.state.send_replace(State::Stopped(Box::new(stopped), reason));
                false
            }
        }
    }

    /// Waits until the old store has no readers. If that takes long, waiting callers fail and drop their transactions.
    async fn release(&self, running: Arc<RunningNode>, status: NodeStatus) -> Result<()> {
        let mut released = pin!(running.release_storage());
        if let Ok(released) = runtime::timeout(READERS_WAIT_MAX, &mut released).await {
            return released;
        }
        self.state.send_replace(State::Blocked(Box::new(status.clone())));
        released.await?;
        self.state.send_replace(State::Reopening(Box::new(status)));
        Ok(())
    }
}

impl NodeStatus {
    fn without_role(self) -> NodeStatus {
        NodeStatus { role: Role::Follower, leader: None, ..self }
    }
}

/// Reopens the node on demand. Holds only a weak reference, so it keeps neither the node nor its folder lock alive.
pub(super) async fn supervise(lifecycle: Weak<NodeLifecycle>) {
    while let Some(progress) = lifecycle.upgrade().and_then(|lifecycle| lifecycle.progress()) {
        if progress.ended().await != Termination::Reopening {
            return;
        }
        drop(progress);
        let Some(lifecycle) = lifecycle.upgrade() else { return };
        if !lifecycle.reopen().await {
            return;
        }
    }
}
