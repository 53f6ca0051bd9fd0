//! Carries the requests about shards inside RPC requests.

use super::message::{Request, Response};
use crate::shard_rpc::ShardCall;
use crate::transport::{Transport, WaitPolicy};
use vivarium_storage::runtime::now;

/// Calls peers over `transport`. A call to a disconnected peer fails immediately, since another replica may be
/// available.
pub(crate) fn shard_call(transport: Option<Transport>) -> ShardCall {
    Box::new(move |peer, body, deadline| {
        let transport = transport.clone();
        Box::pin(async move {
            let transport = transport?;
            let request = Request::Shards(body).encode(deadline.saturating_duration_since(now()));
            let wait_policy = || if transport.is_connected(peer) { WaitPolicy::Wait } else { WaitPolicy::GiveUp };
            let lane = Request::lane(&request);
            match Response::decode(&transport.request_while(peer, lane, request, deadline, wait_policy).await.ok()?) {
                Ok(Response::Bytes(response)) => Some(response),
                other => {
                    tracing::debug!(peer, ?other, "a request about shards failed");
                    None
                }
            }
        })
    })
}
