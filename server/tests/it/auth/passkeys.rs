//! Passkeys, with an authenticator that can lie. The chat's tests use that of Chromium.

use super::outside::*;
use crate::app::*;
use crate::harness::TestDir;
use crate::instance::{cli, column};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING as ES256, EcdsaKeyPair};
use serde_json::{Value, json};
use vivarium_schema::auth::Digest;

/// What an authenticator and a browser say about one ceremony.
struct Statement {
    client: Value,
    site: &'static str,
    flags: u8,
    counter: u32,
}

/// Makes a statement false.
type Lie = fn(&mut Statement);

const LIES: [Lie; 7] = [
    |statement| statement.client["origin"] = json!("https://app.example.com.example"),
    |statement| statement.client["type"] = json!("payment.get"),
    |statement| statement.client["challenge"] = json!("AAAA"),
    |statement| statement.client["crossOrigin"] = json!(true),
    |statement| statement.site = "example.org",
    |statement| statement.flags = 0b001,
    |statement| statement.flags = 0b100,
];

fn es256_key() -> rcgen::KeyPair {
    rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()
}

/// The body that finishes a started flow, with the members of both ceremonies.
fn respond(key: &rcgen::KeyPair, started: &Value, user: &Value, counter: u32, lie: Lie) -> Value {
    let options = &started["options"];
    let ceremony = if options["user"].is_null() { "webauthn.get" } else { "webauthn.create" };
    let client = json!({ "type": ceremony, "challenge": options["challenge"], "origin": PAGE, "crossOrigin": false });
    let mut statement = Statement { client, site: "example.com", flags: 0b101, counter };
    lie(&mut statement);
    let Statement { client, site, flags, counter } = statement;
    let (client, random) = (client.to_string(), SystemRandom::new());
    let data = [&Digest::of(site.as_bytes()).0[..], &[flags], &counter.to_be_bytes()].concat();
    let signer = EcdsaKeyPair::from_pkcs8(&ES256, &key.serialize_der(), &random).unwrap();
    let signature = signer.sign(&random, &[&data[..], &Digest::of(client.as_bytes()).0].concat()).unwrap();
    let response = json!({
        "clientDataJSON": BASE64.encode(client),
        "authenticatorData": BASE64.encode(data),
        "publicKey": BASE64.encode(rcgen::PublicKeyData::subject_public_key_info(key)),
        "signature": BASE64.encode(signature),
        "userHandle": user,
    });
    json!({ "flow": started["flow"], "credential": { "id": "AQID", "type": "public-key", "response": response } })
}

/// Turns the answer of [`respond`] into that of an iOS app for a new passkey, whose id is `id`.
fn as_attestation(mut body: Value, key: &rcgen::KeyPair, id: &[u8]) -> Value {
    let response = body["credential"]["response"].take();
    let mut data = BASE64.decode(response["authenticatorData"].as_str().unwrap()).unwrap();
    data[32] |= 0x40;
    data.extend([0; 16]);
    data.extend([0, id.len() as u8]);
    data.extend(id);
    let (x, y) = key.public_key_raw()[1..].split_at(32);
    data.extend([&b"\xa5\x01\x02\x03\x26\x20\x01\x21\x58\x20"[..], x, b"\x22\x58\x20", y].concat());
    let object = [&b"\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x58"[..], &[data.len() as u8], &data].concat();
    let members = json!({ "clientDataJSON": response["clientDataJSON"], "attestationObject": BASE64.encode(object) });
    body["credential"] = json!({ "id": BASE64.encode(id), "response": members });
    body
}

/// A new session of a user who signs in through the provider `sso`.
fn enter(app: &App, outside: &Outside) -> String {
    let started = app.post("/auth/start", None, &json!({ "provider": "sso" })).json();
    let id_token = outside.id_token(1, started["nonce"].as_str().unwrap(), &json!({}));
    token(&app.post("/auth/finish", None, &json!({ "flow": started["flow"], "idToken": id_token })))
}

#[test]
fn the_owner_gets_a_notice_of_a_new_passkey() {
    let outside = Outside::start();
    let dir = TestDir::new();
    let config = outside.config(&dir).replace(NO_NOTICES, "");
    let app = App::start_in(dir, ALL_METHODS, &config);
    let session = enter(&app, &outside);
    let creation = app.post("/auth/start", Some(&session), &json!({ "passkey": "CREATE" })).json();
    let body = respond(&es256_key(), &creation, &creation["options"]["user"]["id"], 0, |_| ());
    assert_eq!(app.post("/auth/finish", Some(&session), &body).status, 200);
    let notice = json!({ "database": "main", "to": "ada@example.com", "kind": "PASSKEY_ADDED", "token": "" });
    assert_eq!(outside.mail(), notice);
}

