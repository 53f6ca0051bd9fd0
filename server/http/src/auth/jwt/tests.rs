//! Valid tokens of each algorithm are accepted, every other token is rejected for the right reason, and keys rotate.

use super::*;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as P256, EcdsaKeyPair, Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::sync::Arc;
use std::time::Duration;
use tempfile::NamedTempFile;
use tokio_rustls::rustls;

const NOW: u64 = 1_800_000_000;
const NOW_MICROS: u64 = NOW * 1_000_000;

fn encode(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

fn key_pair(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

fn jwk(seed: u8) -> Value {
    json!({ "kty": "OKP", "crv": "Ed25519", "kid": seed.to_string(), "x": encode(key_pair(seed).public_key()) })
}

/// Overrides members of an object; null removes one.
fn patched(mut base: Value, patch: Value) -> Value {
    let members = base.as_object_mut().unwrap();
    members.extend(patch.as_object().unwrap().clone());
    members.retain(|_, value| !value.is_null());
    base
}

fn message(header: Value, claims: Value) -> String {
    let claims = patched(json!({ "iss": "issuer", "aud": "app", "sub": "ada", "exp": NOW + 600 }), claims);
    format!("{}.{}", encode(header.to_string()), encode(claims.to_string()))
}

fn token(seed: u8, header: Value, claims: Value) -> String {
    let message = message(patched(json!({ "alg": "EdDSA", "kid": seed.to_string() }), header), claims);
    format!("{message}.{}", encode(key_pair(seed).sign(message.as_bytes())))
}

fn valid_token(seed: u8) -> String {
    token(seed, json!({}), json!({}))
}

fn settings(keys: &str) -> IssuerSettings {
    let roles = Some("https://app.example/claims.roles".into());
    let (issuer, audience) = ("issuer".into(), vec!["web".into(), "app".into()]);
    IssuerSettings { issuer, audience, keys: Some(keys.into()), roles, ..IssuerSettings::default() }
}

fn publish(file: &NamedTempFile, keys: &[Value]) {
    std::fs::write(file, json!({ "keys": keys }).to_string()).unwrap();
}

fn verifier(keys: &[Value]) -> Result<(Verifier, NamedTempFile), String> {
    let file = NamedTempFile::new().unwrap();
    publish(&file, keys);
    Ok((Verifier::new(settings(file.path().to_str().unwrap()), Vec::new())?, file))
}

async fn assert_outcome(verifier: &Verifier, token: &str, expected: &str) {
    let outcome = verifier
        .verify(token, "main", NOW_MICROS, None)
        .await
        .map_or_else(|error| error.to_string(), |_| "accepted".into());
    assert!(outcome.contains(expected), "{outcome}, not {expected}: {token}");
}

#[tokio::test]
async fn each_algorithm_accepts_only_the_signed_claims() {
    // Signed with OpenSSL.
    let rsa: Value = serde_json::from_str(include_str!("rs256.json")).unwrap();
    let random = SystemRandom::new();
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(&P256, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(&P256, pkcs8.as_ref(), &random).unwrap();
    let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
    let p256 = json!({ "kty": "EC", "crv": "P-256", "x": encode(x), "y": encode(y) });
    let signed = message(json!({ "alg": "ES256" }), json!({}));
    let es256 = format!("{signed}.{}", encode(pair.sign(&random, signed.as_bytes()).unwrap()));
    let (verifier, _file) = verifier(&[rsa["key"].clone(), p256, jwk(1)]).unwrap();
    let other = message(json!({}), json!({ "sub": "eve" }));
    for token in [rsa["token"].as_str().unwrap(), &es256, &valid_token(1)] {
        assert_eq!(verifier.verify(token, "main", NOW_MICROS, None).await.unwrap().subject, "ada");
        let forged = token.replace(token.split('.').nth(1).unwrap(), other.split('.').nth(1).unwrap());
        assert_outcome(&verifier, &forged, "wrong signature").await;
    }
}

#[tokio::test]
async fn a_header_cannot_choose_the_algorithm_or_supply_a_key() {
    let (verifier, _file) = verifier(&[jwk(1), jwk(2)]).unwrap();
    for (header, expected) in [
        (json!({ "alg": null }), "alg is not"),
        (json!({ "alg": "RS256" }), "no key"),
        (json!({ "kid": "9" }), "no key"),
        (json!({ "kid": null }), "no key"),
        (json!({ "kid": "2" }), "wrong signature"),
        (json!({ "kid": 1 }), "malformed"),
        (json!({ "jku": "keys.json" }), "jku"),
        (json!({ "jwk": jwk(1) }), "jwk"),
        (json!({ "crit": ["b64"] }), "crit"),
    ] {
        assert_outcome(&verifier, &token(1, header, json!({})), expected).await;
    }
    assert_outcome(&verifier, &format!("{}.", message(json!({ "alg": "none" }), json!({}))), "alg is not").await;
    let signed = message(json!({ "alg": "HS256", "kid": "1" }), json!({}));
    let secret = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, key_pair(1).public_key().as_ref());
    let hs256 = format!("{signed}.{}", encode(ring::hmac::sign(&secret, signed.as_bytes())));
    assert_outcome(&verifier, &hs256, "alg is not").await;
    for malformed in ["", ".", "..", "é.é.é", &format!("{}.", valid_token(1)), &format!("{}==", valid_token(1))] {
        assert_outcome(&verifier, malformed, "malformed").await;
    }
}

#[tokio::test]
async fn claims_are_checked_with_thirty_seconds_of_tolerance() {
    let (verifier, _file) = verifier(&[jwk(1)]).unwrap();
    for (claims, expected) in [
        (json!({ "iss": "issuer/" }), "iss is not"),
        (json!({ "aud": "other" }), "aud is not"),
        (json!({ "aud": null }), "aud is not"),
        (json!({ "aud": ["other", "app"] }), "accepted"),
        (json!({ "aud": null, "azp": "web" }), "accepted"),
        (json!({ "aud": null, "client_id": "app" }), "accepted"),
        (json!({ "aud": null, "azp": "other" }), "aud is not"),
        (json!({ "aud": "other", "azp": "app", "client_id": "app" }), "aud is not"),
        (json!({ "iat": NOW - 300, "exp": NOW + 86_400 }), "accepted"),
        (json!({ "padding": "x".repeat(11 << 10) }), "accepted"),
        (json!({ "sub": "" }), "sub is not"),
        (json!({ "sub": 7 }), "sub is not"),
        (json!({ "exp": null }), "exp is missing"),
        (json!({ "exp": (NOW + 60).to_string() }), "not a number"),
        (json!({ "exp": 1e300 }), "not a number"),
        (json!({ "exp": NOW - 29 }), "accepted"),
        (json!({ "exp": NOW - 30 }), "expired"),
        (json!({ "nbf": NOW + 30 }), "accepted"),
        (json!({ "nbf": NOW + 31 }), "future"),
        (json!({ "iat": NOW + 31, "nbf": NOW }), "future"),
        (json!({ "iat": NOW, "exp": NOW + 86_400 }), "accepted"),
        (json!({ "exp": NOW + 86_431 }), "lifetime"),
        (json!({ "iat": NOW - 86_400 }), "lifetime"),
        (json!({ "padding": "x".repeat(13 << 10) }), "16 KiB"),
    ] {
        assert_outcome(&verifier, &token(1, json!({}), claims), expected).await;
    }
}

#[tokio::test]
async fn a_token_cannot_grant_admin_or_monitor() {
    let (verifier, _file) = verifier(&[jwk(1)]).unwrap();
    for roles in [json!("editor"), json!(["admin", "editor", "monitor", 7])] {
        let token = token(1, json!({}), json!({ "https://app.example/claims": { "roles": roles } }));
        assert_eq!(
            verifier.verify(&token, "main", NOW_MICROS, None).await.unwrap().roles,
            ["editor".to_owned()].into()
        );
    }
}

#[test]
fn unusable_keys_and_settings_are_refused_at_the_start() {
    for key in [
        json!({ "kty": "oct", "k": "c2VjcmV0" }),
        json!({ "kty": "RSA", "n": encode([0xff; 128]), "e": "AQAB" }),
        patched(jwk(1), json!({ "use": "enc" })),
        patched(jwk(1), json!({ "key_ops": ["encrypt"] })),
        patched(jwk(1), json!({ "alg": "ES256" })),
    ] {
        assert!(verifier(&[key]).err().unwrap().contains("has no key"));
    }
    assert!(settings("http://issuer.example/keys").validate().unwrap_err().contains("https"));
}

#[tokio::test]
async fn a_cached_token_ends_with_its_expiry_or_its_key() {
    let (verifier, file) = verifier(&[jwk(1)]).unwrap();
    let token = valid_token(1);
    let digest = vivarium_schema::auth::Digest::of(token.as_bytes());
    assert!(verifier.cached(digest, "main", NOW_MICROS).is_none());
    let expires_at = verifier.verify(&token, "main", NOW_MICROS, None).await.unwrap().expires_at;
    verifier.advance(Duration::from_secs(600)).await;
    assert!(verifier.cached(digest, "main", expires_at - 1).is_some());
    assert!(verifier.cached(digest, "main", expires_at).is_none());
    publish(&file, &[]);
    verifier.advance(Duration::from_secs(600)).await;
    assert_outcome(&verifier, &token, "no key").await;
}

#[tokio::test]
async fn a_made_up_kid_does_not_hide_a_new_key_and_reads_are_spaced() {
    let (verifier, file) = verifier(&[jwk(1)]).unwrap();
    let began = std::time::Instant::now();
    assert_outcome(&verifier, &valid_token(9), "no key").await;
    publish(&file, &[jwk(2)]);
    assert_outcome(&verifier, &valid_token(2), "accepted").await;
    assert!(began.elapsed() >= Duration::from_millis(100));
}

#[tokio::test]
async fn keys_outlast_their_source_by_an_hour() {
    let (verifier, file) = verifier(&[jwk(1)]).unwrap();
    std::fs::write(&file, "unavailable").unwrap();
    verifier.advance(Duration::from_secs(3000)).await;
    assert_outcome(&verifier, &valid_token(1), "accepted").await;
    verifier.advance(Duration::from_secs(600)).await;
    assert_outcome(&verifier, &valid_token(1), "cannot be read").await;
    publish(&file, &[jwk(1)]);
    verifier.advance(Duration::from_secs(30)).await;
    assert_outcome(&verifier, &valid_token(1), "accepted").await;
}

/// Answers one HTTPS request with `status` and a JWKS. Returns the URL and the server's certificate.
fn serve_keys(status: &'static str) -> (String, NamedTempFile) {
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let certificate = NamedTempFile::new().unwrap();
    std::fs::write(&certificate, identity.cert.pem()).unwrap();
    let key = rustls::pki_types::PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
    let config = rustls::ServerConfig::builder_with_provider(vivarium_consensus::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let config = Arc::new(config.with_single_cert(vec![identity.cert.der().clone()], key).unwrap());
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}/keys", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let mut stream = rustls::StreamOwned::new(rustls::ServerConnection::new(config).unwrap(), listener.accept()?.0);
        BufReader::new(&mut stream).lines().map_while(Result::ok).find(String::is_empty);
        let body = json!({ "keys": [jwk(1)] }).to_string();
        write!(stream, "HTTP/1.1 {status}\r\nlocation: /moved\r\ncontent-length: {}\r\n\r\n{body}", body.len())
    });
    (url, certificate)
}

