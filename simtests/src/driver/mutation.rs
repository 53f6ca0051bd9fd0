//! The command `mutants`: plants each bug, and runs seeds until a checker detects it.
//!
//! A bug is killed only if the run reached its site. The seed that last killed a bug is tried first. If it no longer
//! does, the search starts from seed 1. A seed that is new, or is being recorded, must also pass without the bug.

use super::campaign::{RUN_LIMIT, is_same};
use super::command::Mutants;
use super::kill_rate::KillRate;
use super::process::{self, Outputs};
use super::{matrix, print_failure, print_info};
use crate::mutants::{self, Mutant};
use crate::plan::{Plan, Profile, RunOptions};
use crate::verdict::{Report, Verdict};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Instant;

/// The checkers of the simulator itself. Their failures say nothing about a bug, unless its entry names them.
const OWN_CHECKERS: [&str; 2] = ["harness", "workload"];
/// It fails only the last seed that is tried, which proves that the search gets there. So it has no rate.
const CANARY: &str = "canary";
/// The percentage of the bugs that the plain swarm must kill. Some need a profile that it does not include.
const SWARM_KILLS_PERCENT_MIN: usize = 50;

/// Plants the chosen bugs. False if one survives, or its rate is too low.
pub fn run(arguments: &Mutants) -> Result<bool, String> {
    let all = match &arguments.record {
        Some(path) => {
            let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
            text.and_then(|text| mutants::parse(&text)).map_err(|error| format!("{}: {error}", path.display()))?
        }
        None => mutants::all(),
    };
    if let Some(unknown) = arguments.only.iter().find(|id| !all.iter().any(|mutant| mutant.id == **id)) {
        return Err(format!("no mutant is called {unknown}"));
    }
    let chosen = all.iter().filter(|mutant| arguments.only.is_empty() || arguments.only.contains(&mutant.id));
    let chosen: Vec<&Mutant> = chosen.filter(|mutant| !arguments.unrecorded || mutant.rate.is_none()).collect();
    match arguments {
        Mutants { matrix: true, .. } => Ok(matrix::print(&chosen, arguments, RUN_LIMIT)),
        Mutants { swarm: true, .. } => Ok(report_swarm(chosen, arguments)),
        Mutants { rates: true, .. } => measure_rates(&chosen, arguments),
        _ => kill_all(&chosen, arguments),
    }
}

fn kill_all(chosen: &[&Mutant], arguments: &Mutants) -> Result<bool, String> {
    let began = Instant::now();
    let killed = for_each(chosen, arguments, |mutant| kill(mutant, arguments));
    let stale = killed.iter().filter(|(mutant, seed)| mutant.seed != Some(*seed)).count();
    if stale > 0 && arguments.record.is_none() {
        print_info(&format!("{stale} seeds are out of date: add --record simtests/mutants.toml"));
    }
    record(arguments, "seed", &killed)?;
    let alive = chosen.len() - killed.len();
    print_info(&format!("{} killed, {alive} alive, {} s", killed.len(), began.elapsed().as_secs()));
    Ok(alive == 0)
}

/// Returns the seed that kills the bug, and prints the result.
fn kill(mutant: &Mutant, arguments: &Mutants) -> Option<u64> {
    let label = mutant.label();
    let attempt = |seed| Attempt::run(mutant, mutant.plan(seed, arguments.time, arguments.images));
    let is_alone = |attempt: &Attempt| mutant.only.as_ref().is_none_or(|only| attempt.checkers == [only.as_str()]);
    let recorded = mutant.seed.filter(|seed| *seed <= arguments.max_seeds);
    let recorded = recorded.map(attempt).filter(|attempt| attempt.is_detected() && is_alone(attempt));
    let mut is_reached = false;
    let detected = recorded.or_else(|| {
        (1..=arguments.max_seeds).map(attempt).inspect(|each| is_reached |= each.is_reached).find(Attempt::is_detected)
    });
    let Some(attempt) = detected else {
        let site = if is_reached { "" } else { "; its site was never reached" };
        print_info(&format!("{label}: ALIVE after {} seeds{site}: {}", arguments.max_seeds, mutant.what));
        return None;
    };
    let (seed, checkers) = (attempt.plan.seed, attempt.checkers.join(", "));
    if let Some(only) = mutant.only.as_ref().filter(|_| !is_alone(&attempt)) {
        print_info(&format!("{label}: ONLY {only} may detect it, but seed {seed} is detected by {checkers}"));
        return None;
    }
    let is_known = mutant.seed == Some(seed) && arguments.record.is_none();
    if !is_known && !attempt.passes_without_bug(mutant) {
        return None;
    }
    let alone = if mutant.only.is_some() { " alone" } else { "" };
    print_info(&format!("{label}: killed at seed {seed} by {checkers}{alone}"));
    Some(seed)
}

