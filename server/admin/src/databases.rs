//! The databases of a cluster and their quotas in the control plane.

use super::big_int::BigInt;
use super::context::{database_of, session_of};
use super::copies::DatabaseCopy;
use super::error::{coded, refused};
use async_graphql::{Context, InputObject, MaybeUndefined, Object, Result, SimpleObject};
use vivarium_http::AppState;
use vivarium_schema::{Code, DatabaseSelection, Databases, database};

/// A database.
#[derive(SimpleObject)]
pub struct DatabaseInfo {
    /// Its name in `/db/{name}/graphql`.
    name: String,
    /// When it was created, in microseconds since 1970; null for `main`.
    created_micros: Option<BigInt>,
    /// When it was dropped; null while it is active.
    dropped_micros: Option<BigInt>,
    /// Until when it can be undropped; null while it is active, and once its deletion has begun.
    purge_micros: Option<BigInt>,
    /// Its quotas.
    quotas: Quotas,
    /// Where it comes from; null unless it is a copy.
    copy: Option<DatabaseCopy>,
}

/// Some databases, the oldest first.
#[derive(SimpleObject)]
pub struct DatabasePage {
    databases: Vec<DatabaseInfo>,
    /// The `after` of the next page; null on the last.
    next: Option<String>,
    /// The databases on all pages.
    total_count: usize,
}

/// The limits of a database. Null means no limit.
#[derive(SimpleObject)]
pub struct Quotas {
    /// The size of its records, index entries, key-value pairs and jobs.
    bytes: Option<BigInt>,
    /// Requests per second on each node.
    requests_per_second: Option<u32>,
    /// Concurrent operations on each node.
    concurrency: Option<u32>,
    /// The cost of one operation.
    cost: Option<BigInt>,
    /// SQL sessions on each node.
    sessions: Option<u32>,
}

/// Changes to `Quotas`. An absent quota stays unchanged; null removes it.
#[derive(Clone, Copy, Default, InputObject)]
pub struct QuotasInput {
    bytes: MaybeUndefined<BigInt>,
    requests_per_second: MaybeUndefined<u32>,
    concurrency: MaybeUndefined<u32>,
    cost: MaybeUndefined<BigInt>,
    sessions: MaybeUndefined<u32>,
}

#[derive(Default)]
pub struct DatabaseQuery;

#[Object]
impl DatabaseQuery {
    /// The database that the request's URL selects.
    async fn database(&self, context: &Context<'_>) -> Result<DatabaseInfo> {
        let id = database_of(context)?.id();
        let found = registry(context)?.entry(id).map_err(refused)?;
        found.map(DatabaseInfo::from).ok_or_else(|| coded("This database was dropped.".into(), Code::NotFound))
    }

    /// A page of `databases`; 1 to 1,000 per page.
    async fn database_page(
        &self,
        context: &Context<'_>,
        #[graphql(default = 100)] first: usize,
        after: Option<String>,
        #[graphql(desc = "A pattern of names, in which `*` stands for any text.")] matching: Option<String>,
        #[graphql(desc = "Only those that are served, or only the others.")] active: Option<bool>,
    ) -> Result<DatabasePage> {
        let selection = DatabaseSelection {
            matching: matching.as_deref().unwrap_or("*"),
            is_live: active,
            after: after.as_deref(),
            first: first.clamp(1, vivarium_schema::DatabasePage::SIZE_MAX),
        };
        let page = registry(context)?.page(session_of(context)?, selection).await.map_err(refused)?;
        let databases = page.databases.into_iter().map(DatabaseInfo::from).collect();
        Ok(DatabasePage { databases, next: page.next, total_count: page.total })
    }

    /// All databases, including dropped ones whose data still exists.
    async fn databases(&self, context: &Context<'_>) -> Result<Vec<DatabaseInfo>> {
        let databases = registry(context)?.list(session_of(context)?).await.map_err(refused)?;
        Ok(databases.into_iter().map(DatabaseInfo::from).collect())
    }
}

#[derive(Default)]
pub struct DatabaseMutation;

#[Object]
impl DatabaseMutation {
    /// Creates an empty database.
    async fn create_database(
        &self,
        context: &Context<'_>,
        name: String,
        quotas: Option<QuotasInput>,
    ) -> Result<DatabaseInfo> {
        let quotas = quotas.unwrap_or_default().apply_to(database::Quotas::default());
        Ok(registry(context)?.create(session_of(context)?, &name, quotas).await.map_err(refused)?.into())
    }

    /// Changes the quotas of a database.
    async fn set_quotas(&self, context: &Context<'_>, name: String, quotas: QuotasInput) -> Result<DatabaseInfo> {
        let update = |current| quotas.apply_to(current);
        Ok(registry(context)?.set_quotas(session_of(context)?, &name, update).await.map_err(refused)?.into())
    }

    /// Takes a database offline. Its data is deleted after 7 days. `main` cannot be dropped.
    async fn drop_database(&self, context: &Context<'_>, name: String) -> Result<DatabaseInfo> {
        Ok(registry(context)?.drop_database(session_of(context)?, &name).await.map_err(refused)?.into())
    }

    /// Restores a dropped database, unless a node is missing its master key.
    async fn undrop_database(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The name that it had.")] name: String,
        #[graphql(desc = "Also then. Such a node is not ready until the encrypted collections are removed.", default)]
        without_key: bool,
    ) -> Result<DatabaseInfo> {
        let (databases, session) = (registry(context)?, session_of(context)?);
        if without_key {
            return Ok(databases.undrop_without_key(session, &name).await.map_err(refused)?.into());
        }
        // The operator may have added the key a moment ago. The loader logs its own errors.
        let state = context.data::<vivarium_http::AppState>()?;
        let _ = state.keys().load(state.node()).await;
        Ok(databases.undrop(session, &name).await.map_err(refused)?.into())
    }

    /// Starts deleting the data of a dropped database now. This cannot be undone.
    async fn purge_database(&self, context: &Context<'_>, name: String) -> Result<DatabaseInfo> {
        Ok(registry(context)?.purge(session_of(context)?, &name).await.map_err(refused)?.into())
    }
}

impl QuotasInput {
    pub(super) fn apply_to(self, mut quotas: database::Quotas) -> database::Quotas {
        self.bytes.map_value(|bytes| bytes.0).update_to(&mut quotas.bytes);
        self.requests_per_second.update_to(&mut quotas.requests_per_second);
        self.concurrency.update_to(&mut quotas.concurrent_operations);
        self.cost.map_value(|cost| cost.0).update_to(&mut quotas.cost);
        self.sessions.update_to(&mut quotas.sessions);
        quotas
    }
}

impl From<database::DatabaseInfo> for DatabaseInfo {
    fn from(info: database::DatabaseInfo) -> DatabaseInfo {
        DatabaseInfo {
            copy: DatabaseCopy::of(&info),
            created_micros: (info.created_at > 0).then_some(BigInt(info.created_at)),
            dropped_micros: info.dropped_at.map(BigInt),
            purge_micros: info.purge_at().filter(|_| !info.purging).map(BigInt),
            quotas: Quotas {
                bytes: info.quotas.bytes.map(BigInt),
                requests_per_second: info.quotas.requests_per_second,
                concurrency: info.quotas.concurrent_operations,
                cost: info.quotas.cost.map(BigInt),
                sessions: info.quotas.sessions,
            },
            name: info.name,
        }
    }
}

pub(super) fn registry<'a>(context: &Context<'a>) -> Result<&'a Databases> {
    Ok(context.data::<AppState>()?.databases())
}
