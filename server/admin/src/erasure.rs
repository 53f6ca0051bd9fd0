//! What an erasure would take along, and the step that prepares a large one.

use super::context::{database_of, session_of};
use super::error::refused;
use async_graphql::{Context, Object, Result, SimpleObject};
use vivarium_schema::database;

/// The records of one collection that an erasure reaches.
#[derive(SimpleObject)]
pub struct ErasureCount {
    /// The collection's type name.
    collection: String,
    /// How many.
    records: usize,
    /// The given ids that name no current record: it was deleted earlier, or the id is wrong.
    absent: Vec<String>,
}

#[derive(Default)]
pub struct ErasureQuery;

#[Object]
impl ErasureQuery {
    /// What `eraseXs` would erase now, cascades included. Fails as that would, and writes nothing.
    async fn erasure_preview(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The collection's type name.")] collection: String,
        #[graphql(desc = "Ids of its records, at most 1,000.")] ids: Vec<String>,
    ) -> Result<Vec<ErasureCount>> {
        let counts = database_of(context)?.preview_erasure(&collection, &ids).await.map_err(refused)?;
        let convert = |count: database::ErasureCount| ErasureCount {
            collection: count.collection,
            records: count.records,
            absent: count.absent.iter().map(ToString::to_string).collect(),
        };
        Ok(counts.into_iter().map(convert).collect())
    }
}

#[derive(Default)]
pub struct ErasureMutation;

#[Object]
impl ErasureMutation {
    /// Clears up to 2,000 of the references that the erasure of a record would set to null, and returns their number.
    /// `eraseXs` asks for it if they do not fit into its commit.
    async fn detach_record(
        &self,
        context: &Context<'_>,
        #[graphql(desc = "The record's id.")] id: String,
    ) -> Result<usize> {
        database_of(context)?.detach_record(session_of(context)?, &id).await.map_err(refused)
    }
}
