//! Running operations are listed and cancelled, and a query ends when its client leaves.

use super::slow_log::slow_line;
use crate::harness::cluster::until;
use crate::harness::slow::{FsyncDelay, SlowDisks};
use crate::harness::{Reply, Server, TestDir, pause, request, vivarium};
use crate::instance::{cli, column};
use crate::sql::client::{Client, message};
use crate::sql::fixture::SqlServer;
use serde_json::{Value, json};
use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

const ROWS: &str = "type Row @collection { id: ID! text: String! }";
/// A filter that is slow for the texts of [`fill`], and matches none.
const SLOW_FILTER: &str = r#"where: { text: { regex: "a.{30}z" } }"#;

/// Creates rows with texts that do not repeat, so that a regular expression cannot cache its states.
fn fill(server: &Server) {
    let mut state = 1_u32;
    let mut letter = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        if state >> 31 == 0 { 'a' } else { 'b' }
    };
    let rows = Vec::from_iter((0..20).map(|_| json!({ "text": String::from_iter((0..200).map(|_| letter())) })));
    assert_eq!(server.post("/rest/rows", None, &json!(rows)).status, 201);
}

/// The root field under many aliases.
fn repeated(field: &str) -> String {
    String::from_iter((0..300).map(|alias| format!("a{alias}: {field} ")))
}

/// Sends an operation, and does not wait for its answer.
fn begin(server: &Server, query: &str) -> TcpStream {
    let (mut stream, body) = (server.connect(), json!({ "query": query }).to_string());
    stream.write_all(&request("POST", "/graphql", &[("content-type", "application/json")], body.as_bytes())).unwrap();
    stream
}

fn admin(server: &Server, query: &str) -> Value {
    server.post("/admin/graphql", None, &json!({ "query": query })).json()["data"].take()
}

fn running(server: &Server) -> Value {
    admin(server, "{ runningOperations { id name cancelled } }")["runningOperations"].take()
}

/// Waits until the operation is the only one listed, and cancels it.
fn cancel(server: &Server, name: &str) {
    let listed = until("it is listed", || Some(running(server)).filter(|all| column(all, "name") == [name]));
    let cancelled = admin(server, &format!("mutation {{ cancelOperation(id: {}) }}", listed[0]["id"]));
    assert_eq!(cancelled["cancelOperation"], true);
}

/// The code in the slow log's line for an operation.
fn logged_code(server: &Server, name: &str) -> Value {
    std::iter::repeat_with(|| slow_line(server)).find(|line| line["operation"] == name).unwrap()["error_code"].take()
}

#[test]
fn http_operations_end_when_cancelled_or_abandoned() {
    let server = SqlServer::with(ROWS, "[limits]\naliases_max = 1000\nroot_fields_max = 1000\n");
    fill(&server);
    let counts = repeated(&format!("rows({SLOW_FILTER}) {{ totalCount }}"));

    let query = begin(&server, &format!("query Report {{ {counts} }}"));
    cancel(&server, "Report");
    let reply = Reply::read(query).unwrap();
    assert_eq!((reply.status, reply.code().as_str()), (409, "CANCELLED"));
    assert_eq!(reply.json()["errors"][0]["extensions"]["retryable"], false);
    assert!(!reply.text().contains("wrote"), "{}", reply.text());

    let deletes = repeated(&format!("deleteRows({SLOW_FILTER}) {{ __typename }}"));
    let create = "createRow(data: { text: \"new\" }) { __typename }";
    let mutation = begin(&server, &format!("mutation Tidy {{ {create} {deletes} }}"));
    cancel(&server, "Tidy");
    assert_eq!(Reply::read(mutation).unwrap().code(), "CANCELLED");

    let left = begin(&server, &format!("query Left {{ {counts} }}"));
    until("it is listed", || (column(&running(&server), "name") == ["Left"]).then_some(()));
    drop(left);
    assert_eq!(logged_code(&server, "Left"), "CANCELLED");
    assert_eq!(running(&server), json!([]));
    assert_eq!(server.data("{ rows { totalCount } }", Value::Null)["rows"]["totalCount"], 20);
}

#[test]
fn sql_statements_end_when_cancelled_or_abandoned() {
    let server = SqlServer::with(ROWS, "");
    let mut session = server.session("SELECT 1");
    session.start("INSERT INTO rows (text) VALUES ('lost'); SELECT pg_sleep(600)");
    cancel(&server, "SELECT");
    assert_eq!(session.answer().code(), "57014");
    assert_eq!(session.rows("SELECT count(*) FROM rows"), "0");

    // A client that leaves does not take back a write that it has sent.
    server.session("SELECT 1").start("INSERT INTO rows (text) VALUES ('kept'); SELECT pg_sleep(1.5)");
    server.session("SELECT 1").start("VALUES (pg_sleep(600))");
    assert_abandoned(&server);
    until("the write commits", || (session.rows("SELECT text FROM rows") == "kept").then_some(()));
}

