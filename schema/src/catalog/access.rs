//! `@access` and `@account`, as the catalog stores them.

use crate::Input;
use serde::{Deserialize, Serialize};
use vivarium_storage::{CollectionId, FieldId};

/// One `@access` directive of a collection or a field. The rules of one type or field are alternatives.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    /// What it allows.
    pub operations: Vec<AccessOperation>,
    /// The roles that it applies to; every role if empty.
    pub roles: Vec<String>,
    /// `where`: the existing records that it applies to, in the collection's Where language.
    pub filter: Option<Input>,
    /// `check`: what must hold of a record after a write. Defaults to `filter`.
    pub check: Option<Input>,
}

/// What a rule can allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs, reason = "named after the SDL's operations")]
pub enum AccessOperation {
    Read,
    Create,
    Update,
    Delete,
    Link,
    Subscribe,
    History,
}

/// `@account`: the collection whose records are the database's users.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The collection.
    pub collection: CollectionId,
    /// The `String` or `Email` field that users sign in with. It has a unique index of its own.
    pub login: Option<FieldId>,
    /// The enum or `String` field, or list of them, that holds a user's roles.
    pub role: Option<FieldId>,
    /// The `String` field that holds the `sub` of a JWT. It has a unique index of its own.
    pub subject: Option<FieldId>,
    /// The nullable `DateTime` field that records when the login was verified.
    pub verified: Option<FieldId>,
}

impl AccessOperation {
    /// All operations, in the order of the SDL's enum.
    pub const ALL: [AccessOperation; 7] =
        [Self::Read, Self::Create, Self::Update, Self::Delete, Self::Link, Self::Subscribe, Self::History];

    /// Its name in SDL.
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "READ",
            Self::Create => "CREATE",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
            Self::Link => "LINK",
            Self::Subscribe => "SUBSCRIBE",
            Self::History => "HISTORY",
        }
    }
}

impl super::Catalog {
    /// Whether any collection has an `@access` rule.
    pub fn has_rules(&self) -> bool {
        self.collections.iter().any(|collection| !collection.rules.is_empty())
    }
}
