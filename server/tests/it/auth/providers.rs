//! Signing in through providers and by mailed codes, against a stub. The chat's tests use a real OpenID provider.

use super::outside::*;
use crate::app::*;
use crate::harness::cluster::{Cluster, Deployment};
use crate::harness::{Reply, Server, TestDir};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use serde_json::{Value, json};
use vivarium_schema::auth::Digest;
use vivarium_storage::runtime::mutation_testing::assert_killed;

fn parameter<'a>(query: &'a str, name: &str) -> &'a str {
    query.split(['?', '&']).find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')).unwrap()
}

/// The flow, and the URL at the provider.
fn start(server: &Server, provider: &str) -> (Value, String) {
    let body = json!({ "provider": provider, "redirect": format!("{PAGE}/back/{provider}") });
    let reply = server.post("/auth/start", None, &body);
    assert_eq!(reply.status, 200, "{}", reply.text());
    (reply.json()["flow"].take(), reply.json()["url"].as_str().unwrap().to_owned())
}

/// The body that finishes the flow of a native dialog.
fn dialog(server: &Server, outside: &Outside, provider: &str, session: Option<&str>, claims: &Value) -> Value {
    let started = server.post("/auth/start", session, &json!({ "provider": provider })).json();
    json!({ "flow": started["flow"], "idToken": outside.id_token(1, started["nonce"].as_str().unwrap(), claims) })
}

fn finish(server: &Server, body: &Value) -> Reply {
    server.post("/auth/finish", None, body)
}

/// Signs in by a redirect to `page`, which a provider of OpenID Connect answers with an ID token that has `claims`.
fn return_to(server: &Server, outside: &Outside, provider: &str, page: &str, claims: &Value) -> Reply {
    let (flow, url) = start(server, provider);
    let id_token = outside.id_token(1, parameter(&url, "nonce"), claims);
    outside.answer("/token", 200, &json!({ "id_token": id_token, "access_token": "a" }));
    let back = format!("{PAGE}{page}?code=c&state={}&iss={}", parameter(&url, "state"), outside.url);
    finish(server, &json!({ "flow": flow, "url": back }))
}

fn return_from_github(server: &Server, page: &str) -> Reply {
    let (flow, url) = start(server, "github");
    finish(server, &json!({ "flow": flow, "url": format!("{PAGE}{page}?code=c&state={}", parameter(&url, "state")) }))
}

/// The address of the user that a reply signs in, or else its status.
fn outcome(server: &Server, reply: &Reply) -> Value {
    if reply.status != 200 {
        return json!(reply.status);
    }
    data(&server.post("/graphql", Some(&token(reply)), &query("{ me { email } }")))["me"]["email"].take()
}

