//! The verifiers of SCRAM-SHA-256.

use base64::prelude::{BASE64_STANDARD, Engine};
use vivarium_schema::auth::scram::Challenge;
use vivarium_schema::auth::{Digest, Token, TokenKind};
use vivarium_schema::internals::ScramKeys;

#[test]
fn the_exchange_of_rfc_7677_is_verified() {
    let decode = |text: &str| BASE64_STANDARD.decode(text).unwrap();
    let keys = ScramKeys::salted(b"pencil", &decode("W22ZaJ0SNY7soEsUEjb6gQ=="));
    let nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    let message = format!("n=user,r=rOprNGfwEbeRWgbNEkqO,r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,c=biws,r={nonce}");
    let proof = decode("dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=").try_into().unwrap();
    let signature = keys.verify(message.as_bytes(), proof).unwrap();
    assert_eq!(BASE64_STANDARD.encode(signature), "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    assert!(keys.verify(b"another exchange", proof).is_none());
    let stored_key: Digest = serde_json::from_value(serde_json::json!(keys)["stored_key"].take()).unwrap();
    assert!(keys.verify(message.as_bytes(), stored_key.0).is_none());
}

#[test]
fn a_key_of_an_earlier_release_is_checked_by_its_token() {
    let runtime = vivarium_storage::runtime::Runtime::seeded(1);
    let [(secret, token), (other, _)] = [(); 2].map(|()| Token::generate(TokenKind::Key, &runtime));
    let stored = serde_json::json!({
        "owner": 0, "digest": token.digest, "name": "old", "roles": ["admin"], "created_at": 1, "expires_at": null,
        "rotated": false,
    });
    let challenge = Challenge::of("old", &[serde_json::from_value(stored).unwrap()]);
    assert!(!challenge.takes_scram());
    assert_eq!([&secret, &other].map(|secret| challenge.verify_token(secret)), [Some(token), None]);
    assert_eq!(challenge.salt(), Challenge::of("old", &[]).salt());
}
