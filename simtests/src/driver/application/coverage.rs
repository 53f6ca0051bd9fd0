//! What all seeds together exercised. A step that never succeeded, or an invariant that saw no data, proves nothing.

use super::event_counts::EventCounts;
use super::exports::ExportCoverage;
use super::fields::FieldCoverage;
use super::routes::RouteCoverage;
use crate::application::AWAITED_TTL_S_MAX;
use crate::application::file::{Application, Error, Source, Warning};
use crate::application::record::{InvariantRecord, OperationCounts, Record};
use crate::report::{count, printable};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// `--allow coverage:` with this name accepts a workload that changes no data. No operation can have it.
pub const READ_ONLY: &str = "read-only";

/// The sums over the seeds.
pub struct Coverage {
    steps: Vec<OperationCounts>,
    invariants: Vec<InvariantRecord>,
    /// The number of seeds that had each finding that `--allow` accepts.
    allowed: BTreeMap<String, u64>,
    changed_data: bool,
    /// The operations that test nothing because of a mistake in the files.
    voided: BTreeMap<String, Error>,
    /// The number of seeds in which the migration was applied.
    migrated: u64,
    /// For each function or destination, the number of seeds that left a job of it, and the first reason.
    unfinished_jobs: BTreeMap<String, (u64, String)>,
    /// Requests, jobs, expiries and waits.
    pub events: EventCounts,
    /// What the `@destination`s have recorded.
    pub routes: RouteCoverage,
    /// The exports and hooks that have not run.
    pub exports: ExportCoverage,
    /// The fields that no generated step has written.
    pub fields: FieldCoverage,
}

impl Coverage {
    /// Begins with the steps and invariants of a run without flows, and counts nothing of it.
    pub fn new(calm: &Record) -> Coverage {
        let unseen = |one: &InvariantRecord| InvariantRecord {
            name: one.name.clone(),
            location: one.location.clone(),
            is_final: one.is_final,
            ..InvariantRecord::default()
        };
        let invariants = calm.invariants.iter().map(unseen).collect();
        Coverage {
            steps: calm.operations.clone(),
            invariants,
            allowed: BTreeMap::new(),
            changed_data: false,
            voided: BTreeMap::new(),
            migrated: 0,
            unfinished_jobs: BTreeMap::new(),
            events: EventCounts::default(),
            routes: RouteCoverage::new(calm),
            exports: ExportCoverage::default(),
            fields: FieldCoverage::default(),
        }
    }

    /// Adds a warning about the files.
    pub fn note(&mut self, Warning { error, voids }: Warning) {
        self.voided.extend(voids.map(|name| (name, error)));
    }

    /// Adds one seed.
    pub fn add(&mut self, record: &Record) {
        self.changed_data |= record.changed_data;
        self.events.add(record);
        self.routes.add(record);
        self.exports.add(record);
        let migration = record.migration.as_ref();
        self.migrated += u64::from(migration.is_some_and(|it| it.ended_micros.is_some() && it.refusal.is_none()));
        for (sum, step) in self.steps.iter_mut().zip(&record.operations) {
            sum.succeeded += step.succeeded;
            sum.skipped += step.skipped;
            sum.exhausted.extend(step.exhausted.iter().cloned());
            for (code, refusals) in &step.refusals {
                let known = sum.refusals.entry(code.clone());
                known.and_modify(|known| known.count += refusals.count).or_insert_with(|| refusals.clone());
            }
        }
        for (sum, invariant) in self.invariants.iter_mut().zip(&record.invariants) {
            sum.commits += invariant.commits;
            sum.saw_data |= invariant.saw_data;
            sum.has_matched |= invariant.has_matched;
            sum.users = sum.users.max(invariant.users);
            sum.blindness = sum.blindness.take().or_else(|| invariant.blindness.clone());
        }
        for (name, reason) in &record.unfinished_jobs {
            self.unfinished_jobs.entry(name.clone()).or_insert_with(|| (0, reason.clone())).0 += 1;
        }
        for finding in record.findings.iter().filter(|finding| finding.is_allowed) {
            *self.allowed.entry(format!("{}:{}", finding.checker, finding.subject)).or_default() += 1;
        }
    }

