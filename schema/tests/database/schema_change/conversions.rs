//! Field type changes: every pair of types, with the results for edge-case values.

use crate::fixtures::node::{TestNode, run};
use insta::assert_snapshot;
use serde_json::{Value as Json, json};
use std::fmt::Write;
use vivarium_schema::database::{ApplyOptions, Error, verify};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::DatabaseId;

/// Types, with values as they are written in an operation.
const TYPES: [(&str, &[&str]); 21] = [
    (
        "String",
        &[
            "\"7\"",
            "\"007\"",
            "\"2.50\"",
            "\"true\"",
            "\"SAD\"",
            "\"DE\"",
            "\"ann@example.com\"",
            "\"2024-02-29\"",
            "\"\"",
        ],
    ),
    ("ID", &["\"7\"", "\"x\""]),
    ("Int", &["0", "1", "-2147483648"]),
    ("Float", &["0.1", "1.0", "3.0", "1e300"]),
    ("Boolean", &["true", "false"]),
    ("BigInt", &["7", "\"9007199254740993\""]),
    ("Decimal", &["\"7.00\"", "\"0.1\"", "\"1234567890.123456789\""]),
    ("DateTime", &["\"2024-02-29T00:00:00Z\"", "\"2024-02-29T12:30:00Z\""]),
    ("Date", &["\"2024-02-29\""]),
    ("Duration", &["\"PT90M\""]),
    ("UUID", &["\"0190163d-8694-739b-aea5-966c26f8ad91\""]),
    ("Bytes", &["\"3q2+7w==\""]),
    ("JSON", &["7", "\"SAD\"", "[1, 2]", "{ a: 1 }", "true"]),
    ("Email", &["\"ann@example.com\""]),
    ("CountryCode", &["\"DE\""]),
    ("Mood", &["SAD", "GLAD"]),
    ("Weather", &["SAD", "WET"]),
    ("Box", &["{ a: 1 }"]),
    ("[Int]", &["[]", "[5]", "[1, null, 2]"]),
    ("[String!]", &["[\"5\"]", "[\"a\", \"b\"]"]),
    ("[Mood!]", &["[SAD]", "[SAD, GLAD]"]),
];

const OTHERS: &str = "enum Mood { SAD GLAD } enum Weather { WET SAD } type Box { a: Int }";

fn sdl(kind: &str) -> String {
    // All types stay, whichever is used.
    format!(
        "type Thing @collection {{ id: ID! n: Int! @unique v: {kind} }} \
         type Other @collection {{ id: ID! mood: Mood weather: Weather box: Box }} {OTHERS}"
    )
}

async fn ask(database: &Database, query: &str) -> Json {
    let request = Request { query: query.to_owned(), ..Request::default() };
    let response = database.execute(request.into(), &Session::admin()).await;
    let answer: Json = serde_json::from_slice(&response.body).unwrap();
    assert!(answer["errors"].is_null(), "{query}: {answer}");
    answer["data"].clone()
}

async fn values(database: &Database, kind: &str) -> Vec<String> {
    let selection = if kind == "Box" { "v { a }" } else { "v" };
    let data = ask(database, &format!("{{ things(orderBy: {{ n: ASC }}) {{ nodes {{ {selection} }} }} }}")).await;
    data["things"]["nodes"].as_array().unwrap().iter().map(|node| node["v"].to_string()).collect()
}

