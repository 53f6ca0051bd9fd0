//! A failed run of an application: minimised, saved with its page, and told as a story.

use super::output::Output;
use super::{Exit, Stop};
use crate::application::record::{Blame, Record};
use crate::application::{DestinationFault, WebhookFaultKind};
use crate::check::Violation;
use crate::driver::process::Outputs;
use crate::driver::{html_report, program, shrink};
use crate::minimise::Size;
use crate::plan::{Messages, Plan};
use crate::report::{self, PageData, Story, count, printable};
use crate::verdict::{Report, Verdict};
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// With more kinds of faults than this, only their number is given.
const KINDS_NAMED_MAX: usize = 2;

/// A run that did not pass.
pub(super) struct Failure {
    /// Its plan.
    pub plan: Plan,
    /// Its report.
    pub report: Report,
}

/// What is done with a failure.
pub(super) struct Handling<'a> {
    /// The time for minimising it.
    pub budget: Duration,
    /// The number of parallel runs.
    pub jobs: usize,
    /// Where its plan and its page are saved.
    pub folder: Option<&'a Path>,
}

/// A failure that has been told.
pub(super) struct Told {
    /// What was violated.
    pub violation: Violation,
    /// The story.
    pub text: String,
    /// Why its files are missing.
    pub unsaved: Option<Stop>,
}

impl Failure {
    /// Minimises it, saves it, and prints its story.
    pub fn tell(self, handling: &Handling, output: &mut Output) -> Told {
        let (seed, violation) = (self.plan.seed, violation(&self.report));
        let (plan, is_minimal) = self.minimise(handling, output);
        let path = handling.folder.map(|folder| folder.join(format!("{seed}.toml")));
        let name = path.as_ref().map_or_else(|| format!("{seed}.toml"), |path| path.display().to_string());
        // Without a folder the playground has started this program, and its user has the packaged command.
        let repeat = format!("{} replay {name}", if path.is_some() { program() } else { "vivarium sim" });
        // A run that hung or died would do so again, and leave nothing.
        let has_ended = !matches!(self.report.verdict, Verdict::Unknown { .. });
        let page_data = has_ended.then(|| html_report::record(&plan, &repeat, Outputs::default()).1.ok()).flatten();
        let story = story(&self.report, page_data.as_ref());
        let how = match is_minimal {
            _ if plan == self.plan => "with",
            true => "minimised to",
            false => "cut short by --minimise-s at",
        };
        let mut text = story.text(&format!("Seed {seed}, {how} {}", contents(&plan)));
        let (plan, page) = (plan.print(), page_data.as_ref().map(report::page));
        let saved = path.as_deref().map(|path| save(path, &plan, page.as_deref()));
        if let (Some(path), Some(Ok(()))) = (&path, &saved) {
            let look = page.as_ref().map(|_| format!("      look  {}", path.with_extension("html").display()));
            text = format!("{text}\n{}", printable(&format!("  repeat  {repeat}{}", look.unwrap_or_default())));
        }
        output.say(&text);
        output.event(&json!({
            "event": "failure", "seed": seed, "checker": violation.checker, "name": violation.class,
            "of_vivarium": story.of_vivarium, "headline": story.headline, "story": text, "plan": plan, "page": page,
        }));
        Told { violation, text, unsaved: saved.and_then(Result::err) }
    }

    /// The smallest plan found, and whether the search for it came to its end.
    fn minimise(&self, handling: &Handling, output: &mut Output) -> (Plan, bool) {
        let Verdict::Fail { violation } = &self.report.verdict else { return (self.plan.clone(), false) };
        if handling.budget.is_zero() {
            return (self.plan.clone(), false);
        }
        let seed = self.plan.seed;
        let mut progress = |plan: &Plan, runs: usize| {
            let Size { operations, faults, .. } = Size::of(plan);
            output.progress(&format!("seed {seed} fails; minimising: {}", count(operations as u64, "flow")));
            output.event(
                &json!({ "event": "minimising", "seed": seed, "runs": runs, "flows": operations, "faults": faults }),
            );
        };
        progress(&self.plan, 0);
        let limits = shrink::Limits { budget: handling.budget, jobs: handling.jobs };
        let found = shrink::shrink(&self.plan, &self.report, violation, limits, &mut progress);
        (found.small, found.is_complete)
    }
}

