//! TLS, SCRAM, and the conditions of a port that other machines reach.

use super::client::{Client, TLS_REQUEST};
use super::fixture::SqlServer;
use crate::app::{create_key, data, first_key, query, unknown_token};
use crate::harness::{TestDir, fail};
use ring::digest::{SHA384, digest};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use vivarium_schema::auth::TokenKind;

#[test]
fn the_user_is_a_keys_name_and_the_password_its_token() {
    let server = SqlServer::with("", "[rate_limits]\nfailures_per_minute = 4");
    let admin = first_key(&server);
    let old = create_key(&server, "", Some(&admin), r#"name: "reports", roles: ["reader"]"#);
    let rotate = query(r#"mutation { rotateKey(name: "reports") { token } }"#);
    let new =
        data(&server.post("/admin/graphql", Some(&admin), &rotate))["rotateKey"]["token"].as_str().unwrap().to_owned();
    for token in [&old, &new] {
        assert_eq!(server.sign_in("reports", "main", token).unwrap().rows("SHOW is_superuser"), "off");
    }
    let unknown = unknown_token(TokenKind::Key);
    for (user, password) in [("reports", unknown.as_str()), ("admin", &new), (&admin, "x"), ("someone", "")] {
        assert_eq!(server.sign_in(user, "main", password).err().unwrap(), "28P01");
    }
    assert!((0..10).any(|_| server.sign_in("reports", "main", "wrong").err().unwrap() == "53400"));
    assert!(server.sign_in("admin", "main", &admin).is_ok(), "others of the address are not locked out");
    let log = server.server.stop().1;
    assert!(log.contains("token.refused") && !log.contains(&admin), "{log}");
}

#[test]
fn tls_has_the_certificate_of_http() {
    let (server, config, token) = SqlServer::with_tls();
    let client = Client::connect(&server.address).encrypted(config.clone()).unwrap();
    let mut session = client.sign_in(&[("user", "admin")], &token).unwrap();
    assert_eq!(session.rows("SELECT repeat('x', 300000)").len(), 300_000);

    let mut hasty = Client::connect(&server.address);
    hasty.send_raw(&[&8_u32.to_be_bytes()[..], &TLS_REQUEST.to_be_bytes(), b"plain"].concat());
    let plain = SqlServer::start();
    assert!(Client::connect(&plain.address).encrypted(config).is_none());
    assert_eq!(hasty.receive_byte(), b'S');
    assert_eq!(hasty.answer().code(), "08P01");
}

#[test]
fn tls_may_begin_at_once_and_bind_the_sign_in() {
    let (server, mut config, token) = SqlServer::with_tls();
    let certificate = CertificateDer::from_pem_file(server.dir.path("certificate.pem")).unwrap();
    let hash = digest(&SHA384, &certificate).as_ref().to_vec();
    let without_alpn = Client::connect(&server.address).directly_encrypted(config.clone());
    assert_eq!(without_alpn.sign_in(&[("user", "admin")], &token).err().unwrap(), "08P01");

    config.alpn_protocols = vec![b"postgresql".to_vec()];
    let sign_in = |binding| {
        let mut client = Client::connect(&server.address).directly_encrypted(config.clone());
        client.binding = binding;
        client.requires_binding = true;
        client.sign_in(&[("user", "admin")], &token).map(|mut session| session.rows("SELECT 1"))
    };
    assert_eq!(sign_in(("p=tls-server-end-point,,", hash)).unwrap(), "1");
    assert_eq!(sign_in(("p=tls-server-end-point,,", vec![7; 32])).unwrap_err(), "cleartext", "another certificate");
    assert_eq!(sign_in(("y,,", Vec::new())).unwrap_err(), "08P01", "the offer was removed on the way");

    let behind_proxy = |password: &str| {
        let mut client = Client::connect(&server.address).directly_encrypted(config.clone());
        client.binding = ("p=tls-server-end-point,,", vec![7; 32]);
        client.sign_in(&[("user", "admin")], password).map(|mut session| session.rows("SELECT 1"))
    };
    assert_eq!(behind_proxy(&token).unwrap(), "1", "a client that only prefers channel binding");
    assert_eq!(behind_proxy("wrong").unwrap_err(), "28P01");
}

#[test]
fn a_port_for_other_machines_needs_tls_and_a_key() {
    let dir = TestDir::new();
    let (data, proxied) = (dir.text("data"), dir.write("proxied.toml", "sql.behind_proxy = true"));
    let serve = ["serve", "--data", &data, "--listen", "127.0.0.1:0", "--sql-listen"];
    // This is refused before anything is bound.
    assert!(fail(2, &[&serve[..], &["0.0.0.0:0"]].concat()).contains("without TLS"));
    assert!(fail(2, &[&serve[..], &["127.0.0.1:0", "--config", &proxied]].concat()).contains("an admin key"));
    let other = SqlServer::start();
    assert!(fail(6, &[&serve[..], &[other.address.as_str()]].concat()).contains("--sql-listen"));
}
