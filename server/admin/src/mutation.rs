//! Mutations of the control plane and their result types.

#![allow(clippy::too_many_arguments, reason = "a field of the API has its arguments one by one")]

use super::big_int::BigInt;
use super::cluster::{self, RemoveMemberResult, TransferLeadershipResult};
use super::collections::Size;
use super::context::database_of;
use super::error::unexpected;
use super::keys::{self, FirstKey};
use super::migrations::MigrationInput;
use super::module::ModuleInput;
use super::setup_warnings::SetupWarnings;
use async_graphql::{Context, Enum, Object, SimpleObject, Union};
use vivarium_http::{Caller, sentence};
use vivarium_schema::database::{self, ApplyOptions};
use vivarium_schema::sdl;

#[derive(Default)]
pub struct CoreMutation;

#[Object]
impl CoreMutation {
    /// Applies a schema: the whole SDL as it should be from now on.
    async fn apply_schema(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The whole schema.")] sdl: String,
        #[graphql(desc = "Do everything but keep it.", default)] dry_run: bool,
        #[graphql(desc = "Also make all changes that break clients or lose data.", default)] force: bool,
        #[graphql(
            desc = "Also make the changes at these schema coordinates that break clients or lose data: \"Review.text\".",
            default
        )]
        accept: Vec<String>,
        #[graphql(desc = "Rejects the change if the schema is at another version.")] expected_version: Option<u32>,
        #[graphql(desc = "The module of its functions. Without it the applied one stays.")] functions: Option<
            ModuleInput,
        >,
        #[graphql(desc = "All data migrations of the project, in order. The pending ones run first.")]
        migrations: Option<Vec<MigrationInput>>,
    ) -> async_graphql::Result<ApplySchemaResult> {
        let database = database_of(context)?;
        let actor = context.data::<Caller>()?.principal.name.clone();
        let functions = functions.map(|module| module.admit(context)).transpose()?;
        let module = functions.clone();
        let migrations = migrations.into_iter().flatten().map(|migration| migration.admit(context));
        let migrations = migrations.collect::<async_graphql::Result<_>>()?;
        let options = ApplyOptions {
            dry_run,
            force,
            accept,
            expected_version,
            actor,
            functions,
            migrations,
            ..ApplyOptions::default()
        };
        match database.apply_schema(&sdl, options).await {
            Ok(mut applied) => {
                let first_key = keys::create_first(context).await?;
                SetupWarnings::extend(context, &sdl, module, &mut applied.changes).await?;
                Ok(ApplySchemaResult::Applied(AppliedSchema { first_key, ..AppliedSchema::from(applied) }))
            }
            Err(database::Error::Schema(errors)) => Ok(ApplySchemaResult::Invalid(InvalidSchema::from(errors))),
            Err(database::Error::Refused(reason)) => {
                Ok(ApplySchemaResult::Refused(RefusedChange { reason, changes: Vec::new() }))
            }
            Err(database::Error::Breaking(changes)) => Ok(ApplySchemaResult::Refused(RefusedChange::breaking(changes))),
            Err(database::Error::VersionMismatch { expected, found }) => {
                Ok(ApplySchemaResult::Mismatch(VersionMismatch { expected, found }))
            }
            Err(error) => Err(unexpected(&error)),
        }
    }

    /// Lets a node leave the cluster permanently. Its number is never reused. A node with shards hands them over first:
    /// the response waits for that, and the removal continues if the client disconnects.
    async fn remove_member(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The node's number.")] node: BigInt,
    ) -> async_graphql::Result<RemoveMemberResult> {
        cluster::remove_member(context, node.0).await
    }

    /// Has another node lead: the one that is named, or the one that is closest behind.
    async fn transfer_leadership(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The number of a node that votes.")] to: Option<BigInt>,
    ) -> async_graphql::Result<TransferLeadershipResult> {
        cluster::transfer_leadership(context, to.map(|to| to.0)).await
    }
}

/// The result of applying a schema.
#[derive(Union)]
pub enum ApplySchemaResult {
    /// It is applied, or would be.
    Applied(AppliedSchema),
    /// The SDL has errors.
    Invalid(InvalidSchema),
    /// The change breaks something and was neither accepted nor forced, or the data does not fit.
    Refused(RefusedChange),
    /// Another client changed the schema in between.
    Mismatch(VersionMismatch),
}

/// What a schema would change.
#[derive(Union)]
pub enum DiffSchemaResult {
    /// These differences.
    Diff(SchemaDiff),
    /// The SDL has errors.
    Invalid(InvalidSchema),
}

/// A schema that was applied, or in a dry run would have been.
#[derive(SimpleObject)]
pub struct AppliedSchema {
    /// Set for a cluster admin if this change made the server create its first key. Send it with all later requests.
    first_key: Option<FirstKey>,
    /// The schema's version now.
    version: u32,
    /// What changed; empty when nothing did.
    changes: Vec<Change>,
    /// Documents that index entries were written for.
    backfilled: BigInt,
    /// The values that did not fit their new type, and that `force` has set to null. In a dry run, those that it would.
    lost_values: BigInt,
}

/// The differences to the schema that is applied.
#[derive(SimpleObject)]
pub struct SchemaDiff {
    /// Empty when there are none.
    pub changes: Vec<Change>,
}

