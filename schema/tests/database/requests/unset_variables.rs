//! A condition or a guard is omitted only if its variable is `@optional`.

use crate::functions::fixture::{self as functions, call, public};
use crate::live::fixture::*;
use serde_json::json;

const BOARD: &str = r#"
    type Lane @collection @history(retain: "P1D") {
      id: ID! name: String! @unique rank: Int tags: [String!] notes: JSON cards: [Card!]! @relation(inverse: "lane")
    }
    type Card @collection { id: ID! rank: Int lane: Lane @relation(inverse: "cards") }
    union Item = Lane | Card"#;

/// Operations with the declaration of `$v`, and what it is needed for.
const NEEDED: &[(&str, &str)] = &[
    ("query ($v: Int) { lanes(where: { rank: { gt: $v } }) { totalCount } }", "the condition"),
    ("query ($v: Int) { lanes(where: { rank: { eq: $v } }) { totalCount } }", "the condition"),
    ("query ($v: String) { lanes(where: { tags: { has: $v } }) { totalCount } }", "the condition"),
    ("query ($v: LaneWhere) { lanes(where: { not: $v }) { totalCount } }", "the condition"),
    (
        "query ($v: Int) { lanes(where: { or: [{ rank: { gt: $v } }, { rank: { eq: 1 } }] }) { totalCount } }",
        "the condition",
    ),
    ("query ($v: Int) { lanes { nodes { cards(where: { rank: { gt: $v } }) { totalCount } } } }", "the condition"),
    ("query ($v: ID) { items(where: { id: { ne: $v } }) { totalCount } }", "the condition"),
    ("query ($v: Int) { lanes { groupCount(by: { rank: true }, having: { count: { gt: $v } }) } }", "the condition"),
    (
        "query ($v: Int) { lanes(orderBy: { cardsAggregate: { count: ASC, where: { rank: { gt: $v } } } }) { totalCount } }",
        "the condition",
    ),
    (r#"query ($v: String) { kvs(bucket: "b", prefix: $v) { hasMore } }"#, "prefix"),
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
        r#"mutation ($v: CommitVersion) { createLane(data: { name: "c" }) { __typename } deleteLane(by: { name: "c" }, ifVersion: $v) { __typename } }"#,
        "ifVersion",
    ),
    (
        r#"mutation ($v: CommitVersion) { putKv(bucket: "b", key: "k", value: 1, ifVersion: $v) { existed } }"#,
        "ifVersion",
    ),
    (r#"mutation ($v: Boolean) { putKv(bucket: "b", key: "k", value: 1, ifAbsent: $v) { existed } }"#, "ifAbsent"),
    (
        r#"mutation ($v: Int) { deleteLanes(where: { name: { eq: "z" } }, maxAffected: $v) { affectedCount } }"#,
        "maxAffected",
    ),
];

/// Lane `a` has a card, and lane `b` has none.
async fn board() -> Server {
    let server = Server::open(BOARD).await;
    create(&server.database, "Lane", "a", "rank: 1 cards: { create: [{ rank: 1 }] }").await;
    create(&server.database, "Lane", "b", "").await;
    server
}

async fn count(server: &Server, directive: &str, filter: &Json) -> Json {
    let query = format!("query ($where: LaneWhere {directive}) {{ lanes(where: $where) {{ totalCount }} }}");
    server.ask(&query, json!({ "where": filter })).await
}

#[tokio::test]
async fn a_variable_without_a_value_is_rejected_unless_it_is_optional() {
    let server = board().await;
    for (operation, purpose) in NEEDED {
        let optional = operation.replacen(')', " @optional)", 1);
        for variables in [json!({}), json!({ "v": null })] {
            let rejected = server.ask(operation, variables.clone()).await;
            assert_error(
                &rejected,
                "BAD_USER_INPUT",
                &format!("$v has no value for {purpose}. Send a value, or declare"),
            );
            assert!(rejected.get("data").is_none(), "{rejected}");

            let accepted = server.ask(&optional, variables).await;
            assert!(accepted.get("errors").is_none(), "{optional}: {accepted}");
        }
    }

    let guarded = r#"mutation ($v: LaneWhere @optional) { deleteLane(by: { name: "a" }, if: $v) { deletedId } }"#;
    assert_error(&server.ask(guarded, json!({})).await, "BAD_USER_INPUT", "The condition has no value");

    let upsert =
        r#"mutation ($c: LaneConflict) { createLanes(data: { name: "a" }, onConflict: $c) { affectedCount } }"#;
    let conflict = json!({ "c": { "key": "NAME", "action": "UPDATE", "update": null } });
    assert_error(&server.ask(upsert, conflict).await, "BAD_USER_INPUT", "$c has no value for onConflict.update");

    let stream = request("subscription ($v: Int) { laneChanges(where: { rank: { gt: $v } }) { kind } }", json!({}));
    let Err(rejected) = server.database.subscribe(stream, &Session::admin()).await else { panic!("it was accepted") };
    assert_error(&json(&rejected), "BAD_USER_INPUT", "$v has no value");
}

#[tokio::test]
async fn an_optional_variable_omits_only_its_own_condition() {
    let server = board().await;
    let form = "query ($name: String @optional, $card: Int @optional, $rank: Int, $case: Boolean) { lanes(where: {
        name: { eq: $name, ignoreCase: $case }, cards: { none: { rank: { eq: $card } } }, rank: { eq: $rank } }) { totalCount } }";
    for (variables, expected) in [
        (json!({ "rank": 1 }), "1"),
        (json!({ "rank": 1, "name": null, "card": null, "case": null }), "1"),
        (json!({ "rank": 1, "name": "b" }), "0"),
        (json!({ "rank": 1, "card": 1 }), "0"),
    ] {
        assert_eq!(values(&server.ask(form, variables.clone()).await), expected, "{variables}");
    }
    assert_error(&server.ask(form, json!({})).await, "BAD_USER_INPUT", "$rank has no value");

    let path = "query ($p: [String!] @optional) { lanes(where: { notes: { path: $p, eq: 1 } }) { totalCount } }";
    for variables in [json!({}), json!({ "p": null })] {
        assert_eq!(values(&server.ask(path, variables).await), "2");
    }

    let beside = "query ($n: Int @optional) { lanes(where: { rank: { gt: $n }, name: {} }) { totalCount } }";
    assert_error(&server.ask(beside, json!({})).await, "BAD_USER_INPUT", "The condition \"name\" is empty");
}

