//! Commands that run many plans: seeds, regressions, determinism, coverage marks.

use super::command::{Check, Determinism, Regress, Replay, Run, Source};
use super::process::Outputs;
use super::{html_report, marks, print_failure, print_info, process};
use crate::check::oracles;
use crate::history::History;
use crate::plan::Plan;
use crate::verdict::{Report, RunStats, Verdict};
use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

/// The wall-clock limit of a replay, which is interactive and may print a full trace.
pub(super) const REPLAY_LIMIT: Duration = Duration::from_secs(3600);
/// The wall-clock limit of a run in the other commands.
pub(super) const RUN_LIMIT: Duration = Duration::from_secs(120);

pub(super) fn seeds(run: &Run) -> std::ops::Range<u64> {
    match run.seed {
        Some(seed) => seed..seed.saturating_add(1),
        None => run.from..run.from.saturating_add(run.seeds),
    }
}

/// Totals over many runs.
#[derive(Default)]
struct Totals {
    words: BTreeMap<&'static str, u64>,
    stats: RunStats,
    points: u64,
    virtual_ms: u64,
    marks: BTreeMap<String, u64>,
}

impl Totals {
    fn add(&mut self, report: &Report) {
        *self.words.entry(report.verdict.word()).or_default() += 1;
        let stats = &report.stats;
        self.stats.acknowledged += stats.acknowledged;
        self.stats.faults += stats.faults;
        self.stats.kills += stats.kills;
        self.stats.closes += stats.closes;
        self.stats.partitions += stats.partitions;
        self.stats.messages += stats.messages;
        self.stats.pauses += stats.pauses;
        self.stats.clocks += stats.clocks;
        self.stats.calls += stats.calls;
        self.stats.broken_minorities += stats.broken_minorities;
        self.stats.rots += stats.rots;
        self.stats.logs_lost += stats.logs_lost;
        self.stats.terms += stats.terms;
        for (kind, count) in &stats.kinds {
            *self.stats.kinds.entry(kind.clone()).or_default() += count;
        }
        self.points += stats.power_failure_points();
        self.virtual_ms += report.virtual_ms;
        for (name, count) in &report.marks {
            *self.marks.entry(name.clone()).or_default() += count;
        }
    }

    fn print_info(&self, began: Instant) {
        let words: Vec<_> = self.words.iter().map(|(word, count)| format!("{count} {word}")).collect();
        print_info(&format!(
            "{}; {} responses, {} power-failure points, {} kills, {} faults, {} closes; {} virtual s in {} s",
            words.join(", "),
            self.stats.acknowledged,
            self.points,
            self.stats.kills,
            self.stats.faults,
            self.stats.closes,
            self.virtual_ms / 1000,
            began.elapsed().as_secs()
        ));
        self.print_cluster_stats();
    }

    /// Prints the additional statistics of cluster runs, if there were any.
    fn print_cluster_stats(&self) {
        let RunStats { partitions, messages, terms, pauses, clocks, calls, broken_minorities, rots, logs_lost, .. } =
            self.stats;
        if terms > 0 {
            print_info(&format!(
                "clusters: {partitions} partitions, {messages} messages and {calls} calls faulted, {pauses} pauses, \
                 {clocks} wrong clocks, {rots} rotten stores, {logs_lost} lost logs, {broken_minorities} minorities left broken, {terms} terms led"
            ));
        }
    }

    /// Prints how diverse the operations were: a generator that produces few kinds finds few bugs.
    fn print_diversity(&self) {
        let mut kinds = BTreeMap::new();
        let mut outcomes: BTreeMap<&str, u64> = BTreeMap::new();
        for (ended, count) in &self.stats.kinds {
            let (kind, outcome) = ended.rsplit_once(": ").unwrap_or((ended, ""));
            *kinds.entry(kind).or_insert(0) += count;
            *outcomes.entry(outcome).or_default() += count;
        }
        let (kinds, ended) = (kinds.len(), self.stats.kinds.len());
        print_info(&format!("{kinds:>10}  kinds of operations, {ended} counting their outcomes"));
        for (outcome, count) in outcomes {
            print_info(&format!("{count:>10}  operations ended: {outcome}"));
        }
    }

    fn is_green(&self) -> bool {
        self.words.keys().eq(["pass"].iter())
    }
}

