//! One simulated machine: its disk across reboots, its node process, its faults and its clock.
//!
//! On a power failure the recording ends and the image is drawn before the process dies, so destructors cannot change it.

use crate::check::raft::{self, Log, RaftMonitor};
use crate::check::resources::{self, Held, ResourceCount};
use crate::check::{Violation, muted_checkers};
use crate::nemesis::NodeFault;
use crate::node::{self, NodeHandle, SharedStatus, Start, StartOptions};
use crate::plan::Knobs;
use crate::releases;
use crate::rng::Rng;
use crate::simfs::image::Policy;
use crate::simfs::interpose;
use crate::simfs::model::{Disk, Ino};
use crate::simfs::rot::{Damage, Wipe};
use crate::simfs::{Drive, Recording};
use crate::timeline;
use crate::trace;
use crate::verdict::RunStats;
use madsim::runtime::Handle;
use madsim::task::NodeId;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::NodeStatus;

/// Where nodes listen for each other.
const PORT: u16 = 7000;
/// A node refuses a wiped folder without asking any peer, so well within this time.
const REFUSAL_TIME_MAX: Duration = Duration::from_secs(1);

/// The configuration of a machine.
#[derive(Clone, Debug)]
pub struct MachineConfig {
    /// Its number, from 1.
    pub number: u64,
    /// Its address; none when it is alone.
    pub ip: Option<IpAddr>,
    /// Where its disks are.
    pub base: PathBuf,
    /// The seed of the run.
    pub seed: u64,
    /// Sizes.
    pub knobs: Knobs,
    /// Compares the node's Raft events with its disk.
    pub monitor: Option<RaftMonitor>,
}

/// A machine.
pub struct Machine {
    config: MachineConfig,
    simulator: Handle,
    node: NodeId,
    disk: Disk,
    drive: Option<Drive>,
    /// How often it was started before.
    generation: u64,
    skew_micros: i64,
    /// Microseconds that its wall clock gains in a second, and since when.
    drift: (i64, Duration),
    is_paused: bool,
    /// Its store may have been damaged in this boot or an earlier one.
    is_rotten: bool,
    /// A corrupt table in its store, whether it has been read yet or not.
    rotten_table: Option<RottenTable>,
    images: Rng,
    status: SharedStatus,
    /// One recording for each finished boot.
    pub recordings: Vec<Recording>,
    /// Its statistics.
    pub stats: RunStats,
}

/// The folder of a node's store.
const STORE: &str = "store";

/// A damaged table. Tables are immutable, so its contents identify it.
struct RottenTable {
    bytes: Vec<u8>,
    /// The file, while the machine is on.
    ino: Option<Ino>,
}

/// The outcome of a start.
pub enum StartOutcome {
    /// Nothing yet.
    Pending,
    /// The node serves.
    Open(NodeHandle),
    /// The power failed during the start.
    Cut,
    /// A fault made it fail.
    Failed,
}

/// A start in progress.
pub struct PendingStart {
    drive: Drive,
    opened: oneshot::Receiver<Result<NodeHandle, String>>,
}

impl Machine {
    /// A new machine with an empty disk.
    pub fn new(simulator: &Handle, config: MachineConfig) -> Machine {
        let mut builder = simulator.create_node().name(format!("node-{}", config.number));
        if let Some(ip) = config.ip {
            builder = builder.ip(ip);
        }
        let node = builder.build().id();
        Machine {
            images: Rng::stream(config.seed, &format!("disk/n{}", config.number)),
            config,
            simulator: simulator.clone(),
            node,
            disk: Disk::default(),
            drive: None,
            generation: 0,
            skew_micros: 0,
            drift: (0, Duration::ZERO),
            is_paused: false,
            is_rotten: false,
            rotten_table: None,
            status: SharedStatus::default(),
            recordings: Vec::new(),
            stats: RunStats::default(),
        }
    }

    /// Its name in trace events.
    pub fn name(&self) -> String {
        format!("n{}", self.config.number)
    }

    /// Its number, from 1.
    pub fn number(&self) -> u64 {
        self.config.number
    }