/// How far a schema change has come.
#[derive(SimpleObject)]
pub struct SchemaProgress {
    /// The collection that it is at.
    collection: String,
    /// What it does there.
    step: Step,
    /// Records that are done.
    records: BigInt,
    /// How many there were when it began there.
    of: Size,
    /// The node that runs it. If that node is down, the leader takes over within seconds.
    runner: Option<BigInt>,
}

/// What a schema change does with the records of a collection.
#[derive(Clone, Copy, PartialEq, Eq, Enum)]
pub enum Step {
    /// Each is read: does it fit?
    Check,
    /// Each is made to fit, and its index entries are written.
    Fill,
}

impl From<database::RunningChange> for SchemaProgress {
    fn from(database::RunningChange { runner, progress }: database::RunningChange) -> SchemaProgress {
        SchemaProgress {
            runner: runner.map(BigInt::from),
            collection: progress.collection,
            step: match progress.step {
                database::Step::Check => Step::Check,
                database::Step::Fill => Step::Fill,
            },
            records: progress.records.into(),
            of: progress.of.into(),
        }
    }
}

/// One difference between two schemas.
#[derive(SimpleObject)]
pub struct Change {
    /// Where: "Customer.email".
    coordinate: String,
    /// What happens.
    description: String,
    /// What it costs.
    safety: Safety,
    /// Of something that goes: what is added in its place. If it is the same under another name, `@rename` keeps its data.
    successor: Option<String>,
    /// Whether any change at this coordinate can delete or alter a stored value, with any data and also with `force`.
    may_lose_data: bool,
    /// Whether `force` sets the values that do not fit to null. Without `force`, such a value fails the change.
    force_can_discard: bool,
    /// The number of those values. Null without `force`; to count them first, combine `force` with `dryRun`.
    lost_values: Option<BigInt>,
}

/// What a change costs.
#[derive(Clone, Copy, PartialEq, Eq, Enum)]
pub enum Safety {
    /// Clients and data stay as they are.
    Safe,
    /// Who may read or write something changes. It needs no `accept`.
    Access,
    /// Existing documents are read and entries written.
    NeedsBackfill,
    /// The functions of a data migration run.
    Migrate,
    /// Clients break, or data is lost or must be changed first.
    Breaking,
    /// Nothing changes: the description only warns of something.
    Warning,
}

/// An SDL document with errors.
#[derive(SimpleObject)]
pub struct InvalidSchema {
    /// All of them, in order of place.
    errors: Vec<SchemaError>,
}

/// Something that is wrong with an SDL document.
#[derive(SimpleObject)]
pub struct SchemaError {
    /// What is wrong and how to put it right.
    message: String,
    /// The line, from 1.
    line: u32,
    /// The column in characters, from 1.
    column: u32,
    /// Which rule was broken. With `module`, the line and the column are in the module.
    rule: &'static str,
}

/// A change that was not made.
#[derive(SimpleObject)]
pub struct RefusedChange {
    /// Why, and what to do.
    reason: String,
    /// What breaks clients or loses data, and was not accepted. Empty when there is another reason.
    changes: Vec<Change>,
}

impl RefusedChange {
    /// Builds a refusal from a lowercase message fragment.
    pub fn new(reason: &str) -> RefusedChange {
        RefusedChange { reason: sentence(reason), changes: Vec::new() }
    }

    /// A refusal because of these changes, one line each.
    fn breaking(changes: Vec<database::Change>) -> RefusedChange {
        let lines: String = changes.iter().map(|change| format!("\n{change}")).collect();
        let reason = format!(
            "Nothing was applied: the new schema breaks clients or loses data. Accept each change by its coordinate, or force all changes.{lines}"
        );
        RefusedChange { reason, changes: changes.into_iter().map(Change::from).collect() }
    }
}

/// Another client changed the schema in between.
#[derive(SimpleObject)]
pub struct VersionMismatch {
    /// The version that the caller had seen.
    expected: u32,
    /// The version that is applied.
    found: u32,
}

impl From<database::Applied> for AppliedSchema {
    fn from(applied: database::Applied) -> AppliedSchema {
        AppliedSchema {
            first_key: None,
            version: applied.version,
            lost_values: applied.changes.iter().filter_map(|change| change.lost_values).sum::<u64>().into(),
            changes: applied.changes.into_iter().map(Change::from).collect(),
            backfilled: applied.backfilled.into(),
        }
    }
}

impl From<database::Change> for Change {
    fn from(change: database::Change) -> Change {
        Change {
            coordinate: change.coordinate,
            description: change.description,
            successor: change.successor,
            may_lose_data: change.may_lose_data,
            force_can_discard: change.force_can_discard,
            lost_values: change.lost_values.map(BigInt::from),
            safety: match change.safety {
                _ if change.is_warning => Safety::Warning,
                database::Safety::Safe => Safety::Safe,
                database::Safety::Access => Safety::Access,
                database::Safety::NeedsBackfill => Safety::NeedsBackfill,
                database::Safety::Migrate => Safety::Migrate,
                database::Safety::Breaking => Safety::Breaking,
            },
        }
    }
}

impl From<Vec<sdl::SchemaError>> for InvalidSchema {
    fn from(errors: Vec<sdl::SchemaError>) -> InvalidSchema {
        let errors = errors
            .into_iter()
            .map(|error| SchemaError {
                message: error.message,
                line: error.line,
                column: error.column,
                rule: error.rule,
            })
            .collect();
        InvalidSchema { errors }
    }
}
