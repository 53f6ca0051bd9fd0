//! `vivarium backup --follow`: performs the requests of a [`Follower`] over HTTP, and prints what it reports.

use crate::atomic_file::defer_signal;
use crate::backup::Recipients;
use crate::client::Client;
use crate::terminal::{CliError, output};
use std::num::NonZeroUsize;
use std::time::Duration;
use vivarium_backup::{FollowOptions, Follower, Location, Notice, archive};
use vivarium_storage::runtime::Runtime;

/// How long the last fetch after a signal may take.
const STOP_TIME_MAX: Duration = Duration::from_secs(10);

/// The options of a continuous backup.
pub struct Follow {
    pub dir: Location,
    /// The nodes; the first is asked first.
    pub clients: Vec<Client>,
    pub recipients: Recipients,
    pub snapshot_interval: Option<Duration>,
    /// The number of generations to keep; `None` for all.
    pub keep: Option<NonZeroUsize>,
    pub quiet: bool,
}

impl Follow {
    /// Runs until a signal arrives, then catches up once more.
    ///
    /// # Errors
    /// A refusal by the server, or a failure of the folder.
    pub fn run(self) -> Result<(), CliError> {
        let Follow { dir, clients, recipients, snapshot_interval, keep, quiet } = self;
        let _lock = (!dir.is_in_store()).then(|| archive::lock(dir.path())).transpose()?;
        let signal = defer_signal(STOP_TIME_MAX)?;
        let nodes = clients.iter().map(|client| client.url().to_string()).collect();
        let options = FollowOptions { dir: dir.path().into(), nodes, snapshot_interval };
        let mut follower = Follower::new(options, recipients, Runtime::system()).at(dir).keeping(keep);
        let report = |follower: &mut Follower<Recipients>| {
            for notice in follower.take_notices() {
                match notice {
                    Notice::Progress(_) if quiet => {}
                    Notice::Progress(text) | Notice::Warning(text) => output::print_info(&text),
                }
            }
        };
        let resumed = follower.resume();
        report(&mut follower);
        resumed?;
        loop {
            let pause = follower.receive(clients[follower.node()].fetch_backup(&follower.next_fetch().path()));
            report(&mut follower);
            if signal.recv_timeout(pause?).is_ok() {
                break;
            }
        }
        loop {
            let request = follower.final_request()?;
            let has_more = follower.receive_final(clients[follower.node()].fetch_backup(&request.path()))?;
            report(&mut follower);
            if !has_more {
                return Ok(());
            }
        }
    }
}
