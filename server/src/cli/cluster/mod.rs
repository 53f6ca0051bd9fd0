//! `vivarium cluster`, one file per command. `init`, `join`, `token` and `recover` work on a data folder; the others
//! call a server.

mod add;
mod clocks;
mod init;
mod join;
mod node_commands;
mod recover;
mod regions;
mod remove;
mod shards;
mod status;
mod token;
mod transfer;

use crate::serve::folder_failure;
use crate::terminal::{CliError, Exit, sentence};
use clap::Subcommand;
use std::path::Path;
use vivarium_consensus::Error;

/// Create, inspect and change a cluster.
#[derive(Subcommand)]
pub enum Cluster {
    /// Initialize a data directory as the first node of a cluster, and print the join token
    Init(init::Init),
    /// Join an existing cluster with a new data directory
    Join(join::Join),
    /// Print the join token and the commands that add a node to a server's cluster
    Add(add::Add),
    /// Show the nodes of a server's cluster
    Status(status::Status),
    /// Show where the shards are, or set their number of replicas
    Shards(shards::Shards),
    /// Show the regions, their round-trip times and which outages the cluster survives, or choose the leader's region
    Regions(regions::Regions),
    /// Remove a node from the cluster permanently
    Remove(remove::Remove),
    /// Transfer leadership to another node
    TransferLeader(transfer::Transfer),
    /// Print the join token of a data directory's cluster, or generate one for a new cluster
    Token(token::Token),
    /// Recover from permanent quorum loss by making one surviving node the only voter
    Recover(recover::Recover),
}

impl Cluster {
    /// Runs the command.
    ///
    /// # Errors
    /// Those of the subcommand.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Cluster::Init(init) => init.run(),
            Cluster::Join(join) => join.run(),
            Cluster::Add(add) => add.run(),
            Cluster::Status(status) => status.run(),
            Cluster::Shards(shards) => shards.run(),
            Cluster::Regions(regions) => regions.run(),
            Cluster::Remove(remove) => remove.run(),
            Cluster::TransferLeader(transfer) => transfer.run(),
            Cluster::Token(token) => token.run(),
            Cluster::Recover(recover) => recover.run(),
        }
    }
}

/// Converts a folder or join error to a failure with advice.
pub fn failure(dir: &Path, error: &Error) -> CliError {
    match error {
        Error::Refused(reason) => CliError::new(Exit::Refused, sentence(reason)),
        Error::Peer { address, reason } => {
            let message = format!("The node at {address} cannot be reached: {}", sentence(reason));
            CliError::new(Exit::Unreachable, message)
        }
        Error::Unavailable { .. } | Error::Reopened | Error::DeadlineExceeded | Error::UnknownOutcome => CliError::new(
            Exit::Unreachable,
            "The cluster did not respond in time and may have no leader. Check `vivarium cluster status`, then run \
             the same command again to resume this attempt.",
        ),
        Error::ShardsUnavailable(shards) => CliError::new(
            Exit::Unreachable,
            format!("Too few replicas of {shards} are reachable. Check `vivarium cluster shards` and try again."),
        ),
        error => folder_failure(dir, error),
    }
}
