//! The product's follower, run as a server runs it: after a failure a new one resumes. Its periodic snapshots are slow.

use super::{clock, now};
use crate::check::recovery_points::{Claim, SECOND};
use crate::operations::{Nodes, note};
use crate::plan::{Drill, DrillFault, ObjectKind};
use std::io::Cursor;
use std::num::NonZeroUsize;
use std::time::Duration;
use vivarium_backup::{
    BackupStatus, Error, ErrorKind, Fetch, FetchError, FollowOptions, Follower, Location, Notice, Plain, SnapshotTask,
    Task,
};
use vivarium_storage::runtime::sometimes;

/// The pause before a follower that has failed is replaced.
const RETRY_PAUSE_MICROS: u64 = 4 * SECOND;

type Response = Result<Cursor<Vec<u8>>, FetchError>;

/// The writer of a continuous backup.
pub(super) struct Writer {
    plan: Drill,
    dir: Location,
    nodes: Nodes,
    /// When the last follower was started.
    resumed_at: u64,
    follower: Option<Follower<Plain>>,
    upload: Option<Upload>,
    /// The last status of a follower.
    status: BackupStatus,
    /// What ended the last follower, until another has stored an answer.
    failure: Option<String>,
    due_at: u64,
    has_met_purge: bool,
    has_inspected: bool,
}

/// A periodic snapshot that a node has sent, and that is on its way to the store.
struct Upload {
    task: SnapshotTask,
    response: Response,
    began_at: u64,
}

impl Writer {
    /// A writer that has read nothing yet.
    pub fn new(plan: &Drill, dir: &Location, nodes: &Nodes) -> Writer {
        Writer {
            plan: plan.clone(),
            dir: dir.clone(),
            nodes: nodes.clone(),
            resumed_at: 0,
            follower: None,
            upload: None,
            status: BackupStatus::default(),
            failure: None,
            due_at: 0,
            has_met_purge: false,
            has_inspected: false,
        }
    }

    /// When its pause ends.
    pub fn due_at(&self) -> u64 {
        self.due_at
    }

    /// Whether a node has answered that its log no longer reaches back to the backup.
    pub fn has_met_purge(&self) -> bool {
        self.has_met_purge
    }

    /// Whether its last step has inspected the folder. Its status tells of what that has pruned only after the next step.
    pub fn has_inspected(&self) -> bool {
        self.has_inspected
    }

    /// What its status says.
    pub fn claim(&self) -> Claim {
        let mut claim = claim_of(&self.status);
        // The follower of a local folder does not read what its predecessors have written.
        if self.plan.in_folder && claim.period.is_none() {
            let from = self.resumed_at.max(self.plan.kept_micros().map_or(0, |kept| now() - kept));
            claim.period = self.status.restorable_until.map(|until| from..=until.0);
        }
        Claim { problem: self.failure.clone().or(claim.problem), ..claim }
    }

    /// Makes one request for the log, and runs the tasks that are due.
    pub async fn step(&mut self) {
        self.has_inspected = false;
        let pause_micros = match self.follow().await {
            Ok(pause) => u64::try_from(pause.as_micros()).expect("a pause is short"),
            Err(error) => {
                note(&error.message);
                self.failure = Some(error.message);
                self.upload = None;
                RETRY_PAUSE_MICROS
            }
        };
        self.due_at = now() + pause_micros;
    }

    /// Ends a snapshot that is on its way, as the death of the node that sends it does.
    pub fn interrupt_upload(&mut self) {
        self.upload = None;
    }

    async fn follow(&mut self) -> Result<Duration, Error> {
        let mut follower = self.follower.take().map_or_else(|| self.resume(), Ok)?;
        self.end_upload();
        let response = self.fetch(follower.node(), follower.next_fetch()).await;
        self.has_met_purge |= matches!(response, Err(FetchError::Gap(_)));
        let is_answered = response.is_ok();
        let pause = follower.receive(response);
        for Notice::Progress(text) | Notice::Warning(text) in follower.take_notices() {
            note(&text);
        }
        self.status = follower.status();
        let pause = pause?;
        if is_answered {
            self.failure = None;
        }
        while let Some(task) = follower.take_task() {
            match task {
                Task::Inspection(task) => {
                    task.run();
                    self.has_inspected = true;
                }
                Task::Snapshot(task) => {
                    let response = self.fetch(task.node(), task.fetch()).await;
                    self.upload = Some(Upload { task, response, began_at: now() });
                }
            }
        }
        self.follower = Some(follower);
        Ok(pause)
    }

    fn resume(&mut self) -> Result<Follower<Plain>, Error> {
        self.resumed_at = now();
        let options = FollowOptions {
            dir: self.dir.path().into(),
            nodes: (1..=self.nodes.machines).map(|number| format!("member {number}")).collect(),
            snapshot_interval: (self.plan.snapshot_every_s > 0)
                .then(|| Duration::from_secs(self.plan.snapshot_every_s)),
        };
        if self.plan.in_folder {
            drop(vivarium_backup::archive::lock(self.dir.path())?);
        }
        let follower = Follower::new(options, Plain, clock(self.nodes.rng.borrow_mut().next()));
        let mut follower = follower.at(self.dir.clone()).keeping(NonZeroUsize::new(self.plan.generations as usize));
        // The loss of a finished generation's frame is otherwise noticed within an hour, which no drill lasts.
        let loses_frames =
            |fault: &DrillFault| matches!(fault, DrillFault::Delete(ObjectKind::Frame | ObjectKind::Bundle));
        if self.plan.faults.iter().any(loses_frames) {
            follower = follower.examining_all();
        }
        follower.resume()?;
        Ok(follower)
    }

    fn end_upload(&mut self) {
        let time_micros = self.plan.upload_s * SECOND;
        let Some(upload) = self.upload.take_if(|upload| now() >= upload.began_at + time_micros) else { return };
        if self.status.restorable_until.is_some_and(|until| until.0 > upload.began_at + SECOND) {
            sometimes("a drill stores commits during a slow upload");
        }
        upload.task.run(upload.response, &Plain);
    }

    async fn fetch(&self, node: usize, fetch: Fetch) -> Response {
        let refused = || Error::new(ErrorKind::Unreachable, "The connection was refused.");
        self.nodes.shared.handle(node).ok_or_else(refused)?.fetch(fetch, None).await.map(Cursor::new)
    }
}

/// What a status says.
pub(super) fn claim_of(status: &BackupStatus) -> Claim {
    Claim {
        snapshot: status.newest_snapshot.map(|time| time.0),
        period: status.restorable_from.zip(status.restorable_until).map(|(from, until)| from.0..=until.0),
        problem: status.failures.values().next().cloned(),
    }
}
