//! `vivarium cluster shards`.

mod check;
mod layout;
mod membership;
mod pace;
#[cfg(test)]
mod tests;

pub(super) use layout::Layout;
pub(super) use pace::MoveProgress;

use crate::cli::progress::{IDLE_TIMEOUT, POLL_INTERVAL, ProgressDisplay};
use crate::cli::quantity::{self, Limit};
use crate::cli::server_args::ServerArgs;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use check::Check;
use clap::Args;
use membership::Membership;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::{Duration, Instant};
use vivarium_consensus::shards::Replicas;

/// The sampling interval of the table's rates.
const RATE_INTERVAL: Duration = Duration::from_secs(1);

/// Show where the shards are, or set their number of replicas.
#[derive(Args)]
pub struct Shards {
    /// Keep each shard on 1, 3, 5 or `all` nodes; the shards then move in the background
    #[arg(long, value_name = "NUMBER")]
    replicas: Option<Replicas>,
    /// Confirm --replicas 1, where any disk failure loses data
    #[arg(long, requires = "replicas")]
    force: bool,
    /// Pause shard moves; copies in progress are completed
    #[arg(long, conflicts_with_all = ["replicas", "resume", "wait"])]
    pause: bool,
    /// Resume shard moves
    #[arg(long)]
    resume: bool,
    /// Wait until all moves are complete; with --check, until the check passes
    #[arg(long)]
    wait: bool,
    /// Exit with 1 unless it is safe to stop a node: all nodes respond and vote, and every shard has its replicas
    #[arg(long)]
    check: bool,
    /// Stop waiting for the check after this time, such as 90s or 2h
    #[arg(long, value_name = "DURATION", requires_all = ["check", "wait"], value_parser = quantity::seconds)]
    timeout: Option<Limit>,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize)]
struct Outcome {
    reason: Option<String>,
}

/// What `--check --json` prints.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Checked<'a> {
    #[serde(flatten)]
    layout: &'a Layout,
    region_warnings: &'a [String],
}

impl Shards {
    /// Makes the changes, waits if asked to, and prints a row for each node.
    ///
    /// # Errors
    /// When the server is unreachable or refuses a change, or the check fails.
    pub fn run(self) -> Result<(), CliError> {
        if self.replicas == Some(Replicas::One) && !self.force {
            let message = "Nothing was changed. With 1 replica, requests fail while any node is down, and the data of a \
                           lost disk is gone. To do it anyway: --force";
            return Err(CliError::new(Exit::Refused, message));
        }
        let client = self.server.client()?;
        match self.replicas {
            Some(Replicas::All) => change(&client, "setReplicas(replicas: null)")?,
            Some(count) => change(&client, &format!("setReplicas(replicas: {count})"))?,
            None => {}
        }
        if self.pause || self.resume {
            change(&client, if self.pause { "pauseShardMoves" } else { "resumeShardMoves" })?;
        }
        if self.check {
            return self.run_check(&client);
        }
        let settled = self.wait.then(|| wait(&client)).transpose()?;
        if !self.json {
            return print_table(&client);
        }
        output::json(&settled.map_or_else(|| Layout::fetch(&client), Ok)?)
    }

    fn run_check(&self, client: &Client) -> Result<(), CliError> {
        let time_max = self.timeout.and_then(|limit| limit.0).map_or(Duration::MAX, Duration::from_secs);
        let check = if self.wait { Check::wait(client, time_max) } else { Check::fetch(client) }?;
        if self.json {
            output::json(&Checked { layout: &check.layout, region_warnings: &check.region_warnings })?;
        }
        check.region_warnings.iter().for_each(|warning| output::print_info(warning));
        output::print_info(check.verdict()?);
        Ok(())
    }
}

#[expect(clippy::disallowed_methods, reason = "a pause between two looks at another process")]
fn print_table(client: &Client) -> Result<(), CliError> {
    // Nodes report at the start of a request, which may then wait for an unresponsive node.
    let (began, earlier) = (Instant::now(), Layout::fetch(client)?);
    std::thread::sleep(RATE_INTERVAL.saturating_sub(began.elapsed()));
    let (elapsed, layout) = (began.elapsed(), Layout::fetch(client)?);
    let membership = Membership::fetch(client)?;
    output::data(&layout.table(&membership, &earlier, elapsed))?;
    output::print_info(&layout.summary(&membership));
    if let Some(suggestion) = layout.suggestion(&membership) {
        output::print_info(&suggestion);
    }
    Ok(())
}

pub(super) fn change(client: &Client, field: &str) -> Result<(), CliError> {
    let mutation = format!("mutation {{ {field} {{ __typename ... on RefusedChange {{ reason }} }} }}");
    let Outcome { reason } = client.admin_field(&mutation, &json!({}))?;
    reason.map_or(Ok(()), |reason| Err(CliError::new(Exit::Refused, reason)))
}

/// Shows progress until the shards have settled. Tolerates a server restart.
#[expect(clippy::disallowed_methods, reason = "a pause between two looks at another process")]
fn wait(client: &Client) -> Result<Layout, CliError> {
    let (mut shown, mut pace) = (ProgressDisplay::new(), MoveProgress::default());
    let (mut layout, mut heard) = (Layout::fetch(client)?, Instant::now());
    while !layout.settled {
        if layout.paused && layout.nodes.iter().all(|node| node.copying.is_empty() && node.deleting.is_empty()) {
            let message =
                "Moves are paused, so the shards do not settle. Run `vivarium cluster shards --resume --wait`.";
            return Err(CliError::new(Exit::Refused, message));
        }
        shown.show(pace.describe(&layout, Instant::now()));
        std::thread::sleep(POLL_INTERVAL);
        match Layout::fetch(client) {
            Ok(fetched) => (layout, heard) = (fetched, Instant::now()),
            Err(_) if heard.elapsed() < IDLE_TIMEOUT => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(layout)
}
