//! The `report` command: reruns a plan, records its timeline, and writes the HTML page.

use super::campaign::REPLAY_LIMIT;
use super::command::HtmlReport;
use super::print_info;
use super::process::{self, Outputs};
use crate::check::explain;
use crate::history::History;
use crate::plan::Plan;
use crate::report::{self, PageData};
use crate::timeline::Timeline;
use crate::verdict::{Report, Verdict};
use std::fs;
use std::path::{Path, PathBuf};

/// Runs a plan or a seed, and writes the page about it.
pub fn report(draw: &HtmlReport) -> Result<bool, String> {
    let repeat = format!("vivarium-sim replay {}", draw.source.words());
    let report = write(&draw.source.plan()?, &repeat, &draw.output)?;
    print_info(&format!("{}: {}", draw.output.display(), report.verdict.word()));
    Ok(report.verdict == Verdict::Pass)
}

/// Runs a plan, and writes the page about it.
///
/// # Errors
/// When a file cannot be written, or the run left nothing.
pub fn write(plan: &Plan, repeat: &str, page: &Path) -> Result<Report, String> {
    let kept = TempFiles::beside(page);
    let outputs = Outputs { trace: false, history: Some(kept.history.clone()), timeline: Some(kept.timeline.clone()) };
    let report = process::run(plan, REPLAY_LIMIT, &outputs);
    let (timeline, history) = kept.take();
    let (timeline, history) = (timeline?, history?);
    let page_data = PageData::new(plan, &report, (&timeline, &history), explain::explain(&history), repeat);
    fs::write(page, report::page(&page_data)).map_err(|error| format!("{}: {error}", page.display()))?;
    Ok(report)
}

/// The files that a run leaves for its page.
struct TempFiles {
    history: PathBuf,
    timeline: PathBuf,
}

impl TempFiles {
    fn beside(page: &Path) -> TempFiles {
        let named = |extension: &str| page.with_extension(format!("{}.{extension}", std::process::id()));
        TempFiles { history: named("calls"), timeline: named("record") }
    }

    /// Reads and deletes the files. A run that died left none.
    fn take(&self) -> (Result<Timeline, String>, Result<History, String>) {
        let read = |path: &Path| {
            let text = fs::read_to_string(path);
            let _ = fs::remove_file(path);
            text.map_err(|error| format!("the run wrote no recording: {}: {error}", path.display()))
        };
        let timeline = read(&self.timeline).and_then(|text| {
            serde_json::from_str(&text).map_err(|error| format!("{}: {error}", self.timeline.display()))
        });
        (timeline, read(&self.history).and_then(|text| History::parse(&text)))
    }
}
