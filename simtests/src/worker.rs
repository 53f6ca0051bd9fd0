//! One process, one seed: runs a plan under the simulator and prints one line about it.
//!
//! A panic anywhere in the node or the harness is a violation like any other; its place is part of the report.

use crate::answer::Circumstances;
use crate::application::Record;
use crate::check::{Violation, muted_checkers, oracles};
use crate::client::Shared;
use crate::cluster;
use crate::founding;
use crate::plan::Plan;
use crate::single_node;
use crate::timeline;
use crate::trace;
use crate::verdict::{Report, RunStats, Verdict};
use crate::workload::Workload;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use vivarium_storage::runtime;

/// A run that exceeds this virtual time counts as hung.
const VIRTUAL_TIME_MAX: Duration = Duration::from_secs(3600);
/// Where runs keep their disks: a tmpfs, so that disk speed has no effect.
const DISKS: &str = "/dev/shm";

/// The product's log filter while a trace is printed.
const LOG: &str = "warn,raft=debug,vivarium_consensus=debug,vivarium_schema=debug,vivarium_storage=debug";

static PANIC: Mutex<Option<String>> = Mutex::new(None);
static STATS: Mutex<Option<RunStats>> = Mutex::new(None);

/// Optional outputs of a run.
#[derive(Clone, Debug, Default)]
pub struct Outputs {
    /// Each event is a line on standard output.
    pub trace: bool,
    /// The file for all calls.
    pub history: Option<PathBuf>,
    /// The file for the timeline.
    pub timeline: Option<PathBuf>,
    /// The report names every bug whose site was reached, planted or not.
    pub survey: bool,
}

/// Runs a plan.
pub fn run(plan: &Plan, outputs: &Outputs) -> Report {
    let print_trace = outputs.trace;
    runtime::plant(plan.mutants.iter().cloned());
    if outputs.survey {
        runtime::survey();
    }
    if plan.knobs.buggify {
        runtime::enable_buggify(plan.seed);
        runtime::activate_sites(plan.sites.iter().cloned());
    }
    muted_checkers::begin(&plan.muted);
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        PANIC.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert(info.to_string());
        if print_trace {
            hook(info);
        }
    }));
    if print_trace {
        // The product's log lines are printed between the events. They are not part of the trace.
        let log = tracing_subscriber::fmt().with_timer(VirtualTime).with_ansi(false);
        log.with_env_filter(EnvFilter::new(LOG)).init();
    }
    let base = PathBuf::from(DISKS).join(format!("vivarium-sim-{}", std::process::id()));
    // A killed worker with the same process id may have left its disks behind.
    let _ = std::fs::remove_dir_all(&base);
    trace::begin(print_trace, &base);
    if outputs.timeline.is_some() {
        timeline::begin();
    }
    let shared = Shared::default();
    if plan.forgets_versions() {
        shared.forget_versions();
    }
    shared.set_circumstances(Circumstances {
        clocks_jump: plan.has_clock_jumps(),
        schema_changes: plan.knobs.workload.iter().any(Workload::changes_schema),
    });
    if plan.has_clock_jumps() && (plan.knobs.workload.has_notes() || plan.knobs.workload.has(Workload::Ledger)) {
        shared.record_clock_jump();
    }
    let ended = simulate(plan.clone(), base.clone(), shared.clone());
    let _ = std::fs::remove_dir_all(&base);
    let (hash, events) = trace::digest();
    let mut stats = STATS.lock().unwrap_or_else(PoisonError::into_inner).clone().unwrap_or_default();
    let application = shared.application().map(|run| run.record());
    stats.acknowledged +=
        application.iter().flat_map(|record| &record.operations).map(|each| each.succeeded).sum::<u64>();
    let (virtual_ms, result) = match ended {
        Ok((virtual_ms, result)) => (virtual_ms, result),
        Err(()) => {
            let panic = PANIC.lock().unwrap_or_else(PoisonError::into_inner).clone();
            (0, Err(Violation::new("panic", "panic", panic.unwrap_or_else(|| "without words".into()))))
        }
    };
    let result = result.and(keep(&shared, outputs)).and(canary(plan));
    let verdict = match result {
        Err(violation) if muted_checkers::note(&violation) => end_early(&shared, &violation),
        Err(violation) => Verdict::Fail { violation },
        Ok(()) => judge(plan, &stats, application.as_ref()),
    };
    let passed = verdict == Verdict::Pass;
    Report {
        seed: plan.seed,
        verdict,
        stats,
        trace: format!("{hash:016x}"),
        events,
        virtual_ms,
        wall_ms: 0,
        noted: muted_checkers::noted(),
        last: if passed { Vec::new() } else { trace::last() },
        marks: runtime::marks().into_iter().map(|(name, count)| (name.to_owned(), count)).collect(),
        mutants: runtime::reached(),
        application,
    }
}

