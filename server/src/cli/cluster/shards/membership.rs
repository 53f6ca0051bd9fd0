//! The leader, the voters and the disk alarms of a cluster, which the layout of its shards does not have.

use crate::client::Client;
use crate::terminal::CliError;
use serde::Deserialize;
use vivarium_consensus::LostMajority;

const CLUSTER: &str = "{ cluster { leader votersMax members { node part reachable diskAlarms clockOffsetSeconds } } }";

/// The control plane's `Cluster`.
#[derive(Deserialize)]
pub(super) struct Membership {
    pub leader: Option<String>,
    #[serde(rename = "votersMax")]
    pub voters_max: usize,
    pub members: Vec<Member>,
}

#[derive(Deserialize)]
pub(super) struct Member {
    pub node: String,
    pub part: String,
    pub reachable: Option<bool>,
    #[serde(rename = "diskAlarms")]
    pub disk_alarms: Vec<String>,
    #[serde(rename = "clockOffsetSeconds")]
    pub clock_offset_seconds: Option<f64>,
}

impl Membership {
    /// Fetches it from a server.
    pub fn fetch(client: &Client) -> Result<Membership, CliError> {
        client.admin_query(CLUSTER)
    }

    /// Whether too few voters are reachable to elect a leader, or to remove a node.
    pub fn has_lost_majority(&self) -> bool {
        // A node that is being removed keeps its vote until the end.
        let voters = || self.members.iter().filter(|member| matches!(member.part.as_str(), "VOTER" | "LEAVING"));
        let unreachable = voters().filter(|member| member.reachable == Some(false));
        LostMajority::among(voters().count(), unreachable.filter_map(|it| it.node.parse().ok()).collect()).is_some()
    }

    /// The disk alarms of a node, in the words of `cluster status`.
    pub fn disk_alarms(&self, node: &str) -> impl Iterator<Item = String> {
        let alarms = self.members.iter().find(|member| member.node == node).map(|member| &member.disk_alarms);
        alarms.into_iter().flatten().map(|alarm| alarm.replace('_', " ").to_lowercase())
    }
}

impl Member {
    /// Whether its log or its store is stalled.
    pub fn is_stalled(&self) -> bool {
        self.disk_alarms.iter().any(|alarm| alarm.ends_with("_STALLED"))
    }
}
