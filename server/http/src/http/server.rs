//! Runs poem's server. Its code is large and generic over the endpoint, so only this file instantiates it.

use super::connection::Connections;
use super::{HttpService, Listener};
use poem::endpoint::make_sync;
use poem::{Request, Response, Server};
use std::io;
use std::time::{Duration, Instant};
use vivarium_storage::runtime::BoxFuture;

/// Concurrent HTTP/2 streams per connection; without it the connection limit would not bound requests.
const STREAMS_MAX: u32 = 100;
/// All headers of an HTTP/2 request: the longest JWT, and as much again.
const HEADER_LIST_BYTES_MAX: u32 = 32 << 10;

/// Serves until `stop` resolves, then finishes the requests under way, for at most `drain_max`.
///
/// # Errors
/// Those of the operating system when the listener cannot be used.
pub fn serve(
    listener: Listener,
    service: HttpService,
    stop: BoxFuture<'static, ()>,
    drain_max: Duration,
) -> BoxFuture<'static, io::Result<()>> {
    Box::pin(async move {
        let (connections, open) = listener.into_acceptor(&service);
        let mut stopped_at = Instant::now();
        let stop = async {
            stop.await;
            stopped_at = Instant::now();
            drop(open);
        };
        let server = Server::new_with_acceptor(connections)
            .http2_max_concurrent_streams(STREAMS_MAX)
            .http2_max_header_list_size(HEADER_LIST_BYTES_MAX);
        let served = server.run_with_graceful_shutdown(service.clone(), stop, Some(drain_max)).await;
        // poem does not wait for upgraded connections.
        let drained = async {
            service.occupancy().drained().await;
            // Nor does it know of the actions whose clients have left.
            service.state().databases().main().until_actions_end().await;
        };
        let _ = tokio::time::timeout(drain_max.saturating_sub(stopped_at.elapsed()), drained).await;
        service.attempts().flush();
        served
    })
}

/// Answers every request with `respond`, without a node, until `stop` resolves.
pub(super) fn serve_fixed(
    connections: Connections,
    respond: impl Fn(Request) -> Response + Send + Sync + 'static,
    stop: BoxFuture<'static, ()>,
    drain_max: Option<Duration>,
) -> BoxFuture<'static, io::Result<()>> {
    Box::pin(Server::new_with_acceptor(connections).run_with_graceful_shutdown(make_sync(respond), stop, drain_max))
}
