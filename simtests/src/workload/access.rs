//! The workload `access`: clients issue grants, read and write with them, and revoke them.
//!
//! A grant is a token with the right to use visits. Every attempt to issue one makes a new one, and a revoked grant
//! never returns, so late and duplicated requests need no special handling.

use super::action::word;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The schema that it begins with.
pub const SCHEMA: &str = include_str!("access.graphql");

/// How a grant is revoked. Its user signs in with a password, unless the kind names another way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GrantKind {
    /// An API key is revoked.
    Key,
    /// A session signs out.
    Session,
    /// A user is blocked.
    Block,
    /// A user's record is deleted.
    User,
    /// A user loses its role.
    Role,
    /// A key's role is removed from the schema's rule.
    Rule,
    /// A session that began with a mailed code signs out.
    Code,
    /// A user who has signed up through a provider is deleted.
    Identity,
    /// A user who has signed in with a passkey is blocked.
    Passkey,
}

/// An issued grant.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Grant {
    /// How it is revoked.
    pub kind: GrantKind,
    /// The unique name of its key or user.
    pub name: String,
    /// Its bearer token.
    pub token: String,
    /// The mailed link or the flow that was used up for its session, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<String>,
}

/// What a client does with a grant. A denied read or write is answered with null `data`, not as an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Usage {
    /// Counts the visits.
    Read,
    /// The same with a minimum version that every node has.
    ReadAtLeast,
    /// Reads a live query of that count for a while. `data` has the `versions` of its messages, and whether it ended as `denied`.
    Follow,
    /// Creates a visit.
    Write,
    /// The same under an idempotency key, so that a repetition may be a replay.
    IdempotentWrite,
    /// Signs in anew with its identity or its passkey. Another grant reads.
    SignIn,
    /// Signs in with its proof again, which must always be denied.
    Reuse,
    /// Revokes it. `data` is a version by which the revocation was committed.
    Revoke,
}

/// One step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// Issues a grant, which is the answer's `data`.
    Issue(GrantKind),
    /// In plans: uses the grant that is this many places before the newest when the step begins.
    UseRecent(Usage, usize),
    /// Uses a grant.
    Use(Usage, Grant),
    /// An admin creates a visit.
    Probe,
    /// An admin lists the visits that grants have created.
    List,
}

impl GrantKind {
    /// All kinds.
    pub const ALL: [GrantKind; 9] = [
        Self::Key,
        Self::Session,
        Self::Block,
        Self::User,
        Self::Role,
        Self::Rule,
        Self::Code,
        Self::Identity,
        Self::Passkey,
    ];
}

impl Task {
    /// Chooses the grant of a planned step. While there is none, the step issues one.
    pub fn resolve(&mut self, newest_first: impl Iterator<Item = Grant>) {
        if let Task::UseRecent(usage, back) = *self {
            let grant = newest_first.take(back + 1).last();
            *self = grant.map_or(Task::Issue(GrantKind::Session), |grant| Task::Use(usage, grant));
        }
    }

    pub(super) fn writes(&self) -> bool {
        match self {
            Task::UseRecent(usage, _) | Task::Use(usage, _) => {
                !matches!(usage, Usage::Read | Usage::ReadAtLeast | Usage::Follow)
            }
            Task::Issue(_) | Task::Probe => true,
            Task::List => false,
        }
    }

    pub(super) fn kind(&self) -> String {
        match self {
            Task::Issue(kind) => format!("Issue {kind:?}"),
            Task::Use(usage, grant) => format!("{usage:?} {:?}", grant.kind),
            _ => word(self),
        }
    }

    /// Empty for the tasks that are not GraphQL operations.
    pub(super) fn document(&self) -> &'static str {
        match self {
            Task::Issue(_) | Task::UseRecent(..) | Task::Use(Usage::Revoke | Usage::Reuse, _) => "",
            Task::Use(Usage::Read | Usage::ReadAtLeast | Usage::SignIn, _) => "query { visits { totalCount } }",
            Task::Use(Usage::Follow, _) => "subscription { visits { totalCount } }",
            Task::Use(Usage::Write | Usage::IdempotentWrite, _) | Task::Probe => {
                "mutation($grant: String! = \"\") { createVisit(data: { grant: $grant }) { visit { grant _meta { version } } } }"
            }
            Task::List => {
                "query { visits(where: { grant: { ne: \"\" } }, first: 1000) { nodes { grant _meta { version } } } }"
            }
        }
    }

    pub(super) fn variables(&self) -> Value {
        match self {
            Task::Use(Usage::Write | Usage::IdempotentWrite, grant) => json!({ "grant": grant.name }),
            _ => json!({}),
        }
    }
}

/// Most steps use the newest grant, so that writes race with its revocation.
pub(super) fn draw(rng: &mut Rng) -> Task {
    let usage = match rng.below(22) {
        0..=2 => return Task::Issue(*rng.pick(&GrantKind::ALL)),
        // Only these leave the token valid, so that a subscription must notice the loss of its rights.
        16 => return Task::Issue(*rng.pick(&[GrantKind::Role, GrantKind::Rule])),
        3..=4 | 19 => Usage::Revoke,
        5..=8 => Usage::Write,
        9..=10 => Usage::IdempotentWrite,
        11 => Usage::ReadAtLeast,
        12 | 17 | 18 => Usage::Follow,
        13 => Usage::SignIn,
        14..=15 => Usage::Reuse,
        _ => Usage::Read,
    };
    Task::UseRecent(usage, *rng.pick(&[0, 0, 0, 0, 1, 1, 2, 5]))
}