/// Runs seeds.
pub fn run(run: &Run) -> Result<bool, String> {
    run_seeds(run).map(|totals| totals.is_green())
}

/// Runs seeds and prints the rare paths that they took.
pub fn marks(run: &Run) -> Result<bool, String> {
    let totals = run_seeds(run)?;
    totals.print_diversity();
    for (name, count) in &totals.marks {
        print_info(&format!("{count:>10}  {name}"));
    }
    let known = run
        .scenario
        .workload
        .and_then(marks::of_workload)
        .unwrap_or_else(|| marks::required(run.scenario.profile, run.seeds));
    let missed: Vec<_> = known.iter().filter(|name| !totals.marks.contains_key(*name)).collect();
    for name in &missed {
        print_info(&format!("     never  {name}"));
    }
    Ok(totals.is_green() && missed.is_empty())
}

fn run_seeds(run: &Run) -> Result<Totals, String> {
    let began = Instant::now();
    let deadline = run.budget_s.map(|seconds| began + Duration::from_secs(seconds));
    let mut json = run.json.as_deref().map(append).transpose()?;
    let options = run.scenario.options(&run.mutant, run.images);
    let plans = seeds(run)
        .take_while(move |_| deadline.is_none_or(|deadline| Instant::now() < deadline))
        .map(move |seed| Plan::draw(seed, &options));
    let mut totals = Totals::default();
    let mut write_error = None;
    process::run_all(plans, run.jobs, Duration::from_secs(run.limit_s), |plan, report| {
        totals.add(&report);
        if let Some(json) = &mut json
            && let Err(error) = serde_json::to_writer(&mut *json, &report).map(|()| json.write_all(b"\n"))
        {
            write_error = Some(error.to_string());
        }
        if report.verdict == Verdict::Pass {
            return true;
        }
        let repeat = save_plan(plan, &run.failures);
        print_failure(&report, &repeat);
        if run.reports {
            save_page(plan, &run.failures, &repeat);
        }
        run.keep_going
    });
    totals.print_info(began);
    let passed = totals.words.get("pass").copied().unwrap_or(0);
    if let Some(reason) = run.too_few(passed).filter(|_| totals.is_green() || totals.words.is_empty()) {
        print_info(&reason);
        totals.words.insert("invalid", 1);
    }
    write_error.map_or(Ok(totals), Err)
}

/// Opens a file for appending; `-` is standard output.
pub(super) fn append(path: &Path) -> Result<Box<dyn Write>, String> {
    if path == Path::new("-") {
        return Ok(Box::new(std::io::stdout()));
    }
    match OpenOptions::new().create(true).append(true).open(path) {
        Ok(file) => Ok(Box::new(file)),
        Err(error) => Err(format!("{}: {error}", path.display())),
    }
}

/// Saves the plan of a failed run, and returns the command that reproduces it.
pub(super) fn save_plan(plan: &Plan, folder: &Path) -> String {
    let path = folder.join(format!("{}.toml", plan.seed));
    let kept = fs::create_dir_all(folder).and_then(|()| fs::write(&path, plan.print()));
    match kept {
        Ok(()) => format!("vivarium-sim replay {} --trace full", path.display()),
        Err(error) => format!("(the plan was not saved: {error}) vivarium-sim run --seed {}", plan.seed),
    }
}

/// Saves an HTML report of a failed run next to its plan.
fn save_page(plan: &Plan, folder: &Path, repeat: &str) {
    let page = folder.join(format!("{}.html", plan.seed));
    match html_report::write(plan, repeat, &page) {
        Ok(_) => print_info(&format!("  look     {}", page.display())),
        Err(error) => print_info(&format!("  (no HTML report: {error})")),
    }
}

/// Runs one plan again.
pub fn replay(replay: &Replay) -> Result<bool, String> {
    let plan = replay.source.plan()?;
    let outputs = Outputs { trace: replay.trace.is_some(), history: replay.history.clone(), ..Outputs::default() };
    let report = process::run(&plan, REPLAY_LIMIT, &outputs);
    match &report.verdict {
        Verdict::Pass => print_info(&format!("seed {}: pass, trace {}", report.seed, report.trace)),
        _ => print_failure(&report, "this command"),
    }
    Ok(report.verdict == Verdict::Pass)
}

