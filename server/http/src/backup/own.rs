//! The continuous backup that a cluster takes by itself. The leader writes it; the others watch how far it reaches.
//!
//! Invariant: only its own thread waits for the store. Its state is in the store, so any node can take over at any time.

use super::{S3Store, send};
use crate::HttpService;
use crate::config::BackupSettings;
use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use std::io::{self, Cursor, Read};
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;
use tokio::runtime::Handle;
use vivarium_backup::{
    BackupRefusal, Encryption, ErrorKind, Fetch, FetchError, FollowOptions, Follower, Location, Notice, Result,
    recovery_point, store,
};
use vivarium_consensus::{LogHolder, Node, Role};
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, Instant};

/// How soon a node notices that it leads, or that it has caught up after its start.
const ROLE_INTERVAL: Duration = Duration::from_millis(250);
/// How often the other nodes read the store. That also shows whether they could take over.
const WATCH_INTERVAL: Duration = Duration::from_secs(15);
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
    /// The node.
    pub service: HttpService,
    /// Runs the node's calls.
    pub runtime: Handle,
    /// Closed when the node has stopped serving.
    pub stop: Receiver<()>,
}

/// The pieces of a snapshot as blocking reads.
struct Pieces {
    stream: BoxStream<'static, io::Result<Bytes>>,
    piece: Bytes,
    runtime: Handle,
}

impl OwnBackup {
    /// Blocks until the node has stopped serving, and its last commits are stored or cannot be.
    pub fn run(self, encryption: &dyn Encryption) {
        let metrics = self.service.metrics();
        let mut retry_pause = RETRY_PAUSE_MIN;
        while self.service.state().database().is_none() {
            if self.is_stopped_within(ROLE_INTERVAL) {
                return;
            }
        }
        loop {
            let (began, was_leader) = (runtime::now(), self.leads());
            let worked =
                self.open().and_then(|dir| if was_leader { self.lead(dir, encryption) } else { self.watch(&dir) });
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
                    metrics.backups.own.set_problem(Some(&error.message));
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
        let dir = S3Store::new(&self.settings)?.at(&self.target)?;
        store::claim(&dir, &self.node().status().cluster)?;
        Ok(dir)
    }

    fn watch(&self, dir: &Location) -> Result<()> {
        let (newest, metrics) = (recovery_point::newest(dir)?, self.service.metrics());
        metrics.backups.own.set_problem(None);
        self.publish(newest);
        Ok(())
    }

    /// Follows this node's log until another node leads, or this one stops.
    fn lead(&self, dir: Location, encryption: &dyn Encryption) -> Result<()> {
        // The follower would find out only after it has read a whole snapshot.
        store::check_exclusion(&dir, &self.node().status().cluster)?;
        let options = FollowOptions {
            dir: self.target.clone(),
            nodes: vec!["this node".to_owned()],
            snapshot_interval: Some(Duration::from_millis(self.settings.snapshot_every_ms.get())),
        };
        let follower = Follower::new(options, encryption, self.node().runtime().clone());
        let mut follower = follower.at(dir).keeping(Some(self.settings.generations));
        let resumed = follower.resume();
        self.report(&mut follower);
        resumed?;
        let followed = self.follow(&mut follower);
        // The hold would keep this node's old log, with any erased values, for an hour. Without a log in the store,
        // the next attempt has another holder.
        if !self.leads() || follower.last_frame().is_none() {
            self.node().release_log(LogHolder { database: None, id: follower.holder() });
        }
        followed
    }

    fn follow(&self, follower: &mut Follower<&dyn Encryption>) -> Result<()> {
        while self.leads() {
            let pause = follower.receive(self.fetch(follower.next_fetch()));
            self.report(follower);
            let pause = pause?;
            self.service.metrics().backups.own.set_problem(follower.problem());
            if self.is_stopped_within(pause) {
                while follower.receive_final(self.fetch(Fetch::Log(follower.final_request()?)))? {}
                self.report(follower);
                break;
            }
        }
        Ok(())
    }

    fn fetch(&self, fetch: Fetch) -> std::result::Result<Box<dyn Read>, FetchError> {
        let answer = match fetch {
            Fetch::Log(request) => {
                let answer = self.runtime.block_on(request.answer(self.node(), None));
                answer.map(|(frame, _)| Box::new(Cursor::new(frame.encode())) as Box<dyn Read>)
            }
            Fetch::Snapshot { holder } => self.snapshot(LogHolder { database: None, id: holder }),
        };
        answer.map_err(|refusal| match refusal {
            BackupRefusal::Gap(_) => FetchError::Gap(refusal.to_string()),
            BackupRefusal::OtherSource => {
                let message = format!("{} has a backup of one database. Choose another prefix.", self.target.display());
                vivarium_backup::Error::new(ErrorKind::Usage, message).into()
            }
            refusal => FetchError::Postponed(refusal.to_string()),
        })
    }

    fn snapshot(&self, holder: LogHolder) -> std::result::Result<Box<dyn Read>, BackupRefusal> {
        self.node().hold_log(holder)?;
        let service = self.service.clone();
        let may_continue = move || {
            let node = service.state().node();
            if service.is_stopping() || node.status().role != Role::Leader {
                return Err("this node is stopping, or leads no more".to_owned());
            }
            node.hold_log(holder).map_err(|error| error.to_string())
        };
        let stream = self.runtime.block_on(send(self.node(), None, may_continue))?.boxed();
        Ok(Box::new(Pieces { stream, piece: Bytes::new(), runtime: self.runtime.clone() }))
    }

    fn report(&self, follower: &mut Follower<&dyn Encryption>) {
        for notice in follower.take_notices() {
            match notice {
                Notice::Progress(detail) => tracing::info!(detail, "the backup goes on"),
                Notice::Warning(detail) => tracing::warn!(detail, "a problem of the backup has begun or ended"),
            }
        }
        if let Some(last) = follower.last_frame() {
            self.publish(Some(last.through));
        }
    }

    fn publish(&self, newest: Option<Version>) {
        let now = Version(self.node().runtime().now_micros());
        self.service.metrics().backups.stored(newest.map(|newest| newest.min(now)));
    }

    /// Waits until `end`, or until the node's role has changed. False if it has stopped.
    fn wait(&self, end: Instant, was_leader: bool) -> bool {
        loop {
            if self.is_stopped_within(ROLE_INTERVAL) {
                return false;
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
