//! Waits until every member of the cluster has the master key.

use crate::{ApiError, Code, TransactionError};
use std::time::Duration;
use vivarium_consensus::Node;
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::runtime;

/// How long members may take to notice a new key file, or to connect.
const MEMBERS_WAIT: Duration = Duration::from_secs(3);
const MEMBERS_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// This node's first master key, once every member has said that it has it too.
pub(super) async fn require_on_members(node: &Node) -> Result<Fingerprint, TransactionError> {
    let deadline = runtime::now() + MEMBERS_WAIT;
    loop {
        let members = node.member_keys().await?;
        let Some(master) = node.master_keys().fingerprints().first().copied() else {
            let advice = "@encrypted needs a master key, and this node has none. Make one with `openssl rand -hex 32`, \
                          and name its file with --encryption-key-file; if that is set, see the node's log.";
            return Err(unmet(advice.to_owned()));
        };
        let problem = |(id, keys): (u64, Option<Vec<Fingerprint>>)| match keys {
            Some(keys) if keys.contains(&master) => None,
            Some(_) => Some(format!("node {id} is missing it")),
            None => Some(format!("node {id} does not respond")),
        };
        let problems = Vec::from_iter(members.into_iter().filter_map(problem));
        if problems.is_empty() {
            return Ok(master);
        }
        if runtime::now() >= deadline {
            return Err(unmet(format!("Every member needs the master key {master}, but {}.", problems.join(" and "))));
        }
        runtime::sleep(MEMBERS_POLL_INTERVAL).await;
    }
}

pub(super) fn unmet(message: String) -> TransactionError {
    ApiError::new(Code::PreconditionFailed, message).into()
}
