//! `replay PLAN [FILES]` for the plan of an application: the same flows and faults, also with corrected files.

use super::coverage;
use super::failure;
use super::options;
use super::output::Output;
use super::{Exit, Stop};
use crate::application::Application;
use crate::application::file::Source;
use crate::driver::command::Replay;
use crate::driver::html_report;
use crate::driver::process::Outputs;
use crate::plan::Plan;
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
    let plan = corrected(plan, arguments)?;
    let outputs = Outputs { trace: arguments.trace.is_some(), history: arguments.history.clone(), timeline: None };
    let (report, page_data) = html_report::record(&plan, "", outputs);
    let contents = failure::contents(&plan);
    if report.verdict == Verdict::Pass {
        let flows: Vec<&str> =
            plan.application.iter().flat_map(|it| &it.flows).map(|flow| flow.name.as_str()).collect();
        let steps = report.application.iter().flat_map(|record| &record.operations);
        for step in steps.filter(|step| step.succeeded == 0 && flows.contains(&step.flow.as_str())) {
            output.say(&format!(
                "note: {}",
                coverage::never_succeeded(step, "its flow ended before it, or no answer came")
            ));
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

fn corrected(mut plan: Plan, arguments: &Replay) -> Result<Plan, Stop> {
    let Some(planned) = &mut plan.application else {
        return Err(Stop::usage("this plan is not of an application, so it takes no files"));
    };
    if let Some(path) = &arguments.migrate {
        let migration = planned.migration.as_mut().ok_or_else(|| Stop::usage("this plan has no migration"))?;
        migration.schema = options::read(path)?;
    }
    let application = Application {
        files: replaced(&planned.files, options::read_defining(&arguments.files)?),
        migration: planned.migration.as_ref().map(|migration| migration.schema.clone()),
        nodes: None,
        allow: Vec::new(),
    };
    application.load().and_then(|loaded| loaded.replace_files(plan)).map_err(Stop::usage)
}

/// Each given file replaces the saved one with its name, in whatever folder. If one has none, they replace all.
fn replaced(saved: &[Source], given: Vec<Source>) -> Vec<Source> {
    let mut files = saved.to_vec();
    for source in &given {
        let is_same = |other: &Source| Path::new(&other.name).file_name() == Path::new(&source.name).file_name();
        let places: Vec<usize> = (0..saved.len()).filter(|place| is_same(&saved[*place])).collect();
        match places[..] {
            [place] => files[place] = source.clone(),
            _ => return given,
        }
    }
    files
}
