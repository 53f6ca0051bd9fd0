//! Mailed tokens through a hook, and the absence of all secrets from logs and files.

use super::outside::{ALL_METHODS, NO_NOTICES, Outside};
use crate::app::*;
use crate::harness::cluster::until;
use crate::harness::provider::{Provider, Received, serve};
use crate::harness::{TestDir, stored_bytes, vivarium};
use ring::hmac;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Read;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const SECRET: &str = "marked-hook-secret-0123456789abcdef";

/// A server whose accounts need verification, and its hook.
fn start(filter: &str) -> (App, Provider) {
    let dir = TestDir::new();
    let hook = Provider::new();
    let url = hook.url();
    let secret = dir.write("secret", &format!("{SECRET}\n"));
    let config = format!(
        "log.filter = {filter:?}\n{UNLIMITED}[auth]\nmail_hook = \"{url}/mail\"\nmail_hook_secret_file = {secret:?}"
    );
    let schema = SCHEMA.replace("@account(", "@account(verified: \"verifiedAt\", ");
    (App::start_in(dir, &schema, &config), hook)
}

/// Checks the next call of the hook, answers it with `status`, and returns its token.
fn receive(hook: &Provider, kind: &str, status: u16) -> String {
    let call = hook.receive();
    let header = call.headers["vivarium-signature"].clone();
    let body = call.body.clone();
    call.answer(&format!("{status} X"), "");

    let (time, signature) = header.strip_prefix("t=").unwrap().split_once(",v1=").unwrap();
    let expected =
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes()), format!("{time}.{body}").as_bytes());
    assert_eq!(signature, expected.as_ref().iter().map(|byte| format!("{byte:02x}")).collect::<String>());
    let mail: Value = serde_json::from_str(&body).unwrap();
    assert_eq!(["database", "to", "kind"].map(|name| mail[name].clone()), ["main", ADA, kind]);
    mail["token"].as_str().unwrap().to_owned()
}

/// A backup, followed by the contents of all its zstd frames.
fn decompressed(backup: &[u8]) -> String {
    let mut all = backup.to_vec();
    for rest in (0..backup.len()).map(|at| &backup[at..]).filter(|rest| rest.starts_with(b"\x28\xb5\x2f\xfd")) {
        zstd::Decoder::new(rest).unwrap().single_frame().read_to_end(&mut all).unwrap();
    }
    String::from_utf8_lossy(&all).into_owned()
}

#[test]
fn mailed_tokens_verify_and_reset_once_and_reveal_no_address() {
    let (app, hook) = start("info");
    let post = |route: &str, body: &Value| app.post(&format!("/auth/{route}"), None, body);
    let accepted = |route, body| {
        let reply = post(route, &body);
        assert_eq!((reply.status, reply.text()), (202, "{}"));
    };
    accepted("sign-up", login(ADA, PASSWORD));
    let mailed = receive(&hook, "VERIFY", 500);
    assert_eq!(receive(&hook, "VERIFY", 200), mailed, "a failed call is repeated");
    unauthenticated(&post("sign-in", &login(ADA, PASSWORD)));
    unauthenticated(&app.get("/auth/session", Some(&mailed)));
    unauthenticated(&post("password", &json!({ "token": mailed, "new": PASSWORD })));
    refused(&post("verify", &json!({ "token": mailed })), 400, "BAD_USER_INPUT");
    unauthenticated(&post("verify", &json!({ "token": mailed, "password": "another password" })));
    let verification = json!({ "token": mailed, "password": PASSWORD });
    assert_eq!(post("verify", &verification).status, 200);
    unauthenticated(&post("verify", &verification));
    let session = token(&post("sign-in", &login(ADA, PASSWORD)));

    for email in ["eve@example.com", ADA] {
        accepted("mail", json!({ "email": email, "kind": "RESET" }));
    }
    let reset = json!({ "token": receive(&hook, "RESET", 200), "new": "another password" });
    token(&post("password", &reset));
    unauthenticated(&post("password", &reset));
    unauthenticated(&app.get("/auth/session", Some(&session)));
    accepted("sign-up", login(ADA, "a third password"));
    token(&post("sign-in", &login(ADA, "another password")));
}

