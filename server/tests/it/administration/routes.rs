//! The routes that run SQL, infer a schema and explain access, and the list of buckets.

use crate::app::{ADA, App, UNLIMITED, data, query, refused, sign_up};
use crate::harness::cluster::until;
use crate::harness::{Reply, Server, TestDir, request, vivarium};
use crate::instance::column;
use serde_json::{Value, json};
use std::io::Write;

const POSTS: &str = r#"
type User @collection @account(login: "email") @access(to: [CREATE], role: "user") { id: ID! email: Email! @unique }
type Post @collection
  @access(to: [READ], role: "public", where: { state: { eq: "published" } })
  @access(to: [READ, UPDATE], role: "user", where: { author: { id: { eq: "$user.id" } } })
  @access(to: [DELETE], role: "editor") {
  id: ID!
  state: String!
  author: User @relation
}"#;

/// The tags, and the SQLSTATE with its statement and position.
fn outline(answer: &Value) -> String {
    let Value::Object(error) = &answer["error"] else { return column(&answer["results"], "tag").join(", ") };
    let (tags, at) = (column(&answer["results"], "tag").join(", "), &error["position"]);
    format!("{tags} | {} {} {}:{}", error["code"].as_str().unwrap(), error["statement"], at["line"], at["column"])
}

fn upload(server: &Server, parameters: &str, file: &str) -> Reply {
    let path = format!("/admin/import/{parameters}");
    server.request("POST", &path, &[("content-type", "application/octet-stream")], file.as_bytes())
}

