//! Passkeys, with an authenticator that can lie. The chat's tests use that of Chromium.

use super::outside::*;
use crate::app::*;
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

#[test]
fn a_passkey_signs_in_only_at_its_site_with_its_key_and_once_for_a_challenge() {
    let outside = Outside::start();
    let app = outside.app();
    app.post("/auth/mail", None, &json!({ "kind": "SIGN_IN", "email": ADA }));
    let session = token(&app.post("/auth/sign-in", None, &json!({ "token": outside.mail()["token"] })));
    let start =
        |ceremony: &str, session: Option<&str>| app.post("/auth/start", session, &json!({ "passkey": ceremony }));
    let finish = |session: Option<&str>, body: &Value| app.post("/auth/finish", session, body);
    let [key, other] = [(); 2].map(|()| rcgen::KeyPair::generate().unwrap());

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
#[ignore = "make planted"]
fn the_planted_bug_of_an_unchecked_origin_is_detected() {
    vivarium_storage::runtime::mutation_testing::assert_killed(
        "passkey-origin-is-not-checked",
        "auth::passkeys::a_passkey_signs_in_only_at_its_site_with_its_key_and_once_for_a_challenge",
    );
}
