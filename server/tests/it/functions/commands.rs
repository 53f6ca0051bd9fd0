//! The commands and the settings of functions, and who may apply a module.

use super::fixture::*;
use crate::app::{UNLIMITED, create_key};
use crate::harness::cluster::until;
use crate::harness::{Server, TestDir};
use crate::instance::{Instance, cli, column, convert_to_utf16};
use serde_json::{Value, json};

const DOUBLE: &str = r#"type Query { double(n: Int!): Int! @function(role: "public") }"#;
/// Each way to name a setting, and some that only look like one.
const NAMES: &str = r#"
const link = (it, path) => `${it.env.APP_URL}/${path}`;
export function invite({ to }, tx) {
  const { FROM, REPLY_TO: replyTo } = tx.env;
  tx.send("crm", { json: { link: link(tx, tx.sign("invitations", "x")), env: to.env.NOT, a: tx.env["QUOTED"] } });
  tx.send("crm"); tx.send("computed" + to); to.send("other"); // tx.send("comment")
  return tx.verify("a", "b", { algorithm: "SHA-1", secret: "second" });
}
export const ask = (_, { fetch, env }) => fetch("model", { json: env.MODEL });
"#;
const MISSING: &str = "destinations.provider. env.APP_URL. env.FROM. env.REPLY_TO. destinations.crm. \
                       secret_files.invitations. env.QUOTED. secret_files.second. destinations.model. env.MODEL.";

#[test]
fn a_module_is_applied_kept_and_removed_with_the_schema() {
    let instance = Instance::open();
    let dir = &instance.dir;
    dir.write("app.graphql", SCHEMA);
    dir.write("app.js", MODULE);
    convert_to_utf16(dir, "app.js");
    instance.cli("schema apply app.graphql").fail(4, "add --functions FILE");
    instance.cli("key create admin --role admin").succeed();
    let (plan, notes) = instance.cli("schema apply app.graphql --functions ./app.js").exit(0);
    assert!(notes.starts_with("The schema is at version 1.") && !plan.contains("Warning"), "{plan}{notes}");
    assert!(notes.contains("set functions.secret_files.events") && notes.contains("set functions.destinations."));
    let last = "uses the destination provider, which this node does not have: set functions.destinations.provider.";
    assert!(notes.ends_with(last), "{notes}");
    dir.write("edited.graphql", &format!("{SCHEMA} # edited"));
    assert!(instance.cli("schema diff edited.graphql").exit(0).1.ends_with(last));
    dir.write("names.js", &format!("{MODULE}{NAMES}"));
    let (_, notes) = instance.cli("schema diff app.graphql --functions names.js").exit(0);
    let named =
        Vec::from_iter(notes.lines().filter_map(|line| Some(line.split_once("does not have: set functions.")?.1)));
    assert_eq!(named.join(" "), MISSING, "{notes}");
    assert_eq!(instance.cli("schema print --functions").succeed(), MODULE.trim().replace('\n', "\r\n"));
    instance.cli("schema diff app.graphql --exit-code").succeed();
    instance.cli("schema diff app.graphql --functions app.js --exit-code").succeed();
    dir.write("app.js", &format!("\u{feff}{MODULE}// edited"));
    instance.cli("schema diff app.graphql --functions app.js --exit-code").exit(1);

    dir.write("bad.js", "export const a = 1;\nexport const = 2;\n");
    for command in ["apply", "diff"] {
        instance.cli(&format!("schema {command} app.graphql --functions bad.js")).fail(4, "--> bad.js:2:");
    }
    std::fs::write(dir.path("latin.js"), b"\n// caf\xe9").unwrap();
    instance.cli("schema apply app.graphql --functions latin.js").fail(8, "Line 2 of latin.js is not valid UTF-8");

    let instance = Instance::serve(instance.stop(), "data");
    assert!(instance.server.await_log("functions.secret_files.events").contains("WARN"));
    instance.dir.write("empty", "");
    instance.dir.write("plain.graphql", "type Entry @collection { id: ID! text: String! }");
    instance.cli("schema apply plain.graphql --functions empty --force").succeed();
    assert_eq!(instance.cli("schema print --functions").exit(0), (String::new(), "The schema has no module.".into()));
    assert!(instance.cli("schema print --schema-version 1").succeed().contains("@function"));
    let earlier = instance.cli("schema print --schema-version 1 --functions").succeed();
    assert_eq!(earlier, MODULE.trim().replace('\n', "\r\n"));
    instance.cli("schema print --schema-version 9").fail(4, "no version 9");
}

