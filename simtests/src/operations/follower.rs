//! A continuous backup: the product's follower on a simulated disk of its own, which crashes as the plan says,
//! or in an object store whose requests fail.
//!
//! What it has stored survives every crash. After healing it catches up, and is restored to the recovery points.

use super::backups::{Backups, compare, unusable};
use super::{Nodes, RETRY_DELAY, note};
use crate::check::Violation;
use crate::check::backups::RecoveryPoint;
use crate::node::NodeHandle;
use crate::rng::Rng;
use crate::simfs::{Disk, Drive, Image, Policy, interpose};
use madsim::task::{JoinHandle, spawn_local};
use madsim::time::sleep;
use std::cell::RefCell;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;
use vivarium_backup::archive::{self, Generation};
use vivarium_backup::recovery_point::{LATEST, Target, open_log};
use vivarium_backup::store::MemoryStore;
use vivarium_backup::{
    Error, ErrorKind, Fetch, FetchError, FollowOptions, Follower, Location, Notice, Plain, RestoredArchive, Task,
    restore_archive,
};
use vivarium_storage::runtime::{Runtime, sometimes};
use vivarium_storage::{DatabaseId, Version};

/// The operator of the continuous backup. Cheap to clone.
#[derive(Clone)]
pub(super) struct ContinuousBackup {
    nodes: Nodes,
    backups: Backups,
    seed: u64,
    state: Rc<RefCell<State>>,
}

/// How a follower uses an object store.
#[derive(Clone, Copy)]
pub(super) struct StorePlan {
    pub loss_percent: u64,
    /// 0 keeps all.
    pub generations: u64,
}

/// The pause before a follower's next step, or `None` once it has stopped cleanly.
type Stepped = Result<Option<Duration>, Error>;

#[derive(Default)]
struct State {
    /// Returns the folder once the follower has stopped.
    task: Option<JoinHandle<Option<Location>>>,
    only: Option<DatabaseId>,
    drive: Option<Drive>,
    /// How the machine crashes next, and for how long.
    crash: (Option<Policy>, Duration),
    /// The newest version that the follower has called stored.
    stored: Option<Version>,
    /// A follower in a store is to get a successor, as after an election.
    is_replaced: bool,
    is_told_to_stop: bool,
    points: Vec<RecoveryPoint>,
}

impl ContinuousBackup {
    pub fn new(nodes: Nodes, backups: Backups, seed: u64) -> ContinuousBackup {
        ContinuousBackup { nodes, backups, seed, state: Rc::default() }
    }

    /// Starts the follower, unless it runs.
    pub fn start(&self, snapshot_interval: Option<Duration>, only: Option<DatabaseId>, store: Option<StorePlan>) {
        let (mut state, backup) = (self.state.borrow_mut(), self.clone());
        if state.task.is_none() {
            state.only = only;
            state.task = Some(spawn_local(async move {
                let stopped = match store {
                    Some(plan) => backup.supervise_in_store(snapshot_interval, plan).await,
                    None => backup.supervise(snapshot_interval).await,
                };
                stopped.map_err(|violation| backup.nodes.shared.report(violation)).ok()
            }));
        }
    }

    /// Crashes its machine at the n-th change of its disk from now, or replaces a follower in a store.
    pub fn crash(&self, power: Option<Policy>, after_changes: u64, down: Duration) {
        let mut state = self.state.borrow_mut();
        state.is_replaced = true;
        if let Some(drive) = state.drive {
            state.crash = (power, down);
            drive.cut_after(after_changes);
        }
    }

    /// Reads what the cluster holds, for a restore after healing.
    pub async fn note_point(&self, back_micros: u64) {
        let point = self.read_point(back_micros).await;
        self.state.borrow_mut().points.push(point);
    }

