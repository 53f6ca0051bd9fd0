//! Settings by pattern: a new tenant has them at once, SIGHUP reloads them, and no proof for one tenant holds in another.

use super::outside::*;
use crate::app::*;
use crate::harness::cluster::until;
use crate::harness::{Reply, TestDir};
use crate::instance::cli;
use serde_json::{Value, json};

const FUNCTIONS: &str = r#"
type Mutation { notify: Boolean @function(role: "public") isSigned(secret: String!): Boolean @function(role: "public") }
extend schema @hook(name: "own", run: "onEvent", secret: "own") @hook(name: "shared", run: "onEvent", secret: "shared")"#;
const MODULE: &str = r#"
export function notify(_, tx) { tx.send("out", { json: { page: tx.env.PAGE } }); return true }
export function isSigned({ secret }, tx) { return tx.verify("text", tx.sign(secret, "text"), { secret }) }
export function onEvent({ body }, tx) { tx.verifyToken(body) }"#;

/// A server whose `main` is the template of the tenants `t-a` and `t-b`.
fn start(dir: TestDir, functions: &str, config: &str) -> App {
    let app = App::start_in(dir, ALL_METHODS, &format!("{UNLIMITED}{config}"));
    let run = |line: &str| cli(&app.dir, line).env("VIVARIUM_URL", &app.url).key(&app.admin).succeed();
    if !functions.is_empty() {
        app.dir.write("next.graphql", &format!("{ALL_METHODS}{functions}"));
        app.dir.write("app.js", MODULE);
        run("schema apply next.graphql --functions app.js");
    }
    for name in ["t-a", "t-b"] {
        run(&format!("database create {name} --from main --schema-only"));
    }
    app
}

/// Replaces the configuration, and returns the line that reports the reload.
pub(super) fn reload(app: &App, config: &str) -> String {
    app.dir.write("vivarium.toml", &format!("{UNLIMITED}{config}"));
    app.signal("HUP");
    app.await_log("vivarium::reload")
}

fn post(app: &App, database: &str, path: &str, body: &Value) -> Reply {
    app.post(&format!("/db/{database}{path}"), None, body)
}

#[test]
fn a_jwt_opens_one_tenant_and_a_reload_is_whole() {
    let outside = Outside::start();
    let issuer = |key: &str, audience: &str| {
        format!("[auth.databases.{key:?}.issuer]\nissuer = {:?}\naudience = {audience:?}\n", outside.url)
    };
    let pattern = issuer("t-*", "api/{database}");
    let app = start(TestDir::new(), "", &pattern);
    let opened_by = |audience: &str| {
        let jwt = outside.id_token(1, "", &json!({ "aud": audience }));
        let is_open = |name: &&str| app.get(&format!("/db/{name}/auth/session"), Some(&jwt)).status == 200;
        // The second round meets the cache.
        let rounds = [(); 2].map(|()| Vec::from_iter(["main", "t-a", "t-b"].into_iter().filter(is_open)));
        assert_eq!(rounds[0], rounds[1]);
        rounds[0].join(" ")
    };
    assert_eq!(["api/t-a", "api/t-b", "api/main", "api/{database}"].map(opened_by), ["t-a", "t-b", "", ""]);

    // This audience would open every tenant.
    let line = reload(&app, &issuer("t-*", "api"));
    assert!(line.contains("nothing was reloaded") && line.contains("must have {database}"), "{line}");

    let line = reload(&app, "[functions.destinations.bad]\nurl = \"ftp://localhost\"");
    assert!(line.contains("nothing was reloaded"), "{line}");
    assert_eq!(["api/t-a", "api"].map(opened_by), ["t-a", ""]);

    // The pattern keeps its keys through the issuer's outage.
    outside.answer("/keys", 500, &json!({}));
    let unmatched = "[auth.databases.t-c]\n[functions.databases.\"shop-*\"]\n";
    assert!(
        reload(&app, &format!("{pattern}[auth.databases.t-b]\n{unmatched}")).contains("reloaded [functions], [auth]")
    );
    assert!(app.await_log("matches no database").contains("[auth.databases.t-c]"));
    assert!(app.await_log("matches no database").contains("[functions.databases.\"shop-*\"]"));
    assert_eq!(["api/t-a", "api/t-b"].map(opened_by), ["t-a", ""]);
    reload(&app, "");
    assert_eq!(opened_by("api/t-a"), "");
}