/// A planted failure of every hundredth seed, which proves that a worker's findings are reported.
fn canary(plan: &Plan) -> Result<(), Violation> {
    if plan.seed.is_multiple_of(100) && runtime::mutant("canary") {
        return Err(Violation::new("harness", "canary", "every hundredth seed fails"));
    }
    Ok(())
}

/// Timestamps log lines with the virtual time.
struct VirtualTime;

impl FormatTime for VirtualTime {
    fn format_time(&self, line: &mut Writer<'_>) -> std::fmt::Result {
        let micros = trace::micros();
        write!(line, "{:>4}.{:06}", micros / 1_000_000, micros % 1_000_000)
    }
}

/// Runs on a thread of its own, since the simulator seeds what the standard library keeps per thread.
fn simulate(plan: Plan, base: PathBuf, shared: Shared) -> Result<(u64, Result<(), Violation>), ()> {
    let run = move || {
        let mut runtime = madsim::runtime::Runtime::with_seed_and_config(plan.seed, madsim::Config::default());
        runtime.set_time_limit(VIRTUAL_TIME_MAX);
        let result = runtime.block_on(async move {
            if let Err(error) = std::fs::create_dir_all(&base) {
                return Err(Violation::new("harness", "disk", error.to_string()));
            }
            let mut stats = RunStats::default();
            let result = match plan.cluster.clone() {
                Some(several) => match &several.founding {
                    Some(listed) => founding::run(&plan, &several, listed, &base, &mut stats).await,
                    None => cluster::run(plan, several, base, &mut stats, shared.clone()).await,
                },
                None => single_node::run(plan, base, &mut stats, shared.clone()).await,
            };
            stats.acknowledged = shared.with_history(|history| history.answered());
            stats.kinds = shared.with_history(|history| history.kinds());
            let witnessed = |found| shared.with_history(|history| oracles::with_black_box_findings(found, history));
            let result = result.map_err(witnessed);
            *STATS.lock().unwrap_or_else(PoisonError::into_inner) = Some(stats);
            result
        });
        let virtual_ms = runtime.block_on(async { trace::micros() / 1000 });
        (virtual_ms, result)
    };
    let thread = std::thread::Builder::new().name("simulation".into()).stack_size(16 << 20);
    thread.spawn(run).map_err(|_| ())?.join().map_err(|_| ())
}

/// Writes the history and the timeline to files, if requested.
fn keep(shared: &Shared, outputs: &Outputs) -> Result<(), Violation> {
    let write = |path: &PathBuf, text: String| {
        let written = std::fs::write(path, text);
        written.map_err(|error| Violation::new("harness", "history", format!("{}: {error}", path.display())))
    };
    let timeline = timeline::end().map(|timeline| serde_json::to_string(&timeline).expect("a record is plain data"));
    if let (Some(path), Some(timeline)) = (&outputs.timeline, timeline) {
        write(path, timeline)?;
    }
    match &outputs.history {
        Some(path) => write(path, shared.with_history(|history| history.print())),
        None => Ok(()),
    }
}

/// The run cannot continue after this finding of a muted checker. The others check the history up to here.
fn end_early(shared: &Shared, found: &Violation) -> Verdict {
    match shared.with_history(|history| oracles::check(history)) {
        Err(violation) => Verdict::Fail { violation },
        Ok(()) => Verdict::Invalid { reason: format!("it ended early on the muted finding {found}") },
    }
}

fn judge(plan: &Plan, stats: &RunStats, application: Option<&Record>) -> Verdict {
    let least = plan.acknowledged_min;
    let (count, what) = match application {
        Some(record) => (record.acknowledged_mutations(), "mutations were acknowledged"),
        None => (stats.acknowledged, "calls were answered"),
    };
    if count < least {
        return Verdict::Invalid { reason: format!("{count} {what}, at least {least} must be") };
    }
    if stats.images < plan.images.count {
        return Verdict::Invalid { reason: format!("{} of {} images were audited", stats.images, plan.images.count) };
    }
    Verdict::Pass
}