#[test]
#[ignore = "make long"]
fn long_every_pair_of_types_converts_what_has_an_equal() {
    run(async {
        let fixture = TestNode::open("").await;
        let mut table = String::new();
        let mut number = 1;
        for (from, written) in TYPES {
            for (to, _) in TYPES.iter().filter(|(to, _)| *to != from) {
                number += 1;
                let database = DatabaseId(number);
                let database = Database::open(fixture.node.clone(), database, Limits::default()).await.unwrap();
                database.apply_schema(&sdl(from), ApplyOptions::default()).await.unwrap();
                let creates: Vec<String> = written
                    .iter()
                    .enumerate()
                    .map(|(n, value)| {
                        format!("c{n}: createThing(data: {{ n: {n}, v: {value} }}) {{ commit {{ version }} }}")
                    })
                    .collect();
                ask(&database, &format!("mutation {{ {} }}", creates.join(" "))).await;
                let before = values(&database, from).await;
                let accepted = ApplyOptions { accept: vec!["Thing.v".to_owned()], ..ApplyOptions::default() };
                let applied = database.apply_schema(&sdl(to), accepted).await;
                if let Err(error) = &applied {
                    assert!(
                        matches!(error, Error::Refused(sentence) if sentence.contains("Thing ")),
                        "{from} to {to}: {error:?}"
                    );
                    assert_eq!(values(&database, from).await, before, "what is refused changes nothing");
                    let forced = ApplyOptions { force: true, ..ApplyOptions::default() };
                    database.apply_schema(&sdl(to), forced).await.unwrap();
                }
                let after = values(&database, to).await;
                let nulls = |value: &str| value.matches("null").count();
                let is_lost =
                    |before: &str, after: &str| before != "null" && after == "null" || nulls(after) > nulls(before);
                let lost = before.iter().zip(&after).any(|(before, after)| is_lost(before, after));
                assert_eq!(lost, applied.is_err(), "{from} to {to}: {before:?} {after:?} {applied:?}");
                assert_eq!(verify(&fixture.node, database.id()).await.unwrap().problems, Vec::<String>::new());
                if after.iter().any(|value| value != "null") {
                    writeln!(table, "{from} to {to}: {}", after.join("  ")).unwrap();
                }
            }
        }
        assert_snapshot!(table);
    });
}

#[test]
fn conversions_keep_indexes_checks_and_defaults() {
    run(async {
        let fixture = TestNode::open("").await;
        let database = Database::open(fixture.node.clone(), DatabaseId(2), Limits::default()).await.unwrap();
        let sdl = |kind: &str, default: &str| {
            format!(
                "type Item @collection @index(fields: [\"size\", \"code\"]) {{ id: ID! code: {kind}! @unique size: Int \
                 price: {kind}! @default(value: {default}) @check(expr: {{ gte: {default} }}) \
                 double: {kind} @computed(expr: \"price + price\") @index parts: [Part!]! @default(value: []) }} \
                 type Part {{ no: {kind}! }}"
            )
        };
        database.apply_schema(&sdl("Int", "3"), ApplyOptions::default()).await.unwrap();
        let creates: Vec<String> = (0..300)
            .map(|n| format!("{{ code: {n}, size: {}, price: {}, parts: [{{ no: {n} }}] }}", n % 5, n + 3))
            .collect();
        ask(&database, &format!("mutation {{ createItems(data: [{}]) {{ affectedCount }} }}", creates.join(" "))).await;
        let force = ApplyOptions { force: true, ..ApplyOptions::default() };
        database.apply_schema(&sdl("Decimal", "3"), force).await.unwrap();
        let found = ask(
            &database,
            "{ item(by: { code: \"7\" }) { code price double parts { no } } \
               items(where: { double: { gte: \"600\" } }) { totalCount } }",
        )
        .await;
        assert_eq!(
            found.to_string(),
            r#"{"item":{"code":"7","price":"10","double":"20","parts":[{"no":"7"}]},"items":{"totalCount":3}}"#
        );
        assert_eq!(verify(&fixture.node, database.id()).await.unwrap().problems, Vec::<String>::new());
    });
}

