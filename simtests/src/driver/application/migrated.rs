//! Steps that never succeed after the migration, although they stay valid: a new rule or constraint may refuse them.
//!
//! A step may also fail late in a run because the stock is gone. So the same seeds run again without the migration,
//! and it is blamed only if the same flows succeed there.

use super::coverage::refusal_words;
use crate::application::record::{OperationCounts, Record, StepRecord};
use crate::driver::process::{self, Outputs};
use crate::plan::Plan;
use crate::report::{count, printable};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most seeds that run again for one step.
const SEEDS_MAX: usize = 8;
/// Fewer successes without the migration may be the luck of another schedule.
const SUCCESSES_MIN: u64 = 3;

/// The flows that began after the migration, over all seeds.
#[derive(Default)]
pub struct Migrated {
    /// In file order.
    steps: Vec<Step>,
}

struct Step {
    /// In those flows.
    counts: OperationCounts,
    has_ever_succeeded: bool,
    /// The lowest seeds that have such flows of this step, each with their indexes.
    flows: BTreeMap<u64, BTreeSet<usize>>,
}

/// What is said about the steps that succeeded only before the migration.
#[derive(Default)]
pub struct Judgement {
    /// Those that the migration stops.
    pub failures: Vec<String>,
    /// Those that may have stopped anyway.
    pub notes: Vec<String>,
}

impl Migrated {
    /// Adds one seed.
    pub fn add(&mut self, seed: u64, record: &Record) {
        let Some(migration) = &record.migration else { return };
        let applied = migration.ended_micros.filter(|_| migration.refusal.is_none()).unwrap_or(u64::MAX);
        let early: BTreeSet<usize> =
            record.steps.iter().filter(|step| step.begun_micros < applied).map(|step| step.flow).collect();
        self.steps.extend(record.operations.iter().skip(self.steps.len()).map(Step::new));
        for (sum, whole) in self.steps.iter_mut().zip(&record.operations) {
            sum.has_ever_succeeded |= whole.succeeded > 0;
            let first = record.operations.iter().find(|other| other.flow == whole.flow).unwrap_or(whole);
            for step in record.steps.iter().filter(|step| !early.contains(&step.flow)) {
                if step.operation == first.name {
                    sum.flows.entry(seed).or_default().insert(step.flow);
                }
                if step.operation == whole.name {
                    sum.add(step);
                }
            }
            if sum.flows.len() > SEEDS_MAX {
                sum.flows.pop_last();
            }
        }
    }

    /// Judges the first such step of each flow. `unmigrated` runs a seed without the migration.
    pub fn judge(&self, allow: &[String], unmigrated: &mut dyn FnMut(u64) -> Record) -> Judgement {
        let (mut judgement, mut ended, mut records) = (Judgement::default(), BTreeSet::new(), BTreeMap::new());
        for Step { counts, has_ever_succeeded, flows } in &self.steps {
            let name = format!("migration:{}", counts.name);
            let is_allowed = allow.iter().any(|allowed| *allowed == name || allowed == "migration");
            if counts.must_be_refused {
                continue;
            }
            if counts.succeeded > 0 || flows.is_empty() || !ended.insert(&counts.flow) || is_allowed {
                continue;
            }
            let mut successes = 0;
            for (seed, flows) in flows {
                if successes < SUCCESSES_MIN && *has_ever_succeeded {
                    let record: &Record = records.entry(*seed).or_insert_with(|| unmigrated(*seed));
                    let same = record.steps.iter().filter(|it| it.operation == counts.name && flows.contains(&it.flow));
                    successes += same.filter(|step| step.has_succeeded()).count() as u64;
                }
            }
            let why = refusal_words(counts).unwrap_or_else(|| "its flow stopped before it was sent".to_owned());
            let words =
                format!("({}) never succeeded after the migration: {}", counts.location, why.trim_end_matches('.'));
            if successes >= SUCCESSES_MIN {
                let without = format!("Without the migration it succeeds at least {}", count(successes, "time"));
                judgement
                    .failures
                    .push(printable(&format!("{name} {words}. {without}. If that is intended: --allow {name}")));
            } else if *has_ever_succeeded {
                judgement
                    .notes
                    .push(printable(&format!("{} {words}. Too few runs show whether that is why.", counts.name)));
            }
        }
        judgement
    }
}

impl Step {
    fn new(declared: &OperationCounts) -> Step {
        let (name, flow, location) = (declared.name.clone(), declared.flow.clone(), declared.location.clone());
        let counts = OperationCounts {
            name,
            flow,
            location,
            must_be_refused: declared.must_be_refused,
            ..OperationCounts::default()
        };
        Step { counts, has_ever_succeeded: false, flows: BTreeMap::new() }
    }

    fn add(&mut self, step: &StepRecord) {
        match step.has_succeeded() {
            true => self.counts.succeeded += 1,
            false => self.counts.add(&step.outcome),
        }
    }
}

/// Runs a plan without its migration.
pub fn without_migration(mut plan: Plan, limit: Duration) -> Record {
    plan.application.iter_mut().for_each(|application| application.migration = None);
    process::run(&plan, limit, &Outputs::default()).application.unwrap_or_default()
}
