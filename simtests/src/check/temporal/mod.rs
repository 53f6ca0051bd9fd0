//! The checkers `live`, `stream`, `past` and `expiry`, for responses that depend on more than one state.
//!
//! They compare with the states of the certificate's replay, and so run only if that has passed.

mod changes;
mod evidence;
mod expiry;
mod live;
mod past;
mod stream;
mod tokens;

use super::Violation;
use super::certificate::Replay;
use crate::history::History;
use evidence::Evidence;

/// The first violation that each checker finds.
pub fn violations(history: &History, replay: &Replay) -> Vec<Violation> {
    let evidence = Evidence::new(history, replay);
    [live::check, tokens::check, stream::check, past::check, expiry::check]
        .iter()
        .filter_map(|check| check(&evidence).err())
        .collect()
}
