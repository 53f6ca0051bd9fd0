//! Files outside of an operation: downloads, their tokens, the check that precedes an upload, and verification.

mod download;
mod token;
mod upload_check;
mod verify;

pub use download::Download;
pub use token::FileToken;
pub(super) use verify::problems;