#[tokio::test]
async fn keys_are_downloaded_only_from_a_trusted_server() {
    for (status, is_trusted, expected) in
        [("200 OK", true, "accepted"), ("200 OK", false, "cannot be read"), ("302 Found", true, "cannot be read")]
    {
        let (url, certificate) = serve_keys(status);
        let ca_file = is_trusted.then(|| certificate.path().to_owned());
        let verifier = Verifier::new(IssuerSettings { ca_file, ..settings(&url) }, Vec::new()).unwrap();
        assert_outcome(&verifier, &valid_token(1), expected).await;
    }
}

#[tokio::test]
async fn roles_are_read_from_scopes_and_objects() {
    let (_, file) = verifier(&[jwk(1)]).unwrap();
    for (name, value, expected) in [
        ("scope", json!("read  admin write"), "read,write"),
        ("groups", json!("Sales Manager"), "Sales Manager"),
        ("roles", json!({ "editor": { "1": "example.com" }, "owner": false, "admin": true }), "editor"),
    ] {
        let settings = IssuerSettings { roles: Some(name.into()), ..settings(file.path().to_str().unwrap()) };
        let (verifier, token) =
            (Verifier::new(settings, Vec::new()).unwrap(), token(1, json!({}), json!({ name: value })));
        let jwt = verifier.verify(&token, "main", NOW_MICROS, None).await.unwrap();
        assert_eq!(Vec::from_iter(jwt.roles.iter().cloned()).join(","), expected);
    }
}

