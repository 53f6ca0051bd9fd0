//! One subscriber's side of a live query: receives the results of a shared evaluation for as long as it has the same
//! rights.
//!
//! Invariant: a result is delivered only after the subscriber was authorized in a snapshot that includes it, and
//! has found the result's basis to be its own.

use super::change_batch::changed_kind;
use super::clock_step::ClockStep;
use super::message::{Interruption, Message};
use super::own_basis::{BasisCheck, OwnBasis};
use super::race::race;
use super::shared_live_query::{Joined, LiveQueryState, LiveResult, SharedLiveQuery, pause_after};
use super::subscriber::{Subscriber, retrying};
use crate::commit::OpenTransaction;
use crate::database::access::authorize::Rights;
use crate::database::hash::Fingerprint;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::view::BasisDigest;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::Version;
use vivarium_storage::fair_queue::Party;
use vivarium_storage::runtime::{self, Instant, mutant, sometimes};

pub(super) struct LiveQuery {
    /// `None` while it moves to another one.
    source: Option<Arc<SharedLiveQuery>>,
    rights: Rights,
    /// The digest of the last message, and the newest version at which that was the result.
    digest: Fingerprint,
    version: Version,
    took: Duration,
    /// As in the last [`LiveResult`] that it has taken.
    began: Instant,
    step: Option<ClockStep>,
    basis: Option<BasisDigest>,
    own_basis: OwnBasis,
}

/// The event that wakes a subscriber.
enum Event {
    Changed(Message),
    /// Its source no longer serves it at this version.
    Detached(Version),
}

impl LiveQuery {
    /// Joins the operation's source. The first message includes `at_least`.
    pub(super) async fn start(
        subscriber: &Subscriber,
        ready: Box<PreparedOperation>,
        at_least: Version,
        transaction: OpenTransaction,
    ) -> Result<(LiveQuery, Message), Interruption> {
        let rights = ready.caller.rights();
        let Joined { source, answer, own_basis } =
            SharedLiveQuery::join(&subscriber.database, (&subscriber.request, ready), at_least, transaction).await?;
        let basis = answer.basis_digest();
        let LiveResult { message, digest, took, began, step, .. } = answer;
        let version = message.version;
        Ok((LiveQuery { source: Some(source), rights, digest, version, took, began, step, basis, own_basis }, message))
    }

    /// Waits for a result that differs from the last one.
    pub(super) async fn next(&mut self, subscriber: &Arc<Subscriber>, party: &Party) -> Result<Message, Interruption> {
        loop {
            let at_least = match self.wait(subscriber, party).await? {
                Event::Changed(message) => return Ok(message),
                Event::Detached(version) => version,
            };
            sometimes("a live query starts over under a new schema or new rights");
            // Frees its slot, in case the node is at its limit.
            self.source = None;
            runtime::sleep(pause_after(self.took)).await;
            let subscriptions = &subscriber.database.inner.shared.subscriptions;
            let evaluate = || {
                let claim = subscriber.database.claim_for(&subscriber.request);
                subscriptions.evaluate(party, claim, self.took, restart(subscriber.clone(), at_least))
            };
            let (restarted, message) = retrying(evaluate).await?;
            if std::mem::replace(self, restarted).digest != self.digest {
                return Ok(message);
            }
        }
    }

    async fn wait(&mut self, subscriber: &Arc<Subscriber>, party: &Party) -> Result<Event, Interruption> {
        let Some(source) = &self.source else { return Ok(Event::Detached(self.version)) };
        let mut states = source.state.subscribe();
        loop {
            let state = states.borrow_and_update().clone();
            let offered =
                if let LiveQueryState::Running { answer, .. } = &state { answer.message.version } else { Version(0) };
            let (checked, rights_changed) = subscriber.watch_rights(offered.max(self.version)).await?;
            let is_newer = matches!(&state, LiveQueryState::Running { answer, .. } if self.precedes(answer));
            let may_have_differed = is_newer && checked.user_version > Some(offered);
            if (checked.rights != self.rights || may_have_differed) && !mutant("subscriber-keeps-initial-rights") {
                return Ok(Event::Detached(checked.version));
            }
            if let LiveQueryState::Running { answer, .. } = &state
                && !self.shares(answer, subscriber, party).await?
            {
                return Ok(Event::Detached(checked.version));
            }
            match state {
                LiveQueryState::Outdated => return Ok(Event::Detached(checked.version)),
                LiveQueryState::Failed(interruption) => return Err(interruption),
                // It is of a later step, but of older data.
                LiveQueryState::Running { .. } if is_newer && offered < self.version => {
                    return Ok(Event::Detached(checked.version));
                }
                LiveQueryState::Running { answer, .. } if is_newer => {
                    (self.version, self.took) = (offered, answer.took);
                    (self.began, self.step) = (answer.began, answer.step);
                    self.basis = answer.basis_digest();
                    if std::mem::replace(&mut self.digest, answer.digest) != answer.digest {
                        return Ok(Event::Changed(answer.message));
                    }
                }
                LiveQueryState::Running { answer, .. } => drop(answer),
            }
            let published = async { states.changed().await.expect("the source holds the sender") };
            let caller_changed = async { race(pin!(rights_changed), pin!(self.own_basis.changed())).await };
            race(pin!(published), pin!(caller_changed)).await;
        }
    }

    /// Whether the source's latest result is the subscriber's too.
    async fn shares(
        &mut self,
        answer: &LiveResult,
        subscriber: &Arc<Subscriber>,
        party: &Party,
    ) -> Result<bool, Interruption> {
        let Some(basis) = &answer.basis else { return Ok(true) };
        let differs = answer.digest != self.digest;
        // Only under the same basis is the source sure to catch up with a result that the subscriber got by itself.
        if differs && !self.precedes(answer) && self.basis != Some(basis.digest) {
            return Ok(false);
        }
        let at = (differs && self.precedes(answer)).then_some(answer.message.version);
        let at_least = self.version.max(answer.message.version);
        self.own_basis.holds(&BasisCheck { basis, at, rights: &self.rights, at_least }, subscriber, party).await
    }

    fn precedes(&self, answer: &LiveResult) -> bool {
        if answer.step == self.step { answer.message.version > self.version } else { answer.began > self.began }
    }
}

async fn restart(subscriber: Arc<Subscriber>, at_least: Version) -> Result<(LiveQuery, Message), Interruption> {
    let (caller, transaction) = subscriber.authorize(at_least).await?;
    let at_least = caller.user_version().map_or(at_least, |written| written.max(at_least));
    let ready = PreparedOperation::new(&subscriber.database, caller, &subscriber.request)?;
    if ready.bound.change_stream().is_some() {
        return Err(changed_kind().into());
    }
    LiveQuery::start(&subscriber, ready, at_least, transaction).await
}
