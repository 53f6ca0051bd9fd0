//! Collects the body of a destination's answer, within its limit and the memory of requests.
//!
//! Invariant: a large body stays in its socket until there is memory for it, and no secret that was sent comes back.

use super::exchange::Body;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use vivarium_schema::database::Reply;
use vivarium_storage::meter::{RequestMemory, Sender};
use vivarium_storage::runtime::mutant;

/// A body up to this size never waits: the number of requests bounds the total.
pub(super) const UNCOUNTED_BYTES: usize = 16 << 10;
/// A body that takes longer than this keeps no others waiting while it arrives.
const SLOW: Duration = Duration::from_secs(1);
/// It is escaped, and copied for each attempt of its function. An engine's heap is counted by itself.
const WEIGHT: usize = 4;
const REDACTED: &str = "[secret]";

/// Reads the body into `reply`, up to one part past `bytes_max`.
pub(super) async fn collect(
    reply: &mut Reply,
    mut parts: Body<'_>,
    bytes_max: usize,
    memory: &Arc<RequestMemory>,
) -> io::Result<()> {
    append(&mut parts, &mut reply.body, UNCOUNTED_BYTES.min(bytes_max)).await?;
    if reply.body.len() <= UNCOUNTED_BYTES || reply.body.len() > bytes_max {
        return Ok(());
    }
    let announced = reply.headers.iter().find(|(name, _)| name == "content-length");
    let expected = announced.and_then(|(_, bytes)| bytes.parse().ok()).unwrap_or(bytes_max).min(bytes_max);
    let mut claim = memory.claim_body(expected * WEIGHT, Sender::Program).await;
    timeout(SLOW, append(&mut parts, &mut reply.body, bytes_max)).await.unwrap_or(Ok(()))?;
    // The rest of a slow body counts as it comes.
    while reply.body.len() <= bytes_max {
        claim.set(reply.body.len());
        let Some(part) = parts.next().await? else { break };
        reply.body.extend(part);
    }
    claim.set(reply.body.len() * WEIGHT);
    reply.memory = Some(claim);
    Ok(())
}

/// Services quote a key that they refuse, and an answer may end up in the queue or the log.
pub(super) fn redact(reply: &mut Reply, secrets: &[String]) {
    for secret in secrets.iter().filter(|_| !mutant("answer-keeps-quoted-secret")) {
        let body = String::from_utf8_lossy(&reply.body);
        if body.contains(secret) {
            reply.body = body.replace(secret, REDACTED).into_bytes();
        }
        for (_, value) in &mut reply.headers {
            *value = value.replace(secret, REDACTED);
        }
    }
}

/// Reads to the end, or until there are more than so many bytes.
async fn append(parts: &mut Body<'_>, whole: &mut Vec<u8>, bytes: usize) -> io::Result<()> {
    while whole.len() <= bytes
        && let Some(part) = parts.next().await?
    {
        whole.extend(part);
    }
    Ok(())
}
