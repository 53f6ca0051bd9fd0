//! The checker `lost-update`: a step wrote a value that derives from an export, although another flow had changed the
//! exported value since it was read.
//!
//! The commit must have replaced that value by one of its variables. An increment or a failed condition loses nothing.

use super::past::{Answer, Commit, Past};
use crate::application::file::{Export, Operation, VARIABLE_MARK};
use crate::application::record::{Finding, StepKind};
use crate::application::run::{Log, LoggedStep};
use crate::check::Violation;
use serde_json::Value;
use std::collections::BTreeSet;

/// The arguments whose values replace what is stored.
const REPLACING: [&str; 3] = ["data", "update", "value"];

/// An exported value, which can be read again at any version.
struct Source<'a> {
    past: &'a Past<'a>,
    log: &'a Log,
    /// The step that exported it.
    read: usize,
    export: &'a Export,
}

/// The first lost update of each operation.
pub(super) async fn check(past: &Past<'_>, log: &Log) -> Result<Vec<Finding>, Violation> {
    let (mut findings, mut found) = (Vec::new(), BTreeSet::new());
    for (commit, step) in past.step_commits() {
        let written = &log.steps[step];
        for at in &log.declared(step).derives_from {
            let is_read = |read: &LoggedStep| read.record.flow == written.record.flow && read.place.1 == at.step;
            let Some(read) = log.steps[..step].iter().rposition(is_read) else { continue };
            // The answer of a mutation cannot be read again.
            if found.contains(&written.place) || log.steps[read].record.kind == StepKind::Mutation {
                continue;
            }
            let export = &log.declared(read).operation.exports[at.export];
            let source = Source { past, log, read, export };
            let Some(before) = source.overwritten(commit, step).await? else { continue };
            let message = format!("{} was {before} by then", export.path.join("."));
            let related = [read].into_iter().chain(source.writer(commit.version, &before).await?).collect();
            findings.push(Finding { related, ..log.finding("lost-update", step, message) });
            found.insert(written.place);
        }
    }
    Ok(findings)
}

impl Source<'_> {
    /// The value that `commit` replaced, if its flow did not know of it.
    async fn overwritten(&self, commit: &Commit, step: usize) -> Result<Option<Value>, Violation> {
        let (log, read) = (self.log, &self.log.steps[self.read].record);
        let Some(read_version) = read.outcome.version() else { return Ok(None) };
        // The flow knows what it read, and what it wrote itself since.
        let own = self.past.step_commits().filter(|(_, step)| log.steps[*step].record.flow == read.flow);
        let own = own.map(|(own, _)| own.version).filter(|version| *version < commit.version);
        let known_version = own.fold(read_version, u64::max);
        if self.past.versions(known_version + 1..commit.version).next().is_none() {
            return Ok(None);
        }
        let (Some(known), Some(before)) = (self.at(known_version).await?, self.at(commit.version - 1).await?) else {
            return Ok(None);
        };
        if known == before {
            return Ok(None);
        }
        let Some(after) = self.at(commit.version).await?.filter(|after| *after != before) else { return Ok(None) };
        let variables = &log.steps[step].record.variables;
        let mut written = replacing(&log.declared(step).operation).filter_map(|name| variables.get(name));
        Ok(written.any(|value| is_written(value, &before, &after)).then_some(before))
    }

    /// The step whose commit gave the export the `value` that it had just before `version`.
    async fn writer(&self, version: u64, value: &Value) -> Result<Option<usize>, Violation> {
        let earlier: Vec<_> = self.past.step_commits().filter(|(commit, _)| commit.version < version).collect();
        for (commit, step) in earlier.into_iter().rev() {
            if self.at(commit.version - 1).await?.as_ref() != Some(value) {
                // Otherwise a job wrote it afterwards.
                return Ok((self.at(commit.version).await?.as_ref() == Some(value)).then_some(step));
            }
        }
        Ok(None)
    }

    async fn at(&self, version: u64) -> Result<Option<Value>, Violation> {
        Ok(match self.past.step_answer(self.log, self.read, version).await? {
            Answer::Data(data) => Some(self.export.read(&data)),
            Answer::Refused { .. } | Answer::Unknown => None,
        })
    }
}

/// The variables that an operation stores.
fn replacing(operation: &Operation) -> impl Iterator<Item = &str> {
    fn variables<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
        match value {
            Value::Array(items) => items.iter().for_each(|item| variables(item, found)),
            Value::Object(members) => match members.get(VARIABLE_MARK) {
                Some(name) => found.extend(name.as_str()),
                None => members.values().for_each(|member| variables(member, found)),
            },
            _ => {}
        }
    }
    let mut found = Vec::new();
    for argument in operation.arguments.iter().filter(|argument| REPLACING.contains(&argument.name.as_str())) {
        variables(&argument.value, &mut found);
    }
    found.into_iter()
}

/// Whether `after` is the variable's value, or has gained a part of it.
fn is_written(variable: &Value, before: &Value, after: &Value) -> bool {
    let (given, old) = (leaves(variable), leaves(before));
    let is_among = |all: &[&Value], one: &Value| all.iter().any(|each| is_same(each, one));
    variable == after || leaves(after).into_iter().any(|leaf| !is_among(&old, leaf) && is_among(&given, leaf))
}

fn leaves(value: &Value) -> Vec<&Value> {
    match value {
        Value::Array(items) => items.iter().flat_map(leaves).collect(),
        Value::Object(members) => members.values().flat_map(leaves).collect(),
        leaf => vec![leaf],
    }
}

/// A decimal or a 64-bit integer may be sent as a number, and is answered as text with another scale.
fn is_same(left: &Value, right: &Value) -> bool {
    let number = |value: &Value| value.as_f64().or_else(|| value.as_str()?.parse().ok());
    left == right || number(left).is_some_and(|left| Some(left) == number(right))
}
