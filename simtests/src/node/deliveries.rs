//! Runs the blocks of the workload `ledger` that write and truncate parcels, with the calls that the SQL port makes.
//!
//! Parcels are few, so a truncation writes markers only in runs in which `buggify` makes every table large.

use super::interactive::{Block, may_retry};
use crate::workload::Reply;
use crate::workload::ledger::Delivery;
use madsim::time::sleep;
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::Error;
use vivarium_schema::interactive::{Attempts, Mode};
use vivarium_schema::view::Record;
use vivarium_schema::write::Edit;
use vivarium_schema::{Database, Input, TransactionError};
use vivarium_storage::runtime::{Instant, sometimes};
use vivarium_storage::{DocumentId, Value, ValueRef};

/// Runs a delivery, and again after a conflict.
pub(super) async fn run(
    database: &Database,
    delivery: Delivery,
    client: &oneshot::Sender<Reply>,
    deadline: Instant,
) -> Result<Json, TransactionError> {
    let mut attempts = Attempts::default();
    loop {
        match attempt(database, delivery, &mut attempts, deadline).await {
            Err(TransactionError::Consensus(Error::Conflict)) if may_retry(client, deadline) => {
                attempts.back_off(database).await
            }
            result => return result,
        }
    }
}

async fn attempt(
    database: &Database,
    delivery: Delivery,
    attempts: &mut Attempts,
    deadline: Instant,
) -> Result<Json, TransactionError> {
    let stamp = delivery.stamp.cast_signed();
    let code = delivery.code.cast_signed();
    let mut older = Block::begin(database, Mode::ReadOnly, deadline).await?;
    let before = older.parcels().await?;

    let mut block = Block::begin(database, Mode::ReadWrite, deadline).await?;
    let mut truncated = Vec::new();
    if delivery.truncates {
        truncated.extend(before.iter().map(|parcel| parcel.id));
        if block.draw(2) == 0 {
            // No other parcel has this code.
            truncated.push(block.create_parcel(-stamp, stamp).await?);
        }
        block.truncate_parcels().await?;
    }
    block.pause().await?;
    let replaced = block.put_parcel(code, stamp).await?;
    let fields = [
        ("stamp", Input::Int(stamp)),
        ("code", Input::Int(code)),
        ("truncates", Input::Bool(delivery.truncates)),
        ("replaced", Input::Int(replaced)),
    ];
    block.create("Delivery", fields).await?;
    sleep(Duration::from_millis(delivery.pause_ms)).await;
    block.pause().await?;
    block.open.commit(Some(attempts), deadline).await?;

    older.pause().await?;
    let after = older.parcels().await?;
    let mut newer = Block::begin(database, Mode::ReadOnly, deadline).await?;
    let parcels = newer.field("Parcel", "code").0;
    let survivors = newer.open.get(parcels, &truncated).await?.iter().flatten().count();
    Ok(json!({ "before": older.stamps_of(&before), "after": older.stamps_of(&after), "survivors": survivors }))
}

impl Block<'_> {
    /// As `TRUNCATE`, which deletes each record unless markers can.
    async fn truncate_parcels(&mut self) -> Result<(), TransactionError> {
        let parcels = self.field("Parcel", "code").0;
        if self.open.truncate(&[parcels]).await? {
            sometimes("a block truncates a collection with markers");
            return Ok(());
        }

        let found = self.parcels().await?;
        let ids = Vec::from_iter(found.iter().map(|parcel| parcel.id));
        self.open.delete(parcels, &ids).await
    }

    /// Returns the stamp that the parcel had, or 0 if it is new.
    async fn put_parcel(&mut self, code: i64, stamp: i64) -> Result<i64, TransactionError> {
        let found = self.find(("Parcel", "code"), Value::Int(code)).await?.pop();
        let Some(parcel) = found else {
            self.create_parcel(code, stamp).await?;
            return Ok(0);
        };

        let edit = Edit::of(Input::Object(vec![("stamp".to_owned(), Input::Int(stamp))]));
        let parcels = self.field("Parcel", "code").0;
        self.open.update(parcels, &[(parcel.id, edit)]).await?;
        Ok(self.stamp_of(&parcel))
    }

    async fn create_parcel(&mut self, code: i64, stamp: i64) -> Result<DocumentId, TransactionError> {
        self.create("Parcel", [("code", Input::Int(code)), ("stamp", Input::Int(stamp))]).await
    }

    async fn parcels(&mut self) -> Result<Vec<Record>, TransactionError> {
        self.select(self.field("Parcel", "code").0, Vec::new()).await
    }

    /// Ascending.
    fn stamps_of(&self, parcels: &[Record]) -> Vec<i64> {
        let mut stamps = Vec::from_iter(parcels.iter().map(|parcel| self.stamp_of(parcel)));
        stamps.sort_unstable();
        stamps
    }

    fn stamp_of(&self, parcel: &Record) -> i64 {
        let ValueRef::Int(stamp) = parcel.document().field(self.field("Parcel", "stamp").1) else {
            unreachable!("the field is a required integer")
        };
        stamp
    }
}