/// What a run that did not pass violated.
pub(super) fn violation(report: &Report) -> Violation {
    match &report.verdict {
        Verdict::Fail { violation } => violation.clone(),
        Verdict::Invalid { reason } | Verdict::Unknown { reason } => {
            Violation::new("run", report.verdict.word(), reason)
        }
        Verdict::Pass => unreachable!("a run that passed violated nothing"),
    }
}

/// The exit code for a violation.
pub(super) fn exit(violation: &Violation) -> Exit {
    match Blame::of(&violation.checker) {
        Blame::Application => Exit::Found,
        Blame::Input => Exit::Usage,
        Blame::Vivarium => Exit::Vivarium,
    }
}

/// The story of the page, which knows the faults, or else what the report alone tells.
pub(super) fn story(report: &Report, page_data: Option<&PageData>) -> Story {
    let of_page = page_data.and_then(|page| page.application.as_ref()?.story.clone());
    of_page.unwrap_or_else(|| {
        Story::new(&violation(report), report.application.as_ref().unwrap_or(&Record::default()), &[])
    })
}

/// The flows and faults of a plan, as in `2 flows and no fault`.
pub(super) fn contents(plan: &Plan) -> String {
    let mut kinds = BTreeSet::new();
    if let Some(cluster) = &plan.cluster {
        kinds.extend(cluster.faults.iter().map(|scheduled| report::fault_kind(&scheduled.fault)));
        let others = [
            (cluster.calls.answers_lost > 0, "lost responses"),
            (cluster.calls.requests_lost > 0, "lost requests"),
            (cluster.calls.late > 0, "late calls"),
            (cluster.calls.doubled > 0, "doubled requests"),
            (cluster.messages != Messages::default(), "faulty messages between nodes"),
            (cluster.skews_micros.iter().any(|skew| *skew != 0), "wrong clocks"),
            (cluster.broken_minority.is_some(), "a broken minority"),
            (cluster.lost_majority.is_some(), "a lost majority"),
            (!cluster.isolated_faults.is_empty(), "faults after healing"),
        ];
        kinds.extend(others.into_iter().filter(|(is_on, _)| *is_on).map(|(_, name)| name.to_owned()));
    }
    let of_destinations = plan.application.iter().flat_map(|application| &application.destination_faults).flatten();
    kinds.extend(of_destinations.map(DestinationFault::words));
    if let Some(application) = &plan.application {
        let early = application.early_runs.iter().flatten();
        kinds.extend(early.map(|run| format!("early runs of {}", run.schedule.as_deref().unwrap_or("jobs"))));
        kinds.extend(application.flows.iter().filter_map(|flow| flow.webhook_fault).map(|fault| match fault.kind {
            WebhookFaultKind::Late => "late webhooks".to_owned(),
            WebhookFaultKind::Repeated => "repeated webhooks".to_owned(),
        }));
    }
    let faults = match kinds.len() {
        0 => "no fault".to_owned(),
        many @ 1..=KINDS_NAMED_MAX => {
            format!("{} of fault ({})", count(many as u64, "kind"), Vec::from_iter(kinds).join(", "))
        }
        many => format!("{many} kinds of fault"),
    };
    format!("{} and {faults}", count(Size::of(plan).operations as u64, "flow"))
}

fn save(path: &Path, plan: &str, page: Option<&str>) -> Result<(), Stop> {
    let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
    folder.and_then(|()| fs::write(path, plan)).map_err(|error| Stop::write(path, &error))?;
    let path = path.with_extension("html");
    page.map_or(Ok(()), |page| fs::write(&path, page)).map_err(|error| Stop::write(&path, &error))
}
