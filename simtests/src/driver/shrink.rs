//! The `minimise` command: runs candidate plans in worker processes within a time budget.

use super::command::Minimise;
use super::process::{self, Outputs};
use super::{campaign, print_failure, print_info, program};
use crate::application::{built_in, generated};
use crate::check::Violation;
use crate::minimise::{self, Size, Trial};
use crate::plan::Plan;
use crate::verdict::{Report, Verdict};
use std::fs;
use std::time::{Duration, Instant};

/// A candidate's timeout, as a multiple of the original plan's run time.
const TIMEOUT_FACTOR: u32 = 4;
/// The minimum timeout of a candidate.
const TIMEOUT_MIN: Duration = Duration::from_secs(10);

/// Minimises a saved plan.
pub fn minimise(arguments: &Minimise) -> Result<bool, String> {
    let plan = Plan::read(&arguments.plan)?;
    let report = process::run(&plan, campaign::REPLAY_LIMIT, &Outputs::default());
    let Verdict::Fail { violation } = &report.verdict else {
        print_failure(&report, "this command");
        return Err("only a failing plan can be minimised".into());
    };
    let limits = Limits { budget: Duration::from_secs(arguments.budget), jobs: arguments.jobs };
    let Found { small, runs, .. } = shrink(&plan, &report, violation, limits, &mut |_, _| {});
    let output = arguments.output.clone().unwrap_or_else(|| arguments.plan.with_extension("min.toml"));
    fs::write(&output, small.print()).map_err(|error| format!("{}: {error}", output.display()))?;
    let is_of_user = plan.application.as_ref().is_some_and(|it| !built_in::has(&it.files) && !generated::has(it));
    let trace = if is_of_user { "" } else { " --trace full" };
    print_info(&format!("{} ({}): {runs} runs", violation.checker, violation.class));
    print_info(&format!("  before  {}", Size::of(&plan)));
    print_info(&format!("  after   {}", Size::of(&small)));
    print_info(&format!("  kept    {}", output.display()));
    print_info(&format!("  repeat  {} replay {}{trace}", program(), output.display()));
    print_info(&format!("  draw    {} report {} -o report.html", program(), output.display()));
    if !is_of_user {
        print_info("To keep it as a regression test, before the fix:");
        print_info(&format!("  cp {} simtests/regress/NAME.toml", output.display()));
        print_info("  and start the file with a comment that explains what it guards");
    }
    if arguments.print {
        print_info(&small.print());
    }
    Ok(true)
}

/// What a search may use.
#[derive(Clone, Copy)]
pub struct Limits {
    /// The search ends after this time.
    pub budget: Duration,
    /// The number of parallel runs.
    pub jobs: usize,
}

/// What a search found.
pub struct Found {
    /// The smallest plan that fails.
    pub small: Plan,
    /// The number of candidates that ran.
    pub runs: usize,
    /// False if the budget ended the search.
    pub is_complete: bool,
}

/// Minimises a plan that failed with this report. `progress` gets each smaller plan, and the number of runs so far.
pub fn shrink(
    plan: &Plan,
    report: &Report,
    violation: &Violation,
    limits: Limits,
    progress: &mut dyn FnMut(&Plan, usize),
) -> Found {
    let deadline = Instant::now() + limits.budget;
    let limit = TIMEOUT_MIN.max(TIMEOUT_FACTOR * Duration::from_millis(report.wall_ms));
    let mut runs = 0;
    let mut record = report.application.clone();
    let mut small = minimise::minimise(plan, report.application.as_ref(), |candidates| {
        if Instant::now() >= deadline {
            return Trial::Over;
        }
        let mut failing = Vec::new();
        process::run_all(candidates.iter().cloned(), limits.jobs, limit, |candidate, report| {
            runs += 1;
            if is_same(&report, violation) {
                failing.push((candidate.clone(), report.application));
            }
            failing.is_empty() && Instant::now() < deadline
        });
        // The first in order, not in time, so that the result does not depend on the machine's load.
        for (place, candidate) in candidates.iter().enumerate() {
            if let Some((_, recorded)) = failing.iter_mut().find(|(failed, _)| failed == candidate) {
                record = recorded.take();
                progress(candidate, runs);
                return Trial::Fails(place);
            }
        }
        Trial::Holds
    });
    let is_complete = Instant::now() < deadline;
    // A cut may have moved the failure forward. This one run is worth its time even after the budget.
    if let Some(shorter) = record.and_then(|record| minimise::without_later_flows(&small, &record)) {
        runs += 1;
        if is_same(&process::run(&shorter, limit, &Outputs::default()), violation) {
            small = shorter;
        }
    }
    Found { small, runs, is_complete }
}

/// True when a run failed as the first one did: the same checker, the same class.
fn is_same(report: &Report, wanted: &Violation) -> bool {
    match &report.verdict {
        Verdict::Fail { violation } => violation.checker == wanted.checker && violation.class == wanted.class,
        _ => false,
    }
}
