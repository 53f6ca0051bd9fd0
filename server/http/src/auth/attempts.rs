//! Sign-ins, refusals and impersonations as `audit` events of the log.
//!
//! Invariant: the lines per flush are bounded, whatever clients send. A repeated attempt is counted instead of logged.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

/// Distinct attempts of one event that are logged between flushes. The bound is per event, so that a flood of refusals
/// cannot hide a sign-in.
const DISTINCT_MAX: usize = 200;
/// Client-controlled strings are truncated to this length.
const TEXT_BYTES_MAX: usize = 200;

/// One attempt. It must hold no secret.
#[derive(Clone, Copy)]
pub struct Attempt<'a> {
    /// What happened, such as `sign-in.failed`.
    pub event: &'static str,
    /// The database that the request names.
    pub database: &'a str,
    /// The client.
    pub address: IpAddr,
    /// The user, the key or the reason.
    pub detail: &'a str,
    /// The id in the response.
    pub request_id: &'a str,
}

/// The attempts since the last flush, by event.
#[derive(Default)]
pub struct AttemptLog(Mutex<BTreeMap<&'static str, Counts>>);

#[derive(Default)]
struct Counts {
    /// By database, address and detail.
    repeats: BTreeMap<(String, IpAddr, String), u64>,
    omitted: u64,
}

impl AttemptLog {
    /// Logs or counts an attempt.
    pub fn record(&self, attempt: Attempt<'_>) {
        let Attempt { event, address, request_id, .. } = attempt;
        let [database, detail] =
            [attempt.database, attempt.detail].map(|text| &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]);
        let key = (database.to_owned(), address, detail.to_owned());
        let mut events = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let counts = events.entry(event).or_default();
        if let Some(repeats) = counts.repeats.get_mut(&key) {
            *repeats += 1;
        } else if counts.repeats.len() >= DISTINCT_MAX {
            counts.omitted += 1;
        } else {
            counts.repeats.insert(key, 0);
            drop(events);
            tracing::info!(target: "audit", event, database, %address, detail, request_id, "attempt");
        }
    }

    /// Logs the counts and resets them.
    pub fn flush(&self) {
        let events = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        for (event, Counts { repeats, omitted }) in events {
            for ((database, address, detail), count) in repeats.into_iter().filter(|(_, count)| *count > 0) {
                tracing::info!(target: "audit", event, database, %address, detail, count, "attempt repeated");
            }
            if omitted > 0 {
                tracing::warn!(target: "audit", event, count = omitted, "additional attempts not logged");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_bounded_and_hides_no_other_event() {
        let log = AttemptLog::default();
        for (number, event) in (0..1_000_u32).map(|number| (number, "refused")).chain([(0, "sign-in")]) {
            log.record(Attempt {
                event,
                database: "main",
                address: number.to_be_bytes().into(),
                detail: "",
                request_id: "",
            });
        }
        let sizes: Vec<_> =
            log.0.lock().unwrap().values().map(|counts| (counts.repeats.len(), counts.omitted)).collect();
        assert_eq!(sizes, [(200, 800), (1, 0)]);
    }
}
