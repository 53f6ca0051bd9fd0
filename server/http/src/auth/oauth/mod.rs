//! Signing in through a provider: OpenID Connect and GitHub, by the authorization code with PKCE, or by the ID token of a
//! native dialog.
//!
//! Invariant: the provider's own tokens are dropped once they have named the user.

mod client;
mod github;
mod oidc;
mod person;
mod provider;
mod settings;

pub use provider::{Hints, Provider, Testimony};
pub use settings::{ProviderSettings, load};
