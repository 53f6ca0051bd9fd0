//! Who sends an operation, and the API that the server would give that caller.

use super::Claim;
use apollo_compiler::Schema;
use apollo_compiler::validation::Valid;
use std::collections::BTreeSet;
use std::fmt;
use vivarium_schema::access::{ADMIN, PUBLIC, Roles, USER, role_catalog};
use vivarium_schema::catalog::FieldKind;
use vivarium_schema::{Catalog, api, did_you_mean};

/// The role in `as`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caller {
    /// No rules apply to it.
    Admin,
    /// It has no credential.
    Public,
    /// A record of the `@account` collection: any, or one with this role.
    User(Option<String>),
    /// An API key or a JWT without a record, with a role that no user can have.
    Key(String),
}

/// The generated API of a caller.
pub(crate) struct Api(pub(crate) Valid<Schema>);

impl Caller {
    /// Every caller that the schema tells apart.
    pub(crate) fn all(catalog: &Catalog) -> Vec<Caller> {
        let field = catalog.account.and_then(|account| catalog.users()?.field(account.role?));
        let stored = field.and_then(|field| match field.kind {
            FieldKind::Enum(id) => catalog.enum_type(id),
            _ => None,
        });
        let stored_roles = stored.iter().flat_map(|each| &each.values).map(|value| value.name.as_str());
        let roles = catalog.rules().flat_map(|rule| &rule.roles).map(String::as_str).chain(stored_roles);
        let caller = |role: &str| match role {
            ADMIN => Caller::Admin,
            PUBLIC => Caller::Public,
            USER if catalog.account.is_some() => Caller::User(None),
            _ if field.is_some() && stored.is_none_or(|each| each.value_named(role).is_some()) => {
                Caller::User(Some(role.to_owned()))
            }
            _ => Caller::Key(role.to_owned()),
        };
        let all: BTreeSet<_> = roles.chain([ADMIN, PUBLIC]).chain(catalog.account.map(|_| USER)).map(caller).collect();
        all.into_iter().collect()
    }

    /// The caller that `as` names.
    pub(super) fn named(catalog: &Catalog, role: &str) -> Result<Caller, String> {
        let all = Caller::all(catalog);
        all.iter().find(|caller| caller.role() == role).cloned().ok_or_else(|| {
            let roles: Vec<&str> = all.iter().map(Caller::role).collect();
            let meant = match role {
                USER => " Users need a collection with @account.".to_owned(),
                _ => did_you_mean(role, roles.iter().copied()),
            };
            format!("The schema has no role \"{role}\"; it has {}.{meant}", roles.join(", "))
        })
    }

    /// The text of `as`.
    pub fn role(&self) -> &str {
        match self {
            Caller::Admin => ADMIN,
            Caller::Public => PUBLIC,
            Caller::User(None) => USER,
            Caller::User(Some(role)) | Caller::Key(role) => role,
        }
    }

    /// Whether it has a record, whose id is `$me`.
    pub fn is_user(&self) -> bool {
        matches!(self, Caller::User(_))
    }

    /// Whether it signs in with a JWT, because rules or defaults read its claims.
    pub fn has_claims(&self, catalog: &Catalog) -> bool {
        match self {
            Caller::Admin | Caller::Public => false,
            Caller::Key(role) if role != USER => Claim::is_read(catalog, Some(role)),
            Caller::User(_) | Caller::Key(_) => Claim::is_read(catalog, None),
        }
    }

    /// All the roles that it holds.
    pub(crate) fn roles(&self, catalog: &Catalog) -> Roles {
        let is_signed_in = self.is_user() || self.has_claims(catalog);
        let held = [PUBLIC, self.role()].into_iter().chain(is_signed_in.then_some(USER));
        Roles::new(catalog, held.map(str::to_owned).collect())
    }

    pub(crate) fn api(&self, catalog: &Catalog) -> Api {
        Api(api::compile(&match self {
            Caller::Admin => api::generate(catalog),
            _ => api::generate(&role_catalog(catalog, &self.roles(catalog))),
        }))
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.role())
    }
}

impl fmt::Debug for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Api")
    }
}
