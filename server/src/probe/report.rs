//! The result of a probe, as `--json` prints it.

use serde::Serialize;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::rc::Rc;

/// The kind of a line that is no finding.
pub const UNTRIED: &str = "untried";

/// All that a probe has found.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// In the order of their texts.
    pub lines: Vec<Line>,
    pub writes_tried: usize,
    pub collections: usize,
    pub collections_built: usize,
    /// The functions, which it does not call.
    pub functions: BTreeSet<String>,
    /// The writes that come before every story.
    pub worlds: Vec<Rc<Step>>,
}

/// One finding. Its kind and its text identify it, and contain no id, no made-up value and no line number.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Line {
    pub kind: &'static str,
    pub text: String,
    /// The collection whose records it is about. `None` for `untried`.
    pub collection: Option<String>,
    pub is_new: bool,
    /// For `untried`: the message of the first failure.
    pub cause: Option<String>,
    /// Together they show all that the text says.
    pub stories: Vec<Story>,
}

/// Writes after which Bob has rights.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Story {
    /// The id of Bob's record. A visitor has none.
    pub user: Option<String>,
    pub steps: Vec<Rc<Step>>,
    pub rights: Vec<ShownRight>,
    /// The lines of the rules that give these rights.
    pub rule_lines: BTreeSet<usize>,
}

/// One mutation.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Step {
    /// An admin's write prepares the scene. The others are Bob's.
    pub is_admin: bool,
    /// Without the values that no rule reads.
    pub text: String,
    pub query: String,
    pub variables: Json,
    /// The text that stands for the id of the new record in later variables.
    pub creates: Option<String>,
    /// The lines of the rules that allow it.
    pub rule_lines: BTreeSet<usize>,
}

/// A right to one record, or to one of its fields.
#[derive(Serialize)]
pub struct ShownRight {
    pub operation: &'static str,
    pub collection: String,
    pub field: Option<String>,
    pub id: String,
}

impl Report {
    /// Adds what a probe with fewer records has found.
    pub fn with_findings_of(mut self, other: Report) -> Report {
        self.lines.extend(other.lines.into_iter().filter(|line| line.kind != UNTRIED));
        self.lines.sort_by_key(Line::identity);
        self.lines.dedup_by_key(|line| line.identity());
        self.writes_tried += other.writes_tried;
        self
    }
}

impl Line {
    /// The line as the file of accepted lines has it.
    pub fn identity(&self) -> String {
        format!("{:<7} {}", self.kind, self.text)
    }
}
