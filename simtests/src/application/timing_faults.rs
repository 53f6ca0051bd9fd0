//! The faults that come at the wrong time: jobs and schedules that run early, and webhooks that are late or repeated.

use super::DestinationFault;
use super::file;
use super::plan::{EarlyRun, PlannedFlow, WebhookFault, WebhookFaultKind};
use crate::rng::Rng;

/// A seed has up to this many series of early runs for its jobs, and as many for each schedule.
const SERIES_MAX: u64 = 3;
/// The runs of a series. A later one meets what an earlier one has left unfinished.
const RUNS_MAX: u64 = 3;
/// The range of the time before each run of a series.
const GAP_MS: (u64, u64) = (100, 3_200);
/// The range of the delay of a webhook or its repeat. The longest are longer than any pause between two steps.
const DELAY_MS: (u64, u64) = (50, 3_200);

/// A series begins with a flow, or with a fault of a destination.
pub(super) fn early_runs(
    workload: &file::Application,
    has_delayed_jobs: bool,
    flows: &[PlannedFlow],
    faults: &[DestinationFault],
    rng: &mut Rng,
) -> Vec<EarlyRun> {
    let schedules = workload.catalog.logic.schedules.iter().map(|schedule| Some(schedule.run.clone()));
    let mut runs = Vec::new();
    if flows.is_empty() {
        return runs;
    }
    for schedule in schedules.chain(has_delayed_jobs.then_some(None)) {
        for _ in 0..rng.between(0, SERIES_MAX) {
            let mut at_ms = match faults {
                [_, ..] if rng.chance(1, 2) => rng.pick(faults).at_ms,
                _ => rng.pick(flows).at_micros / 1000,
            };
            for _ in 0..rng.between(1, RUNS_MAX) {
                at_ms += rng.spread(GAP_MS.0, GAP_MS.1);
                runs.push(EarlyRun { at_ms, schedule: schedule.clone() });
            }
        }
    }
    runs.sort_by_key(|run| run.at_ms);
    runs
}

/// Gives a fault to one in three of the flows that have a webhook.
pub(super) fn disturb_webhooks(flows: &mut [PlannedFlow], workload: &file::Application, rng: &mut Rng) {
    for flow in flows {
        let steps = workload.flows.iter().filter(|declared| declared.name == flow.name).flat_map(|it| &it.steps);
        let webhooks = Vec::from_iter(steps.enumerate().filter(|(_, step)| step.webhook.is_some()).map(|(at, _)| at));
        if !webhooks.is_empty() && rng.chance(1, 3) {
            flow.webhook_fault = Some(WebhookFault {
                step: *rng.pick(&webhooks),
                kind: *rng.pick(&[WebhookFaultKind::Late, WebhookFaultKind::Repeated]),
                ms: rng.spread(DELAY_MS.0, DELAY_MS.1),
            });
        }
    }
}