    /// The names of the steps.
    pub fn steps(&self) -> Vec<&str> {
        self.steps.iter().map(|step| step.name.as_str()).collect()
    }

    /// The names of the invariants.
    pub fn invariants(&self) -> Vec<&str> {
        self.invariants.iter().map(|invariant| invariant.name.as_str()).collect()
    }

    /// What was never exercised, except for the steps, invariants, collections and exports that are named.
    pub fn gaps(&self, excused: &[String]) -> Vec<String> {
        let steps = self.steps.iter().filter(|step| !step.is_exercised() && !excused.contains(&step.name));
        let unreached = "no seed reached it; an earlier step stops its flow, or more seeds are needed";
        let steps = steps.map(|step| gap(&never_exercised(step, unreached), &step.name));
        let invariants = self.invariants.iter().filter(|one| !excused.contains(&one.name)).filter_map(|one| {
            if let Some(words) = blindness(one).filter(|_| !one.has_matched) {
                return Some(gap(&words, &one.name));
            }
            let why = match one.commits {
                0 if self.changed_data => "was never checked: its users were gone, or its responses are unknown",
                _ if !one.saw_data => "saw only empty data",
                _ => return None,
            };
            Some(gap(&format!("{} ({}) {why}", one.name, one.location), &one.name))
        });
        let voided = self.voided.iter().filter(|(name, _)| !excused.contains(name));
        let voided = voided.map(|(name, error)| gap(&error.to_string(), name));
        let mut gaps: Vec<String> = voided.chain(steps).chain(invariants).collect();
        let others = self.routes.gaps().into_iter().chain(self.exports.gaps());
        let others = others.filter(|(_, name)| !excused.iter().any(|it| it == name));
        gaps.extend(others.map(|(words, name)| gap(&words, name)));
        if gaps.is_empty() && !self.steps.iter().any(OperationCounts::is_exercised) {
            gaps.push("no step succeeded, so nothing was tested".into());
        }
        let may_write = self.steps.iter().any(|step| !step.must_be_refused);
        if gaps.is_empty() && may_write && !self.changed_data && !excused.iter().any(|name| name == READ_ONLY) {
            gaps.push(gap("no step changed any data", READ_ONLY));
        }
        gaps
    }

    /// The checks that may have missed a bug, but fail nothing, and those of the `allowed` names that excuse nothing.
    pub fn warnings(&self, allowed: &[String]) -> Vec<String> {
        let mut warnings = Vec::new();
        for one in &self.invariants {
            warnings.extend(blindness(one).filter(|_| one.has_matched && !allowed.contains(&one.name)));
            if one.users == 1 {
                warnings.push(format!(
                    "{} ({}) was checked for only one user, so it cannot find what one user sees of another. \
                     Create more users with @setup.",
                    one.name, one.location
                ));
            }
        }

        for name in allowed.iter().filter(|name| !self.needs_excuse(name, allowed)) {
            let mut warning = format!("--allow coverage:{name} was not needed.");
            if let Some(step) = self.steps.iter().find(|step| step.name == *name && step.succeeded > 0) {
                let times = count(step.succeeded, "time");
                warning += &format!(" {name} succeeded {times}. If it must be rejected, give it @step(refused: true).");
            }
            warnings.push(warning);
        }
        warnings
    }

    fn needs_excuse(&self, name: &str, allowed: &[String]) -> bool {
        let others = Vec::from_iter(allowed.iter().filter(|other| *other != name).cloned());
        let is_blind = self.invariants.iter().any(|one| one.name == name && one.blindness.is_some());
        // Any other gap hides that of a workload which changes nothing.
        let is_read_only = name == READ_ONLY && !self.changed_data;
        is_blind || is_read_only || self.gaps(&others) != self.gaps(allowed)
    }

