//! The command `mutants`: plants each bug, and runs seeds until a checker detects it.
//!
//! The seed that last killed a bug is tried first. If it no longer does, the search starts from seed 1.

use super::campaign::{RUN_LIMIT, is_same};
use super::command::Mutants;
use super::process::{self, Outputs};
use super::{matrix, print_info};
use crate::mutants::{self, Mutant};
use crate::verdict::Verdict;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// Searches a killing seed for each chosen bug. False if one survives.
pub fn run(arguments: &Mutants) -> Result<bool, String> {
    let began = Instant::now();
    let all = mutants::all();
    if let Some(unknown) = arguments.only.iter().find(|id| !all.iter().any(|mutant| mutant.id == **id)) {
        return Err(format!("no planted bug is called {unknown}"));
    }
    let chosen = all.iter().filter(|mutant| arguments.only.is_empty() || arguments.only.contains(&mutant.id));
    let chosen: Vec<&Mutant> = chosen.collect();
    if arguments.matrix {
        return Ok(matrix::print(&chosen, arguments, RUN_LIMIT));
    }
    let killed = kill_all(&chosen, arguments);
    let stale = killed.iter().filter(|(mutant, seed)| mutant.seed != Some(*seed)).count();
    match &arguments.record {
        Some(path) => record(path, &killed).map_err(|error| format!("{}: {error}", path.display()))?,
        None if stale > 0 => print_info(&format!("{stale} seeds are out of date: add --record simtests/mutants.toml")),
        None => {}
    }
    let alive = chosen.len() - killed.len();
    print_info(&format!("{} killed, {alive} alive, {} s", killed.len(), began.elapsed().as_secs()));
    Ok(alive == 0)
}

/// Returns the bugs that were killed, each with its seed. Each job searches for one bug at a time.
fn kill_all<'a>(mutants: &[&'a Mutant], arguments: &Mutants) -> Vec<(&'a Mutant, u64)> {
    let queue = Mutex::new(mutants.iter().copied());
    let job = || {
        let mutants = std::iter::from_fn(|| queue.lock().unwrap_or_else(PoisonError::into_inner).next());
        mutants.filter_map(|mutant| Some((mutant, kill(mutant, arguments)?))).collect::<Vec<_>>()
    };
    std::thread::scope(|scope| {
        let jobs: Vec<_> = (0..arguments.jobs.max(1)).map(|_| scope.spawn(job)).collect();
        jobs.into_iter().flat_map(|job| job.join().expect("workers are processes, so a job does not panic")).collect()
    })
}

/// Returns the seed that kills the bug, and prints the result.
fn kill(mutant: &Mutant, arguments: &Mutants) -> Option<u64> {
    let (label, what) = (mutant.label(), &mutant.what);
    let attempt = |seed| Attempt::run(mutant, seed, arguments);
    let recorded = mutant.seed.map(attempt).filter(|attempt| attempt.kills(mutant));
    let mut is_reached = false;
    let detected = recorded.or_else(|| {
        let attempts = (1..=arguments.max_seeds).map(attempt);
        attempts.inspect(|attempt| is_reached |= attempt.is_reached).find(|attempt| !attempt.checkers.is_empty())
    });
    let Some(attempt) = detected else {
        let site = if is_reached { "" } else { "; its site was never reached" };
        print_info(&format!("{label}: ALIVE after {} seeds{site}: {what}", arguments.max_seeds));
        return None;
    };
    let (seed, checkers) = (attempt.seed, attempt.checkers.join(", "));
    match &mutant.only {
        Some(only) if !attempt.kills(mutant) => {
            print_info(&format!("{label}: ONLY {only} may detect it, but seed {seed} is detected by {checkers}"));
            return None;
        }
        Some(_) => print_info(&format!("{label}: killed at seed {seed} by {checkers} alone")),
        None => print_info(&format!("{label}: killed at seed {seed} by {checkers}")),
    }
    Some(seed)
}

/// The result of one seed with a planted bug.
struct Attempt {
    seed: u64,
    /// The checkers that detected the bug.
    checkers: Vec<String>,
    /// Whether the run executed the bug's site.
    is_reached: bool,
}

impl Attempt {
    fn run(mutant: &Mutant, seed: u64, arguments: &Mutants) -> Attempt {
        let plan = mutant.plan(seed, arguments.time, arguments.images);
        // With `only`, all checkers are muted: none ends the run before the others have seen it.
        let plan = if mutant.only.is_some() { matrix::muted(plan) } else { plan };
        let run = || process::run(&plan, RUN_LIMIT, &Outputs::default());
        let report = run();
        let checkers = match (&mutant.only, &report.verdict) {
            _ if mutant.twice => Vec::from_iter((!is_same(&report, &run())).then(|| "determinism".to_owned())),
            (Some(_), _) => matrix::detecting_checkers(&report).into_iter().map(str::to_owned).collect(),
            (None, Verdict::Fail { violation }) => vec![format!("{} ({})", violation.checker, violation.class)],
            (None, _) => Vec::new(),
        };
        Attempt { seed, checkers, is_reached: report.mutants.values().any(|&count| count > 0) }
    }

    fn kills(&self, mutant: &Mutant) -> bool {
        match &mutant.only {
            Some(only) => self.checkers == [only.as_str()],
            None => !self.checkers.is_empty(),
        }
    }
}

fn record(path: &Path, killed: &[(&Mutant, u64)]) -> std::io::Result<()> {
    std::fs::write(path, mutants::with_seeds(&std::fs::read_to_string(path)?, killed))
}
