//! The destinations of an application. They answer as its files declare, and fail as its plan says.
//!
//! A destination decides once for each `Idempotency-Key`, and repeats that answer, or 409 while it works on it. With
//! `keys: false` it decides on each attempt. It records a request that it accepts before it answers, so an invariant never
//! sees the effect of an answer without the request.

use super::{Run, outcome_of};
use crate::application::destination_fault::DestinationFaultKind as Kind;
use crate::application::event::RequestAttempt;
use crate::application::record::Outcome;
use crate::destinations::LOST_TIME;
use crate::trace;
use madsim::time::sleep;
use serde_json::Value;
use std::time::Duration;
use vivarium_schema::database::{Delivery, Outgoing, Reply};
use vivarium_schema::{Database, Request, Session};

/// The way of a request, and of its answer, without a fault.
const WAY_MS: u64 = 10;
/// After its end, the commit that follows from an attempt is done within this time.
const SETTLED_MICROS: u64 = 500_000;
/// The errors of a request that does not fit the collection of its destination.
const MISFITS: [&str; 4] = ["BAD_USER_INPUT", "CHECK_VIOLATION", "UNIQUE_VIOLATION", "GRAPHQL_VALIDATION_FAILED"];

/// One attempt of a request.
#[derive(Clone)]
pub struct SentRequest {
    /// The id of its job.
    pub key: String,
    /// By which its destination knows a repeat: its `Idempotency-Key`, or a text that no other attempt has.
    pub known_as: String,
    pub request: Outgoing,
    /// The index of its route in the workload.
    pub route: Option<usize>,
    /// Without its numbers, which the checkers give.
    pub attempt: RequestAttempt,
    pub arrived_micros: Option<u64>,
    /// The commit that recorded it.
    pub version: Option<u64>,
    /// Why its collection has refused it.
    pub misfit: Option<String>,
}

/// The final answer of a destination to an `Idempotency-Key`.
#[derive(Clone)]
pub struct Decision {
    status: u16,
    headers: Vec<(String, String)>,
    body: Vec<u8>,
    /// Until then the destination works on it.
    ready_micros: u64,
}

/// What the faults of its moment do to an attempt.
#[derive(Debug, Default)]
struct Fate {
    is_request_lost: bool,
    is_answer_lost: bool,
    is_overloaded: bool,
    there_ms: u64,
    back_ms: u64,
    answer: usize,
}

impl Run {
    /// Takes a request from a node to its destination, and the answer back.
    pub async fn carry(self, database: Database, delivery: Delivery) {
        let fate = self.fate(&delivery.request.destination);
        let sent = self.log_request(&delivery);
        let body = delivery.request.body.as_deref().unwrap_or_default();
        trace::event(&delivery.request.destination, &format!("request {}: {fate:?}", delivery.id), body.as_bytes());
        let mut reply = None;
        if fate.is_request_lost {
            sleep(LOST_TIME).await;
        } else {
            sleep(Duration::from_millis(WAY_MS + fate.there_ms)).await;
            let (answer, takes) = self.receive(&database, sent, &fate).await.unzip();
            reply = answer;
            let takes = takes.filter(|_| !fate.is_answer_lost).unwrap_or_default();
            sleep(takes + Duration::from_millis(WAY_MS + fate.back_ms)).await;
        }
        let mut log = self.log();
        let attempt = &mut log.requests[sent].attempt;
        (attempt.ended_micros, attempt.is_answer_lost) = (Some(trace::micros()), fate.is_answer_lost);
        delivery.finish(match reply {
            None => Err("no response arrived in time".to_owned()),
            Some(_) if fate.is_answer_lost => Err("the connection was reset".to_owned()),
            Some(reply) => Ok(reply),
        });
    }

    /// Waits for the requests that left before the queue was paused.
    pub(super) async fn await_requests(&self) {
        let answers = self.workload.routes.iter().flat_map(|route| &route.answers);
        let longest = 2 * LOST_TIME + answers.map(|answer| answer.takes).max().unwrap_or_default();
        let given_up = |sent: &RequestAttempt| sent.sent_micros + longest.as_micros() as u64;
        let is_settled = |sent: &SentRequest| {
            sent.attempt.ended_micros.unwrap_or(given_up(&sent.attempt)) + SETTLED_MICROS <= trace::micros()
        };
        while !self.log().requests.iter().all(is_settled) {
            sleep(Duration::from_micros(SETTLED_MICROS)).await;
        }
    }

