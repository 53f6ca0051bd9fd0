//! Runs the list transactions of the workload `interactive` as an SQL client's block would: one call after the other, with
//! pauses, savepoints and schema changes between them. The reply has the form of the same task's GraphQL response.
//!
//! An interactive commit has no idempotency key, so a block stores its reply in a `Receipt`, as an application would.

use super::encryption::{marked, unmarked};
use crate::workload::Reply;
use crate::workload::task::{Part, reads_first};
use madsim::time::sleep;
use serde_json::{Value as Json, json};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::Error;
use vivarium_schema::database::Error as SchemaError;
use vivarium_schema::filter::{Criterion, Operator};
use vivarium_schema::interactive::{Attempts, Interactive, Mode, Query, SchemaEdit, SchemaRefusal};
use vivarium_schema::view::Record;
use vivarium_schema::{ApiError, Code, Database, Input, Session, TransactionError};
use vivarium_storage::runtime::{Instant, now, sometimes};
use vivarium_storage::{CollectionId, DocumentId, FieldId, Value, ValueRef, Version};

/// For all attempts of a block together.
pub(super) const BLOCK_TIME_MAX: Duration = Duration::from_secs(30);
const PAUSE_MICROS_MAX: u64 = 2_000;
/// The value of appends that are rolled back. No step has it.
const UNDONE: u64 = 0;
/// One in so many parts changes the schema. Each change makes all concurrent blocks run again.
const PARTS_PER_SCHEMA_CHANGE: u64 = 16;
/// The two indexes that can serve the reads of a list. An entry that the index lacks is lost to its readers.
const LIST_INDEXES: [&str; 2] = [
    "type Entry @collection {\n  id: ID!\n  list: Int! @index\n",
    "type Entry @collection @index(fields: [\"list\", \"place\"]) {\n  id: ID!\n  list: Int!\n",
];

/// An open transaction of an admin.
pub(super) struct Block<'a> {
    database: &'a Database,
    pub(super) open: Interactive,
    deadline: Instant,
}

pub(super) async fn run(
    database: &Database,
    parts: &[Part],
    key: Option<&str>,
    client: &oneshot::Sender<Reply>,
) -> Reply {
    let (deadline, mut attempts) = (now() + BLOCK_TIME_MAX, Attempts::default());
    loop {
        match attempt(database, (parts, key), &mut attempts, deadline).await {
            Ok((mut data, version)) => {
                let fields = data.as_object_mut().into_iter().flat_map(|fields| fields.values_mut());
                for payload in fields.filter(|field| field.get("query").is_some()) {
                    payload["commit"] = json!({ "version": version.0.to_string() });
                }
                return Reply { data, errors: Vec::new(), version: Some(version.0) };
            }
            Err(TransactionError::Consensus(Error::Conflict)) if may_retry(client, deadline) => {
                sometimes("a block conflicts, and runs again");
                attempts.back_off(database).await;
            }
            Err(abort) => return failed(abort),
        }
    }
}

/// It is an SQL client that runs a block again after a conflict, so the attempts end when it stops waiting. The attempt
/// under way may still commit.
pub(super) fn may_retry(client: &oneshot::Sender<Reply>, deadline: Instant) -> bool {
    now() < deadline && !client.is_closed()
}

pub(super) fn failed(abort: TransactionError) -> Reply {
    let failure = abort.into_failure();
    let code = json!(failure.code).as_str().unwrap_or_default().to_owned();
    Reply { data: Json::Null, errors: vec![(code, failure.message)], version: None }
}

async fn attempt(
    database: &Database,
    (parts, key): (&[Part], Option<&str>),
    attempts: &mut Attempts,
    deadline: Instant,
) -> Result<(Json, Version), TransactionError> {
    let mode = if parts.iter().any(Part::writes) { Mode::ReadWrite } else { Mode::ReadOnly };
    let mut block = Block::begin(database, mode, deadline).await?;
    if let Some(key) = key
        && let Some(receipt) = block.find(("Receipt", "key"), Value::String(key.to_owned())).await?.pop()
    {
        sometimes("a block finds the receipt of its earlier commit");
        let ValueRef::String(data) = receipt.document().field(block.field("Receipt", "data").1) else {
            unreachable!("the field is a required text")
        };
        return Ok((serde_json::from_str(data).expect("a block wrote it"), receipt.version()));
    }
    let data = block.perform(parts, mode).await?;
    if let Some(key) = key {
        let fields = [("key", key.to_owned()), ("data", data.to_string())];
        block.create("Receipt", fields.map(|(name, text)| (name, Input::String(text)))).await?;
    }
    Ok((data, block.open.commit(Some(attempts), deadline).await?))
}

