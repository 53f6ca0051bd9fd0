//! The HTTP front: the only folder that names poem. It decodes, bounds and answers; it decides nothing about data.

mod accept;
mod admin;
mod admission;
mod answers;
mod backup;
mod body;
mod bulk;
mod connection;
mod encoding;
mod front;
mod gate;
mod graphql;
mod host;
mod operation;
mod outcome;
mod page;
mod request_id;
mod rest;
mod schema;
mod watch;

pub use connection::{BindError, bind};
pub use front::{Front, FrontOptions};
pub use gate::Gate;

use std::future::Future;
use std::time::Duration;

/// Requests at once on one connection of HTTP/2. Others wait: connections are bounded, and so is what each may ask.
const STREAMS_MAX: u32 = 100;

/// Serves until `stop` resolves, then finishes the requests under way, for at most `drain_max`.
///
/// # Errors
/// Those of the operating system when the listener cannot be used.
pub async fn serve(
    gate: Gate,
    front: Front,
    stop: impl Future<Output = ()>,
    drain_max: Duration,
) -> std::io::Result<()> {
    let (connections, open) = gate.lead_to(&front);
    let stop = async {
        stop.await;
        drop(open);
    };
    let server = poem::Server::new_with_acceptor(connections).http2_max_concurrent_streams(STREAMS_MAX);
    server.run_with_graceful_shutdown(front, stop, Some(drain_max)).await
}
