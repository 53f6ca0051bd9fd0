//! Dropped collections and fields in the control plane, and bringing them back.

use super::big_int::BigInt;
use super::context::{database_of, session_of};
use super::error::refused;
use super::keys;
use async_graphql::{Context, Object, Result, SimpleObject};
use vivarium_schema::reinstate::{self, Choice, Restores};

/// A dropped collection or field whose history is retained.
#[derive(SimpleObject)]
pub struct Dropped {
    /// As it was called then: "Tag", "Post.title".
    name: String,
    /// Of a collection: the fields of other types that referred to it, and come back with it.
    fields: Vec<String>,
    /// The schema version that dropped it.
    schema_version: u32,
    /// When it was dropped, in microseconds since 1970.
    dropped_micros: BigInt,
    /// It can be undropped at least until then.
    until_micros: BigInt,
}

/// What an undrop, or a restore of collections, has brought back.
#[derive(SimpleObject)]
pub struct RestoreReport {
    /// The collections and fields that were asked for.
    names: Vec<String>,
    /// The collections and fields that were added to the schema.
    declared: Vec<String>,
    /// Records that came back.
    records: BigInt,
    /// Records that were there already, and stay as they are.
    existing: BigInt,
    /// Values and references that came back into records where they were null.
    values: BigInt,
    /// Links that came back.
    links: BigInt,
    /// What could not be restored.
    losses: Vec<RestoreLoss>,
    /// Data is missing that `losses` cannot count, or the declarations stay closed. `notes` has the reasons.
    incomplete: bool,
    /// What else differs from before.
    notes: Vec<String>,
}

/// Records, values or links that could not be restored for one reason.
#[derive(SimpleObject)]
pub struct RestoreLoss {
    /// A collection for records, a field for values and links.
    coordinate: String,
    /// Why.
    reason: String,
    /// How many.
    count: BigInt,
    /// The ids of the first 100 records. A link has the ids of both ends, separated by a space.
    ids: Vec<String>,
    /// More about the first of them.
    detail: Option<String>,
}

#[derive(Default)]
pub struct UndropQuery;

#[Object]
impl UndropQuery {
    /// The collections and fields that `undrop` can bring back, newest first.
    async fn dropped(&self, context: &Context<'_>) -> Result<Vec<Dropped>> {
        let all = Restores::of(database_of(context)?).dropped(session_of(context)?).await.map_err(refused)?;
        let convert = |each: reinstate::Dropped| Dropped {
            name: each.name,
            fields: each.fields,
            schema_version: each.schema_version,
            dropped_micros: each.dropped.0.into(),
            until_micros: each.until_micros.into(),
        };
        Ok(all.into_iter().map(convert).collect())
    }

    /// The undrop or restore of collections that is running or was interrupted, as far as it has come.
    async fn unfinished_restore(&self, context: &Context<'_>) -> Result<Option<RestoreReport>> {
        let report = Restores::of(database_of(context)?).unfinished(session_of(context)?).await.map_err(refused)?;
        Ok(report.map(RestoreReport::from))
    }
}

#[derive(Default)]
pub struct UndropMutation;

#[Object]
impl UndropMutation {
    /// Brings back dropped collections and fields with their data. After an interruption, the same call resumes.
    async fn undrop(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "Names that `dropped` lists.")] names: Vec<String>,
        #[graphql(desc = "The schema version that dropped them, if several did.")] schema_version: Option<u32>,
        #[graphql(desc = "Continues even if the current access rules may show the data to more callers.", default)]
        accept_access: bool,
    ) -> Result<RestoreReport> {
        let choice = Choice { names, accept_access };
        let report = Restores::of(database_of(context)?).undrop(session_of(context)?, &choice, schema_version).await;
        let report = report.map_err(refused)?;

        keys::create_first(context).await?;
        Ok(report.into())
    }

    /// Cancels the unfinished undrop or restore. What it has declared stays closed. False if there is none.
    async fn cancel_restore(&self, context: &Context<'_>) -> Result<bool> {
        Restores::of(database_of(context)?).cancel(session_of(context)?).await.map_err(refused)
    }
}

impl From<reinstate::RestoreReport> for RestoreReport {
    fn from(report: reinstate::RestoreReport) -> RestoreReport {
        let loss = |reinstate::Loss { coordinate, reason, count, ids, detail }| RestoreLoss {
            coordinate,
            reason,
            count: BigInt(count),
            ids,
            detail,
        };
        RestoreReport {
            names: report.names,
            declared: report.declared,
            records: report.records.into(),
            existing: report.existing.into(),
            values: report.values.into(),
            links: report.links.into(),
            losses: report.losses.into_iter().map(loss).collect(),
            incomplete: report.incomplete,
            notes: report.notes,
        }
    }
}
