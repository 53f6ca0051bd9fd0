//! The leader, the voters and the disk alarms of a cluster, which the layout of its shards does not have.

use crate::client::Client;
use crate::terminal::CliError;
use serde::Deserialize;

const CLUSTER: &str = "{ cluster { leader members { node part diskAlarms } } }";

/// The control plane's `Cluster`.
#[derive(Deserialize)]
pub(super) struct Membership {
    pub leader: Option<String>,
    pub members: Vec<Member>,
}

#[derive(Deserialize)]
pub(super) struct Member {
    pub node: String,
    pub part: String,
    #[serde(default, rename = "diskAlarms")]
    pub disk_alarms: Vec<String>,
}

impl Membership {
    /// Fetches it from a server.
    pub fn fetch(client: &Client) -> Result<Membership, CliError> {
        client.admin_query(CLUSTER, "diskAlarms")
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

    /// Whether it counts towards a majority. A node that is being removed keeps its vote until the end.
    pub fn may_vote(&self) -> bool {
        matches!(self.part.as_str(), "VOTER" | "LEAVING")
    }
}
