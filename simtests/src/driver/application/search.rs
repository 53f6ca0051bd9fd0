//! `run FILES`: checks the files on a calm node, runs seeds until one fails, and judges what they exercised.

use super::coverage::{Coverage, READ_ONLY, lasting_records};
use super::exports::ExportCoverage;
use super::failure::{self, Failure, Handling, Told};
use super::fields::FieldCoverage;
use super::migrated::{self, Migrated};
use super::options::{ApplicationOptions, Input};
use super::output::Output;
use super::{Exit, Stop};
use crate::application::record::{APPLICATION_CHECKERS, Blame};
use crate::application::{Application, Loaded, Source, TIME_S_MAX};
use crate::driver::command::Run;
use crate::driver::process::{self, Outputs};
use crate::driver::{campaign, interrupt, program};
use crate::plan::Profile;
use crate::report::{self, Case, CaseEnd, count};
use crate::verdict::{Report, Verdict};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The state of one command.
pub(super) struct Search<'a> {
    run: &'a Run,
    options: &'a ApplicationOptions,
    output: &'a mut Output,
    began: Instant,
    passed: u64,
    virtual_ms: u64,
    migrated: Migrated,
}

/// How the seeds ended.
#[derive(Default)]
struct Results {
    told: Vec<Told>,
    /// What was never exercised; unknown if a seed failed.
    gaps: Option<Vec<String>>,
    /// The steps that the migration keeps from succeeding.
    stopped: Vec<String>,
}