/// Checks the history of a run again.
pub fn check(check: &Check) -> Result<bool, String> {
    let named = |error: String| format!("{}: {error}", check.history.display());
    let text = fs::read_to_string(&check.history).map_err(|error| named(error.to_string()))?;
    let history = History::parse(&text).map_err(named)?;
    let calls = history.calls.len();
    let checked = oracles::check(&history).map_err(|found| oracles::with_black_box_findings(found, &history));
    match &checked {
        Ok(()) => {
            let proof = match history.is_black_box() {
                true => "the history has no versions; the black-box checkers find no violation",
                false => "strictly serializable, and consistent with the model",
            };
            print_info(&format!("{calls} calls, {} completed: {proof}", history.answered()));
        }
        Err(violation) => print_info(&format!("{calls} calls: {violation}")),
    }
    Ok(checked.is_ok())
}

/// Runs all plans that once failed.
pub fn regress(regress: &Regress) -> Result<bool, String> {
    let began = Instant::now();
    let entries = fs::read_dir(&regress.folder).map_err(|error| format!("{}: {error}", regress.folder.display()))?;
    let mut paths: Vec<_> = entries.filter_map(|entry| entry.ok().map(|entry| entry.path())).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "toml"));
    paths.sort();
    let plans = paths.iter().map(|path| Plan::read(path)).collect::<Result<Vec<_>, _>>()?;
    let mut totals = Totals::default();
    process::run_all(plans.into_iter(), regress.jobs, RUN_LIMIT, |plan, report| {
        totals.add(&report);
        if report.verdict != Verdict::Pass {
            print_failure(&report, &save_plan(plan, Path::new("sim-failures")));
        }
        true
    });
    totals.print_info(began);
    Ok(paths.is_empty() || totals.is_green())
}

/// Runs each seed twice, in two processes: the traces must be the same.
pub fn determinism(determinism: &Determinism) -> Result<bool, String> {
    let began = Instant::now();
    let options = determinism.scenario.options(&[], determinism.images);
    let seeds = determinism.from..determinism.from + determinism.seeds;
    let plans = seeds.map(move |seed| Plan::draw(seed, &options));
    let mut different = 0;
    let paired = run_twice(plans, determinism.jobs, |plan, report, other| {
        if is_same(&report, &other) {
            return true;
        }
        different += 1;
        print_info(&format!(
            "seed {}: {} ({} events, {}) and {} ({} events, {})",
            plan.seed,
            report.trace,
            report.events,
            report.verdict.word(),
            other.trace,
            other.events,
            other.verdict.word()
        ));
        if other.trace.is_empty() {
            print_failure(&other, &save_plan(plan, Path::new("sim-failures")));
        }
        print_info(&format!(
            "  compare  vivarium-sim replay --seed {} {} --images {} --trace full",
            plan.seed,
            determinism.scenario.words(),
            determinism.images
        ));
        true
    });
    let seconds = began.elapsed().as_secs();
    print_info(&format!("{} seeds in two processes each, {different} differ, {seconds} s", determinism.seeds));
    Ok(different == 0 && paired)
}

/// Runs each plan in two processes and passes both reports to a callback, until that returns false. Returns false if a
/// second report is missing.
fn run_twice(
    plans: impl Iterator<Item = Plan> + Send,
    jobs: usize,
    mut each: impl FnMut(&Plan, Report, Report) -> bool,
) -> bool {
    let mut first: BTreeMap<u64, Report> = BTreeMap::new();
    process::run_all(plans.flat_map(|plan| [plan.clone(), plan]), jobs, RUN_LIMIT, |plan, report| {
        match first.remove(&plan.seed) {
            Some(other) => each(plan, other, report),
            None => {
                first.insert(plan.seed, report);
                true
            }
        }
    });
    first.is_empty()
}

/// True if two processes behaved identically.
pub(super) fn is_same(one: &Report, other: &Report) -> bool {
    let same = one.trace == other.trace && one.events == other.events && one.verdict == other.verdict;
    same && !one.trace.is_empty()
}

/// Prints a plan.
pub fn print_plan(source: &Source) -> Result<bool, String> {
    print_info(source.plan()?.print().trim_end());
    Ok(true)
}