#[test]
fn a_code_is_redeemed_only_for_its_own_flow_page_and_provider() {
    let outside = Outside::start();
    let (app, issuer) = (outside.app(), &outside.url);
    let (flow, url) = start(&app, "sso");
    assert!(url.starts_with(&format!("{issuer}/authorize?tenant=1&")), "{url}");
    let (state, nonce) = (parameter(&url, "state"), parameter(&url, "nonce"));
    let id_token = outside.id_token(1, nonce, &json!({ "email": null }));
    outside.answer("/token", 200, &json!({ "id_token": id_token, "access_token": "marked-access" }));
    let user = json!({ "sub": "ada", "email": "ada@example.com", "email_verified": true, "picture": "p" });
    outside.answer("/userinfo", 200, &user);
    let back = format!("{PAGE}/back/sso?code=a%2Fb&state={state}&iss={issuer}");
    let post = |url: &str| finish(&app, &json!({ "flow": flow, "url": url, "data": { "name": "Own" } }));
    let message = unauthenticated(&finish(&app, &json!({ "flow": "a.b", "url": back })));
    for wrong in [
        back.replace(state, parameter(&start(&app, "sso").1, "state")),
        back.replace("/back/sso", "/back/github"),
        back.replace("/back/sso", "/back/sso2"),
        back.replace("&iss=", "&other="),
        back.replace("code=a%2Fb", "error=access_denied"),
        format!("{back}/"),
        format!("{back}&code=c"),
    ] {
        assert_eq!(unauthenticated(&post(&wrong)), message, "{wrong}");
    }
    unauthenticated(&finish(&app, &json!({ "flow": flow, "idToken": id_token })));
    assert_eq!(outside.take("/token"), None);

    outside.answer("/userinfo", 200, &json!({ "sub": "eve", "email": "eve@example.com", "email_verified": true }));
    unauthenticated(&post(&back));
    for (status, body) in [(500, json!({})), (302, json!({})), (200, json!("x".repeat(256 << 10)))] {
        outside.answer("/userinfo", status, &body);
        refused(&post(&back), 503, "UNAVAILABLE");
    }
    outside.answer("/userinfo", 200, &user);
    let entered = post(&format!("{back}#_=_"));
    let me = data(&app.post("/graphql", Some(&token(&entered)), &query("{ me { email name } }")));
    assert_eq!(me["me"], json!({ "email": "ada@example.com", "name": "Own" }));
    assert_eq!(entered.json()["created"], true);
    assert_eq!(entered.json()["profile"], json!({ "name": "Ada", "picture": "p" }));
    unauthenticated(&post(&back));
    unauthenticated(&app.get("/auth/session", Some(&id_token)));

    let (head, form) = outside.take("/token").unwrap();
    assert!(head.contains(&BASE64_STANDARD.encode(format!("web:{CLIENT_SECRET}"))) && !form.contains(CLIENT_SECRET));
    let challenge = BASE64_URL_SAFE_NO_PAD.encode(Digest::of(parameter(&form, "code_verifier").as_bytes()).0);
    assert_eq!((parameter(&form, "code"), parameter(&url, "code_challenge")), ("a%2Fb", challenge.as_str()));
    let elsewhere = json!({ "provider": "sso", "redirect": format!("{PAGE}/back/github") });
    refused(&app.post("/auth/start", None, &elsewhere), 400, "BAD_USER_INPUT");
    refused(&app.post("/auth/start", None, &json!({ "provider": "other" })), 404, "NOT_FOUND");
    let (_, log) = app.server.stop();
    assert!(log.contains("state is not that of the flow") && log.contains("access_denied"), "{log}");
    assert!(!log.contains("marked-") && !log.contains(state), "{log}");
}

#[test]
fn an_id_token_counts_only_for_its_flow_and_app_and_links_no_unverified_address() {
    let outside = Outside::start();
    let app = outside.app();
    let enter = |provider: &str, claims: Value| finish(&app, &dialog(&app, &outside, provider, None, &claims));
    for claims in [
        json!({ "nonce": "another" }),
        json!({ "nonce": null }),
        json!({ "aud": "another" }),
        json!({ "aud": null, "azp": "web" }),
        json!({ "aud": ["web", "another"] }),
        json!({ "azp": "another" }),
        json!({ "iss": "https://another.example" }),
        json!({ "exp": 1 }),
    ] {
        assert_eq!(enter("sso", claims.clone()).status, 401, "{claims}");
    }
    let started = app.post("/auth/start", None, &json!({ "provider": "sso" })).json();
    let forged = outside.id_token(2, started["nonce"].as_str().unwrap(), &json!({}));
    unauthenticated(&finish(&app, &json!({ "flow": started["flow"], "idToken": forged })));
    for verified in [json!(false), json!("false"), json!(null)] {
        refused(&enter("sso", json!({ "email_verified": verified })), 403, "FORBIDDEN");
    }

    let ada = enter("sso", json!({ "azp": "phone", "email_verified": "true" }));
    let again = enter("sso", json!({ "aud": "phone", "email": "moved@example.com" })).json();
    assert_eq!((&again["user"], &again["created"]), (&ada.json()["user"], &json!(false)));
    refused(&enter("sso", json!({ "sub": "second" })), 409, "UNIQUE_VIOLATION");
    assert_eq!(enter("trusted", json!({ "sub": "second", "email_verified": null })).json()["user"], again["user"]);

    let session = token(&ada);
    let third = dialog(&app, &outside, "sso", Some(&session), &json!({ "sub": "third", "email": null }));
    unauthenticated(&finish(&app, &third));
    let linked = app.post("/auth/finish", Some(&session), &third).json();
    assert!(linked["user"] == again["user"] && linked.get("token").is_none(), "{linked}");
    let own = app.get("/auth/methods", Some(&session)).json();
    assert_eq!(own["providers"], json!(["github", "sso", "trusted"]));
    assert_eq!(own["identities"][1]["provider"], "trusted");
    assert_eq!(app.post("/auth/unlink", Some(&session), &json!({ "id": own["identities"][2]["id"] })).status, 200);
    refused(&enter("sso", json!({ "sub": "third", "email": null })), 403, "FORBIDDEN");
    assert_eq!(app.get("/auth/methods", None).json()["identities"], json!([]));
}

