//! TLS for clients.

use crate::app::*;
use crate::harness::certificates::{Authority, EXPIRY_SECONDS, reported_expiry};
use crate::harness::{Reply, TestDir, request};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use tokio_tungstenite::tungstenite::{self, ClientRequestBuilder};

type Stream = StreamOwned<ClientConnection, TcpStream>;

/// Writes a certificate of a new authority, and returns that authority.
fn issue(dir: &TestDir) -> RootCertStore {
    Authority::new().sign("localhost", &dir.path(""));
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(dir.path("authority.pem")).unwrap()).unwrap();
    roots
}

fn start(config: &str) -> (App, RootCertStore) {
    let dir = TestDir::new();
    let roots = issue(&dir);
    (start_in(dir, config), roots)
}

fn start_in(dir: TestDir, config: &str) -> App {
    let tls =
        format!("http.tls = {{ certificate = {:?}, key = {:?} }}", dir.text("certificate.pem"), dir.text("key.pem"));
    App::start_in(dir, SCHEMA, &format!("{tls}\n{config}"))
}

fn connect(app: &App, roots: &RootCertStore, protocol: &str) -> io::Result<Stream> {
    let mut config = ClientConfig::builder_with_provider(vivarium_consensus::crypto_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots.clone())
        .with_no_client_auth();
    config.alpn_protocols = vec![protocol.into()];
    let mut connection = ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap();
    let mut socket = app.connect();
    connection.complete_io(&mut socket)?;
    assert_eq!(connection.alpn_protocol(), Some(protocol.as_bytes()));
    Ok(StreamOwned::new(connection, socket))
}

fn get(mut stream: Stream, path: &str) -> u16 {
    stream.write_all(&request("GET", path, &[], b"")).unwrap();
    Reply::read(stream).unwrap().status
}

#[test]
fn both_http_versions_are_served_and_plaintext_gets_liveness_only() {
    let (app, roots) = start("");
    assert!(app.url.starts_with("https://"));
    for path in ["/health/live", "/schema.graphql", "/playground/assets/app.js"] {
        assert_eq!(get(connect(&app, &roots, "http/1.1").unwrap(), path), 200);
    }
    let (mut stream, mut frame) = (connect(&app, &roots, "h2").unwrap(), [0; 9]);
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").unwrap();
    stream.read_exact(&mut frame).unwrap();
    assert_eq!(frame[3], 4, "a SETTINGS frame");

    assert_eq!(app.get("/health/live", None).status, 200);
    let plain = app.get("/metrics", Some(&app.admin));
    assert!(plain.status == 400 && plain.text().contains("https://"), "{}", plain.text());
}

#[test]
fn a_renewed_certificate_is_used_and_a_bad_pair_is_not() {
    let (app, old) = start("");
    let open = connect(&app, &old, "http/1.1").unwrap();
    let new = issue(&app.dir);
    app.await_log("TLS certificate reloaded");
    assert!(connect(&app, &old, "http/1.1").is_err());
    assert_eq!(get(open, "/health/ready"), 200);
    app.dir.write("key.pem", &rcgen::KeyPair::generate().unwrap().serialize_pem());
    assert!(app.await_log("TLS certificate not reloaded").contains("does not match"));
    assert_eq!(get(connect(&app, &new, "http/1.1").unwrap(), "/health/ready"), 200);
}

#[test]
fn an_expired_certificate_is_reported_and_replaces_no_valid_one() {
    let issue_expired = |dir: &TestDir, seconds| Authority::new().sign_until("localhost", &dir.path(""), seconds);
    let (app, roots) = start("");
    issue_expired(&app.dir, 1_000_000_000);
    assert!(app.await_log("TLS certificate not reloaded").contains("expired at 2001-09-09T01:46:40Z"));
    assert_eq!(get(connect(&app, &roots, "http/1.1").unwrap(), "/health/ready"), 200);

    let dir = TestDir::new();
    issue_expired(&dir, 1_000_000_000);
    let app = start_in(dir, "");
    assert!(app.await_log("the TLS certificate has expired").contains("01:46:40Z"));
    issue_expired(&app.dir, 1_000_000_001);
    assert!(app.await_log("the TLS certificate has expired").contains("01:46:41Z"));

    let roots = issue(&app.dir);
    app.await_log("TLS certificate reloaded");
    let mut stream = connect(&app, &roots, "http/1.1").unwrap();
    stream.write_all(&request("GET", "/metrics", &[("authorization", &format!("Bearer {}", app.admin))], b"")).unwrap();
    assert_eq!(reported_expiry(Reply::read(stream).unwrap().text(), "clients"), Some(EXPIRY_SECONDS));
}

#[test]
fn a_stalled_handshake_is_closed_and_blocks_no_other() {
    let (app, roots) = start("http.arrival_ms_max = 3000");
    let mut stalled = app.connect();
    // Well below the idle timeout.
    stalled.set_read_timeout(Some(std::time::Duration::from_secs(30))).unwrap();
    stalled.write_all(&[0x16, 3, 1]).unwrap();
    assert_eq!(get(connect(&app, &roots, "http/1.1").unwrap(), "/health/ready"), 200);
    assert_eq!(stalled.read(&mut [0]).unwrap(), 0);
}

#[test]
fn websockets_are_served() {
    let (app, roots) = start("");
    let request =
        ClientRequestBuilder::new("wss://localhost/graphql".parse().unwrap()).with_sub_protocol("graphql-transport-ws");
    let (mut socket, _) = tungstenite::client(request, connect(&app, &roots, "http/1.1").unwrap()).unwrap();
    for (message, answer) in [
        (r#"{"type":"connection_init"}"#, "connection_ack"),
        (
            r#"{"type":"subscribe","id":"1","payload":{"query":"subscription { notices { totalCount } }"}}"#,
            r#""totalCount":0"#,
        ),
    ] {
        socket.send(message.into()).unwrap();
        assert!(socket.read().unwrap().to_text().unwrap().contains(answer));
    }
}
