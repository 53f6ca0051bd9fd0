//! `replay PLAN [FILES]` for the plan of an application: the same flows and faults, also with corrected files.

use super::coverage;
use super::exports::ExportCoverage;
use super::failure;
use super::migrated::{self, Migrated};
use super::options;
use super::output::{Output, warning_line};
use super::{Exit, Stop};
use crate::application::file::Source;
use crate::application::{Application, ApplicationPlan, Loaded};
use crate::driver::campaign::REPLAY_LIMIT;
use crate::driver::command::Replay;
use crate::driver::html_report;
use crate::driver::process::Outputs;
use crate::plan::Plan;
use crate::report::printable;
use crate::verdict::Verdict;
use std::path::Path;

/// Runs the plan, and prints its story if it fails.
pub(super) fn replay(arguments: &Replay, output: &Output) -> Result<Exit, Stop> {
    let plan = match &arguments.source.plan {
        Some(path) => {
            let text = std::fs::read_to_string(path);
            let text = text.map_err(|error| Stop::file(format!("cannot read {}: {error}", path.display())))?;
            Plan::parse(&text).map_err(|error| Stop::usage(format!("{}: {error}", path.display())))?
        }
        None => arguments.source.plan().map_err(Stop::usage)?,
    };
    if arguments.history.is_some() {
        let instead = "`--trace full` prints the steps of an application, and `report` draws them";
        return Err(Stop::usage(format!("--history records only Vivarium's own workloads: {instead}")));
    }
    let (plan, loaded) = corrected(plan, arguments, output)?;
    loaded.workload().warnings().iter().for_each(|warning| output.say(&warning_line(&warning.error)));
    let outputs = Outputs { trace: arguments.trace.is_some(), ..Outputs::default() };
    let (report, page_data) = html_report::record(&plan, "", outputs);
    let contents = failure::contents(&plan);
    if report.verdict == Verdict::Pass {
        let flows: Vec<&str> =
            plan.application.iter().flat_map(|it| &it.flows).map(|flow| flow.name.as_str()).collect();
        let steps = report.application.iter().flat_map(|record| &record.operations);
        for step in steps.filter(|step| !step.is_exercised() && flows.contains(&step.flow.as_str())) {
            output.say(&format!(
                "note: {}",
                coverage::never_exercised(step, "its flow stopped before it, or no response arrived")
            ));
        }
        let next = plan.application.as_ref().and_then(ApplicationPlan::next_schema);
        coverage::lasting_records(loaded.workload(), next, plan.time_s).iter().for_each(|note| output.say(note));
        loaded.module_notes().iter().for_each(|note| output.say(note));
        for (name, reason) in report.application.iter().flat_map(|record| &record.unfinished_jobs) {
            output.say(&printable(&format!("note: a job of {name} was left: {reason}")));
        }
        if let Some(record) = &report.application {
            let exports = ExportCoverage::new(record, loaded.workload());
            coverage::never_ran(&exports, &record.invariants).iter().for_each(|it| output.say(&format!("note: {it}")));
        }
        let mut migrated = Migrated::default();
        report.application.iter().for_each(|record| migrated.add(plan.seed, record));
        let allow = plan.application.as_ref().map(|it| it.allow.as_slice()).unwrap_or_default();
        let judgement = migrated.judge(allow, &mut |_| migrated::without_migration(plan.clone(), REPLAY_LIMIT));
        judgement.notes.iter().for_each(|note| output.say(&format!("note: {note}")));
        if !judgement.failures.is_empty() {
            judgement.failures.iter().for_each(|step| output.say(&format!("FAIL {step}")));
            return Ok(Exit::Found);
        }
        output.say(&format!("PASS with {contents}, trace {}. That is one schedule: `run` tries others.", report.trace));
        return Ok(Exit::Held);
    }
    let violation = failure::violation(&report);
    if failure::exit(&violation) == Exit::Usage {
        return Err(Stop::usage(violation.detail));
    }
    output.say(&failure::story(&report, page_data.as_ref().ok()).text(&format!("The plan has {contents}")));
    Ok(failure::exit(&violation))
}

fn corrected(mut plan: Plan, arguments: &Replay, output: &Output) -> Result<(Plan, Loaded), Stop> {
    let Some(planned) = &mut plan.application else {
        return Err(Stop::usage("this plan is not of an application, so it takes no files"));
    };
    if let Some(path) = &arguments.migrate {
        let migration = planned.migration.as_mut().ok_or_else(|| Stop::usage("this plan has no migration"))?;
        migration.schema = options::read(path)?;
    }
    let (files, note) = replaced(&planned.files, options::read_defining(&arguments.files)?);
    note.iter().for_each(|note| output.say(&printable(note)));
    let functions = arguments.functions.as_deref().map(options::read_module).transpose()?.or(planned.functions.take());
    let application =
        Application { files, functions, migration: planned.next_schema().cloned(), ..Application::default() };
    let loaded = application.load().map_err(Stop::usage)?;
    Ok((loaded.replace_files(plan).map_err(Stop::usage)?, loaded))
}

/// Each given file replaces the saved one with its name, in whatever folder. If one has none, they replace all,
/// and a note says so.
fn replaced(saved: &[Source], given: Vec<Source>) -> (Vec<Source>, Option<String>) {
    let mut files = saved.to_vec();
    for source in &given {
        let is_same = |other: &Source| Path::new(&other.name).file_name() == Path::new(&source.name).file_name();
        let places: Vec<usize> = (0..saved.len()).filter(|place| is_same(&saved[*place])).collect();
        match places[..] {
            [place] => files[place] = source.clone(),
            _ => {
                let names = saved.iter().map(|file| file.name.as_str()).collect::<Vec<_>>().join(", ");
                let note = format!(
                    "note: the plan's files are {names}. {} does not have the name of exactly one of them, so the \
                     given files replace them all.",
                    source.name
                );
                return (given, Some(note));
            }
        }
    }
    (files, None)
}
