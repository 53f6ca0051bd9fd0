//! Data migrations of a database whose client goes on writing the old field, through GraphQL, blocks and imports.
//!
//! Migration n computes the field `v{n}` from `v{n-1}`, which its head removes. At that head, each item must have the
//! function of its last old value, and an item that the client has left alone was written by exactly one batch.

use super::request::{code, execute, on_database};
use super::{Nodes, note};
use crate::check::Violation;
use crate::node::NodeHandle;
use madsim::time::{Instant, sleep, sleep_until};
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_schema::bulk::Bulk;
use vivarium_schema::database::{ApplyOptions, Error, MigrationSource, ModuleSource};
use vivarium_schema::interactive::{Interactive, Mode};
use vivarium_schema::{Database, Input, Request, Session};
use vivarium_storage::runtime::{now, sometimes};

const NAME: &str = "migrated";
/// The items at the start. The client updates only those with an even key.
const ITEMS: i64 = 12;
/// What each migration adds to a value. The client's values are lower.
const INCREMENT: i64 = 100_000;
/// Bounds the items, so that one page has them all.
const WRITES_MAX: usize = 200;
const BLOCK_TIME_MAX: Duration = Duration::from_secs(10);

struct Items {
    nodes: Nodes,
    /// By key: the values that the old field may have. `None` stands for an item that may not exist.
    possible: BTreeMap<i64, Vec<Option<i64>>>,
    writes: i64,
}

/// Runs each migration at its time, or when the one before has ended.
pub(super) async fn run(nodes: Nodes, times: Vec<Instant>) -> Result<(), Violation> {
    let mut items = Items { nodes, possible: BTreeMap::new(), writes: 0 };
    migrate(&items.nodes, 0).await?;
    let data = String::from_iter((0..ITEMS).map(|key| format!("{{ key: {key}, v0: {key} }}")));
    let create = format!("mutation {{ createItems(data: [{data}]) {{ __typename }} }}");
    ask(&items.nodes, create, "UNIQUE_VIOLATION").await;
    items.possible.extend((0..ITEMS).map(|key| (key, vec![Some(key)])));

    for (number, at) in (1..).zip(times) {
        sleep_until(at).await;
        note(&format!("migration {number} begins"));
        let nodes = items.nodes.clone();
        let has_ended = Cell::new(false);
        let migrating = async {
            let migrated = migrate(&nodes, number).await;
            has_ended.set(true);
            migrated
        };
        tokio::join!(migrating, items.write_until(number - 1, &has_ended)).0?;
        items.check(number).await?;
    }
    Ok(())
}

impl Items {
    async fn write_until(&mut self, field: usize, has_ended: &Cell<bool>) {
        for _ in 0..WRITES_MAX {
            if has_ended.get() {
                return;
            }
            self.writes += 1;
            let value = self.writes;
            let way = self.nodes.rng.borrow_mut().below(6);
            let key =
                if way < 2 { ITEMS + value } else { 2 * self.nodes.rng.borrow_mut().below(ITEMS as u64 / 2) as i64 };
            let name = format!("v{field}");
            let write = move |database: Database| async move {
                match way {
                    0 => import(&database, json!({ "key": key, name: value })).await,
                    1 => create_in_block(&database, [("key".to_owned(), key), (name, value)]).await,
                    _ => update(&database, key, &format!("{name}: {value}")).await,
                }
            };

            let is_acknowledged = on_database(&self.nodes.any().await, NAME, write).await.is_some();
            let possible = self.possible.entry(key).or_insert_with(|| vec![None]);
            if is_acknowledged {
                sometimes("an old field is written beside a migration");
                possible.clear();
            }
            possible.push(Some(value));
            let pause_ms = self.nodes.rng.borrow_mut().spread(1, if is_acknowledged { 8 } else { 500 });
            sleep(Duration::from_millis(pause_ms)).await;
        }
    }

    async fn check(&mut self, number: usize) -> Result<(), Violation> {
        let query = format!("{{ items(first: 1000) {{ nodes {{ key value: v{number} commits }} }} }}");
        let data = ask(&self.nodes, query, "").await;
        let rows = data["items"]["nodes"].as_array().expect("the query has no error");
        for (key, possible) in &mut self.possible {
            let row = rows.iter().find(|row| row["key"] == *key);
            let value = row.and_then(|row| row["value"].as_i64());
            if !possible.contains(&value.map(|value| value - INCREMENT)) {
                let detail = format!("after migration {number}, item {key} is {row:?}, and had one of {possible:?}");
                return Err(violation("not-migrated", detail));
            }
            if *key < ITEMS && key % 2 == 1 && row.is_some_and(|row| row["commits"] != number) {
                return Err(violation("batch-repeated", format!("after migration {number}, item {key} is {row:?}")));
            }
            *possible = vec![value];
        }
        Ok(())
    }
}