/// Prints how soon the swarm kills each bug when nothing is chosen for it. False if too many survive, or a plan fails
/// without its bug.
fn report_swarm(mut chosen: Vec<&Mutant>, arguments: &Mutants) -> bool {
    chosen.sort_by_key(|mutant| &mutant.id);
    chosen.dedup_by_key(|mutant| &mutant.id);
    let seeds = Vec::from_iter((1..=arguments.max_seeds).map(|seed| SwarmSeed { seed, control: OnceLock::new() }));
    let detected = for_each(&chosen, arguments, |mutant| {
        let any_checker = Mutant { only: None, ..mutant.clone() };
        let plans = seeds.iter().filter_map(|seed| seed.plan_reaching(mutant, arguments));
        let mut attempts = plans.map(|plan| Attempt::run(&any_checker, plan));
        let Some(attempt) = attempts.find(Attempt::is_detected) else {
            print_info(&format!("{}: alive after {} seeds of the swarm", mutant.id, arguments.max_seeds));
            return None;
        };
        let is_killed = attempt.passes_without_bug(mutant);
        if is_killed {
            let (seed, checkers) = (attempt.plan.seed, attempt.checkers.join(", "));
            print_info(&format!("{}: killed at seed {seed} of the swarm by {checkers}", mutant.id));
        }
        Some(is_killed)
    });
    let killed = detected.iter().filter(|(_, is_killed)| *is_killed).count();
    print_info(&format!("the swarm kills {killed} of {} bugs within {} seeds", chosen.len(), arguments.max_seeds));
    let required = (chosen.len() * SWARM_KILLS_PERCENT_MIN).div_ceil(100);
    if killed < required {
        print_info(&format!("TOO FEW: it must kill {required}"));
    }
    killed == detected.len() && killed >= required
}

/// A seed of the plain swarm, which all bugs share.
struct SwarmSeed {
    seed: u64,
    /// Its plan without a bug, and the report of the sites that it reaches.
    control: OnceLock<(Plan, Report)>,
}

impl SwarmSeed {
    /// Its plan with the bug, unless that would pass: until a run reaches the bug's site, it equals the control run.
    fn plan_reaching(&self, mutant: &Mutant, arguments: &Mutants) -> Option<Plan> {
        let (plan, report) = self.control.get_or_init(|| {
            let options = RunOptions {
                profile: Profile::Swarm,
                workload: None,
                time_s: arguments.time,
                mutants: Vec::new(),
                images: arguments.images,
                black_box: false,
            };
            let plan = Plan::draw(self.seed, &options);
            let report = process::run(&plan, RUN_LIMIT, &Outputs { survey: true, ..Outputs::default() });
            (plan, report)
        });
        if report.verdict == Verdict::Pass && !report.mutants.contains_key(&mutant.id) {
            return None;
        }
        Some(Plan { mutants: vec![mutant.id.clone()], ..plan.clone() })
    }
}

