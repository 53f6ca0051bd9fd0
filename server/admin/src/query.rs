//! Queries of the control plane: schema, status, indexes, plans, query statistics and verification.

use super::big_int::BigInt;
use super::cluster::Cluster;
use super::collections::{Collection, Index};
use super::context::{database_of, session_of};
use super::cost::OperationCost;
use super::error::{refused, unexpected};
use super::migrations::MigrationInput;
use super::module::{Module, ModuleInput};
use super::mutation::{Change, DiffSchemaResult, InvalidSchema, SchemaDiff, SchemaProgress};
use super::page::page;
use super::setup_warnings::SetupWarnings;
use super::status::{Status, Verification};
use async_graphql::{ComplexObject, Context, Json, Object, SimpleObject, Union};
use serde::Deserialize;
use std::sync::Arc;
use vivarium_http::{AppState, QueryStats};
use vivarium_schema::Request;
use vivarium_schema::database::{self, SchemaVersion};

/// The most schema versions in one response.
const HISTORY_MAX: usize = 100;
/// The most operations in one response.
const OPERATIONS_MAX: usize = 100;

#[derive(Default)]
pub struct CoreQuery;

#[Object]
impl CoreQuery {
    /// The schema that is applied.
    async fn schema(&self, context: &Context<'_>) -> async_graphql::Result<DeclaredSchema> {
        let (sdl, version) = database_of(context)?.schema().await.map_err(|error| unexpected(&error))?;
        Ok(DeclaredSchema { sdl, version })
    }

    /// Schemas applied so far, newest first; at most 100.
    async fn schema_history(
        &self,
        context: &Context<'_>,
        #[graphql(default = 20)] limit: usize,
    ) -> async_graphql::Result<Vec<PastSchema>> {
        let database = database_of(context)?;
        let size = limit.min(HISTORY_MAX);
        let history = database.schema_history(size + 1).await.map_err(|error| unexpected(&error))?;
        Ok(page(context, history, size).into_iter().map(PastSchema::from).collect())
    }

    /// What applying a schema would change.
    async fn diff_schema(
        &self,
        context: &Context<'_>,
        sdl: String,
        #[graphql(desc = "The module of its functions. Without it the applied one stays.")] functions: Option<
            ModuleInput,
        >,
        #[graphql(desc = "All data migrations of the project, to compare with those that have run.")]
        migrations: Option<Vec<MigrationInput>>,
    ) -> async_graphql::Result<DiffSchemaResult> {
        let database = database_of(context)?;
        let functions = functions.map(|module| module.admit(context)).transpose()?;
        let migrations = migrations.into_iter().flatten().map(|migration| migration.admit(context));
        let migrations = migrations.collect::<async_graphql::Result<Vec<_>>>()?;

        match database.diff_schema(&sdl, functions.as_ref()).await {
            Ok(mut changes) => {
                let issues = database.migration_issues(&sdl, &migrations).await;
                changes.extend(issues.map_err(|error| unexpected(&error))?);
                SetupWarnings::extend(context, &sdl, functions, &mut changes).await?;
                let changes = changes.into_iter().map(Change::from).collect();
                Ok(DiffSchemaResult::Diff(SchemaDiff { changes }))
            }
            Err(database::Error::Schema(errors)) => Ok(DiffSchemaResult::Invalid(InvalidSchema::from(errors))),
            Err(error) => Err(unexpected(&error)),
        }
    }

    /// How far the running schema change has come, whichever node runs it; null when there is none.
    async fn schema_progress(&self, context: &Context<'_>) -> async_graphql::Result<Option<SchemaProgress>> {
        let running = database_of(context)?.running_schema_change().await.map_err(|error| unexpected(&error))?;
        Ok(running.map(SchemaProgress::from))
    }

    /// The API that clients see: the generated SDL.
    async fn api(&self, context: &Context<'_>) -> async_graphql::Result<DeclaredSchema> {
        let (sdl, version) = database_of(context)?.api().await.map_err(|error| unexpected(&error))?;
        Ok(DeclaredSchema { sdl: sdl.as_ref().to_owned(), version })
    }

    /// What the node knows of itself.
    async fn status(&self, context: &Context<'_>) -> async_graphql::Result<Status> {
        Ok(Status::of(context.data::<AppState>()?.node()))
    }

    /// The cluster, as this node knows it.
    async fn cluster(&self, context: &Context<'_>) -> async_graphql::Result<Cluster> {
        Cluster::of(context.data::<AppState>()?.node())
    }

    /// All collections.
    async fn collections(&self, context: &Context<'_>) -> async_graphql::Result<Vec<Collection>> {
        let collections = database_of(context)?.collections().await.map_err(|error| unexpected(&error))?;
        Ok(collections.into_iter().map(Collection::new).collect())
    }

    /// The names of the buckets that have a key, ascending; at most 1,000, which follow `after`.
    async fn buckets(&self, context: &Context<'_>, after: Option<String>) -> async_graphql::Result<Vec<String>> {
        database_of(context)?.buckets(session_of(context)?, &after.unwrap_or_default()).await.map_err(refused)
    }

