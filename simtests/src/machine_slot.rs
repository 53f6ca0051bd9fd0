//! Supervises one machine of a cluster: its state, its planned crash, and when it restarts.

use crate::check::{Violation, muted_checkers};
use crate::client::Shared;
use crate::machine::{Machine, PendingStart, StartOutcome};
use crate::nemesis::NodeFault;
use crate::node::{NodeHandle, Start};
use crate::simfs::Recording;
use crate::simfs::image::Policy;
use crate::simfs::model::Disk;
use crate::simfs::rot::Damage;
use crate::slow_disk;
use crate::trace;
use std::time::Duration;
use tokio::sync::oneshot;

/// The stop reason of a node that was removed.
const REMOVED: &str = "this node was removed from its cluster";
/// Part of the stop reason of a node whose folder was restored.
const OLDER_COPY: &str = "older copy of the directory";
/// After this time a closing node counts as hung.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(90);
/// Unread table corruption is repaired after this multiple of the machine's downtime.
const REPAIRED_AFTER: u32 = 12;
/// A node must stop within this time after a failed fsync.
const STOP_TIME_MAX: Duration = Duration::from_secs(1);
/// The interval at which a drifting clock is adjusted.
const DRIFT_EVERY: Duration = Duration::from_millis(100);
/// Longer than any run.
const FOR_EVER: Duration = Duration::from_secs(1 << 30);

/// How a machine crashes next.
#[derive(Clone, Copy, Debug, Default)]
pub struct PlannedCrash {
    /// A power failure under this policy; a kill when absent.
    pub power: Option<Policy>,
    /// How long the machine stays down.
    pub down: Duration,
}

/// The state of a machine.
pub enum State {
    /// Not started; available for a join.
    Spare,
    /// Off until [`MachineSlot::power_on`].
    PoweredOff,
    /// Down until this virtual time.
    Down(Duration),
    /// Its node opens.
    Opening(PendingStart),
    /// Its node serves.
    Up(NodeHandle),
    /// Its node closes cleanly; then it stays down.
    Closing {
        /// The answer.
        closed: oneshot::Receiver<Option<Result<(), String>>>,
        /// When closing was requested.
        since: Duration,
        /// For how long it stays down.
        down: Duration,
    },
}