#[test]
fn sql_runs_as_one_simple_query_and_leaves_nothing_open() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data")]);
    let send = |body: Value| server.post("/admin/sql", None, &body);
    let run = |sql: &str| send(json!({ "sql": sql })).json();

    let answer = run("CREATE TABLE t (n int PRIMARY KEY, price numeric(5,2)); DROP TABLE IF EXISTS other;
INSERT INTO t VALUES (1, 1.5), (2, NULL); SELECT * FROM t ORDER BY n");
    assert_eq!(outline(&answer), "CREATE TABLE, DROP TABLE, INSERT 0 2, SELECT 2");
    let columns = json!([{ "name": "n", "type": "integer" }, { "name": "price", "type": "numeric(5,2)" }]);
    let rows = json!([["1", "1.50"], ["2", null]]);
    assert_eq!(
        answer["results"][3],
        json!({ "tag": "SELECT 2", "columns": columns, "rows": rows, "truncated": false })
    );
    assert_eq!(json!([answer["notices"][0]["severity"], answer["notices"][0]["statement"]]), json!(["NOTICE", 1]));
    let table = server.get("/admin/sql", None).json()["tables"][0].take();
    assert_eq!((&table["name"], &table["columns"][1]["path"]), (&json!("t"), &json!(["price"])));

    for (sql, expected) in [
        (" -- nothing", ""),
        ("DELETE FROM t;;\n /* é */ SELECT 1 / 0; SELECT 1", "DELETE 2 | 22012 1 2:10"),
        ("DELETE FROM t;\nSELECT 1 + ) x", " | 42601 null 2:12"),
        ("BEGIN; DELETE FROM t", "BEGIN, DELETE 2 | 25001 null null:null"),
        ("DELETE FROM t; COPY t TO STDOUT", " | 0A000 null null:null"),
        ("BEGIN; INSERT INTO t VALUES (3); COMMIT; SELECT x", "BEGIN, INSERT 0 1, COMMIT | 42703 3 1:42"),
        ("SELECT n FROM t", "SELECT 3"),
    ] {
        assert_eq!(outline(&run(sql)), expected, "{sql}");
    }
    for sql in ["BEGIN READ WRITE; DELETE FROM t; COMMIT", "DROP TABLE t", "TRUNCATE t"] {
        assert_eq!(send(json!({ "sql": sql, "readOnly": true })).json()["error"]["code"], "25006", "{sql}");
    }
    let sql = "UPDATE t SET price = 7 RETURNING n; SELECT n FROM t WHERE price = 7; SELECT n FROM t LIMIT 2;
        SELECT repeat('x', 9000000)";
    let answer = send(json!({ "sql": sql, "rowsMax": 2 })).json();
    assert_eq!(outline(&answer), "UPDATE 3, SELECT 2, SELECT 2, SELECT 0");
    assert_eq!([0, 1, 2, 3].map(|at| answer["results"][at]["truncated"] == true), [true, true, false, true]);

    for body in [json!({}), json!({ "sql": "", "rowsMax": 0 }), json!({ "sql": "", "readonly": true })] {
        refused(&send(body), 400, "BAD_USER_INPUT");
    }
    // What a form of another site can send.
    let form = server.request("POST", "/admin/sql", &[("content-type", "text/plain")], br#"{"sql":"DROP TABLE t"}"#);
    assert_eq!(form.status, 415);

    let admin = |text: &str| server.post("/admin/graphql", None, &query(text)).json()["data"].take();
    let running = || admin("{ runningOperations { id requestId } }")["runningOperations"].take();
    let begin = |sql: &str| {
        let headers = [("content-type", "application/json"), ("x-request-id", "console-1")];
        let (mut stream, body) = (server.connect(), json!({ "sql": sql }).to_string());
        stream.write_all(&request("POST", "/admin/sql", &headers, body.as_bytes())).unwrap();
        (stream, until("it is listed", || Some(running()).filter(|all| column(all, "requestId") == ["console-1"])))
    };
    let (stream, listed) = begin("SELECT pg_sleep(600); DELETE FROM t");
    admin(&format!("mutation {{ cancelOperation(id: {}) }}", listed[0]["id"]));
    assert_eq!(outline(&Reply::read(stream).unwrap().json()), " | 57014 0 1:1");
    drop(begin("VALUES (pg_sleep(600))"));
    let line =
        std::iter::repeat_with(|| server.await_log("slow SQL")).find(|line| line.contains("VALUES (pg_sleep")).unwrap();
    let millis: f64 = line.split("duration_ms=").nth(1).unwrap().split(' ').next().unwrap().parse().unwrap();
    assert!(line.contains("57014") && millis < 29_000.0, "{line}");
    assert_eq!(run("SELECT sum(price) FROM t")["results"][0]["rows"], json!([["21.00"]]));
}

#[test]
fn sql_and_the_access_report_follow_the_identity_and_the_database() {
    let app = App::start_in(TestDir::new(), POSTS, UNLIMITED);
    sign_up(&app, ADA);
    let call = |path: &str, view: &str, body: Value| {
        let headers = Vec::from_iter((!view.is_empty()).then_some(("vivarium-as", view)));
        app.call(path, Some(&app.admin), &headers, Some(&body))
    };
    let sql = |view: &str, sql: &str| call("/admin/sql", view, json!({ "sql": sql })).json();
    let created = sql(
        "",
        "INSERT INTO posts (state, author_id) VALUES ('published', (SELECT id FROM users)),
           ('draft', (SELECT id FROM users)), ('draft', NULL), ('gone', NULL) RETURNING id;
         DELETE FROM posts WHERE state = 'gone'; SELECT id FROM users",
    );
    let rows = [0, 2].into_iter().flat_map(|at| created["results"][at]["rows"].as_array().expect("it has rows"));
    let asked = json!({ "collection": "Post", "ids": Vec::from_iter(rows.map(|row| &row[0])) });
    let ada = format!("user={ADA}");
    for (view, visible, applies, records) in [
        ("", 3, [false, false, false], "[][][] [][][] [][][] - -"),
        (ada.as_str(), 2, [true, true, false], "[1,2][2][] [2][2][] [][][] - -"),
        // A role alone has no `$user`.
        ("role=user,editor", 1, [true, false, true], "[1][][3] [][][] [][][] - -"),
    ] {
        assert_eq!(outline(&sql(view, "SELECT id FROM posts")), format!("SELECT {visible}"));
        let report = call("/admin/access", view, asked.clone()).json();
        let record = |record: &Value| match record["exists"].as_bool().unwrap() {
            true => format!("{}{}{}", record["read"], record["update"], record["delete"]),
            false => "-".to_owned(),
        };
        assert_eq!(Vec::from_iter(report["records"].as_array().unwrap().iter().map(record)).join(" "), records);
        assert_eq!([0, 1, 2].map(|at| report["rules"][at]["applies"] == true), applies);
        assert_eq!(report["admin"], view.is_empty());
        assert!(report["rules"][1]["where"].as_str().unwrap().contains("$user.id"), "{report}");
    }
    assert_eq!(sql(&ada, "DROP TABLE posts")["error"]["code"], "42501");
    refused(&call("/admin/sql", "role=editr", json!({ "sql": "SELECT 1" })), 400, "BAD_USER_INPUT");
    for (collection, ids) in
        [("Pots", json!([])), ("Post", json!(["x"])), ("Post", json!(vec![&asked["ids"][0]; 1001]))]
    {
        refused(&call("/admin/access", "", json!({ "collection": collection, "ids": ids })), 400, "BAD_USER_INPUT");
    }

    app.administer("", r#"mutation { createDatabase(name: "other") { name } }"#);
    let other = call("/db/other/admin/sql", "", json!({ "sql": "SELECT current_database(); TABLE posts" })).json();
    assert_eq!((&other["results"][0]["rows"], &other["error"]["code"]), (&json!([["other"]]), &json!("42P01")));

    let bearer = format!("Bearer {}", app.admin);
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    for path in ["/kv/b/1?ttl=PT1H", "/kv/b/2", "/kv/ab/1", "/kv/a/1", "/db/other/kv/c/1"] {
        let reply = app.request("PUT", path, &headers, b"1");
        assert!(reply.status < 300, "{}", reply.text());
    }
    let listed = app.administer("", r#"{ all: buckets rest: buckets(after: "a") }"#);
    assert_eq!(listed, json!({ "all": ["a", "ab", "b"], "rest": ["ab", "b"] }));
}

#[test]
fn only_a_mutation_of_an_admin_has_more_root_fields() {
    let schema = r#"type Note @collection @access(to: [CREATE, READ], role: "public") { id: ID! n: Int }"#;
    let app = App::start_in(TestDir::new(), schema, "[limits]\nadmin_writes_max = 40\ntokens_max = 1000");
    let repeated = |field: &str, count: usize| String::from_iter((0..count).map(|at| format!("e{at}: {field} ")));
    let writes = |count| format!("mutation {{ {} }}", repeated("createNote(data: { n: 1 }) { note { id n } }", count));
    let (admin, reads) = (Some(app.admin.as_str()), format!("{{ {} }}", repeated("__typename", 40)));
    for (token, view, operation, code) in [
        (admin, None, writes(40), ""),
        (admin, None, writes(41), "QUERY_TOO_COMPLEX"),
        (admin, None, reads, "QUERY_TOO_COMPLEX"),
        (admin, Some(("vivarium-as", "role=public")), writes(40), "QUERY_TOO_COMPLEX"),
        (None, None, writes(40), "QUERY_TOO_COMPLEX"),
    ] {
        assert_eq!(app.call("/graphql", token, view.as_slice(), Some(&query(&operation))).code(), code, "{operation}");
    }
    for (token, count, setting) in [(admin, 41, "admin_writes"), (admin, 400, "admin_writes"), (None, 400, "tokens")] {
        let reply = app.call("/graphql", token, &[], Some(&query(&writes(count))));
        assert!(reply.text().contains(&format!("(limits.{setting}_max)")), "{}", reply.text());
    }
}

#[test]
fn an_inferred_schema_takes_its_file() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data")]);
    let people = "name,born\nAda,1815-12-10\nAlan,1912-06-23\n";
    let proposal = upload(&server, "infer?file=people.csv", people).json();
    let sdl = "type Person @collection {\n  id: ID!\n  name: String!\n  born: Date!\n}";
    assert_eq!(proposal, json!({ "sdl": sdl, "collection": "Person", "rows": 2, "complete": true, "question": null }));
    let apply = format!("mutation {{ applySchema(sdl: {}) {{ __typename }} }}", proposal["sdl"]);
    server.post("/admin/graphql", None, &query(&apply));
    assert_eq!(upload(&server, "file?file=people.csv&collection=Person", people).json()["created"], 2);

    let start = upload(&server, "infer?file=a.csv&collection=Author&partial=true", &people[..people.len() - 4]).json();
    assert_eq!(json!([start["collection"], start["rows"], start["complete"]]), json!(["Author", 1, false]));
    assert_eq!(upload(&server, "infer?file=people.txt", people).json()["question"]["option"], "format");

    assert_eq!(upload(&server, "infer?file=twins.csv", "a,a\n1,2\n").json()["question"]["column"], "a#1");
    let note = &upload(&server, "infer?file=calls.csv", "no,at\n1,2026-01-31 14:30:00\n").json()["notes"][0];
    assert_eq!((&note["field"], &note["options"]), (&json!("at"), &json!(["timeZone"])));
    for parameters in ["infer", "infer?file=a.csv&options=%7B%22x%22:1%7D"] {
        refused(&upload(&server, parameters, people), 400, "BAD_USER_INPUT");
    }
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_are_detected() {
    for (bug, test) in [
        ("read-only-script-writes", "sql_runs_as_one_simple_query_and_leaves_nothing_open"),
        ("admin-limits-apply-to-everyone", "only_a_mutation_of_an_admin_has_more_root_fields"),
        ("access-report-writes-hidden-records", "sql_and_the_access_report_follow_the_identity_and_the_database"),
    ] {
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, &format!("administration::routes::{test}"));
    }
}

#[test]
fn sql_names_the_types_of_enums_and_knows_time_zones_that_the_system_does_not_have() {
    let dir = TestDir::new();
    std::fs::create_dir_all(dir.path("zones")).unwrap();
    // Not empty, because a library could then fall back to its own rules.
    std::fs::write(dir.path("zones/UTC"), b"TZif").unwrap();
    let mut program = vivarium();
    program.env("TZDIR", dir.path("zones")).args(["serve", "--listen", "127.0.0.1:0", "--data", &dir.text("data")]);
    let server = Server::launch(program, None).unwrap();
    let run = |sql: &str| server.post("/admin/sql", None, &json!({ "sql": sql })).json()["results"][0].take();

    run("CREATE TYPE mood AS ENUM ('good'); CREATE TABLE t (one mood, many mood[])");
    assert_eq!(column(&run("SELECT one, many FROM t")["columns"], "type"), ["mood", "mood[]"]);
    let converted = run("SELECT timestamptz '2027-01-08 12:00Z' AT TIME ZONE 'US/Eastern'");
    assert_eq!(converted["rows"], json!([["2027-01-08 07:00:00"]]));
}

#[test]
fn sql_shows_no_reference_to_a_hidden_record_in_an_embedded_list() {
    let schema = r#"type Offer @collection @largeCascade { id: ID! name: String! @unique }
        type Line { offer: Offer @relation(onDelete: SET_NULL) }
        type Cart @collection { id: ID! lines: [Line!] }
        type Use @collection { id: ID! offer: Offer! @relation(onDelete: CASCADE) }"#;
    let app = App::start_in(TestDir::new(), schema, "");
    let ask = |operation: &str| data(&app.post("/graphql", Some(&app.admin), &query(operation)));
    let id = &ask(r#"mutation { createOffer(data: { name: "a" }) { offer { id } } }"#)["createOffer"]["offer"]["id"];
    let uses = format!("{{ offer: {{ connect: {{ id: {id} }} }} }}").repeat(1_000);
    ask(&format!("mutation {{ createUses(data: [{uses}]) {{ __typename }} }}"));
    ask(&format!("mutation {{ createCart(data: {{ lines: [{{ offer: {id} }}] }}) {{ __typename }} }}"));

    // Within its own transaction, the record is certain to be only hidden.
    let sql = "BEGIN; SELECT lines FROM carts; DELETE FROM offers; SELECT lines FROM carts; ROLLBACK";
    let results = app.post("/admin/sql", Some(&app.admin), &json!({ "sql": sql })).json()["results"].take();
    assert_eq!(results[1]["rows"], json!([[format!(r#"[{{"offer": {id}}}]"#)]]));
    assert_eq!(results[3]["rows"], json!([[r#"[{"offer": null}]"#]]));
}
