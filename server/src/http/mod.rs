//! The HTTP layer, the only folder that uses poem. It decodes, limits and responds; it makes no decisions about data.

mod accept;
mod account;
mod admin;
mod admission;
mod backup;
mod batch;
mod body;
mod bulk;
mod client_address;
mod connection;
mod context;
mod cors;
mod credential;
mod dispatch;
mod drain;
mod encoding;
mod execution;
mod graphql;
mod guard;
mod health;
mod host;
mod kv;
mod listener;
mod occupancy;
mod operation;
mod persisted;
mod playground;
mod request_id;
mod response;
mod response_memory;
mod rest;
mod route;
mod schema;
mod service;
mod sql_guard;
mod stream;
mod tls;
mod websocket;

pub use connection::{BindError, bind};
pub use listener::Listener;
pub use service::{HttpService, ServiceOptions};
pub use sql_guard::SqlGuard;
pub use tls::Tls;

use std::future::Future;
use std::time::{Duration, Instant};

/// Concurrent HTTP/2 streams per connection; without it the connection limit would not bound requests.
const STREAMS_MAX: u32 = 100;

/// Serves until `stop` resolves, then finishes the requests under way, for at most `drain_max`.
///
/// # Errors
/// Those of the operating system when the listener cannot be used.
pub async fn serve(
    listener: Listener,
    service: HttpService,
    stop: impl Future<Output = ()>,
    drain_max: Duration,
) -> std::io::Result<()> {
    let (connections, open) = listener.into_acceptor(&service);
    let mut stopped_at = Instant::now();
    let stop = async {
        stop.await;
        stopped_at = Instant::now();
        drop(open);
    };
    let server = poem::Server::new_with_acceptor(connections).http2_max_concurrent_streams(STREAMS_MAX);
    let served = server.run_with_graceful_shutdown(service.clone(), stop, Some(drain_max)).await;
    // poem does not wait for upgraded connections.
    let _ = tokio::time::timeout(drain_max.saturating_sub(stopped_at.elapsed()), service.occupancy().drained()).await;
    service.attempts().flush();
    served
}
