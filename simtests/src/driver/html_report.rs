//! The `report` command: reruns a plan, records its timeline, and writes the HTML page.

use super::campaign::REPLAY_LIMIT;
use super::command::HtmlReport;
use super::process::{self, Outputs};
use super::{interrupt, print_info, program};
use crate::check::explain;
use crate::history::History;
use crate::plan::Plan;
use crate::report::{self, PageData};
use crate::timeline::Timeline;
use crate::verdict::{Report, Verdict};
use std::fs;
use std::path::Path;

/// Runs a plan or a seed, and writes the page about it.
pub fn report(draw: &HtmlReport) -> Result<bool, String> {
    let repeat = format!("{} replay {}", program(), draw.source.words());
    let report = write(&draw.source.plan()?, &repeat, &draw.output)?;
    print_info(&format!("{}: {}", draw.output.display(), report.verdict.word()));
    Ok(report.verdict == Verdict::Pass)
}

/// Runs a plan, and writes the page about it.
///
/// # Errors
/// When a file cannot be written, or the run left nothing.
pub fn write(plan: &Plan, repeat: &str, page: &Path) -> Result<Report, String> {
    let (report, page_data) = record(plan, repeat, Outputs::default());
    fs::write(page, report::page(&page_data?)).map_err(|error| format!("{}: {error}", page.display()))?;
    Ok(report)
}

/// Runs a plan, and returns the content of its page, or why the run left none.
pub fn record(plan: &Plan, repeat: &str, outputs: Outputs) -> (Report, Result<PageData, String>) {
    let folder = interrupt::folder_of(std::process::id());
    let (history, timeline) = (outputs.history.unwrap_or_else(|| folder.join("history")), folder.join("timeline"));
    // If this fails, the worker reports that it cannot write there.
    let _ = fs::create_dir_all(&folder);
    let outputs = Outputs { history: Some(history.clone()), timeline: Some(timeline.clone()), ..outputs };
    let report = process::run(plan, REPLAY_LIMIT, &outputs);
    let page_data = read(&timeline, &history).map(|(timeline, history)| {
        PageData::new(plan, &report, (&timeline, &history), explain::explain(&history), repeat)
    });
    let _ = fs::remove_dir_all(&folder);
    (report, page_data)
}

fn read(timeline: &Path, history: &Path) -> Result<(Timeline, History), String> {
    let text = |path: &Path| {
        fs::read_to_string(path).map_err(|error| format!("the run wrote no recording: {}: {error}", path.display()))
    };
    let events = serde_json::from_str(&text(timeline)?).map_err(|error| format!("{}: {error}", timeline.display()))?;
    Ok((events, History::parse(&text(history)?)?))
}
