//! `vivarium cluster recover`: recovers from a lost majority, or from a damaged log that no other node can replace.

use crate::cli::survivors::{self, Survivors};
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::path::PathBuf;
use vivarium_consensus::{RecoveryReport, recover_with};
use vivarium_http::config::{ServeFlags, Settings};

/// Recover from permanent quorum loss by making one surviving node the only voter. Also recovers a standalone node
/// with a corrupt log.
#[derive(Args)]
pub struct Recover {
    /// A surviving node's data directory; its server must be stopped. Repeat the option for each surviving node. The
    /// first directory becomes the only voter, and receives the shards and writes of the others
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR", required = true)]
    data: Vec<PathBuf>,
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
        let folders = Survivors::of(&self.data)?;
        let flags = ServeFlags { data: Some(folders.first.into()), ..ServeFlags::default() };
        let options = Settings::resolve(flags, "")?.node();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))?;
        let recovered = runtime.block_on(recover_with(&options, folders.others, self.force));
        let report = recovered.map_err(|error| folders.failure(&error))?;
        if self.json {
            output::json(&report)?;
        }
        output::print_info(&self.describe(&report));
        Ok(())
    }

    fn describe(&self, report: &RecoveryReport) -> String {
        if report.survivors.len() > 1 {
            return format!("{}\n\n{}", survivors::describe(&self.data, report), self.describe_lost_majority(report));
        }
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
        let dir = self.data[0].display();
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
             restore that to a new directory instead. If the log's disk is not mounted, mount it and run this again.\n"
        )
    }

    /// Describes the consequences of abandoning the lost majority.
    fn describe_lost_majority(&self, report: &RecoveryReport) -> String {
        let RecoveryReport { cluster, node, applied_index, last_index, last_term, version, .. } = report;
        let (voters, others) = (list(&report.voters), list(&report.others));
        let dir = self.data[0].display();
        let instant = crate::cli::schema::instant(&version.0.to_string());
        let (dropped, kept) = (survivors::describe_dropped(report), describe_replicas(report));
        if report.forced {
            return format!(
                "Node {node} is the only voter of cluster {cluster} now, at version {version} ({instant}).{kept}\n\n\
                 Any writes that reached none of the given directories are missing.{dropped} Stop the other nodes \
                 ({others}), move their directories aside, and keep those until their writes are known to be elsewhere \
                 (`vivarium backup --data` reads them). Never serve them again: this node and those that join it \
                 refuse to talk to them, but together they could still commit writes as the old cluster. Then start \
                 this node and join new nodes:\n\n    vivarium serve --data {dir} --cluster-listen HOST:PORT\n    \
                 vivarium cluster join --data NEW --cluster-listen HOST:PORT --member HOST:PORT --token TOKEN\n"
            );
        }
        format!(
            "Nothing was changed. With --force, node {node} of cluster {cluster} would become its only voter, and the \
             others ({others}) would be removed.{kept}\n\n\
             Last known voters: {voters}. The newest store ends at entry {applied_index}, version {version} \
             ({instant}). The log is kept up to entry {last_index} of term {last_term}, even unacknowledged \
             entries.{dropped}\n\n\
             What may be lost: acknowledged writes that reached none of the given directories. If another node \
             survived too, even one awaiting replacement, add its directory with another --data.\n\n\
             Do this only when the others cannot form a majority again. They must be stopped and their directories \
             moved aside, because together they could still commit writes as the old cluster. If a majority can come \
             back with its data and is not awaiting replacement, start it instead: nothing is lost then.\n"
        )
    }
}

/// A sentence after a space, if the cluster has a number of replicas.
fn describe_replicas(report: &RecoveryReport) -> String {
    let Some(replicas) = report.replicas else { return String::new() };
    format!(" The setting --replicas {replicas} is kept: this node holds all shards until others join.")
}

fn list(nodes: &[u64]) -> String {
    let names: Vec<String> = nodes.iter().map(u64::to_string).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}
