//! A machine's place in a cluster: up, opening, closing or down, what its next cut means, and when it comes back.

use crate::check::{Violation, muted_checkers};
use crate::client::Shared;
use crate::machine::{Machine, PendingStart, StartOutcome};
use crate::nemesis::NodeFault;
use crate::node::{NodeHandle, Start};
use crate::simfs::Recording;
use crate::simfs::image::Policy;
use crate::simfs::model::Disk;
use crate::simfs::rot::Damage;
use crate::trace;
use std::time::Duration;
use tokio::sync::oneshot;

/// What a node says that ends because it was removed.
const REMOVED: &str = "this node was removed from its cluster";
/// After this a node that closes hangs.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(90);
/// What rots in tables and nobody reads is repaired after so many times the time for which its machine was down.
const REPAIRED_AFTER: u32 = 12;
/// So soon after an fsync failed a node has stopped.
const STOP_TIME_MAX: Duration = Duration::from_secs(1);
/// A clock that runs wrong goes on in steps of so much time.
const DRIFT_EVERY: Duration = Duration::from_millis(100);
/// Longer than any run.
const FOR_EVER: Duration = Duration::from_secs(1 << 30);

/// What the next cut of a machine is.
#[derive(Clone, Copy, Debug, Default)]
pub struct PlannedCrash {
    /// A power failure under this policy; a kill when absent.
    pub power: Option<Policy>,
    /// How long the machine stays down.
    pub down: Duration,
}

/// What a machine does.
pub enum State {
    /// It is not started until somebody does.
    Spare,
    /// Its power was taken, until somebody gives it back.
    PoweredOff,
    /// Nothing, until a virtual time.
    Down(Duration),
    /// Its node opens.
    Opening(PendingStart),
    /// Its node serves.
    Up(NodeHandle),
    /// Its node closes in good order; then it stays down.
    Closing {
        /// The answer.
        closed: oneshot::Receiver<Option<Result<(), String>>>,
        /// When it was asked.
        since: Duration,
        /// For how long it stays down.
        down: Duration,
    },
}

/// A machine's place in a cluster.
pub struct MachineSlot {
    /// The machine.
    pub machine: Machine,
    /// What it does.
    pub state: State,
    /// Its node was told to go: once it learns of that, it may end.
    pub is_leaving: bool,
    /// It comes back with what it had before its cluster was recovered without it: clients do not know it.
    pub is_stale: bool,
    /// How its node is started again: who joins may be told to ask again and again.
    origin: Option<Start>,
    planned_crash: PlannedCrash,
    /// Until when it stands still.
    paused_until: Option<Duration>,
    /// Its disk may fail until then. Then, or as soon as its node has stopped for that, it is struck so.
    disk_fault: Option<(Duration, PlannedCrash)>,
    /// What is damaged on its disk when it falls.
    rots: Option<Damage>,
    /// When somebody comes to delete a store that is damaged, unless its node has stopped before.
    repair_at: Option<Duration>,
    /// Since when an fsync of its log or its store has failed in this life.
    sync_failed_at: Option<Duration>,
    /// When its clock, which runs wrong, is set again.
    drifts_at: Duration,
}

fn now() -> Duration {
    Duration::from_micros(trace::micros())
}

impl MachineSlot {
    /// A machine that was never started.
    pub fn new(machine: Machine) -> MachineSlot {
        MachineSlot {
            machine,
            state: State::Spare,
            is_leaving: false,
            is_stale: false,
            origin: None,
            planned_crash: PlannedCrash::default(),
            paused_until: None,
            disk_fault: None,
            rots: None,
            repair_at: None,
            sync_failed_at: None,
            drifts_at: Duration::ZERO,
        }
    }

    /// The way in, while its node serves.
    pub fn handle(&self) -> Option<&NodeHandle> {
        match &self.state {
            State::Up(handle) if !handle.is_off() => Some(handle),
            _ => None,
        }
    }