#[test]
fn an_address_is_proved_by_the_answer_that_has_it_and_trust_overrides_no_denial() {
    let outside = Outside::start();
    let app = outside.app();
    // The provider; the address and its proof in the ID token; those in userinfo; the new user's address, if any.
    let cases = [
        ("sso", json!(["a", null, "a", true]), Some("a")),
        ("sso", json!(["a", null, "b", true]), Some("b")),
        ("sso", json!(["a", true, "b", true]), Some("a")),
        ("sso", json!(["a", null, null, true]), None),
        ("sso", json!([null, true, "b", null]), None),
        ("sso", json!(["a", null, "a", null]), None),
        ("sso", json!(["a", false, "a", true]), None),
        ("trusted", json!(["a", null, "a", null]), Some("a")),
        ("trusted", json!(["a", null, null, null]), Some("a")),
        ("trusted", json!([null, null, "b", null]), Some("b")),
        ("trusted", json!(["a", false, "a", null]), None),
        ("trusted", json!(["a", "false", "a", null]), None),
        ("trusted", json!(["a", null, "a", false]), None),
        ("trusted", json!(["a", null, null, false]), None),
        ("trusted", json!([null, false, "b", null]), None),
    ];
    for (number, (provider, said, expected)) in cases.into_iter().enumerate() {
        let address = |name: &str| json!(format!("{name}{number}@example.com"));
        let claims = |at: usize, name: Option<&str>| {
            let email = said[at].as_str().map(address);
            json!({ "sub": number.to_string(), "email": email, "email_verified": said[at + 1], "name": name })
        };
        outside.answer("/userinfo", 200, &claims(2, Some("Ann")));
        let reply = return_to(&app, &outside, provider, &format!("/back/{provider}"), &claims(0, None));
        assert_eq!(outcome(&app, &reply), expected.map_or(json!(403), address), "{provider}: {said}");
        assert!(expected.is_none() || reply.json()["profile"]["name"] == "Ann", "{}", reply.text());
    }
}

#[test]
fn a_failure_of_userinfo_refuses_only_a_user_who_needs_its_address() {
    let outside = Outside::start();
    let app = outside.app();
    let enter = |claims: Value| outcome(&app, &return_to(&app, &outside, "trusted", "/back/trusted", &claims));
    assert_eq!(enter(json!({})), "ada@example.com");
    assert_eq!(outside.take("/userinfo"), None, "the ID token has all that is needed");
    for (status, refusal) in [(500, 503), (401, 401), (200, 401)] {
        outside.answer("/userinfo", status, &json!({ "sub": "eve", "email": "e@example.com", "email_verified": true }));
        assert_eq!(enter(json!({ "email": null })), "ada@example.com");
        assert_eq!(enter(json!({ "sub": "bob", "email": "bob@example.com", "email_verified": null })), refusal);
        let address = format!("{status}@example.com");
        assert_eq!(enter(json!({ "sub": address, "email": address, "name": null })), address);
    }
}