/// Waits until a `VALUES` statement has been stopped, before its timeout.
fn assert_abandoned(server: &Server) {
    let line = std::iter::repeat_with(|| slow_line(server)).find(|line| line["operation"] == "VALUES").unwrap();
    assert!(line["error_code"] == "57014" && line["duration_ms"].as_f64().unwrap() < 29_000.0, "{line}");
}

#[test]
fn sql_statements_end_at_a_terminate_or_a_close_notify() {
    let (server, config, token) = SqlServer::with_tls();
    let sign_in = |client: Client| client.sign_in(&[("user", "admin")], &token).unwrap();
    let plain = || sign_in(Client::connect(&server.address));
    let (mut leaving, mut committing) = (plain(), plain());
    // The sockets stay open, so only the messages tell.
    leaving.start("VALUES (pg_sleep(600))");
    leaving.send(b'X', &[]);
    committing.run("BEGIN");
    committing.start("SELECT pg_sleep(1.5)");

    let mut encrypted = sign_in(Client::connect(&server.address).encrypted(config).unwrap());
    encrypted.start("VALUES (pg_sleep(600))");
    encrypted.close_notify();

    // What a client asks for before it leaves is still done.
    committing.send_raw(&[message(b'Q', &[b"COMMIT\0"]), message(b'X', &[])].concat());
    assert_eq!([committing.answer().texts(b'C'), committing.answer().texts(b'C')], [["SELECT 1"], ["COMMIT"]]);
    assert_abandoned(&server);
    assert_abandoned(&server);
}

#[test]
fn an_admin_sees_and_cancels_only_its_own_database() {
    let server = SqlServer::start();
    let command = |line: &str| cli(&server.dir, line).env("VIVARIUM_URL", &server.url);
    let root = command("key create root --role admin").succeed();
    command("database create other").succeed();
    let tenant = command("key create tenant --role admin --database other").succeed();
    let mut session = server.sign_in("root", "main", &root).unwrap();
    session.start("SELECT pg_sleep(600)");
    let listed = until("it is listed", || Some(command("operation list").json()).filter(|all| all[0].is_object()));
    assert_eq!([&listed[0]["caller"], &listed[0]["text"]], ["cluster-key:root", "SELECT pg_sleep(?)"]);
    let id = listed[0]["id"].as_str().unwrap();

    assert_eq!(command("operation list --database other").key(&tenant).json(), json!([]));
    command("operation list --database other --cluster").key(&tenant).fail(4, "cluster key");
    command(&format!("operation cancel {id} --database other")).key(&tenant).fail(4, "No operation");
    let table = command("operation list --database other --cluster").succeed();
    assert!(table.contains(id) && table.contains("running  main"), "{table}");
    command(&format!("operation cancel {id} --database other")).succeed();
    assert_eq!(session.answer().code(), "57014");
    command(&format!("operation cancel {id}")).fail(4, "No operation");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs LD_PRELOAD")]
fn a_commit_in_flight_is_completed_and_reported() {
    let (dir, disks, mut command) = (TestDir::new(), SlowDisks::new(), vivarium());
    command.args(["serve", "--data", &dir.text("data"), "--schema", &dir.write("schema.graphql", ROWS)]);
    disks.preload(&mut command, 1);
    let server = Server::launch(command, None).unwrap();
    let last_index = || {
        let metrics = server.get("/metrics", None);
        metrics.text().lines().find(|line| line.starts_with("vivarium_node_last_index ")).unwrap().to_owned()
    };
    let create = "mutation Create { createRow(data: { text: \"new\" }) { row { text } } }";
    server.data(create, Value::Null);
    let before = last_index();
    disks.set(1, FsyncDelay { log_ms: 600_000, store_ms: 0 });
    let mutation = begin(&server, create);
    until("the commit is in the log", || (last_index() != before).then_some(()));
    cancel(&server, "Create");
    // Long enough for the server to notice.
    pause(Duration::from_millis(300));
    assert_eq!(running(&server)[0]["cancelled"], true);
    disks.set(1, FsyncDelay::default());
    assert_eq!(Reply::read(mutation).unwrap().json()["data"]["createRow"]["row"]["text"], "new");
}