    /// A note for each function of which all guessed calls were refused.
    pub fn wrong_guesses(&self, workload: &Application) -> Vec<String> {
        let is_refused = |names: &[String]| self.steps.iter().all(|it| it.succeeded == 0 || !names.contains(&it.name));
        let refused = workload.guessed_calls().into_iter().filter(|(_, names)| is_refused(names));
        let note = |(function, names): (&str, Vec<String>)| {
            format!("note: no call of {function} succeeded. Give {} the values that it needs.", names[0])
        };
        refused.map(note).collect()
    }

    /// A table of the steps, and a line for each invariant, exhausted variable, unfinished job and allowed finding.
    pub fn table(&self) -> String {
        let width = self.steps.iter().map(|step| step.name.len()).max().unwrap_or(0).max("step".len());
        let mut rows = vec![format!("  {:width$}  succeeded  rejected  most common error", "step")];
        for step in &self.steps {
            let (refused, refusal) = (refused(step), commonest_refusal(step).unwrap_or_default());
            rows.push(format!("  {:width$}  {:>9}  {refused:>8}  {refusal}", step.name, step.succeeded));
        }
        let checked = |one: &InvariantRecord| match one.is_final {
            true => format!("  {} was checked at the end of {}", one.name, count(one.commits, "seed")),
            false => format!("  {} was checked after {}", one.name, count(one.commits, "commit")),
        };
        rows.extend(self.invariants.iter().map(checked));
        rows.extend(self.events.rows());
        rows.extend(self.routes.rows());
        for step in &self.steps {
            rows.extend(exhaustion(step).map(|words| format!("  {}: {words}, which stopped its flow", step.name)));
        }
        for (name, (seeds, reason)) in &self.unfinished_jobs {
            rows.push(format!("  a job of {name} was left in {}: {reason}", count(*seeds, "seed")));
        }
        if self.migrated > 0 {
            rows.push(format!("  the migration was applied in {}", count(self.migrated, "seed")));
        }
        rows.extend(
            self.allowed.iter().map(|(name, seeds)| format!("  {name} was allowed in {}", count(*seeds, "seed"))),
        );
        rows.extend(self.fields.row());
        rows.extend(never_ran(&self.exports, &self.invariants).map(|words| format!("  {words}")));
        rows.iter().map(|row| printable(row.trim_end())).collect::<Vec<_>>().join("\n")
    }

    /// The steps, for `--json`.
    pub fn json(&self) -> Value {
        let step = |step: &OperationCounts| {
            let (refused, refusal) = (refused(step), commonest_refusal(step));
            json!({ "name": step.name, "succeeded": step.succeeded, "refused": refused, "refusal": refusal })
        };
        self.steps.iter().map(step).collect()
    }
}

/// Names the exports, hooks and invariants that never ran, also those that `--allow` accepts.
pub fn never_ran(exports: &ExportCoverage, invariants: &[InvariantRecord]) -> Option<String> {
    let unchecked = invariants.iter().filter(|one| one.commits == 0).map(|one| format!("the invariant {}", one.name));
    let all = Vec::from_iter(exports.unrun().chain(unchecked));
    (!all.is_empty()).then(|| printable(&format!("never ran: {}", all.join(", "))))
}

/// Says that a step never ended as it is meant to, and why; `otherwise` is the reason if its counts have none.
pub fn never_exercised(step: &OperationCounts, otherwise: &str) -> String {
    let why = refusal_words(step).unwrap_or_else(|| otherwise.to_owned());
    let never = if step.must_be_refused { "was never rejected by the application" } else { "never succeeded" };
    printable(&format!("{} ({}) {never}: {why}", step.name, step.location))
}

/// Why a step did not succeed, if its counts tell.
pub fn refusal_words(step: &OperationCounts) -> Option<String> {
    match commonest_refusal(step) {
        Some(refusal) => Some(format!("rejected {}, mostly with {refusal}", count(refused(step), "time"))),
        None if step.skipped > 0 => Some("its `if` was always false".to_owned()),
        None => exhaustion(step),
    }
}

