//! Runs one export of a JavaScript module in a new QuickJS engine, step by step.
//!
//! Invariant: only JSON text crosses between an engine and its [`Host`]. An engine has no clock, entropy, file or
//! socket of its own, so a call is a function of its module and of the host's answers.

mod call;
mod engine;
mod heap;
mod module;
#[cfg(test)]
mod tests;
mod thrown;

pub use call::{Call, Step};
pub use heap::HEAP_STEP_BYTES;
pub use module::Module;
pub use thrown::Thrown;

/// The owner of an engine. Its methods run on the engine's thread, and only [`Host::may_continue`] may wait.
///
/// After a refusal the engine fails in some way, which code may observe. So the host must remember that it has refused,
/// and ignore what the call yields from then on.
pub trait Host: Send + Sync + 'static {
    /// Answers a question of `tx` or `console`; `None` ends the call. `prelude.js` lists the questions.
    fn answer(&self, question: &str) -> Option<String>;

    /// Is called once for each 10,000 calls or loop turns; false ends the call.
    fn may_continue(&self) -> bool;

    /// Whether the heap may have this size. It is asked in steps of [`HEAP_STEP_BYTES`], beyond the first.
    fn may_grow(&self, heap_bytes: usize) -> bool;
}
