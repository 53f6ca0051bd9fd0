//! `vivarium jobs`: the queue of a database's jobs and deliveries, and the log of its functions.

use super::each_database::Targets;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, or_dash, output, printable, table};
use clap::{ArgGroup, Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::json;
use vivarium_schema::counted;

const STATUS: &str = "{ jobStatus { paused clocksDisagree waiting failed lagSeconds } }";
const LIST: &str = "query ($failed: Boolean!, $first: Int!) { jobs(failed: $failed, first: $first) { \
                    id kind name key detail attempts createdAt dueAt error } }";
const LOG: &str = "query ($first: Int!) { functionLog(first: $first) { time function level text stack requestId } }";
/// The table shows this much of each text, and `--json` all of it.
const TEXT_CHARS_MAX: usize = 60;
/// The server's counts stop here.
const COUNT_MAX: u32 = 100_000;

/// Inspect, pause and retry the jobs and deliveries of functions.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Jobs {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    status: Report,
}

#[derive(Subcommand)]
enum Action {
    /// Show whether jobs are running, and how many are waiting or were given up (the default command)
    Status(Report),
    /// List the waiting jobs and deliveries, by due time
    List {
        #[command(flatten)]
        report: Report,
        /// List the jobs and deliveries that were given up instead
        #[arg(long)]
        failed: bool,
        /// The maximum number of jobs
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=500))]
        limit: u16,
    },
    /// Run jobs now, even if they were given up
    #[command(group(ArgGroup::new("which").args(["all", "waiting"])))]
    Retry {
        /// All failed jobs that are waiting for a retry, but not jobs that are only scheduled for later
        #[arg(long)]
        waiting: bool,
        #[command(flatten)]
        selection: Selection,
    },
    /// Delete jobs without running them
    #[command(group(ArgGroup::new("which").args(["all", "unreadable"])))]
    Drop {
        /// All jobs whose master key is lost
        #[arg(long)]
        unreadable: bool,
        #[command(flatten)]
        selection: Selection,
    },
    /// Stop running jobs and sending requests; new ones are still queued
    Pause(Targets),
    /// Resume paused jobs, for example after a restore. In a restored database, this also resumes deleting expired data
    Resume(Targets),
    /// Show what functions have printed on this node, and how they failed, oldest first
    Log {
        #[command(flatten)]
        report: Report,
        /// The maximum number of lines
        #[arg(long, default_value_t = 200)]
        limit: u16,
    },
}

#[derive(Args)]
struct Report {
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
struct Selection {
    /// The ids that `list` shows
    #[arg(value_name = "ID", required_unless_present = "which", conflicts_with = "which")]
    ids: Vec<String>,
    /// All jobs that were given up
    #[arg(long)]
    all: bool,
    /// Only the jobs of this export, or the requests to this destination
    #[arg(long, value_name = "NAME", conflicts_with = "ids")]
    name: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    paused: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    clocks_disagree: bool,
    waiting: u32,
    failed: u32,
    lag_seconds: u32,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Job {
    id: String,
    kind: String,
    name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    detail: String,
    attempts: u32,
    created_at: String,
    due_at: String,
    error: Option<String>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct LogLine {
    time: String,
    function: String,
    level: String,
    text: String,
    stack: Vec<String>,
    request_id: String,
}

impl Jobs {
    /// Runs the subcommand.
    ///
    /// # Errors
    /// When the server is unreachable or refuses, or has no such job.
    pub fn run(self) -> Result<(), CliError> {
        match self.action.unwrap_or(Action::Status(self.status)) {
            Action::Status(Report { server, json }) => {
                let status = Status::fetch(&server.client()?)?;
                if json { output::json(&status) } else { output::data(&status.describe()) }
            }
            Action::List { report, failed, limit } => {
                let variables = json!({ "failed": failed, "first": limit });
                let jobs: Vec<Job> = report.server.client()?.admin_field(LIST, &variables)?;
                output::mention_limit(jobs.len(), limit.into());
                if report.json {
                    return output::json(&jobs);
                }
                let header =
                    ["id", "kind", "name", "attempts", if failed { "given up" } else { "due" }, "detail", "error"];
                output::data(&table(header, jobs.into_iter().map(Job::row)))
            }
            Action::Retry { waiting, selection } => {
                let queued = selection.send("retryJobs", waiting.then_some("waiting"))?;
                output::print_info(&format!("Queued {} to run now.", counted(queued, "job")));
                if queued == 0 && selection.all {
                    output::print_info(
                        "--all takes the jobs that were given up, and --waiting those between two attempts.",
                    );
                }
                if let Some(obstacle) = obstacle(&selection.server.client()?)? {
                    output::print_info(obstacle);
                }
                Ok(())
            }
            Action::Drop { unreadable, selection } => {
                let dropped = selection.send("dropJobs", unreadable.then_some("unreadable"))?;
                output::print_info(&format!("Dropped {}.", counted(dropped, "job")));
                Ok(())
            }
            Action::Pause(targets) => targets.switch(
                "pauseJobs",
                "Paused jobs and deliveries. Run `vivarium jobs resume` to resume them.",
                "Jobs and deliveries are paused already.",
            ),
            Action::Resume(targets) => targets.switch_and_report("resumeJobs", &|client, has_changes| {
                Ok(match (obstacle(client)?, has_changes) {
                    (None, true) => "Resumed jobs and deliveries.".to_owned(),
                    (None, false) => "Nothing is paused.".to_owned(),
                    (Some(obstacle), true) => format!("Lifted one pause, but another remains. {obstacle}"),
                    (Some(obstacle), false) => obstacle.to_owned(),
                })
            }),
            Action::Log { report, limit } => {
                let mut lines: Vec<LogLine> = report.server.client()?.admin_field(LOG, &json!({ "first": limit }))?;
                output::mention_limit(lines.len(), limit.into());
                lines.reverse();
                if report.json {
                    output::json(&lines)
                } else {
                    output::data(&String::from_iter(lines.iter().map(LogLine::describe)))
                }
            }
        }
    }
}

/// Why the queue of the client's database stands still, and how to end that; `None` if it runs.
pub(super) fn obstacle(client: &Client) -> Result<Option<&'static str>, CliError> {
    let status = Status::fetch(client)?;
    Ok((status.paused.is_some() || status.clocks_disagree).then(|| status.state()))
}

impl Selection {
    fn send(&self, field: &str, flag: Option<&str>) -> Result<u32, CliError> {
        let flag = flag.map(|flag| format!("{flag}: true")).unwrap_or_default();
        let mutation = format!("mutation ($ids: [ID!], $name: String) {{ {field}(ids: $ids, name: $name {flag}) }}");
        let ids = Some(&self.ids).filter(|ids| !ids.is_empty());
        self.server.client()?.admin_field(&mutation, &json!({ "ids": ids, "name": self.name }))
    }
}

impl Status {
    fn fetch(client: &Client) -> Result<Status, CliError> {
        client.admin_query(STATUS)
    }

