//! Initializes a data folder as the first node of a new cluster, or as a new member of an existing one.
//!
//! Each step can be repeated after a crash: the join id is durable before it is sent.

use super::token::{Token, random_secret};
use crate::options::ClusterOptions;
use crate::rpc::{Request, Response};
use crate::state_machine::FeatureLevel;
use crate::transport::{self, JoiningPeer, Secret};
use crate::{Error, Result, recovery};
use std::collections::BTreeMap;
use std::path::Path;
use vivarium_storage::runtime::{Instant, Runtime, now};
use vivarium_storage::{DataFolder, Epoch, Identity, Leftovers};

/// Prepares a folder for clustering: a new folder becomes the first node of a new cluster, and a standalone node gets a
/// secret. Returns the join token. Idempotent.
///
/// # Errors
/// The data folder is locked, foreign or corrupt; I/O errors.
pub fn initialise(dir: &Path, runtime: &Runtime) -> Result<Token> {
    let folder = DataFolder::open(dir)?;
    let identity = recovery::identify(&folder, runtime)?;
    prepare(&folder, &identity, runtime)
}

/// The join token of a folder's cluster; `None` for a standalone node. The folder may be in use.
///
/// # Errors
/// Data folder errors.
pub fn token(dir: &Path) -> Result<Option<Token>> {
    let Some(folder) = DataFolder::inspect(dir)? else { return Ok(None) };
    let identity = folder.identity()?.zip(folder.secret()?);
    Ok(identity.map(|(identity, secret)| Token { cluster: identity.cluster, secret: Secret(secret) }))
}

/// The token of a folder's cluster. Creates the secret for a first node that has none.
///
/// # Errors
/// Data folder errors.
pub(crate) fn prepare(folder: &DataFolder, identity: &Identity, runtime: &Runtime) -> Result<Token> {
    let secret = match folder.secret()? {
        Some(secret) => secret,
        None => make_secret(folder, identity, runtime)?,
    };
    Ok(Token { cluster: identity.cluster, secret: Secret(secret) })
}

/// Creates the secret of a cluster's first node.
///
/// # Errors
/// `Refused` if the node had a secret and lost it; data folder errors.
fn make_secret(folder: &DataFolder, identity: &Identity, runtime: &Runtime) -> Result<[u8; 32]> {
    recovery::lost_log_and_secret(folder, identity.node)?;
    let has_met_others = folder.peers()?.keys().any(|peer| *peer != identity.node);
    if has_met_others || identity.node != recovery::FIRST_NODE {
        // With a new secret, all peers would reject this node.
        return Err(Error::Refused(
            "it has lost its secret, which authenticates the nodes of its cluster: copy the file `secret` from the data \
             directory of another node, with the same permissions, and start again"
                .into(),
        ));
    }
    let secret = random_secret(runtime);
    folder.set_secret(&secret)?;
    Ok(secret)
}

/// Joins a new folder to the cluster of `token` by requesting a node id from the member at address `member`. Returns
/// the id. The node participates once it is opened.
///
/// # Errors
/// `Refused` when the folder holds another node, the cluster is full, or the member refuses; `Unavailable` when the
/// member or its leader cannot be reached; data folder errors.
pub async fn join(
    dir: &Path,
    options: &ClusterOptions,
    token: &Token,
    member: &str,
    runtime: &Runtime,
    deadline: Instant,
) -> Result<u64> {
    let folder = DataFolder::open(dir)?;
    if let Some(identity) = folder.identity()? {
        let known = folder.secret()?.is_some_and(|secret| token.secret.0 == secret);
        if identity.cluster == token.cluster && known {
            return Ok(identity.node);
        }
        return Err(Error::Refused(format!(
            "the directory {} already holds node {} of cluster {}; join with a new, empty directory",
            dir.display(),
            identity.node,
            identity.cluster
        )));
    }
    if let Some(Leftovers::Node(path)) = folder.leftovers() {
        return Err(Error::Refused(format!(
            "the directory {} holds the remains of another node ({}) and not its identity; join with a new, empty \
             directory",
            dir.display(),
            path.display()
        )));
    }
    let join_id = folder.join_id(|| runtime.document_id().0)?;
    let request = Request::Join { join_id, address: options.address().to_owned(), level: FeatureLevel::running() };
    let assignment = JoinClient { options, token, runtime }.request_id(&request, member, deadline).await?;
    adopt(&folder, token, &assignment)?;
    Ok(assignment.node)
}

/// Stores the assigned identity in a folder that has a join id.
///
/// # Errors
/// Data folder errors.
pub(super) fn adopt(folder: &DataFolder, token: &Token, assignment: &NodeAssignment) -> Result<()> {
    folder.set_secret(&token.secret.0)?;
    folder.set_peers(&assignment.peers)?;
    // Written last: the identity is what makes the folder a node.
    Ok(folder.set_identity(&Identity { cluster: token.cluster, node: assignment.node, epoch: assignment.epoch })?)
}

/// Requests a node id from a member, for a join or a replacement.
pub(super) struct JoinClient<'a> {
    pub options: &'a ClusterOptions,
    pub token: &'a Token,
    pub runtime: &'a Runtime,
}

/// An assigned node id, the cluster's epoch and the peers' addresses.
pub(super) struct NodeAssignment {
    pub node: u64,
    pub epoch: Epoch,
    pub peers: BTreeMap<u64, String>,
}

impl JoinClient<'_> {
    /// Sends `request` to the member at an address.
    ///
    /// # Errors
    /// The member's error; `Peer` if it is unreachable, `UnknownOutcome` if the response was lost.
    pub async fn request_id(&self, request: &Request, member: &str, deadline: Instant) -> Result<NodeAssignment> {
        let body = request.encode(deadline.saturating_duration_since(now()));
        match self.send(body, member, deadline).await? {
            Response::Assigned { node, epoch, peers } => {
                Ok(NodeAssignment { node, epoch: Epoch(epoch), peers: peers.into_iter().collect() })
            }
            _ => Err(Error::Refused("the member sent an unexpected response".into())),
        }
    }

    /// Sends an encoded request as a non-member.
    ///
    /// # Errors
    /// As [`JoinClient::request_id`].
    pub async fn send(&self, body: Vec<u8>, member: &str, deadline: Instant) -> Result<Response> {
        let Token { cluster, secret } = self.token;
        let outsider = JoiningPeer { cluster: *cluster, secret, tls: self.options.tls.as_ref(), runtime: self.runtime };
        let answer = transport::request_once(outsider, member, body, deadline).await?;
        let response = Response::decode(&answer)
            .map_err(|error| Error::Refused(format!("the response cannot be decoded: {error}")))?;
        response.into_result()
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests;