impl<'a> Search<'a> {
    /// A search that has not begun.
    pub fn new(run: &'a Run, options: &'a ApplicationOptions, output: &'a mut Output) -> Search<'a> {
        Search { run, options, output, began: Instant::now(), passed: 0, virtual_ms: 0, migrated: Migrated::default() }
    }

    /// The number of seeds that have passed.
    pub fn passed(&self) -> u64 {
        self.passed
    }

    /// Runs the command.
    pub fn run(&mut self) -> Result<Exit, Stop> {
        self.check_options()?;
        let Input { files, functions, migrate } = self.options.input()?;
        self.name_found_files(&files, functions.as_ref());
        let (has_migration, file_count) = (migrate.is_some(), files.len());
        let allow = self.options.allow.iter().filter(|allowed| !allowed.starts_with("coverage:")).cloned().collect();
        let application =
            Application { files, functions, migration: migrate.clone(), nodes: self.options.nodes, allow };
        let loaded = application.load().map_err(Stop::usage)?;
        self.output.progress("running @setup and the invariants on a calm node");
        let plan = loaded.calm_plan();
        let report = process::run(&plan, Duration::from_secs(self.run.limit_s), &Outputs::default());
        let calm = report.application.clone().unwrap_or_default();
        let mut coverage = Coverage::new(&calm);
        coverage.exports = ExportCoverage::new(&calm, loaded.workload());
        for warning in loaded.workload().warnings() {
            self.output.warning(&warning);
            coverage.note(warning);
        }
        let mut results = Results::default();
        if report.verdict == Verdict::Pass {
            let allowed = self.excused(&coverage)?;
            let mut excused = [allowed.as_slice(), &loaded.workload().tentative_steps].concat();
            excused.extend(loaded.workload().guessed_calls().into_values().flatten());
            let is_generated = plan.application.as_ref().is_some_and(|planned| planned.files.len() > file_count);
            if is_generated {
                coverage.fields = FieldCoverage::new(loaded.workload());
            }
            self.announce(&coverage, is_generated);
            calm.setup_notes.values().for_each(|note| self.output.say(&report::printable(&format!("note: {note}"))));
            for note in lasting_records(loaded.workload(), migrate.as_ref(), self.run.scenario.time) {
                self.output.say(&note);
            }
            loaded.module_notes().iter().for_each(|note| self.output.say(note));
            let failures = self.run_seeds(&loaded, &mut coverage);
            if failures.is_empty() {
                coverage.wrong_guesses(loaded.workload()).iter().for_each(|note| self.output.say(note));
                coverage.warnings(&allowed).iter().for_each(|warning| self.output.late_warning(warning));
                results.stopped = self.stopped_steps(&loaded);
                results.gaps = Some(self.judge(&coverage, &excused, &results.stopped));
            }
            results.told = self.tell(failures)?;
            if is_generated && results.gaps.as_ref().is_none_or(|gaps| !gaps.is_empty() || !results.stopped.is_empty())
            {
                self.output
                    .say(&format!("generated.graphql is not a file: `{} init` prints it from the schema.", program()));
            }
        } else {
            results.told = self.tell(vec![Failure { plan, report }])?;
        }
        if let Some(path) = &self.options.junit {
            let mut cases = cases(&coverage, &results);
            cases.retain(|case| has_migration || case.name != "migration");
            let xml = report::junit(&cases, self.began.elapsed());
            std::fs::write(path, xml).map_err(|error| Stop::write(path, &error))?;
        }
        let is_covered = results.gaps.is_some_and(|gaps| gaps.is_empty()) && results.stopped.is_empty();
        let covered = if is_covered { Exit::Held } else { Exit::Found };
        let exit = results.told.iter().map(|told| failure::exit(&told.violation)).max().unwrap_or(covered);
        results.told.into_iter().find_map(|told| told.unsaved).map_or(Ok(exit), Err)
    }

    /// Says which files of a project are used although the command does not name them.
    fn name_found_files(&self, files: &[Source], module: Option<&Source>) {
        let named = Vec::from_iter(self.options.files.iter().chain(&self.options.functions));
        let is_found =
            |name: &&str| !self.options.stdin && *name != "stdin" && named.iter().all(|it| it.as_os_str() != *name);
        let found = Vec::from_iter(files.iter().chain(module).map(|file| file.name.as_str()).filter(is_found));
        if !found.is_empty() {
            self.output.say(&report::printable(&format!("Using {}.", found.join(", "))));
        }
    }

    fn check_options(&self) -> Result<(), Stop> {
        let scenario = &self.run.scenario;
        if scenario.time > TIME_S_MAX {
            return Err(Stop::usage(format!("with files, --time is at most {TIME_S_MAX}s")));
        }
        if !scenario.profile.has_clusters() || scenario.profile == Profile::Found {
            return Err(Stop::usage(format!("the profile {} cannot run files", scenario.profile.word())));
        }
        if campaign::seeds(self.run).is_empty() {
            return Err(Stop::usage("there is no seed to run"));
        }
        let folder = interrupt::folder_of(std::process::id());
        let made = std::fs::create_dir_all(&folder).and_then(|()| std::fs::remove_dir_all(&folder));
        made.map_err(|error| Stop::file(format!("the simulator keeps its disks in /dev/shm, and cannot: {error}")))
    }

    /// The names of `--allow coverage:NAME`.
    fn excused(&self, coverage: &Coverage) -> Result<Vec<String>, Stop> {
        let known = [
            coverage.steps(),
            coverage.invariants(),
            coverage.routes.collections(),
            coverage.exports.names(),
            vec![READ_ONLY],
        ]
        .concat();
        let names = self.options.allow.iter().filter_map(|allowed| allowed.strip_prefix("coverage:"));
        let check = |name: &str| match known.contains(&name) {
            true => Ok(name.to_owned()),
            false => Err(Stop::usage(format!(
                "--allow coverage:{name}: no step, invariant, export or collection of requests has this name"
            ))),
        };
        names.map(check).collect()
    }

    fn announce(&mut self, coverage: &Coverage, is_generated: bool) {
        let (seeds, steps) = (campaign::seeds(self.run), coverage.steps());
        if is_generated {
            let operations = count(steps.len() as u64, "generated operation");
            self.output.say(&format!("The files have no steps: running {operations}, which `init` prints."));
        }
        self.output.event(&json!({
            "event": "start", "from": seeds.start, "seeds": seeds.end - seeds.start,
            "steps": steps, "invariants": coverage.invariants(), "generated": is_generated,
        }));
    }

    /// Returns the lowest seed that failed; with `--keep-going`, the lowest of each checker and subject.
    fn run_seeds(&mut self, loaded: &Loaded, coverage: &mut Coverage) -> Vec<Failure> {
        let (run, began) = (self.run, self.began);
        let options = run.scenario.options(&run.mutant, 0);
        let seeds = campaign::seeds(run);
        let (first, total) = (seeds.start, seeds.end - seeds.start);
        let is_in_time =
            |seed: &u64| *seed == first || run.budget_s.is_none_or(|budget| began.elapsed().as_secs() < budget);
        let plans = seeds.take_while(is_in_time).map(|seed| loaded.draw(seed, &options));
        let mut failures: BTreeMap<(String, String), Failure> = BTreeMap::new();
        process::run_all(plans, run.jobs, Duration::from_secs(run.limit_s), |plan, report| {
            self.count(&report, total);
            if report.verdict == Verdict::Pass {
                if let Some(record) = &report.application {
                    coverage.add(record);
                    coverage.fields.add(record, loaded.workload());
                    self.migrated.add(plan.seed, record);
                }
                return true;
            }
            let violation = failure::violation(&report);
            let goes_on = run.keep_going && Blame::of(&violation.checker) != Blame::Input;
            let kind = if run.keep_going { (violation.checker, violation.class) } else { Default::default() };
            if failures.get(&kind).is_none_or(|known| plan.seed < known.plan.seed) {
                failures.insert(kind, Failure { plan: plan.clone(), report });
            }
            goes_on
        });
        failures.into_values().collect()
    }

    fn count(&mut self, report: &Report, total: u64) {
        self.passed += u64::from(report.verdict == Verdict::Pass);
        self.virtual_ms += report.virtual_ms;
        let checker = if let Verdict::Fail { violation } = &report.verdict { Some(&violation.checker) } else { None };
        self.output.event(&json!({
            "event": "seed", "seed": report.seed, "verdict": report.verdict.word(), "checker": checker,
            "virtual_ms": report.virtual_ms, "wall_ms": report.wall_ms,
        }));
        self.output.progress(&format!(
            "{} of {total} seeds passed in {} s",
            self.passed,
            self.began.elapsed().as_secs()
        ));
    }

    /// The steps that the migration keeps from succeeding.
    fn stopped_steps(&self, loaded: &Loaded) -> Vec<String> {
        let options = self.run.scenario.options(&self.run.mutant, 0);
        let judgement = self.migrated.judge(&self.options.allow, &mut |seed| {
            migrated::without_migration(loaded.draw(seed, &options), Duration::from_secs(self.run.limit_s))
        });
        judgement.notes.iter().for_each(|note| self.output.say(&format!("note: {note}")));
        judgement.failures
    }

    /// Prints what the seeds exercised, and returns what they did not.
    fn judge(&mut self, coverage: &Coverage, excused: &[String], stopped: &[String]) -> Vec<String> {
        let mut gaps = coverage.gaps(excused);
        gaps.extend(self.run.too_few(self.passed));
        self.output.say(&coverage.table());
        let all = [stopped, gaps.as_slice()].concat();
        self.output.event(&json!({
            "event": "coverage", "steps": coverage.json(), "destinations": coverage.events.json(), "gaps": all,
        }));
        stopped.iter().for_each(|step| self.output.say(&format!("FAIL {step}")));
        if all.is_empty() {
            let (seeds, took) = (count(self.passed, "seed"), self.began.elapsed().as_secs());
            self.output.say(&format!("PASS {seeds}, {} virtual s in {took} s", self.virtual_ms / 1000));
        }
        gaps.iter().for_each(|gap| self.output.say(&format!("FAIL coverage: {gap}")));
        gaps
    }

    fn tell(&mut self, failures: Vec<Failure>) -> Result<Vec<Told>, Stop> {
        let mut violations = failures.iter().map(|failed| failure::violation(&failed.report));
        if let Some(input) = violations.find(|violation| Blame::of(&violation.checker) == Blame::Input) {
            return Err(Stop::usage(input.detail));
        }
        let handling = Handling {
            budget: Duration::from_secs(self.options.minimise_s.into()),
            jobs: self.run.jobs,
            folder: (!self.options.stdin).then_some(self.run.failures.as_path()),
        };
        Ok(failures.into_iter().map(|failed| failed.tell(&handling, self.output)).collect())
    }
}

/// A case for each invariant and checker.
fn cases(coverage: &Coverage, results: &Results) -> Vec<Case> {
    let case = |class, name: &str, is_its: &dyn Fn(&Told) -> bool, end: fn(String) -> CaseEnd| {
        let texts: Vec<&str> = results.told.iter().filter(|told| is_its(told)).map(|told| told.text.as_str()).collect();
        let unfailed = if results.gaps.is_some() { CaseEnd::Passed } else { CaseEnd::Skipped };
        Case { class, name: name.to_owned(), end: if texts.is_empty() { unfailed } else { end(texts.join("\n\n")) } }
    };
    let mut cases = Vec::new();
    for name in coverage.invariants() {
        let is_its = |told: &Told| told.violation.checker == "invariant" && told.violation.class == name;
        cases.push(case("invariant", name, &is_its, CaseEnd::Failure));
    }
    for name in APPLICATION_CHECKERS.into_iter().filter(|name| *name != "invariant") {
        cases.push(case("checker", name, &|told| told.violation.checker == name, CaseEnd::Failure));
    }
    if let Some(migration) = cases.iter_mut().rfind(|case| case.name == "migration" && !results.stopped.is_empty()) {
        migration.end = CaseEnd::Failure(results.stopped.join("\n"));
    }
    cases.push(case("checker", "vivarium", &|told| failure::exit(&told.violation) == Exit::Vivarium, CaseEnd::Error));
    let end = match &results.gaps {
        None => CaseEnd::Skipped,
        Some(gaps) if gaps.is_empty() => CaseEnd::Passed,
        Some(gaps) => CaseEnd::Failure(gaps.join("\n")),
    };
    cases.push(Case { class: "checker", name: "coverage".into(), end });
    cases
}