#[test]
fn a_repeated_form_creates_one_record_at_its_proof() {
    let outside = Outside::start();
    let app = outside.app();
    let post = |route: &str, body: &Value| app.post(&format!("/auth/{route}"), None, body);
    let users = || {
        data(&app.post("/graphql", Some(&app.admin), &query("{ users { nodes { name } } }")))["users"]["nodes"].take()
    };
    let form = json!({ "email": ADA, "password": PASSWORD, "data": { "name": "Ada" } });
    assert_eq!(post("sign-up", &form).status, 202);
    let mailed = outside.mail()["token"].take();
    assert_eq!(post("sign-up", &form).status, 202);
    assert_eq!(users(), json!([]));

    assert_eq!(post("verify", &json!({ "token": mailed, "password": PASSWORD })).status, 200);
    token(&post("sign-in", &login(ADA, PASSWORD)));
    assert_eq!(users(), json!([{ "name": "Ada" }]));
}

#[test]
fn no_secret_reaches_the_log_the_data_folder_or_a_backup() {
    let (app, hook) = start("trace");
    app.post("/auth/sign-up", None, &login(ADA, PASSWORD));
    let mailed = receive(&hook, "VERIFY", 200);
    app.post("/auth/verify", None, &json!({ "token": mailed, "password": PASSWORD }));
    let session = token(&app.post("/auth/sign-in", None, &login(ADA, PASSWORD)));
    let key = create_key(&app, "", Some(&app.admin), r#"name: "ci", roles: ["admin"]"#);
    data(&app.post("/graphql", Some(&session), &query(ADD_TODO)));
    // Secrets in the wrong places.
    app.post("/auth/sign-in", None, &login(PASSWORD, PASSWORD));
    app.post("/auth/sign-in", None, &json!(PASSWORD));
    app.get(&format!("/graphql?access_token={key}"), None);
    app.get("/metrics", Some(&format!("{key}x")));
    app.get("/metrics", Some(PASSWORD));

    let backup = app.dir.text("backup");
    let made = vivarium()
        .args(["backup", "--url", &app.url, "--out", &backup])
        .env("VIVARIUM_KEY", &app.admin)
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    let (_, log) = app.server.stop();
    assert!(log.contains("TRACE") && log.contains("sign-in.failed") && !log.contains("$argon2"));
    let stored = String::from_utf8_lossy(&stored_bytes(&app.dir.path("data"))).into_owned();
    let backup = decompressed(&std::fs::read(backup).unwrap());
    assert!(stored.contains("$argon2id$") && backup.contains("$argon2id$"), "the search sees stored values");
    for (place, text) in [("log", log), ("data folder", stored), ("backup", backup)] {
        for secret in [PASSWORD, SECRET, &mailed, &session, &key, &app.admin] {
            // A part suffices, since dumps break lines.
            assert!(!text.contains(&secret[5..13]), "the {place} holds {secret}");
        }
    }
}

#[test]
fn verification_without_a_hook_is_named_at_start_and_in_plans() {
    let schema = SCHEMA.replace("@account(", "@account(verified: \"verifiedAt\", ");
    let plan = |app: &App, sdl: &str| {
        let operation =
            format!("{{ diffSchema(sdl: {}) {{ ... on SchemaDiff {{ changes {{ description }} }} }} }}", json!(sdl));
        app.administer("", &operation).to_string()
    };
    let (app, edited) = (App::start_in(TestDir::new(), &schema, ""), format!("{schema} # edited"));
    assert!(app.await_log("auth.mail_hook").contains("WARN"));
    assert!(plan(&app, &edited).contains("no new user can sign in: set auth.mail_hook"));
    assert!(!plan(&app, &schema).contains("mail_hook") && !plan(&app, SCHEMA).contains("mail_hook"));
    for (route, body) in [("sign-up", login(ADA, PASSWORD)), ("mail", json!({ "kind": "RESET", "email": ADA }))] {
        assert!(
            refused(&app.post(&format!("/auth/{route}"), None, &body), 503, "UNAVAILABLE").contains("auth.mail_hook")
        );
    }
    assert!(!plan(&start("info").0, &edited).contains("mail_hook"));
}

/// Signs in or up with a mailed code.
fn enter(app: &App, outside: &Outside, email: &str) -> String {
    app.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": email }));
    let mail = outside.mail();
    assert_eq!([&mail["to"], &mail["kind"]], [email, "SIGN_IN"]);
    token(&app.post("/auth/sign-in", None, &json!({ "token": mail["token"] })))
}

#[test]
fn notices_reach_an_app_unless_it_has_turned_them_off() {
    for has_notices in [true, false] {
        let outside = Outside::start();
        let dir = TestDir::new();
        let config = outside.config(&dir).replace(NO_NOTICES, if has_notices { "" } else { NO_NOTICES });
        let app = App::start_in(dir, ALL_METHODS, &config);
        let session = enter(&app, &outside, ADA);
        let notice =
            |kind: &str| json!({ "database": "main", "to": ADA, "kind": kind, "token": "", "provider": "sso" });
        // The second time, the identity is linked already.
        for _ in 0..2 {
            let started = app.post("/auth/start", Some(&session), &json!({ "provider": "sso" })).json();
            let id_token = outside.id_token(1, started["nonce"].as_str().unwrap(), &json!({}));
            let body = json!({ "flow": started["flow"], "idToken": id_token });
            assert_eq!(app.post("/auth/finish", Some(&session), &body).status, 200);
        }
        if has_notices {
            assert_eq!(outside.mail(), notice("IDENTITY_ADDED"));
        }
        for (route, body) in [("mail", json!({ "kind": "RESET", "email": ADA })), ("sign-up", login(ADA, PASSWORD))] {
            assert_eq!(app.post(&format!("/auth/{route}"), None, &body).status, 202);
            if has_notices {
                assert_eq!(outside.mail(), notice("USE_PROVIDER"));
            }
        }
        // No other mail is ahead of this code.
        enter(&app, &outside, "bob@example.com");
    }
}

#[test]
fn mails_to_strangers_are_bounded_and_use_up_none_for_users() {
    let outside = Outside::start();
    let dir = TestDir::new();
    let limits = "[rate_limits]\nmails_per_day = 2\naddress_mails_per_day = 4";
    let config = outside.config(&dir).replace("[rate_limits]", limits);
    let app = App::start_in(dir, ALL_METHODS, &config);
    let request = |email: &str| app.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": email }));
    enter(&app, &outside, ADA);
    enter(&app, &outside, "bob@example.com");
    assert_eq!(request("eve@example.com").status, 202);
    app.await_log("rate_limits.mails_per_day");
    enter(&app, &outside, ADA);
    refused(&request(ADA), 429, "RATE_LIMITED");
}

#[test]
fn an_accepted_email_beyond_the_daily_limit_waits_in_the_queue() {
    let outside = Outside::start();
    let dir = TestDir::new();
    let config = outside.config(&dir).replace("[rate_limits]", "[rate_limits]\nmails_per_day = 1");
    let app = App::start_in(dir, ALL_METHODS, &config);
    enter(&app, &outside, ADA);
    let request = json!({ "kind": "SIGN_IN", "email": "bob@example.com" });
    assert_eq!(app.post("/auth/mail", None, &request).status, 202);
    app.await_log("rate_limits.mails_per_day");

    // A restart refills the allowance, as time would.
    app.server.stop();
    let app = App::start_in(app.dir, ALL_METHODS, &config);
    let mail = outside.mail();
    assert_eq!(mail["to"], "bob@example.com");
    assert_eq!(app.post("/auth/sign-in", None, &json!({ "email": mail["to"], "code": mail["code"] })).status, 200);
}

#[test]
fn sign_ups_beyond_the_daily_limit_get_429_whether_or_not_the_address_has_a_user() {
    let outside = Outside::start();
    let dir = TestDir::new();
    let config = outside.config(&dir).replace("[rate_limits]", "[rate_limits]\nmails_per_day = 2");
    let app = App::start_in(dir, ALL_METHODS, &config);
    let sign_up = |email: &str| app.post("/auth/sign-up", None, &login(email, PASSWORD));
    enter(&app, &outside, ADA);
    for email in [ADA, "bob@example.com"] {
        assert_eq!(sign_up(email).status, 202);
        assert_eq!(outside.mail()["to"], email);
    }

    for email in [ADA, "eve@example.com"] {
        let rejected = sign_up(email);
        refused(&rejected, 429, "RATE_LIMITED");
        assert!(rejected.text().contains("rate_limits.mails_per_day"), "{}", rejected.text());
    }
    enter(&app, &outside, ADA);
}

#[test]
fn sign_ups_that_get_429_use_up_no_mail_of_their_address() {
    let outside = Outside::start();
    let dir = TestDir::new();
    let config = outside.config(&dir).replace("[rate_limits]", "[rate_limits]\naddress_mails_per_day = 1");
    let app = App::start_in(dir, ALL_METHODS, &config);
    assert_eq!(app.post("/auth/sign-up", None, &login("bob@example.com", PASSWORD)).status, 202);
    assert_eq!(outside.mail()["to"], "bob@example.com");
    for _ in 0..10 {
        refused(&app.post("/auth/sign-up", None, &login(ADA, "another password")), 429, "RATE_LIMITED");
    }

    // The admin key stands for another client, because no limit applies to it.
    assert_eq!(app.post("/auth/sign-up", Some(&app.admin), &login(ADA, PASSWORD)).status, 202);
    assert_eq!(outside.mail()["to"], ADA);
}

#[test]
fn mails_that_await_a_retry_keep_no_other_mail_from_the_hook() {
    let outside = Outside::start();
    let app = outside.app();
    outside.answer("/mail", 422, &json!({}));
    // One more than may be in flight.
    for number in 0..9 {
        let email = format!("{number}@example.com");
        app.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": email }));
        until("the first attempt arrives", || (outside.mail()["to"] == email).then_some(()));
    }
}

#[test]
fn mails_wait_for_as_long_as_their_service_asks() {
    /// More than the attempts at a request that is refused for good.
    const REFUSALS: usize = 3;
    const MAILS: usize = 4;
    let attempts = Arc::<Mutex<BTreeMap<String, Vec<Instant>>>>::default();
    let seen = attempts.clone();
    let url = serve(move |stream| {
        let call = Received::read(stream)?;
        let mut seen = seen.lock().unwrap();
        let times = seen.entry(call.headers["idempotency-key"].clone()).or_default();
        times.push(Instant::now());
        let head = match times.len() {
            1 => "429 Slow down\r\nretry-after: 2",
            2..=REFUSALS => "503 Busy\r\nretry-after: 1",
            _ => "200 OK",
        };
        call.try_answer(head, "")
    });
    let dir = TestDir::new();
    let secret = dir.write("secret", SECRET);
    let config = format!("{UNLIMITED}[auth]\nmail_hook = {url:?}\nmail_hook_secret_file = {secret:?}");
    let app = App::start_in(dir, ALL_METHODS, &config);

    for number in 0..MAILS {
        app.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": format!("{number}@example.com") }));
    }
    let count = |outcome: &str| {
        let series = format!("vivarium_account_mails_total{{database=\"main\",outcome=\"{outcome}\"}}");
        app.get("/metrics", Some(&app.admin)).metric::<usize>(&series).unwrap()
    };
    until("all mails are sent", || (count("sent") == MAILS).then_some(()));
    assert_eq!([count("retried"), count("given_up")], [MAILS * REFUSALS, 0]);
    for times in attempts.lock().unwrap().values() {
        assert!(times.len() == REFUSALS + 1 && times[1] - times[0] >= Duration::from_secs(2), "{times:?}");
    }
}

#[test]
fn a_mail_that_the_hook_keeps_rejecting_is_given_up_and_can_be_requested_again() {
    let (app, hook) = start("info");
    app.post("/auth/sign-up", None, &login(ADA, PASSWORD));
    for _ in 0..3 {
        let call = hook.receive();
        let echo = call.body.clone();
        call.answer("422 Invalid", &echo);
    }
    let series = r#"vivarium_account_mails_total{database="main",outcome="given_up"}"#;
    until("it is counted", || (app.get("/metrics", Some(&app.admin)).metric(series) == Some(1)).then_some(()));
    let job =
        json!({ "name": "@account", "detail": format!("VERIFY to {ADA}"), "error": "The response was HTTP 422." });
    assert_eq!(app.administer("", "{ jobs(failed: true) { name detail error } }")["jobs"], json!([job]));

    app.post("/auth/mail", None, &json!({ "kind": "VERIFY", "email": ADA }));
    let verification = json!({ "token": receive(&hook, "VERIFY", 200), "password": PASSWORD });
    assert_eq!(app.post("/auth/verify", None, &verification).status, 200);
}
