//! The workload that a server's query statistics imply: the operations that clients have sent, without their values.

use super::shape::{Inputs, Shaper, free_name};
use super::writer::Draft;
use super::{SETUP_MAX, setups};
use crate::application::file::{Api, Application, Caller, Claim, Definitions, Errors, OPERATIONS_MAX, Source};
use serde::Deserialize;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use vivarium_schema::{Catalog, counted};

/// The weight of the commonest operation. The rarest has 1, so that it still runs in a few seeds.
const WEIGHT_MAX: u64 = 100;

const HEADER: &str = "\
# The operations that clients have sent, weighted by their calls. Variables stand for their values.
# Statistics know no callers, flows or subscriptions: add `as`, join steps into flows, and add invariants.
";

/// What `vivarium sim init --from` has fetched.
#[derive(Deserialize)]
pub struct Traffic {
    /// The server's schema.
    pub schema: String,
    /// Those of all nodes that were asked.
    pub operations: Vec<Sent>,
}

/// One entry of a node's statistics.
#[derive(Deserialize)]
pub struct Sent {
    /// With `0` and `""` in place of numbers and strings.
    pub document: String,
    /// Which of the document's operations.
    pub name: Option<String>,
    /// Only the beginning of the document is there.
    pub cut: bool,
    /// How often it was executed.
    pub calls: u64,
    /// How often its answer had errors.
    pub failures: u64,
}

/// A workload file.
pub struct Written {
    /// Its content.
    pub text: String,
    /// The number of its steps.
    pub steps: usize,
    /// A line for each operation that it leaves out, with the reason. They are also comments in the text.
    pub omissions: Vec<String>,
}

/// The calls that differ only in their values.
struct Shape {
    draft: Draft,
    /// Those of the server, such as `@idempotent`.
    directives: String,
    inputs: Inputs,
    calls: u64,
    failures: u64,
}

/// The workload for the schema in these files. Without files it is for the server's schema, and begins with that.
///
/// # Errors
/// The files or the schema are invalid.
pub fn from_traffic(files: &[Source], traffic: &Traffic) -> Result<Written, Errors> {
    let served = [Source { name: "the server's schema".to_owned(), text: traffic.schema.clone() }];
    let definitions = Definitions::parse(if files.is_empty() { &served[..] } else { files })?;
    let catalog = definitions.catalog(None)?;
    let api = Caller::Admin.api(&catalog);
    let (shapes, mut omissions) = shapes(&catalog, &api, &traffic.operations);
    let setups = setups(&catalog, &api);
    let mut names = BTreeSet::from_iter(catalog.collections.iter().map(|each| format!("SetUp{}", each.name)));
    let most = shapes.first().map_or(0, |shape| shape.calls).max(WEIGHT_MAX);
    let mut steps = Vec::new();
    for mut shape in shapes {
        shape.draft.name = free_name(&shape.draft.name, &mut names);
        let weight = shape.calls.saturating_mul(WEIGHT_MAX).div_ceil(most).clamp(1, WEIGHT_MAX);
        let step = match steps.len() < OPERATIONS_MAX - SETUP_MAX {
            true => shape.step(&definitions.schema.text, &catalog, weight),
            false => Err(format!("a workload has at most {OPERATIONS_MAX} operations")),
        };
        match step {
            Ok(step) => steps.push(step),
            Err(reason) => omissions.push(omission(&shape.draft.name, shape.calls, &reason)),
        }
    }
    let schema = if files.is_empty() { format!("\n{}\n", traffic.schema.trim()) } else { String::new() };
    let comments: String = omissions.iter().map(|line| format!("# {line}\n")).collect();
    let text = format!("{HEADER}{comments}{schema}\n{}\n{}", setups.join("\n"), steps.join("\n"));
    Ok(Written { text, steps: steps.len(), omissions })
}

/// The commonest first, and the lines of the entries that have none.
fn shapes(catalog: &Catalog, api: &Api, entries: &[Sent]) -> (Vec<Shape>, Vec<String>) {
    let mut shapes: Vec<Shape> = Vec::new();
    let mut omissions = Vec::new();
    for sent in entries {
        match Shape::of(catalog, api, sent) {
            Ok(new) => match shapes.iter_mut().find(|known| known.text() == new.text()) {
                Some(known) => {
                    known.calls = known.calls.saturating_add(new.calls);
                    known.failures = known.failures.saturating_add(new.failures);
                }
                None => shapes.push(new),
            },
            Err(reason) => {
                omissions.push(omission(sent.name.as_deref().unwrap_or("an operation"), sent.calls, &reason))
            }
        }
    }
    shapes.sort_by_key(|shape| Reverse(shape.calls));
    (shapes, omissions)
}

fn omission(name: &str, calls: u64, reason: &str) -> String {
    let calls = counted(calls, "call");
    crate::report::printable(&format!("Left out {name}, with {calls}: {}.", reason.trim_end_matches('.')))
}

impl Shape {
    fn of(catalog: &Catalog, api: &Api, sent: &Sent) -> Result<Shape, String> {
        if sent.cut {
            return Err("the statistics keep only the beginning of so long a document".to_owned());
        }
        let sources = [Source { name: "document".to_owned(), text: sent.document.clone() }];
        let definitions = Definitions::parse(&sources).map_err(|errors| errors.0[0].message.clone())?;
        let mut operations = definitions.operations.iter().map(|operation| &operation.node);
        let name = sent.name.as_deref();
        let operation =
            operations.find(|each| name.is_none_or(|name| each.name.as_ref().is_some_and(|own| *own == name)));
        let operation = operation.ok_or("it is missing from its document")?;
        let (draft, directives, inputs) = Shaper::draft((catalog, api), &definitions, operation)?;
        if draft.body.starts_with("__") && draft.body.lines().all(|line| line.trim_start().starts_with("__")) {
            return Err("it reads only the schema".to_owned());
        }
        Ok(Shape { draft, directives, inputs, calls: sent.calls, failures: sent.failures })
    }

    fn text(&self) -> String {
        self.draft.text(&self.directives)
    }

    /// Its text as a step that is valid in `schema`. An admin sends it, unless it needs the defaults of a user.
    fn step(&self, schema: &str, catalog: &Catalog, weight: u64) -> Result<String, String> {
        if self.failures >= self.calls {
            return Err("it has never succeeded".to_owned());
        }
        let checked = |draft: &Draft, caller: &str| -> Result<String, String> {
            let text = draft.text(&format!("{} @step({caller}weight: {weight})", self.directives));
            let source = |name: &str, text: &str| Source { name: name.to_owned(), text: text.to_owned() };
            let parsed = Application::parse(&[source("schema", schema), source("step", &text)]);
            parsed.map(|_| text).map_err(|errors| errors.0[0].message.clone())
        };
        match self.inputs.needs_user {
            true => checked(&self.with_claims(catalog), "as: \"user\", ").or_else(|_| checked(&self.draft, "")),
            false => checked(&self.draft, ""),
        }
    }

    /// Its draft, in which a field that rules compare with a claim gets that claim. They would refuse a drawn value.
    fn with_claims(&self, catalog: &Catalog) -> Draft {
        let (claims, mut draft) = (Claim::all(catalog), self.draft.clone());
        for declaration in &mut draft.variables {
            let variable = declaration.split(':').next().unwrap_or_default();
            let Some(filled) = self.inputs.fields.get(variable) else { continue };
            if let Some(claim) = claims.iter().find(|claim| claim.fields.iter().any(|field| filled.contains(field))) {
                declaration.push_str(&format!(" @draw(expr: \"{}\")", Claim::variable(&claim.path)));
            }
        }
        draft
    }
}
