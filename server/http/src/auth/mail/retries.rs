//! When the request of an account mail is sent again, and when it is given up.

use std::time::Duration;
use vivarium_schema::database::Reply;

/// How long a mail waits for its service. A code is of no use after that.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(600);
/// The first pause, which doubles with each attempt.
pub(super) const PAUSE_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(60);
/// For a status of HTTP that does not mean "try later": a hook may answer 404 while it is deployed.
const REFUSED_ATTEMPTS_MAX: u32 = 3;

/// The failed attempts at one request.
#[derive(Default)]
pub(super) struct Retries {
    attempts: u32,
}

impl Retries {
    /// Takes note of a failed attempt, with its reply if it got one. Returns the pause before the next attempt, or `None`
    /// if the request is given up.
    pub(super) fn pause_after(&mut self, reply: Option<&Reply>, now_micros: u64) -> Option<Duration> {
        let backoff = PAUSE_MIN.saturating_mul(2_u32.saturating_pow(self.attempts)).min(BACKOFF_MAX);
        self.attempts += 1;

        let Some(reply) = reply else { return Some(backoff) };
        if !reply.is_temporary() && (reply.is_smtp || self.attempts >= REFUSED_ATTEMPTS_MAX) {
            return None;
        }
        Some(reply.retry_after(now_micros).map_or(backoff, |asked| asked.max(PAUSE_MIN)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds of the first eight pauses, if every attempt gets this reply.
    fn pauses(reply: Option<&Reply>) -> Vec<u64> {
        let mut retries = Retries::default();
        std::iter::from_fn(|| retries.pause_after(reply, 0)).take(8).map(|pause| pause.as_secs()).collect()
    }

    #[test]
    fn only_temporary_failures_go_on_and_retry_after_sets_the_pause() {
        for reply in [None, Some(Reply::new(429, "")), Some(Reply::new(503, "")), Some(Reply::smtp(451, ""))] {
            assert_eq!(pauses(reply.as_ref()), [1, 2, 4, 8, 16, 32, 60, 60]);
        }
        assert_eq!(pauses(Some(&Reply::new(429, "").with_header("retry-after", "90"))), [90; 8]);
        assert_eq!(pauses(Some(&Reply::new(429, "").with_header("retry-after", "0"))), [1; 8]);
        assert_eq!(pauses(Some(&Reply::new(404, ""))), [1, 2]);
        assert!(pauses(Some(&Reply::smtp(550, ""))).is_empty());
    }
}
