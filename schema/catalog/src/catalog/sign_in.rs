//! `@account(methods:)`: the ways in which users sign in, and what an export keeps of them.

use super::{Catalog, Collection};
use serde::{Deserialize, Serialize};

/// The member of an exported line that tells that its user is blocked.
pub const BLOCKED_MEMBER: &str = "$blocked";
/// The member of an exported line that lists its user's identities at providers.
pub const IDENTITIES_MEMBER: &str = "$identities";
/// The member of an imported line with the hash of its user's password. No export has it.
pub const PASSWORD_HASH_MEMBER: &str = "$passwordHash";
/// What an exported line may have of its user's account.
pub const ACCOUNT_MEMBERS: [&str; 2] = [BLOCKED_MEMBER, IDENTITIES_MEMBER];

/// A way to sign in. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignInMethod {
    /// A login and its password.
    Password = 1,
    /// A mailed code or link.
    Code = 2,
    /// An identity at a provider.
    Provider = 4,
    /// A WebAuthn credential.
    Passkey = 8,
}

/// A set of ways to sign in. By default it has only passwords.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SignInMethods(u8);

impl Catalog {
    /// Whether a collection is the one with `@account`.
    pub fn has_users_in(&self, collection: &Collection) -> bool {
        self.account.is_some_and(|account| account.collection == collection.id)
    }
}

impl SignInMethod {
    /// All methods.
    pub const ALL: [SignInMethod; 4] = [Self::Password, Self::Code, Self::Provider, Self::Passkey];

    /// Its name in a schema.
    pub const fn name(self) -> &'static str {
        match self {
            SignInMethod::Password => "PASSWORD",
            SignInMethod::Code => "CODE",
            SignInMethod::Provider => "PROVIDER",
            SignInMethod::Passkey => "PASSKEY",
        }
    }
}

impl SignInMethods {
    /// The set of these methods.
    pub fn of(methods: impl IntoIterator<Item = SignInMethod>) -> SignInMethods {
        SignInMethods(methods.into_iter().fold(0, |bits, method| bits | method as u8))
    }

    /// Whether it has a method.
    pub fn has(self, method: SignInMethod) -> bool {
        self.0 & method as u8 != 0
    }

    /// Its methods.
    pub fn iter(self) -> impl Iterator<Item = SignInMethod> {
        SignInMethod::ALL.into_iter().filter(move |method| self.has(*method))
    }

    /// Whether it has passwords and nothing else.
    pub fn is_default(&self) -> bool {
        *self == SignInMethods::default()
    }
}

impl Default for SignInMethods {
    fn default() -> SignInMethods {
        SignInMethods::of([SignInMethod::Password])
    }
}