#[tokio::test]
async fn the_time_of_issue_is_told_by_this_nodes_clock() {
    let (ahead, file) = verifier(&[jwk(1)]).unwrap();
    let age = async |verifier: &Verifier, iat: u64, now: u64| {
        let token = token(1, json!({}), json!({ "iat": iat, "exp": now + 600 }));
        now - verifier.verify(&token, "main", now * 1_000_000, None).await.unwrap().issued_at.unwrap() / 1_000_000
    };
    assert_eq!([age(&ahead, NOW + 20, NOW).await, age(&ahead, NOW + 25, NOW + 60).await], [0, 55]);
    assert_eq!(age(&ahead, NOW + 4_000, NOW + 4_000).await, 0, "the issuer's clock was corrected");
    let backdating = IssuerSettings { iat_offset_seconds: -300, ..settings(file.path().to_str().unwrap()) };
    assert_eq!(age(&Verifier::new(backdating, Vec::new()).unwrap(), NOW - 305, NOW).await, 5);
}

#[tokio::test]
async fn a_longer_lifetime_needs_its_setting_and_iat() {
    let (_, file) = verifier(&[jwk(1)]).unwrap();
    let week = IssuerSettings { lifetime_hours_max: Some(168), ..settings(file.path().to_str().unwrap()) };
    assert!(IssuerSettings { lifetime_hours_max: Some(720), ..week.clone() }.validate().is_err());
    let verifier = Verifier::new(week, Vec::new()).unwrap();
    for (iat, days, expected) in [(Some(NOW), 7, "accepted"), (Some(NOW), 8, "lifetime"), (None, 7, "lifetime")] {
        assert_outcome(&verifier, &token(1, json!({}), json!({ "iat": iat, "exp": NOW + days * 86_400 })), expected)
            .await;
    }
}