#[tokio::test]
async fn an_empty_condition_inside_a_filter_is_rejected_unless_the_filter_is_optional() {
    let server = board().await;
    let empty = [
        json!({ "name": {} }),
        json!({ "name": null }),
        json!({ "name": { "eq": null } }),
        json!({ "name": { "ignoreCase": true } }),
        json!({ "id": {} }),
        json!({ "rank": { "gt": null } }),
        json!({ "tags": {} }),
        json!({ "notes": { "path": ["a"] } }),
        json!({ "not": {} }),
        json!({ "or": [{}] }),
        json!({ "and": [{ "rank": {} }] }),
        json!({ "cards": {} }),
        json!({ "cards": { "where": null } }),
        json!({ "cards": { "every": {} } }),
        json!({ "cards": { "some": { "lane": {} } } }),
        json!({ "cards": { "some": { "lane": { "isNull": null } } } }),
    ];
    for filter in empty {
        let rejected = count(&server, "", &filter).await;
        assert_eq!(assert_error(&rejected, "BAD_USER_INPUT", "@optional")["inputPath"][0], "where", "{filter}");
        assert_eq!(values(&count(&server, "@optional", &filter).await), "2", "{filter}");
    }

    let meant = [
        (json!(null), "2"),
        (json!({}), "2"),
        (json!({ "and": [] }), "2"),
        (json!({ "and": [{}, { "rank": { "eq": 1 } }] }), "1"),
        (json!({ "cards": { "some": {} } }), "1"),
        (json!({ "cards": { "none": {} } }), "1"),
        (json!({ "cards": { "where": null, "count": { "eq": 1 } } }), "1"),
    ];
    for (filter, expected) in meant {
        for directive in ["", "@optional"] {
            assert_eq!(values(&count(&server, directive, &filter).await), expected, "{filter}");
        }
    }
}

#[test]
fn a_function_with_an_unset_variable_fails() {
    functions::run(async {
        let code = "return tx.admin('query ($n: String) { notes(where: { name: { eq: $n } }) { totalCount } }', {})";
        let host = functions::open().await;
        let response = call(&host.main, &public(), code).await;
        assert!(response["data"]["write"].is_null() && response.get("errors").is_some(), "{response}");
        let response = call(&host.main, &Session::admin(), code).await;
        assert!(response["errors"].to_string().contains("$n has no value"), "{response}");
    });
}
