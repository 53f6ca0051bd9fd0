//! The parts of authentication that belong to one node and know nothing of HTTP routes. Credentials themselves are
//! replicated data: see `vivarium_schema::auth`.

mod attempts;
mod caller;
pub mod jwt;
mod mail;
mod passwords;
mod providers;
mod rate_limiter;

pub use attempts::{Attempt, AttemptLog};
pub use caller::{Caller, Privilege};
pub use passwords::PasswordPool;
pub use providers::{ProviderSettings, Providers};
pub use rate_limiter::{Rate, RateLimiter};