#[test]
fn a_passkey_is_made_from_its_attestation_object_and_has_a_name_and_a_last_use() {
    let outside = Outside::start();
    let app = outside.app();
    let session = enter(&app, &outside);
    let key = es256_key();
    let creation = app.post("/auth/start", Some(&session), &json!({ "passkey": "CREATE" })).json();
    let user = &creation["options"]["user"]["id"];
    let add = |body: &Value| app.post("/auth/finish", Some(&session), body);
    let attested = |lie: Lie| as_attestation(respond(&key, &creation, user, 1, lie), &key, &[1, 2, 3]);
    for lie in LIES {
        unauthenticated(&add(&attested(lie)));
    }
    let mut body = attested(|_| ());
    body["credential"]["id"] = json!("BAUG");
    unauthenticated(&add(&body));
    body["credential"]["response"]["attestationObject"] = Value::Null;
    assert!(refused(&add(&body), 400, "BAD_USER_INPUT").contains("attestationObject"));

    let mut body = attested(|_| ());
    for name in ["é".repeat(101), "a\nb".to_owned()] {
        body["name"] = json!(name);
        assert!(refused(&add(&body), 400, "BAD_USER_INPUT").contains("100 characters"));
    }
    body["name"] = json!("é".repeat(100));
    // A password manager may answer `getPublicKey()` with nothing.
    body["credential"]["response"]["publicKey"] = json!("");
    assert_eq!(add(&body).status, 200);
    let listed = || app.get("/auth/methods", Some(&session)).json()["passkeys"][0].take();
    assert_eq!(listed()["name"], body["name"]);
    assert_eq!(listed().get("lastUsedAt"), Some(&Value::Null));

    let request = app.post("/auth/start", None, &json!({ "passkey": "GET" })).json();
    let mut signed = respond(&key, &request, user, 2, |_| ());
    token(&app.post("/auth/finish", None, &signed));
    let used = listed();
    assert!(used["lastUsedAt"].as_str() >= used["createdAt"].as_str() && used["name"] == body["name"], "{used}");
    signed["flow"] = app.post("/auth/start", None, &json!({ "passkey": "GET" })).json()["flow"].take();
    signed["name"] = json!("Phone");
    refused(&app.post("/auth/finish", None, &signed), 400, "BAD_USER_INPUT");
}

#[test]
fn an_admin_lists_and_removes_the_identities_and_passkeys_of_a_user() {
    let outside = Outside::start();
    let app = outside.app();
    let session = enter(&app, &outside);
    let key = es256_key();
    let creation = app.post("/auth/start", Some(&session), &json!({ "passkey": "CREATE" })).json();
    let user = &creation["options"]["user"]["id"];
    // In base64url this id begins with a hyphen.
    let mut body = as_attestation(respond(&key, &creation, user, 0, |_| ()), &key, &[0xf8, 2, 3]);
    body["name"] = json!("Phone");
    assert_eq!(app.post("/auth/finish", Some(&session), &body).status, 200);
    let by_passkey = || {
        let request = app.post("/auth/start", None, &json!({ "passkey": "GET" })).json();
        let mut signed = respond(&key, &request, user, 0, |_| ());
        signed["credential"]["id"] = json!("-AID");
        app.post("/auth/finish", None, &signed)
    };
    let intruder = token(&by_passkey());

    let run = |line: &str| cli(&app.dir, line).env("VIVARIUM_URL", &app.url).key(&app.admin);
    let listed = run("user credentials Ada@example.com").json();
    assert_eq!(column(&listed["identities"], "provider"), ["sso"]);
    assert_eq!(column(&listed["passkeys"], "name"), ["Phone"]);
    assert!(listed["passkeys"][0]["lastUsedMicros"].is_string(), "{listed}");
    let identity = column(&listed["identities"], "id")[0];
    let table = run("user credentials ada@example.com").succeed();
    assert!([identity, "sso", "-AID", "Phone"].iter().all(|part| table.contains(part)), "{table}");
    run("user credentials nobody").fail(4, "nobody");
    run("user unlink ada@example.com other").fail(4, "vivarium user credentials");
    run("user unlink ada@example.com -AID").key(&session).fail(4, "admin");

    run("user unlink ada@example.com -AID").succeed();
    unauthenticated(&by_passkey());
    unauthenticated(&app.get("/auth/session", Some(&intruder)));
    let session = enter(&app, &outside);
    // Unlike its owner, an admin may remove the last way into an account.
    run(&format!("user unlink ada@example.com {identity}")).succeed();
    unauthenticated(&app.get("/auth/session", Some(&session)));
    let emptied = run("user credentials ada@example.com").json();
    assert_eq!([&emptied["identities"], &emptied["passkeys"]], [&json!([]); 2]);
    let audit = run("audit --limit 2").json();
    assert_eq!(column(&audit, "action"), ["user.unlink-identity", "user.unlink-passkey"]);
    assert_eq!(column(&audit, "detail"), [listed["id"].as_str().unwrap(); 2]);
}