    /// How often it was started before.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// Its folder in this boot.
    pub fn dir(&self) -> PathBuf {
        self.config.base.join(format!("g{}", self.generation))
    }

    /// The recorded disk of this boot.
    pub fn drive(&self) -> Option<Drive> {
        self.drive
    }

    /// A file at the top of its disk, whether it is on or off; empty if there is none.
    pub fn root_file(&self, name: &str) -> Vec<u8> {
        self.drive.map_or_else(|| self.disk.root_file(name), |drive| drive.root_file(name))
    }

    /// Its number in the simulation, where links between machines are cut.
    pub fn id(&self) -> NodeId {
        self.node
    }

    /// The status of its node, while that runs.
    pub fn status(&self) -> Option<NodeStatus> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Its address for other nodes.
    pub fn address(&self) -> String {
        self.config.ip.map_or_else(String::new, |ip| format!("{ip}:{PORT}"))
    }

    /// Replaces the disk while the machine is down.
    pub fn put(&mut self, disk: Disk) {
        assert!(self.drive.is_none(), "disks are changed while the machine is down");
        self.disk = disk;
        self.rotten_table = None;
    }

    /// How far its wall clock is off now.
    pub fn skew_micros(&self) -> i64 {
        let (ppm, since) = self.drift;
        let seconds = Duration::from_micros(trace::micros()).saturating_sub(since).as_secs_f64();
        self.skew_micros + (seconds * ppm as f64) as i64
    }

    /// Makes its wall clock gain `ppm` microseconds per second from now on.
    pub fn drift(&mut self, ppm: i64) {
        self.skew_micros = self.skew_micros();
        self.drift = (ppm, Duration::from_micros(trace::micros()));
        self.stats.clocks += 1;
    }

    /// True if its wall clock runs at the wrong rate.
    pub fn is_drifting(&self) -> bool {
        self.drift.0 != 0
    }

    /// Pauses the process.
    pub fn pause(&mut self) {
        if self.drive.is_some() && !self.is_paused {
            trace::event(&self.name(), "stands still", &[]);
            self.is_paused = true;
            self.stats.pauses += 1;
            self.simulator.pause(self.node);
            timeline::pause(self.config.number);
        }
    }

    /// True while its process is paused.
    pub fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Resumes its process.
    pub fn resume(&mut self) {
        if std::mem::take(&mut self.is_paused) {
            trace::event(&self.name(), "goes on", &[]);
            self.simulator.resume(self.node);
            timeline::resume(self.config.number);
        }
    }

    /// Boots on the disk that the last boot left. `early` is armed before the first file call.
    ///
    /// # Errors
    /// When the disk cannot be made.
    pub fn start(&mut self, start: Start, early: Option<NodeFault>) -> Result<PendingStart, Violation> {
        let (drive, start_options) = self.boot(start, early)?;
        let (ready, opened) = oneshot::channel();
        self.spawn(node::run_node(start_options, ready));
        Ok(PendingStart { drive, opened })
    }

    /// Boots to run a forced recovery instead of a node, with copies of the disks `others` beside its own.
    ///
    /// # Errors
    /// When the disk cannot be made.
    pub fn recover(&mut self, others: &[Disk]) -> Result<oneshot::Receiver<Result<(), String>>, Violation> {
        let (_, start_options) = self.boot(Start::Member { address: self.address() }, None)?;
        let mut dirs = Vec::new();
        for (nth, disk) in others.iter().enumerate() {
            let dir = self.config.base.join(format!("survivor-{}-{nth}", self.generation));
            let image = disk.image(Policy::KEEP, &mut self.images);
            let put = interpose::unrecorded(|| image.put(&dir));
            put.map_err(|error| Violation::new("harness", "image", error.to_string()))?;
            dirs.push(dir);
        }
        let (result, answer) = oneshot::channel();
        self.spawn(node::recover(start_options, dirs, result));
        Ok(answer)
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.simulator.restart(self.node);
        // A handle kept across a restart would spawn into the killed process.
        let node = self.simulator.get_node(self.node).expect("the machine was made at the beginning");
        node.spawn(task);
    }

