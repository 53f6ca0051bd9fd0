//! A node of an explained plan, and its forms: lines of text for people, JSON for the playground (docs/reference/http.md).

use crate::query::read::analysis::ActualStats;
use serde_json::{Map, Value, json};
use std::fmt::{self, Formatter};

/// One step of a plan, with its children.
#[derive(Debug, Default)]
pub(crate) struct PlanNode {
    /// The kind of step, as listed in docs/reference/http.md.
    pub(crate) op: &'static str,
    /// A description of the step.
    pub(crate) detail: String,
    /// The index that it reads.
    pub(crate) index: Option<String>,
    /// A performance problem and its remedy.
    pub(crate) warning: Option<String>,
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

    /// The JSON of `extensions.plan`. Unknown values are omitted.
    pub(crate) fn json(&self) -> Value {
        let mut node = Map::new();
        node.insert("op".to_owned(), json!(self.op));
        node.insert("detail".to_owned(), json!(self.detail));
        let mut optional = |name: &str, value: Option<Value>| {
            if let Some(value) = value {
                node.insert(name.to_owned(), value);
            }
        };
        optional("index", self.index.as_ref().map(|index| json!(index)));
        optional("warning", self.warning.as_ref().map(|warning| json!(warning)));
        // Integers suffice: plans are only compared and displayed.
        let whole = |number: f64| json!(number.ceil().clamp(0.0, 9e15) as u64);
        optional("estimatedRows", self.estimate.map(|estimate| whole(estimate.rows)));
        optional("estimatedCost", self.estimate.map(|estimate| whole(estimate.cost)));
        optional("actualRows", self.actual.map(|actual| json!(actual.rows)));
        optional("batches", self.actual.map(|actual| json!(actual.batches)));
        optional("micros", self.actual.map(|actual| json!(actual.micros)));
        let children: Vec<Value> = self.children.iter().map(PlanNode::json).collect();
        node.insert("children".to_owned(), Value::Array(children));
        Value::Object(node)
    }
}
