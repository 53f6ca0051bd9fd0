//! What only the command line knows of backups: their encryption with age, and where they are written.
//!
//! Their formats, continuous backups and restores are in [`vivarium_backup`].

mod destination;
mod encryption;

pub use destination::open_destination;
pub use encryption::{Identities, Recipients};