    fn boot(&mut self, start: Start, early: Option<NodeFault>) -> Result<(Drive, StartOptions), Violation> {
        let dir = self.dir();
        let image = self.disk.image(Policy::KEEP, &mut self.images);
        let put = interpose::unrecorded(|| {
            std::fs::create_dir_all(&self.config.base)?;
            image.put(&dir)
        });
        put.map_err(|error| Violation::new("harness", "image", error.to_string()))?;
        let subject = if self.config.ip.is_some() { format!("disk {}", self.config.number) } else { "disk".to_owned() };
        let drive = Drive::start(&subject, &dir, self.disk.clone());
        self.drive = Some(drive);
        releases::boot(self.node);
        if let Some(table) = &mut self.rotten_table {
            table.ino = self.disk.holding(STORE, &table.bytes);
            drive.expect_errors();
        }
        if let Some(monitor) = &self.config.monitor {
            monitor.on_start(self.node, drive, &self.disk);
        }
        if self.config.ip.is_some() {
            // Peers must receive nothing after the cut, since none of it would be on the disk.
            let (simulator, node) = (self.simulator.clone(), self.node);
            drive.when_cut(move || simulator.kill(node));
        }
        if let Some(fault) = early {
            self.arm(fault);
        }
        trace::event(&self.name(), &format!("starts, generation {}", self.generation), &[]);
        let chance = match self.config.ip {
            Some(_) => format!("node/n{}/g{}", self.config.number, self.generation),
            None => format!("node/g{}", self.generation),
        };
        let start_options = StartOptions {
            number: self.config.number,
            dir,
            knobs: self.config.knobs,
            seed: Rng::stream(self.config.seed, &chance).next(),
            skew_micros: self.skew_micros(),
            start,
            drive: Some(drive),
            is_rotten: self.is_rotten,
            status: Arc::clone(&self.status),
        };
        Ok((drive, start_options))
    }

    /// Its disk, while it is down.
    pub fn disk(&self) -> &Disk {
        &self.disk
    }

    /// The log on its disk, while it is down.
    pub fn log_on_disk(&self) -> Log {
        raft::log_of(&self.disk)
    }

    /// Stops Raft monitoring from the next boot on: the node belongs to an earlier epoch.
    pub fn detach_monitor(&mut self) {
        self.config.monitor = None;
    }

    /// Resumes Raft monitoring from the next boot on.
    pub fn attach_monitor(&mut self, monitor: RaftMonitor) {
        self.config.monitor = Some(monitor);
    }

    /// Crashes: by a power failure under a policy, or by a kill that keeps the page cache.
    pub fn crash(&mut self, power: Option<Policy>) {
        // Resume first: the simulator would drop a paused process's state while it is still using it.
        self.resume();
        let Some(drive) = self.drive.take() else { return };
        if let Some(monitor) = &self.config.monitor {
            monitor.on_stop(self.node);
        }
        let recording = drive.stop().expect("a started machine is recorded");
        self.stats.faults += recording.fired;
        let what = match power {
            Some(policy) => {
                self.stats.power_cuts += 1;
                self.disk = Disk::from_image(&recording.after.image(policy, &mut self.images));
                format!("power failure, {policy:?}")
            }
            None => {
                self.stats.kills += 1;
                self.disk = recording.after.clone();
                "killed".to_owned()
            }
        };
        if self.rotten_table.as_ref().is_some_and(|table| self.disk.holding(STORE, &table.bytes).is_none()) {
            self.rotten_table = None;
        }
        trace::event(&self.name(), &what, &[]);
        timeline::machine(self.config.number, timeline::State::Down, &what);
        self.simulator.kill(self.node);
        *self.status.lock().unwrap_or_else(PoisonError::into_inner) = None;
        let _ = std::fs::remove_dir_all(self.dir());
        self.stats.changes += recording.ops.len() as u64;
        self.recordings.push(recording);
        self.generation += 1;
    }

