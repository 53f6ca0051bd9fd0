//! A list without a size is whole, or its operation fails. `extend schema @strict` rejects such a list.

use crate::live::fixture::*;
use serde_json::json;
use vivarium_schema::database::{ApplyOptions, Error, Safety};
use vivarium_schema::plan::Limits;

const BOARD: &str = r#"
    type Lane @collection @history(retain: "P1D") {
      id: ID! name: String! @unique size: Int cards: [Card!]! @relation(inverse: "lane")
    }
    type Card @collection { id: ID! rank: Int title: String @search lane: Lane @relation(inverse: "cards") }
    type Tag @collection { id: ID! }
    union Item = Tag | Card"#;
const STRICT: &str = " extend schema @strict";

/// Lists with one item for each card, with their names and their places in the data.
const UNSIZED: &[(&str, &str, &str)] = &[
    ("{ cards { nodes { id } } }", "cards", "/cards/nodes"),
    ("{ all: cards { totalCount edges { cursor } } }", "all", "/all/edges"),
    ("query ($n: Int) { cards(first: $n) { nodes { id } } }", "cards", "/cards/nodes"),
    ("{ cards { nodes { id } pageInfo { startCursor hasPreviousPage } } }", "cards", "/cards/nodes"),
    ("{ lanes(first: 1) { nodes { cards { nodes { id } } } } }", "cards", "/lanes/nodes/0/cards/nodes"),
    ("{ items { nodes { __typename } } }", "items", "/items/nodes"),
    ("{ cards { groups(by: { rank: true }) { key { rank } } } }", "cards.groups", "/cards/groups"),
    ("{ cards { groups(by: { lane: true }, first: 1) { nodes { id } } } }", "nodes", "/cards/groups/0/nodes"),
    (r#"{ laneHistory(by: { name: "a" }) { kind } }"#, "laneHistory", "/laneHistory"),
    (
        r#"mutation { updateLane(by: { name: "a" }, data: {}) { lane { cards { nodes { id } } } } }"#,
        "cards",
        "/updateLane/lane/cards/nodes",
    ),
];

/// Lists of two cards, whatever their number.
const PAGED: &[&str] = &[
    "{ cards(first: 2) { nodes { id } } }",
    "{ cards(last: 2) { nodes { id } } }",
    "query ($n: Int = 2) { cards(first: $n) { nodes { id } } }",
    "{ cards { nodes { id } pageInfo { hasNextPage } } }",
    "{ cards: items { nodes { __typename } pageInfo { endCursor } } }",
];
const RANKED: &[&str] =
    &[r#"{ cards(search: { text: "fern" }) { nodes { id } } }"#, "{ cards(orderBy: { _random: 1 }) { nodes { id } } }"];

/// One lane with three cards and three versions. A page has two items by default, and at most three.
async fn board() -> Server {
    let server = Server::with(BOARD, Limits { page_default: 2, page_max: 3, ..Limits::default() }).await;
    create(&server.database, "Lane", "a", r#"cards: { create: [{ rank: 1, title: "fern" }] }"#).await;
    add_card(&server, 2).await;
    add_card(&server, 3).await;
    server
}

/// Also writes a version of the lane, which keeps its name.
async fn add_card(server: &Server, rank: usize) {
    let card = format!(r#"cards: {{ create: [{{ rank: {rank}, title: "fern" }}] }}"#);
    update(&server.database, "Lane", "a", &format!("size: {rank} {card}")).await;
}

fn length(response: &Json, place: &str) -> usize {
    response["data"].pointer(place).and_then(Json::as_array).unwrap_or_else(|| panic!("{response}")).len()
}

#[tokio::test]
async fn a_list_without_a_size_is_whole_or_fails() {
    let server = board().await;
    for (operation, _, place) in UNSIZED {
        assert_eq!(length(&server.ask(operation, json!({})).await, place), 3, "{operation}");
    }

    add_card(&server, 4).await;
    for (operation, name, _) in UNSIZED {
        let expected = format!("\"{name}\" has no size and more than 3 items (limits.page_max). Add first to it");
        assert_error(&server.ask(operation, json!({})).await, "PAGE_TOO_LARGE", &expected);
    }
    for operation in PAGED.iter().chain(RANKED) {
        assert_eq!(length(&server.ask(operation, json!({})).await, "/cards/nodes"), 2, "{operation}");
    }
}

#[tokio::test]
async fn nested_lists_without_a_size_are_charged_for_what_they_read() {
    let server = Server::with(BOARD, Limits { cost_max: 30, ..Limits::default() }).await;
    let cards = format!("cards: {{ create: [{}] }}", "{} ".repeat(25));
    create(&server.database, "Lane", "a", &cards).await;
    let response = server.ask("{ lanes { nodes { name cards { nodes { id } } } } }", json!({})).await;
    assert_eq!(length(&response, "/lanes/nodes/0/cards/nodes"), 25);
    assert_eq!(response["extensions"]["cost"], 26);
}

#[tokio::test]
async fn the_entries_of_a_bucket_are_whole_or_fail_without_has_more() {
    let server = Server::open(BOARD).await;
    let put = async |keys: std::ops::Range<usize>| {
        let fields = keys.map(|key| format!(r#"k{key}: putKv(bucket: "b", key: "{key}", value: 1) {{ existed }} "#));
        let response = server.ask(&format!("mutation {{ {} }}", String::from_iter(fields)), json!({})).await;
        assert!(response.get("errors").is_none(), "{response}");
    };
    let whole = r#"{ kvs(bucket: "b") { entries { key } } }"#;
    put(0..1_000).await;
    assert_eq!(length(&server.ask(whole, json!({})).await, "/kvs/entries"), 1_000);

    put(1_000..1_001).await;
    assert_error(&server.ask(whole, json!({})).await, "PAGE_TOO_LARGE", "select hasMore");
    let paged = server.ask(r#"{ kvs(bucket: "b") { entries { key } hasMore } }"#, json!({})).await;
    assert_eq!(length(&paged, "/kvs/entries"), 100);
}

#[tokio::test]
async fn a_strict_schema_rejects_a_list_without_a_size_without_any_record() {
    let strict = Server::open(&format!("{BOARD}{STRICT}")).await;
    let others = [RANKED[0], RANKED[1], r#"{ kvs(bucket: "b") { entries { key } } }"#];
    for operation in UNSIZED.iter().map(|(operation, ..)| *operation).chain(others) {
        assert_error(
            &strict.ask(operation, json!({})).await,
            "BAD_USER_INPUT",
            "has no size, and the schema has @strict",
        );
    }
    for operation in PAGED.iter().chain(&["{ cards { totalCount aggregate { count } pageInfo { startCursor } } }"]) {
        let response = strict.ask(operation, json!({})).await;
        assert!(response.get("errors").is_none(), "{operation}: {response}");
    }
}

#[tokio::test]
async fn adding_strict_is_breaking_and_ends_the_subscriptions_that_it_rejects() {
    let Server { database: db, .. } = &board().await;
    let mut lanes = subscribe(db, "lanes { nodes { name } }", "a").await;
    let strict = format!("{BOARD}{STRICT}");
    let Err(Error::Breaking(changes)) = db.apply_schema(&strict, ApplyOptions::default()).await else {
        panic!("the change must be accepted")
    };
    assert!(changes[0].to_string().starts_with("schema: Adds @strict"), "{changes:?}");
    db.apply_schema(&strict, ApplyOptions { accept: vec!["schema".to_owned()], ..ApplyOptions::default() })
        .await
        .unwrap();
    assert_error(&json(&lanes.subscription.next().await.unwrap_err().response), "BAD_USER_INPUT", "has no size");

    let changes = db.apply_schema(BOARD, ApplyOptions::default()).await.unwrap().changes;
    assert_eq!(Vec::from_iter(changes.iter().map(|change| change.safety)), [Safety::Safe]);
    subscribe(db, "lanes { nodes { name } }", "a").await;
}
