//! The command line's subcommands and options.

use super::application::{ApplicationOptions, Init, output_path, project};
use crate::plan::{Plan, Profile, RunOptions, TIME_S, TIME_S_MAX};
use crate::workload::Workloads;
use clap::parser::ValueSource;
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use std::ffi::OsString;
use std::path::PathBuf;

/// The default number of seeds of an application.
const APPLICATION_SEEDS: u64 = 100;
/// `vivarium sim` and the packaging accept only the plain number.
const VERSION: &str = if cfg!(madsim) {
    env!("CARGO_PKG_VERSION")
} else {
    concat!(env!("CARGO_PKG_VERSION"), " (without the simulator)")
};

/// Deterministic simulation testing of an application, or of Vivarium itself, under injected faults.
#[derive(Parser)]
#[command(name = "vivarium-sim", version = VERSION)]
pub struct Arguments {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

impl Arguments {
    /// Parses the command line of this process, or exits. A run of an application has other defaults.
    pub fn read() -> Arguments {
        let matches = Arguments::command().bin_name(super::program()).get_matches_from(words_with_project());
        let mut arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
        if let (Command::Run { run, application }, Some((_, matches))) = (&mut arguments.command, matches.subcommand())
            && application.is_given()
        {
            let is_default = |id: &str| matches.value_source(id) == Some(ValueSource::DefaultValue);
            if is_default("seeds") {
                run.seeds = APPLICATION_SEEDS;
            }
            if is_default("profile") {
                run.scenario.profile = Profile::Application;
            }
            if is_default("time") {
                run.scenario.time = crate::application::TIME_S;
            }
            if is_default("jobs") {
                run.jobs = std::thread::available_parallelism().map_or(run.jobs, usize::from);
            }
        }
        arguments
    }
}

/// The words of the command line. In an app's root, `run` and `init` get its folder if they have no other input.
fn words_with_project() -> Vec<OsString> {
    let mut words = Vec::from_iter(std::env::args_os());
    if !project::is_here() {
        return words;
    }

    // The options of applications are errors as long as there are no files.
    let Ok(matches) = Arguments::command().ignore_errors(true).try_get_matches_from(&words) else { return words };
    let (inputs, given): (&[&str], _) = match matches.subcommand() {
        Some(("run", given)) => (&["files", "stdin", "workload", "black_box", "images"], given),
        Some(("init", given)) => (&["files", "from", "statistics"], given),
        _ => return words,
    };
    if inputs.iter().all(|id| given.value_source(id) != Some(ValueSource::CommandLine)) {
        words.insert(2, project::FOLDER.into());
    }
    words
}

/// What to do.
#[derive(Subcommand)]
pub enum Command {
    /// Run seeds of an application's GraphQL files. Without files, run the app in this directory, or else Vivarium's
    /// own workloads.
    Run {
        /// The seeds.
        #[command(flatten)]
        run: Run,
        /// The application.
        #[command(flatten)]
        application: Box<ApplicationOptions>,
    },
    /// Print operations to edit: generated for a schema, or those that a server's clients send.
    Init(Init),
    /// Replay one saved plan or one seed, optionally with corrected files or with its trace.
    Replay(Replay),
    /// Render one run as an HTML timeline of nodes, calls, faults and the violation.
    Report(HtmlReport),
    /// Shrink a failing plan by removing what the failure does not need.
    Minimise(Minimise),
    /// Run all plans that once failed.
    Regress(Regress),
    /// Check the recorded history of a run, without running it.
    Check(Check),
    /// Run each seed twice, in two processes, and compare the traces.
    Determinism(Determinism),
    /// Enable each mutant (a known, injected bug) and check that it is caught.
    Mutants(Mutants),
    /// Run seeds and count the rare paths that they took.
    Marks(Run),
    /// Count the rare paths in the saved reports of earlier runs.
    Reached(Reached),
    /// Run seeds under strace and check that every change that reached the kernel was recorded.
    Strace(Strace),
    /// Print the plan of a seed, or a saved plan in its short form.
    Plan(Source),
    /// Run one plan from standard input in this process.
    #[command(hide = true)]
    Worker(Worker),
}

/// The scenario of a run.
#[derive(Args, Clone, Copy)]
pub struct Scenario {
    /// The profile: topology and kinds of faults. With files, the default is `application`.
    #[arg(long, value_enum, default_value = "swarm")]
    pub profile: Profile,
    /// The clients' workload, or several that run side by side, such as schema,live; by default the profile chooses.
    #[arg(long)]
    pub workload: Option<Workloads>,
    /// The virtual time during which clients work and faults are injected, such as 60s. With files, the default is 30s.
    #[arg(long, value_parser = seconds, default_value_t = TIME_S, value_name = "SECONDS")]
    pub time: u64,
    /// Discard the versions in responses and check only what an outside observer sees. Some swarm runs always do.
    #[arg(long)]
    pub black_box: bool,
}

impl Scenario {
    /// The options from which plans are generated.
    pub fn options(&self, mutants: &[String], images: u64) -> RunOptions {
        let Scenario { profile, workload, time, black_box } = *self;
        RunOptions { profile, workload, time_s: time, mutants: mutants.to_vec(), images, black_box }
    }