/// Prints the percentage of seeds that detect each bug, and records each at once. False if one is too low.
fn measure_rates(chosen: &[&Mutant], arguments: &Mutants) -> Result<bool, String> {
    let began = Instant::now();
    let recording = Mutex::new(());
    let chosen = Vec::from_iter(chosen.iter().copied().filter(|mutant| mutant.id != CANARY));
    let verdicts = for_each(&chosen, arguments, |mutant| {
        let is_killed = |seed| Attempt::run(mutant, mutant.plan(seed, arguments.time, arguments.images)).is_detected();
        let required = KillRate::required(mutant.rate);
        let rate = KillRate::measure(required, (1..=arguments.max_seeds).map(is_killed));
        let is_enough = rate.percent() >= required;
        let verdict = if is_enough { String::new() } else { format!(", TOO RARE: it must die in {required} %") };
        print_info(&format!(
            "{}: {} %, {} of {} seeds{verdict}",
            mutant.label(),
            rate.percent(),
            rate.kills,
            rate.seeds
        ));
        let _one_writer = recording.lock().unwrap_or_else(PoisonError::into_inner);
        Some(record(arguments, "rate", &[(mutant, rate.percent())]).map(|()| is_enough))
    });
    let verdicts = verdicts.into_iter().map(|(_, verdict)| verdict).collect::<Result<Vec<bool>, String>>()?;
    let rare = verdicts.iter().filter(|is_enough| !**is_enough).count();
    print_info(&format!("{} measured, {rare} too rare, {} s", verdicts.len(), began.elapsed().as_secs()));
    Ok(rare == 0)
}

/// Returns the bugs for which `search` has a result. Each job works on one bug at a time.
fn for_each<'a, T: Send>(
    mutants: &[&'a Mutant],
    arguments: &Mutants,
    search: impl Fn(&Mutant) -> Option<T> + Sync,
) -> Vec<(&'a Mutant, T)> {
    let queue = Mutex::new(mutants.iter().copied());
    let job = || {
        let mutants = std::iter::from_fn(|| queue.lock().unwrap_or_else(PoisonError::into_inner).next());
        mutants.filter_map(|mutant| Some((mutant, search(mutant)?))).collect::<Vec<_>>()
    };
    std::thread::scope(|scope| {
        let jobs: Vec<_> = (0..arguments.jobs.max(1)).map(|_| scope.spawn(job)).collect();
        jobs.into_iter().flat_map(|job| job.join().expect("workers are processes, so a job does not panic")).collect()
    })
}

/// The result of one plan with a planted bug.
struct Attempt {
    plan: Plan,
    /// The checkers that found a violation.
    checkers: Vec<String>,
    /// Whether the run executed the bug's site.
    is_reached: bool,
}

impl Attempt {
    fn run(mutant: &Mutant, plan: Plan) -> Attempt {
        // With `only`, all checkers are muted: none ends the run before the others have seen it.
        let planted = if mutant.only.is_some() { matrix::muted(plan.clone()) } else { plan.clone() };
        let report = run_plan(&planted);
        let checkers = match (&mutant.only, &report.verdict) {
            _ if mutant.twice => {
                Vec::from_iter((!is_same(&report, &run_plan(&planted))).then(|| "determinism".to_owned()))
            }
            (Some(_), _) => matrix::detecting_checkers(&report).into_iter().map(str::to_owned).collect(),
            (None, Verdict::Fail { violation })
                if !OWN_CHECKERS.contains(&violation.checker.as_str()) || violation.class == mutant.id =>
            {
                vec![format!("{} ({})", violation.checker, violation.class)]
            }
            (None, _) => Vec::new(),
        };
        Attempt { plan, checkers, is_reached: report.mutants.contains_key(&mutant.id) }
    }

    fn is_detected(&self) -> bool {
        self.is_reached && !self.checkers.is_empty()
    }

    /// The control run. Prints why it does not pass.
    fn passes_without_bug(&self, mutant: &Mutant) -> bool {
        let plan = Plan { mutants: Vec::new(), ..self.plan.clone() };
        let report = run_plan(&plan);
        let passes = report.verdict == Verdict::Pass && (!mutant.twice || is_same(&report, &run_plan(&plan)));
        if !passes {
            print_info(&format!("{}: seed {} FAILS WITHOUT the bug", mutant.label(), plan.seed));
            print_failure(&report, &super::campaign::save_plan(&plan, "sim-failures".as_ref()));
        }
        passes
    }
}

fn run_plan(plan: &Plan) -> Report {
    process::run(plan, RUN_LIMIT, &Outputs::default())
}

/// Writes one key of these bugs into the file that `--record` names.
fn record(arguments: &Mutants, key: &str, values: &[(&Mutant, u64)]) -> Result<(), String> {
    let Some(path) = &arguments.record else { return Ok(()) };
    let written =
        std::fs::read_to_string(path).and_then(|text| std::fs::write(path, mutants::with_values(&text, key, values)));
    written.map_err(|error| format!("{}: {error}", path.display()))
}
