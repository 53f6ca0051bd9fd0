//! Steps one clock at a time, and is the checker `clock`: no node that serves has a wrong time, and no version is ahead.
//!
//! The other checkers judge such a run as one with right clocks. Only at its end may all clocks jump together.

use super::{Cluster, now};
use crate::check::{Violation, muted_checkers};
use crate::nemesis::{Target, resolve};
use crate::timeline;
use madsim::time::sleep;
use std::time::Duration;
use vivarium_storage::runtime::{Runtime, sometimes};

/// Far more than any message is late, and far less than any step.
const ERROR_MICROS_MAX: u64 = 60_000_000;
/// A comparison of clocks that began while one was wrong ends before the next is.
const REST: Duration = Duration::from_secs(1);
const DOWN_TIME: Duration = Duration::from_millis(100);
/// More than the day that pauses expiry, and than the life of every lease.
const JUMP_MICROS: i64 = 48 * 3_600_000_000;
/// Enough for the nodes to agree on a new time, and for several rounds of the sweeper.
const JUMP_TIME: Duration = Duration::from_secs(3);

/// The steps of a run.
#[derive(Default)]
pub(super) struct ClockSteps {
    /// The slot whose clock is wrong, and until when.
    wrong: Option<(usize, Duration)>,
    /// When the next step may begin; `None` before the first.
    rested_at: Option<Duration>,
}

impl Cluster {
    /// Makes a clock wrong, unless another is. Returns its slot.
    pub(super) fn step_clock(&mut self, target: &Target, skew_micros: i64, lasts: Duration) -> Option<usize> {
        if self.clock_steps.rested_at.is_some_and(|at| now() < at) {
            return None;
        }
        let index = *resolve(target, &self.topology()).first()?;
        if Some(index) == self.leader() {
            sometimes("the leader's clock steps far");
        }
        self.shared.record_clock_step();
        self.slots[index].machine.skew(skew_micros, None);
        self.clock_steps = ClockSteps { wrong: Some((index, now() + lasts)), rested_at: Some(now() + REST) };
        Some(index)
    }

    pub(super) fn restart_with_wrong_clock(&mut self, index: usize) {
        sometimes("a node starts with a clock that is far off");
        self.slots[index].close(DOWN_TIME, &self.shared);
    }

    /// Corrects the clock that is wrong.
    pub(super) fn end_clock_step(&mut self) {
        if let Some((index, _)) = self.clock_steps.wrong.take() {
            self.slots[index].machine.skew(0, None);
        }
    }

    /// Sets all clocks days ahead, which no node can outvote, and corrects them again.
    pub(super) async fn jump_all_clocks(&mut self) -> Result<(), Violation> {
        timeline::stage("all clocks jump");
        self.shared.record_clock_jump();
        // Versions follow the majority, so they stay ahead from now on.
        self.clock_steps = ClockSteps::default();
        for skew_micros in [JUMP_MICROS, 0] {
            for slot in &mut self.slots {
                let handle = slot.handle().cloned();
                slot.machine.skew(skew_micros, handle.as_ref());
            }
            let pause = async {
                sleep(JUMP_TIME).await;
                Ok(())
            };
            self.poll_during(pause).await?;
        }
        Ok(())
    }

    pub(super) fn poll_clock_steps(&mut self) -> Result<(), Violation> {
        // The epilogue ages the history by moving all clocks.
        let wrong_clocks = self.slots.iter().filter(|slot| slot.machine.skew_micros() != 0).count();
        if self.clock_steps.rested_at.is_none() || wrong_clocks > 1 {
            return Ok(());
        }
        // A node that is starting keeps the clock of its boot.
        if wrong_clocks > 0 || self.members.iter().any(|index| self.slots[*index].handle().is_none()) {
            self.clock_steps.rested_at = Some(now() + REST);
        }
        if self.clock_steps.wrong.is_some_and(|(_, until)| until <= now()) {
            self.end_clock_step();
        }
        for slot in &self.slots {
            let Some(handle) = slot.handle() else { continue };
            handle.runtime.skew(slot.machine.skew_micros());
            let version = slot.machine.status().map_or(0, |status| status.version.0);
            muted_checkers::unless_muted(check(handle.number, handle.runtime.now_micros(), version))?;
        }
        Ok(())
    }
}

fn check(node: u64, time: u64, version: u64) -> Result<(), Violation> {
    let right = Runtime::seeded(0).now_micros();
    if time.abs_diff(right) > ERROR_MICROS_MAX {
        return Err(Violation::new("clock", "wrong-time", format!("node {node} has the time {time} at {right}")));
    }
    if version > right + ERROR_MICROS_MAX {
        return Err(Violation::new("clock", "version-ahead", format!("node {node} is at {version} at {right}")));
    }
    Ok(())
}
