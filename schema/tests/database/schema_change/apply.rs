//! Schema changes over existing data: their descriptions, refusals, and index consistency afterwards.

use crate::fixtures::node::{DATABASE, TestNode, deadline, input, run};
use insta::assert_snapshot;
use serde_json::{Value as Json, json};
use vivarium_consensus::{CommitOptions, Consistency};
use vivarium_schema::catalog::FieldKind;
use vivarium_schema::database::{
    Applied, ApplyOptions, Error, ProgressReport, Safety, SchemaChangeStep, apply, resume,
};
use vivarium_schema::write::Writer;
use vivarium_schema::{Catalog, scalar};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{Document, DocumentId, KeyRange, Space, ValueRef, key};

const BEFORE: &str = r#"
type Person @collection {
  id: ID!
  name: String!
  nick: String
  age: Int
  state: State! @default(value: NEW)
  home: Home
  pets: [Pet!]! @relation(inverse: "owner", onDelete: SET_NULL)
  friends: [Person!]!
}
type Home { street: String! zip: String }
enum State { NEW OLD }
type Pet @collection { id: ID! name: String! @unique owner: Person @relation(inverse: "pets") }
"#;

fn changed(from: &str, to: &str) -> String {
    assert!(BEFORE.contains(from), "{from}");
    BEFORE.replace(from, to)
}

/// A node with three people and their pets.
async fn fixture() -> (TestNode, Vec<DocumentId>) {
    let fixture = TestNode::open(BEFORE).await;
    let mut ids = Vec::new();
    for (name, nick) in [("Ann", Some("a")), ("Bob", None), ("Cid", None)] {
        let data = json!({ "name": name, "nick": nick, "age": 7, "home": { "street": "Main", "zip": null } });
        ids.push(create(&fixture, "Person", data).await);
    }
    for name in ["Rex", "Tom"] {
        create(&fixture, "Pet", json!({ "name": name, "owner": { "connect": { "id": id(&fixture, ids[0]) } } })).await;
    }
    (fixture, ids)
}

fn id(fixture: &TestNode, document: DocumentId) -> String {
    vivarium_schema::GlobalId { collection: fixture.collection("Person").id, document }.to_string()
}

