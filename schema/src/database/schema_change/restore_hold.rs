//! Explains a record that does not fit a schema although nobody can see it. The [hold](crate::horizon::hold) of a restore
//! keeps expired records, which neither a write nor a migration can correct.

use super::Error;
use super::backfill::deadline;
use crate::commit;
use crate::database::jobs::Control;
use crate::horizon::{Expiring, Horizons};
use vivarium_consensus::{Consistency, Node, Result};
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::BoxFuture;

const REMEDY: &str = "If you cannot find that record, it has expired: a restored database keeps expired records for a day, \
                      and hides them from queries and migrations. To delete them now, run `vivarium jobs resume`, which \
                      also resumes jobs and emails. If the server does not start, first start it without --schema.";

/// Adds the remedy to the refusal of a record, if the database holds expired ones.
pub(super) fn explain(node: &Node, database: DatabaseId, error: Error) -> BoxFuture<'_, Error> {
    Box::pin(async move {
        let Error::Refused(reason) = error else { return error };
        // The refusal matters more than a failure to explain it.
        let is_held = has_held_records(node, database).await.unwrap_or(false);
        Error::Refused(if is_held { format!("{reason}\n{REMEDY}") } else { reason })
    })
}

async fn has_held_records(node: &Node, database: DatabaseId) -> Result<bool> {
    let mut transaction = commit::begin(node, Consistency::Strong, deadline()).await?;
    transaction.read_only();
    let horizons = Horizons::read(&mut transaction, database).await?;
    let has_expired = horizons.queues().any(|data| matches!(data, Expiring::Collection(_)));
    let now = node.runtime().now_micros().cast_signed();
    Ok(has_expired && Control::expiry_hold_end(node, database, &mut transaction, now)?.is_some())
}
