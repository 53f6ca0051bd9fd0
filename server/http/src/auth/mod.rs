//! The parts of authentication that belong to one node and know nothing of HTTP routes. Credentials themselves are
//! replicated data: see `vivarium_schema::auth`.

mod attempts;
mod caller;
pub mod jwt;
mod mail;
pub mod oauth;
pub mod passkey;
mod passwords;
mod rate_limiter;
mod sections;
mod services;
mod slow_lane;

pub use attempts::{Attempt, AttemptLog};
pub use caller::{Caller, Privilege};
pub use passwords::{PasswordPool, hash_password};
pub use rate_limiter::{Rate, RateLimiter};
pub use sections::AuthServices;
pub use services::{OutsideServices, ServiceSettings};
pub use slow_lane::SlowLane;