fn schema(fields: &str) -> String {
    format!("type Item @collection {{ id: ID! key: Int! @unique commits: Int time: String {fields} }}")
}

/// Its function also counts the transactions that have called it.
fn migration(number: usize) -> MigrationSource {
    let old = number - 1;
    let text = format!(
        "export const Item = ({{ id, v{old}, commits, time }}, tx) => tx.admin(
           `mutation ($id: ID!, $data: ItemUpdate!) {{ updateItem(by: {{ id: $id }}, data: $data) {{ __typename }} }}`,
           {{ id, data: {{ v{number}: v{old} + {INCREMENT}, commits: commits + (time === tx.now ? 0 : 1), time: tx.now }} }});"
    );
    MigrationSource {
        name: format!("{number:04}-v{number}"),
        digest: number.to_string(),
        sdl: Some(schema(&format!("v{old}: Int! v{number}: Int"))),
        module: Some(ModuleSource { name: "migrate.js".to_owned(), text }),
    }
}

/// Repeats the command until the database has the head after so many migrations.
async fn migrate(nodes: &Nodes, count: usize) -> Result<(), Violation> {
    let apply = move |database: Database| async move {
        let migrations = Vec::from_iter((1..=count).map(migration));
        let directive = migrations.last().map(|last| format!(" extend schema @migrated(to: {:?})", last.name));
        let head = schema(&format!("v{count}: Int!")) + &directive.unwrap_or_default();
        let options = ApplyOptions { force: true, migrations, ..ApplyOptions::default() };
        match database.apply_schema(&head, options).await {
            Ok(_) => Some(Ok(())),
            Err(Error::Consensus(_)) => None,
            // The feature level cannot rise while a member is away.
            Err(Error::Refused(_)) if database.catalog().await.ok()?.migrations.is_empty() => None,
            Err(error) => Some(Err(error.to_string())),
        }
    };
    let applied = nodes.insist(async |handle: NodeHandle| on_database(&handle, NAME, apply).await).await;
    applied.map_err(|reason| violation("fails", reason))
}

/// Repeats an operation until it has no error, or the one that says that an earlier attempt has committed.
async fn ask(nodes: &Nodes, query: String, repeated: &'static str) -> Value {
    let attempt = async |handle: NodeHandle| {
        let request = Request { query: query.clone(), ..Request::default() };
        let send = move |database: Database| async move {
            let (mut answer, _) = execute(&database, request, &Session::admin()).await;
            ["", repeated].contains(&code(&answer)).then(|| answer["data"].take())
        };
        on_database(&handle, NAME, send).await
    };
    nodes.insist(attempt).await
}

async fn update(database: &Database, key: i64, data: &str) -> Option<()> {
    let query = format!("mutation {{ updateItem(by: {{ key: {key} }}, data: {{ {data} }}) {{ __typename }} }}");
    let (answer, _) = execute(database, Request { query, ..Request::default() }, &Session::admin()).await;
    code(&answer).is_empty().then_some(())
}

async fn create_in_block(database: &Database, fields: [(String, i64); 2]) -> Option<()> {
    let collection = database.catalog().await.ok()?.collection_named("Item")?.id;
    let deadline = now() + BLOCK_TIME_MAX;
    let mut block = Interactive::begin(database, &Session::admin(), Mode::ReadWrite, deadline).await.ok()?;
    let data = Input::Object(fields.map(|(name, value)| (name, Input::Int(value))).into());
    block.create(collection, &[data]).await.ok()?;
    block.commit(None, deadline).await.ok().map(drop)
}

async fn import(database: &Database, record: Value) -> Option<()> {
    let batch = json!({ "collection": "Item", "rows": [{ "record": record }] });
    let report = Bulk::of(database).write(&serde_json::from_value(batch).ok()?).await.ok()?;
    (report.created == 1).then_some(())
}

fn violation(class: &str, detail: String) -> Violation {
    Violation::new("migration", class, detail)
}
