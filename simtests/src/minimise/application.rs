//! The cuts that only plans of applications have. Their runs record which flows took part, so the search tries those
//! first: every later candidate is then a short run.

use super::{Search, Trial};
use crate::application::event::EventKind;
use crate::application::record::{Finding, PROVIDER, Record};
use crate::application::{ApplicationPlan, DestinationFault, DestinationFaultKind, WebhookFault, WebhookFaultKind};
use crate::plan::{Calls, Messages, Plan};
use std::collections::BTreeSet;

/// The longest pause between steps that a story should have, if the failure allows it.
const PAUSE_MICROS: u64 = 10_000;
/// The flows that are tried along with those that took part.
const NEIGHBOURS: usize = 8;
/// The rate of lost answers, per thousand, that is tried in place of all faults.
const ANSWERS_LOST: u64 = 500;
/// The length of the 503 that is tried in place of all faults.
const OVERLOAD_MS: u64 = 1_000;
/// The delay of the repeat of a webhook that is tried in place of all faults.
const REPEAT_MS: u64 = 100;
/// The other random streams with which the last flows are tried.
const STREAMS: u64 = 6;

impl<T: FnMut(&[Plan]) -> Trial> Search<T> {
    /// Removes the flows that began after the failure, and tries the rest, or those that took part, with fewer faults.
    pub(super) fn focus(&mut self, record: &Record) {
        let Some(verdict) = record.findings.iter().find(|finding| !finding.is_allowed) else { return };
        let at_failure = record.findings.iter().filter(|finding| finding.step == verdict.step);
        let named = at_failure.flat_map(|finding| finding.step.iter().chain(&finding.related));
        let involved = named.filter_map(|step| record.steps.get(*step)).map(|step| step.flow).collect();
        let involved = with_twins(&self.plan, &involved);
        let earlier = flows_before(record, verdict);
        // A migration fails at no step, and mostly on any data.
        let nearby: BTreeSet<usize> = match involved.is_empty() {
            false => earlier.iter().rev().take(NEIGHBOURS).chain(&involved).copied().collect(),
            true => (0..NEIGHBOURS).collect(),
        };
        let whole = Plan { time_s: 0, ..self.plan.clone() };
        for flows in [&involved, &nearby, &earlier] {
            let candidate = with_only(&whole, flows);
            let calls = candidate.cluster.as_ref().map(|one| one.calls).unwrap_or_default();
            // A partition or a crash may have done no more than lose an answer.
            let losing = Calls { answers_lost: ANSWERS_LOST, ..Calls::default() };
            let mut candidates = vec![calm(&candidate, Calls::default())];
            candidates
                .extend(repeated(&whole, record, verdict).map(|it| calm(&with_only(&it, flows), Calls::default())));
            candidates.extend(overloaded(&candidates[0], record, &involved));
            candidates.extend([losing, calls].map(|calls| calm(&candidate, calls)));
            candidates.push(candidate);
            candidates.dedup();
            if self.accept_first(candidates) {
                return;
            }
        }
    }

    /// Removes the migration, the faults of destinations and webhooks, the early runs, the waits, and each kind of fault of calls.
    pub(super) fn simplify_application(&mut self) {
        self.try_change(|plan| edit(plan, |application| application.migration = None));
        self.try_edit(|application| application.destination_faults.iter_mut().for_each(Vec::clear));
        self.try_edit(|application| application.flows.iter_mut().for_each(|flow| flow.wait = None));
        self.try_edit(|application| application.early_runs.iter_mut().for_each(Vec::clear));
        self.try_edit(|application| application.flows.iter_mut().for_each(|flow| flow.webhook_fault = None));
        let kinds: [fn(&mut Calls) -> &mut u64; 4] = [
            |calls| &mut calls.late,
            |calls| &mut calls.doubled,
            |calls| &mut calls.requests_lost,
            |calls| &mut calls.answers_lost,
        ];
        for rate in kinds {
            self.try_change(|plan| plan.cluster.iter_mut().for_each(|cluster| *rate(&mut cluster.calls) = 0));
        }
    }

    /// Makes the story easy to read: it starts at once, has short gaps, and its clients are numbered from 1.
    pub(super) fn tidy_application(&mut self) {
        self.drop_idle_faults();
        for index in 0..self.plan.application.as_ref().map_or(0, |one| one.flows.len().min(NEIGHBOURS)) {
            self.try_edit(|application| application.flows[index].wait = None);
            self.try_edit(|application| application.flows[index].leaves_before = None);
            self.try_edit(|application| application.flows[index].webhook_fault = None);
        }
        self.try_edit(|application| {
            let migration = application.migration.iter().map(|migration| migration.at_ms * 1000);
            let first = application.flows.iter().map(|flow| flow.at_micros).chain(migration).min().unwrap_or(0);
            application.flows.iter_mut().for_each(|flow| flow.at_micros -= first);
            application.migration.iter_mut().for_each(|migration| migration.at_ms -= first / 1000);
            application
                .early_runs
                .iter_mut()
                .flatten()
                .for_each(|run| run.at_ms = run.at_ms.saturating_sub(first / 1000));
            for fault in application.destination_faults.iter_mut().flatten() {
                fault.lasts_ms = fault.lasts_ms.saturating_sub((first / 1000).saturating_sub(fault.at_ms));
                fault.at_ms = fault.at_ms.saturating_sub(first / 1000);
            }
        });
        for part in [100, 10] {
            self.try_edit(|application| {
                let migration = application.migration.iter().map(|migration| migration.at_ms * 1000);
                let last = application.flows.iter().map(|flow| flow.at_micros).chain(migration).max().unwrap_or(0);
                if last / part >= PAUSE_MICROS {
                    application.flows.iter_mut().for_each(|flow| flow.at_micros /= part);
                    application.migration.iter_mut().for_each(|migration| migration.at_ms /= part);
                    application.destination_faults.iter_mut().flatten().for_each(|fault| fault.at_ms /= part);
                    application.early_runs.iter_mut().flatten().for_each(|run| run.at_ms /= part);
                }
            });
        }
        self.try_edit(|application| {
            application.flows.iter_mut().for_each(|flow| flow.pause_micros = flow.pause_micros.min(PAUSE_MICROS));
        });
        self.try_edit(|application| {
            let mut clients = Vec::new();
            for flow in &mut application.flows {
                if !clients.contains(&flow.client) {
                    clients.push(flow.client);
                }
                flow.client = clients.iter().take_while(|client| **client != flow.client).count() as u64 + 1;
            }
        });
    }