    /// Damages its disk while it is down, if the target of the damage exists.
    pub fn rot(&mut self, damage: Damage) {
        assert!(self.drive.is_none(), "a disk rots while the machine is down");
        let mut image = self.disk.image(Policy::KEEP, &mut self.images);
        let Some(what) = image.damage(damage, &mut self.images) else { return };
        trace::event(&self.name(), &format!("{what} {}", damage.word()), &[]);
        self.disk = Disk::from_image(&image);
        self.is_rotten = true;
        if damage.loses_log() {
            self.note_lost_log();
        } else {
            self.stats.rots += 1;
            let bytes = self.disk.at(&what).and_then(|ino| self.disk.bytes(ino));
            self.rotten_table = bytes.filter(|_| damage.is_latent()).map(|bytes| RottenTable { bytes, ino: None });
        }
    }

    /// Records that the node's log is gone. The Raft checker still counts what the node acknowledged before.
    pub fn note_lost_log(&mut self) {
        self.stats.logs_lost += 1;
        if let Some(monitor) = &self.config.monitor {
            monitor.log_is_lost(self.node);
        }
    }

    /// Replaces the disk with an older copy while the machine is down.
    pub fn restore(&mut self, copy: &Disk) {
        let image = copy.image(Policy::KEEP, &mut self.images);
        self.put(Disk::from_image(&image));
        self.is_rotten = true;
        self.note_lost_log();
    }

    /// Starts the node on a wiped copy of its disk, then puts the real disk back. Returns the error of that start, or `None` if
    /// the node accepted the folder.
    ///
    /// # Errors
    /// When the disk cannot be created.
    pub async fn start_wiped(&mut self, wipe: Wipe) -> Result<Option<String>, Violation> {
        let mut image = self.disk.image(Policy::KEEP, &mut self.images);
        image.wipe(wipe);
        let disk = std::mem::replace(&mut self.disk, Disk::from_image(&image));
        let saved = (disk, self.config.monitor.take(), self.rotten_table.take());
        let pending = self.start(Start::Member { address: self.address() }, None)?;
        let opened = madsim::time::timeout(REFUSAL_TIME_MAX, pending.opened).await;
        self.crash(None);
        // Crash images are drawn from the real disk only.
        self.recordings.pop();
        (self.disk, self.config.monitor, self.rotten_table) = saved;
        Ok(opened.ok().and_then(Result::ok).and_then(Result::err))
    }

    /// True when its store has a corrupt table, whether that has been read yet or not.
    pub fn has_rotten_tables(&self) -> bool {
        self.rotten_table.as_ref().is_some_and(|table| match (self.drive, table.ino) {
            (Some(drive), Some(ino)) => drive.path(ino).split('/').next() == Some(STORE),
            (Some(_), None) => false,
            (None, _) => true,
        })
    }

    /// True if its running node has peers, from which an unreadable store can be replaced.
    pub fn knows_others(&self) -> bool {
        self.drive.is_some_and(|drive| drive.root_file("peers").starts_with(b"node "))
    }

    /// Deletes its store while it is down, as an operator would: its node rebuilds it from its log or from peers.
    pub fn delete_store(&mut self) {
        assert!(self.drive.is_none(), "a store is deleted while the machine is down");
        trace::event(&self.name(), "store is deleted", &[]);
        let mut image = self.disk.image(Policy::KEEP, &mut self.images);
        image.root.remove("store");
        self.put(Disk::from_image(&image));
    }

    /// Draws a crash policy from the machine's own random stream.
    pub fn draw_policy(&mut self) -> Policy {
        *self.images.pick(&Policy::ALL)
    }

    /// Arms a fault.
    pub fn arm(&mut self, fault: NodeFault) {
        trace::event("nemesis", &format!("{fault:?}"), &[]);
        timeline::fault(&fault, Some(0), 0);
        let Some(drive) = self.drive else { return };
        match fault {
            NodeFault::PowerCut { after_changes, .. } | NodeFault::Kill { after_changes } => {
                drive.cut_after(after_changes)
            }
            NodeFault::Io { fault, .. } => drive.arm(fault),
            NodeFault::FullDisk { bytes_more } => drive.limit_space(bytes_more),
            NodeFault::Clock { skew_micros } => self.skew_micros = skew_micros,
            NodeFault::FileLimit { files_more } => drive.limit_files(files_more),
            NodeFault::Close => {}
        }
    }