#[test]
fn types_need_no_server_and_show_an_invalid_operation_in_the_module() {
    let dir = TestDir::new();
    dir.write("app.graphql", SCHEMA);
    dir.write("app.js", MODULE);
    let types = cli(&dir, "schema types app.graphql --functions app.js").succeed();
    assert!(["Tx", "Functions", "noteChanged", "createEntry"].iter().all(|name| types.contains(name)), "{types}");
    dir.write("app.js", &MODULE.replace("createEntry", "createEntyr"));
    cli(&dir, "schema types app.graphql --functions app.js").fail(4, "--> app.js:1:");
}

#[test]
fn dev_applies_a_saved_module_and_keeps_serving_after_a_bad_one() {
    let dir = TestDir::new();
    let save = |body: &str| dir.write("app.js", &format!("export function double({{ n }}) {{\n  {body}\n}}\n"));
    let (schema, module) = (dir.write("app.graphql", DOUBLE), save("return n;"));
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &schema, "--functions", &module, "--dev"]);
    let double = || server.data("{ double(n: 2) }", Value::Null)["double"].take();
    assert_eq!(double(), 2);
    save("return n +;");
    server.await_log(&format!("--> {module}:2:"));
    assert_eq!(double(), 2);
    save("console.log('n is', n); return 2 * n;");
    until("the module is applied", || (double() == 4).then_some(()));
    assert!(server.ask("{ double(n: 2) }", Value::Null)["extensions"]["logs"].to_string().contains("n is 2"));
}