#[tokio::test]
async fn only_the_id_tokens_of_google_may_name_their_issuer_without_a_scheme() {
    let (_, file) = verifier(&[jwk(1)]).unwrap();
    for (configured, claimed, is_accepted) in [
        ("https://accounts.google.com", "https://accounts.google.com", true),
        ("https://accounts.google.com", "accounts.google.com", true),
        ("https://accounts.google.com", "http://accounts.google.com", false),
        ("https://sso.example", "sso.example", false),
        ("https://sso.example", "accounts.google.com", false),
    ] {
        // The keys are in a file, so no issuer is called.
        let settings = IssuerSettings { issuer: configured.into(), ..settings(file.path().to_str().unwrap()) };
        let verifier = Verifier::new(settings, Vec::new()).unwrap();
        let verdict = verifier.verify_once(&token(1, json!({}), json!({ "iss": claimed })), NOW_MICROS).await;
        assert_eq!(verdict.is_ok(), is_accepted, "{claimed} for {configured}");
    }
}

#[tokio::test]
async fn two_issuers_share_neither_a_key_nor_a_subject() {
    let files = [1, 2].map(|seed| verifier(&[jwk(seed)]).unwrap().1);
    let [first, second] = files.each_ref().map(|file| settings(file.path().to_str().unwrap()));
    let named = |name: &str, prefix: Option<&str>| IssuerSettings {
        issuer: name.into(),
        prefix: prefix.map(str::to_owned),
        ..second.clone()
    };
    for (others, reason) in [
        ([named("b", None), named("c", Some("c:"))], "needs a `prefix`"),
        ([named("b", Some("b")), named("c", Some("b:"))], "begin with each other"),
        ([named("b", Some("b:")), named("b", Some("c:"))], "twice"),
    ] {
        assert!(Issuers::new(&[&first, &others[0], &others[1]]).err().unwrap().contains(reason));
    }
    let issuers = Issuers::new(&[&first, &named("b", Some("b:"))]).unwrap();
    for (seed, claims, expected) in [
        (1, json!({}), Some("ada")),
        (2, json!({ "iss": "b" }), Some("b:ada")),
        (1, json!({ "sub": "b:ada" }), None),
        (1, json!({ "iss": "b" }), None),
        (2, json!({}), None),
        (1, json!({ "iss": "c" }), None),
    ] {
        let jwt = issuers.verify(&token(seed, json!({}), claims), "main", NOW_MICROS, None).await.ok();
        assert_eq!(jwt.as_ref().map(|jwt| jwt.subject.as_str()), expected);
        assert_eq!(jwt.as_ref().and_then(|jwt| jwt.claims["sub"].as_str()), expected);
    }
}