    /// The command-line options that reproduce it.
    pub fn words(&self) -> String {
        let workload = self.workload.map(|workload| format!(" --workload {}", workload.word())).unwrap_or_default();
        let black_box = if self.black_box { " --black-box" } else { "" };
        format!("--profile {}{workload} --time {}s{black_box}", self.profile.word(), self.time)
    }
}

/// Reads a number of seconds: `60`, `60s`, `2m`.
fn seconds(text: &str) -> Result<u64, String> {
    let (number, factor) = match text.strip_suffix('m') {
        Some(minutes) => (minutes, 60),
        None => (text.strip_suffix('s').unwrap_or(text), 1),
    };
    let seconds = number.parse::<u64>().ok().and_then(|number| number.checked_mul(factor));
    let within = seconds.filter(|seconds| (1..=TIME_S_MAX).contains(seconds));
    within.ok_or_else(|| format!("specify a time from 1s to {TIME_S_MAX}s, such as 60s or 2m"))
}

/// Options of `run` and `marks`.
#[derive(Args, Clone)]
#[group(skip)]
pub struct Run {
    /// One seed.
    #[arg(long, conflicts_with_all = ["seeds", "from"])]
    pub seed: Option<u64>,
    /// The number of seeds. With files, the default is 100.
    #[arg(long, default_value_t = 24)]
    pub seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    pub from: u64,
    /// The number of parallel runs. With files, the default is one for each core.
    #[arg(long, short, default_value_t = 2)]
    pub jobs: usize,
    /// The scenario.
    #[command(flatten)]
    pub scenario: Scenario,
    /// The number of crash images to open and audit after each run.
    #[arg(long, default_value_t = 100)]
    pub images: u64,
    /// Enable this mutant.
    #[arg(long)]
    pub mutant: Vec<String>,
    /// Continue after a failure.
    #[arg(long)]
    pub keep_going: bool,
    /// Start no new run after this many seconds.
    #[arg(long)]
    pub budget_s: Option<u64>,
    /// A search is invalid if its budget runs out before this many seeds. Default: a tenth of the seeds.
    #[arg(long, requires = "budget_s")]
    pub min_seeds: Option<u64>,
    /// The time limit of one run, in seconds, without the time that it waits for a processor.
    #[arg(long, default_value_t = 120)]
    pub limit_s: u64,
    /// Append lines of JSON to this file, or print them: each report, or with files each event.
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "-", value_parser = output_path)]
    pub json: Option<PathBuf>,
    /// Save the plans of failed runs in this directory.
    #[arg(long, default_value = "sim-failures")]
    pub failures: PathBuf,
    /// Save an HTML report of each failed run next to its plan.
    #[arg(long)]
    pub reports: bool,
}

