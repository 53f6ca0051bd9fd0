//! Where the tokens of addresses with too many failures are checked: one at a time, with a pause after each failure.
//!
//! Invariant: a valid token is only delayed. Invalid ones get a bounded share of the work, however many there are.

use std::time::{Duration, Instant};
use tokio::sync::Mutex;

/// A failed check is followed by a pause this many times as long, which bounds failures to a tenth of a core.
const PAUSE_FACTOR: u32 = 10;
/// A check also takes long when the whole process stalls.
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// A queue in the order of arrival. The limit of connections bounds its length. It holds when the next check may begin.
#[derive(Default)]
pub struct SlowLane(Mutex<Option<Instant>>);

impl SlowLane {
    /// Runs a check when its turn has come.
    ///
    /// # Errors
    /// That of the check.
    pub async fn run<T, E>(&self, check: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let mut resumes = self.0.lock().await;
        if let Some(resumes) = *resumes {
            tokio::time::sleep(resumes.saturating_duration_since(Instant::now())).await;
        }
        let began = Instant::now();
        let outcome = check.await;
        *resumes = outcome.is_err().then(|| Instant::now() + (began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX));
        outcome
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_failure_delays_the_next_check() {
        let lane = SlowLane::default();
        let slow_failure = async {
            tokio::time::sleep(PAUSE_MAX).await;
            Err::<(), _>(Instant::now())
        };
        let failed = lane.run(slow_failure).await.unwrap_err();
        assert!(lane.run(async { Ok::<_, ()>(failed.elapsed()) }).await.unwrap() >= PAUSE_MAX);
    }
}
