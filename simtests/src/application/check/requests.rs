//! The requests that destinations received: their events, `expect` for one that does not fit its collection, and
//! `duplicate` for two equal ones that were accepted under different keys.
//!
//! Equal requests are often meant: two purchases, a reminder, a poll. So both must stem from one step, and the second
//! from that step's second commit, or from a job that ran while the first still awaited its answer.

use crate::application::event::{Event, EventKind, RequestAttempt};
use crate::application::record::Finding;
use crate::application::run::{Log, SentRequest, location};
use std::collections::BTreeMap;

/// HTTP defines the others as safe to repeat.
const NOT_IDEMPOTENT: [&str; 2] = ["POST", "PATCH"];

/// Where a job or a request comes from.
pub(super) struct Origin {
    /// The step that began its chain of jobs, and the version of that commit. None for the setup and for schedules.
    pub(super) commit: Option<(usize, u64)>,
    /// Of a request.
    pub(super) number: Option<usize>,
    /// The commit that queued it.
    pub(super) queued: u64,
    /// The commit in which its function first ran.
    pub(super) done: Option<u64>,
    /// The export that gets its answer, and the context.
    pub(super) then: Option<(String, String)>,
}

/// `origins` has them by key.
pub(super) fn note(log: &mut Log, origins: &BTreeMap<String, Origin>) {
    let mut requests = std::mem::take(&mut log.requests);
    requests.sort_by_key(|sent| sent.arrived_micros.unwrap_or(sent.attempt.sent_micros));
    let mut attempts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut accepted: Vec<(&SentRequest, &Origin)> = Vec::new();
    for sent in &requests {
        // A forced recovery may have lost the commit that queued it.
        let Some(origin) = origins.get(&sent.key) else { continue };
        let count = attempts.entry(&sent.key).or_default();
        let attempt = RequestAttempt { number: origin.number.unwrap_or(0), earlier: *count, ..sent.attempt.clone() };
        *count += 1;
        let is_new = attempt.status.is_some_and(|status| status < 300)
            && accepted.iter().all(|it| it.0.known_as != sent.known_as);
        let may_double = is_new && NOT_IDEMPOTENT.contains(&sent.request.method.as_str());
        let mut equal = accepted.iter().filter(|(other, _)| may_double && other.request == sent.request);
        let repeated = equal.clone().find(|(_, other)| origin.repeats(other) || other.repeats(origin));
        let own = equal.clone().find(|(other, _)| other.key == sent.key);
        let equals = repeated.or(own).or_else(|| equal.next_back()).and_then(|(_, other)| other.number);
        let number = attempt.number;
        let micros = sent.arrived_micros.unwrap_or(attempt.sent_micros);
        let step = origin.commit.map(|(step, _)| step);
        let mut event = Event::new(micros, EventKind::Request(RequestAttempt { equals, ..attempt }), step);
        event.version = sent.version.filter(|_| is_new);
        if let Some(first) = equals.filter(|_| repeated.is_some()) {
            let destination = &sent.request.destination;
            let [one, other] = [first.min(number), first.max(number)];
            let message = format!(
                "it accepted the equal requests {one} and {other} under different keys. If that is intended: --allow \
                 duplicate:{destination}"
            );
            report(log, "duplicate", sent, &mut event, message);
        }
        if let Some(misfit) = &sent.misfit {
            report(log, "expect", sent, &mut event, format!("request {number} does not fit its collection: {misfit}"));
        }
        accepted.extend(is_new.then_some((sent, origin)));
        log.events.push(event);
    }
    log.requests = requests;
}

impl Origin {
    /// Whether an equal request of this origin does again what the first does.
    fn repeats(&self, first: &Origin) -> bool {
        let Some(((step, commit), (first_step, first_commit))) = self.commit.zip(first.commit) else { return false };
        let is_awaited = first.then.is_some() && first.done.is_none_or(|done| self.queued < done);
        step == first_step
            && first.queued < self.queued
            && (commit != first_commit || is_awaited && self.then == first.then)
    }
}

/// Keeps the first finding of each checker and destination.
fn report(log: &mut Log, checker: &str, sent: &SentRequest, event: &mut Event, message: String) {
    let subject = sent.request.destination.clone();
    if log.findings.iter().any(|finding| finding.checker == checker && finding.subject == subject) {
        return;
    }
    let declared = sent.route.map(|route| log.workload.routes[route].location());
    let of_step = event.steps.first().map(|step| location(&log.declared(*step).operation));
    let finding = Finding {
        checker: checker.to_owned(),
        subject,
        location: declared.or(of_step).unwrap_or_default(),
        message,
        step: None,
        attempt: None,
        version: None,
        related: event.steps.clone(),
        is_allowed: false,
    };
    event.findings.push(finding.name());
    log.findings.push(finding);
}