    /// All indexes, those of relations included.
    async fn indexes(&self, context: &Context<'_>) -> async_graphql::Result<Vec<Index>> {
        let indexes = database_of(context)?.indexes().await.map_err(|error| unexpected(&error))?;
        Ok(indexes.into_iter().map(Index::from).collect())
    }

    /// The operations of the data plane that took this node the most time since it started, the costliest first; at most 100.
    /// Those that differ in the values in their text are one. Each node of a cluster has its own.
    async fn costliest_operations(
        &self,
        context: &Context<'_>,
        #[graphql(default = 20)] limit: usize,
    ) -> async_graphql::Result<Vec<OperationCost>> {
        let size = limit.min(OPERATIONS_MAX);
        let operations = context.data::<Arc<QueryStats>>()?.costliest(database_of(context)?.id(), size + 1);
        Ok(page(context, operations, size).into_iter().map(OperationCost::from).collect())
    }

    /// How an operation would be executed, without executing it.
    async fn explain(
        &self,
        context: &Context<'_>,
        query: String,
        variables: Option<Json<serde_json::Value>>,
        operation_name: Option<String>,
    ) -> async_graphql::Result<ExplainResult> {
        let request = Request {
            query,
            operation_name,
            variables: variables.map(|Json(variables)| variables.to_string()),
            ..Request::default()
        };
        match database_of(context)?.explain(request, session_of(context)?).await {
            Ok(plan) => Ok(ExplainResult::Plan(Explanation { plan })),
            Err(response) => {
                let refused: RefusedBody = serde_json::from_slice(&response.body)?;
                Ok(ExplainResult::Refused(RefusedOperation {
                    errors: refused.errors.into_iter().map(RefusedError::from).collect(),
                }))
            }
        }
    }

    /// Reads everything at one snapshot and compares documents with their indexes and links.
    async fn verify(&self, context: &Context<'_>) -> async_graphql::Result<Verification> {
        let report = database_of(context)?.verify().await.map_err(|error| unexpected(&error))?;
        Ok(Verification::from(report))
    }
}

/// A schema and its version.
#[derive(SimpleObject)]
#[graphql(complex)]
pub struct DeclaredSchema {
    /// The SDL; empty before the first.
    sdl: String,
    /// Counts schema changes from 1; 0 before the first.
    version: u32,
}

#[ComplexObject]
impl DeclaredSchema {
    /// The module of its functions; null without one.
    async fn functions(&self, context: &Context<'_>) -> async_graphql::Result<Option<Module>> {
        Ok(database_of(context)?.module().await.map_err(|error| unexpected(&error))?.map(Module::from))
    }
}

/// A schema that was applied once.
#[derive(SimpleObject)]
pub struct PastSchema {
    /// Its version.
    version: u32,
    /// When it was applied, in microseconds since 1970.
    applied_micros: BigInt,
    /// The SDL.
    sdl: String,
    /// Whether it had a module.
    has_functions: bool,
    /// Its module, for the last ten versions.
    functions: Option<Module>,
}

impl From<SchemaVersion> for PastSchema {
    fn from(past: SchemaVersion) -> PastSchema {
        let applied_micros = BigInt(u64::try_from(past.applied_micros).unwrap_or_default());
        let (has_functions, functions) = (past.module.is_some(), past.functions.map(Module::from));
        PastSchema { version: past.version, applied_micros, sdl: past.sdl, has_functions, functions }
    }
}

/// The result of explaining an operation.
#[derive(Union)]
pub enum ExplainResult {
    /// The plan.
    Plan(Explanation),
    /// The operation would be refused.
    Refused(RefusedOperation),
}

/// How an operation is executed.
#[derive(SimpleObject)]
pub struct Explanation {
    /// The plan as text for people.
    plan: String,
}

/// An operation that would be rejected.
#[derive(SimpleObject)]
pub struct RefusedOperation {
    /// What the data plane would return.
    errors: Vec<RefusedError>,
}

/// Something that is wrong with an operation.
#[derive(SimpleObject)]
pub struct RefusedError {
    /// What is wrong and how to put it right.
    message: String,
    /// The error code.
    code: String,
    /// Where in the operation's text.
    locations: Vec<Location>,
}

/// A place in a text.
#[derive(Deserialize, SimpleObject)]
pub struct Location {
    /// The line, from 1.
    line: u32,
    /// The column, from 1.
    column: u32,
}

/// The parts of a data-plane error response that `explain` passes on.
#[derive(Deserialize)]
struct RefusedBody {
    errors: Vec<RefusedBodyError>,
}

#[derive(Deserialize)]
struct RefusedBodyError {
    message: String,
    #[serde(default)]
    locations: Vec<Location>,
    extensions: RefusedExtensions,
}

#[derive(Deserialize)]
struct RefusedExtensions {
    code: String,
}

impl From<RefusedBodyError> for RefusedError {
    fn from(error: RefusedBodyError) -> RefusedError {
        RefusedError { message: error.message, code: error.extensions.code, locations: error.locations }
    }
}
