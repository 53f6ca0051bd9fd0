//! The last time that the sweeper trusted, stored so that it notices a jump of the clock across restarts and elections.

use crate::horizon::CLOCK;
use crate::meta;
use serde::{Deserialize, Serialize};
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::{DatabaseId, MetaKind, Space};

/// How far the stored time may be from the clock before it is written again.
const HOUR_MICROS: u64 = 3_600_000_000;
/// A longer step forward pauses deletion, and the jobs from before it.
pub(in crate::database) const STEP_MICROS_MAX: i64 = 86_400_000_000;

/// A step of the clock by more than a day, in microseconds since 1970. A downtime of that length looks the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockJump {
    /// The last trusted time.
    pub from: i64,
    /// The time now, to within an hour.
    pub to: i64,
}

/// What a node does about a [`ClockJump`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnJump {
    /// It records the jump, which an admin has to confirm.
    Pause,
    Trust,
}

/// The stored cell. It exists while the database has data that will expire, or jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Clock {
    trusted: i64,
    /// The latest time after an unconfirmed jump.
    unconfirmed: Option<i64>,
}

impl Clock {
    pub(super) fn trusted(time: i64) -> Clock {
        Clock { trusted: time, unconfirmed: None }
    }

    pub(crate) fn read(transaction: &mut Transaction, database: DatabaseId) -> Result<Option<Clock>> {
        meta::get(transaction, &meta::key(MetaKind::Expiry, database, &[CLOCK]))
    }

    pub(super) fn write(clock: Option<Clock>, transaction: &mut Transaction, database: DatabaseId) {
        let key = meta::key(MetaKind::Expiry, database, &[CLOCK]);
        match clock {
            Some(clock) => meta::put(transaction, key, &clock),
            None => transaction.delete(Space::Meta, key),
        }
    }

    pub(in crate::database) fn jump(self) -> Option<ClockJump> {
        self.unconfirmed.map(|to| ClockJump { from: self.trusted, to })
    }

    /// When the cell is written next, unless the clock is set back.
    pub(in crate::database) fn renewal(self) -> i64 {
        self.unconfirmed.unwrap_or(self.trusted).saturating_add_unsigned(HOUR_MICROS)
    }

    /// Renews a database's cell as its sweeper would. Returns whether that has recorded a jump.
    pub(crate) fn renew(
        transaction: &mut Transaction,
        database: DatabaseId,
        now: i64,
        on_jump: OnJump,
    ) -> Result<bool> {
        let Some(old) = Clock::read(transaction, database)? else { return Ok(false) };
        let new = old.renewed(now, on_jump);
        if new != old {
            Clock::write(Some(new), transaction, database);
        }
        Ok(new != old && new.jump().is_some())
    }

    /// The cell that a node writes after a clock reading.
    pub(super) fn renewed(self, now: i64, on_jump: OnJump) -> Clock {
        let read = self.at(now);
        if read.jump().is_some() && on_jump == OnJump::Trust { Clock::trusted(now) } else { read }
    }

    /// The cell after a clock reading. A jump clears automatically when the clock is set back.
    pub(in crate::database) fn at(self, now: i64) -> Clock {
        if now.abs_diff(self.unconfirmed.unwrap_or(self.trusted)) < HOUR_MICROS {
            self
        } else if now.saturating_sub(self.trusted) > STEP_MICROS_MAX {
            Clock { unconfirmed: Some(now), ..self }
        } else {
            Clock::trusted(now)
        }
    }
}
