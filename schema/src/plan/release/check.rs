//! Checks saved operations against a later schema.

use super::constraints::{Writes, named_fields};
use super::types::{self, ResultChange, VariableWalk};
use super::{Release, RoleApi, SavedOperation};
use crate::Catalog;
use crate::plan::Limits;
use crate::plan::document::PreparedDocument;
use apollo_compiler::Schema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// One schema, with what it has found out about the texts so far. Most releases share most of their operations.
pub struct ReleaseChecker<'a> {
    whole: &'a Catalog,
    limits: &'a Limits,
    by_roles: BTreeMap<BTreeSet<String>, Prepared<'a>>,
}

struct Prepared<'a> {
    api: RoleApi<'a>,
    by_text: BTreeMap<String, Result<PreparedDocument, String>>,
}

/// What a schema does to an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    /// How certain the harm is.
    pub severity: Severity,
    /// Complete sentences.
    pub message: String,
}

/// In descending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Severity {
    /// The server rejects the operation.
    Fails,
    /// It depends on the variables, the caller, or what the app does with the result.
    MayFail,
    /// The operation still works.
    Note,
}

impl<'a> ReleaseChecker<'a> {
    /// For the server that has this schema and these limits.
    pub fn new(whole: &'a Catalog, limits: &'a Limits) -> ReleaseChecker<'a> {
        ReleaseChecker { whole, limits, by_roles: BTreeMap::new() }
    }

    /// The findings for one operation of `release`, the most severe first.
    pub fn check(&mut self, release: &Release, operation: &SavedOperation) -> BTreeSet<Finding> {
        let whole = self.whole;
        let (schema, prepared) = self.prepare(&release.roles, &operation.text);
        let mut findings = match prepared {
            Ok(prepared) => {
                let mut findings = compare_results(release, operation, schema, prepared);
                findings.extend(compare_fields(release, whole, schema, prepared).into_iter().map(may_fail));
                findings
            }
            Err(reason) => {
                let roles = Vec::from_iter(release.roles.iter().map(String::as_str)).join(",");
                let message = format!("For role={roles}: {}", sentence(reason));
                return BTreeSet::from([Finding { severity: Severity::Fails, message }]);
            }
        };

        for role in &operation.sole_roles {
            if self.prepare(&BTreeSet::from([role.clone()]), &operation.text).1.is_err() {
                findings.insert(may_fail(format!("A caller with only the role {role} can no longer send it.")));
            }
        }
        findings
    }

    fn prepare(&mut self, roles: &BTreeSet<String>, text: &str) -> (&Schema, &Result<PreparedDocument, String>) {
        let new = || Prepared { api: RoleApi::new(self.whole, self.limits, roles), by_text: BTreeMap::new() };
        let Prepared { api, by_text } = self.by_roles.entry(roles.clone()).or_insert_with(new);
        let prepared = by_text.entry(text.to_owned()).or_insert_with(|| api.prepare(text));
        (&api.schema, prepared)
    }
}

fn compare_results(
    release: &Release,
    operation: &SavedOperation,
    schema: &Schema,
    prepared: &PreparedDocument,
) -> BTreeSet<Finding> {
    let mut findings = BTreeSet::new();
    for (path, later) in types::results(prepared) {
        let Some(saved) = operation.results.get(&path) else { continue };
        findings.extend(release.types.result_change(saved, later, schema).map(|change| match change {
            ResultChange::Incompatible => may_fail(format!("The result {path} changes from {saved} to {later}.")),
            ResultChange::ReplacedValue(value) => {
                may_fail(format!("The result {path} can now have another value in place of {value}."))
            }
            ResultChange::NewValues(values) => {
                let message = format!("The result {path} can now also be {}.", values.join(" or "));
                Finding { severity: Severity::Note, message }
            }
        }));
    }
    findings
}

fn compare_fields(release: &Release, whole: &Catalog, schema: &Schema, prepared: &PreparedDocument) -> Vec<String> {
    let walk = VariableWalk::of(&release.types, schema, prepared);
    let mut changes = release.constraints.replaced(whole, schema, &named_fields(schema, prepared, &walk.fields()));
    if prepared.operation.is_mutation() {
        changes.extend(release.constraints.tightened(whole, &Writes::of(schema, prepared, &walk.fields())));
    }
    changes.extend(walk.changes);
    changes
}

fn may_fail(message: String) -> Finding {
    Finding { severity: Severity::MayFail, message }
}

fn sentence(text: &str) -> String {
    if text.ends_with(['.', '?']) { text.to_owned() } else { format!("{text}.") }
}
