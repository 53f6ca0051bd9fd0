//! What operators and background tasks do to a database outside of requests. It uses all other modules of `database`.

pub(crate) mod agenda;
pub(super) mod encryption;
pub(crate) mod erasure;
pub(super) mod leftovers;
mod quota;
pub(super) mod sweep;
pub(super) mod verify;
