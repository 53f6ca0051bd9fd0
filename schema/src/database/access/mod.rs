//! Who the caller is, and what the rules allow it. This folder implements part of [`Database`](crate::Database).

pub(super) mod access_report;
mod authenticate;
pub(crate) mod authorize;
mod explanation;