/// A note for each collection whose `@ttl`, before the migration or after it, outlasts a run of this length.
pub fn lasting_records(workload: &Application, next: Option<&Source>, time_s: u64) -> BTreeSet<String> {
    let lives = workload.expiring(next).into_iter().map(|(collection, micros)| (collection.name, micros / 1_000_000));
    let note = |(name, seconds): (String, u64)| {
        format!(
            "note: the @ttl of {name} is {seconds} s, so no record with a current time expires within a run. \
             To test its expiry, shorten it to a few seconds."
        )
    };
    lives.filter(|(_, seconds)| *seconds > time_s.max(AWAITED_TTL_S_MAX)).map(note).collect()
}

fn blindness(invariant: &InvariantRecord) -> Option<String> {
    let advice = "Put the condition for what is allowed under `not`, as in { not: { owner: { id: { eq: $me } } } }. \
                  To test that the reference is hidden, give it isNull: false.";
    Some(format!("{} ({}) is blind: {}. {advice}", invariant.name, invariant.location, invariant.blindness.as_ref()?))
}

fn gap(words: &str, name: &str) -> String {
    let stop = if words.ends_with(['.', '?']) { "" } else { "." };
    printable(&format!("{words}{stop} If that is intended: --allow coverage:{name}"))
}

fn exhaustion(step: &OperationCounts) -> Option<String> {
    step.exhausted.first().map(|variable| format!("${variable} ran out of unique values that fit its field"))
}

fn refused(step: &OperationCounts) -> u64 {
    step.refusals.values().map(|refusals| refusals.count).sum()
}

fn commonest_refusal(step: &OperationCounts) -> Option<String> {
    let (code, refusals) = step.refusals.iter().max_by_key(|(_, refusals)| refusals.count)?;
    Some(format!("{code}: {}", refusals.message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::application::record::Refusals;

    fn record(succeeded: u64, refusals: &[(&str, u64)]) -> Record {
        let refusal = |(code, count): &(&str, u64)| ((*code).into(), Refusals { count: *count, message: "no".into() });
        let refusals = refusals.iter().map(refusal).collect();
        let step =
            OperationCounts { name: "Buy".into(), location: "w:3".into(), succeeded, refusals, ..Default::default() };
        Record { operations: vec![step], changed_data: succeeded > 0, ..Record::default() }
    }

    #[test]
    fn a_step_must_succeed_in_some_seed() {
        let mut coverage = Coverage::new(&record(0, &[]));
        coverage.add(&record(0, &[("A", 2), ("B", 3)]));
        coverage.add(&record(0, &[("A", 2)]));
        let gap = "Buy (w:3) never succeeded: rejected 7 times, mostly with A: no.";
        assert_eq!(coverage.gaps(&[]), [format!("{gap} If that is intended: --allow coverage:Buy")]);
        assert_eq!(coverage.gaps(&["Buy".into()]), ["no step succeeded, so nothing was tested"]);
        coverage.add(&record(1, &[]));
        assert!(coverage.gaps(&[]).is_empty());
    }

    #[test]
    fn a_step_that_must_be_refused_needs_a_refusal_that_no_fault_explains() {
        let mut calm = record(0, &[]);
        calm.operations[0].must_be_refused = true;
        let mut coverage = Coverage::new(&calm);
        coverage.add(&record(0, &[("TRANSACTION_CONFLICT", 2)]));
        assert!(coverage.gaps(&[])[0].starts_with("Buy (w:3) was never rejected by the application"));
        coverage.add(&record(0, &[("FORBIDDEN", 1)]));
        assert!(coverage.gaps(&[]).is_empty());
    }

    #[test]
    fn some_step_must_change_data() {
        let mut coverage = Coverage::new(&record(0, &[]));
        coverage.add(&Record { changed_data: false, ..record(1, &[]) });
        assert_eq!(coverage.gaps(&[]), ["no step changed any data. If that is intended: --allow coverage:read-only"]);
        assert!(coverage.gaps(&[READ_ONLY.into()]).is_empty());
    }
}
