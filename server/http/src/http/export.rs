//! The parts of an export, for a client that may stop reading.
//!
//! Invariant: such a client does not keep the node from replacing its store.

use futures_util::Stream;
use futures_util::stream::poll_fn;
use std::time::Duration;
use tokio::sync::mpsc;
use vivarium_schema::bulk::{Bulk, BulkRead};
use vivarium_schema::{ApiError, Code, Database, Session};
use vivarium_storage::runtime;

/// How often an export whose client waits checks whether the node needs its snapshot back.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A part, and whether another follows.
type Part = (Vec<u8>, bool);

/// Reads in a task of its own, since nothing polls the body of a response while its client waits.
pub fn parts(read: BulkRead, database: Database, session: Session) -> impl Stream<Item = Result<Vec<u8>, ApiError>> {
    let (sender, mut received) = mpsc::channel(1);
    let mut task = Some(runtime::spawn("export", send(read, database, session, sender)));
    poll_fn(move |context| {
        if task.is_none() {
            return None.into();
        }
        received.poll_recv(context).map(|part| {
            let part = part.unwrap_or_else(|| Err(abandoned()));
            if !matches!(part, Ok((_, true))) {
                task = None;
            }
            Some(part.map(|(bytes, _)| bytes))
        })
    })
}

async fn send(mut read: BulkRead, database: Database, session: Session, sender: mpsc::Sender<Result<Part, ApiError>>) {
    loop {
        let permit = match runtime::timeout(POLL_INTERVAL, sender.reserve()).await {
            Ok(Ok(permit)) => permit,
            Ok(Err(_)) => return,
            Err(_) if database.node().is_reopening() => return,
            Err(_) => continue,
        };
        let part = next(&mut read, &database, &session).await;
        let is_last = !matches!(part, Ok((_, true)));
        permit.send(part);
        if is_last {
            return;
        }
    }
}

async fn next(read: &mut BulkRead, database: &Database, session: &Session) -> Result<Part, ApiError> {
    let mut bytes = Vec::new();
    let has_more = read.next(&mut bytes).await?;
    Bulk::of(database).recheck_admin(session).await?;
    Ok((bytes, has_more))
}

fn abandoned() -> ApiError {
    ApiError::new(Code::Unavailable, "The export stopped early, because this node is replacing its store. Try again.")
}
