//! The faults of destinations. Each lasts for a time, so that it stays when the minimiser removes other requests.

use super::file::Route;
use super::plan::PlannedFlow;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A run has up to one fault of each destination for this many flows.
const FLOWS_PER_FAULT: u64 = 8;
/// The range of their lengths. The longest also meet the first retry, which comes after 10 s.
const LASTS_MS: (u64, u64) = (100, 12_800);
/// The range of a delay. A late request with a late answer is still within the sender's timeout.
const LATE_MS: (u64, u64) = (100, 4_500);

/// What becomes of the requests that are sent to a destination for a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DestinationFault {
    /// As in `tx.send`.
    pub destination: String,
    /// Virtual milliseconds after the clients began.
    pub at_ms: u64,
    /// Its length.
    pub lasts_ms: u64,
    /// What happens.
    pub kind: DestinationFaultKind,
}

/// What happens to a request. Faults of different kinds add up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DestinationFaultKind {
    /// It never arrives.
    RequestLost,
    /// The destination acts on it, and the sender never hears of that.
    AnswerLost,
    /// The destination answers 503, and does nothing.
    Overloaded,
    /// It arrives this many milliseconds late.
    RequestLateMs(u64),
    /// Its answer does.
    AnswerLateMs(u64),
    /// It gets the answer with this index in its `@destination`, in place of the first.
    Answer(usize),
}

impl DestinationFault {
    /// Whether it meets a request that is sent this long after the clients began.
    pub fn covers(&self, destination: &str, ms: u64) -> bool {
        self.destination == destination && ms >= self.at_ms && ms - self.at_ms < self.lasts_ms
    }

    /// As in `503 from payments`.
    pub fn words(&self) -> String {
        let what = match self.kind {
            DestinationFaultKind::RequestLost => "lost requests to",
            DestinationFaultKind::AnswerLost => "lost responses from",
            DestinationFaultKind::Overloaded => "503 from",
            DestinationFaultKind::RequestLateMs(_) => "late requests to",
            DestinationFaultKind::AnswerLateMs(_) => "late responses from",
            DestinationFaultKind::Answer(_) => "declared responses from",
        };
        format!("{what} {}", self.destination)
    }
}

/// Most faults begin with a flow, and the others a little later, when its jobs run.
pub(super) fn draw(
    destinations: &BTreeSet<String>,
    routes: &[Route],
    flows: &[PlannedFlow],
    rng: &mut Rng,
) -> Vec<DestinationFault> {
    use DestinationFaultKind::{Answer, AnswerLateMs, AnswerLost, Overloaded, RequestLateMs, RequestLost};
    let mut faults = Vec::new();
    if flows.is_empty() {
        return faults;
    }
    for destination in destinations {
        let own = routes.iter().filter(|route| route.destination == *destination);
        let answers = own.map(|route| route.answers.len() as u64).max().unwrap_or(0);
        for _ in 0..rng.between(3, 3 + flows.len() as u64 / FLOWS_PER_FAULT) {
            let late_ms = rng.between(LATE_MS.0, LATE_MS.1);
            let kind = match answers > 1 && rng.chance(1, 3) {
                true => Answer(rng.between(1, answers - 1) as usize),
                false => {
                    *rng.pick(&[RequestLost, AnswerLost, Overloaded, RequestLateMs(late_ms), AnswerLateMs(late_ms)])
                }
            };
            let after_ms = if rng.chance(3, 4) { 0 } else { rng.spread(LASTS_MS.0, LASTS_MS.1) };
            let at_ms = rng.pick(flows).at_micros / 1000 + after_ms;
            let lasts_ms = rng.spread(LASTS_MS.0, LASTS_MS.1);
            faults.push(DestinationFault { destination: destination.clone(), at_ms, lasts_ms, kind });
        }
    }
    faults.sort_by_key(|fault| fault.at_ms);
    faults
}
