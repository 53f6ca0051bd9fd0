//! SIGHUP: a running server reads destinations, secrets, the log filter and the certificates between nodes again.

use super::fixture::{Application, HEADER, sign};
use crate::harness::certificates::{Authority, EXPIRY_SECONDS, reported_expiry};
use crate::harness::provider::Provider;
use crate::harness::{Server, TestDir, succeed};

/// The line that reports the outcome.
fn reload(server: &Server) -> String {
    server.signal("HUP");
    server.await_log("vivarium::reload")
}

#[test]
fn destinations_secrets_and_the_filter_are_reloaded_together_or_not_at_all() {
    let (app, added) = (Application::start(), Provider::new());
    let sent_key = || {
        app.mutate("send(request: {})");
        let received = app.provider.receive();
        let key = received.headers["x-key"].clone();
        received.answer("200 OK", "");
        key
    };
    let config = std::fs::read_to_string(app.dir.path("vivarium.toml")).unwrap();
    let newer = format!("{config}\n[functions.destinations.added]\nurl = {:?}\n[log]\n", added.url());
    assert_eq!(sent_key(), HEADER);

    app.dir.write("header", "Bearer the-next");
    for (rest, reason) in [
        ("filter = \"inof\"", "is not a level"),
        ("filter = ", "is invalid"),
        ("[functions.destinations.bad]\nurl = \"ftp://localhost\"", "functions.destinations.bad"),
    ] {
        app.dir.write("vivarium.toml", &format!("{newer}{rest}"));
        let line = reload(&app.server);
        assert!(line.contains("nothing was reloaded") && line.contains(reason), "{line}");
    }
    assert_eq!(sent_key(), HEADER);

    let secret = "the-next-hook-secret";
    app.dir.write("secret", secret);
    app.dir.write("vivarium.toml", &format!("{newer}filter = \"info,vivarium_http=debug\""));
    assert!(reload(&app.server).contains("reloaded [functions]"));
    assert_eq!(sent_key(), "Bearer the-next");
    app.mutate(r#"send(request: { to: "added" })"#);
    added.receive().answer("200 OK", "");
    let signed = app.server.request("POST", "/hooks/events", &[("x-signature", &sign(secret, "event"))], b"event");
    assert_eq!(signed.status, 200, "{}", signed.text());
    app.server.await_log("hook responded");
    let (status, log) = app.server.stop();
    assert!(status.success() && !log.contains("the-next"), "{log}");
}

#[test]
fn a_certificate_that_peers_would_refuse_is_not_taken() {
    let (dir, authority) = (TestDir::new(), Authority::new());
    let tls = authority.sign("127.0.0.1", &dir.path(""));
    let (data, tls) = (dir.text("data"), Vec::from_iter(tls.iter().map(String::as_str)));
    succeed(&["cluster", "init", "--data", &data]);
    let server = Server::start(&[&["--data", &data, "--cluster-listen", "127.0.0.1:0"], &tls[..]].concat());
    let expiry = |audience| reported_expiry(server.get("/metrics", None).text(), audience);
    authority.sign_until("localhost", &dir.path(""), EXPIRY_SECONDS + 1);
    let line = reload(&server);
    assert!(line.contains("nothing was reloaded") && line.contains("other nodes would reject"), "{line}");
    assert_eq!([expiry("peers"), expiry("clients")], [Some(EXPIRY_SECONDS), None]);
    authority.sign_until("127.0.0.1", &dir.path(""), EXPIRY_SECONDS + 2);
    assert!(reload(&server).contains("reloaded [functions]"));
    assert_eq!(expiry("peers"), Some(EXPIRY_SECONDS + 2));
}
