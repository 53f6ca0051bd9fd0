//! Worker processes: one per run, several at a time, each with a time limit.
//!
//! A worker that dies, hangs or prints no valid report gets the verdict `unknown`.

use super::interrupt::Worker;
use super::time_limit::{TimeLimit, time_in_run_queue};
use crate::plan::Plan;
use crate::verdict::{Report, Verdict};
use std::io::{Read, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::{Duration, Instant};

/// How often a running worker is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Optional outputs of a run.
#[derive(Clone, Debug, Default)]
pub struct Outputs {
    /// Its trace on standard output.
    pub trace: bool,
    /// Its calls in this file.
    pub history: Option<PathBuf>,
    /// Its timeline in this file.
    pub timeline: Option<PathBuf>,
    /// In its report, every bug whose site it reached, planted or not.
    pub survey: bool,
}

/// Runs a plan in a process of its own.
pub fn run(plan: &Plan, limit: Duration, outputs: &Outputs) -> Report {
    let began = Instant::now();
    let verdict = match start(plan, outputs) {
        Ok(worker) => wait(worker, began, limit, outputs.trace),
        Err(error) => Err(format!("the worker failed to start: {error}")),
    };
    let mut report = verdict.unwrap_or_else(|reason| Report::without_output(plan.seed, Verdict::Unknown { reason }));
    report.wall_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    report
}

fn start(plan: &Plan, outputs: &Outputs) -> std::io::Result<Worker> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("worker").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    if outputs.trace {
        command.arg("--trace").stderr(Stdio::inherit());
    }
    if let Some(path) = &outputs.history {
        command.arg("--history").arg(path);
    }
    if let Some(path) = &outputs.timeline {
        command.arg("--record").arg(path);
    }
    if outputs.survey {
        command.arg("--survey");
    }
    let mut worker = Worker::spawn(&mut command)?;
    let mut stdin = worker.child.stdin.take().expect("the stream is piped");
    stdin.write_all(plan.print().as_bytes())?;
    Ok(worker)
}

fn wait(mut worker: Worker, began: Instant, limit: Duration, trace: bool) -> Result<Report, String> {
    let mut stdout = worker.child.stdout.take().expect("the stream is piped");
    let reader = std::thread::spawn(move || {
        let mut text = String::new();
        let _ = stdout.read_to_string(&mut text);
        text
    });
    let mut time_limit = TimeLimit::new(limit);
    let status = loop {
        match worker.status() {
            Ok(Some(status)) => break status,
            Ok(None) if time_limit.is_exceeded(began.elapsed(), || time_in_run_queue(worker.child.id())) => {
                return Err(format!("the run did not finish within {} s", limit.as_secs()));
            }
            Ok(None) => std::thread::sleep(POLL_INTERVAL),
            Err(error) => return Err(error.to_string()),
        }
    };
    let text = reader.join().map_err(|_| "the reader of the worker's output panicked".to_owned())?;
    let (lines, last) = text.trim_end().rsplit_once('\n').unwrap_or(("", text.trim_end()));
    if trace && !lines.is_empty() {
        super::print_info(lines);
    }
    serde_json::from_str(last).map_err(|error| format!("the worker exited with {status} and no valid report: {error}"))
}

/// Runs plans, `jobs` at a time, and passes each report to `each`, which returns whether to continue.
pub fn run_all(
    plans: impl Iterator<Item = Plan> + Send,
    jobs: usize,
    limit: Duration,
    mut each: impl FnMut(&Plan, Report) -> bool,
) {
    let plans = Mutex::new(plans);
    let stop = AtomicBool::new(false);
    let (reports, inbox) = mpsc::channel();
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            let reports = reports.clone();
            let (plans, stop) = (&plans, &stop);
            scope.spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    let next = plans.lock().unwrap_or_else(PoisonError::into_inner).next();
                    let Some(plan) = next else { break };
                    let report = run(&plan, limit, &Outputs::default());
                    // The next run waits for the decision about this one, which may make it needless.
                    let (decided, decision) = mpsc::channel();
                    if reports.send((plan, report, decided)).is_err() || decision.recv().is_err() {
                        break;
                    }
                }
            });
        }
        drop(reports);
        for (plan, report, decided) in inbox {
            if !each(&plan, report) {
                stop.store(true, Ordering::Relaxed);
            }
            let _ = decided.send(());
        }
    });
}
