//! Triggers: the last writes of a transaction before its dual write and its commit.
//!
//! Invariant: each net change is reported once to each trigger that watches it, in the transaction that made it.
//! Neither the number nor the size of the changes refuses a write: a client cannot choose what a deletion cascades to.

use super::JSON_BYTES_MAX;
use super::changes::{Change, Reported};
use super::meter::exceeded;
use crate::catalog::{Catalog, Trigger};
use crate::database::request::execution::Execution;
use crate::{ApiError, TransactionError};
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
                    if round >= ROUNDS_MAX {
                        return Err(self.over_limit(&trigger.run, endless(), Vec::new()).into());
                    }
                    sometimes("a trigger runs");
                    self.call_in_batches(transaction, &catalog, trigger, &watched).await?;
                }
                if self.meter().operations() == operations {
                    break;
                }
            }
            Ok(())
        })
    }

    async fn call_in_batches(
        &mut self,
        transaction: &mut Transaction,
        catalog: &Catalog,
        trigger: &Trigger,
        mut changes: &[&Change],
    ) -> Result<(), TransactionError> {
        while !changes.is_empty() {
            let (argument, count) = first_batch(catalog, trigger, changes);
            self.meter().allow_changes(count, argument.len());
            self.call_writer(transaction, &trigger.run, argument).await?;
            changes = &changes[count..];
        }
        Ok(())
    }
}

/// The changes that fit into one argument, or else the first alone, and their number.
fn first_batch(catalog: &Catalog, trigger: &Trigger, changes: &[&Change]) -> (String, usize) {
    let collection = catalog.collection(trigger.collection).expect("a catalog resolves its triggers");
    let mut out = vec![b'['];
    let mut count = 0;
    for change in changes {
        let end = out.len();
        out.extend((count > 0).then_some(b','));
        change.write_json(catalog, collection, &mut out);
        if count > 0 && out.len() > JSON_BYTES_MAX {
            out.truncate(end);
            break;
        }
        count += 1;
    }
    out.push(b']');
    (String::from_utf8(out).expect("JSON is text"), count)
}

fn endless() -> ApiError {
    exceeded(
        &format!("of a trigger is still called after {ROUNDS_MAX} rounds: triggers keep changing what they watch"),
        ROUNDS_MAX,
    )
}
