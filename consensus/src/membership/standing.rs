//! Asks a member whether the node in a folder still belongs to its cluster. The question changes nothing.

use super::changes::read_table;
use super::join::JoinClient;
use super::token::Token;
use crate::options::ClusterOptions;
use crate::rpc::{Request, Response};
use crate::running_node::RunningNode;
use crate::transaction::{Consistency, Transaction};
use crate::{Error, Result};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::DataFolder;
use vivarium_storage::runtime::{Instant, Runtime, now};

/// How long a member may wait for its leader. The rest of the timeout is for connecting, and for the response.
const LEADER_TIME_MAX: Duration = Duration::from_secs(2);
const QUESTION_TIME_MAX: Duration = Duration::from_secs(5);

/// Checks with the member at an address that the node in `dir` was not removed, and does not predate a recovery.
/// Returns false if the member cannot be reached.
///
/// # Errors
/// `Refused`, with advice; data folder errors.
pub async fn confirm_membership(
    dir: &Path,
    options: &ClusterOptions,
    token: &Token,
    member: &str,
    runtime: &Runtime,
) -> Result<bool> {
    let folder = DataFolder::open(dir)?;
    let Some(identity) = folder.identity()? else { return Ok(false) };
    let (client, body) = (JoinClient { options, token, runtime }, Request::Standing(identity.node));
    let Ok(Response::Bytes(bytes)) = client.send(body.encode(LEADER_TIME_MAX), member, now() + QUESTION_TIME_MAX).await
    else {
        return Ok(false);
    };
    let Ok((epoch, is_removed)) = postcard::from_bytes::<(u64, bool)>(&bytes) else { return Ok(false) };
    if epoch < identity.epoch.0 {
        return Err(Error::Refused(format!(
            "the node at {member} belongs to the cluster before its recovery, and this directory to the one after it: \
             stop that node, and specify a current one with --member"
        )));
    }
    // A node whose replacement was interrupted gets its new number at its next start.
    let is_removed = is_removed && folder.replacement()?.is_none();
    let fate = match epoch > identity.epoch.0 {
        true => "belongs to the cluster before its recovery",
        false if is_removed => "was removed from its cluster",
        false => return Ok(true),
    };
    Err(Error::Refused(format!(
        "the directory {} holds node {}, which {fate}. Move the directory aside, keep it until its writes are known to \
         be elsewhere, and join with a new, empty one",
        dir.display(),
        identity.node
    )))
}

/// A member's response about node `id`: the epoch, and whether the node is marked removed.
///
/// # Errors
/// Transaction errors.
pub(crate) async fn answer_standing(node: &Arc<RunningNode>, id: u64, deadline: Instant) -> Result<Response> {
    let is_removed = match Transaction::begin(node.clone(), Consistency::Strong, deadline).await {
        Ok(mut transaction) => read_table(&mut transaction).await?.is_removed(id),
        // A removal that this node has applied holds without a leader.
        Err(Error::Unavailable { .. } | Error::DeadlineExceeded) => node.address_book.member_table().is_removed(id),
        Err(error) => return Err(error),
    };
    let bytes = postcard::to_vec(&(node.identity.epoch.0, is_removed));
    Ok(Response::Bytes(bytes.expect("bytes in memory can always be encoded")))
}
