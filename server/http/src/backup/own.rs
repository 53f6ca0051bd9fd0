//! The continuous backup that a cluster takes by itself. The leader writes it; the others show its status.
//!
//! Invariant: only its own threads wait for the store. Its state is in the store, so any node can take over at any time.

use super::{S3Store, StoreKey, send};
use crate::HttpService;
use crate::config::BackupSettings;
use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use std::io::{self, Cursor, Read};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::runtime::Handle;
use vivarium_backup::{
    BackupRefusal, BackupStatus, Encryption, Error, ErrorKind, Fetch, FetchError, FollowOptions, Follower, Location,
    Notice, Result, Step, Task, recovery_point, store,
};
use vivarium_consensus::{LogHolder, Node, Role};
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, Instant};

/// How soon a node notices that it leads, or that it has caught up after its start.
const ROLE_INTERVAL: Duration = Duration::from_millis(250);
/// How often the other nodes read the store. That also shows whether they could take over.
const WATCH_INTERVAL: Duration = Duration::from_secs(15);
/// How often they also list it, which costs more.
const LISTING_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// How often they ask the leader for its status, and how long they wait for it.
const RELAY_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a failure doubles from the first to the second.
const RETRY_PAUSE_MIN: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);
/// A leader that has been replaced knows that by then.
const DEPOSITION_TIME: Duration = Duration::from_secs(2);

/// The backup of `[backup]` at one node.
pub struct OwnBackup {
    /// Its settings.
    pub settings: BackupSettings,
    /// Their target.
    pub target: PathBuf,
    /// Their key, which a reload may replace.
    pub key: StoreKey,
    /// The node.
    pub service: HttpService,
    /// Runs the node's calls.
    pub runtime: Handle,
    /// Closed when the node has stopped serving.
    pub stop: Receiver<()>,
}

/// Runs the tasks of followers, each on a thread.
struct Workers {
    source: Source,
    encryption: Arc<dyn Encryption + Send + Sync>,
    threads: Vec<JoinHandle<()>>,
}

/// Answers the requests of a follower from this node.
#[derive(Clone)]
struct Source {
    service: HttpService,
    runtime: Handle,
    target: PathBuf,
}

/// The pieces of a snapshot as blocking reads.
struct Pieces {
    stream: BoxStream<'static, io::Result<Bytes>>,
    piece: Bytes,
    runtime: Handle,
}

impl OwnBackup {
    /// Blocks until the node has stopped serving, and its last commits are stored or cannot be.
    pub fn run(self, encryption: Arc<dyn Encryption + Send + Sync>) {
        let source =
            Source { service: self.service.clone(), runtime: self.runtime.clone(), target: self.target.clone() };
        let mut workers = Workers { source, encryption, threads: Vec::new() };
        self.work(&mut workers);
        // A snapshot discards its upload. Its thread has reported any panic.
        workers.threads.into_iter().for_each(|thread| drop(thread.join()));
    }

    fn work(&self, workers: &mut Workers) {
        let mut retry_pause = RETRY_PAUSE_MIN;
        let mut listed = None;
        while self.service.state().database().is_none() {
            if self.is_stopped_within(ROLE_INTERVAL) {
                return;
            }
        }
        loop {
            let (began, was_leader) = (runtime::now(), self.leads());
            let worked = self
                .open()
                .and_then(|dir| if was_leader { self.lead(dir, workers) } else { self.watch(&dir, &mut listed) });
            let pause = match worked {
                Ok(()) if was_leader => Duration::ZERO,
                Ok(()) => WATCH_INTERVAL,
                Err(error) if was_leader && error.kind == ErrorKind::File && self.is_deposed() => {
                    tracing::info!("another node has taken the backup over");
                    Duration::ZERO
                }
                Err(error) => {
                    if began.elapsed() > RETRY_PAUSE_MAX {
                        retry_pause = RETRY_PAUSE_MIN;
                    }
                    tracing::warn!(%error, retry_s = retry_pause.as_secs(), "the backup has failed");
                    if was_leader {
                        self.publish_failure(error);
                    } else {
                        self.service.metrics().backups.own.set_access_failure(Some(error.message));
                    }
                    let doubled = (retry_pause * 2).min(RETRY_PAUSE_MAX);
                    std::mem::replace(&mut retry_pause, doubled)
                }
            };
            if !self.wait(runtime::now() + pause, was_leader) {
                return;
            }
        }
    }

