//! The checker `lost-update`: a step wrote a value that derives from an export, although another flow had changed the
//! exported value since it was read.
//!
//! The commit must have replaced that value by one of its variables. An increment or a failed condition loses nothing.

use super::past::{Answer, Commit, Past};
use super::reread::Reread;
use crate::application::file::Export;
use crate::application::record::{Finding, StepKind};
use crate::application::run::{Log, LoggedStep};
use crate::check::Violation;
use serde_json::Value;
use std::collections::BTreeSet;

/// An exported value, which can be read again at any version.
struct Source<'a> {
    past: &'a Past<'a>,
    log: &'a Log,
    /// The step that exported it.
    read: usize,
    export: &'a Export,
    /// How to read it, if that step is a mutation.
    reread: Option<Reread>,
}

/// The first lost update of each operation.
pub(super) async fn check(past: &Past<'_>, log: &Log) -> Result<Vec<Finding>, Violation> {
    let (mut findings, mut found) = (Vec::new(), BTreeSet::new());
    for (commit, step) in past.step_commits() {
        let written = &log.steps[step];
        for at in &log.declared(step).derives_from {
            let is_read = |read: &LoggedStep| read.record.flow == written.record.flow && read.place.1 == at.step;
            let Some(read) = log.steps[..step].iter().rposition(is_read) else { continue };
            if found.contains(&written.place) {
                continue;
            }
            let export = &log.declared(read).operation.exports[at.export];
            let Some(source) = Source::new(past, log, read, export).await? else { continue };
            let Some(before) = source.overwritten(commit, step).await? else { continue };
            let message = format!("{} was {before} by then", export.path.join("."));
            let related = [read].into_iter().chain(source.writer(commit.version, &before).await?).collect();
            findings.push(Finding { related, ..log.finding("lost-update", step, message) });
            found.insert(written.place);
        }
    }
    Ok(findings)
}

impl<'a> Source<'a> {
    /// `None` for an export of a mutation that cannot be followed.
    async fn new(
        past: &'a Past<'a>,
        log: &'a Log,
        read: usize,
        export: &'a Export,
    ) -> Result<Option<Source<'a>>, Violation> {
        let source = Source { past, log, read, export, reread: None };
        if log.steps[read].record.kind != StepKind::Mutation {
            return Ok(Some(source));
        }
        if export.is_id() && export.path.last().is_some_and(|key| key == "id") {
            return Ok(None);
        }
        Ok(Reread::of(past, log, read, export).await?.map(|reread| Source { reread: Some(reread), ..source }))
    }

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
        let mut written = log.declared(step).operation.stored_variables().filter_map(|name| variables.get(name));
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
        if let Some(reread) = &self.reread {
            return reread.at(self.past, version).await;
        }
        Ok(match self.past.step_answer(self.log, self.read, version).await? {
            Answer::Data(data) => Some(self.export.read(&data)),
            Answer::Refused { .. } | Answer::Unknown => None,
        })
    }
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