/// One run: a saved plan, or the plan of a seed.
#[derive(Args)]
pub struct Source {
    /// A saved plan.
    #[arg(required_unless_present = "seed")]
    pub plan: Option<PathBuf>,
    /// Or a seed.
    #[arg(long, conflicts_with = "plan")]
    pub seed: Option<u64>,
    /// The scenario of the seed's run.
    #[command(flatten)]
    pub scenario: Scenario,
    /// Crash images of the seed's run.
    #[arg(long, default_value_t = 100)]
    pub images: u64,
    /// Mutants of the seed's run.
    #[arg(long)]
    pub mutant: Vec<String>,
}

impl Run {
    /// Why a search that has run so few seeds proves nothing.
    pub fn too_few(&self, seeds: u64) -> Option<String> {
        let wanted = if self.seed.is_some() { 1 } else { self.seeds };
        let min = self.min_seeds.unwrap_or(wanted.div_ceil(10)).max(1);
        (seeds < min).then(|| format!("invalid: {seeds} seeds ran, and at least {min} must"))
    }
}

impl Source {
    /// The plan of the run.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn plan(&self) -> Result<Plan, String> {
        match (&self.plan, self.seed) {
            (Some(path), _) => Plan::read(path),
            (None, Some(seed)) => Ok(Plan::draw(seed, &self.scenario.options(&self.mutant, self.images))),
            (None, None) => Err("specify a plan or a seed".into()),
        }
    }

    /// The arguments of `replay` that select it.
    pub fn words(&self) -> String {
        match (&self.plan, self.seed) {
            (Some(path), _) => format!("{} --trace full", path.display()),
            (None, seed) => {
                let seed = seed.map(|seed| format!("--seed {seed} ")).unwrap_or_default();
                let mutants: String = self.mutant.iter().map(|id| format!(" --mutant {id}")).collect();
                format!("{seed}{} --images {}{mutants}", self.scenario.words(), self.images)
            }
        }
    }
}

/// Options of `replay`.
#[derive(Args)]
pub struct Replay {
    /// The run.
    #[command(flatten)]
    pub source: Source,
    /// Corrected files of the application. Each replaces the saved one with its name.
    #[arg(requires = "plan")]
    pub files: Vec<PathBuf>,
    /// The corrected module of the application.
    #[arg(long, value_name = "FILE", requires = "plan")]
    pub functions: Option<PathBuf>,
    /// The corrected schema of the plan's migration.
    #[arg(long, value_name = "FILE", requires = "plan")]
    pub migrate: Option<PathBuf>,
    /// Print every event.
    #[arg(long, value_parser = ["full"])]
    pub trace: Option<String>,
    /// Write all calls and their responses to this file, for `check`. Not for an application.
    #[arg(long)]
    pub history: Option<PathBuf>,
}

impl Replay {
    /// True if it names files, or a plan that has some.
    pub fn is_of_application(&self) -> bool {
        // A pipe can be read only once.
        let is_rereadable = self.source.plan.as_ref().is_none_or(|path| path.is_file());
        let has_files = || is_rereadable && self.source.plan().is_ok_and(|plan| plan.application.is_some());
        !self.files.is_empty() || self.functions.is_some() || self.migrate.is_some() || has_files()
    }
}

/// Options of `minimise`.
#[derive(Args)]
pub struct Minimise {
    /// A plan that fails.
    pub plan: PathBuf,
    /// The time budget, such as 15m.
    #[arg(long, value_parser = seconds, default_value = "15m")]
    pub budget: u64,
    /// The number of parallel runs.
    #[arg(long, short, default_value_t = 2)]
    pub jobs: usize,
    /// Where to write the minimised plan; by default next to the original.
    #[arg(long, short)]
    pub output: Option<PathBuf>,
    /// Also print the minimised plan.
    #[arg(long)]
    pub print: bool,
}

/// Options of `report`.
#[derive(Args)]
pub struct HtmlReport {
    /// The run.
    #[command(flatten)]
    pub source: Source,
    /// The output: one self-contained HTML file.
    #[arg(long, short, default_value = "report.html")]
    pub output: PathBuf,
}

/// Options of `check`.
#[derive(Args)]
pub struct Check {
    /// The file that `replay --history` wrote.
    pub history: PathBuf,
}

/// Options of `regress`.
#[derive(Args)]
pub struct Regress {
    /// The directory of plans.
    #[arg(default_value = "simtests/regress")]
    pub folder: PathBuf,
    /// The number of parallel runs.
    #[arg(long, short, default_value_t = 2)]
    pub jobs: usize,
}

