//! Triggers: the last writes of a transaction before its dual write and its commit.
//!
//! Invariant: each net change is reported once to each trigger that watches it, in the transaction that made it.

use super::JSON_BYTES_MAX;
use super::changes::{Change, Reported};
use super::meter::exceeded;
use crate::catalog::{Catalog, Trigger};
use crate::database::request::execution::Execution;
use crate::{ApiError, Code, TransactionError};
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::{BoxFuture, sometimes};

/// Triggers that write make a next round. Those that still do after so many feed each other.
const ROUNDS_MAX: usize = 8;

impl Execution<'_> {
    /// Runs the triggers on all changes since `reported`, and then on their own, until none is left.
    pub(crate) fn fire_triggers<'f>(
        &'f mut self,
        transaction: &'f mut Transaction,
        mut reported: Reported,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            let catalog = self.caller.schema.catalog.clone();
            for round in 0.. {
                let changes = reported.advance(self.database, &catalog, transaction).await?;
                let operations = self.meter().operations();
                for trigger in &catalog.logic.triggers {
                    let watched = changes.get(&trigger.collection).into_iter().flatten();
                    let watched = Vec::from_iter(watched.filter(|change| trigger.on.contains(&change.kind)));
                    if watched.is_empty() {
                        continue;
                    }
                    let argument =
                        if round < ROUNDS_MAX { argument(&catalog, trigger, &watched) } else { Err(endless()) };
                    let argument = argument.map_err(|failure| self.over_limit(&trigger.run, failure, Vec::new()))?;
                    sometimes("a trigger runs");
                    self.call_writer(transaction, &trigger.run, argument).await?;
                }
                if self.meter().operations() == operations {
                    break;
                }
            }
            Ok(())
        })
    }
}

fn argument(catalog: &Catalog, trigger: &Trigger, changes: &[&Change]) -> Result<String, ApiError> {
    let collection = catalog.collection(trigger.collection).expect("a catalog resolves its triggers");
    let mut out = vec![b'['];
    for (at, change) in changes.iter().enumerate() {
        out.extend((at > 0).then_some(b','));
        change.write_json(catalog, collection, &mut out);
        if out.len() > JSON_BYTES_MAX {
            let message = format!(
                "The changes for a trigger take more than {JSON_BYTES_MAX} bytes: write fewer records at once."
            );
            return Err(ApiError::new(Code::QueryTooComplex, message).with("limit", JSON_BYTES_MAX));
        }
    }
    out.push(b']');
    Ok(String::from_utf8(out).expect("JSON is text"))
}

fn endless() -> ApiError {
    exceeded(
        &format!("of a trigger is still called after {ROUNDS_MAX} rounds: triggers keep changing what they watch"),
        ROUNDS_MAX,
    )
}
