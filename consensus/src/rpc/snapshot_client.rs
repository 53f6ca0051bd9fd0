//! Carries the snapshot transfer protocol inside RPC requests.

use super::message::{Request, Response};
use crate::state_transfer::SnapshotClient;
use crate::transport::{RequestError, Transport};
use vivarium_storage::runtime::now;

/// A snapshot client that uses `transport`.
pub(crate) fn snapshot_client(transport: Transport) -> SnapshotClient {
    SnapshotClient::new(move |peer, body, deadline| {
        let transport = transport.clone();
        Box::pin(async move {
            let request = Request::Snapshot(body).encode(deadline.saturating_duration_since(now()));
            let response = transport.request(peer, request, deadline).await?;
            match Response::decode(&response) {
                Ok(Response::Bytes(part)) => Ok(part),
                Ok(Response::Failed(failure)) => Err(RequestError::NotSent(format!("{failure:?}"))),
                Ok(_) => Err(RequestError::NotSent("the peer sent an unexpected response".to_owned())),
                Err(error) => Err(RequestError::NotSent(format!("the response cannot be decoded: {error}"))),
            }
        })
    })
}
