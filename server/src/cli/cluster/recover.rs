//! `vivarium cluster recover`: recovers from a lost majority, or from a damaged log that no other node can replace.

use super::failure;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::path::PathBuf;
use vivarium_consensus::{RecoveryReport, recover};
use vivarium_http::config::{ServeFlags, Settings};

/// Recover from permanent quorum loss by making one surviving node the only voter. Also recovers a standalone node
/// with a corrupt log.
#[derive(Args)]
pub struct Recover {
    /// The surviving node's data folder; its server must be stopped
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR")]
    data: PathBuf,
    /// Perform the recovery; without this option, only report what it would do
    #[arg(long)]
    force: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl Recover {
    /// Reports what a recovery would lose, and performs it with `--force`.
    ///
    /// # Errors
    /// A folder that is in use or damaged, or a node that needs no recovery.
    pub fn run(self) -> Result<(), CliError> {
        if !self.data.is_dir() {
            let message = format!("The data folder {} does not exist.", self.data.display());
            return Err(CliError::new(Exit::Folder, message));
        }
        let flags = ServeFlags { data: Some(self.data.clone()), ..ServeFlags::default() };
        let options = Settings::resolve(flags, "")?.node();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))?;
        let report = runtime.block_on(recover(&options, self.force)).map_err(|error| failure(&self.data, &error))?;
        if self.json {
            output::json(&report)?;
        }
        output::print_info(&self.describe(&report));
        Ok(())
    }

    fn describe(&self, report: &RecoveryReport) -> String {
        if let Some(damage) = &report.damage {
            let damage = self.describe_corrupt_log(report, damage);
            return match report.others.is_empty() {
                true => damage,
                false => format!("{damage}\n{}", self.describe_lost_majority(report)),
            };
        }
        self.describe_lost_majority(report)
    }

    /// Describes what survives of a node with a corrupt log.
    fn describe_corrupt_log(&self, report: &RecoveryReport, damage: &str) -> String {
        let RecoveryReport { node, applied_index, last_index, version, .. } = report;
        let dir = self.data.display();
        let instant = crate::cli::schema::instant(&version.0.to_string());
        let lost = match report.entries_lost {
            Some(0) => "No acknowledged write is missing".to_owned(),
            Some(1) => "At most 1 later entry is lost, which is one write".to_owned(),
            Some(entries) => format!("At most {entries} later entries are lost, one write each"),
            None => "An unknown number of later writes may be lost".to_owned(),
        };
        let log = match last_index - applied_index {
            0 => String::new(),
            1 => ", and 1 later entry is readable in the log".to_owned(),
            entries => format!(", and {entries} later entries are readable in the log"),
        };
        let what = format!(
            "The log of node {node} cannot be used: {damage}.\n\nThe store is intact. It ends at entry {applied_index}, version \
             {version} ({instant}){log}. {lost}.\n"
        );
        if report.forced {
            return format!(
                "{what}\nThe node continues from there, and the old log is set aside as log.damaged-N. Start it:\n\n    vivarium serve \
                 --data {dir}\n"
            );
        }
        format!(
            "Nothing was changed. {what}\nWith --force the node continues from there, and the old log is set aside. If a backup is newer, \
             restore that to a new folder instead. If the log's disk is not mounted, mount it and run this again.\n"
        )
    }

    /// Describes the consequences of abandoning the lost majority.
    fn describe_lost_majority(&self, report: &RecoveryReport) -> String {
        let RecoveryReport { cluster, node, applied_index, last_index, last_term, version, .. } = report;
        let (voters, others) = (list(&report.voters), list(&report.others));
        let dir = self.data.display();
        let instant = crate::cli::schema::instant(&version.0.to_string());
        if report.forced {
            return format!(
                "Node {node} is the only voter of cluster {cluster} now, at version {version} ({instant}).\n\n\
                 Any writes that only the other nodes ({others}) acknowledged are missing. Stop them, move their folders aside, \
                 and keep those until their writes are known to be elsewhere (`vivarium backup --data` reads them). Never \
                 serve them again: this node and those that join it refuse to talk to them, but together they could still \
                 commit writes as the old cluster. Then start this node and join new nodes:\n\n    vivarium serve --data {dir} \
                 --cluster-listen HOST:PORT\n    vivarium cluster join --data NEW --cluster-listen HOST:PORT --member \
                 HOST:PORT --token TOKEN\n"
            );
        }
        format!(
            "Nothing was changed. With --force, node {node} of cluster {cluster} would become its only voter.\n\n\
             Last known voters: {voters}. Its store ends at entry {applied_index}, version {version} \
             ({instant}); its log at entry {last_index} of term {last_term}, and all entries are kept, even unacknowledged ones.\n\n\
             What may be lost: writes that the others ({others}) acknowledged and this node never received. If another node \
             survived too, even one awaiting replacement, run this on its folder, and recover the one with the newest log: \
             highest term first, then highest entry.\n\n\
             Do this only when the others cannot form a majority again. They must be stopped and their folders moved aside, \
             because together they could still commit writes as the old cluster. If a majority can come back with its \
             data and is not awaiting replacement, start it instead: nothing is lost then.\n"
        )
    }
}

fn list(nodes: &[u64]) -> String {
    let names: Vec<String> = nodes.iter().map(u64::to_string).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}
