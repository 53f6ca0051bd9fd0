//! Waiting in a healed cluster, while its monitors go on.

use super::{Cluster, POLL_INTERVAL, RECOVERY_TIME_MAX, now};
use crate::check::{Violation, muted_checkers};
use madsim::time::sleep;
use std::time::Duration;

impl Cluster {
    pub(super) async fn poll_for(&mut self, time: Duration) -> Result<(), Violation> {
        let until = now() + time;
        while now() < until {
            sleep(POLL_INTERVAL).await;
            self.poll()?;
        }
        Ok(())
    }

    /// Whether a condition comes to hold within [`RECOVERY_TIME_MAX`].
    pub(super) async fn poll_until(
        &mut self,
        holds: impl AsyncFn(&mut Cluster) -> Result<bool, Violation>,
    ) -> Result<bool, Violation> {
        let deadline = now() + RECOVERY_TIME_MAX;
        while !holds(self).await? {
            if now() > deadline {
                return Ok(false);
            }
            self.poll_for(POLL_INTERVAL).await?;
        }
        Ok(true)
    }
}

pub(super) fn violation(class: &str, detail: String) -> Result<(), Violation> {
    muted_checkers::unless_muted(Err(Violation::new("liveness", class, detail))).map(drop)
}