    fn fate(&self, destination: &str) -> Fate {
        let mut fate = Fate::default();
        let began = self.log().began_micros;
        let ms = trace::micros().saturating_sub(began) / 1000;
        let faults = self.plan.destination_faults.iter().flatten();
        // The setup meets no fault.
        for fault in faults.filter(|fault| began > 0 && fault.covers(destination, ms)) {
            match fault.kind {
                Kind::RequestLost => fate.is_request_lost = true,
                Kind::AnswerLost => fate.is_answer_lost = true,
                Kind::Overloaded => fate.is_overloaded = true,
                Kind::RequestLateMs(ms) => fate.there_ms = ms,
                Kind::AnswerLateMs(ms) => fate.back_ms = ms,
                Kind::Answer(nth) => fate.answer = nth,
            }
        }
        fate
    }

    fn log_request(&self, Delivery { id, request, .. }: &Delivery) -> usize {
        let attempt = RequestAttempt {
            destination: request.destination.clone(),
            target: format!("{} {}", request.method, request.path).trim_end().to_owned(),
            body: request.body.clone().unwrap_or_default(),
            sent_micros: trace::micros(),
            ..RequestAttempt::default()
        };
        let route = self.workload.routes.iter().position(|route| route.values(request).is_some());
        let key = id.clone();
        let request = request.clone();
        let mut log = self.log();
        let mut known_as = request.idempotency_key().unwrap_or(id).to_owned();
        if route.is_some_and(|route| !self.workload.routes[route].obeys_keys) {
            known_as += &format!("-{}", log.requests.len());
        }
        log.requests.push(SentRequest {
            key,
            known_as,
            request,
            route,
            attempt,
            arrived_micros: None,
            version: None,
            misfit: None,
        });
        log.requests.len() - 1
    }

    /// The reply, and how long it takes. `None` if the request cannot be recorded now, and so is lost.
    async fn receive(&self, database: &Database, sent: usize, fate: &Fate) -> Option<(Reply, Duration)> {
        let arrived_micros = trace::micros();
        let SentRequest { request, route, known_as: key, .. } = self.log().requests[sent].clone();
        let route = route.map(|route| &self.workload.routes[route]);
        let values = route.and_then(|route| route.values(&request)).unwrap_or_default();
        let decided = self.log().decisions.get(&key).cloned();
        let declared = route.and_then(|route| route.answers.get(fate.answer).or(route.answers.first()));
        let is_running = decided.as_ref().is_some_and(|decided| arrived_micros < decided.ready_micros);
        let (reply, takes) = match (decided, declared) {
            _ if fate.is_overloaded => (Reply::new(503, ""), Duration::ZERO),
            _ if is_running => (Reply::new(409, ""), Duration::ZERO),
            (Some(Decision { status, headers, body, .. }), _) => {
                (Reply { headers, ..Reply::new(status, body) }, Duration::ZERO)
            }
            (None, Some(answer)) => (answer.to(&key, &values), answer.takes),
            (None, None) => (Reply::new(200, request.body.unwrap_or_default()), Duration::ZERO),
        };
        let status = reply.status;
        // The others ask the sender to try again.
        let is_final = !is_running && !matches!(status, 408 | 429 | 500..);
        if is_final {
            let ready_micros = arrived_micros + takes.as_micros() as u64;
            let decision = Decision { status, headers: reply.headers.clone(), body: reply.body.clone(), ready_micros };
            self.log().decisions.insert(key.clone(), decision);
        }
        if let Some(recording) = route.filter(|_| status < 300).and_then(|route| route.recording(&values)) {
            match record(database, &key, recording).await {
                Outcome::Succeeded { version } => self.log().requests[sent].version = Some(version),
                Outcome::Refused { code, message } if MISFITS.contains(&code.as_str()) => {
                    self.log().requests[sent].misfit = Some(message);
                }
                _ => return None,
            }
        }
        let mut log = self.log();
        let is_first = log.requests.iter().all(|other| other.known_as != key || other.attempt.status != Some(status));
        let sent = &mut log.requests[sent];
        sent.arrived_micros = Some(arrived_micros);
        sent.attempt.status = Some(status);
        sent.attempt.is_known = is_final && !is_first;
        Some((reply, takes))
    }
}

/// Commits at most once for a key.
async fn record(database: &Database, key: &str, (query, variables): (String, Value)) -> Outcome {
    let variables = Some(variables.to_string());
    let idempotency_key = Some(format!("request-{key}"));
    let request = Request { query, variables, idempotency_key, ..Request::default() };
    outcome_of(&database.execute(request.into(), &Session::admin()).await).0
}
