//! Sends the requests and account emails that the databases' outboxes hand out, and reports the replies.
//!
//! Invariant: no request waits for another. The databases bound those in flight, for each destination
//! and for each action.

use super::Call;
use crate::HttpService;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;
use vivarium_schema::database::{Delivery, MailDelivery};
use vivarium_storage::runtime::BoxFuture;

/// A request whose action has ended has this long to leave. Its connection is then closed.
const ABANDONED_TIME_MAX: Duration = Duration::from_secs(10);

/// Sends requests until it is dropped. That abandons those in flight, and the queue sends its own again.
pub fn deliver(service: HttpService) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let database = service.state().databases().main();
        let mut in_flight = JoinSet::new();
        loop {
            tokio::select! {
                biased;
                Some(_) = in_flight.join_next() => {}
                delivery = database.next_delivery() => {
                    in_flight.spawn(send(service.clone(), delivery));
                }
                delivery = database.next_mail() => {
                    in_flight.spawn(send_mail(service.clone(), delivery));
                }
            }
        }
    })
}

async fn send_mail(service: HttpService, delivery: MailDelivery) {
    let database = service.state().databases().get(&delivery.database).await;
    if let Ok(Some(database)) = database {
        service.services().mailer.send(&database, delivery).await;
    }
}

async fn send(service: HttpService, mut delivery: Delivery) {
    let call = Call {
        request: Arc::new(delivery.request.clone()),
        files: delivery.files.clone(),
        idempotency_key: delivery.id.clone(),
        wants_body: delivery.wants_body,
        now_micros: service.state().node().runtime().now_micros(),
        memory: service.state().databases().main().request_memory().clone(),
    };
    let (database, destination) = (delivery.database.clone(), delivery.request.destination.clone());
    let reply = tokio::select! {
        reply = service.services().functions.send(&database, &destination, call) => reply,
        () = async { delivery.abandoned().await; sleep(ABANDONED_TIME_MAX).await } => return,
    };
    delivery.finish(reply);
}
