//! The caller's own privileges, and what the schema's rules grant each role.

use super::context::database_of;
use super::error::coded;
use async_graphql::{Context, Enum, Object, Result, SimpleObject};
use vivarium_http::Privilege;
use vivarium_schema::access;

/// The caller of this request.
#[derive(SimpleObject)]
pub struct Caller {
    /// Its name, such as `key:importer`; empty without a key.
    name: String,
    /// The database that the request's URL selects.
    database: String,
    /// Whether it may manage members, databases and cluster keys.
    cluster_admin: bool,
    /// Whether it may manage this database.
    database_admin: bool,
    /// Whether it may read `status` and `cluster`.
    monitor: bool,
}

/// One operation that one `@access` rule allows one role.
#[derive(SimpleObject)]
pub struct Grant {
    /// The role; `public` for a rule that specifies none.
    role: String,
    /// The collection's type name.
    collection: String,
    /// The field; null for a rule of the collection.
    field: Option<String>,
    /// The operation.
    operation: AccessOperation,
    /// The condition on existing records.
    #[graphql(name = "where")]
    filter: Option<String>,
    /// The condition on written records.
    check: Option<String>,
    /// Why the role cannot use this grant; null if it can.
    obstacle: Option<String>,
}

/// What a rule can allow.
#[derive(Clone, Copy, PartialEq, Eq, Enum)]
#[graphql(remote = "vivarium_schema::catalog::AccessOperation")]
pub enum AccessOperation {
    Read,
    Create,
    Update,
    Delete,
    Link,
    Subscribe,
    History,
}

#[derive(Default)]
pub struct GrantQuery;

#[Object]
impl GrantQuery {
    /// The caller and its privileges.
    async fn caller(&self, context: &Context<'_>) -> Result<Caller> {
        let caller = context.data::<vivarium_http::Caller>()?;
        Ok(Caller {
            name: caller.principal.name.clone(),
            database: caller.database_name.to_string(),
            cluster_admin: caller.has(Privilege::ClusterAdmin),
            database_admin: caller.has(Privilege::Admin),
            monitor: caller.has(Privilege::Monitor),
        })
    }

    /// Everything that the schema's `@access` rules allow.
    async fn grants(&self, context: &Context<'_>) -> Result<Vec<Grant>> {
        let catalog = database_of(context)?.catalog().await.map_err(|failure| coded(failure.message, failure.code))?;
        Ok(access::grants(&catalog).into_iter().map(Grant::from).collect())
    }
}

impl From<access::Grant> for Grant {
    fn from(grant: access::Grant) -> Grant {
        let access::Grant { role, collection, field, operation, filter, check, obstacle } = grant;
        Grant { role, collection, field, operation: operation.into(), filter, check, obstacle }
    }
}