/// A machine's slot in a cluster.
pub struct MachineSlot {
    /// The machine.
    pub machine: Machine,
    /// Its state.
    pub state: State,
    /// Its removal was requested, so its node may stop once it learns of that.
    pub is_leaving: bool,
    /// It has returned with data from before a forced recovery that excluded it. Clients do not use it.
    pub is_stale: bool,
    /// How its node restarts: a joiner repeats its join.
    origin: Option<Start>,
    /// The node runs on an older copy of its folder and has yet to stop for that reason.
    pub is_restored: bool,
    planned_crash: PlannedCrash,
    /// Until when it is paused.
    paused_until: Option<Duration>,
    /// Its disk may fail until then. Then, or as soon as its node has stopped for that, it crashes as planned.
    disk_fault: Option<(Duration, PlannedCrash)>,
    /// The damage to apply to its disk when it crashes.
    rots: Option<Damage>,
    /// When the operator deletes a corrupt store, unless the node stops before.
    repair_at: Option<Duration>,
    /// Since when an fsync of its log or its store has failed in this boot.
    sync_failed_at: Option<Duration>,
    /// When its drifting clock is adjusted next.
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
            is_restored: false,
            planned_crash: PlannedCrash::default(),
            paused_until: None,
            disk_fault: None,
            rots: None,
            repair_at: None,
            sync_failed_at: None,
            drifts_at: Duration::ZERO,
        }
    }

    /// The handle, while its node serves.
    pub fn handle(&self) -> Option<&NodeHandle> {
        match &self.state {
            State::Up(handle) if !handle.is_off() => Some(handle),
            _ => None,
        }
    }

    /// The name of its state.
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

    /// Restarts its node as a member, on its existing disk.
    ///
    /// # Errors
    /// As [`MachineSlot::start`].
    pub fn start_again(&mut self) -> Result<(), Violation> {
        let member = Start::Member { address: self.machine.address() };
        let start = self.origin.take().unwrap_or(member);
        self.start(start)
    }

    /// Crashes the machine and makes it a spare.
    pub fn decommission(&mut self, power: Option<Policy>, shared: &Shared) {
        self.crash(power, shared);
        (self.state, self.is_leaving, self.is_stale, self.origin) = (State::Spare, false, false, None);
    }

    /// Cuts the power until [`MachineSlot::power_on`].
    pub fn power_off(&mut self, shared: &Shared) {
        self.power_off_with(Policy::ALL[0], shared);
    }

    /// The same, with what this policy leaves on its disk.
    pub fn power_off_with(&mut self, power: Policy, shared: &Shared) {
        self.crash(Some(power), shared);
        self.state = State::PoweredOff;
    }

    /// Restores its power; it restarts on its existing disk.
    pub fn power_on(&mut self) {
        self.state = State::Down(now());
    }

    /// True if its power is cut.
    pub fn is_powered_off(&self) -> bool {
        matches!(self.state, State::PoweredOff)
    }

    /// Cancels the removal of its node.
    pub fn cancel_removal(&mut self) {
        self.is_leaving = false;
        if self.is_powered_off() {
            self.state = State::Down(now());
        }
    }

    /// Handles a node that stopped by itself, which is expected only after its removal or on a restored folder.
    fn on_stopped(&mut self, what: &str, reason: &str, shared: &Shared) -> Result<(), Violation> {
        if self.is_restored && reason.contains(OLDER_COPY) {
            trace::event(&self.machine.name(), "detects the older copy", &[]);
            self.is_restored = false;
            self.crash(None, shared);
            self.machine.note_lost_log();
            return Ok(());
        }
        if self.is_leaving && reason.contains(REMOVED) {
            trace::event(&self.machine.name(), "knows that it was removed", &[]);
            self.decommission(None, shared);
            return Ok(());
        }
        Err(Violation::new("liveness", "stopped", format!("{} without a fault{what}: {reason}", self.machine.name())))
    }

    /// Crashes the machine and restarts it at once. Does nothing to a spare.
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

    /// Crashes the machine after `after_changes` disk changes, or immediately.
    pub fn schedule_crash(&mut self, planned_crash: PlannedCrash, after_changes: u64) {
        let Some(drive) = self.machine.drive() else { return };
        self.resume();
        self.planned_crash = planned_crash;
        match after_changes {
            0 => drive.cut(),
            changes => drive.cut_after(changes),
        }
    }

    /// Pauses the process.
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

    /// Makes its disk fail for some time (see [`Machine::arm`]), then crashes it; earlier if its node stops.
    pub fn fail_disk(&mut self, fault: NodeFault, time: Duration, planned_crash: PlannedCrash) {
        if self.disk_fault.is_none() && self.machine.drive().is_some_and(|drive| !drive.is_cut()) {
            self.machine.arm(fault);
            self.disk_fault = Some((now() + time, planned_crash));
        }
    }

    /// Whether a disk fault fired in this boot, which allows its node to stop.
    fn has_failed(&self) -> bool {
        self.machine.drive().is_some_and(|drive| drive.fired() > 0)
    }

    /// Its store has a corrupt table, and its node knows no peer to fetch another store from.
    fn needs_operator(&self) -> bool {
        self.machine.has_rotten_tables() && !self.machine.knows_others()
    }

    /// The operator's repair of a store whose corruption is latent, or that no peer can replace: the node is killed and
    /// restarted without the store.
    fn repair(&mut self, shared: &Shared) {
        self.repair_at = None;
        if self.machine.has_rotten_tables() {
            self.crash(None, shared);
            self.machine.delete_store();
        }
    }

    /// After a failed fsync the page cache differs from the disk, so the node must stop.
    fn check_stopped(&mut self) -> Result<(), Violation> {
        if self.machine.drive().is_none_or(|drive| drive.is_cut() || drive.failed_critical_syncs() == 0) {
            return Ok(());
        }
        // A node that is reopening reports the failure only after its applier has finished.
        if slow_disk::is_slow(self.machine.id()) {
            self.sync_failed_at = None;
        }
        let since = *self.sync_failed_at.get_or_insert(now());
        let goes_on = matches!(&self.state, State::Up(handle) if handle.stopped().is_none());
        if goes_on && !self.machine.is_paused() && now() - since > STOP_TIME_MAX {
            let detail = format!(
                "an fsync failed on {} {:?} ago, and the node is still running",
                self.machine.name(),
                now() - since
            );
            muted_checkers::unless_muted(Err(Violation::new("liveness", "went-on", detail)))?;
        }
        Ok(())
    }

    /// Disarms its disk fault, and crashes the machine if the fault fired.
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

    /// Kills the process and keeps the machine down for `down`.
    pub fn kill_for(&mut self, down: Duration, shared: &Shared) {
        self.planned_crash = PlannedCrash { power: None, down };
        self.go_down(shared);
    }

    /// Kills the process until [`MachineSlot::heal`].
    pub fn kill_until_healed(&mut self, shared: &Shared) {
        if !matches!(self.state, State::Spare) {
            self.kill_for(FOR_EVER, shared);
        }
    }

    /// Asks its node to close cleanly.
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

    /// Cancels faults that have not fired, and ends downtime and pauses.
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

    /// Advances the machine's state.
    ///
    /// # Errors
    /// If the node stops by itself, or fails to open or to close, without a valid reason.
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
                Err(violation) if self.is_restored || self.is_leaving && violation.detail.contains(REMOVED) => {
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
                    if !self.is_stale && !self.is_restored {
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
                // It shuts down on a best-effort basis.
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

/// A disk's contents at a moment, from the recordings of its machine's boots.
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