/// Options of `determinism`.
#[derive(Args)]
pub struct Determinism {
    /// The number of seeds.
    #[arg(long, default_value_t = 8)]
    pub seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    pub from: u64,
    /// The number of parallel runs.
    #[arg(long, short, default_value_t = 2)]
    pub jobs: usize,
    /// The scenario.
    #[command(flatten)]
    pub scenario: Scenario,
    /// Crash images after each run.
    #[arg(long, default_value_t = 10)]
    pub images: u64,
}

/// Options of `mutants`.
#[derive(Args)]
pub struct Mutants {
    /// The virtual time during which clients work and faults are injected, such as 10s.
    #[arg(long, value_parser = seconds, default_value_t = 10, value_name = "SECONDS")]
    pub time: u64,
    /// Enable only these mutants.
    #[arg(long)]
    pub only: Vec<String>,
    /// Run all seeds with all checkers muted, and print which checkers detect each mutant.
    #[arg(long)]
    pub matrix: bool,
    /// Run the plain swarm in place of each mutant's profile and workload, and fail if it kills less than half of the
    /// mutants.
    #[arg(long, conflicts_with_all = ["matrix", "record"])]
    pub swarm: bool,
    /// Measure the percentage of seeds that kill each mutant, and fail below 10 or below a quarter of the recorded one.
    #[arg(long, conflicts_with_all = ["matrix", "swarm"])]
    pub rates: bool,
    /// Measure only the mutants that have no recorded rate, as after an interrupted recording.
    #[arg(long, requires = "rates")]
    pub unrecorded: bool,
    /// A mutant that survives this many seeds counts as not caught, even if a later seed is recorded.
    #[arg(long, default_value_t = crate::mutants::SEEDS_MAX)]
    pub max_seeds: u64,
    /// Read the mutants from this file, usually simtests/mutants.toml, and write the killing seeds or the rates into
    /// it.
    #[arg(long, value_name = "FILE", conflicts_with = "matrix")]
    pub record: Option<PathBuf>,
    /// The number of parallel runs.
    #[arg(long, short, default_value_t = 2)]
    pub jobs: usize,
    /// Crash images after each run.
    #[arg(long, default_value_t = 60)]
    pub images: u64,
}

/// Options of `reached`.
#[derive(Args)]
pub struct Reached {
    /// The file to which `run --json` has appended.
    pub reports: PathBuf,
    /// The groups of simtests/marks.toml that the runs must have reached. Default: all.
    pub groups: Vec<String>,
}

/// Options of `strace`.
#[derive(Args)]
pub struct Strace {
    /// The number of seeds.
    #[arg(long, default_value_t = 1)]
    pub seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    pub from: u64,
    /// The scenario.
    #[command(flatten)]
    pub scenario: Scenario,
}

/// Options of `worker`.
#[derive(Args)]
pub struct Worker {
    /// Print every event.
    #[arg(long)]
    pub trace: bool,
    /// Write all calls and their responses to this file.
    #[arg(long)]
    pub history: Option<PathBuf>,
    /// Write the run's timeline to this file.
    #[arg(long)]
    pub record: Option<PathBuf>,
    /// Report every mutant whose site is reached, enabled or not.
    #[arg(long)]
    pub survey: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_fit_together() {
        Arguments::command().debug_assert();
        let parses = |line: &str| Arguments::try_parse_from(line.split(' ')).is_ok();
        assert!(parses("sim run --json runs.jsonl") && parses("sim run a.graphql b.graphql --nodes 5 --json"));
        assert!(!parses("sim run --json a.graphql b.graphql") && !parses("sim run --nodes 5"));
    }

    #[test]
    fn times_are_seconds_or_minutes() {
        assert_eq!([seconds("60"), seconds("60s"), seconds("2m")], [Ok(60), Ok(60), Ok(120)]);
        for wrong in ["", "s", "0", "-1s", "1h", "999999999999m", "1000000s"] {
            assert!(seconds(wrong).is_err(), "{wrong}");
        }
    }
}