impl Block<'_> {
    pub(super) async fn begin(
        database: &Database,
        mode: Mode,
        deadline: Instant,
    ) -> Result<Block<'_>, TransactionError> {
        Ok(Block { database, open: Interactive::begin(database, &Session::admin(), mode, deadline).await?, deadline })
    }

    /// The time between two statements.
    pub(super) async fn pause(&mut self) -> Result<(), TransactionError> {
        sleep(Duration::from_micros(self.draw(PAUSE_MICROS_MAX))).await;
        self.open.resume(self.deadline).await
    }

    async fn perform(&mut self, parts: &[Part], mode: Mode) -> Result<Json, TransactionError> {
        let missing = || TransactionError::from(ApiError::new(Code::NotFound, "There is no such gate."));
        let (mut data, mut payload) = (json!({}), reads_first(parts).then(|| "gate".to_owned()));
        if payload.is_some() && self.find(("Gate", "name"), Value::String("gate".into())).await?.is_empty() {
            return Err(missing());
        }
        for (place, part) in parts.iter().enumerate() {
            self.pause().await?;
            let (Part::Append { list, .. } | Part::Read { list }) = *part else { return Err(missing()) };
            if mode == Mode::ReadWrite && self.draw(3) == 0 {
                self.append_and_undo(list).await?;
            }
            if mode == Mode::ReadWrite && self.draw(PARTS_PER_SCHEMA_CHANGE) == 0 {
                self.replace_index().await?;
            }
            if let Part::Append { value, .. } = *part {
                self.append(list, value, place).await?;
                payload = Some(format!("a{place}"));
            } else {
                let holder = if let Some(payload) = &payload { &mut data[payload]["query"] } else { &mut data };
                holder[format!("r{place}")] = self.read(list).await?;
            }
        }
        Ok(data)
    }

    /// Leaves no write behind. The savepoint may stay, so that later writes are made beneath it.
    async fn append_and_undo(&mut self, list: u64) -> Result<(), TransactionError> {
        let outer = self.open.savepoint()?;
        self.append(list, UNDONE, 0).await?;
        if self.draw(2) == 0 {
            let inner = self.open.savepoint()?;
            self.append(list, UNDONE, 1).await?;
            self.open.release(inner);
        }
        if self.draw(4) == 0 {
            sometimes("a block rolls back a schema change");
            self.replace_index().await?;
        }
        sometimes("a block rolls back to a savepoint");
        self.open.roll_back_to(outer);
        if self.draw(2) == 0 {
            self.open.release(outer);
        }
        Ok(())
    }

    /// Drops the index of the lists, and builds the other one. No entry is rewritten, since its version gives its order.
    async fn replace_index(&mut self) -> Result<(), TransactionError> {
        self.swap_in_schema(LIST_INDEXES).await
    }

    /// Replaces whichever of two pieces the schema has by the other.
    pub(super) async fn swap_in_schema(&mut self, [one, other]: [&str; 2]) -> Result<(), TransactionError> {
        let sdl = unmarked(&self.open.catalog().sdl);
        let next = if sdl.contains(one) { sdl.replace(one, other) } else { sdl.replace(other, one) };
        assert_ne!(next, sdl, "the schema has one of the pieces");
        match self.open.change_schema(SchemaEdit { sdl: &marked(&next), records_max: usize::MAX }).await {
            Ok(()) => Ok(()),
            Err(SchemaRefusal::Invalid(SchemaError::Consensus(error))) => Err(error.into()),
            // All records fit both schemas, so the checkers take this as a fault of the node.
            Err(refusal) => Err(ApiError::new(Code::InternalServerError, format!("{refusal:?}")).into()),
        }
    }

    async fn append(&mut self, list: u64, value: u64, place: usize) -> Result<(), TransactionError> {
        let fields = [("list", list), ("value", value), ("place", place as u64)];
        self.create("Entry", fields.map(|(name, number)| (name, Input::Int(number.cast_signed())))).await.map(drop)
    }

    async fn read(&mut self, list: u64) -> Result<Json, TransactionError> {
        let entries = self.find(("Entry", "list"), Value::Int(list.cast_signed())).await?;
        let node = |entry: &Record| {
            let mut node = json!({ "_meta": { "version": entry.version().0.to_string() } });
            for name in ["list", "value", "place"] {
                if let ValueRef::Int(number) = entry.document().field(self.field("Entry", name).1) {
                    node[name] = json!(number);
                }
            }
            node
        };
        Ok(json!({ "nodes": Vec::from_iter(entries.iter().map(node)), "pageInfo": { "hasNextPage": false } }))
    }

    pub(super) async fn create(
        &mut self,
        collection: &str,
        fields: impl IntoIterator<Item = (&'static str, Input)>,
    ) -> Result<DocumentId, TransactionError> {
        let fields = Vec::from_iter(fields.into_iter().map(|(name, value)| (name.to_owned(), value)));
        let collection = self.field(collection, &fields[0].0).0;
        let data = Input::Object(fields);
        Ok(self.open.create(collection, &[data]).await?[0])
    }

    /// The records of a collection that have this value in a field.
    pub(super) async fn find(
        &mut self,
        (collection, field): (&str, &str),
        value: Value,
    ) -> Result<Vec<Record>, TransactionError> {
        let (collection, field) = self.field(collection, field);
        self.select(collection, vec![Criterion::Value(vec![field], Operator::Equal(value))]).await
    }

    pub(super) async fn select(
        &mut self,
        collection: CollectionId,
        criteria: Vec<Criterion>,
    ) -> Result<Vec<Record>, TransactionError> {
        let mut scan = self.open.scan(&Query { collection, criteria, order: Vec::new(), limit: None })?;
        let mut found = Vec::new();
        loop {
            match self.open.next(&mut scan).await? {
                batch if batch.is_empty() => return Ok(found),
                batch => found.extend(batch),
            }
        }
    }

    pub(super) fn field(&self, collection: &str, field: &str) -> (CollectionId, FieldId) {
        let mut collections = self.open.catalog().collections.iter();
        let collection = collections.find(|each| each.name == collection).expect("the schema has the collection");
        (collection.id, collection.fields.iter().find(|each| each.name == field).expect("and the field").id)
    }

    pub(super) fn draw(&self, bound: u64) -> u64 {
        self.database.node().runtime().random() % bound
    }
}
