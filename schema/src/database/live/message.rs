//! What a subscription yields: messages, and the reason for its end.

use crate::database::request::response;
use crate::database::{Request, Response};
use crate::{ApiError, Code, ResumeToken, TransactionError};
use std::sync::Arc;
use vivarium_consensus::Error;
use vivarium_storage::Version;

/// One result of a subscription.
#[derive(Clone, Debug)]
pub struct Message {
    /// A GraphQL response as one line of JSON. The subscribers of one live query share it.
    pub body: Arc<[u8]>,
    /// The snapshot of a live query's result, or the version up to which a change stream is complete.
    pub version: Version,
    /// For clients that resume by themselves, with `Last-Event-ID`. It is the plain version, which programs may rely
    /// on, unless the caller of a change stream has a JWT, whose claims can differ at a reconnect.
    pub event_id: ResumeToken,
}

/// The end of a subscription.
#[derive(Clone, Debug)]
pub struct SubscriptionEnd {
    /// Decides how a transport reports it.
    pub reason: EndReason,
    /// The errors for the client.
    pub response: Response,
}

/// Why a subscription ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// The operation failed, and would fail again.
    Failed,
    /// The credential was revoked or has expired.
    Unauthenticated,
    /// The node is cut off from the leader, or overloaded. Another one may serve the subscription.
    Unavailable,
    /// The node is stopping.
    Stopped,
    /// A bug, or damaged data.
    Internal,
}

/// A reason to end a subscription, not yet formatted for a subscriber.
#[derive(Clone, Debug)]
pub(super) struct Interruption {
    reason: EndReason,
    pub(super) failures: Vec<ApiError>,
    /// No replica of a shard that the subscription reads has answered.
    pub(super) lacks_shards: bool,
}

impl Interruption {
    /// Whether another attempt on this node may succeed soon.
    pub(super) fn is_transient(&self) -> bool {
        self.reason == EndReason::Unavailable && self.failures.iter().all(|failure| failure.code != Code::RateLimited)
    }

    pub(super) fn into_end(self, request: &Request) -> SubscriptionEnd {
        SubscriptionEnd { reason: self.reason, response: response::refused(request, false, self.failures) }
    }
}

impl From<Vec<ApiError>> for Interruption {
    fn from(failures: Vec<ApiError>) -> Interruption {
        let reason = match failures.first().map(|failure| failure.code) {
            Some(Code::Unauthenticated) => EndReason::Unauthenticated,
            Some(Code::Unavailable | Code::TransactionConflict | Code::RateLimited) => EndReason::Unavailable,
            Some(Code::InternalServerError) | None => EndReason::Internal,
            Some(_) => EndReason::Failed,
        };
        Interruption { reason, failures, lacks_shards: false }
    }
}

impl From<ApiError> for Interruption {
    fn from(failure: ApiError) -> Interruption {
        failure.all().into()
    }
}

impl From<TransactionError> for Interruption {
    fn from(abort: TransactionError) -> Interruption {
        match abort {
            TransactionError::Consensus(Error::Stopped(_)) => {
                Interruption { reason: EndReason::Stopped, ..Interruption::from(abort.into_failure()) }
            }
            TransactionError::Consensus(Error::ShardsUnavailable(shards)) => {
                let message =
                    format!("The subscription reads {shards}, of which no replica responds: subscribe again later.");
                Interruption { lacks_shards: true, ..Interruption::from(ApiError { message, ..abort.into_failure() }) }
            }
            abort => abort.into_failure().into(),
        }
    }
}

impl From<Error> for Interruption {
    fn from(error: Error) -> Interruption {
        TransactionError::from(error).into()
    }
}
