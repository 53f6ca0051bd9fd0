//! Tokens of an outside issuer, from a JWKS file to a rule.

use super::tenants::reload;
use crate::app::*;
use crate::files::Sample;
use crate::harness::TestDir;
use crate::live::clients::{NDJSON, SSE, Socket, Stream};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use ring::hmac;
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

const REPORTS: &str = r#"
type Report @collection @access(to: [READ], role: "analyst", where: { org: { eq: "$jwt.org" } }) {
  id: ID! org: String! file: File }
"#;

fn key(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

fn start(limits: &str) -> App {
    let dir = TestDir::new();
    let jwk = json!({ "kty": "OKP", "crv": "Ed25519", "kid": "one", "x": BASE64.encode(key(1).public_key()) });
    let keys = dir.write("jwks.json", &json!({ "keys": [jwk] }).to_string());
    let issuer = format!("[auth.issuer]\nissuer = \"issuer\"\naudience = \"app\"\nkeys = {keys:?}\nroles = \"roles\"");
    App::start_in(dir, REPORTS, &format!("{limits}\n{issuer}"))
}

/// A valid header and claims with these changes, where null removes a member.
fn unsigned(header: Value, claims: Value) -> String {
    let now = jiff::Timestamp::now().as_second();
    let valid = json!({ "iss": "issuer", "aud": "app", "sub": "ada", "iat": now - 5, "exp": now + 600, "org": "a", "roles": ["analyst", "admin"] });
    let parts = [(json!({ "alg": "EdDSA", "kid": "one" }), header), (valid, claims)].map(|(mut part, changes)| {
        let members = part.as_object_mut().unwrap();
        members.extend(changes.as_object().unwrap().clone());
        members.retain(|_, value| !value.is_null());
        BASE64.encode(part.to_string())
    });
    parts.join(".")
}

fn signed(seed: u8, header: Value, claims: Value) -> String {
    let text = unsigned(header, claims);
    format!("{text}.{}", BASE64.encode(key(seed).sign(text.as_bytes())))
}

#[test]
fn claims_reach_the_rules_of_one_database() {
    let app = start(UNLIMITED);
    let jwt = signed(1, json!({}), json!({}));
    for org in ["a", "b"] {
        let create = format!("mutation {{ createReport(data: {{ org: {org:?} }}) {{ report {{ id }} }} }}");
        data(&app.post("/graphql", Some(&app.admin), &query(&create)));
    }
    let reports = |jwt: &str| app.post("/graphql", Some(jwt), &query("{ reports { nodes { org } } }"));
    assert_eq!(data(&reports(&jwt))["reports"]["nodes"], json!([{ "org": "a" }]));
    assert_eq!(data(&reports(&signed(1, json!({}), json!({ "org": null }))))["reports"]["nodes"], json!([]));
    refused(&app.get("/admin/backup", Some(&jwt)), 403, "FORBIDDEN");
    app.administer("", r#"mutation { createDatabase(name: "other") { name } }"#);
    unauthenticated(&app.get("/db/other/auth/session", Some(&jwt)));
    assert_eq!(app.post("/auth/sign-out", Some(&jwt), &json!({})).status, 200);
    unauthenticated(&reports(&jwt));
}

#[test]
fn a_file_token_has_the_claims_and_the_life_of_its_jwt() {
    let app = start(UNLIMITED);
    let report = json!({ "org": "a", "file": Sample::text("a").json() });
    let url = app.post("/rest/reports", Some(&app.admin), &report).json()["file"]["url"].take();
    let [own, other] = ["a", "b"].map(|org| {
        let issued = app.post("/auth/file-token", Some(&signed(1, json!({}), json!({ "org": org }))), &json!({}));
        let expires_at: jiff::Timestamp = issued.json()["expiresAt"].as_str().unwrap().parse().unwrap();
        assert!(expires_at.as_second() < jiff::Timestamp::now().as_second() + 3_600);
        format!("{}?t={}", url.as_str().unwrap(), token(&issued))
    });
    assert_eq!([&own, &other].map(|url| app.get(url, None).status), [200, 404]);
    app.administer("", r#"mutation { signOutSubject(subject: "ada") }"#);
    unauthenticated(&app.get(&own, None));
}

#[test]
fn a_reload_reaches_a_known_jwt_and_its_file_token() {
    let app = start(UNLIMITED);
    let jwt = signed(1, json!({}), json!({}));
    let report = json!({ "org": "a", "file": Sample::text("a").json() });
    let url = app.post("/rest/reports", Some(&app.admin), &report).json()["file"]["url"].take();
    let link = format!("{}?t={}", url.as_str().unwrap(), token(&app.post("/auth/file-token", Some(&jwt), &json!({}))));
    let config = std::fs::read_to_string(app.dir.path("vivarium.toml")).unwrap().replace(UNLIMITED, "");
    let is_analyst = || app.get("/auth/session", Some(&jwt)).text().contains("analyst");
    assert!(is_analyst());

    reload(&app, &config.replace(r#""app""#, r#"["app", "another"]"#));
    assert_eq!(app.get(&link, None).status, 200);
    reload(&app, &config.replace(r#"roles = "roles""#, r#"roles = "groups""#));
    assert!(!is_analyst());
    assert_eq!(app.get(&link, None).status, 404);

    let jwk = json!({ "kty": "OKP", "crv": "Ed25519", "kid": "one", "x": BASE64.encode(key(2).public_key()) });
    app.dir.write("jwks.json", &json!({ "keys": [jwk] }).to_string());
    for next in [config.as_str(), ""] {
        reload(&app, next);
        unauthenticated(&app.get(&link, None));
    }
}

#[test]
fn a_reload_closes_a_socket_only_if_its_jwt_gets_other_rights() {
    let app = start(UNLIMITED);
    let jwt = signed(1, json!({}), json!({}));
    let config = std::fs::read_to_string(app.dir.path("vivarium.toml")).unwrap().replace(UNLIMITED, "");
    let mut socket = Socket::open(&app, Some(&jwt));

    reload(&app, &config.replace(r#""app""#, r#"["app", "another"]"#));
    socket.subscribe("1", "{ reports { totalCount } }").expect("next");
    socket.expect("complete");
    reload(&app, &config.replace(r#"roles = "roles""#, r#"roles = "groups""#));
    assert_eq!(socket.close_code(), 1013);

    let socket = Socket::open(&app, Some(&jwt));
    reload(&app, "");
    assert_eq!(socket.close_code(), 4403);
}

#[test]
fn a_reload_ends_a_stream_only_if_its_jwt_gets_other_rights() {
    let app = start(UNLIMITED);
    let bearer = format!("Bearer {}", signed(1, json!({}), json!({})));
    let config = std::fs::read_to_string(app.dir.path("vivarium.toml")).unwrap().replace(UNLIMITED, "");
    let open = |accept| {
        let headers = [accept, ("authorization", bearer.as_str())];
        let mut stream = Stream::open(&app, "subscription { reports { totalCount } }", &headers);
        assert_eq!(stream.result()["data"]["reports"]["totalCount"], 0);
        stream
    };
    let mut events = open(SSE);
    let mut lines = open(NDJSON);

    reload(&app, &config.replace(r#""app""#, r#"["app", "another"]"#));
    assert_eq!(app.post("/rest/reports", Some(&app.admin), &json!({ "org": "a" })).status, 201);
    for stream in [&mut events, &mut lines] {
        assert_eq!(stream.result()["data"]["reports"]["totalCount"], 1);
    }

    reload(&app, &config.replace(r#"roles = "roles""#, r#"roles = "groups""#));
    assert_eq!(lines.result()["errors"][0]["extensions"]["code"], "UNAVAILABLE");
    assert_eq!([events.line(), lines.line()], [None, None]);
}

#[test]
fn forged_and_unfit_tokens_get_one_answer() {
    let (app, now) = (start(UNLIMITED), jiff::Timestamp::now().as_second());
    let confused = unsigned(json!({ "alg": "HS256" }), json!({}));
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key(1).public_key().as_ref()), confused.as_bytes());
    let key_server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let forged = [
        format!("{}.", unsigned(json!({ "alg": "none" }), json!({}))),
        format!("{confused}.{}", BASE64.encode(tag)),
        signed(2, json!({}), json!({})),
        signed(2, json!({ "kid": "two", "jku": format!("https://{}/", key_server.local_addr().unwrap()) }), json!({})),
        signed(1, json!({ "kid": "two" }), json!({})),
        signed(1, json!({ "crit": ["x"], "x": 1 }), json!({})),
    ];
    let unfit = [
        json!({ "exp": null }),
        json!({ "exp": (now + 600).to_string() }),
        json!({ "exp": now - 60 }),
        json!({ "exp": now + 25 * 3_600 }),
        json!({ "nbf": now + 300 }),
        json!({ "aud": "other" }),
        json!({ "iss": "other" }),
        json!({ "sub": null }),
        json!({ "padding": "x".repeat(17 * 1024) }),
    ];
    for jwt in forged.into_iter().chain(unfit.map(|claims| signed(1, json!({}), claims))) {
        assert_eq!(
            unauthenticated(&app.get("/auth/session", Some(&jwt))),
            vivarium_schema::auth::invalid_token().message
        );
    }
    key_server.set_nonblocking(true).unwrap();
    assert!(key_server.accept().is_err(), "jku was followed");
}

#[test]
fn after_too_many_failures_valid_tokens_still_pass() {
    let app = start("rate_limits.failures_per_minute = 1");
    let [known, forged, new] =
        [(1, "ada"), (2, "ada"), (1, "bob")].map(|(seed, sub)| signed(seed, json!({}), json!({ "sub": sub })));
    let statuses = [&known, &forged, &forged, &new, &known].map(|jwt| app.get("/auth/session", Some(jwt)).status);
    assert_eq!(statuses, [200, 401, 429, 200, 200]);
}

#[test]
fn a_sign_out_ends_the_tokens_of_a_clock_that_is_ahead_and_spares_the_next() {
    let app = start(UNLIMITED);
    let issue = |lead: i64| signed(1, json!({}), json!({ "iat": jiff::Timestamp::now().as_second() + lead }));
    for lead in [0, 20] {
        let before = issue(lead);
        assert_eq!(app.get("/auth/session", Some(&before)).status, 200);
        app.administer("", r#"mutation { signOutSubject(subject: "ada") }"#);
        assert_eq!([&issue(lead), &before].map(|jwt| app.get("/auth/session", Some(jwt)).status), [200, 401]);
    }
}

#[test]
fn an_encrypted_subject_is_logged_as_its_users_id() {
    let app = start("[http]\nslow_ms = 1\n[encryption]\nkey_command = 'printf %064d 1'");
    let users = r#"type User @collection @account(subject: "subject") { id: ID! subject: String @unique @encrypted }"#;
    let apply = format!("mutation {{ applySchema(sdl: {:?}) {{ __typename }} }}", format!("{REPORTS} {users}"));
    app.administer("", &apply);
    let create = query(r#"mutation { createUser(data: { subject: "canary" }) { user { id } } }"#);
    let user = data(&app.post("/graphql", Some(&app.admin), &create))["createUser"]["user"]["id"].take();
    let (user, jwt) = (user.as_str().unwrap(), signed(1, json!({}), json!({ "sub": "canary" })));
    let fields = String::from_iter((0..200).map(|nth| format!("a{nth}: reports {{ totalCount }} ")));
    app.post("/graphql", Some(&jwt), &query(&format!("{{ {fields} }}")));
    refused(&app.get("/admin/backup", Some(&jwt)), 403, "FORBIDDEN");
    assert_eq!(app.post("/auth/sign-out", Some(&jwt), &json!({})).status, 200);
    app.administer("", r#"mutation { signOutSubject(subject: "canary") }"#);
    let audit = app.administer("", "{ audit { detail } }").to_string();
    assert!(audit.contains(user) && !audit.contains("canary"), "{audit}");
    let log = app.server.stop().1;
    let is_named = |event| log.lines().any(|line| line.contains(event) && line.contains(user));
    assert!(["slow request", "refused", "sign-out"].into_iter().all(is_named) && !log.contains("canary"), "{log}");
}