#[test]
fn the_admin_of_a_database_applies_a_module_only_where_the_configuration_allows_it() {
    let app = Application::with(&format!("{UNLIMITED}[functions.databases.trusted]\nallow_modules = true"), &[]);
    app.dir.write("double.graphql", DOUBLE);
    app.dir.write("double.js", "export const double = ({ n }) => 2 * n;");
    let admin_of = |name: &str| {
        if name != "main" {
            app.cli(&format!("database create {name}")).succeed();
        }
        create_key(&app.server, &format!("/db/{name}"), Some(&app.admin), r#"name: "own", roles: ["admin"]"#)
    };
    let (main, tenant, trusted) = (admin_of("main"), admin_of("tenant"), admin_of("trusted"));
    for command in ["apply", "apply --dry-run", "diff"] {
        let line = format!("schema {command} double.graphql --functions double.js --database tenant");
        app.cli(&line).key(&tenant).fail(4, "set functions.databases.tenant.allow_modules");
    }
    app.cli("schema apply app.graphql --functions app.js").key(&main).fail(4, "set functions.allow_modules");
    app.cli("schema apply double.graphql --functions double.js --database trusted").key(&trusted).succeed();
    app.cli("schema apply app.graphql --functions app.js --database tenant").succeed();
    app.dir.write("edited.graphql", &format!("{SCHEMA}type Extra @collection {{ id: ID! }}"));
    app.cli("schema apply edited.graphql --database tenant").key(&tenant).succeed();

    // The destinations and secrets of main are not another database's.
    let reply = app.server.post("/db/tenant/graphql", None, &json!({ "query": "mutation { send(request: {}) }" }));
    assert_eq!(reply.code(), "FUNCTION_FAILED");
    let signature = sign(HOOK_SECRET, "a");
    assert_ne!(app.server.request("POST", "/db/tenant/hooks/events", &[("x-signature", &signature)], b"a").status, 200);
}

#[test]
fn jobs_are_listed_paused_retried_and_dropped() {
    let app = Application::start();
    app.mutate(r#"a: later(name: "refuse") b: later(name: "write", delay: "PT1H")"#);
    app.await_queue(1, 1);
    assert_eq!(app.cli("jobs").json(), json!({ "paused": null, "waiting": 1, "failed": 1, "lagSeconds": 0 }));
    let (waiting, failed) = (app.cli("jobs list").json(), app.cli("jobs list --failed").json());
    assert_eq!(
        ["kind", "name", "detail"].map(|name| column(&waiting, name)[0]),
        ["CALL", "write", r#"{"text":"a job ran"}"#]
    );
    assert!(column(&failed, "error")[0].contains("cannot succeed"), "{failed}");

    app.cli("jobs pause").succeed();
    let (_, said) = app.cli(&format!("jobs retry {}", column(&waiting, "id")[0])).exit(0);
    assert!(said.contains("1 job") && said.contains("are paused"), "{said}");
    let metrics = app.server.get("/metrics", Some(&app.admin));
    for series in [
        "jobs_paused{database=\"main\"}",
        "jobs_waiting{database=\"main\"}",
        "jobs_failed{database=\"main\"}",
        "job_attempts_total{database=\"main\",outcome=\"given_up\"}",
    ] {
        assert!(metrics.text().contains(&format!("vivarium_{series} 1\n")), "{series}: {}", metrics.text());
    }
    app.cli("jobs resume").succeed();
    app.await_entries(&["a job ran"]);
    assert!(app.cli("jobs log").succeed().contains("writing a job ran"));

    app.cli("jobs drop").fail(2, "ID");
    app.cli("jobs drop unknown").fail(4, "unknown");
    app.cli("jobs drop --all").succeed();
    app.await_queue(0, 0);
}

#[test]
fn the_waiting_requests_to_a_destination_are_retried_at_once() {
    let app = Application::start();
    app.mutate(r#"send(request: {}) later(name: "write", delay: "PT1H")"#);
    app.provider.receive().answer("503 Busy", "");
    until("the attempt has failed", || app.cli("jobs list").succeed().contains("503").then_some(()));
    app.cli("jobs pause").succeed();
    for (options, words) in [
        ("--all", "--waiting those between two attempts"),
        ("--waiting --name other", "Queued 0 jobs"),
        ("--waiting --name provider", "Queued 1 job "),
    ] {
        let (_, said) = app.cli(&format!("jobs retry {options}")).exit(0);
        assert!(said.contains(words), "{options}: {said}");
    }
    app.cli("jobs retry --all --waiting").fail(2, "cannot be used with");
    assert!(app.cli("jobs drop --unreadable").exit(0).1.contains("Dropped 0 jobs"));
    app.cli("jobs resume").succeed();
    app.provider.receive().answer("200 OK", "");
    app.await_queue(1, 0);
}

#[test]
fn bad_settings_stop_the_start_and_are_named() {
    let dir = TestDir::new();
    let (short, lines, missing) =
        (dir.write("short", "marked"), dir.write("lines", "marked\nX: y"), dir.text("missing"));
    let destination = |rest: String| format!("[functions.destinations.pay]\nurl = \"http://localhost:1\"\n{rest}");
    for (config, message) in [
        (
            "[functions.destinations.pay]\nurl = \"ftp://localhost/marked\"".to_owned(),
            "functions.destinations.pay is invalid: url must be",
        ),
        (destination(format!("header_files.A = {lines:?}")), "has a line break"),
        (destination(format!("header_files.A = {missing:?}")), "cannot read"),
        (destination(format!("signing_key_file = {short:?}")), "fewer than 32 bytes"),
        (destination(format!("ca_file = {short:?}")), "not a PEM file"),
        (format!("functions.databases.shop.secret_files.pay = {short:?}"), "functions.databases.shop.secret_files.pay"),
        ("functions.allow_modules = true\n[functions.databases.main]".to_owned(), "Keep one of them"),
        ("functions.module = \"app.js\"".to_owned(), "requires a schema file"),
        ("limits.engines_max = 0".to_owned(), "limits.engines_max is 0"),
    ] {
        dir.write("vivarium.toml", &config);
        let (_, said) = cli(&dir, "serve --config vivarium.toml --listen 127.0.0.1:0").exit(2);
        assert!(said.contains(message) && !said.contains("marked"), "{said}");
    }
}
