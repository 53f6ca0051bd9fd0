//! What an action's code has started with `ctx.fetch` and `ctx.call`, until its driver takes it.

use crate::ApiError;
use crate::database::functions::meter::exceeded;
use crate::database::functions::outgoing::SendQuestion;
use crate::database::functions::{Endpoints, JSON_BYTES_MAX, Outgoing};

/// The requests and calls of one action. After each answer its code may have to run again from its start.
const COUNT_MAX: usize = 100;

pub(in crate::database::functions) enum Effect {
    Fetch(Outgoing),
    /// An export, and its argument as JSON.
    Call(String, String),
}

#[derive(Default)]
pub(in crate::database::functions) struct Effects {
    count: usize,
    bytes: usize,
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
        if self.bytes > JSON_BYTES_MAX {
            let what = format!("gives more than {JSON_BYTES_MAX} bytes to its requests and calls");
            return Err(exceeded(&what, JSON_BYTES_MAX));
        }
        self.new.push((self.count, effect));
        Ok(self.count)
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
        match question.request.queue_option() {
            Some(option) => Err(format!("{option} is an option of tx.send: await the response instead")),
            None => question.outgoing(endpoints).map(Effect::Fetch),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        match self {
            Effect::Fetch(request) => request.path.len() + request.body.as_ref().map_or(0, String::len),
            Effect::Call(_, argument) => argument.len(),
        }
    }
}
