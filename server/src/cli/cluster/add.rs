//! `vivarium cluster add`.

use super::failure;
use super::node_commands::{HOST_PORT, NodeCommands};
use crate::cli::server_args::ServerArgs;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use vivarium_consensus::NODES_MAX;
use vivarium_http::config::{PeerTlsFiles, check_region, check_zone};

/// Print the join token and the commands that add a node to a server's cluster.
#[derive(Args)]
pub struct Add {
    /// The new node's address for peer connections, as HOST:PORT
    #[arg(value_name = "HOST:PORT")]
    address: Option<String>,
    /// The new node's data directory [default: ./node-N]
    #[arg(long, value_name = "DIR")]
    folder: Option<PathBuf>,
    /// The address that peers connect to, as HOST:PORT [default: the listening address]
    #[arg(long, value_name = "ADDRESS")]
    advertise: Option<String>,
    /// The new node's failure domain, such as a rack or a data centre
    #[arg(long, value_name = "NAME")]
    zone: Option<String>,
    /// The new node's region
    #[arg(long, value_name = "NAME")]
    region: Option<String>,
    #[command(flatten)]
    tls: PeerTlsFiles,
    /// Read the token from this data directory of any node; its server may be running
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Cluster {
    id: String,
    leader: Option<String>,
    peer_tls: bool,
    voters_max: usize,
    members: Vec<Member>,
}

#[derive(Deserialize)]
struct Member {
    node: String,
    address: Option<String>,
    part: String,
}

/// The output of `--json`.
#[derive(Serialize)]
struct AddReport<'a> {
    cluster: &'a str,
    token: Option<String>,
    member: &'a str,
    join: String,
    serve: String,
}

const CLUSTER: &str = "{ cluster { id leader peerTls votersMax members { node address part } } }";

impl Add {
    /// Prints the token on standard output, and the commands beside it. Changes nothing: the node joins when they are run.
    ///
    /// # Errors
    /// When the server is unreachable or has no cluster address, the cluster is full, or the folder has no token.
    pub fn run(self) -> Result<(), CliError> {
        self.zone.as_deref().map_or(Ok(()), check_zone)?;
        self.region.as_deref().map_or(Ok(()), check_region)?;
        let cluster: Cluster = self.server.client()?.admin_query(CLUSTER)?;
        let member = cluster.contact().ok_or_else(|| {
            let message =
                "The server does not listen for other nodes. Restart it with --cluster-listen HOST:PORT and try again.";
            CliError::new(Exit::Refused, message)
        })?;
        if cluster.present() >= NODES_MAX {
            let message = format!(
                "The cluster has {NODES_MAX} nodes, the maximum. Remove one first with `vivarium cluster remove`."
            );
            return Err(CliError::new(Exit::Refused, message));
        }
        let token = self.data.as_deref().map(|data| token(data, &cluster.id)).transpose()?;
        let tls = self.certificates(cluster.peer_tls)?;
        let folder = self.folder.clone().unwrap_or_else(|| format!("./node-{}", cluster.next_number()).into());
        let commands = NodeCommands {
            data: &folder,
            cluster_listen: self.address.as_deref().unwrap_or(HOST_PORT),
            advertise: self.advertise.as_deref(),
            zone: self.zone.as_deref(),
            region: self.region.as_deref(),
            tls: &tls,
        };
        if self.json {
            let printed =
                AddReport { cluster: &cluster.id, token, member, join: commands.join(member), serve: commands.serve() };
            return output::json(&printed);
        }
        output::print_info(&instructions(&cluster, &commands, member, token.is_some()));
        token.map_or(Ok(()), |token| output::data(&token))
    }

    /// The certificate paths for the commands: those given, or placeholders if the cluster uses TLS.
    fn certificates(&self, has_tls: bool) -> Result<PeerTlsFiles, CliError> {
        let given = [&self.tls.certificate, &self.tls.key, &self.tls.authority].into_iter().flatten().count();
        match (has_tls, given) {
            (true, 0) => Ok(PeerTlsFiles {
                certificate: Some("CERTIFICATE.pem".into()),
                key: Some("KEY.pem".into()),
                authority: Some("AUTHORITY.pem".into()),
            }),
            (true, 3) | (false, 0) => Ok(self.tls.clone()),
            (true, _) => Err(CliError::new(
                Exit::Usage,
                "TLS between nodes needs three files: --cluster-certificate, --cluster-key and --cluster-authority.",
            )),
            (false, _) => Err(CliError::new(
                Exit::Usage,
                "The nodes of this cluster do not use TLS, so a node with certificates cannot connect to them. Either all \
                 nodes of a cluster use TLS or none does.",
            )),
        }
    }
}

/// Reads the token from a member's folder, which must belong to the server's cluster.
fn token(data: &Path, cluster: &str) -> Result<String, CliError> {
    let dir = data.display();
    match vivarium_consensus::token(data).map_err(|error| failure(data, &error))? {
        Some(token) if token.cluster().to_string() == cluster => Ok(token.to_string()),
        Some(token) => {
            let other = token.cluster();
            let message =
                format!("The directory {dir} belongs to cluster {other}, but the server belongs to cluster {cluster}.");
            Err(CliError::new(Exit::Folder, message))
        }
        None => {
            Err(CliError::new(Exit::Folder, format!("The directory {dir} belongs to no cluster, and has no token.")))
        }
    }
}

