//! Detects that a node with subscribers is cut off, which they could not distinguish from an idle database.

use super::message::Interruption;
use super::subscription_registry::Counter;
use crate::{ApiError, Code, commit};
use std::time::Duration;
use tokio::sync::watch;
use vivarium_consensus::{Consistency, Error, Node};
use vivarium_storage::runtime::{self, Task};

/// How often the node asks for a read index.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
const PROBE_TIMEOUT: Duration = Duration::from_millis(2_500);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The time without a read index, or without a shard that it reads, after which a subscription ends. It outlasts
/// several elections, or a restart.
pub(super) const CUT_OFF_AFTER: Duration = Duration::from_secs(15);

/// Runs while a subscription holds it. A failure is final: later subscriptions get a new monitor.
pub(super) struct Monitor {
    failure: watch::Receiver<Option<Interruption>>,
    _task: Task,
}

impl Monitor {
    /// Starts on a node that has just had a read index.
    pub(super) fn start(node: Node, cut_offs: Counter) -> Monitor {
        let (report, failure) = watch::channel(None);
        let task = runtime::spawn("subscription monitor", async move {
            report.send_replace(Some(probe(&node, &cut_offs).await));
        });
        Monitor { failure, _task: task }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure.borrow().is_some()
    }

    /// Resolves when the node is cut off or has stopped.
    pub(super) async fn failed(&self) -> Interruption {
        let mut failure = self.failure.clone();
        let reported = failure.wait_for(Option::is_some).await.ok().and_then(|reported| reported.clone());
        reported.unwrap_or_else(|| Error::Stopped("its tasks have stopped".to_owned()).into())
    }
}

async fn probe(node: &Node, cut_offs: &Counter) -> Interruption {
    let (mut confirmed, mut pause) = (runtime::now(), PROBE_INTERVAL);
    loop {
        runtime::sleep(pause).await;
        let asked = runtime::now();
        match commit::begin(node, Consistency::Strong, asked + PROBE_TIMEOUT).await {
            Ok(_) => (confirmed, pause) = (asked, PROBE_INTERVAL),
            Err(stopped @ Error::Stopped(_)) => return stopped.into(),
            Err(_) if runtime::now() - confirmed < CUT_OFF_AFTER => pause = RETRY_PAUSE,
            Err(error) => {
                runtime::sometimes("a node that is cut off ends its subscriptions");
                tracing::warn!(%error, "the node cannot catch up with a leader, and closes its subscriptions");
                cut_offs.increment();
                let message =
                    "This node has lost contact with the leader: subscribe again, at another node if possible.";
                return ApiError::new(Code::Unavailable, message).into();
            }
        }
    }
}
