//! Key-value buckets: JSON values under text keys, read and written in the same transactions as records.
//!
//! A bucket exists while it has keys. Pairs have no history, so they can be read only at a snapshot's newest version.

mod access;
pub(crate) mod layout;
mod operation;
mod read;
mod validate;
mod write;

pub use crate::catalog::limits::{
    BUCKET_BYTES_MAX, BUCKET_PAGE_DEFAULT as PAGE_DEFAULT, BUCKET_PAGE_MAX as PAGE_MAX, check_bucket,
};
pub use operation::{Change, Condition, Entry, List, Operation, Outcome, Page, Request, Response, Write, Written};
pub(crate) use read::{get, list};
pub use validate::{KEY_BYTES_MAX, VALUE_BYTES_MAX, parse_ttl};
pub(crate) use write::write;