impl Cluster {
    /// The member that the new node should contact: the leader, or else a voter.
    fn contact(&self) -> Option<&str> {
        let leads = |member: &&Member| Some(&member.node) == self.leader.as_ref();
        let votes = |member: &&Member| member.part == "VOTER";
        let reached = || self.members.iter().filter(|member| member.address.is_some());
        let contact = reached().find(leads).or_else(|| reached().find(votes)).or_else(|| reached().next());
        contact?.address.as_deref()
    }

    fn present(&self) -> usize {
        self.members.iter().filter(|member| member.part != "LEAVING").count()
    }

    /// The number that the next node will probably get. Used only to suggest a folder name.
    fn next_number(&self) -> u64 {
        let numbers = self.members.iter().filter_map(|member| member.node.parse::<u64>().ok());
        numbers.max().map_or(2, |number| number + 1)
    }
}

fn instructions(cluster: &Cluster, commands: &NodeCommands<'_>, member: &str, has_token: bool) -> String {
    let token = if has_token {
        "The line below is its join token. Anyone with it can join and read all data, so treat it as a password. Save \
         it in a file `token` on the new node's machine"
    } else {
        "Save its join token (`vivarium cluster token --data DIR` prints it from any node's directory) in a file \
         `token` on the new node's machine"
    };
    let placeholder = if commands.cluster_listen == HOST_PORT {
        format!(", replace {HOST_PORT} with the address at which other nodes reach the new node,")
    } else {
        String::new()
    };
    let files = if commands.tls.certificate.as_deref() == Some(Path::new("CERTIFICATE.pem")) {
        "The cluster uses TLS: the new node needs a certificate for that host, signed by the same authority. "
    } else {
        ""
    };
    let part = if cluster.present() < cluster.voters_max {
        "votes once it has caught up".to_owned()
    } else {
        format!("then serves without a vote, because at most {} nodes vote", cluster.voters_max)
    };
    format!(
        "Cluster {} has {} of at most {NODES_MAX} nodes. {token}{placeholder} and run there:\n\n    {}\n    {}\n\n{files}The node \
         starts as a learner and {part}. Check `vivarium cluster status`.\n",
        cluster.id,
        cluster.present(),
        commands.join(member),
        commands.serve()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(leader: Option<&str>) -> Cluster {
        let member = |node: &str, address: Option<&str>, part: &str| Member {
            node: node.into(),
            address: address.map(str::to_owned),
            part: part.into(),
        };
        Cluster {
            id: "c".into(),
            leader: leader.map(str::to_owned),
            peer_tls: false,
            voters_max: 7,
            members: vec![
                member("1", None, "VOTER"),
                member("3", Some("three:1"), "LEARNER"),
                member("4", Some("four:1"), "VOTER"),
                member("5", Some("five:1"), "LEAVING"),
            ],
        }
    }

    #[test]
    fn the_new_node_asks_the_leader_or_a_voter_that_can_be_reached() {
        assert_eq!(cluster(Some("3")).contact(), Some("three:1"));
        assert_eq!(cluster(Some("1")).contact(), Some("four:1"), "the leader has no address");
        assert_eq!(cluster(None).contact(), Some("four:1"));
        assert_eq!((cluster(None).next_number(), cluster(None).present()), (6, 3));
        assert_eq!(Cluster { members: Vec::new(), ..cluster(None) }.contact(), None);
    }

    #[test]
    fn instructions_name_missing_arguments() {
        let tls = PeerTlsFiles::default();
        let commands = NodeCommands {
            data: Path::new("./node-6"),
            cluster_listen: HOST_PORT,
            advertise: None,
            zone: None,
            region: None,
            tls: &tls,
        };
        insta::assert_snapshot!(instructions(&cluster(None), &commands, "four:1", false), @r"
        Cluster c has 3 of at most 48 nodes. Save its join token (`vivarium cluster token --data DIR` prints it from any node's directory) in a file `token` on the new node's machine, replace HOST:PORT with the address at which other nodes reach the new node, and run there:

            vivarium cluster join --data ./node-6 --cluster-listen HOST:PORT --member four:1 --token-file token
            vivarium serve --data ./node-6 --cluster-listen HOST:PORT

        The node starts as a learner and votes once it has caught up. Check `vivarium cluster status`.
        ");
        let commands = NodeCommands { cluster_listen: "six:1", ..commands };
        insta::assert_snapshot!(instructions(&cluster(None), &commands, "four:1", true), @r"
        Cluster c has 3 of at most 48 nodes. The line below is its join token. Anyone with it can join and read all data, so treat it as a password. Save it in a file `token` on the new node's machine and run there:

            vivarium cluster join --data ./node-6 --cluster-listen six:1 --member four:1 --token-file token
            vivarium serve --data ./node-6 --cluster-listen six:1

        The node starts as a learner and votes once it has caught up. Check `vivarium cluster status`.
        ");
    }
}
