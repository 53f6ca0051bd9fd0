//! `vivarium cluster status`.

use super::clocks::wrong_clock;
use crate::cli::server_args::ServerArgs;
use crate::terminal::{self, CliError, output};
use clap::Args;
use serde::{Deserialize, Serialize};
use vivarium_consensus::LostMajority;

/// Show the nodes of a server's cluster.
#[derive(Args)]
pub struct Status {
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Serialize, Deserialize)]
struct Cluster {
    id: String,
    node: String,
    leader: Option<String>,
    term: String,
    #[serde(rename = "votersMax")]
    voters_max: usize,
    members: Vec<Member>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Member {
    node: String,
    address: Option<String>,
    part: String,
    replaces: Option<String>,
    role: Option<String>,
    matched_index: Option<String>,
    lag: Option<String>,
    reachable: Option<bool>,
    unreachable_since: Option<String>,
    disk_alarms: Vec<String>,
    clock_offset_seconds: Option<f64>,
    source: Option<String>,
}

const CLUSTER: &str = "{ cluster { id node leader term votersMax \
    members { node address part replaces role matchedIndex lag reachable unreachableSince diskAlarms clockOffsetSeconds source } } }";

impl Status {
    /// Prints a row for each node.
    ///
    /// # Errors
    /// When the server is unreachable.
    pub fn run(self) -> Result<(), CliError> {
        let cluster: Cluster = self.server.client()?.admin_query(CLUSTER)?;
        if self.json {
            return output::json(&cluster);
        }
        output::data(&table(&cluster))?;
        output::print_info(&summary(&cluster));
        for line in cluster.members.iter().filter_map(|member| wrong_clock(&member.node, member.clock_offset_seconds)) {
            output::print_info(&format!("{line} Correct it."));
        }
        Ok(())
    }
}

fn table(cluster: &Cluster) -> String {
    let has_feeds = cluster.members.iter().any(|member| member.source.is_some());
    let with_feeds = |cell: &str| if has_feeds { cell.to_owned() } else { String::new() };
    let head = ["node", "address", "part", "role", "matched", "lag", "reachable", "disk", &with_feeds("source")];
    let word = |text: &Option<String>| text.as_deref().unwrap_or("-").to_lowercase();
    let row = |member: &Member| {
        let reachable = match (member.reachable, &member.unreachable_since) {
            (Some(true), _) => "yes".to_owned(),
            (Some(false), Some(since)) => format!("no, since {}", crate::cli::schema::instant(since)),
            (Some(false), None) => "no".to_owned(),
            (None, _) => "-".to_owned(),
        };
        let alarms = member.disk_alarms.join(", ").replace('_', " ");
        [
            member.node.clone(),
            member.address.clone().unwrap_or_else(|| "-".to_owned()),
            member.part.to_lowercase(),
            word(&member.role),
            word(&member.matched_index),
            word(&member.lag),
            reachable,
            word(&Some(alarms).filter(|alarms| !alarms.is_empty())),
            with_feeds(&word(&member.source)),
        ]
    };
    terminal::table(head, cluster.members.iter().map(row))
}

fn summary(cluster: &Cluster) -> String {
    let Cluster { id, node, term, voters_max, .. } = cluster;
    let leader = match &cluster.leader {
        Some(leader) if leader == node => format!("Connected to node {node} (leader, term {term})."),
        Some(leader) => format!(
            "Connected to node {node} (follower of node {leader}, term {term}). Only the leader reports replication progress."
        ),
        None => format!("Connected to node {node} (no known leader, term {term}).{}", lost_majority(cluster)),
    };
    let replaced = cluster.members.iter().filter_map(|member| {
        let old = member.replaces.as_ref()?;
        Some(format!(" Node {} replaced node {old}, whose log was corrupt.", member.node))
    });
    let count = |part: &str| cluster.members.iter().filter(|member| member.part == part).count();
    let learners = match count("VOTER") >= *voters_max && count("LEARNER") > 0 {
        true => format!(" At most {voters_max} nodes vote; learners also serve requests, and replace a removed voter."),
        false => String::new(),
    };
    format!("Cluster {id}. {leader}{learners}{}", replaced.collect::<String>())
}

/// A sentence after a space, if too few voters are reachable.
fn lost_majority(cluster: &Cluster) -> String {
    let voters = || cluster.members.iter().filter(|member| member.part == "VOTER");
    let unreachable = voters().filter(|member| member.reachable == Some(false));
    let lost = LostMajority::among(voters().count(), unreachable.filter_map(|it| it.node.parse().ok()).collect());
    lost.map(|lost| format!(" {}", terminal::sentence(&lost.to_string()))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: &str, role: Option<&str>, lag: Option<&str>, reachable: Option<bool>) -> Member {
        Member {
            node: node.into(),
            address: Some(format!("127.0.0.1:410{node}")),
            part: "VOTER".into(),
            replaces: None,
            role: role.map(str::to_owned),
            matched_index: lag.map(|_| "1200".to_owned()),
            lag: lag.map(str::to_owned),
            reachable,
            unreachable_since: (reachable == Some(false)).then(|| "1763715600000000".to_owned()),
            disk_alarms: Vec::from_iter((lag == Some("17")).then(|| "LOG_STALLED".to_owned())),
            clock_offset_seconds: None,
            source: (node == "10").then(|| "2".to_owned()),
        }
    }

    #[test]
    fn a_row_for_each_node() {
        let members = vec![
            member("1", Some("LEADER"), Some("0"), Some(true)),
            member("2", Some("FOLLOWER"), Some("17"), Some(true)),
            member("10", None, None, Some(false)),
        ];
        let mut cluster = Cluster {
            id: "c".into(),
            node: "1".into(),
            leader: Some("1".into()),
            term: "4".into(),
            voters_max: 7,
            members,
        };
        insta::assert_snapshot!(table(&cluster), @r"
        node  address          part   role      matched  lag  reachable                       disk         source
        1     127.0.0.1:4101   voter  leader    1200     0    yes                             -            -
        2     127.0.0.1:4102   voter  follower  1200     17   yes                             log stalled  -
        10    127.0.0.1:41010  voter  -         -        -    no, since 2025-11-21T09:00:00Z  -            2
        ");
        assert_eq!(summary(&cluster), "Cluster c. Connected to node 1 (leader, term 4).");
        cluster.members[2].source = None;
        assert!(table(&cluster).contains(" disk\n"), "without feeds there is no such column");
        cluster.leader = None;
        cluster.members[2].replaces = Some("3".into());
        assert_eq!(
            summary(&cluster),
            "Cluster c. Connected to node 1 (no known leader, term 4). Node 10 replaced node 3, whose log was corrupt."
        );
        cluster.members[1].reachable = Some(false);
        assert!(
            summary(&cluster).contains("reaches 1 of 3 voters, which is not a majority. Start or reconnect node 2")
        );
    }
}