async fn create(fixture: &TestNode, collection: &str, data: Json) -> DocumentId {
    let collection = fixture.collection(collection);
    let data = input(data);
    fixture.write(async |writer: &mut Writer<'_>| writer.create_one(collection, &data, &[]).await).await.unwrap()
}

async fn applied(fixture: &mut TestNode, sdl: &str, options: ApplyOptions) -> Result<Applied, Error> {
    let applied = apply(&fixture.node, DATABASE, &ProgressReport::default(), sdl, options).await;
    fixture.catalog = catalog(fixture).await;
    assert_eq!(fixture.problems().await, Vec::<String>::new(), "indexes equal documents after any change");
    assert!(
        left(fixture, Space::Meta, &[6]).await + left(fixture, Space::Meta, &[10]).await == 0,
        "no work is left behind"
    );
    applied
}

/// How many rows begin with a prefix.
async fn left(fixture: &TestNode, space: Space, prefix: &[u8]) -> usize {
    fixture.rows(space, KeyRange::prefix(prefix)).await.len()
}

/// A node with the given number of people.
async fn many_people(sdl: &str, count: usize) -> TestNode {
    let fixture = TestNode::open(sdl).await;
    let collection = fixture.collection("Person");
    let people: Vec<_> = (0..count).map(|at| input(json!({ "name": format!("p{at}"), "age": at }))).collect();
    for people in people.chunks(500) {
        fixture.write(async |writer: &mut Writer<'_>| writer.create(collection, people, &[]).await).await.unwrap();
    }
    fixture
}

/// Polls a future until a condition holds after one of its steps, then drops it to simulate a crash.
async fn interrupted(working: impl Future, mut now: impl FnMut() -> bool) {
    let mut working = std::pin::pin!(working);
    std::future::poll_fn(|context| {
        let (ended, stops) = (working.as_mut().poll(context).is_ready(), now());
        assert!(stops || !ended, "it ended before it could be interrupted");
        if stops { std::task::Poll::Ready(()) } else { std::task::Poll::Pending }
    })
    .await;
}

async fn catalog(fixture: &TestNode) -> Catalog {
    let mut transaction = fixture.node.begin(Consistency::Strong, deadline()).await.unwrap();
    let cell = transaction.get_many(Space::Meta, &[catalog_key(DATABASE)]).await.unwrap().remove(0).unwrap();
    serde_json::from_slice(&cell.value).unwrap()
}

/// The result of applying a schema, one line per change, without record IDs.
async fn described(sdl: &str, options: ApplyOptions) -> String {
    let (mut fixture, ids) = fixture().await;
    let text = match applied(&mut fixture, sdl, options).await {
        Ok(Applied { version, changes, backfilled }) => {
            let lines = changes
                .iter()
                .map(|change| format!("{:?} {}: {}\n", change.safety, change.coordinate, change.description));
            format!("{}version {version}, {backfilled} backfilled", lines.collect::<String>())
        }
        Err(error) => error.to_string(),
    };
    ids.iter().enumerate().fold(text, |text, (at, document)| text.replace(&id(&fixture, *document), &format!("#{at}")))
}

async fn plain(sdl: &str) -> String {
    described(sdl, ApplyOptions::default()).await
}

async fn forced(sdl: &str) -> String {
    described(sdl, ApplyOptions { force: true, ..ApplyOptions::default() }).await
}

/// A field of each person, as clients see it.
async fn column(fixture: &TestNode, name: &str) -> Vec<String> {
    let collection = fixture.collection("Person");
    let field = collection.field_named(name).unwrap();
    let rows = fixture.rows(Space::Document, key::documents(DATABASE, collection.id)).await;
    let text = |cell: &vivarium_storage::Cell| match (field.kind, Document::open(&cell.value).unwrap().field(field.id))
    {
        (_, ValueRef::Null) => "null".to_owned(),
        (FieldKind::Scalar(kind), value) => {
            let mut out = Vec::new();
            scalar::write_json(kind, value, &mut out);
            String::from_utf8(out).unwrap()
        }
        (_, value) => format!("{:?}", value.to_value()),
    };
    rows.iter().map(|(_, cell)| text(cell)).collect()
}

#[test]
fn safe_changes_touch_no_document() {
    run(async {
        assert_snapshot!(plain(BEFORE).await, @"version 1, 0 backfilled");
        assert_snapshot!(plain(&format!("# Hello\n{BEFORE}")).await, @r#"
Safe schema: The text changes, its meaning does not.
version 2, 0 backfilled
"#);
        assert_snapshot!(plain(&changed("  age: Int\n", "  age: Int\n  shoe: Int @default(value: 3)\n")).await, @r#"
Safe Person.shoe: Adds the field.
version 2, 0 backfilled
"#);
        assert_snapshot!(plain(&changed("NEW OLD }", "NEW OLD ELDER }")).await, @r#"
Safe State.ELDER: Adds the value.
version 2, 0 backfilled
"#);
        assert_snapshot!(plain(&format!("{BEFORE} type Car @collection {{ id: ID! plate: String! @unique }}")).await, @r#"
Safe Car: Adds the collection.
version 2, 0 backfilled
"#);
    });
}

#[test]
fn new_indexes_cover_existing_records() {
    run(async {
        assert_snapshot!(plain(&changed("  name: String!\n", "  name: String! @unique\n")).await, @r#"
NeedsBackfill Person: Builds the unique key name; rejected if there are duplicates. Reads 3 records.
version 2, 3 backfilled
"#);
        assert_snapshot!(plain(&changed("  age: Int\n", "  age: Int @index\n")).await, @r#"
NeedsBackfill Person: Builds the index age. Reads 3 records.
version 2, 3 backfilled
"#);
        assert_snapshot!(plain(&changed("  nick: String\n", "  nick: String @unique\n")).await, @r#"
NeedsBackfill Person: Builds the unique key nick; rejected if there are duplicates. Reads 3 records.
version 2, 3 backfilled
"#);
        assert_snapshot!(plain(&changed("  age: Int\n", "  age: Int\n  boss: Person @relation(inverse: null)\n")).await, @r#"
NeedsBackfill Person.boss: Adds the relation and its index. Reads 3 records.
version 2, 3 backfilled
"#);
    });
}

#[test]
fn a_unique_key_with_duplicates_is_rolled_back() {
    run(async {
        let (mut fixture, ids) = fixture().await;
        let wanted_sdl = changed("  age: Int\n", "  age: Int @unique\n");
        let Err(Error::Refused(sentence)) = applied(&mut fixture, &wanted_sdl, ApplyOptions::default()).await else {
            panic!()
        };
        assert!(sentence.contains(&id(&fixture, ids[0])) && sentence.contains(&id(&fixture, ids[1])), "{sentence}");
        assert_eq!((fixture.catalog.version, fixture.catalog.sdl.as_str()), (1, BEFORE));
        // IDs allocated by the failed change are not reused.
        let again =
            applied(&mut fixture, &changed("  age: Int\n", "  age: Int @index\n"), ApplyOptions::default()).await;
        assert_eq!(again.unwrap().version, 2);
        let indexes = &fixture.collection("Person").indexes;
        assert!(indexes.iter().all(|index| index.ready) && indexes.last().unwrap().id.0 > 5, "{indexes:?}");
    });
}

#[test]
fn breaking_changes_need_force() {
    run(async {
        assert_snapshot!(plain(&changed("  age: Int\n", "")).await, @r#"
nothing was applied, because this breaks clients or loses data:
Person.age: Deletes age, set in all 3 records. The bytes stay until `vivarium schema purge`.
"#);
        assert_snapshot!(forced(&changed("  age: Int\n", "")).await, @r#"
Breaking Person.age: Deletes age, set in all 3 records. The bytes stay until `vivarium schema purge`.
version 2, 0 backfilled
"#);
        assert_snapshot!(forced(&changed("  age: Int\n", "  age: String\n")).await, @r#"
Breaking Person.age: Changes the type from Int to String. Converts the values of all 3 records; all fit.
version 2, 3 backfilled
"#);
        assert_snapshot!(forced(&changed("  age: Int\n", "  age: BigInt\n")).await, @r#"
Breaking Person.age: Changes the type from Int to BigInt. Values stay as they are.
version 2, 0 backfilled
"#);
        assert_snapshot!(forced(&changed("  age: Int\n", "  years: Int @rename(from: \"age\")\n")).await, @r#"
Breaking Person.years: Renames age to years. Its values stay; operations that name it have to change.
version 2, 0 backfilled
"#);
        assert_snapshot!(forced(&changed("name: String! @unique owner", "name: String! owner")).await, @r#"
Breaking Pet: Removes the unique key name: records can no longer be named by it.
version 2, 0 backfilled
"#);
        assert_snapshot!(forced(&changed("NEW OLD }", "NEW ANCIENT @rename(from: \"OLD\") }")).await, @r#"
Breaking State.ANCIENT: Renames OLD to ANCIENT. Records that hold it keep it.
version 2, 0 backfilled
"#);
        assert_snapshot!(forced(&changed("friends: [Person!]!", "pals: [Person!]! @rename(from: \"friends\")")).await, @r#"
Breaking Person.pals: Renames friends to pals. Its values stay; operations that name it have to change.
version 2, 0 backfilled
"#);
    });
}

#[test]
fn breaking_changes_are_accepted_one_by_one() {
    run(async {
        let (mut fixture, _) = fixture().await;
        let wanted_sdl = changed("  age: Int\n", "").replace("  nick: String\n", "");
        let accept = |coordinates: &[&str]| ApplyOptions {
            accept: coordinates.iter().map(|&coordinate| coordinate.to_owned()).collect(),
            ..ApplyOptions::default()
        };
        for (accepted, left) in [(&["Person.age"][..], "Person.nick"), (&["Person.nick", "Person"], "Person.age")] {
            let Err(Error::Breaking(changes)) = applied(&mut fixture, &wanted_sdl, accept(accepted)).await else {
                panic!()
            };
            assert_eq!(changes.iter().map(|change| change.coordinate.as_str()).collect::<Vec<_>>(), [left]);
            assert_eq!(fixture.catalog.version, 1);
        }
        let all = accept(&["Person.age", "Person.nick", "Car.wheels"]);
        assert_eq!(applied(&mut fixture, &wanted_sdl, all.clone()).await.unwrap().version, 2);
        assert_eq!(applied(&mut fixture, &wanted_sdl, all).await.unwrap().changes, []);
    });
}

#[test]
fn only_the_loss_of_a_stored_value_is_refused_where_clients_may_break() {
    let with_history = changed("Pet @collection", r#"Pet @collection @history(retain: "P1D")"#);
    let expiring = |field: &str| {
        changed(
            "type Pet @collection { id: ID!",
            &format!(r#"type Pet @collection @ttl(field: "ends") {{ id: ID! {field}"#),
        )
    };
    let other_home = changed("type Home {", "type Flat {").replace("home: Home", "home: Flat");
    // Each with the coordinates that lose a value. The fixture has no zip and no friends.
    let edits = [
        (changed("name: String!\n", "name: String\n"), ""),
        (changed("age: Int", r#"years: Int @rename(from: "age")"#), ""),
        (changed("age: Int", "age: String"), ""),
        (changed(" zip: String", ""), ""),
        (changed("  friends: [Person!]!\n", ""), ""),
        (changed("NEW OLD", "NEW"), ""),
        (changed("String! @unique", "String!"), ""),
        (expiring("ends: DateTime"), ""),
        (other_home.clone(), ""),
        (changed("  nick: String\n", "").replace("age: Int", "age: String"), "Person.nick"),
        (changed("nick: String", "nick: Pet"), "Person.nick"),
        (changed("street: String! ", ""), "Home.street"),
        (changed("street: String!", "street: Pet"), "Home.street"),
        (expiring(r#"ends: DateTime! @default(value: "2001-01-01T00:00:00Z")"#), "Pet"),
        (BEFORE.replace("Pet", "Animal"), "Pet"),
    ];
    run(async {
        let options = ApplyOptions { accepts_lossless: true, ..ApplyOptions::default() };
        for (sdl, expected) in edits {
            let (mut fixture, _) = fixture().await;
            let refused = match applied(&mut fixture, &sdl, options.clone()).await {
                Ok(applied) => {
                    assert!(applied.changes.iter().any(|change| change.safety == Safety::Breaking), "{sdl}");
                    Vec::new()
                }
                Err(Error::Breaking(changes)) => Vec::from_iter(changes.into_iter().map(|change| change.coordinate)),
                Err(error) => panic!("{sdl}: {error:?}"),
            };
            assert_eq!(refused.join(" "), expected, "{sdl}");
        }
        let (mut fixture, _) = fixture().await;
        let without_street = other_home.replace("street: String! ", "");
        assert!(matches!(applied(&mut fixture, &without_street, options.clone()).await, Err(Error::Refused(_))));
        applied(&mut fixture, &with_history, options.clone()).await.unwrap();
        assert!(matches!(applied(&mut fixture, BEFORE, options).await, Err(Error::Breaking(_))));
    });
}

#[test]
fn a_plan_describes_data_effects_and_suggests_renames() {
    run(async {
        assert_snapshot!(plain(&changed("  age: Int\n", "  years: Int!\n")).await, @r#"
nothing was applied, because this breaks clients or loses data:
Person.age: Deletes age, set in all 3 records. The bytes stay until `vivarium schema purge`. Was it renamed? Then write @rename(from: "age") at years.
Person.years: Adds the field as required, so every create must set it. This is rejected if there are records: make the field optional, or add @default.
"#);
        assert_snapshot!(plain(&changed("  age: Int\n", "  size: Float\n")).await, @r#"
nothing was applied, because this breaks clients or loses data:
Person.age: Deletes age, set in all 3 records. The bytes stay until `vivarium schema purge`.
"#);
        assert_snapshot!(plain(&changed("NEW OLD }", "NEW ANCIENT }")).await, @r#"
nothing was applied, because this breaks clients or loses data:
State.OLD: Removes the value; rejected if a record holds it. Was it renamed? Then write @rename(from: "OLD") at ANCIENT.
"#);
        assert_snapshot!(plain(&BEFORE.replace("Pet", "Animal")).await, @r#"
nothing was applied, because this breaks clients or loses data:
Pet: Deletes Pet and its 2 records. Was it renamed? Then write @rename(from: "Pet") at Animal.
Person.pets: Changes the type from [Pet!]! to [Animal!]!. Related records are disconnected.
"#);
        assert_snapshot!(described("type Todo { text: String }", ApplyOptions { dry_run: true, ..ApplyOptions::default() }).await, @r#"
Breaking Person: Deletes Person and its 3 records.
Breaking Pet: Deletes Pet and its 2 records.
Breaking Home: Removes the type.
Safe Todo: Adds the type.
Breaking State: Removes the enum.
Safe schema: No type is a collection, so no record can be stored. Write: type Todo @collection { ... }
version 2, 0 backfilled
"#);
    });
}

#[test]
fn required_fields_are_filled_or_refused() {
    run(async {
        assert_snapshot!(forced(&changed("  age: Int\n", "  age: Int\n  shoe: Int!\n")).await, @"The data does not fit the schema; nothing was applied. Person #0 has no shoe, which is required now: give it one first, or declare a @default. Person #1 has no shoe, which is required now: give it one first, or declare a @default. Person #2 has no shoe, which is required now: give it one first, or declare a @default.");
        assert_snapshot!(plain(&changed("  age: Int\n", "  age: Int\n  shoe: Int! @default(value: 42) @index\n")).await, @r#"
NeedsBackfill Person.shoe: Adds the field. Existing records get the default. Reads 3 records.
NeedsBackfill Person: Builds the index shoe. Reads 3 records.
version 2, 3 backfilled
"#);
        assert_snapshot!(forced(&changed("  nick: String\n", "  nick: String!\n")).await, @"The data does not fit the schema; nothing was applied. Person #1 has no nick, which is required now: give it one first, or declare a @default. Person #2 has no nick, which is required now: give it one first, or declare a @default.");
        assert_snapshot!(plain(&changed("  nick: String\n", "  nick: String! @default(value: \"none\")\n")).await, @r#"
NeedsBackfill Person.nick: Changes the type from String to String!. Records without a value get the default.
Safe Person.nick: Changes the default of new records.
version 2, 3 backfilled
"#);
        assert_snapshot!(plain(&changed("zip: String }", "zip: String! @default(value: \"0\") floor: Int! @default(value: 1) }")).await, @r#"
NeedsBackfill Home.zip: Changes the type from String to String!. Records without a value get the default.
Safe Home.zip: Changes the default of new records.
NeedsBackfill Home.floor: Adds the field. Existing records get the default.
version 2, 3 backfilled
"#);
        assert_snapshot!(forced(&changed("zip: String }", "zip: String! }")).await, @"The data does not fit the schema; nothing was applied. Person #0 has no zip, which is required now: give it one first, or declare a @default. This is inside home. Person #1 has no zip, which is required now: give it one first, or declare a @default. This is inside home. Person #2 has no zip, which is required now: give it one first, or declare a @default. This is inside home.");
        assert_snapshot!(forced(&changed("NEW OLD }", "OLD }").replace("value: NEW", "value: OLD")).await, @"The data does not fit the schema; nothing was applied. Person #0 holds a value in state that the enum no longer has. Person #1 holds a value in state that the enum no longer has. Person #2 holds a value in state that the enum no longer has.");
        assert_snapshot!(plain(&changed("  age: Int\n", "  age: Int @check(expr: { lt: 5 }, message: \"Too old.\")\n")).await, @"The data does not fit the schema; nothing was applied. Person #0 breaks a @check of Person.age: Too old. Person #1 breaks a @check of Person.age: Too old. Person #2 breaks a @check of Person.age: Too old.");
        assert_snapshot!(plain(&changed("  age: Int\n", "  age: Int @check(expr: { lt: 50 })\n")).await, @r#"
NeedsBackfill Person.age: Adds a @check; rejected if a record violates it. Reads 3 records.
version 2, 0 backfilled
"#);
    });
}

#[test]
fn backfilled_values_are_stored_and_indexed() {
    run(async {
        let (mut fixture, _) = fixture().await;
        let wanted_sdl = changed(
            "  nick: String\n",
            "  nick: String! @default(value: \"none\") @index\n  seen: DateTime! @updatedAt\n",
        );
        applied(&mut fixture, &wanted_sdl, ApplyOptions::default()).await.unwrap();
        assert_eq!(column(&fixture, "nick").await, ["\"a\"", "\"none\"", "\"none\""]);
        assert!(column(&fixture, "seen").await.iter().all(|seen| seen.starts_with("\"20")));
    });
}

#[test]
fn renames_keep_values_and_links() {
    run(async {
        let (mut fixture, _) = fixture().await;
        let people = fixture.collection("Person").id;
        let wanted_sdl = BEFORE
            .replace("Person", "Human")
            .replace("type Human @collection", "type Human @collection @rename(from: \"Person\")");
        let wanted_sdl = wanted_sdl.replace("  name: String!\n", "  title: String! @rename(from: \"name\")\n");
        applied(&mut fixture, &wanted_sdl, ApplyOptions { force: true, ..ApplyOptions::default() }).await.unwrap();
        assert_eq!(fixture.collection("Human").id, people);
        let field = fixture.collection("Human").field_named("title").unwrap().id;
        let rows = fixture.rows(Space::Document, key::documents(DATABASE, people)).await;
        let titles: Vec<_> =
            rows.iter().map(|(_, cell)| Document::trusted(&cell.value).field(field).to_value()).collect();
        assert_eq!(format!("{titles:?}"), r#"[String("Ann"), String("Bob"), String("Cid")]"#);
        // The directive may stay: a completed rename is not repeated.
        let again = applied(&mut fixture, &format!("{wanted_sdl}\n# later"), ApplyOptions::default()).await.unwrap();
        assert_eq!(again.changes.len(), 1);
        assert_eq!(fixture.collection("Human").id, people);
    });
}

#[test]
fn dropped_collections_and_indexes_are_deleted() {
    run(async {
        let (mut fixture, _) = fixture().await;
        let pets = fixture.collection("Pet").id;
        let wanted_sdl = changed("  pets: [Pet!]! @relation(inverse: \"owner\", onDelete: SET_NULL)\n", "");
        let wanted_sdl = &wanted_sdl[..wanted_sdl.find("type Pet").unwrap()];
        applied(&mut fixture, wanted_sdl, ApplyOptions { force: true, ..ApplyOptions::default() }).await.unwrap();
        assert!(fixture.rows(Space::Document, key::documents(DATABASE, pets)).await.is_empty());
        let people = fixture.collection("Person").id;
        assert_eq!(fixture.rows(Space::Document, key::documents(DATABASE, people)).await.len(), 3);
        let owners: Vec<u32> = fixture.collection("Person").indexes.iter().map(|index| index.id.0).collect();
        let everything = vivarium_storage::KeyRange { start: [0].into(), end: [255].into() };
        for (row, _) in fixture.rows(Space::Index, everything).await {
            let index = u32::from_be_bytes(row[4..8].try_into().unwrap());
            assert!(owners.contains(&index), "an entry of index {index} is left");
        }
    });
}

#[test]
fn a_dry_run_and_a_wrong_version_change_nothing() {
    run(async {
        let (mut fixture, _) = fixture().await;
        let wanted_sdl = changed("  age: Int\n", "  age: String\n");
        let dry = applied(&mut fixture, &wanted_sdl, ApplyOptions { dry_run: true, ..ApplyOptions::default() })
            .await
            .unwrap();
        assert_eq!((dry.version, dry.changes.len(), fixture.catalog.version), (2, 1, 1));
        let twins = ApplyOptions { dry_run: true, ..ApplyOptions::default() };
        let wish_unique = changed("  age: Int\n", "  age: Int @unique\n");
        let Err(Error::Refused(sentence)) = applied(&mut fixture, &wish_unique, twins).await else { panic!() };
        assert!(sentence.contains("have the same age"), "{sentence}");
        let wrong = ApplyOptions { expected_version: Some(4), force: true, ..ApplyOptions::default() };
        let Err(Error::VersionMismatch { expected: 4, found: 1 }) = applied(&mut fixture, &wanted_sdl, wrong).await
        else {
            panic!()
        };
        let Err(Error::Schema(errors)) = applied(&mut fixture, "type", ApplyOptions::default()).await else { panic!() };
        assert_eq!(errors.len(), 1);
    });
}

#[test]
fn many_documents_are_filled_in_batches() {
    run(async {
        let mut fixture = TestNode::open(BEFORE).await;
        let collection = fixture.collection("Person");
        for chunk in 0..4 {
            let people = (0..250).map(|at| input(json!({ "name": format!("p{chunk}-{at}") }))).collect::<Vec<_>>();
            fixture.write(async |writer: &mut Writer<'_>| writer.create(collection, &people, &[]).await).await.unwrap();
        }
        let wanted_sdl = changed("  name: String!\n", "  name: String! @unique\n  shoe: Int! @default(value: 42)\n");
        let done = applied(&mut fixture, &wanted_sdl, ApplyOptions::default()).await.unwrap();
        assert_eq!(done.backfilled, 1000);
        assert!(column(&fixture, "shoe").await.iter().all(|shoe| shoe == "42"));
    });
}

#[test]
fn a_change_reports_progress() {
    run(async {
        let fixture = TestNode::open(BEFORE).await;
        let collection = fixture.collection("Person");
        for chunk in 0..3 {
            let people = (0..200).map(|at| input(json!({ "name": format!("p{chunk}-{at}") }))).collect::<Vec<_>>();
            fixture.write(async |writer: &mut Writer<'_>| writer.create(collection, &people, &[]).await).await.unwrap();
        }
        let wanted_sdl = changed("  name: String!\n", "  name: String! @unique\n  shoe: Int! @default(value: 42)\n");
        let (report, mut seen) = (ProgressReport::default(), Vec::new());
        let mut applying =
            std::pin::pin!(apply(&fixture.node, DATABASE, &report, &wanted_sdl, ApplyOptions::default()));
        std::future::poll_fn(|context| {
            let polled = applying.as_mut().poll(context);
            if let Some(progress) = report.read() {
                assert_eq!((progress.collection.as_str(), progress.of.rows, progress.of.whole), ("Person", 600, true));
                let state = (progress.step, progress.records);
                if seen.last() != Some(&state) {
                    seen.push(state);
                }
            }
            polled
        })
        .await
        .unwrap();
        // Whether the beginning of a step is seen depends on whether its first batch waits for something.
        let steps = |step| {
            let records = seen.iter().filter(|(at, records)| *at == step && *records > 0).map(|(_, records)| *records);
            records.collect::<Vec<_>>()
        };
        assert_eq!(steps(SchemaChangeStep::Fill), [256, 512, 600]);
        assert_eq!(steps(SchemaChangeStep::Check), [256, 512, 600]);
    });
}

#[test]
fn a_killed_change_continues_at_its_resume_point() {
    run(async {
        let mut fixture = many_people(BEFORE, 3_000).await;
        let wanted_sdl = changed("  name: String!\n", "  name: String! @unique\n  shoe: Int! @default(value: 42)\n");
        let (report, again) = (ProgressReport::default(), ProgressReport::default());
        let filled =
            |report: &ProgressReport| report.read().filter(|at| at.step == SchemaChangeStep::Fill).map(|at| at.records);
        let applying = apply(&fixture.node, DATABASE, &report, &wanted_sdl, ApplyOptions::default());
        interrupted(applying, || filled(&report) >= Some(700)).await;
        let done = filled(&report).unwrap();
        assert!(done < 3_000, "{done}");

        interrupted(resume(&fixture.node, DATABASE, &again), || filled(&again).is_some()).await;
        assert!(filled(&again) >= Some(done), "{:?} after {done}", filled(&again));
        let applied = applied(&mut fixture, &wanted_sdl, ApplyOptions::default()).await.unwrap();
        assert_eq!((applied.version, applied.changes.len()), (2, 0), "it was finished first");
        assert!(column(&fixture, "shoe").await.iter().all(|shoe| shoe == "42"));
    });
}

#[test]
fn cleanup_does_not_rescan_deleted_rows() {
    run(async {
        // A marker would delete a larger index at once.
        const ROWS: usize = 1_000;
        let indexed = changed("  age: Int\n", "  age: Int @index\n");
        let fixture = many_people(&indexed, ROWS).await;
        let entries = key::index(DATABASE, fixture.collection("Person").indexes[0].id);
        let all = fixture.rows(Space::Index, KeyRange::prefix(&entries)).await;
        assert_eq!(all.len(), ROWS);
        // Interrupt it one step later each time, until it is half done.
        for steps in 1.. {
            let report = ProgressReport::default();
            let mut count = 0;
            interrupted(apply(&fixture.node, DATABASE, &report, BEFORE, ApplyOptions::default()), || {
                count += 1;
                count >= steps
            })
            .await;
            if left(&fixture, Space::Index, &entries).await < ROWS {
                break;
            }
        }
        assert!(left(&fixture, Space::Index, &entries).await > 0, "it was interrupted half way");
        let mut transaction = fixture.node.begin(Consistency::Strong, deadline()).await.unwrap();
        transaction.put(Space::Index, all[0].0.clone().into(), Vec::new());
        transaction.commit(CommitOptions::default(), deadline()).await.unwrap();
        resume(&fixture.node, DATABASE, &ProgressReport::default()).await.unwrap();
        assert_eq!(left(&fixture, Space::Index, &entries).await, 1, "it went on behind the last entry that was gone");
    });
}

#[test]
fn only_newer_refuses_a_superseded_schema() {
    run(async {
        let (mut fixture, _) = fixture().await;
        let only_newer = || ApplyOptions { only_newer: true, ..ApplyOptions::default() };
        let (first, second) = (format!("# 1\n{BEFORE}"), changed("  age: Int\n", "  age: Int @index\n"));
        applied(&mut fixture, &first, only_newer()).await.unwrap();
        applied(&mut fixture, &second, only_newer()).await.unwrap();
        assert_eq!(applied(&mut fixture, &second, only_newer()).await.unwrap().changes, []);
        let Err(Error::Outdated { version: 2, found: 3 }) = applied(&mut fixture, &first, only_newer()).await else {
            panic!()
        };
        assert_eq!(fixture.catalog.sdl, second);
        applied(&mut fixture, &first, ApplyOptions::default()).await.unwrap();
        assert_eq!(fixture.catalog.sdl, first);
    });
}

#[test]
fn an_interrupted_change_is_finished_when_the_database_opens() {
    run(async {
        let (mut fixture, _) = fixture().await;
        let wanted_sdl = changed("  age: Int\n", "  age: Int @index\n  shoe: Int! @default(value: 42)\n");
        let report = ProgressReport::default();
        // The future is dropped at each of its await points in turn, to simulate a crash.
        for steps in 1.. {
            let mut applying =
                std::pin::pin!(apply(&fixture.node, DATABASE, &report, &wanted_sdl, ApplyOptions::default()));
            let mut left = steps;
            let done = std::future::poll_fn(|context| {
                left -= 1;
                match applying.as_mut().poll(context) {
                    std::task::Poll::Ready(applied) => std::task::Poll::Ready(Some(applied)),
                    std::task::Poll::Pending if left == 0 => std::task::Poll::Ready(None),
                    std::task::Poll::Pending => std::task::Poll::Pending,
                }
            })
            .await;
            if let Some(done) = done {
                done.unwrap();
                break;
            }
            resume(&fixture.node, DATABASE, &report).await.unwrap();
        }
        applied(&mut fixture, &wanted_sdl, ApplyOptions::default()).await.unwrap();
        assert_eq!(fixture.catalog.version, 2);
        assert_eq!(column(&fixture, "shoe").await, ["42", "42", "42"]);
        // A commit that lands after the drop is not lost either, as applying the same schema again shows.
        let mut transaction = fixture.node.begin(Consistency::Strong, deadline()).await.unwrap();
        transaction.put(Space::KeyValue, [1].into(), vec![1]);
        transaction.commit(CommitOptions::default(), deadline()).await.unwrap();
    });
}
