//! A node of an explained plan, and its forms: lines of text for people, JSON for the playground (docs/reference/http.md).

use crate::query::read::analysis::ActualStats;
use crate::scalar::write_string;
use std::fmt::{self, Display, Formatter};

/// One step of a plan, with its children.
#[derive(Debug, Default)]
pub(crate) struct PlanNode {
    /// The kind of step, as listed in docs/reference/http.md.
    pub(crate) op: &'static str,
    /// A description of the step.
    pub(crate) detail: String,
    /// The index that it reads.
    pub(crate) index: Option<String>,
    /// The collection that it scans.
    pub(crate) collection: Option<String>,
    /// A performance problem and its remedy.
    pub(crate) warning: Option<String>,
    /// The directives of the indexes that the warning suggests.
    pub(crate) missing_indexes: Vec<String>,
    pub(crate) estimate: Option<Estimate>,
    /// Its measurements, if it was executed.
    pub(crate) actual: Option<ActualStats>,
    pub(crate) children: Vec<PlanNode>,
}

/// The planner's estimate for a step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Estimate {
    pub(crate) rows: f64,
    /// In units of one index entry read.
    pub(crate) cost: f64,
}

impl PlanNode {
    pub(crate) fn new(op: &'static str, detail: String) -> PlanNode {
        PlanNode { op, detail, ..PlanNode::default() }
    }

    /// Appends a line for each node.
    pub(super) fn lines(&self, out: &mut Formatter<'_>, depth: usize) -> fmt::Result {
        write!(out, "{:indent$}{}", "", self.detail, indent = depth * 2)?;
        if let Some(Estimate { rows, cost }) = self.estimate {
            write!(out, ", rows~{:.0} cost~{:.0}", rows.ceil(), cost.ceil())?;
        }
        if let Some(ActualStats { rows, micros, batches }) = self.actual {
            write!(out, ", was rows={rows} batches={batches} micros={micros}")?;
        }
        writeln!(out)?;
        self.children.iter().try_for_each(|child| child.lines(out, depth + 1))
    }

    /// The JSON of `extensions.plan`. It is written as text, because a tree of values takes ten times as much.
    pub(crate) fn json(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.write_json(&mut out);
        out
    }

    /// Unknown values are omitted.
    fn write_json(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(b"{\"op\":");
        write_string(self.op, out);
        write_text("detail", &self.detail, out);
        if let Some(index) = &self.index {
            write_text("index", index, out);
        }
        if let Some(collection) = &self.collection {
            write_text("collection", collection, out);
        }
        if let Some(warning) = &self.warning {
            write_text("warning", warning, out);
            if !self.missing_indexes.is_empty() {
                out.extend_from_slice(b",\"missingIndexes\":");
                serde_json::to_writer(&mut *out, &self.missing_indexes).expect("a vector takes everything");
            }
        }
        if let Some(Estimate { rows, cost }) = self.estimate {
            // Integers suffice: plans are only compared and displayed.
            let whole = |number: f64| number.ceil().clamp(0.0, 9e15) as u64;
            write_number("estimatedRows", whole(rows), out);
            write_number("estimatedCost", whole(cost), out);
        }
        if let Some(ActualStats { rows, micros, batches }) = self.actual {
            write_number("actualRows", rows, out);
            write_number("batches", batches, out);
            write_number("micros", micros, out);
        }

        out.extend_from_slice(b",\"children\":[");
        for (at, child) in self.children.iter().enumerate() {
            if at > 0 {
                out.push(b',');
            }
            child.write_json(out);
        }
        out.extend_from_slice(b"]}");
    }
}

fn write_text(name: &str, text: &str, out: &mut Vec<u8>) {
    out.extend_from_slice(format!(",\"{name}\":").as_bytes());
    write_string(text, out);
}

fn write_number(name: &str, number: impl Display, out: &mut Vec<u8>) {
    out.extend_from_slice(format!(",\"{name}\":{number}").as_bytes());
}
