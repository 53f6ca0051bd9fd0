//! Applications that a seed draws: any features on the same collections, their operations, and a next schema.
//!
//! The product's compiler decides which features go together. Each application is correct, so any finding is a fault of
//! Vivarium or of a checker.

mod design;

use super::{Application, ApplicationPlan, Loaded, Source, init};
use crate::plan::{Operation, Plan, Profile};
use crate::rng::Rng;
use design::{Design, FEATURES, Feature, Slot};
use vivarium_schema::{Catalog, OperationKind, sdl};

/// The name of a drawn schema in a plan.
const SCHEMA: &str = "drawn-schema.graphql";
/// One in this many runs has neither a schema change nor a feature that commits alone, so that it is replayed.
const REPLAYED_ONE_IN: u64 = 4;
/// One in this many seeds of the profile `generated` is kept for columns, which most schemas prevent by some feature.
const COLUMNAR_ONE_IN: u64 = 4;
/// The percentages of the features that a collection may get. With few, each has more steps; with many, more meet.
const DENSITIES: [u64; 3] = [25, 40, 55];
/// The compiler accepts far more than one in this many drawn schemas.
const DRAWS_MAX: usize = 1_000;
/// A run must commit one in this many of its mutations. Rules, keys and faults refuse some of them.
const COMMITTED_ONE_IN: u64 = 8;

/// A schema and its successor.
struct Drawn {
    first: Design,
    next: Option<Design>,
}

/// Which features the first schema of a run has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    Any,
    /// Those that read columns, none that prevents them, and any others.
    Columnar,
}

/// Replaces the clients of a cluster's plan by the flows of a drawn application. Of its operations, the backups stay.
/// `profile` is the one that was asked for.
pub fn adopt(mut plan: Plan, profile: Profile) -> Plan {
    let is_columnar = profile == Profile::Generated && plan.seed % COLUMNAR_ONE_IN == COLUMNAR_ONE_IN - 1;
    let choice = if is_columnar { Choice::Columnar } else { Choice::Any };
    if is_columnar {
        plan.knobs.buggify = true;
        plan.sites.extend(FEATURES.iter().flat_map(|feature| feature.column_sites.iter().cloned()));
    }
    let drawn = Drawn::new(choice, &mut Rng::stream(plan.seed, "drawn schema"));
    let loaded = drawn.load();
    let mut operations = plan.operations.clone();
    operations.retain(|scheduled| {
        use Operation::{BackUp, CrashFollower, Follow, RecoveryPoint};
        matches!(scheduled.operation, BackUp { .. } | Follow { .. } | CrashFollower { .. } | RecoveryPoint { .. })
    });
    let mut plan = Plan { operations, ..loaded.adopt_briefly(plan) };
    let application = plan.application.as_mut().expect("the plan has just been given one");
    let workload = loaded.workload();
    if drawn.next.is_some() {
        // The next schema may take away what a step uses.
        application.allow.extend(workload.steps().map(|step| format!("migration:{}", step.operation.name)));
        application.allow.extend(workload.invariants.iter().map(|it| format!("migration:{}", it.operation.name)));
        application.allow.extend(drawn.may_be_refused().then(|| "migration:refused".to_owned()));
    }
    let flows = application.flows.iter().filter_map(|planned| workload.flows.iter().find(|it| it.name == planned.name));
    let mutations = flows.flat_map(|flow| &flow.steps).filter(|step| step.operation.kind == OperationKind::Mutation);
    plan.acknowledged_min = (mutations.count() as u64).div_ceil(COMMITTED_ONE_IN);
    plan
}

/// Whether the files of a plan were drawn.
pub fn has(plan: &ApplicationPlan) -> bool {
    plan.files.iter().any(|file| file.name == SCHEMA)
}