#[test]
fn a_dialog_may_hash_the_nonce_and_an_id_token_may_last_long() {
    let outside = Outside::start();
    let app = outside.app();
    let hash = |text: &str| Digest::of(text.as_bytes()).to_string();
    let started = app.post("/auth/start", None, &json!({ "provider": "sso" })).json();
    let enter = |nonce: &str| {
        let id_token = outside.id_token(1, nonce, &json!({ "exp": jiff::Timestamp::now().as_second() + 40 * 86_400 }));
        finish(&app, &json!({ "flow": started["flow"], "idToken": id_token }))
    };
    unauthenticated(&enter(&hash("another")));
    token(&enter(&hash(started["nonce"].as_str().unwrap())));
}

#[test]
fn the_sign_in_after_a_failed_discovery_reads_the_document_again() {
    let outside = Outside::start();
    let app = outside.app();
    outside.answer(DISCOVERY, 500, &json!({}));
    let body = json!({ "provider": "sso", "redirect": format!("{PAGE}/back/sso") });
    refused(&app.post("/auth/start", None, &body), 503, "UNAVAILABLE");
    let early = dialog(&app, &outside, "trusted", None, &json!({}));
    refused(&finish(&app, &early), 503, "UNAVAILABLE");
    outside.answer(DISCOVERY, 200, &outside.discovery_document());
    token(&return_to(&app, &outside, "sso", "/back/sso", &json!({})));
    token(&finish(&app, &early));
}

#[test]
fn a_prompt_and_a_hint_reach_the_provider_and_a_host_may_add_a_slash() {
    let outside = Outside::start();
    let app = outside.app();
    for (provider, hint) in [("sso", "login_hint"), ("github", "login")] {
        let redirect = format!("{PAGE}/back/{provider}");
        let body =
            json!({ "provider": provider, "redirect": redirect, "prompt": "select_account", "loginHint": "a&b" });
        let started = app.post("/auth/start", None, &body).json();
        let url = started["url"].as_str().unwrap();
        assert_eq!([parameter(url, "prompt"), parameter(url, hint)], ["select_account", "a%26b"]);
        let (_, plain) = start(&app, provider);
        assert!(!plain.contains("prompt=") && !plain.contains(&format!("{hint}=")), "{plain}");
    }
    refused(&app.post("/auth/start", None, &json!({ "provider": "sso", "prompt": "login" })), 400, "BAD_USER_INPUT");

    token(&return_to(&app, &outside, "sso", "/back/sso/", &json!({})));
    unauthenticated(&return_to(&app, &outside, "sso", "/back/sso/other", &json!({})));
    // That page is another provider's, whose code must not go to GitHub.
    unauthenticated(&return_from_github(&app, "/back/github/"));
    assert_eq!(outside.take("/login/oauth/access_token"), None);
}

#[test]
fn a_failure_of_github_refuses_only_a_user_who_needs_its_answer() {
    let outside = Outside::start();
    let app = outside.app();
    let enter = |id: u32| {
        outside.answer("/api/v3/user", 200, &json!({ "id": id }));
        outcome(&app, &return_from_github(&app, "/back/github"))
    };
    outside.answer("/login/oauth/access_token", 200, &json!({ "access_token": "gho_1" }));
    let addresses = json!([
        { "email": "boss@example.com", "primary": true, "verified": false },
        { "email": "7+ada@users.noreply.github.com", "primary": false, "verified": true },
        { "email": "second@example.com", "primary": false, "verified": true },
    ]);
    outside.answer("/api/v3/user/emails", 200, &addresses);
    assert_eq!(enter(7), "second@example.com");
    for (status, headers, message, refusal) in [
        (403, "x-ratelimit-remaining: 9\r\n", "Resource not accessible by integration", 401),
        (404, "", "Not Found", 401),
        (502, "", "", 503),
        (403, "x-ratelimit-remaining: 0\r\n", "", 503),
        (403, "retry-after: 60\r\n", "", 503),
        (403, "", "You have exceeded a secondary rate limit.", 503),
    ] {
        let body = json!({ "message": message });
        outside.answer_with_headers("/api/v3/user/emails", status, headers, &body);
        assert_eq!([enter(7), enter(8)], [json!("second@example.com"), json!(refusal)], "{status} {headers}{message}");
        outside.answer_with_headers("/api/v3/user", status, headers, &body);
        assert_eq!(return_from_github(&app, "/back/github").status, refusal);
    }
}