#[test]
fn a_passkey_signs_in_only_at_its_site_with_its_key_and_once_for_a_challenge() {
    let outside = Outside::start();
    let app = outside.app();
    app.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": ADA }));
    let session = token(&app.post("/auth/sign-in", None, &json!({ "token": outside.mail()["token"] })));
    let start =
        |ceremony: &str, session: Option<&str>| app.post("/auth/start", session, &json!({ "passkey": ceremony }));
    let finish = |session: Option<&str>, body: &Value| app.post("/auth/finish", session, body);
    let [key, other] = [(); 2].map(|()| es256_key());

    unauthenticated(&start("CREATE", None));
    let creation = start("CREATE", Some(&session)).json();
    let user = &creation["options"]["user"]["id"];
    for lie in LIES {
        unauthenticated(&finish(Some(&session), &respond(&key, &creation, user, 1, lie)));
    }
    let mut truncated = respond(&key, &creation, user, 1, |_| ());
    truncated["credential"]["response"]["publicKey"] = json!("MFkw");
    unauthenticated(&finish(Some(&session), &truncated));
    assert_eq!(finish(Some(&session), &respond(&key, &creation, user, 1, |_| ())).status, 200);
    assert_eq!(start("CREATE", Some(&session)).json()["options"]["excludeCredentials"][0]["id"], "AQID");

    let request = start("GET", None).json();
    for lie in LIES {
        unauthenticated(&finish(None, &respond(&key, &request, user, 2, lie)));
    }
    for (key, user, counter) in [(&other, user, 2), (&key, &json!("AAAA"), 2), (&key, user, 1)] {
        unauthenticated(&finish(None, &respond(key, &request, user, counter, |_| ())));
    }
    let signed_in = token(&finish(None, &respond(&key, &request, user, 2, |_| ())));
    assert_eq!(data(&app.post("/graphql", Some(&signed_in), &query("{ me { email } }")))["me"]["email"], ADA);
    unauthenticated(&finish(None, &respond(&key, &request, user, 3, |_| ())));
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_an_unchecked_origin_is_detected() {
    vivarium_storage::runtime::mutation_testing::assert_killed(
        "passkey-origin-is-not-checked",
        "auth::passkeys::a_passkey_signs_in_only_at_its_site_with_its_key_and_once_for_a_challenge",
    );
}

#[test]
fn a_database_from_a_backup_has_the_passkeys_and_identities_of_its_users() {
    let outside = Outside::start();
    let dir = TestDir::new();
    let config = outside.config(&dir).replace("[auth", "[auth.databases.\"*\"");
    let app = App::start_in(dir, ALL_METHODS, &config);
    let session = enter(&app, &outside);
    let key = es256_key();
    let creation = app.post("/auth/start", Some(&session), &json!({ "passkey": "CREATE" })).json();
    let user = &creation["options"]["user"]["id"];
    assert_eq!(app.post("/auth/finish", Some(&session), &respond(&key, &creation, user, 0, |_| ())).status, 200);
    for line in ["backup --out all.backup", "restore all.backup --as past", "database open past"] {
        cli(&app.dir, line).env("VIVARIUM_URL", &app.url).key(&app.admin).succeed();
    }

    let request = app.post("/db/past/auth/start", None, &json!({ "passkey": "GET" })).json();
    let signed = respond(&key, &request, user, 0, |_| ());
    unauthenticated(&app.post("/auth/finish", None, &signed));
    token(&app.post("/db/past/auth/finish", None, &signed));
    let started = app.post("/db/past/auth/start", None, &json!({ "provider": "sso" })).json();
    let id_token = outside.id_token(1, started["nonce"].as_str().unwrap(), &json!({ "email": "new@example.com" }));
    let entered = app.post("/db/past/auth/finish", None, &json!({ "flow": started["flow"], "idToken": id_token }));
    assert_eq!(entered.json()["created"], false, "{}", entered.text());
}