    /// Stops the follower as a signal does, and restores its folder to each recovery point and to its end.
    pub async fn finish(&self) -> Result<(), Violation> {
        let Some(task) = self.state.borrow_mut().task.take() else { return Ok(()) };
        let last = self.read_point(0).await;
        self.state.borrow_mut().is_told_to_stop = true;
        let Ok(Some(dir)) = task.await else { return Ok(()) };
        let periods = periods(&dir)?;
        let end = periods.iter().map(|period| period.end().0).max().unwrap_or(0);
        if end < last.version {
            let detail = format!("the backup was stopped after {} was read, and ends at {end}", last.version);
            return Err(Violation::new("backup", "stale", detail));
        }
        let (points, only) = {
            let mut state = self.state.borrow_mut();
            (std::mem::take(&mut state.points), state.only)
        };
        for point in points.iter().chain([&last]) {
            self.restore(&dir, point, &periods, only).await?;
        }
        Ok(())
    }

    /// Restores to a point. Outside the periods of the logs, the restore must be refused or warn.
    async fn restore(
        &self,
        dir: &Location,
        point: &RecoveryPoint,
        periods: &[RangeInclusive<Version>],
        only: Option<DatabaseId>,
    ) -> Result<(), Violation> {
        let version = Version(point.version);
        let is_covered = periods.iter().any(|period| period.contains(&version));
        let is_time =
            !self.nodes.shared.clocks_jump() || vivarium_backup::clock_steps::check_time(dir, version).is_ok();
        let target = match periods.iter().map(|period| *period.end()).max() {
            Some(end) if end == version => None,
            // Beyond a log's last commit, a time is only as right as the clocks.
            _ if point.is_past && is_covered && is_time => Some(Target::Time(version)),
            _ => Some(Target::Commit(version)),
        };
        let folder = self.backups.new_folder()?;
        match restore_archive(&folder, dir, target, &Plain).await {
            Ok(RestoredArchive { warning: Some(message), .. })
            | Err(Error { kind: ErrorKind::Incomplete, message })
                if !is_covered =>
            {
                note(&message);
                sometimes("a restore reports that the backup lacks its point");
                return Ok(());
            }
            Ok(_) => compare(folder, point, only).await?,
            Err(error) => return Err(unusable(error)),
        }
        match target {
            Some(Target::Time(_)) => sometimes("a continuous backup is restored to a moment"),
            Some(Target::Commit(_)) => sometimes("a continuous backup is restored to a version"),
            None => sometimes("a continuous backup is restored to its end"),
        }
        Ok(())
    }

    async fn read_point(&self, back_micros: u64) -> RecoveryPoint {
        self.nodes.insist(async |handle: NodeHandle| handle.recovery_point(back_micros).await).await
    }

    /// Boots the machine until the follower has stopped cleanly. Returns its folder after a last power failure.
    async fn supervise(&self, snapshot_interval: Option<Duration>) -> Result<Location, Violation> {
        let (mut disk, mut rng) = (Disk::default(), Rng::stream(self.seed, "disk/follower"));
        loop {
            let dir = self.folder_of(&disk.image(Policy::KEEP, &mut rng))?;
            let drive = Drive::start("disk of the follower", &dir, disk);
            self.state.borrow_mut().drive = Some(drive);
            let options = self.options(&dir, snapshot_interval);
            let has_stopped = self.run(Follower::new(options, Plain, Runtime::seeded(rng.next())), &dir, drive).await?;
            let recording = drive.stop().expect("a started machine is recorded");
            if let Some(call) = recording.escaped.first() {
                return Err(Violation::new("harness", "escape", call.clone()));
            }
            if has_stopped {
                return Ok(Location::from(&self.folder_of(&recording.after.image(Policy::DROP, &mut rng))?));
            }
            let (power, down) = if recording.cut { self.state.borrow().crash } else { (None, RETRY_DELAY) };
            note(&format!("the follower goes down: {power:?}"));
            disk = match power {
                Some(policy) => Disk::from_image(&recording.after.image(policy, &mut rng)),
                None => recording.after,
            };
            sleep(down).await;
        }
    }