/// The lines that show a drawn schema, and what the next one changes. There are none for another application.
pub fn schema_lines(plan: &ApplicationPlan) -> Vec<String> {
    let Some(first) = plan.files.iter().find(|file| file.name == SCHEMA) else { return Vec::new() };
    let mut lines = Vec::from_iter(first.text.lines().map(str::to_owned));
    if let Some(next) = plan.next_schema() {
        lines.push("# The migration:".to_owned());
        let [before, after] = [first, next].map(|source| declarations(&source.text));
        let mut changed = Vec::from_iter(before.iter().filter(|line| !after.contains(line)).map(|line| (line, '-')));
        changed.extend(after.iter().filter(|line| !before.contains(line)).map(|line| (line, '+')));
        changed.sort_by_key(|(line, _)| line.split([' ', ':']).next());
        lines.extend(changed.into_iter().map(|(line, sign)| format!("{sign} {line}")));
    }
    lines
}

impl Choice {
    fn requires(self, feature: &Feature) -> bool {
        feature.is_always || self == Choice::Columnar && !feature.column_sites.is_empty()
    }

    fn allows(self, feature: &Feature) -> bool {
        self == Choice::Any || !feature.prevents_columns
    }
}

impl Drawn {
    fn new(choice: Choice, rng: &mut Rng) -> Drawn {
        let is_replayed = rng.chance(1, REPLAYED_ONE_IN);
        let density = *rng.pick(&DENSITIES);
        let (first, catalog) = accepted(None, &mut || {
            let mut design = Design::default();
            for slot in Slot::all().filter(|slot| !(is_replayed && slot.feature().commits_alone)) {
                if choice.requires(slot.feature()) || choice.allows(slot.feature()) && rng.chance(density, 100) {
                    design.0.insert(slot, rng.next());
                }
            }
            design
        });
        let next = (!is_replayed).then(|| accepted(Some(&catalog), &mut || changed(&first, rng)).0);
        Drawn { first, next }
    }

    fn load(&self) -> Loaded {
        let source = |name: &str, text| Source { name: name.to_owned(), text };
        let schema = source(SCHEMA, self.first.sdl());
        let generated =
            init::of_collections(std::slice::from_ref(&schema)).expect("the compiler has accepted the schema");
        let steps = self.first.text(|feature| &feature.steps);
        // A migration keeps the module, so that has the exports of both schemas.
        let mut both = self.next.clone().unwrap_or_default();
        both.0.extend(&self.first.0);
        let module = both.text(|feature| &feature.module);
        let application = Application {
            files: vec![schema, source("init.graphql", generated), source("features.graphql", steps)],
            functions: (!module.is_empty()).then(|| source("features.js", module)),
            migration: self.next.as_ref().map(|next| source("next.graphql", next.sdl())),
            ..Application::default()
        };
        application
            .load()
            .unwrap_or_else(|error| panic!("a drawn application is invalid: {error}\n{}", self.first.sdl()))
    }

    /// Whether the records may not fit the next schema, or work in the background may be in its way.
    fn may_be_refused(&self) -> bool {
        if self.next.is_some() && self.first.0.keys().any(|slot| slot.feature().refuses_changes) {
            return true;
        }

        let mut slots = self.next.iter().flat_map(|next| &next.0);
        slots.any(|(slot, seed)| slot.feature().may_be_refused && self.first.0.get(slot) != Some(seed))
    }
}

/// The first of the drawn designs that the compiler accepts after `previous`.
fn accepted(previous: Option<&Catalog>, draw: &mut dyn FnMut() -> Design) -> (Design, Catalog) {
    let compile = |design: Design| sdl::declare(&design.sdl(), previous).ok().map(|catalog| (design, catalog));
    std::iter::repeat_with(draw).take(DRAWS_MAX).find_map(compile).expect("most features go together")
}

/// Some features make their choices anew, and fewer come or go.
fn changed(design: &Design, rng: &mut Rng) -> Design {
    let mut next = design.clone();
    let one_in = rng.between(2, 5);
    for slot in Slot::all() {
        let comes_or_goes = !slot.feature().is_always && rng.chance(1, 4 * one_in);
        let is_there = design.0.contains_key(&slot);
        if is_there && comes_or_goes {
            next.0.remove(&slot);
        } else if comes_or_goes || is_there && rng.chance(1, one_in) {
            next.0.insert(slot, rng.next());
        }
    }
    next
}

