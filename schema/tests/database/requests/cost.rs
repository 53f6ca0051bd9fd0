//! The limits on cost count the records that an operation returns. `properties::costs` compares them with drawn responses.

use crate::functions::fixture::{call, field, public};
use crate::functions::limits::limited;
use crate::live::fixture::*;
use vivarium_schema::plan::Limits;

const BOARD: &str = r#"
    type Lane @collection @history(retain: "P1D") {
      id: ID! name: String! @unique rank: Int cards: [Card!]! @relation(inverse: "lanes")
    }
    type Card @collection { id: ID! name: String! @unique lanes: [Lane!]! @relation(inverse: "cards") }"#;
/// Its page allows more records than any limit in these tests.
const CARDS: &str = "cards(first: 1000) { nodes { name } }";

/// Creates `count` cards that are in no lane, and returns their keys.
async fn cards(db: &Database, count: usize) -> Vec<String> {
    let keys = Vec::from_iter((0..count).map(|number| format!(r#"{{ name: "c{number}" }}"#)));
    write(db, &format!("createCards(data: [{}])", keys.concat())).await;
    keys
}

fn connect(keys: &[String]) -> String {
    format!("cards: {{ connect: [{}] }}", keys.concat())
}

async fn within(db: &Database, limit: u64, operation: &str) -> Json {
    let request = Request { cost_max: Some(limit), ..request(operation, Json::Null) };
    json(&db.execute(request.into(), &Session::admin()).await)
}

/// Asserts that an operation is refused below `cost`, and that it is answered at `cost` and reports it.
async fn assert_cost(db: &Database, cost: u64, operation: &str) {
    let refusal = assert_error(&within(db, cost - 1, operation).await, "QUERY_TOO_COMPLEX", "records");
    assert_eq!(refusal["limit"], cost - 1);
    let answer = within(db, cost, operation).await;
    assert!(answer.get("errors").is_none() && answer["extensions"]["cost"] == cost, "{operation}: {answer}");
}

#[tokio::test]
async fn a_live_query_ends_only_when_its_own_result_outgrows_the_limit() {
    let limits = Limits { subscription_cost_max: 3, ..Limits::default() };
    let Server { database: db, .. } = &Server::with(BOARD, limits).await;
    create(db, "Lane", "a", "").await;
    create(db, "Lane", "b", "").await;
    let mut lane = subscribe(db, &format!(r#"lane(by: {{ name: "a" }}) {{ {CARDS} }}"#), "").await;
    let keys = cards(db, 10).await;
    update(db, "Lane", "b", &connect(&keys)).await;
    update(db, "Lane", "a", &connect(&keys[..1])).await;
    assert_eq!(lane.next().await, "c0");
    update(db, "Lane", "a", &connect(&keys[1..3])).await;
    let end = json(&lane.subscription.next().await.unwrap_err().response);
    assert_error(&end, "QUERY_TOO_COMPLEX", "limits.subscription_cost_max");
}

#[tokio::test]
async fn a_change_stream_counts_each_commit_by_itself() {
    let limits = Limits { subscription_cost_max: 2, ..Limits::default() };
    let Server { database: db, .. } = &Server::with(BOARD, limits).await;
    let keys = cards(db, 10).await;
    let start = create(db, "Lane", "before", &connect(&keys)).await;
    create(db, "Lane", "a", &connect(&keys[..1])).await;
    let lanes = ["b", "c"].map(|name| format!("{{ name: {name:?} {} }}", connect(&keys[..1])));
    let small = write(db, &format!("createLanes(data: [{}])", lanes.concat())).await;
    let large = create(db, "Lane", "d", &connect(&keys[..2])).await;
    let changes = |after: Version| format!(r#"laneChanges(after: "{after}") {{ lane {{ {CARDS} }} }}"#);
    assert_eq!(replay(db, &Session::admin(), &changes(start), start, small).await.join(" "), "c0 c0 c0");
    let refused = refusal(db, &Session::admin(), &changes(small)).await;
    let extensions = assert_error(&refused, "QUERY_TOO_COMPLEX", "limits.subscription_cost_max");
    assert_eq!(extensions["version"], large.to_string());
}

#[tokio::test]
async fn the_count_stops_the_reads_at_the_limit() {
    // The lanes have 1,200 links, so an operation that counts after reading them exceeds the limit on rows first.
    let Server { database: db, .. } = &Server::with(BOARD, Limits { rows_read_max: 600, ..Limits::default() }).await;
    let keys = cards(db, 40).await;
    for number in 0..30 {
        create(db, "Lane", &format!("l{number}"), &connect(&keys)).await;
    }
    let all = format!("{{ lanes(first: 1000) {{ nodes {{ {CARDS} }} }} }}");
    assert_error(&within(db, 2_000, &all).await, "QUERY_TOO_COMPLEX", "limits.rows_read_max");
    let refusal = assert_error(&within(db, 100, &all).await, "QUERY_TOO_COMPLEX", "records");
    assert_eq!(refusal["limit"], 100);
}

#[tokio::test]
async fn keys_histories_entries_and_bulk_writes_are_counted() {
    let Server { database: db, .. } = &Server::open(BOARD).await;
    let keys = cards(db, 3).await;
    create(db, "Lane", "a", &connect(&keys)).await;
    create(db, "Lane", "b", "").await;
    update(db, "Lane", "a", "rank: 1").await;
    let id = values(&ask(db, &Session::admin(), r#"{ lane(by: { name: "a" }) { id } }"#).await);
    assert_cost(db, 1 + 3, &format!(r#"{{ lane(by: {{ name: "a" }}) {{ {CARDS} }} }}"#)).await;
    let ids = format!(r#"["{id}", "{id}", "unknown"]"#);
    assert_cost(db, 3 + 2 * 3, &format!("{{ nodes(ids: {ids}) {{ ... on Lane {{ {CARDS} }} }} }}")).await;
    assert_cost(db, 2 + 2 * 3, &format!(r#"{{ laneHistory(by: {{ name: "a" }}) {{ lane {{ {CARDS} }} }} }}"#)).await;
    let put = |key: &str| format!(r#"{key}: putKv(bucket: "b", key: "{key}", value: 1) {{ existed }}"#);
    assert_cost(db, 2, &format!("mutation {{ {} {} }}", put("x"), put("y"))).await;
    assert_cost(db, 2, r#"{ kvs(bucket: "b") { entries { key } } }"#).await;
    let bulk = r#"mutation { updateLanes(where: { name: { gte: "a" } }, data: { rank: 7 }) { affectedCount } }"#;
    assert_error(&within(db, 1, bulk).await, "QUERY_TOO_COMPLEX", "records");
    assert_eq!(values(&ask(db, &Session::admin(), "{ lanes(where: { rank: { eq: 7 } }) { totalCount } }").await), "0");
    assert_cost(db, 2, bulk).await;
}

#[tokio::test]
async fn a_larger_page_does_not_refuse_a_payload_that_a_smaller_one_returns_whole() {
    let Server { database: db, .. } = &Server::open(BOARD).await;
    let keys = cards(db, 2).await;
    let mutation = |prefix: &str, first: usize| {
        let lanes =
            String::from_iter((0..7).map(|number| format!(r#"{{ name: "{prefix}{number}" {} }}"#, connect(&keys))));
        format!(
            "mutation {{ createLanes(data: [{lanes}]) {{ lanes {{ cards(first: {first}) {{ nodes {{ name }} }} }} }} }}"
        )
    };
    assert_cost(db, 2, &mutation("a", 2)).await;
    assert_cost(db, 2, &mutation("b", 1000)).await;
}

#[tokio::test]
async fn the_operations_and_the_results_of_functions_are_counted() {
    let server = limited(Limits { cost_max: 3, ..Limits::default() }).await;
    let db = &server.database;
    write(db, r#"createNotes(data: [{ name: "a" }, { name: "hidden", count: 100 }, { name: "secret", count: 100 }])"#)
        .await;
    write(db, r#"createNote(data: { name: "private", count: 100 })"#).await;
    let read = "'{ notes { nodes { id } } }'";
    assert_eq!(values(&call(db, &public(), &format!("return (await tx.run({read})).notes.nodes.length")).await), "1");
    let create = r#"await tx.run('mutation { createNote(data: { name: "b" }) { __typename } }')"#;
    let caught = call(db, &public(), &format!("{create}; try {{ await tx.admin({read}) }} catch {{}}")).await;
    assert_error(&caught, "QUERY_TOO_COMPLEX", "limits.cost_max");
    assert_eq!(values(&ask(db, &Session::admin(), "{ notes { totalCount } }").await), "4");
    let several = |count: usize| {
        let code = format!("const [note] = (await tx.run({read})).notes.nodes; return Array({count}).fill(note)");
        format!("mutation {{ {} {{ name }} }}", field("several", &code))
    };
    assert_eq!(values(&ask(db, &public(), &several(3)).await), "a a a");
    assert_error(&ask(db, &public(), &several(4)).await, "QUERY_TOO_COMPLEX", "limits.cost_max");
}