#[test]
fn values_lost_by_force_are_counted_and_never_defaulted() {
    run(async {
        let fixture = TestNode::open("").await;
        let force = || ApplyOptions { force: true, ..ApplyOptions::default() };
        let mut number = 1;
        for (from, held, to, expected) in [
            ("String", r#"["1", "x"]"#, "Int", Some(json!([1, null]))),
            ("String", r#"["1", "x"]"#, "Int! @default(value: 0)", None),
            ("[String]", r#"[["1", "x"], ["2"]]"#, "[Int]", Some(json!([[1, null], [2]]))),
            ("[String]", r#"[["1", "x"], ["2"]]"#, "[Int!]", Some(json!([null, [2]]))),
        ] {
            number += 1;
            let database = Database::open(fixture.node.clone(), DatabaseId(number), Limits::default()).await.unwrap();
            let sdl = |kind: &str| format!("type Thing @collection {{ id: ID! n: Int! @unique v: {kind} }}");
            database.apply_schema(&sdl(from), ApplyOptions::default()).await.unwrap();
            let held: Vec<Json> = serde_json::from_str(held).unwrap();
            for (n, value) in held.iter().enumerate() {
                ask(
                    &database,
                    &format!("mutation {{ createThing(data: {{ n: {n}, v: {value} }}) {{ thing {{ id }} }} }}"),
                )
                .await;
            }
            let applied = database.apply_schema(&sdl(to), force()).await;
            let Some(expected) = expected else {
                assert!(matches!(&applied, Err(Error::Refused(sentence)) if sentence.contains("\"x\"")), "{applied:?}");
                continue;
            };
            let described = &applied.unwrap().changes[0].description;
            assert!(
                described.ends_with("Converts the values of all 2 records; 1 does not fit and becomes null."),
                "{described}"
            );
            let found = ask(&database, "{ things(orderBy: { n: ASC }) { nodes { v } } }").await;
            let found: Vec<Json> =
                found["things"]["nodes"].as_array().unwrap().iter().map(|node| node["v"].clone()).collect();
            assert_eq!(json!(found), expected);
        }
    });
}

#[test]
fn precision_applies_to_existing_values() {
    run(async {
        let fixture = TestNode::open("").await;
        let database = Database::open(fixture.node.clone(), DatabaseId(2), Limits::default()).await.unwrap();
        let sdl = |more: &str| format!("type Item @collection {{ id: ID! price: Decimal {more} @index }}");
        database.apply_schema(&sdl(""), ApplyOptions::default()).await.unwrap();
        ask(&database, "mutation { createItem(data: { price: \"1.5\" }) { item { id } } }").await;
        for (more, expected) in
            [("@precision(digits: 6, scale: 2)", "1.50"), ("@precision(digits: 9, scale: 4)", "1.5000")]
        {
            database.apply_schema(&sdl(more), ApplyOptions::default()).await.unwrap();
            assert_eq!(ask(&database, "{ items { nodes { price } } }").await["items"]["nodes"][0]["price"], expected);
        }
        assert_eq!(verify(&fixture.node, database.id()).await.unwrap().problems, Vec::<String>::new());
    });
}

#[test]
fn a_new_sequence_starts_after_existing_numbers() {
    run(async {
        let fixture = TestNode::open("").await;
        let database = Database::open(fixture.node.clone(), DatabaseId(2), Limits::default()).await.unwrap();
        let sdl = |more: &str| format!("type Bill @collection {{ id: ID! no: Int! @unique {more} }}");
        database.apply_schema(&sdl(""), ApplyOptions::default()).await.unwrap();
        ask(&database, "mutation { createBills(data: [{ no: 1 }, { no: 7 }, { no: 2 }]) { affectedCount } }").await;
        database.apply_schema(&sdl("@autoIncrement"), ApplyOptions::default()).await.unwrap();
        let create = "mutation { createBill(data: {}) { bill { no } } }";
        assert_eq!(ask(&database, create).await["createBill"]["bill"]["no"], 8);
        ask(&database, "mutation { updateBill(by: { no: 1 }, data: { no: 9 }) { bill { no } } }").await;
        assert_eq!(ask(&database, create).await["createBill"]["bill"]["no"], 10);
    });
}

#[test]
fn a_sequence_survives_a_type_change() {
    run(async {
        let fixture = TestNode::open("").await;
        let database = Database::open(fixture.node.clone(), DatabaseId(2), Limits::default()).await.unwrap();
        let sdl = |kind: &str| {
            format!("type Bill @collection {{ id: ID! number: {kind}! @autoIncrement(start: 10) @unique }}")
        };
        database.apply_schema(&sdl("BigInt"), ApplyOptions::default()).await.unwrap();
        let create = "mutation { createBill(data: {}) { bill { number } } }";
        assert_eq!(ask(&database, create).await["createBill"]["bill"]["number"], "10");
        database.apply_schema(&sdl("Int"), ApplyOptions { force: true, ..ApplyOptions::default() }).await.unwrap();
        let next = ask(&database, create).await["createBill"]["bill"]["number"].as_i64().unwrap();
        assert!(next > 10, "{next}");
    });
}

/// A database with things that have a name and a number.
async fn things(fixture: &TestNode, number: u32, fields: &str) -> (Database, impl Fn(&str) -> String) {
    let database = Database::open(fixture.node.clone(), DatabaseId(number), Limits::default()).await.unwrap();
    let sdl = |fields: &str| {
        format!(
            "type Thing @collection {{ id: ID! name: String! @unique n: Int {fields} }} \
             type Place @collection {{ id: ID! name: String! @unique }}"
        )
    };
    database.apply_schema(&sdl(fields), ApplyOptions::default()).await.unwrap();
    let creates = "a: createThing(data: { name: \"a\", n: 7 }) { thing { id } } b: createThing(data: { name: \"b\" }) { thing { id } }";
    ask(&database, &format!("mutation {{ {creates} }}")).await;
    (database, sdl)
}

async fn column(database: &Database, field: &str) -> Json {
    let data = ask(database, &format!("{{ things(orderBy: {{ name: ASC }}) {{ nodes {{ {field} }} }} }}")).await;
    data["things"]["nodes"].as_array().unwrap().iter().map(|node| node[field].clone()).collect()
}

#[test]
fn a_formerly_computed_field_keeps_its_values() {
    run(async {
        let fixture = TestNode::open("").await;
        for (number, stored) in [(2, ""), (3, ", stored: true")] {
            let computed = format!("twice: Int @computed(expr: \"n * 2\"{stored}) @index");
            let (database, sdl) = things(&fixture, number, &computed).await;
            let plain = database.apply_schema(&sdl("twice: Int @index"), ApplyOptions::default()).await.unwrap();
            let said = "No longer computes the field: records keep the values that they have now. Reads 2 records.";
            assert_eq!(plain.changes[0].description, said);
            assert_eq!(column(&database, "twice").await, json!([14, null]));
            let change = "mutation { updateThing(by: { name: \"a\" }, data: { n: 1 }) { thing { twice } } }";
            assert_eq!(ask(&database, change).await["updateThing"]["thing"]["twice"], 14);
            // The other way round, they are replaced.
            let applied = database.apply_schema(&sdl(&computed), ApplyOptions::default()).await;
            let Err(Error::Breaking(changes)) = applied else { panic!("{applied:?}") };
            assert!(changes[0].description.ends_with("Replaces the values of 1 of 2 records."), "{changes:?}");
            let accepted = ApplyOptions { accept: vec!["Thing.twice".to_owned()], ..ApplyOptions::default() };
            database.apply_schema(&sdl(&computed), accepted).await.unwrap();
            assert_eq!(column(&database, "twice").await, json!([2, null]));
            assert_eq!(verify(&fixture.node, database.id()).await.unwrap().problems, Vec::<String>::new());
        }
    });
}

#[test]
fn a_string_is_not_converted_to_a_relation() {
    run(async {
        let fixture = TestNode::open("").await;
        let (database, sdl) = things(&fixture, 2, "place: String").await;
        let said = "mutation { updateThing(by: { name: \"a\" }, data: { place: \"Rome\" }) { thing { id } } }";
        ask(&database, said).await;
        let accepted = || ApplyOptions { accept: vec!["Thing.place".to_owned()], ..ApplyOptions::default() };
        let refused = database.apply_schema(&sdl("place: Place!"), accepted()).await;
        let Err(Error::Refused(sentence)) = refused else { panic!("{refused:?}") };
        assert!(sentence.contains("holds a value in place that leads to no Place"), "{sentence}");
        let applied = database.apply_schema(&sdl("place: Place"), accepted()).await.unwrap();
        let said = "Changes the type from String to Place. No conversion exists: deletes its values in 1 of 2 records. \
                    The bytes stay until `vivarium schema purge`.";
        assert_eq!(applied.changes[0].description, said);
    });
}
