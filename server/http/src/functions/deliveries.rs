//! Sends the requests that the databases' outboxes hand out, and reports the replies.
//!
//! Invariant: no request waits for another. The databases bound those in flight, for each destination.

use super::Call;
use crate::HttpService;
use std::sync::Arc;
use tokio::task::JoinSet;
use vivarium_schema::database::Delivery;
use vivarium_storage::runtime::BoxFuture;

/// Sends until the server begins to stop. Dropping it abandons the requests in flight, which are then sent again.
pub fn deliver(service: HttpService) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (database, mut in_flight) = (service.state().databases().main(), JoinSet::new());
        loop {
            tokio::select! {
                biased;
                () = service.stopping() => break,
                Some(_) = in_flight.join_next() => {}
                delivery = database.next_delivery() => drop(in_flight.spawn(send(service.clone(), delivery))),
            }
        }
        while in_flight.join_next().await.is_some() {}
    })
}

async fn send(service: HttpService, delivery: Delivery) {
    let call = Call {
        request: Arc::new(delivery.request.clone()),
        idempotency_key: delivery.id.clone(),
        wants_body: delivery.wants_body,
        now_micros: service.state().node().runtime().now_micros(),
        memory: service.state().databases().main().request_memory().clone(),
    };
    let reply = match service.providers().functions.destination(&delivery.database, &delivery.request.destination) {
        Ok(destination) => destination.send(call).await,
        Err(reason) => Err(reason),
    };
    delivery.finish(reply);
}