    /// What it does, in a word.
    pub fn state_name(&self) -> &'static str {
        match self.state {
            State::Spare => "spare",
            State::Down(_) => "down",
            State::PoweredOff => "held",
            State::Opening(_) => "opening",
            State::Up(_) => "up",
            State::Closing { .. } => "closing",
        }
    }

    /// Starts its node.
    ///
    /// # Errors
    /// When the disk cannot be made.
    pub fn start(&mut self, start: Start) -> Result<(), Violation> {
        self.planned_crash = PlannedCrash::default();
        self.disk_fault = None;
        self.origin = matches!(start, Start::Joiner { .. }).then(|| start.clone());
        self.state = State::Opening(self.machine.start(start, None)?);
        Ok(())
    }

    /// Starts its node as a member on what it has.
    ///
    /// # Errors
    /// As [`MachineSlot::start`].
    pub fn start_again(&mut self) -> Result<(), Violation> {
        let member = Start::Member { address: self.machine.address() };
        let start = self.origin.take().unwrap_or(member);
        self.start(start)
    }

    /// Ends this life of the machine and lets it be without a node, until somebody starts one.
    pub fn decommission(&mut self, power: Option<Policy>, shared: &Shared) {
        self.crash(power, shared);
        (self.state, self.is_leaving, self.is_stale, self.origin) = (State::Spare, false, false, None);
    }

    /// Takes its power, for as long as nobody gives it back.
    pub fn power_off(&mut self, shared: &Shared) {
        self.power_off_with(Policy::ALL[0], shared);
    }

    /// The same, with what this policy leaves on its disk.
    pub fn power_off_with(&mut self, power: Policy, shared: &Shared) {
        self.crash(Some(power), shared);
        self.state = State::PoweredOff;
    }

    /// Gives its power back; it goes on with what it has.
    pub fn power_on(&mut self) {
        self.state = State::Down(now());
    }

    /// True when its power was taken.
    pub fn is_powered_off(&self) -> bool {
        matches!(self.state, State::PoweredOff)
    }

    /// Its node does not go after all.
    pub fn cancel_removal(&mut self) {
        self.is_leaving = false;
        if self.is_powered_off() {
            self.state = State::Down(now());
        }
    }

    /// The end of a node that stopped by itself: to be expected once it was told to go.
    fn on_stopped(&mut self, what: &str, reason: &str, shared: &Shared) -> Result<(), Violation> {
        if self.is_leaving && reason.contains(REMOVED) {
            trace::event(&self.machine.name(), "knows that it was removed", &[]);
            self.decommission(None, shared);
            return Ok(());
        }
        Err(Violation::new("liveness", "stopped", format!("{} without a fault{what}: {reason}", self.machine.name())))
    }

    /// Ends this life of the machine, and starts it again at once. A spare machine has none.
    pub fn crash(&mut self, power: Option<Policy>, shared: &Shared) {
        if !matches!(self.state, State::Spare) {
            self.planned_crash = PlannedCrash { power, down: Duration::ZERO };
            self.go_down(shared);
        }
    }

    fn go_down(&mut self, shared: &Shared) {
        shared.set_handle(self.index(), None);
        let PlannedCrash { power, down } = std::mem::take(&mut self.planned_crash);
        (self.paused_until, self.disk_fault) = (None, None);
        self.machine.crash(power);
        self.sync_failed_at = None;
        if let Some(damage) = self.rots.take() {
            self.machine.rot(damage);
        }
        self.state = State::Down(now() + down);
    }

    fn index(&self) -> usize {
        usize::try_from(self.machine.number() - 1).expect("machines are few")
    }

    /// Lets the machine crash after so many changes of its disk, or at once.
    pub fn schedule_crash(&mut self, planned_crash: PlannedCrash, after_changes: u64) {
        let Some(drive) = self.machine.drive() else { return };
        self.resume();
        self.planned_crash = planned_crash;
        match after_changes {
            0 => drive.cut(),
            changes => drive.cut_after(changes),
        }
    }

    /// Lets its process stand still.
    pub fn pause(&mut self, time: Duration) {
        self.machine.pause();
        self.paused_until = Some(now() + time);
    }

    fn resume(&mut self) {
        self.paused_until = None;
        self.machine.resume();
    }

    /// Takes its machine down for some time, while its disk is damaged.
    pub fn rot(&mut self, down: Duration, damage: Damage) {
        if self.machine.drive().is_some_and(|drive| !drive.is_cut()) {
            self.rots = Some(damage);
            self.repair_at = damage.is_latent().then(|| now() + down * REPAIRED_AFTER);
            self.schedule_crash(PlannedCrash { power: None, down }, 0);
        }
    }

    /// Lets its disk fail for some time, see [`Machine::arm`]; then, or as soon as its node stops, strikes it.
    pub fn fail_disk(&mut self, fault: NodeFault, time: Duration, planned_crash: PlannedCrash) {
        if self.disk_fault.is_none() && self.machine.drive().is_some_and(|drive| !drive.is_cut()) {
            self.machine.arm(fault);
            self.disk_fault = Some((now() + time, planned_crash));
        }
    }

    /// Faults of its disk that fired in this life: its node may stop for them.
    fn has_failed(&self) -> bool {
        self.machine.drive().is_some_and(|drive| drive.fired() > 0)
    }

    /// A table of its store is damaged, and there is nobody whom its node could ask for another store.
    fn needs_operator(&self) -> bool {
        self.machine.has_rotten_tables() && !self.machine.knows_others()
    }

    /// What an operator does about damage in a store that sleeps, or that nobody else can make up for: the node is ended, and
    /// begins again without it.
    fn repair(&mut self, shared: &Shared) {
        self.repair_at = None;
        if self.machine.has_rotten_tables() {
            self.crash(None, shared);
            self.machine.delete_store();
        }
    }

    /// After a failed fsync the page cache is not what the disk holds: whoever goes on lies to all others.
    fn check_stopped(&mut self) -> Result<(), Violation> {
        if self.machine.drive().is_none_or(|drive| drive.is_cut() || drive.failed_critical_syncs() == 0) {
            return Ok(());
        }
        let since = *self.sync_failed_at.get_or_insert(now());
        let goes_on = matches!(&self.state, State::Up(handle) if handle.stopped().is_none());
        if goes_on && !self.machine.is_paused() && now() - since > STOP_TIME_MAX {
            let detail = format!("an fsync failed on {} {:?} ago, and it goes on", self.machine.name(), now() - since);
            muted_checkers::unless_muted(Err(Violation::new("liveness", "went-on", detail)))?;
        }
        Ok(())
    }

    /// Ends a trial of its disk: it is struck when something failed, and else nothing was.
    fn end_disk_fault(&mut self, shared: &Shared) {
        let Some((_, planned_crash)) = self.disk_fault.take() else { return };
        if let Some(drive) = self.machine.drive() {
            drive.disarm();
        }
        if self.has_failed() {
            self.planned_crash = planned_crash;
            self.go_down(shared);
        }
    }

    /// Takes its machine down until somebody spares it.
    pub fn kill_until_healed(&mut self, shared: &Shared) {
        if !matches!(self.state, State::Spare) {
            self.planned_crash = PlannedCrash { power: None, down: FOR_EVER };
            self.go_down(shared);
        }
    }

    /// Asks its node to close in good order.
    pub fn close(&mut self, down: Duration, shared: &Shared) {
        let State::Up(handle) = &self.state else { return };
        let (answer, closed) = oneshot::channel();
        let handle = handle.clone();
        madsim::task::spawn(async move {
            let _ = answer.send(handle.close().await);
        });
        shared.set_handle(self.index(), None);
        self.state = State::Closing { closed, since: now(), down };
    }

    /// Takes troubles back that have not come about, and ends the time that it is down or stands still.
    pub fn heal(&mut self, shared: &Shared) {
        self.resume();
        self.end_disk_fault(shared);
        if let Some(drive) = self.machine.drive() {
            drive.cancel_cut();
        }
        if let State::Down(until) = &mut self.state {
            *until = now();
        }
        if let State::Closing { down, .. } = &mut self.state {
            *down = Duration::ZERO;
        }
        if self.is_powered_off() {
            self.state = State::Down(now());
        }
        self.repair(shared);
    }

    /// Goes on to what comes next.
    ///
    /// # Errors
    /// When the node did what it may not do: stop by itself, refuse to open or to close.
    pub fn poll(&mut self, shared: &Shared) -> Result<(), Violation> {
        let name = self.machine.name();
        if self.machine.drive().is_some_and(|drive| drive.is_cut()) {
            self.go_down(shared);
        }
        if self.paused_until.is_some_and(|until| until <= now()) {
            self.resume();
        }
        let has_stopped = match &self.state {
            State::Opening(_) => self.machine.status().is_some_and(|status| status.stopped.is_some()),
            State::Up(handle) => handle.stopped().is_some(),
            State::Closing { .. } | State::Spare | State::PoweredOff | State::Down(_) => false,
        };
        let is_due = self.repair_at.is_some_and(|until| until <= now());
        if is_due || (has_stopped && self.needs_operator()) {
            self.repair(shared);
        }
        if self.disk_fault.as_ref().is_some_and(|(until, _)| *until <= now() || (has_stopped && self.has_failed())) {
            self.end_disk_fault(shared);
        }
        self.check_stopped()?;
        if let State::Up(handle) = &self.state
            && self.machine.is_drifting()
            && now() >= self.drifts_at
        {
            handle.skew(self.machine.skew_micros());
            self.drifts_at = now() + DRIFT_EVERY;
        }
        let has_failed = self.has_failed();
        match &mut self.state {
            State::Down(until) if *until <= now() => self.start_again()?,
            State::Spare | State::PoweredOff | State::Down(_) => {}
            State::Opening(pending) => match pending.poll() {
                Err(violation) if self.is_leaving && violation.detail.contains(REMOVED) => {
                    return self.on_stopped(", while it opened", &violation.detail, shared);
                }
                Err(_) if self.needs_operator() => self.repair(shared),
                Err(violation) => return Err(violation),
                Ok(StartOutcome::Open(handle)) => {
                    if handle.rebuilt {
                        let detail = format!("{name}: the store was damaged, set aside and built anew");
                        muted_checkers::unless_muted(Err(Violation::new("recovery", "rebuilt", detail)))?;
                    }
                    trace::event(&name, "serves", &[]);
                    if !self.is_stale {
                        shared.set_handle(self.index(), Some(handle.clone()));
                    }
                    self.state = State::Up(handle);
                }
                Ok(StartOutcome::Pending) => {
                    if let Some(reason) = self.machine.status().and_then(|status| status.stopped) {
                        return self.on_stopped(", while it opened", &reason, shared);
                    }
                }
                Ok(StartOutcome::Cut | StartOutcome::Failed) => self.go_down(shared),
            },
            State::Up(handle) => {
                if let Some(reason) = handle.stopped() {
                    return self.on_stopped("", &reason, shared);
                }
            }
            State::Closing { closed, since, down } => match closed.try_recv() {
                Ok(Some(Ok(()))) => {
                    trace::event(&name, "closed", &[]);
                    self.machine.stats.closes += 1;
                    self.planned_crash = PlannedCrash { power: Some(Policy::ALL[0]), down: *down };
                    self.go_down(shared);
                }
                Ok(Some(Err(_)) | None) | Err(oneshot::error::TryRecvError::Closed)
                    if self.machine.has_rotten_tables() =>
                {
                    self.repair(shared);
                }
                // It stops as well as it can.
                Ok(Some(Err(_)) | None) | Err(oneshot::error::TryRecvError::Closed) if has_failed => {
                    self.end_disk_fault(shared);
                }
                Ok(Some(Err(error))) if self.is_leaving && error.contains(REMOVED) => {
                    return self.on_stopped("", &error, shared);
                }
                Ok(Some(Err(error))) => return Err(Violation::new("recovery", "does-not-close", error)),
                Err(oneshot::error::TryRecvError::Empty) if now() - *since <= CLOSE_TIME_MAX => {}
                Ok(None) | Err(_) => {
                    return Err(Violation::new("liveness", "hangs", format!("{name}: closing was not answered")));
                }
            },
        }
        Ok(())
    }
}

/// What was on a disk at a moment, from the records of its machine's lives.
pub fn disk_at(recordings: &[Recording], moment: u64) -> Disk {
    let Some(generation) = recordings.iter().rev().find(|generation| generation.began <= moment) else {
        return Disk::default();
    };
    let mut disk = generation.before.clone();
    for (op, _) in generation.ops.iter().zip(&generation.stamps).filter(|(_, stamp)| **stamp <= moment) {
        disk.apply(op);
    }
    disk
}
