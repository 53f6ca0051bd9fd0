//! Authorization: what the `@access` rules of a catalog allow an authenticated caller.

mod principal;

pub use principal::{ADMIN, Claims, MONITOR, PUBLIC, Principal, USER};
