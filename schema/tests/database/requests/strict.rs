//! Each pitfall gets a warning, and a refusal under `extend schema @strict`.

use crate::functions::fixture::{self as functions, call, public};
use crate::live::fixture::*;
use serde_json::json;
use vivarium_schema::database::{ApplyOptions, Error, Safety};
use vivarium_schema::plan::Limits;
use vivarium_schema::sdl;

const BOARD: &str = r#"
    type Lane @collection @history(retain: "P1D") @access(to: [READ, CREATE, UPDATE, DELETE], role: "public") {
      id: ID! name: String! @unique rank: Int cards: [Card!]! @relation(inverse: "lane")
    }
    type Card @collection @access(to: [READ], role: "public") { id: ID! rank: Int lane: Lane @relation(inverse: "cards") }
    union Item = Lane | Card"#;
const STRICT: &str = " extend schema @strict";

/// Operations with the declaration of `$v`, and what is said if it has no value.
const UNSET: &[(&str, &str)] = &[
    ("query ($v: Int) { lanes(first: 1, where: { rank: { gt: $v } }) { totalCount } }", "its condition"),
    ("query ($v: LaneWhere) { lanes(where: $v) { totalCount } }", "its condition"),
    (
        "query ($v: Int) { lanes(where: { or: [{ rank: { gt: $v } }, { rank: { eq: 1 } }] }) { totalCount } }",
        "its condition",
    ),
    (
        "query ($v: Int) { lanes(first: 1) { nodes { cards(where: { rank: { gt: $v } }) { totalCount } } } }",
        "its condition",
    ),
    ("query ($v: Int) { lanes { groupCount(by: { rank: true }, having: { count: { gt: $v } }) } }", "its condition"),
    (
        "query ($v: Int) { lanes(orderBy: { cardsAggregate: { count: ASC, where: { rank: { gt: $v } } } }) { totalCount } }",
        "its condition",
    ),
    (
        r#"mutation ($v: CommitVersion) { updateLane(by: { name: "a" }, ifVersion: $v, data: { rank: 1 }) { __typename } }"#,
        "ifVersion",
    ),
    (
        r#"mutation ($v: CommitVersion) { updateLane(by: { name: "a" }, ifUnchangedSince: $v, data: { rank: 2 }) { __typename } }"#,
        "ifUnchangedSince",
    ),
    (
        r#"mutation ($v: LaneWhere) { createLanes(data: { name: "a" }, onConflict: { key: NAME, action: UPDATE, where: $v }) { __typename } }"#,
        "onConflict.where",
    ),
    (
        r#"mutation ($v: [LaneField!]) { createLanes(data: { name: "a" }, onConflict: { key: NAME, action: UPDATE, update: $v }) { __typename } }"#,
        "onConflict.update",
    ),
    (
        r#"mutation ($v: CommitVersion) { createLane(data: { name: "b" }) { __typename } deleteLane(by: { name: "b" }, ifVersion: $v) { __typename } }"#,
        "ifVersion",
    ),
    (
        r#"mutation ($v: CommitVersion) { putKv(bucket: "b", key: "k", value: 1, ifVersion: $v) { existed } }"#,
        "ifVersion",
    ),
    (r#"mutation ($v: Boolean) { putKv(bucket: "b", key: "k", value: 1, ifAbsent: $v) { existed } }"#, "ifAbsent"),
];

/// Lists without a size, and their names.
const UNSIZED: &[(&str, &str)] = &[
    ("{ cards { nodes { id } } }", "cards"),
    ("{ all: cards { totalCount edges { cursor } } }", "all"),
    ("query ($n: Int) { cards(first: $n) { nodes { id } } }", "cards"),
    (r#"{ lane(by: { name: "a" }) { cards { nodes { id } } } }"#, "cards"),
    ("{ items { nodes { __typename } } }", "items"),
    (r#"mutation { updateLane(by: { name: "a" }, data: { rank: 1 }) { lane { cards { nodes { id } } } } }"#, "cards"),
];

const SIZED: &[&str] = &[
    "{ cards(first: 2) { nodes { id } } }",
    "{ cards(last: 2) { nodes { id } } }",
    "query ($n: Int = 2) { cards(first: $n) { nodes { id } } }",
    "{ cards { nodes { id } pageInfo { hasNextPage } } }",
    "{ items { nodes { __typename } pageInfo { endCursor } } }",
    "{ cards { totalCount aggregate { count } groups(by: { rank: true }, first: 9) { nodes { id } } } }",
    r#"{ kvs(bucket: "b") { entries { key } hasMore } }"#,
    r#"query ($case: Boolean) { lanes(where: { name: { eq: "a", ignoreCase: $case } }) { totalCount } }"#,
];

/// One lane with three cards, of which a page has two by default.
async fn board(switch: &str) -> Server {
    let server = Server::with(&format!("{BOARD}{switch}"), Limits { page_default: 2, ..Limits::default() }).await;
    create(&server.database, "Lane", "a", "cards: { create: [{ rank: 1 }, { rank: 2 }, { rank: 3 }] }").await;
    server
}

/// The response to a caller without diagnostics. Only admins may use the bucket.
async fn send(server: &Server, operation: &str, variables: Json) -> Json {
    let mut session = if operation.contains("bucket") { Session::admin() } else { role("visitor") };
    session.diagnostics = false;
    json(&server.database.execute(request(operation, variables).into(), &session).await)
}

/// The warnings of pitfalls in a response without errors.
fn warnings(response: &Json) -> Vec<String> {
    assert!(response.get("errors").is_none(), "{response}");
    let all = response["extensions"]["warnings"].as_array().into_iter().flatten().filter_map(Json::as_str);
    all.filter(|warning| warning.contains(" has no ")).map(str::to_owned).collect()
}

#[tokio::test]
async fn a_variable_without_a_value_is_named_unless_it_is_optional() {
    let lenient = board("").await;
    let strict = board(STRICT).await;
    for (operation, words) in UNSET {
        let optional = operation.replacen(')', " @optional)", 1);
        for variables in [json!({}), json!({ "v": null })] {
            let warned = warnings(&send(&lenient, operation, variables.clone()).await);
            let [warning] = &warned[..] else { panic!("{operation}: {warned:?}") };
            assert!(warning.starts_with(&format!("$v has no value, so {words}")), "{operation}: {warning}");
            let refusal = send(&strict, operation, variables.clone()).await;
            assert_error(&refusal, "BAD_USER_INPUT", &format!("{warning} The schema has @strict"));
            assert!(refusal.get("data").is_none(), "{refusal}");
            for server in [&lenient, &strict] {
                assert_eq!(warnings(&send(server, &optional, variables.clone()).await), [""; 0], "{optional}");
            }
        }
    }
    assert_eq!(warnings(&send(&strict, UNSET[0].0, json!({ "v": 1 })).await), [""; 0]);
    let guarded = r#"mutation ($v: LaneWhere @optional) { deleteLane(by: { name: "a" }, if: $v) { deletedId } }"#;
    assert_error(&send(&lenient, guarded, json!({})).await, "BAD_USER_INPUT", "The condition has no value");
}

#[tokio::test]
async fn max_affected_without_a_value_is_a_warning_in_both_modes() {
    let update = r#"mutation ($v: Int) {
        updateLanes(where: { name: { eq: "a" } }, data: { rank: 1 }, maxAffected: $v) { affectedCount } }"#;
    let delete =
        r#"mutation ($v: Int) { deleteLanes(where: { name: { eq: "z" } }, maxAffected: $v) { affectedCount } }"#;
    for switch in ["", STRICT] {
        let server = board(switch).await;
        for operation in [update, delete] {
            assert_eq!(
                warnings(&send(&server, operation, json!({})).await),
                ["$v has no value, so maxAffected allows 1000 records: give it a value, or declare it with @optional."]
            );
            assert_eq!(warnings(&send(&server, operation, json!({ "v": 1 })).await), [""; 0]);
            let optional = operation.replacen(')', " @optional)", 1);
            assert_eq!(warnings(&send(&server, &optional, json!({})).await), [""; 0]);
        }
    }
}

#[tokio::test]
async fn a_list_without_a_size_warns_of_a_full_page_and_is_refused_without_any_record() {
    let lenient = board("").await;
    let strict = Server::open(&format!("{BOARD}{STRICT}")).await;
    for (operation, name) in UNSIZED {
        let warned = warnings(&send(&lenient, operation, json!({})).await);
        let [warning] = &warned[..] else { panic!("{operation}: {warned:?}") };
        assert!(warning.starts_with(&format!("\"{name}\" has no size, so it ends after 2 ")), "{warning}");
        assert_error(&send(&strict, operation, json!({})).await, "BAD_USER_INPUT", &format!("\"{name}\" has no size"));
    }
    for operation in SIZED {
        for server in [&lenient, &strict] {
            assert_eq!(warnings(&send(server, operation, json!({})).await), [""; 0], "{operation}");
        }
    }
    for whole in ["{ lanes { nodes { id } } }", "{ cards(where: { rank: { lt: 3 } }) { totalCount nodes { id } } }"] {
        assert_eq!(warnings(&send(&lenient, whole, json!({})).await), [""; 0], "{whole}");
    }
    let pairs = r#"{ kvs(bucket: "b") { entries { key } } }"#;
    let history = r#"{ laneHistory(by: { name: "a" }) { kind } }"#;
    for operation in [pairs, history, "{ cards { groups(by: { rank: true }) { key { rank } } } }"] {
        assert_error(&strict.ask(operation, json!({})).await, "BAD_USER_INPUT", "has no size");
    }
    for key in 0..=100 {
        assert_eq!(warnings(&lenient.ask(pairs, json!({})).await), [""; 0]);
        write(&lenient.database, &format!(r#"putKv(bucket: "b", key: "{key}", value: 1)"#)).await;
    }
    assert!(warnings(&lenient.ask(pairs, json!({})).await)[0].ends_with("give it first, or select hasMore."));
}

#[tokio::test]
async fn a_full_page_with_only_its_start_cursor_is_a_warning_in_both_modes() {
    for switch in ["", STRICT] {
        let response =
            send(&board(switch).await, "{ cards { nodes { id } pageInfo { startCursor } } }", json!({})).await;
        let warned = warnings(&response);
        assert!(warned.concat().ends_with("give it first or last, or select hasNextPage."), "{warned:?}");
    }
}

#[tokio::test]
async fn turning_it_on_is_breaking_and_ends_the_subscriptions_that_it_refuses() {
    let Server { database: db, .. } = &board("").await;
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
    let stream = request("subscription ($v: Int) { laneChanges(where: { rank: { gt: $v } }) { kind } }", json!({}));
    let Err(refused) = db.subscribe(stream, &Session::admin()).await else { panic!("the stream must be refused") };
    assert_error(&json(&refused), "BAD_USER_INPUT", "$v has no value");
    let changes = db.apply_schema(BOARD, ApplyOptions::default()).await.unwrap().changes;
    assert_eq!(Vec::from_iter(changes.iter().map(|change| change.safety)), [Safety::Safe]);
    subscribe(db, "lanes { nodes { name } }", "a").await;
}

#[test]
fn an_operation_of_a_function_warns_in_the_log_or_is_refused() {
    functions::run(async {
        let code = "return tx.admin('query ($n: String) { notes(where: { name: { eq: $n } }) { totalCount } }', {})";
        let host = functions::open().await;
        for _ in 0..2 {
            assert_eq!(values(&call(&host.main, &public(), code).await), "0");
        }
        let log = host.main.function_log();
        let [line] = &log[..] else { panic!("{log:?}") };
        assert!(line.function == "write" && line.text.starts_with("$n has no value"), "{line:?}");
        let options = ApplyOptions { force: true, ..ApplyOptions::default() };
        host.main.apply_schema(&format!("{}{STRICT}", functions::SCHEMA), options).await.unwrap();
        let refusal = call(&host.main, &Session::admin(), code).await;
        assert!(refusal["errors"].to_string().contains("The schema has @strict"), "{refusal}");
    });
}

/// `Order.total` is computed by this expression.
fn shop(expression: &str) -> String {
    format!(
        r#"type Product @collection {{ id: ID! price: Int! name: String! parts: [Part!]! @relation(inverse: "product") }}
        type Part @collection {{ id: ID! price: Int! product: Product! @relation(inverse: "parts") }}
        type Label @collection {{ id: ID! price: Int! }}
        type Line @collection @unique(fields: ["order", "gift"]) {{
          id: ID! order: Order! @relation(inverse: "lines") product: Product! gift: Product label: Label @unique
          price: Int! @computed(expr: "product.price") same: Product! @computed(expr: "product")
        }}
        type Extra {{ product: Product! }}
        type Customer @collection {{ id: ID! orders: [Order!]! @relation(inverse: "customer") }}
        type Order @collection {{
          id: ID! lines: [Line!]! @relation(inverse: "order") extras: [Extra!] offers: [Product!]!
          customer: Customer @relation(inverse: "orders") products: [Product!]! @computed(expr: "lines.product")
          total: Float @computed(expr: "{expression}")
        }}"#
    )
}

#[test]
fn a_strict_schema_refuses_exactly_the_aggregates_over_records_that_can_repeat() {
    let repeating = [
        ("sum(lines.product.price)", "Line.product"),
        ("1 + sum(lines.product.parts.price)", "Line.product"),
        ("avg(lines.same.price)", "Line.same"),
        ("length(join(extras.product.name, ','))", "Extra.product"),
        ("sum(customer.orders.lines.gift.price)", "Line.gift"),
        ("sum(customer.orders.offers.price)", "Order.offers"),
        ("sum(customer.orders.products.price)", "Order.products"),
    ];
    for (expression, relation) in repeating {
        sdl::declare(&shop(expression), None).unwrap();
        let errors = sdl::declare(&(shop(expression) + STRICT), None).unwrap_err();
        let expected = format!("Order.total takes a record only once, even if {relation} leads");
        assert!(errors.len() == 1 && errors[0].message.starts_with(&expected), "{expression}: {errors:?}");
    }
    let distinct = [
        "sum(lines.price)",
        "sum(products.price)",
        "sum(products.parts.price)",
        "sum(offers.parts.price)",
        "sum(lines.gift.price)",
        "sum(customer.orders.lines.label.price)",
        "max(lines.product.price)",
        "count(lines.product)",
    ];
    for expression in distinct {
        assert!(sdl::declare(&(shop(expression) + STRICT), None).unwrap().is_strict, "{expression}");
    }
}

#[tokio::test]
async fn every_plan_warns_of_a_sum_over_records_that_can_repeat() {
    let schema = shop("sum(lines.product.price)");
    let Server { database: db, .. } = &Server::open(&schema).await;
    let later = format!("{schema} type Note @collection {{ id: ID! }}");
    let changes = db.apply_schema(&later, ApplyOptions::default()).await.unwrap().changes;
    assert!(changes.last().unwrap().description.starts_with("Warning: Order.total takes"), "{changes:?}");
}
