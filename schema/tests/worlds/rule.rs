//! Access rules and callers as syntax trees, which the model evaluates and the printer turns into SDL.

use crate::value::Id;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_oracle::filter::Where;
use vivarium_oracle::scalar::Scalar;

/// The `@account` collection. Every other collection has a path to it.
pub const ACCOUNT: &str = "Shelf";
/// The field of [`ACCOUNT`] that holds a user's role.
pub const ROLE_FIELD: &str = "zone";
/// The fields of [`ACCOUNT`] that rules use as `$user.field`.
pub const USER_FIELDS: [&str; 3] = [ROLE_FIELD, "height", "parent"];
/// The only claim that holds a list.
pub const LIST_CLAIM: &str = "$jwt.kinds";

/// What a rule allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    Read,
    Create,
    Update,
    Delete,
    Link,
}

/// One `@access` directive. In its conditions, a text operand that begins with `$` is a variable.
#[derive(Clone, Debug)]
pub struct Rule {
    pub collection: &'static str,
    pub field: Option<&'static str>,
    pub to: Vec<Right>,
    /// If empty: `user` for a type, every role for a field.
    pub roles: Vec<&'static str>,
    pub filter: Option<Where>,
    pub check: Option<Where>,
}

#[derive(Clone, Debug, Default)]
pub struct Caller {
    /// The roles of its credential.
    pub roles: BTreeSet<String>,
    pub user: Option<Id>,
    /// By variable name, such as `$jwt.rank`.
    pub claims: BTreeMap<&'static str, Claim>,
}

#[derive(Clone, Debug)]
pub enum Claim {
    /// One value, or the elements of [`LIST_CLAIM`].
    Valid(Vec<Scalar>),
    /// Null, an empty string, or a value of the wrong type.
    Invalid(serde_json::Value),
}