/// Answers HTTP requests, also as a proxy's tunnel, with what `answer` makes of its origin and the request line.
fn serve_plain(answer: impl Fn(&str, &str) -> Value + Send + 'static) -> String {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let origin = format!("http://{}", listener.local_addr().unwrap());
    let own = origin.clone();
    std::thread::spawn(move || {
        for stream in listener.incoming().map(Result::unwrap) {
            let head = || {
                Vec::from_iter(
                    BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()),
                )
            };
            let line = head().remove(0);
            if line.starts_with("CONNECT") {
                (&stream).write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
                head();
            }
            let body = answer(&own, &line).to_string();
            write!(&stream, "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len())
                .unwrap();
        }
    });
    origin
}

#[tokio::test]
async fn keys_are_discovered_only_from_the_issuers_own_document() {
    for (path, scheme, expected) in
        [("/", "http", "accepted"), ("/other", "http", "cannot be read"), ("/", "ftp", "cannot be read")]
    {
        let origin = serve_plain(move |origin, line| match line.split(' ').nth(1).unwrap() {
            "/.well-known/openid-configuration" => {
                json!({ "issuer": format!("{origin}{path}"), "jwks_uri": format!("{origin}/certs").replace("http", scheme) })
            }
            _ => json!({ "keys": [jwk(1)] }),
        });
        let issuer = format!("{origin}/");
        let verifier = Verifier::new(IssuerSettings { issuer: issuer.clone(), keys: None, ..settings("") }, Vec::new());
        assert_outcome(&verifier.unwrap(), &token(1, json!({}), json!({ "iss": issuer })), expected).await;
    }
    assert!(IssuerSettings { keys: None, ..settings("") }.validate().unwrap_err().contains("set `keys`"));
}

#[tokio::test]
async fn keys_are_downloaded_through_the_configured_proxy() {
    let issuer = serve_plain(|_, _| json!({ "keys": [] }));
    let proxy = serve_plain(|_, line| json!({ "keys": Vec::from_iter(line.starts_with("CONNECT").then(|| jwk(1))) }));
    let verifier = Verifier::new(IssuerSettings { proxy: Some(proxy), ..settings(&issuer) }, Vec::new()).unwrap();
    assert_outcome(&verifier, &valid_token(1), "accepted").await;
}
