//! Users who take their time or leave: flows that wait about as long as a `@ttl` or a job's delay, and flows that end early.
//!
//! Idle time costs about as much as the steps do. So only some seeds have waits, and these begin early.

use super::file::{self, Source};
use super::plan::{AWAITED_TTL_S_MAX, PlannedFlow, Wait};
use crate::rng::Rng;
use jiff::SignedDuration;
use std::collections::BTreeSet;

/// The flows of a seed whose delay is met.
const MET_MAX: usize = 8;
/// A wait ends at most this long after its delay. A clock may be off by a second, and the sweeper takes its time.
const OVER_MICROS_MAX: u64 = 4_000_000;
/// A wait that races with its delay ends this close to it.
const CLOSE_MICROS: u64 = 300_000;
/// A flow that starts by then may wait beyond the time of the run.
const EARLY_MICROS: u64 = 2_000_000;

/// The lifetimes of records, and all other durations that these texts have in quotes or add to a time, in microseconds.
pub(super) fn delays(workload: &file::Application, module: Option<&Source>, next: Option<&Source>) -> BTreeSet<u64> {
    let texts = workload.sources.iter().chain(module).flat_map(|source| source.text.split(['"', '\'', '`']));
    let quoted = texts.filter(|text| text.starts_with("PT")).filter_map(|text| text.parse::<SignedDuration>().ok());
    let quoted = quoted.filter_map(|duration| u64::try_from(duration.as_micros()).ok());
    let lifetimes = workload.expiring(next).into_iter().map(|(_, micros)| micros);
    let added = module.filter(|it| it.text.contains("later")).into_iter().flat_map(|it| added_micros(&it.text));
    quoted.chain(lifetimes).chain(added).filter(|micros| *micros > 0).collect()
}

/// The durations in `Date.now() + 5 * 1000`, `getTime() + 5e3`, `addSeconds(time, 5)` and `plus({ seconds: 5 })`.
fn added_micros(module: &str) -> Vec<u64> {
    let text = module.replace(|letter: char| letter.is_whitespace() || letter == '_', "");
    let after = |words: &'static str| text.split(words).skip(1);
    let millis = after("now()+").chain(after("getTime()+")).filter_map(product);
    let second_arguments = after("addSeconds(").filter_map(|arguments| Some(arguments.split_once(',')?.1));
    let seconds = second_arguments.chain(after("seconds:")).filter_map(product);
    millis.chain(seconds.map(|seconds| seconds * 1e3)).map(|millis| (millis * 1e3) as u64).collect()
}

/// The product of numbers with which a text begins.
fn product(text: &str) -> Option<f64> {
    let factors = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !".*".contains(letter)).next()?;
    factors.split('*').map(|factor| factor.parse::<f64>().ok()).product()
}

/// Changes the flows of a run of this length. Without a delay that a run can wait for, they stay as they are.
pub(super) fn draw(
    flows: &mut Vec<PlannedFlow>,
    workload: &file::Application,
    (delays, time_micros): (&BTreeSet<u64>, u64),
    rng: &mut Rng,
) {
    let delays = Vec::from_iter(delays.range(..=time_micros.max(AWAITED_TTL_S_MAX * 1_000_000)).copied());
    let Some(longest) = delays.last() else { return };
    let steps_of = |flow: &PlannedFlow| {
        workload.flows.iter().find(|declared| declared.name == flow.name).map_or(1, |declared| declared.steps.len())
    };
    if rng.chance(1, 2) {
        for flow in flows.iter_mut().filter(|flow| steps_of(flow) > 1) {
            flow.leaves_before = rng.chance(1, 8).then(|| rng.between(1, steps_of(flow) as u64 - 1) as usize);
        }
    }
    if flows.is_empty() || !rng.chance(1, 3) {
        return;
    }
    if longest + OVER_MICROS_MAX > time_micros {
        flows.truncate(flows.len().div_ceil(2));
    }
    let start_max = |delay: u64| time_micros.saturating_sub(delay + OVER_MICROS_MAX).max(EARLY_MICROS);
    let early = flows.partition_point(|flow| flow.at_micros <= start_max(*longest));
    // The first flows find what is scarce still free.
    let first = if rng.chance(2, 3) { 0 } else { rng.below(early as u64) as usize };
    let mut client = flows.iter().map(|flow| flow.client).max().unwrap_or(0);
    let mut later = Vec::new();
    for at in first..flows.len() {
        let delay = *rng.pick(&delays);
        let steps = steps_of(&flows[at]);
        let is_drawn = rng.chance(1, if steps > 1 { 2 } else { 4 });
        if !is_drawn || flows[at].at_micros > start_max(delay) || later.len() == 2 * MET_MAX {
            continue;
        }
        let wait_micros = match rng.chance(1, 4) {
            true => (delay + rng.below(2 * CLOSE_MICROS)).saturating_sub(CLOSE_MICROS),
            false => delay + rng.below(OVER_MICROS_MAX),
        };
        // Once the delay is over, one flow comes with the same values, and any other.
        for comer in [flows[at].clone(), PlannedFlow { stream: rng.below(1 << 32), ..rng.pick(flows).clone() }] {
            let at_micros = flows[at].at_micros + delay + rng.below(wait_micros.saturating_sub(delay) + CLOSE_MICROS);
            later.push(PlannedFlow { at_micros, client: flows[at].client, wait: None, leaves_before: None, ..comer });
        }
        if steps > 1 {
            let wait = Wait { before: rng.between(1, steps as u64 - 1) as usize, ms: wait_micros / 1000 };
            // A client of its own, so that it holds up no other flow.
            client += 1;
            flows[at] = PlannedFlow { client, wait: Some(wait), leaves_before: None, ..flows[at].clone() };
        }
    }
    let last_waiting = flows.iter().rposition(|flow| flow.wait.is_some()).unwrap_or(0);
    flows.truncate(flows.len().saturating_sub(later.len()).max(last_waiting + 1));
    flows.extend(later);
    flows.sort_by_key(|flow| flow.at_micros);
}