    fn folder_of(&self, image: &Image) -> Result<PathBuf, Violation> {
        let dir = self.backups.new_path()?;
        let put = interpose::unrecorded(|| image.put(&dir));
        put.map(|()| dir).map_err(|error| Violation::new("harness", "image", error.to_string()))
    }

    /// Runs followers on one store until one has stopped cleanly. Returns their folder, without failures.
    async fn supervise_in_store(&self, interval: Option<Duration>, plan: StorePlan) -> Result<Location, Violation> {
        let (store, mut rng) = (MemoryStore::default(), Rng::stream(self.seed, "store/follower"));
        let (dir, chance) = (store.folder(), Runtime::seeded(rng.next()));
        let failing = store.failing(move || chance.random() % 100 < plan.loss_percent).folder();
        let mut predecessor = None;
        loop {
            let is_healed = self.state.borrow().is_told_to_stop;
            let follower = Follower::new(self.options(dir.path(), interval), Plain, Runtime::seeded(rng.next()));
            let follower = follower.at(if is_healed { dir.clone() } else { failing.clone() });
            let mut follower = follower.keeping(NonZeroUsize::new(plan.generations as usize)).examining_all();
            match follower.resume() {
                Err(error) if error.is_of_store() => continue,
                resumed => resumed.map_err(unusable)?,
            }
            self.check_resumed(&mut follower, end_of(&dir)?)?;
            // A former leader may not know yet. Either of the two then finds the other's object.
            let has_rival = predecessor.is_some();
            if let Some(mut predecessor) = predecessor.take() {
                let _ = self.step(&mut predecessor).await?;
                self.record(&mut predecessor);
            }
            loop {
                let stepped = self.step(&mut follower).await?;
                if self.record(&mut follower) {
                    self.check_kept(end_of(&dir)?)?;
                }
                match stepped {
                    Ok(Some(pause)) => sleep(pause).await,
                    Ok(None) => return Ok(dir),
                    Err(error) if self.may_end_with(&error) || (has_rival && error.kind == ErrorKind::File) => {
                        note(&error.message);
                        sleep(RETRY_DELAY).await;
                        break;
                    }
                    Err(error) => return Err(Violation::new("backup", "gives-up", error.message)),
                }
                if self.state.borrow().is_told_to_stop != is_healed {
                    break;
                }
                if std::mem::take(&mut self.state.borrow_mut().is_replaced) && !is_healed {
                    predecessor = Some(follower);
                    break;
                }
            }
        }
    }

    fn options(&self, dir: &Path, snapshot_interval: Option<Duration>) -> FollowOptions {
        let nodes = (1..=self.nodes.machines).map(|number| format!("n{number}")).collect();
        FollowOptions { dir: dir.into(), nodes, snapshot_interval }
    }

    /// A follower gives up if nothing answers its first request, or if its store fails while it stops.
    fn may_end_with(&self, error: &Error) -> bool {
        error.is_of_store() || (error.kind == ErrorKind::Unreachable && self.state.borrow().stored.is_none())
    }

    /// What was called stored must be in the logs, which end at `end`.
    fn check_kept(&self, end: Option<Version>) -> Result<(), Violation> {
        let stored = self.state.borrow().stored;
        if end < stored {
            return Err(Violation::new(
                "backup",
                "lost",
                format!("{stored:?} was stored, and the backup ends at {end:?}"),
            ));
        }
        Ok(())
    }

    /// A follower must also continue any log that there is.
    fn check_resumed(&self, follower: &mut Follower<Plain>, end: Option<Version>) -> Result<(), Violation> {
        if end.is_some() != follower.last_frame().is_some() {
            let detail = format!("the backup ends at {end:?}, and is not resumed: {:?}", follower.take_notices());
            return Err(Violation::new("backup", "lost", detail));
        }
        self.check_kept(end)
    }