    fn state(&self) -> &'static str {
        match self.paused.as_deref() {
            None if self.clocks_disagree => {
                "Jobs and deliveries wait, because no majority of the voters agrees on the time.\nCorrect their clocks, \
                 and start those that are down: see `vivarium cluster status`."
            }
            None => "Jobs and deliveries are running.",
            Some("RESTORED") => {
                "Jobs and deliveries are paused, because this database was restored from a backup.\nIf it replaces the \
                 original, run `vivarium jobs resume`. A copy should stay paused."
            }
            Some("CLOCK_JUMP") => {
                "Jobs and deliveries are paused, because the clock jumped. Only those that were queued since then, and \
                 wait for no date, run.\nIf the new time is right, run `vivarium expiry confirm-clock`. Otherwise \
                 correct the clock."
            }
            Some(_) => "Jobs and deliveries are paused. Run `vivarium jobs resume` to resume them.",
        }
    }

    fn describe(&self) -> String {
        let count = |number| if number >= COUNT_MAX { format!("{number} or more") } else { format!("{number}") };
        let advice = if self.failed > 0 { " (see `vivarium jobs list --failed`)" } else { "" };
        let (waiting, failed) = (count(self.waiting), count(self.failed));
        format!("{}\nWaiting: {waiting}\nGiven up: {failed}{advice}\nLag: {} s", self.state(), self.lag_seconds)
    }
}

impl Job {
    fn row(self) -> [String; 7] {
        let shortened = |text: String| match text.char_indices().nth(TEXT_CHARS_MAX) {
            Some((end, _)) => format!("{}...", &text[..end]),
            None => text,
        };
        let Job { id, kind, name, key, detail, attempts, due_at, error, .. } = self;
        let name = name + &key.map(|key| format!(" (key {})", shortened(key))).unwrap_or_default();
        [id, kind.to_lowercase(), name, attempts.to_string(), due_at, shortened(detail), or_dash(error)]
    }
}

impl LogLine {
    /// Control characters are escaped, because a function may print text from an app's users.
    fn describe(&self) -> String {
        let LogLine { time, function, level, text, stack, request_id } = self;
        let first = printable(&format!("{time} {level:<5} {function} [{request_id}] {text}"));
        // The frames and the causes of a logged error get lines, which are indented and so cannot pass for entries.
        let first = first.replace("\\n    at ", "\n    at ").replace("\\nCaused by: ", "\n  Caused by: ");
        let lines = std::iter::once(first).chain(stack.iter().map(|frame| format!("    {}", printable(frame))));
        lines.map(|line| line + "\n").collect()
    }
}
