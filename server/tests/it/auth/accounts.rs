//! Sign-up, sign-in and sessions.

use crate::app::*;
use serde_json::json;
use std::time::{Duration, Instant};

#[test]
fn users_see_their_own_records_and_their_own_api() {
    let app = App::start(UNLIMITED);
    let reply =
        app.post("/auth/sign-up", None, &json!({ "email": ADA, "password": PASSWORD, "data": { "name": "Ada" } }));
    let (ada, bob) = (token(&reply), sign_up(&app, "bob@example.com"));
    assert_eq!(reply.header("cache-control"), Some("no-store"));
    assert!(reply.json()["expiresAt"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap() > jiff::Timestamp::now());
    let session = app.get("/auth/session", Some(&ada)).json();
    assert_eq!((&session["user"], &session["roles"]), (&reply.json()["user"], &json!(["public", "user"])));
    assert_eq!(["admin", "open", "accounts"].map(|name| session[name].clone()), [false, false, true]);

    let ask = |token: &str, text| data(&app.post("/graphql", Some(token), &query(text)));
    ask(&ada, ADD_TODO);
    assert_eq!(ask(&ada, TODOS)["todos"]["nodes"], json!([{ "text": "milk" }]));
    assert_eq!(ask(&bob, TODOS)["todos"]["nodes"], json!([]));
    assert_eq!(ask(&ada, "{ users { nodes { name } } }")["users"]["nodes"], json!([{ "name": "Ada" }]));
    let by_get = app.get("/graphql?query=%7B__typename%7D", Some(&ada));
    assert_eq!((by_get.header("cache-control"), by_get.header("server-timing")), (Some("no-store"), None));

    let public = app.get("/schema.graphql", None);
    let own = app.call("/schema.graphql", Some(&ada), &[("if-none-match", public.header("etag").unwrap())], None);
    assert!(own.text().contains("type Todo ") && !public.text().contains("Todo"));
    assert_eq!(own.header("cache-control"), Some("private, no-cache"));
    assert!(public.head.contains("vary: Authorization"), "{}", public.head);
}

#[test]
fn a_new_password_and_a_sign_out_end_sessions() {
    let app = App::start(UNLIMITED);
    let sign_in = |password| app.post("/auth/sign-in", None, &login(ADA, password));
    let (first, second) = (sign_up(&app, ADA), token(&sign_in(PASSWORD)));
    let change = |token, old| app.post("/auth/password", token, &json!({ "old": old, "new": "another password" }));
    unauthenticated(&change(Some(&first), "a guess"));
    unauthenticated(&change(None, PASSWORD));
    assert_eq!(change(Some(&first), PASSWORD).status, 200);
    unauthenticated(&app.get("/auth/session", Some(&second)));
    unauthenticated(&sign_in(PASSWORD));
    token(&sign_in("another password"));

    let refreshed = token(&app.post("/auth/refresh", Some(&first), &json!({})));
    assert_ne!(refreshed, first);
    assert_eq!(app.post("/auth/sign-out", Some(&refreshed), &json!({})).status, 200);
    for ended in [&first, &refreshed] {
        unauthenticated(&app.post("/graphql", Some(ended), &query(TODOS)));
    }
}

#[test]
#[ignore = "make long: it waits 30 seconds of real time; the schema crate tests the same with its own clock"]
fn long_a_swapped_token_that_is_used_after_its_grace_ends_the_session() {
    let app = App::start(UNLIMITED);
    let old = sign_up(&app, ADA);
    let new = token(&app.post("/auth/refresh", Some(&old), &json!({})));
    assert_eq!(app.get("/auth/session", Some(&old)).status, 200);
    // The grace lasts 30 seconds, which is longer than `until` waits.
    crate::harness::pause(Duration::from_secs(25));
    for token in [&old, &new] {
        crate::harness::cluster::until("the token ends", || {
            (app.get("/auth/session", Some(token)).status == 401).then_some(())
        });
    }
}

#[test]
fn malformed_forms_are_refused_without_quoting_them() {
    let app = App::start(UNLIMITED);
    let post = |route: &str, body| app.post(&format!("/auth/{route}"), None, &body);
    for (route, body) in [
        ("sign-up", login(ADA, "short")),
        ("sign-up", login(ADA, &"x".repeat(1_025))),
        ("sign-up", login("no address", PASSWORD)),
        ("sign-up", json!({ "email": ADA, "password": PASSWORD, "data": 1 })),
        ("sign-in", json!({ "email": ADA, "password": 987_654_321 })),
        ("sign-in", json!([ADA, PASSWORD])),
        ("sign-in", json!([login(ADA, PASSWORD), login(ADA, "a second guess")])),
        ("password", json!({ "new": PASSWORD, "old": PASSWORD, "token": "" })),
        ("mail", json!({ "email": ADA, "kind": "OTHER" })),
    ] {
        let message = refused(&post(route, body), 400, "BAD_USER_INPUT");
        assert!(!message.contains(PASSWORD) && !message.contains("987"), "{message}");
    }
    assert_eq!(
        post("sign-up", login(ADA, "short")).json()["errors"][0]["extensions"]["inputPath"],
        json!(["password"])
    );
    assert_eq!(post("sign-in", login(ADA, &"x".repeat(70_000))).status, 413);
    assert_eq!(app.request("POST", "/auth/sign-in", &[("content-type", "text/plain")], b"{}").status, 415);
    assert_eq!(app.get("/auth/sign-out", None).status, 405);
    sign_up(&app, ADA);
    refused(&post("sign-up", login(ADA, PASSWORD)), 409, "UNIQUE_VIOLATION");
}

#[test]
fn an_unknown_address_gets_the_answer_of_a_wrong_password_and_costs_a_hash() {
    let app = App::start(UNLIMITED);
    sign_up(&app, ADA);
    let mut fastest = [Duration::MAX; 2];
    for _ in 0..8 {
        for (email, fastest) in [ADA, "eve@example.com"].into_iter().zip(&mut fastest) {
            let began = Instant::now();
            let reply = app.post("/auth/sign-in", None, &login(email, "a wrong guess"));
            *fastest = began.elapsed().min(*fastest);
            assert_eq!(unauthenticated(&reply), "The address or password is incorrect.");
        }
    }
    // Without the hash the ratio is above 20.
    assert!(fastest[0] < fastest[1] * 4, "{fastest:?}");
}

#[test]
fn only_admins_view_as_another_caller() {
    let app = App::start(UNLIMITED);
    let ada = sign_up(&app, ADA);
    for user in [&ada, &sign_up(&app, "bob@example.com")] {
        data(&app.post("/graphql", Some(user), &query(ADD_TODO)));
    }
    let view = |token, whom| app.call("/graphql", token, &[("vivarium-as", whom)], Some(&query(TODOS)));
    assert_eq!(
        data(&view(Some(&app.admin), "user=ada+1%40example.com"))["todos"]["nodes"],
        json!([{ "text": "milk" }])
    );
    assert!(app.await_log("view-as").contains("admin as user=ada"));
    refused(&view(Some(&app.admin), "role=public"), 200, "GRAPHQL_VALIDATION_FAILED");
    assert!(refused(&view(Some(&app.admin), "role=user,typo"), 200, "BAD_USER_INPUT").contains("typo"));
    for malformed in ["admin", "role=", "user=%4", "user=%ff"] {
        refused(&view(Some(&app.admin), malformed), 400, "BAD_USER_INPUT");
    }
    for token in [None, Some(ada.as_str())] {
        refused(&view(token, "role=admin"), 403, "FORBIDDEN");
    }
}