    /// Performs one request of a follower, and the tasks that are then due.
    async fn step(&self, follower: &mut Follower<Plain>) -> Result<Stepped, Violation> {
        let is_stopping = self.state.borrow().is_told_to_stop;
        let last = follower.final_request().ok().filter(|_| is_stopping);
        let is_last = last.is_some();
        let body = self.fetch(follower.node(), last.map_or_else(|| follower.next_fetch(), Fetch::Log)).await?;
        // The operator signals only a follower that makes progress.
        let stops = is_last && body.is_ok();
        let response = body.map(std::io::Cursor::new);
        if stops {
            return Ok(follower.receive_final(response).map(|has_more| has_more.then_some(Duration::ZERO)));
        }
        let pause = follower.receive(response);
        while pause.is_ok()
            && let Some(task) = follower.take_task()
        {
            match task {
                Task::Inspection(task) => task.run(),
                Task::Snapshot(task) => {
                    let body = self.fetch(task.node(), task.fetch()).await?;
                    task.run(body.map(std::io::Cursor::new), &Plain);
                }
            }
        }
        Ok(pause.map(Some))
    }

    /// One run of `backup --follow`. True if it has stopped cleanly; false if it is to be started again.
    async fn run(&self, mut follower: Follower<Plain>, dir: &Path, drive: Drive) -> Result<bool, Violation> {
        let _lock = archive::lock(dir).map_err(unusable)?;
        let end = end_of(&dir.into())?;
        follower.resume().map_err(unusable)?;
        self.check_resumed(&mut follower, end)?;
        loop {
            let pause = self.step(&mut follower).await?;
            // Nothing after the cut has reached the disk, or the server.
            if drive.is_cut() {
                return Ok(false);
            }
            self.record(&mut follower);
            match pause {
                Ok(Some(pause)) => sleep(pause).await,
                Ok(None) => return Ok(true),
                Err(error) if self.may_end_with(&error) => return Ok(false),
                Err(error) => return Err(Violation::new("backup", "gives-up", error.message)),
            }
        }
    }

    async fn fetch(&self, machine: usize, fetch: Fetch) -> Result<Result<Vec<u8>, FetchError>, Violation> {
        let only = self.state.borrow().only;
        let body = match self.nodes.shared.handle(machine) {
            Some(handle) => handle.fetch(fetch, only).await,
            None => Err(Error::new(ErrorKind::Unreachable, "The connection was refused.").into()),
        };
        match body {
            Err(FetchError::Diverged(reason)) => Err(Violation::new(
                "backup",
                "diverged",
                format!("n{} answers without a recovery: {reason}", machine + 1),
            )),
            body => Ok(body),
        }
    }

    /// Notes what the follower says. True if it has said anything, as it does when it deletes a generation.
    fn record(&self, follower: &mut Follower<Plain>) -> bool {
        let notices = follower.take_notices();
        for Notice::Progress(text) | Notice::Warning(text) in &notices {
            note(text);
        }
        let mut state = self.state.borrow_mut();
        state.stored = state.stored.max(follower.last_frame().map(|frame| frame.end.version));
        !notices.is_empty()
    }
}

/// The last commit of any log.
fn end_of(dir: &Location) -> Result<Option<Version>, Violation> {
    Ok(periods(dir)?.iter().map(|period| *period.end()).max())
}

/// For each generation, the versions from its snapshot to its last commit. No crash may damage a log.
fn periods(dir: &Location) -> Result<Vec<RangeInclusive<Version>>, Violation> {
    let period = |generation: &Generation| {
        let mut log = open_log(generation)?;
        log.skip_to(LATEST).map_err(|fault| Error::unusable(&generation.log(), &fault))?;
        Ok(log.start.version..=log.last_version())
    };
    Generation::list(dir).and_then(|generations| generations.iter().map(period).collect()).map_err(unusable)
}
