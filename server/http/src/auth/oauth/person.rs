//! What a provider says about a user.
//!
//! Invariant: a proof counts only for the address that came in the same answer, and no setting overrides a denial.

use serde::Serialize;
use serde_json::Value;
use vivarium_schema::ApiError;

/// A user, as a provider describes it.
pub(super) struct Person {
    pub issuer: String,
    pub subject: String,
    /// An error if the provider could not be asked for it.
    pub address: Result<Address, ApiError>,
    pub profile: Profile,
}

/// What a provider says about a user, for the app to store.
#[derive(Serialize)]
pub struct Profile {
    /// The full name.
    pub name: Option<String>,
    /// The URL of a picture.
    pub picture: Option<String>,
}

/// A user's address at a provider.
pub(super) struct Address {
    pub text: Option<String>,
    pub proof: Proof,
}

/// Whether a provider has verified an address.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Proof {
    Given,
    Denied,
    /// The provider says neither.
    Missing,
}

impl Profile {
    /// That in the standard claims of OpenID Connect.
    pub(super) fn of(claims: &Value) -> Profile {
        Profile { name: text(&claims["name"]), picture: text(&claims["picture"]) }
    }

    /// Takes what it lacks from `other`.
    pub(super) fn or(self, other: Profile) -> Profile {
        Profile { name: self.name.or(other.name), picture: self.picture.or(other.picture) }
    }
}

impl Address {
    /// That in the standard claims of OpenID Connect.
    pub(super) fn of(claims: &Value) -> Address {
        // The standard has a boolean here, but Apple may send a string.
        let claim = &claims["email_verified"];
        let proof = match claim.as_str().map_or_else(|| claim.to_string(), str::to_ascii_lowercase).as_str() {
            "true" => Proof::Given,
            "false" | "0" => Proof::Denied,
            _ => Proof::Missing,
        };
        Address { text: text(&claims["email"]), proof }
    }

    /// Whether the provider has named an address, and said whether it is verified.
    pub(super) fn is_complete(&self) -> bool {
        self.text.is_some() && self.proof != Proof::Missing
    }

    /// The first of two answers that is complete. The halves of two answers prove nothing, but either can deny.
    pub(super) fn or(self, other: Address) -> Address {
        if self.is_complete() {
            return self;
        }
        if other.is_complete() {
            return other;
        }
        let is_denied = self.proof == Proof::Denied || other.proof == Proof::Denied;
        Address { text: self.text.or(other.text), proof: if is_denied { Proof::Denied } else { Proof::Missing } }
    }
}

pub(super) fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}