    /// Sets its wall clock, now if a node serves and for later boots.
    pub fn skew(&mut self, skew_micros: i64, handle: Option<&NodeHandle>) {
        self.skew_micros = skew_micros;
        self.drift = (0, Duration::ZERO);
        self.stats.clocks += 1;
        if let Some(handle) = handle {
            handle.skew(skew_micros);
        }
    }

    /// Closes its node cleanly, then cuts the power, which discards everything that is not durable.
    ///
    /// # Errors
    /// When the node does not close.
    pub async fn close(&mut self, handle: &NodeHandle) -> Result<(), Violation> {
        let closed = handle.close().await;
        closed
            .ok_or_else(|| Violation::new("liveness", "hangs", "closing was not answered"))?
            .map_err(|error| Violation::new("recovery", "does-not-close", error))?;
        self.stats.closes += 1;
        let drop = Policy::ALL[0];
        self.crash(Some(drop));
        Ok(())
    }

    /// Checks that an idle node holds no more resources than it needs.
    ///
    /// # Errors
    /// A resource exceeds its limit, or the node does not respond.
    pub async fn check_resources(&self, handle: &NodeHandle, peers: usize) -> Result<(), Violation> {
        let held = handle.held().await;
        let held = held.ok_or_else(|| Violation::new("liveness", "hangs", "snapshots are not counted"))?;
        let Held { snapshots, further_databases } =
            held.map_err(|error| Violation::new("recovery", "unreadable", error))?;
        let queues = handle.queues().await;
        let queues = queues.ok_or_else(|| Violation::new("liveness", "hangs", "queues are not counted"))?;
        let queues = queues.map_err(|error| Violation::new("recovery", "unreadable", error))?;
        let tasks = self.simulator.metrics().num_tasks_by_node();
        let tasks = tasks.get(&format!("node-{}", self.config.number)).copied().unwrap_or(0);
        // Each of the two connections to a distant peer has a task that delays it.
        let delaying = if self.config.knobs.geography.is_some() { 2 * peers } else { 0 };
        let tasks = tasks.saturating_sub(crate::destinations::tasks() + delaying);
        let (files, nameless_files, handles) = self.drive.map_or((0, 0, 0), Drive::open_files);
        let resources = ResourceCount { tasks, further_databases, files, nameless_files, handles, snapshots, queues };
        trace::event(&self.name(), &format!("at rest: {resources:?}"), &[]);
        muted_checkers::unless_muted(resources::check(&self.name(), peers, &resources)).map(|_| ())
    }

    /// Checks that every change below the folder was recorded, and that all are of kinds that the model supports.
    ///
    /// # Errors
    /// The first difference.
    pub fn compare_record(&mut self) -> Result<(), Violation> {
        let Some(drive) = self.drive.filter(|drive| !drive.is_cut()) else { return Ok(()) };
        let (disk, escaped) = drive.snapshot();
        if let Some(call) = escaped.first() {
            return Err(Violation::new("harness", "escape", call.clone()));
        }
        let image = disk.image(Policy::KEEP, &mut self.images);
        let difference = interpose::unrecorded(|| image.difference(&self.dir()));
        match difference.map_err(|error| Violation::new("harness", "image", error.to_string()))? {
            Some(difference) => Err(Violation::new("harness", "record", difference)),
            None => Ok(()),
        }
    }
}

impl PendingStart {
    /// Polls the outcome of the start.
    ///
    /// # Errors
    /// If the node fails to open without an injected fault to explain it.
    pub fn poll(&mut self) -> Result<StartOutcome, Violation> {
        if self.drive.is_cut() {
            return Ok(StartOutcome::Cut);
        }
        match self.opened.try_recv() {
            Ok(Ok(handle)) => Ok(StartOutcome::Open(handle)),
            Ok(Err(_)) if self.drive.fired() > 0 => Ok(StartOutcome::Failed),
            Ok(Err(reason)) => Err(Violation::new("recovery", "does-not-open", reason)),
            Err(oneshot::error::TryRecvError::Closed) => {
                Err(Violation::new("recovery", "does-not-open", "the node ended while it opened"))
            }
            Err(oneshot::error::TryRecvError::Empty) => Ok(StartOutcome::Pending),
        }
    }
}