#[test]
fn each_tenant_has_its_own_pages_flows_and_mailed_tokens() {
    let outside = Outside::start();
    let app = start(TestDir::new(), "", "");
    refused(&post(&app, "t-a", "/auth/start", &json!({ "provider": "sso" })), 404, "NOT_FOUND");
    let config = outside.config(&app.dir).replace(UNLIMITED, "").replace("[auth", "[auth.databases.\"t-*\"");
    let config = config.replace("app.example.com", "{database}.example.com");
    reload(&app, &config.replace("rp_id = \"", "rp_id = \"{database}."));

    let begin = |database: &str, body: Value| post(&app, database, "/auth/start", &body);
    assert_eq!(begin("t-b", json!({ "passkey": "GET" })).json()["options"]["rpId"], "t-b.example.com");
    let by_redirect = json!({ "provider": "sso", "redirect": "https://t-a.example.com/back/sso" });
    assert_eq!(begin("t-a", by_redirect.clone()).status, 200);
    refused(&begin("t-b", by_redirect), 400, "BAD_USER_INPUT");

    let [own, other] = ["t-a", "t-b"].map(|database| begin(database, json!({ "provider": "sso" })).json());
    let id_token = outside.id_token(1, own["nonce"].as_str().unwrap(), &json!({}));
    let finish = |database: &str, started: &Value| {
        post(&app, database, "/auth/finish", &json!({ "flow": started["flow"], "idToken": id_token }))
    };
    unauthenticated(&finish("t-b", &own));
    unauthenticated(&finish("t-b", &other));
    let session = token(&finish("t-a", &own));
    unauthenticated(&app.get("/db/t-b/auth/session", Some(&session)));

    post(&app, "t-a", "/auth/mail", &json!({ "email": "bob@example.com", "kind": "SIGN_IN" }));
    let mail = outside.mail();
    assert_eq!(mail["database"], "t-a");
    let link = json!({ "token": mail["token"] });
    unauthenticated(&post(&app, "t-b", "/auth/sign-in", &link));
    token(&post(&app, "t-a", "/auth/sign-in", &link));
}

#[test]
fn tenants_share_destinations_and_verify_only_with_secrets_of_their_own() {
    let outside = Outside::start();
    outside.answer("/out", 200, &json!({}));
    let app = start(TestDir::new(), FUNCTIONS, "");
    let notify = |database: &str| post(&app, database, "/graphql", &query("mutation { notify }"));
    assert_eq!(notify("t-a").code(), "FUNCTION_FAILED");
    app.await_log("[functions.databases.t-a.destinations]");

    let secret = |name: &str| format!("marked-secret-of-{name}");
    let shared = app.dir.write("shared", &secret("all"));
    let own = app.dir.write("t-a.secret", &secret("t-a")).replace("t-a.secret", "{database}.secret");
    let config = format!(
        r#"[functions.databases."t-*"]
        destinations.out.url = "{}/out"
        env.PAGE = "https://{{database}}.example.com"
        secret_files = {{ own = {own:?}, shared = {shared:?} }}
        "#,
        outside.url
    );
    reload(&app, &config);
    app.await_log("Other databases share the secret of the hook shared");
    for database in ["t-a", "t-b"] {
        data(&notify(database));
        let (_, body) = until("the request arrives", || outside.take("/out"));
        assert_eq!(body, json!({ "page": format!("https://{database}.example.com") }).to_string());
    }

    let call = |database: &str, hook: &str, owner: &str| {
        let reply = app.request("POST", &format!("/db/{database}/hooks/{hook}"), &[], secret(owner).as_bytes());
        reply.status < 300
    };
    assert!(call("t-a", "own", "t-a") && !call("t-b", "own", "t-a") && !call("t-a", "shared", "all"));
    app.await_log("add this database's file");
    let check =
        |secret: &str| post(&app, "t-a", "/graphql", &query(&format!("mutation {{ isSigned(secret: {secret:?}) }}")));
    assert_eq!(data(&check("own"))["isSigned"], true);
    assert_eq!(check("shared").code(), "FUNCTION_FAILED");
    app.dir.write("t-b.secret", &secret("t-b"));
    app.dir.write("t-stray.secret", "short");
    app.signal("HUP");
    app.await_log("t-stray.secret has fewer than");
    app.await_log("vivarium::reload");
    assert!(call("t-b", "own", "t-b") && !call("t-b", "own", "t-a") && !call("t-a", "own", "t-b"));
    let line = reload(&app, &format!("{config}destinations.out.secrets = [\"own\"]"));
    assert!(line.contains("nothing was reloaded") && line.contains("share a destination"), "{line}");
}
