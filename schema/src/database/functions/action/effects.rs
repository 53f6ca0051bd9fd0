//! What an action's code has started with `ctx.fetch`, `ctx.call` and `ctx.readFile`, until its driver takes it.

use crate::ApiError;
use crate::database::functions::meter::exceeded;
use crate::database::functions::outgoing::SendQuestion;
use crate::database::functions::payload::Payload;
use crate::database::functions::{Endpoints, JSON_BYTES_MAX, Outgoing};

/// The requests, calls and reads of one action. After each answer its code may have to run again from its start.
const COUNT_MAX: usize = 100;

pub(in crate::database::functions) enum Effect {
    Fetch(Outgoing),
    Queued(Queued),
}

/// An effect that may read the database. These run one at a time, in their order.
pub(in crate::database::functions) enum Queued {
    /// An export, and its argument as JSON.
    Call(String, String),
    /// A file, as JSON.
    Read(String),
    /// A request that leaves once its files are read.
    Fetch(Box<Outgoing>, Payload),
}

#[derive(Default)]
pub(in crate::database::functions) struct Effects {
    count: usize,
    bytes: usize,
    /// The files that it has read, in base64. It may send so much more.
    read_bytes: usize,
    /// Each with the number by which the engine knows it.
    new: Vec<(usize, Effect)>,
}

impl Effects {
    /// Returns the number of the effect.
    pub(in crate::database::functions) fn add(&mut self, effect: Effect) -> Result<usize, ApiError> {
        self.count += 1;
        self.bytes += effect.bytes();
        if self.count > COUNT_MAX {
            return Err(exceeded(&format!("starts more than {COUNT_MAX} requests and calls"), COUNT_MAX));
        }
        let limit = JSON_BYTES_MAX + self.read_bytes;
        if self.bytes > limit {
            return Err(exceeded(&format!("gives more than {limit} bytes to its requests and calls"), limit));
        }
        self.new.push((self.count, effect));
        Ok(self.count)
    }

    pub(super) fn count_read(&mut self, bytes: usize) {
        self.read_bytes += bytes;
    }

    pub(super) fn take(&mut self) -> Vec<(usize, Effect)> {
        std::mem::take(&mut self.new)
    }
}

impl Effect {
    /// # Errors
    /// A message fragment for the action's author.
    pub(in crate::database::functions) fn fetch(
        question: &SendQuestion<'_>,
        endpoints: &Endpoints,
    ) -> Result<Effect, String> {
        if let Some(option) = question.request.queue_option() {
            return Err(format!("{option} is an option of tx.send: await the response instead"));
        }
        let payload = question.payload()?;
        let request = question.without_payload(endpoints)?;
        let Some(payload) = payload else { return Ok(Effect::Fetch(request)) };
        payload.check(&request)?;
        Ok(Effect::Queued(Queued::Fetch(Box::new(request), payload)))
    }

    pub(super) fn bytes(&self) -> usize {
        match self {
            Effect::Fetch(request) => request.path.len() + request.body.as_ref().map_or(0, String::len),
            Effect::Queued(Queued::Call(_, json) | Queued::Read(json)) => json.len(),
            Effect::Queued(Queued::Fetch(request, payload)) => request.path.len() + payload.bytes(),
        }
    }
}