/// The types and fields of a drawn schema, each field after the name of its type.
fn declarations(sdl: &str) -> Vec<String> {
    let mut owner = "";
    let mut all = Vec::new();
    for line in sdl.lines() {
        if let Some(head) = line.strip_prefix("type ") {
            owner = head.split(' ').next().unwrap_or_default();
            all.push(head.trim_end_matches(" {").to_owned());
        }
        all.extend(line.strip_prefix("extend ").or(line.strip_prefix("union ")).map(str::to_owned));
        all.extend(line.strip_prefix("  ").map(|field| format!("{owner}.{field}")));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::RunOptions;

    /// A mistake in a feature would otherwise only keep it out of every run.
    #[test]
    fn the_compiler_accepts_each_feature_whatever_it_chooses() {
        let always = Design(Slot::all().filter(|slot| slot.feature().is_always).map(|slot| (slot, 0)).collect());
        for slot in Slot::all().step_by(2) {
            let with = |seed| Design(always.0.clone().into_iter().chain([(slot, seed)]).collect()).sdl();
            for sdl in std::collections::BTreeSet::from_iter((0..16).map(with)) {
                assert_eq!(sdl::declare(&sdl, None).err(), None, "{sdl}");
            }
        }
    }

    #[test]
    fn the_steps_of_all_features_are_valid_side_by_side() {
        let (mut first, _) = accepted(None, &mut {
            let mut rng = Rng::stream(1, "all features");
            // The compiler refuses these beside a tree and a trigger.
            let has_place = |slot: &Slot| !["expiry", "large cascade"].contains(&slot.feature().name.as_str());
            move || Design(Slot::all().filter(has_place).map(|slot| (slot, rng.next())).collect())
        });
        // A workload has no room for the operations of all slots, so only the first collection has these features.
        for name in ["tree", "checked lineage"] {
            let slot = Slot::all().filter(|slot| slot.feature().name == name).max().unwrap();
            assert!(first.0.remove(&slot).is_some());
        }
        assert!(Drawn { first, next: None }.load().workload().warnings().is_empty());
    }

    #[test]
    fn some_seeds_can_add_up_relatives_from_columns() {
        let profile = Profile::Generated;
        let options = RunOptions { profile, workload: None, time_s: 10, mutants: vec![], images: 0, black_box: false };
        let plan = Plan::draw(COLUMNAR_ONE_IN - 1, &options);
        assert!(plan.knobs.buggify && plan.sites == ["buggify: relatives are found in columns"]);
        let application = plan.application.unwrap();
        let sdl = &application.files.iter().find(|file| file.name == SCHEMA).unwrap().text;
        assert!(sdl.contains("sum(postParts.mass)") && !sdl.contains("@encrypted") && !sdl.contains("@ttl"), "{sdl}");
    }

    #[test]
    fn a_plan_keeps_its_backups_demands_commits_and_shows_what_its_migration_changes() {
        let profile = Profile::Generated;
        let options = RunOptions { profile, workload: None, time_s: 10, mutants: vec![], images: 0, black_box: false };
        let has_backups = |seed: &u64| !Plan::draw_with_clients(*seed, &options).operations.is_empty();
        let is_migrated = |seed: &u64| Drawn::new(Choice::Any, &mut Rng::stream(*seed, "drawn schema")).next.is_some();
        let plan = Plan::draw((1..100).filter(has_backups).find(is_migrated).unwrap(), &options);
        assert_eq!(Plan::parse(&plan.print()).unwrap(), plan);
        assert!(!plan.operations.is_empty() && plan.acknowledged_min > 5);
        let lines = schema_lines(&plan.application.unwrap());
        let has = |start: &str| lines.iter().any(|line| line.starts_with(start));
        assert!(has("type Post @collection") && has("- ") && has("+ "), "{lines:#?}");
    }
}