    /// Reads the credentials again, so that a replaced file ends a failure.
    fn open(&self) -> Result<Location> {
        let dir = S3Store::for_node(&self.settings, &self.key)?.at(&self.target)?;
        store::claim(&dir, &self.node().status().cluster)?;
        Ok(dir)
    }

    /// Checks that this node could take over. If the leader tells no status, the store has to. `listed` is when this
    /// node last listed the store.
    fn watch(&self, dir: &Location, listed: &mut Option<Instant>) -> Result<()> {
        if !self.relay() {
            self.publish(BackupStatus::read(dir)?);
        } else if listed.is_none_or(|time| time.elapsed() >= LISTING_INTERVAL) {
            recovery_point::newest(dir)?;
            *listed = Some(runtime::now());
        }
        self.service.metrics().backups.own.set_access_failure(None);
        Ok(())
    }

    /// Shows the status of the leader. False if it tells none.
    fn relay(&self) -> bool {
        let answer = self.runtime.block_on(self.node().leaders_backup_status(runtime::now() + RELAY_INTERVAL));
        let Some(status) = answer.ok().and_then(|json| serde_json::from_slice(&json).ok()) else { return false };
        self.publish(status);
        true
    }

    /// Follows this node's log until another node leads, or this one stops.
    fn lead(&self, dir: Location, workers: &mut Workers) -> Result<()> {
        self.service.metrics().backups.own.set_access_failure(None);
        // The follower would find out only after it has read a whole snapshot.
        store::check_exclusion(&dir, &self.node().status().cluster)?;
        let options = FollowOptions {
            dir: self.target.clone(),
            nodes: vec!["this node".to_owned()],
            snapshot_interval: Some(Duration::from_millis(self.settings.snapshot_every_ms.get())),
        };
        let encryption = workers.encryption.clone();
        let follower = Follower::new(options, &*encryption as &dyn Encryption, self.node().runtime().clone());
        let mut follower = follower.at(dir).keeping(Some(self.settings.generations));
        let resumed = follower.resume();
        self.report(&mut follower);
        resumed?;
        let followed = self.follow(&mut follower, workers);
        // The hold would keep this node's old log, with any erased values, for an hour. Without a log in the store,
        // the next attempt has another holder.
        if !self.leads() || follower.last_frame().is_none() {
            self.node().release_log(LogHolder { database: None, id: follower.holder() });
        }
        followed
    }

    fn follow(&self, follower: &mut Follower<&dyn Encryption>, workers: &mut Workers) -> Result<()> {
        let source = workers.source.clone();
        while self.leads() {
            let pause = follower.receive(source.fetch(follower.next_fetch()));
            self.report(follower);
            let pause = pause?;
            self.publish(follower.status());
            std::iter::from_fn(|| follower.take_task()).for_each(|task| workers.start(task));
            if self.is_stopped_within(pause) {
                while follower.receive_final(source.fetch(Fetch::Log(follower.final_request()?)))? {}
                self.report(follower);
                break;
            }
        }
        Ok(())
    }

    fn report(&self, follower: &mut Follower<&dyn Encryption>) {
        for notice in follower.take_notices() {
            match notice {
                Notice::Progress(detail) => tracing::info!(detail, "the backup goes on"),
                Notice::Warning(detail) => tracing::warn!(detail, "a problem of the backup has begun or ended"),
            }
        }
    }

    /// Shows a status at this node, and at those that ask it.
    fn publish(&self, mut status: BackupStatus) {
        let now = Version(self.node().runtime().now_micros());
        status.restorable_until = status.restorable_until.map(|until| until.min(now));
        self.node().set_backup_status(serde_json::to_vec(&status).expect("a status has a JSON form"));
        self.service.metrics().backups.stored(status);
    }