#[test]
fn github_names_a_user_by_number_and_by_the_primary_verified_address() {
    let outside = Outside::start();
    let app = outside.app();
    let enter = || {
        let (flow, url) = start(&app, "github");
        assert!(url.starts_with(&format!("{}/login/oauth/authorize?", outside.url)), "{url}");
        let back =
            format!("{PAGE}/back/github?code=c&state={}&iss={}/login/oauth", parameter(&url, "state"), outside.url);
        finish(&app, &json!({ "flow": flow, "url": back }))
    };
    let addresses = |is_verified: bool| {
        let other = json!({ "email": "other@example.com", "primary": false, "verified": is_verified });
        let all = json!([other, { "email": "ada@example.com", "primary": true, "verified": is_verified }]);
        outside.answer("/api/v3/user/emails", 200, &all);
    };
    outside.answer("/login/oauth/access_token", 200, &json!({ "error": "bad_verification_code" }));
    unauthenticated(&enter());
    outside.answer("/login/oauth/access_token", 200, &json!({ "access_token": "gho_1" }));
    outside.answer("/api/v3/user", 200, &json!({ "id": 7, "login": "ada", "name": null, "avatar_url": "p" }));
    addresses(false);
    refused(&enter(), 403, "FORBIDDEN");
    addresses(true);
    let first = enter().json();
    assert_eq!(first["profile"], json!({ "name": "ada", "picture": "p" }));
    assert_eq!(outcome(&app, &enter()), "ada@example.com");
    outside.answer("/api/v3/user", 200, &json!({ "id": 8, "login": "ada" }));
    refused(&enter(), 409, "UNIQUE_VIOLATION");
    outside.answer("/api/v3/user", 200, &json!({ "id": 7, "login": "renamed" }));
    assert_eq!(enter().json()["user"], first["user"]);
    assert_eq!(parameter(&outside.take("/login/oauth/access_token").unwrap().1, "client_secret"), CLIENT_SECRET);
    assert!(outside.take("/api/v3/user").unwrap().0.contains("Bearer gho_1"));
    refused(&app.post("/auth/start", None, &json!({ "provider": "github" })), 400, "BAD_USER_INPUT");
}

#[test]
fn mails_sign_in_verify_with_the_password_and_change_the_address() {
    let outside = Outside::start();
    let app = outside.app();
    let post = |route: &str, session: Option<&str>, body: Value| app.post(&format!("/auth/{route}"), session, &body);
    refused(&post("mail", None, json!({ "kind": "SIGN_IN", "email": "a@b.c, d@e.f" })), 400, "BAD_USER_INPUT");
    assert_eq!(post("mail", None, json!({ "kind": "SIGN_IN", "email": ADA })).status, 202);
    let mail = outside.mail();
    unauthenticated(&app.get("/auth/session", mail["token"].as_str()));
    unauthenticated(&post("sign-in", None, json!({ "email": "bob@example.com", "code": mail["code"] })));
    let session = token(&post("sign-in", None, json!({ "email": ADA, "code": mail["code"] })));
    unauthenticated(&post("sign-in", None, json!({ "token": mail["token"] })));

    assert_eq!(post("email", Some(&session), json!({ "email": "new@example.com" })).status, 202);
    let confirmation = json!({ "token": outside.mail()["token"] });
    unauthenticated(&post("email", None, confirmation.clone()));
    assert_eq!(post("email", Some(&session), confirmation).status, 200);
    assert_eq!(outside.mail(), json!({ "database": "main", "to": ADA, "kind": "EMAIL_CHANGED", "token": "" }));

    assert_eq!(post("sign-up", None, login(ADA, PASSWORD)).status, 202);
    let mailed = outside.mail()["token"].take();
    refused(&post("verify", None, json!({ "token": mailed })), 400, "BAD_USER_INPUT");
    unauthenticated(&post("verify", None, json!({ "token": mailed, "password": "another" })));
    assert_eq!(post("verify", None, json!({ "token": mailed, "password": PASSWORD })).status, 200);
}

