//! What is refused leaves nothing: after a refused schema change, also beside writers and across a restart, the
//! records, what the rules show and what expires are as before.

use super::changing_schema::{Rule, Schema, create_relatives, deletion, relate, upsert};
use crate::fixtures::rng::Rng;
use crate::live::fixture::{ask, user, user_id, with_claims, write};
use crate::schema_change::cluster::{DATABASE, answer, node, until};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::path::Path;
use std::pin::pin;
use std::task::Poll;
use vivarium_schema::database::{ApplyOptions, Error, resume, verify};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Session};
use vivarium_storage::DataFolder;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const CASES: u64 = 8;
const ITEMS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Circumstance {
    Alone,
    BesideWriter,
    /// The call is dropped after some commits, clients write, and the change is resumed.
    Interrupted,
    /// The same, and the node restarts before the writes.
    Restarted,
}

/// What the database must hold.
struct Model {
    schema: Schema,
    items: BTreeMap<String, Map<String, Value>>,
    rng: Rng,
}

#[tokio::test]
async fn a_refused_change_leaves_nothing() {
    for seed in law_seeds(2, CASES) {
        let (dir, mut rng) = (tempfile::tempdir().unwrap(), Rng::new(seed));
        let folder = dir.path().join("data");
        let mut model = Model { schema: Schema::draw(&mut rng), items: BTreeMap::new(), rng };
        let mut database = open(&folder, 0).await;
        database.apply_schema(&model.schema.sdl(), ApplyOptions::default()).await.unwrap();
        write(&database, "createSeats(data: [{ no: 1 }, { no: 1 }])").await;
        user(&database, "ann", "red").await;
        let ann = with_claims(Some(user_id(&database, "ann").await.document), json!({ "team": "red" }));
        create_relatives(&database).await;
        model.write(&database, ITEMS + ITEMS / 2).await;
        for _ in 0..ITEMS {
            relate(&database, ITEMS, &mut model.rng).await;
        }
        for case in 1..=CASES {
            use Circumstance::*;
            let circumstance =
                *model.rng.pick(&[Alone, BesideWriter, BesideWriter, Interrupted, Interrupted, Restarted]);
            let (sdl, options) = model.draw_change();
            let context = format!("seed {seed}, case {case}, {circumstance:?}:\n{}\n{sdl}", model.schema.sdl());
            match circumstance {
                Alone => {
                    let related = relations(&database).await;
                    assert_refused(database.apply_schema(&sdl, options).await.map(drop), &context);
                    assert_eq!(relations(&database).await, related, "{context}");
                }
                BesideWriter => {
                    let (applied, ()) = tokio::join!(database.apply_schema(&sdl, options), model.write(&database, 6));
                    assert_refused(applied.map(drop), &context);
                }
                Interrupted | Restarted => {
                    interrupt(&database, (&sdl, options), model.rng.between(1, 3), &context).await;
                    if circumstance == Restarted {
                        database.node().close().await.unwrap();
                        drop(database);
                        until("the folder is released", || async { DataFolder::open(&folder).is_ok() }).await;
                        database = open(&folder, case).await;
                    }
                    model.write(&database, 3).await;
                    model.compare(&database, &ann, &context).await;
                    resume(database.node(), DATABASE, &Default::default()).await.unwrap();
                }
            }
            model.compare(&database, &ann, &context).await;
            assert_eq!(verify(database.node(), DATABASE).await.unwrap().problems, [""; 0], "{context}");
        }
        database.node().close().await.unwrap();
    }
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_backfill_in_place_is_found() {
    assert_killed("backfill-overwrites-served-values", "properties::rejected_changes::a_refused_change_leaves_nothing");
}

async fn open(folder: &Path, start: u64) -> Database {
    Database::open(node(folder, start).await, DATABASE, Limits::default()).await.unwrap()
}

/// The references and links of all items.
async fn relations(database: &Database) -> Value {
    let lists = "racks(first: 2) { nodes { id } } readers(first: 1) { nodes { id } } labels(first: 2) { nodes { id } }";
    let query = format!("{{ items {{ nodes {{ id rack {{ id }} spot {{ rack {{ id }} }} {lists} }} }} }}");
    let response = ask(database, &Session::admin(), &query).await;
    assert_eq!(response.get("errors"), None);
    response["data"].clone()
}

#[track_caller]
fn assert_refused(outcome: Result<(), Error>, context: &str) {
    assert!(matches!(outcome, Err(Error::Refused(_) | Error::Breaking(_))), "{outcome:?} in {context}");
}

/// Drops the call once it has seen this many new versions, unless it is refused before that.
async fn interrupt(database: &Database, (sdl, options): (&str, ApplyOptions), mut versions: usize, context: &str) {
    let newest = || database.node().store().unwrap().position().version;
    let (mut applying, mut seen) = (pin!(database.apply_schema(sdl, options)), newest());
    poll_fn(|waker| {
        let now = newest();
        versions -= usize::from(std::mem::replace(&mut seen, now) != now);
        if versions == 0 {
            return Poll::Ready(());
        }
        applying.as_mut().poll(waker).map(|applied| assert_refused(applied.map(drop), context))
    })
    .await;
}

impl Model {
    /// A change of fields and of the rule that the seats refuse: in its validation, or after the backfill of the items.
    fn draw_change(&mut self) -> (String, ApplyOptions) {
        let Model { schema, rng, .. } = self;
        let mut target = schema.clone();
        target.fields.iter_mut().for_each(|(_, form)| *form = usize::from(rng.percent(60)));
        target.rule = target.draw_rule(rng);
        target.seat = if rng.percent(85) { "@unique" } else { "@check(expr: { gt: 1 })" };
        (target.sdl(), ApplyOptions { force: rng.percent(85), ..ApplyOptions::default() })
    }

    /// Writes under the served schema. A pending change may refuse a value that it cannot convert.
    async fn write(&mut self, database: &Database, count: usize) {
        for _ in 0..count {
            let name = format!("item{}", self.rng.below(ITEMS));
            let item = self.rng.percent(85).then(|| self.schema.draw_item(&name, &mut self.rng));
            let (mutation, variables) = item.as_ref().map_or_else(|| deletion(&name), upsert);
            let response = answer(database, mutation, variables).await;
            match (response.get("errors"), item) {
                (Some(errors), _) => assert_eq!(errors[0]["extensions"]["code"], "CHECK_VIOLATION", "{response}"),
                (None, Some(item)) => drop(self.items.insert(name, item)),
                (None, None) => drop(self.items.remove(&name)),
            }
        }
    }

    async fn compare(&self, database: &Database, ann: &Session, context: &str) {
        database.expire().await.unwrap();
        assert_eq!(database.schema().await.unwrap(), (self.schema.sdl(), 1), "{context}");
        let fields = self.schema.fields.iter().map(|(variant, _)| format!("{} {}", variant.name, variant.members));
        let fields = Vec::from_iter(fields).join(" ");
        let query = format!("{{ items(orderBy: [{{ name: ASC }}]) {{ nodes {{ name team base {fields} }} }} }}");
        let mut all = Vec::from_iter(self.items.values().cloned());
        if self.schema.fields.iter().any(|(variant, _)| variant.name == "scaled") {
            for item in &mut all {
                item.insert("scaled".to_owned(), json!(item["base"].as_i64().unwrap() * 2));
            }
        }
        assert_eq!(ask(database, &Session::admin(), &query).await["data"]["items"]["nodes"], json!(all), "{context}");
        let mut related = Value::Null;
        if let Rule::Related(condition) = self.schema.rule {
            let id = user_id(database, "ann").await.to_string();
            let condition = condition.replace("$user.id", &id).replace("$jwt.team", "red");
            let query = format!("{{ items(where: {condition}) {{ nodes {{ name }} }} }}");
            related = ask(database, &Session::admin(), &query).await["data"]["items"]["nodes"].take();
        }
        all.retain(|item| match self.schema.rule {
            Rule::All => true,
            Rule::OwnTeam | Rule::ClaimedTeam => item["team"] == "red",
            Rule::Related(_) => related.as_array().unwrap().contains(&json!({ "name": item["name"] })),
            Rule::Readers => false,
            Rule::IsNull(field, is_null) => item[field].is_null() == is_null,
        });
        assert_eq!(ask(database, ann, &query).await["data"]["items"]["nodes"], json!(all), "a user in {context}");
    }
}
