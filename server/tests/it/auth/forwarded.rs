//! An app's server names its user's address with a key of the role `@forward`.

use crate::app::*;
use crate::live::clients::Socket;
use serde_json::json;
use vivarium_schema::auth::TokenKind;
use vivarium_storage::runtime::mutation_testing::assert_killed;

const HEADER: &str = "vivarium-forwarded";

fn forwarding_key(app: &App) -> String {
    create_key(app, "", Some(&app.admin), r#"name: "web", roles: ["@forward"]"#)
}

#[test]
fn limits_and_the_log_have_the_named_address() {
    let app =
        App::start("[rate_limits]\nsign_ins_per_minute = 1\nfailures_per_minute = 1\naddress_subscriptions_max = 1");
    let (key, ada) = (forwarding_key(&app), sign_up(&app, ADA));
    let header = |address| format!("key={key}; for={address}");
    let sign_in =
        |address| app.call("/auth/sign-in", None, &[(HEADER, &header(address))], Some(&login(ADA, PASSWORD))).status;
    let addresses = ["192.0.2.1", "::ffff:192.0.2.1", "2001:db8::1", "2001:db8::2"];
    assert_eq!(addresses.map(sign_in), [200, 429, 200, 429]);

    let session = |token: &str, address| app.call("/auth/session", Some(token), &[(HEADER, &header(address))], None);
    let stale = unknown_token(TokenKind::Session);
    assert_eq!(["192.0.2.1", "192.0.2.1", "192.0.2.2"].map(|address| session(&stale, address).status), [401, 429, 401]);
    assert_eq!(session(&ada, "192.0.2.1").json(), app.get("/auth/session", Some(&ada)).json());

    let socket = |address| {
        let forwarded = header(address);
        let headers = [("sec-websocket-protocol", "graphql-transport-ws"), (HEADER, forwarded.as_str())];
        Socket::upgrade(&app, "/graphql", &headers).unwrap().init(json!({}))
    };
    let open = [socket("192.0.2.1").acknowledged(), socket("192.0.2.2").acknowledged()];
    assert_eq!(socket("192.0.2.1").close_code(), 1013);
    drop(open);

    let (_, log) = app.server.stop();
    assert!(log.lines().any(|line| line.contains("sign-in") && line.contains("192.0.2.1")), "{log}");
    assert!(!log.contains(&key), "{log}");
}

#[test]
fn only_a_forwarding_key_names_an_address_and_it_does_nothing_else() {
    let app = App::start("rate_limits.failures_per_minute = 9");
    let key = forwarding_key(&app);
    for path in ["/auth/session", "/schema.graphql", "/kv/bucket/key", "/admin/backup", "/metrics"] {
        assert!(refused(&app.get(path, Some(&key)), 403, "FORBIDDEN").contains("@forward"), "{path}");
    }
    let ask = |value: &str| app.call("/graphql", None, &[(HEADER, value)], Some(&query("{ __typename }")));
    for wrong in [app.admin.clone(), sign_up(&app, ADA), unknown_token(TokenKind::Key), "secret".to_owned()] {
        let message = refused(&ask(&format!("key={wrong}; for=192.0.2.1")), 403, "FORBIDDEN");
        assert!(message.contains("--role @forward"), "{message}");
    }
    for rest in ["", "; for=", "; for=192.0.2.1:80", "; for=[2001:db8::1]", "; for=192.0.2.1; for=192.0.2.2"] {
        refused(&ask(&format!("key={key}{rest}")), 400, "BAD_USER_INPUT");
    }
    // The failures were the sender's, whatever addresses it named.
    assert!((2..10).any(|host| ask(&format!("key=secret; for=192.0.2.{host}")).status == 429));
    data(&ask(&format!("for=192.0.2.1;key={key}")));
    app.administer("", r#"mutation { revokeKey(name: "web") }"#);
    assert!(matches!(ask(&format!("key={key}; for=192.0.2.1")).status, 403 | 429));
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_forwarded_addresses_is_detected() {
    let test = "auth::forwarded::only_a_forwarding_key_names_an_address_and_it_does_nothing_else";
    assert_killed("any-key-names-an-address", test);
}