#[test]
#[ignore = "make long"]
fn long_three_nodes_redeem_a_code_and_a_flow_once_and_count_all_guesses() {
    let outside = Outside::start();
    let mut deployment = Deployment::new(3, ALL_METHODS);
    let config = deployment.test_dir.write("auth.toml", &outside.config(&deployment.test_dir));
    deployment.arguments = vec!["--config".to_owned(), config];
    let cluster = &Cluster::bootstrap(deployment);
    let at_all_nodes = |path: &str, body: &Value| {
        let mut statuses = std::thread::scope(|scope| {
            let post = |node| scope.spawn(move || cluster.with(node, |server| server.post(path, None, body).status));
            [1, 2, 3].map(post).map(|call| call.join().unwrap())
        });
        statuses.sort_unstable();
        statuses
    };
    let mail = || {
        cluster.with(1, |server| server.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": ADA })));
        outside.mail()
    };
    let finishing = cluster.with(1, |server| dialog(server, &outside, "sso", None, &json!({})));
    assert_eq!(at_all_nodes("/auth/finish", &finishing), [200, 401, 401]);
    assert_eq!(at_all_nodes("/auth/sign-in", &json!({ "email": ADA, "code": mail()["code"] })), [200, 401, 401]);
    let mail = mail();
    for _ in 0..4 {
        assert_eq!(at_all_nodes("/auth/sign-in", &json!({ "email": ADA, "code": "wrong" })), [401; 3]);
    }
    assert_eq!(at_all_nodes("/auth/sign-in", &json!({ "email": ADA, "code": mail["code"] })), [401; 3]);
    assert_eq!(at_all_nodes("/auth/sign-in", &json!({ "token": mail["token"] })), [200, 401, 401]);
}

#[test]
fn unsafe_settings_stop_the_start() {
    let dir = TestDir::new();
    let provider = |name: &str, redirect: &str| {
        format!(
            "[auth.providers.{name}]\nissuer = \"http://127.0.0.1:1\"\nclient_id = \"web\"\nredirects = [{redirect:?}]\n"
        )
    };
    let page = "https://app.example.com/back";
    for (config, advice) in [
        (provider("a", page) + &provider("b", page), "a page of its own"),
        (provider("a", "http://app.example.com/back"), "http only for localhost"),
        (provider("a", PAGE), "as a browser does"),
        ((0..17).map(|nth| provider(&format!("p{nth}"), &format!("{page}/{nth}"))).collect(), "more than 16 providers"),
        (provider("a", page).replace("127.0.0.1:1", "sso.example"), "`issuer` must be an https URL"),
        ("[auth.passkeys]\nrp_id = \"https://example.com\"\norigins = []".to_owned(), "must be a domain"),
    ] {
        let arguments = ["--data", &dir.text("data"), "--config", &dir.write("vivarium.toml", &config)];
        let (status, words) = Server::try_start("serve", &arguments).err().unwrap();
        assert!(status.code() == Some(2) && words.contains(advice), "{words}");
    }
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_of_providers_are_detected() {
    assert_killed(
        "state-is-not-checked",
        "auth::providers::a_code_is_redeemed_only_for_its_own_flow_page_and_provider",
    );
    for bug in ["nonce-is-not-checked", "aud-is-not-checked", "azp-is-not-checked", "unverified-address-links"] {
        assert_killed(
            bug,
            "auth::providers::an_id_token_counts_only_for_its_flow_and_app_and_links_no_unverified_address",
        );
    }
}
