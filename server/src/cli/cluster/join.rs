//! `vivarium cluster join`.

use super::failure;
use super::node_commands::NodeCommands;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::path::PathBuf;
use std::time::Duration;
use vivarium_consensus::{Error, confirm_membership, join};
use vivarium_http::config;
use vivarium_storage::DataFolder;
use vivarium_storage::runtime::{Instant, Runtime, now, sleep};

/// The join timeout: the member forwards to its leader, which may have to be elected first.
const JOIN_TIME_MAX: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// An attempt without time to connect would report the member as unreachable.
const ATTEMPT_TIME_MIN: Duration = Duration::from_secs(2);

/// Join an existing cluster with a new data folder.
#[derive(Args)]
pub struct Join {
    /// The node's data directory: a new or empty one
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR")]
    data: PathBuf,
    /// This node's address for peer connections, as HOST:PORT
    #[arg(long, env = "VIVARIUM_CLUSTER_LISTEN", value_name = "ADDRESS")]
    cluster_listen: String,
    /// The address that peers connect to, as HOST:PORT [default: the listening address]
    #[arg(long, env = "VIVARIUM_ADVERTISE", value_name = "ADDRESS")]
    advertise: Option<String>,
    #[command(flatten)]
    tls: config::PeerTlsFiles,
    /// The peer address of any existing node
    #[arg(long, value_name = "HOST:PORT")]
    member: String,
    #[command(flatten)]
    token: config::TokenFlags,
}

impl Join {
    /// Prints the assigned node number; idempotent.
    ///
    /// # Errors
    /// When the token is wrong, the member is unreachable or refuses, or the folder holds another node or a
    /// former member.
    pub fn run(self) -> Result<(), CliError> {
        let token = self.token.read()?.ok_or_else(|| {
            let message = "Pass the join token with --token, --token-file or VIVARIUM_TOKEN. `vivarium cluster token` prints it \
                           from a member's directory.";
            CliError::new(Exit::Usage, message)
        })?;
        let options = config::cluster(Some(self.cluster_listen.clone()), self.advertise.clone(), &self.tls)?
            .expect("it listens somewhere");
        config::check_fixed_port(&options)?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))?;
        let system = Runtime::system();
        let has_joined = vivarium_consensus::token(&self.data).is_ok_and(|token| token.is_some());
        let joining = retry(async |deadline| join(&self.data, &options, &token, &self.member, &system, deadline).await);
        let node = runtime.block_on(joining).map_err(|error| failure(&self.data, &error))?;
        let confirming = confirm_membership(&self.data, &options, &token, &self.member, &system);
        if has_joined && !runtime.block_on(confirming).map_err(|error| failure(&self.data, &error))? {
            output::print_info(&format!(
                "Warning: the directory has joined before, and {} did not confirm that it is still a member.\n",
                self.member
            ));
        }
        let commands = NodeCommands {
            data: &self.data,
            cluster_listen: &self.cluster_listen,
            advertise: self.advertise.as_deref(),
            zone: None,
            region: None,
            tls: &self.tls,
        };
        output::print_info(&format!(
            "The directory {dir} is node {node} of the cluster. Start it:\n\n    {serve}\n\nIt becomes a voter once it \
             has caught up, unless enough nodes vote already.\n",
            dir = self.data.display(),
            serve = commands.serve()
        ));
        self.warn_of_shared_address(node).map_err(|error| failure(&self.data, &error.into()))?;
        output::data(&node.to_string())
    }

    /// Warns if another member has the new node's address, which suggests a lost node that was never removed.
    fn warn_of_shared_address(&self, node: u64) -> vivarium_storage::Result<()> {
        let Some(folder) = DataFolder::inspect(&self.data)? else { return Ok(()) };
        let own = self.advertise.as_ref().unwrap_or(&self.cluster_listen);
        for (peer, address) in folder.peers()? {
            if peer != node && address == *own {
                output::print_info(&format!(
                    "Warning: {address} is also the address of node {peer}. If the new node replaces it and `vivarium cluster \
                     status` still lists it, remove it first, or it still counts as a voter:\n\n    vivarium cluster remove {peer}\n"
                ));
            }
        }
        Ok(())
    }
}

/// Repeats a join that an election or a busy node interrupts. The folder's join id makes all attempts one request.
async fn retry(attempt: impl AsyncFn(Instant) -> Result<u64, Error>) -> Result<u64, Error> {
    let deadline = now() + JOIN_TIME_MAX;
    let has_time = || now() + RETRY_DELAY + ATTEMPT_TIME_MIN < deadline;
    loop {
        match attempt(deadline).await {
            Err(Error::Unavailable { .. } | Error::Reopened | Error::UnknownOutcome) if has_time() => {
                sleep(RETRY_DELAY).await;
            }
            result => return result,
        }
    }
}
