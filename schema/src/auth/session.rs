//! The identity that a request claims.

use super::{Digest, Token};
use crate::access::{ADMIN, Claims, Principal};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::meter;

/// The identity that a request claims. [`crate::Database::authenticate`] checks it.
#[derive(Clone, Debug)]
pub struct Session {
    pub(crate) claim: Claim,
    pub(crate) view_as: Option<Arc<ViewAs>>,
    /// See [`Session::established`].
    pub(crate) is_established: bool,
    /// Whether a caller other than an admin gets plans, warnings, timings and the reasons of refusals.
    pub diagnostics: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Claim {
    Assumed(Arc<Principal>),
    Token(Token),
    Jwt(Arc<Jwt>),
    Anonymous(Origin),
    Development(Origin),
}

/// A JWT whose signature, issuer and audience the server has verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Jwt {
    /// The digest of the token's text.
    pub digest: Digest,
    /// `sub`, after the prefix of its issuer.
    pub subject: String,
    /// The roles in its role claim. `admin` and `monitor` are ignored.
    pub roles: BTreeSet<String>,
    /// All claims.
    pub claims: Arc<Claims>,
    /// `iat` by this node's clock, in microseconds.
    pub issued_at: Option<u64>,
    /// `exp` plus the clock tolerance, in microseconds.
    pub expires_at: u64,
}

impl Jwt {
    /// Its memory, by the allocator's count of a copy.
    pub fn bytes(&self) -> usize {
        let (_, bytes) = meter::weigh(|| (self.subject.clone(), self.roles.clone(), Claims::clone(&self.claims)));
        size_of::<Jwt>() + bytes
    }
}

/// Where a request without a credential comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A program on this machine, or the playground: an admin until the first key exists.
    Local,
    /// Any other page on this machine: as `Local`, but `public` once the schema has a rule.
    ForeignPage,
    /// Anything else, including the clients of a proxy on this machine: always `public`.
    Remote,
}

/// The caller that an admin impersonates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ViewAs {
    /// A caller with these roles and no user record.
    Roles(BTreeSet<String>),
    /// A user, by global id, login or JWT subject.
    User(String),
}

impl Session {
    /// The process itself, to which no rules apply.
    pub fn admin() -> Session {
        Session::assume(admin_principal())
    }

    /// Acts as `principal`, without a credential. For callers within the process.
    pub fn assume(principal: Principal) -> Session {
        Session::of(Claim::Assumed(Arc::new(principal)))
    }

    /// A caller with an API key or a session token.
    pub fn token(token: Token) -> Session {
        Session::of(Claim::Token(token))
    }

    /// A caller with a JWT.
    pub fn jwt(jwt: Arc<Jwt>) -> Session {
        Session::of(Claim::Jwt(jwt))
    }

    /// A caller without a credential.
    pub fn anonymous(origin: Origin) -> Session {
        Session::of(Claim::Anonymous(origin))
    }

    /// A caller without a credential in development mode, which treats it as if no key existed.
    pub fn development(origin: Origin) -> Session {
        Session::of(Claim::Development(origin))
    }

    /// Impersonates another caller. Authentication fails unless this session is an admin's.
    pub fn view_as(self, target: ViewAs) -> Session {
        Session { view_as: Some(Arc::new(target)), ..self }
    }

    /// The session of an open connection, whose credential was accepted earlier. If a refresh replaces its token, it is
    /// refused like any other, but that does not count as the reuse that ends the new token too.
    pub fn established(self) -> Session {
        Session { is_established: true, ..self }
    }

    /// Whether it has a credential that a commit can revoke.
    pub fn is_revocable(&self) -> bool {
        matches!(self.claim, Claim::Token(_) | Claim::Jwt(_))
    }

    /// Whether it has no credential, outside development mode.
    pub fn is_anonymous(&self) -> bool {
        matches!(self.claim, Claim::Anonymous(_))
    }

    /// Its credential, if that is a JWT.
    pub fn as_jwt(&self) -> Option<&Jwt> {
        match &self.claim {
            Claim::Jwt(jwt) => Some(jwt),
            _ => None,
        }
    }

    fn of(claim: Claim) -> Session {
        Session { claim, view_as: None, is_established: false, diagnostics: false }
    }
}

/// An admin without a credential.
pub(super) fn admin_principal() -> Principal {
    Principal { roles: [ADMIN.to_owned()].into(), ..Principal::default() }
}
