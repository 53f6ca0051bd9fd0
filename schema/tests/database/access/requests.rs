//! Access rules and request handling: idempotency keys, cursors, plans and the plan cache.

use super::fixture::{App, INVALID};
use crate::fixtures::server::{json, request};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value as Json;
use std::ops::Range;
use vivarium_schema::{Code, Explain, Request};

/// Where a cursor holds its version: see docs/internals/format.md.
const CURSOR_VERSION: Range<usize> = 9..17;

#[test]
fn an_idempotency_key_replays_only_for_its_caller() {
    let app = App::blog();
    let mutation = r#"mutation @idempotent(key: "k") {
      updatePosts(where: { published: { eq: false } }, increment: { views: 1 }) { posts { title views } } }"#;
    for _ in 0..2 {
        assert_eq!(app.user("bob").values(mutation), "secret 41");
        assert_eq!(app.user("ann").values(mutation), "draft 11");
    }
    // With the header, a stored response is replayed even if the operation is invalid now.
    let mutation = "mutation { createInvoice(data: { amount: 1 }) { invoice { id } } }";
    let keyed = Request { idempotency_key: Some("h".to_owned()), ..request(mutation, Json::Null) };
    assert_eq!(app.admin().send(keyed.clone()).errors, []);
    assert_eq!(json(&app.public().send(keyed))["errors"][0]["extensions"]["code"], INVALID);
}

#[test]
fn a_cursor_reads_only_the_snapshot_that_its_caller_was_given() {
    let app = App::blog();
    let first = "query @consistency(level: SNAPSHOT) { posts(orderBy: { title: ASC }, first: 1) { edges { cursor } } }";
    let after =
        |cursor: &str| first.replace("first: 1", &format!("after: {cursor:?}")).replace("cursor", "node { title }");
    let (ann, bob) = (app.user("ann"), app.user("bob"));
    let (of_admin, of_bob) = (app.admin().values(first), bob.values(first));
    bob.write(r#"updatePost(by: { title: "news" }, data: { published: false, title: "olds" })"#);
    assert_eq!(bob.values(&after(&of_bob)), "news secret");

    let own = ann.values(first);
    assert_eq!(ann.values(&after(&own)), "hello");
    let [mut forged, old] = [&own, &of_admin].map(|cursor| URL_SAFE_NO_PAD.decode(cursor).unwrap());
    forged[CURSOR_VERSION].copy_from_slice(&old[CURSOR_VERSION]);
    for cursor in [URL_SAFE_NO_PAD.encode(forged), of_admin, of_bob] {
        assert_eq!(ann.codes(&after(&cursor)), "INVALID_CURSOR");
        for level in ["STRONG", "STALE"] {
            let response = ann.ask(&after(&cursor).replace("SNAPSHOT", level)).to_string();
            assert!(!response.contains("news") && !response.contains(INVALID), "{level}: {response}");
        }
    }
}

#[test]
fn plans_warnings_and_timings_need_diagnostics() {
    let app = App::blog();
    let query = "{ users(where: { age: { eq: 1 } }) { totalCount } }";
    let explained = |mode| Request { explain: Some(mode), ..request(query, Json::Null) };
    for (client, is_shown) in
        [(app.admin(), true), (app.user("ann").with_diagnostics(), true), (app.user("ann"), false)]
    {
        let response = client.send(explained(Explain::Analyze));
        let has = |name: &str| json(&response)["extensions"].get(name).is_some();
        assert_eq!([has("plan"), has("warnings"), response.timing.is_some()], [is_shown; 3]);
        assert_eq!(client.explain(query).is_some(), is_shown);
        assert_eq!(client.send(explained(Explain::Plan)).refused, (!is_shown).then_some(Code::Forbidden));
        let bulk =
            client.ask("mutation { updateUsers(where: { age: { eq: 1 } }, data: { age: 2 }) { affectedCount } }");
        assert!(is_shown || bulk["extensions"].get("warnings").is_none(), "{bulk}");
    }
}

#[test]
fn the_cost_of_a_query_does_not_count_hidden_records() {
    let app = App::blog();
    let query =
        "{ topics(first: 100) { nodes { posts(first: 100) { nodes { tags(first: 100) { nodes { name } } } } } } }";
    let answer = || json(&app.user("ann").send(Request { cost_max: Some(1), ..request(query, Json::Null) }));
    let before = answer();
    assert_eq!(before["errors"][0]["extensions"]["code"], "QUERY_TOO_COMPLEX");
    app.admin().write(r#"deletePost(by: { title: "secret" })"#);
    assert_eq!(answer(), before);
}

#[test]
fn a_refusal_names_its_rule_only_with_diagnostics() {
    let app = App::blog();
    let update = r#"updatePost(by: { title: "news" }, data: { views: 0 })"#;
    let explained = app.user("ann").with_diagnostics().refused("FORBIDDEN", update);
    assert!(explained.contains("Rule 2 of Post: where fails at author"), "{explained}");
    let plain = app.user("ann").refused("FORBIDDEN", update);
    assert!(plain.contains(r#""You may not change this Post.""#), "{plain}");
}

#[test]
fn a_cached_plan_serves_only_the_roles_it_was_made_for() {
    let app = App::blog();
    let salary = r#"{ user(by: { name: "bob" }) { salary } }"#;
    assert_eq!(app.admin().values(salary), "200");
    assert_eq!(app.key(&["user", "payroll"]).values(salary), "200");
    assert_eq!(app.user("ann").codes(salary), INVALID);
    let drafts = "{ posts(where: { published: { eq: false } }) { nodes { title } } }";
    assert_eq!(["bob", "ann", "bob"].map(|name| app.user(name).values(drafts)), ["secret", "draft", "secret"]);
}