    /// Shows why the leader has no follower, beside what the store still has.
    fn publish_failure(&self, error: Error) {
        let own = &self.service.metrics().backups.own;
        own.set_access_failure(None);
        let mut status = own.status();
        match error.kind {
            // The store has another cluster, or another history of this one.
            ErrorKind::Refused => status = BackupStatus::default(),
            ErrorKind::StoreUnavailable => {}
            _ => {
                if let Ok(stored) = self.open().and_then(|dir| BackupStatus::read(&dir)) {
                    status.failures.remove(&Step::Check);
                    status.failures.extend(stored.failures);
                    status = BackupStatus { failures: status.failures, ..stored };
                }
            }
        }
        status.failures.insert(Step::Log, error.message);
        self.publish(status);
    }

    /// Waits until `end`, or until the node's role has changed. False if it has stopped.
    fn wait(&self, end: Instant, was_leader: bool) -> bool {
        let mut relayed = runtime::now();
        loop {
            if self.is_stopped_within(ROLE_INTERVAL) {
                return false;
            }
            if !was_leader && relayed.elapsed() >= RELAY_INTERVAL {
                self.relay();
                relayed = runtime::now();
            }
            if runtime::now() >= end || self.leads() != was_leader {
                return true;
            }
        }
    }

    /// A leader that was paused meets the files of its successor before it hears of the election.
    fn is_deposed(&self) -> bool {
        self.wait(runtime::now() + DEPOSITION_TIME, true) && !self.leads()
    }

    fn is_stopped_within(&self, time: Duration) -> bool {
        self.stop.recv_timeout(time) != Err(RecvTimeoutError::Timeout)
    }

    fn leads(&self) -> bool {
        self.node().status().role == Role::Leader
    }

    fn node(&self) -> &Node {
        self.service.state().node()
    }
}

impl Workers {
    fn start(&mut self, task: Task) {
        self.threads.retain(|thread| !thread.is_finished());
        let source = self.source.clone();
        let encryption = self.encryption.clone();
        self.threads.push(runtime::thread("backup task", move || match task {
            Task::Inspection(inspection) => inspection.run(),
            Task::Snapshot(snapshot) => {
                let response = source.fetch(snapshot.fetch());
                snapshot.run(response, &*encryption);
            }
        }));
    }
}

impl Source {
    fn fetch(&self, fetch: Fetch) -> std::result::Result<Box<dyn Read>, FetchError> {
        let answer = match fetch {
            Fetch::Log(request) => {
                let answer = self.runtime.block_on(request.answer(self.service.state().node(), None));
                answer.map(|(frame, _)| Box::new(Cursor::new(frame.encode())) as Box<dyn Read>)
            }
            Fetch::Snapshot { holder } => self.snapshot(LogHolder { database: None, id: holder }),
        };
        answer.map_err(|refusal| match refusal {
            BackupRefusal::OtherSource => {
                let message = format!("{} has a backup of one database. Choose another prefix.", self.target.display());
                Error::new(ErrorKind::Usage, message).into()
            }
            refusal => refusal.into(),
        })
    }

    fn snapshot(&self, holder: LogHolder) -> std::result::Result<Box<dyn Read>, BackupRefusal> {
        let node = self.service.state().node();
        node.hold_log(holder)?;
        let service = self.service.clone();
        let may_continue = move || {
            let node = service.state().node();
            if service.is_stopping() || node.status().role != Role::Leader {
                return Err("this node is stopping, or leads no more".to_owned());
            }
            node.hold_log(holder).map_err(|error| error.to_string())
        };
        let stream = self.runtime.block_on(send(node, None, may_continue))?.boxed();
        Ok(Box::new(Pieces { stream, piece: Bytes::new(), runtime: self.runtime.clone() }))
    }
}

impl Read for Pieces {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty() {
            let Some(piece) = self.runtime.block_on(self.stream.next()) else { return Ok(0) };
            self.piece = piece?;
        }
        let bytes = into.len().min(self.piece.len());
        self.piece.copy_to_slice(&mut into[..bytes]);
        Ok(bytes)
    }
}