    /// A rate of faults may be needed only because it shifts a flow's draws. Then other streams fail without it.
    fn drop_idle_faults(&mut self) {
        let has_rates = self.plan.cluster.as_ref().is_some_and(|cluster| cluster.calls != Calls::default());
        let is_small = self.plan.application.as_ref().is_some_and(|one| one.flows.len() <= NEIGHBOURS);
        if self.over || !has_rates || !is_small {
            return;
        }
        let with_streams = |by: u64| {
            let mut plan = calm(&self.plan, Calls::default());
            edit(&mut plan, |application| application.flows.iter_mut().for_each(|flow| flow.stream ^= by));
            plan
        };
        let candidates = (1..=STREAMS).map(with_streams).collect();
        self.accept_first(candidates);
    }

    fn try_edit(&mut self, change: impl FnOnce(&mut ApplicationPlan)) {
        self.try_change(|plan| edit(plan, change));
    }
}

/// The plan without the flows that began after its failure, if it has any. `record` is that of its run.
pub fn without_later_flows(plan: &Plan, record: &Record) -> Option<Plan> {
    let verdict = record.findings.iter().find(|finding| !finding.is_allowed)?;
    Some(with_only(plan, &flows_before(record, verdict))).filter(|shorter| shorter != plan)
}

/// The flows that had begun when this was found.
fn flows_before(record: &Record, finding: &Finding) -> BTreeSet<usize> {
    let until = record.moment_of(finding).unwrap_or(u64::MAX);
    record.steps.iter().filter(|step| step.begun_micros <= until).map(|step| step.flow).collect()
}

fn with_only(plan: &Plan, flows: &BTreeSet<usize>) -> Plan {
    let mut plan = plan.clone();
    edit(&mut plan, |application| {
        let all = std::mem::take(&mut application.flows).into_iter().enumerate();
        application.flows = all.filter(|(index, _)| flows.contains(index)).map(|(_, flow)| flow).collect();
    });
    plan
}

fn edit(plan: &mut Plan, change: impl FnOnce(&mut ApplicationPlan)) {
    if let Some(application) = &mut plan.application {
        change(application);
    }
}

/// These flows, and those that draw the same values: a flow that waits has such a twin.
fn with_twins(plan: &Plan, these: &BTreeSet<usize>) -> BTreeSet<usize> {
    let flows = || plan.application.iter().flat_map(|application| &application.flows).enumerate();
    let streams = BTreeSet::from_iter(flows().filter(|(index, _)| these.contains(index)).map(|(_, flow)| flow.stream));
    flows().filter(|(_, flow)| streams.contains(&flow.stream)).map(|(index, _)| index).collect()
}

/// A crash may have done no more than hold up a request. So the first destination of these flows answers 503 as the
/// plan begins.
fn overloaded(plan: &Plan, record: &Record, flows: &BTreeSet<usize>) -> Option<Plan> {
    let is_theirs = |step: &usize| record.steps.get(*step).is_some_and(|step| flows.contains(&step.flow));
    let mut theirs = record.events.iter().filter(|event| event.steps.iter().any(is_theirs));
    let destination = theirs.find_map(|event| match &event.kind {
        EventKind::Request(attempt) => Some(attempt.destination.clone()),
        _ => None,
    })?;
    let at_ms = plan.application.as_ref()?.flows.first()?.at_micros / 1000;
    let fault = DestinationFault { destination, at_ms, lasts_ms: OVERLOAD_MS, kind: DestinationFaultKind::Overloaded };
    let mut plan = plan.clone();
    edit(&mut plan, |application| application.destination_faults = Some(vec![fault]));
    Some(plan)
}

/// A crash may have done no more than make a provider send a webhook again. So the webhook of the verdict is repeated.
fn repeated(plan: &Plan, record: &Record, verdict: &Finding) -> Option<Plan> {
    let index = verdict.step?;
    let flow = record.steps.get(index).filter(|step| step.caller == PROVIDER)?.flow;
    let step = record.steps[..index].iter().filter(|earlier| earlier.flow == flow).count();
    let fault = WebhookFault { step, kind: WebhookFaultKind::Repeated, ms: REPEAT_MS };
    let mut plan = plan.clone();
    plan.application.as_mut()?.flows.get_mut(flow)?.webhook_fault = Some(fault);
    Some(plan)
}

/// The plan without faults, except for these of calls.
fn calm(plan: &Plan, calls: Calls) -> Plan {
    let mut plan = plan.clone();
    if let Some(cluster) = &mut plan.cluster {
        cluster.faults.clear();
        cluster.isolated_faults.clear();
        cluster.skews_micros.clear();
        (cluster.messages, cluster.calls, cluster.broken_minority) = (Messages::default(), calls, None);
    }
    plan
}