#[cfg(test)]
mod tests {
    use super::super::{Application, ApplicationPlan, Loaded, TIME_S, built_in};
    use super::*;
    use crate::plan::{Plan, Profile, RunOptions};

    const FILE: &str = r#"type Hold @collection @ttl(field: "at", after: "PT45S") { id: ID! at: DateTime! }
query Look @step(flow: "two") { holds { totalCount } }
query Again @step(flow: "two") { holds { totalCount } }"#;

    fn load(file: &str, module: Option<&str>) -> Loaded {
        let source = |text: &str| Source { name: "a".into(), text: text.into() };
        Application { files: vec![source(file)], functions: module.map(source), ..Application::default() }
            .load()
            .unwrap()
    }

    fn plans(loaded: &Loaded) -> Vec<ApplicationPlan> {
        let profile = Profile::Application;
        let options =
            RunOptions { profile, workload: None, time_s: TIME_S, mutants: vec![], images: 0, black_box: false };
        let plans = Vec::from_iter((1..=20).map(|seed| loaded.draw(seed, &options)));
        assert!(plans.iter().take(4).all(|plan| Plan::parse(&plan.print()).as_ref() == Ok(plan)));
        plans.into_iter().filter_map(|plan| plan.application).collect()
    }

    #[test]
    fn flows_wait_as_long_as_a_ttl_or_a_job_and_some_are_abandoned() {
        let plans = plans(&load(FILE, Some("tx.later('a', {}, 'PT7S'); tx.later('b', {}, 'PT9H'); tx.send('mail')")));
        let flows = || plans.iter().flat_map(|plan| &plan.flows);
        let seconds = BTreeSet::from_iter(flows().filter_map(|flow| Some(flow.wait?.ms / 1000)));
        assert!(seconds.contains(&8) && seconds.contains(&46), "{seconds:?}");
        assert!(seconds.iter().all(|s| (6..11).contains(s) || (44..49).contains(s)), "{seconds:?}");
        assert!(flows().any(|flow| flow.leaves_before == Some(1)) && flows().all(|flow| flow.at_micros < 52_000_000));
        assert!(plans.iter().all(|plan| plan.destination_faults.as_ref().is_some_and(|faults| faults.len() >= 3)));
    }

    #[test]
    fn what_is_added_to_a_time_is_a_delay() {
        let module =
            "new Date(Date.now() + 2 * 1_000); at.getTime() + 3e3; addSeconds(new Date(), 4); now.plus({ seconds: 5 });
            Date.now() + 60 * minutes";
        assert_eq!(added_micros(module), [2_000_000, 3_000_000, 4_000_000, 5_000_000]);
    }

    #[test]
    fn no_flow_waits_without_a_delay_or_in_a_built_in_application() {
        let lasting = load(&FILE.replace("PT45S", "PT15M"), None);
        let booking = built_in::load("booking").unwrap();
        for plan in [plans(&lasting), plans(booking)].concat() {
            assert!(plan.flows.iter().all(|flow| flow.wait.is_none() && flow.leaves_before.is_none()));
            assert_eq!(plan.destination_faults.is_none(), plan.functions.is_some());
        }
    }
}
