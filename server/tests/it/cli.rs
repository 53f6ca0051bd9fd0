//! Every command against a real server: its output streams and its exit code.

use crate::harness::cluster::{free_address, until};
use crate::harness::{NOTES, Reply, Server, TestDir, fail, request, run, succeed, vivarium};
use serde_json::{Value, json};
use std::io::Write;
use std::net::TcpStream;
use std::process::Stdio;

/// Runs a command with text on its standard input.
fn with_input(arguments: &[&str], input: &str) -> (Option<i32>, String, String) {
    let mut child =
        vivarium().args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

#[test]
fn a_schema_is_converted_without_a_server() {
    let plain = "type Todo { title: String }";
    let (code, sdl, summary) = with_input(&["schema", "convert", "-", "--from", "dgraph"], plain);
    assert_eq!((code, sdl.contains("type Todo @collection {")), (Some(0), true), "{sdl}{summary}");
    assert!(summary.contains("No rule was carried over"), "{summary}");
    let wide = format!("type Wide {{ {} }}", String::from_iter((0..501).map(|at| format!("f{at}: Long "))));
    for (input, expected, advice) in [
        (plain, 2, "--from"),
        (sdl.as_str(), 2, "already"),
        ("collection Todo {\n  title: String\n}", 0, "Converted from Fauna"),
        (wide.as_str(), 4, "does not compile yet"),
    ] {
        let (code, _, message) = with_input(&["schema", "convert", "-"], input);
        assert_eq!((code, message.contains(advice)), (Some(expected), true), "{message}");
    }
}

#[test]
fn a_schema_is_compared_applied_printed_and_remembered() {
    let test_dir = TestDir::new();
    let server = Server::start(&["--data", &test_dir.text("data")]);
    server.await_log("This database is empty");
    let all = |arguments: &[&str]| -> Vec<String> {
        ["schema"].iter().chain(arguments).chain(&["--url", &server.url]).map(|one| (*one).to_owned()).collect()
    };
    let ok = |arguments: &[&str]| succeed(&all(arguments).iter().map(String::as_str).collect::<Vec<_>>());
    let no = |code, arguments: &[&str]| fail(code, &all(arguments).iter().map(String::as_str).collect::<Vec<_>>());
    let notes = test_dir.write("notes.graphql", NOTES);

    assert_eq!(ok(&["print"]), "");
    assert!(ok(&["diff", &notes]).contains("Note"));
    no(1, &["diff", "--exit-code", &notes]);
    let dry: Value = serde_json::from_str(&ok(&["apply", "--dry-run", "--json", &notes])).unwrap();
    assert_eq!((dry["version"].clone(), dry["dryRun"].clone()), (json!(1), json!(true)));
    assert_eq!(ok(&["print"]), "", "a dry run keeps nothing");
    ok(&["apply", "--expected-version", "0", &notes]);
    assert_eq!(ok(&["print"]).trim(), NOTES.trim());
    assert!(ok(&["print", "--api"]).contains("type NoteConnection"));
    assert_eq!(ok(&["diff", "--exit-code", &notes]), "");

    let less = test_dir.write("less.graphql", "type Note @collection { id: ID! number: Int! @unique text: String! }");
    let refused = no(4, &["apply", &less]);
    assert!(refused.contains("Writer"), "{refused}");
    assert!(no(4, &["apply", "--expected-version", "9", &notes]).contains("version 1, not 9"));
    ok(&["apply", "--force", &less]);
    let history: Value = serde_json::from_str(&ok(&["history", "--json"])).unwrap();
    assert_eq!(history[0]["version"], 2);
    assert_eq!(history[1]["sdl"], NOTES);
    assert_eq!(ok(&["history", "--limit", "1"]).lines().count(), 1);
    assert!(ok(&["indexes"]).contains("unique  Note"));
}

#[test]
fn losses_are_accepted_one_by_one() {
    let test_dir = TestDir::new();
    let data = test_dir.text("data");
    let schema =
        |name: &str, fields: &str| test_dir.write(name, &format!("type Note @collection {{ id: ID! {fields} }}"));
    let before = schema("before.graphql", "nick: String text: String");
    let after = schema("after.graphql", "handle: String");
    let server = Server::start(&["--data", &data, "--schema", &before]);
    server.data("mutation { createNote(data: { text: \"a\" }) { note { id } } }", json!({}));

    let refused = fail(4, &["schema", "apply", &after, "--accept", "Note.nick", "--url", &server.url]);
    let lines: Vec<&str> = refused.lines().filter(|line| line.starts_with("  ")).collect();
    assert_eq!(
        lines,
        ["  Note.text  Deletes text, set in the only record. The bytes stay until `vivarium schema purge`."],
        "{refused}"
    );
    assert!(refused.contains("--accept Note.nick --accept Note.text") && refused.contains("--force"), "{refused}");
    let refused = fail(4, &["schema", "apply", &after, "--url", &server.url]);
    assert!(refused.contains("write @rename(from: \"nick\") at handle"), "{refused}");
    assert!(server.stop().0.success());

    let accept = ["--accept", "Note.text", "--accept", "Note.nick"];
    let arguments = ["--data", &data, "--schema", &after];
    let (status, words) = Server::try_start("serve", &arguments).err().unwrap();
    assert!(status.code() == Some(4) && words.contains("--accept Note.nick --accept Note.text"), "{words}");
    let server = Server::start(&[&arguments[..], &accept].concat());
    assert_eq!(server.data("{ notes { nodes { handle } } }", json!({}))["notes"]["nodes"], json!([{ "handle": null }]));
}

#[test]
fn a_forced_conversion_reports_its_losses_and_a_rule_is_labelled_access() {
    let test_dir = TestDir::new();
    let before = test_dir.write("before.graphql", "type Note @collection { id: ID! text: String }");
    let server = Server::start(&["--data", &test_dir.text("data"), "--schema", &before]);
    let notes = r#"[{ text: "a" }, { text: "b" }, { text: "7" }]"#;
    server.data(&format!("mutation {{ createNotes(data: {notes}) {{ affectedCount }} }}"), json!({}));

    let with_rule = r#"type Note @collection @access(to: [READ], role: "public") { id: ID! text: String }"#;
    let plan = succeed(&["schema", "diff", &test_dir.write("rule.graphql", with_rule), "--url", &server.url]);
    assert_eq!(plan.trim_end(), "access    Note  Opens READ to public.");

    let after = test_dir.write("after.graphql", "type Note @collection { id: ID! text: Int }");
    let apply = ["schema", "apply", &after, "--force", "--url", &server.url];
    let dry: Value = serde_json::from_str(&succeed(&[&apply[..], &["--dry-run", "--json"]].concat())).unwrap();
    assert_eq!(dry["lostValues"], "2");
    let said = String::from_utf8(run(&apply).stderr).unwrap();
    assert!(said.contains("2 values did not fit and became null."), "{said}");
}

#[test]
fn empty_environment_variables_are_ignored() {
    let test_dir = TestDir::new();
    let mut program = vivarium();
    let empty = ["SCHEMA", "CONFIG", "LOG", "DEV", "CLUSTER_LISTEN", "CHECKPOINT_BYTES_PER_SECOND_MAX"];
    program
        .envs(empty.map(|name| (format!("VIVARIUM_{name}"), "")))
        .env("VIVARIUM_DATA", test_dir.text("data"))
        .arg("serve");
    let server = Server::launch(program, None).unwrap_or_else(|(_, words)| panic!("{words}"));
    assert!(server.stop().0.success());
    assert!(test_dir.path("data").join("identity").exists());
    let help = succeed(&["demo", "--help"]);
    assert!(
        help.contains("./vivarium-demo") && !help.contains("./vivarium-data") && !help.contains("--schema"),
        "{help}"
    );
}

#[test]
fn the_short_help_of_the_demo_has_only_the_common_options() {
    let short = succeed(&["demo", "-h"]);
    let long = succeed(&["demo", "--help"]);
    for option in ["--data <", "--listen <", "--sql-listen <", "--nodes <", "--regions <", "--with-key"] {
        assert!(short.contains(option), "{option}: {short}");
    }
    for option in ["--tls-key <", "--cluster-listen <", "--encryption-key-file <"] {
        assert!(!short.contains(option), "{option}: {short}");
        assert!(long.contains(option), "{option}: {long}");
    }
}

#[test]
fn a_wrong_schema_is_shown_with_carets() {
    let test_dir = TestDir::new();
    let server = Server::start(&["--data", &test_dir.text("data")]);
    let sdl = "type Note @collection {\n  id: ID!\n  writer: Wirter @relation\n}\n";
    let (code, out, words) = with_input(&["schema", "apply", "--url", &server.url, "-"], sdl);
    assert_eq!((code, out.as_str()), (Some(4), ""));
    assert!(words.contains("--> -:3:11"), "{words}");
    assert!(words.contains("3 |   writer: Wirter @relation\n  |           ^^^^^^\n"), "{words}");

    let (code, _, words) = with_input(&["schema", "apply", "--url", &server.url, "-"], "type Note @collection {");
    assert_eq!(code, Some(4));
    assert!(words.contains("--> -:1:"), "{words}");

    let wrong = test_dir.write("wrong.graphql", sdl);
    let (status, words) =
        Server::try_start("serve", &["--data", &test_dir.text("other"), "--schema", &wrong]).err().unwrap();
    assert_eq!(status.code(), Some(4));
    assert!(words.contains("wrong.graphql:3:11"), "{words}");
}

#[test]
fn explain_and_status_print_their_reports() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let query = "query Q($n: Int!) { note(by: { number: $n }) { text } }";
    let (code, plan, _) = with_input(&["explain", "--url", &server.url, "--variables", "{\"n\":1}", "-"], query);
    assert_eq!(code, Some(0));
    assert!(plan.contains("note"), "{plan}");
    let (code, _, words) = with_input(&["explain", "--url", &server.url, "-"], "{ notes { nodes { txet } } }");
    assert_eq!(code, Some(4));
    assert!(words.contains("txet") && words.contains("line 1"), "{words}");
    assert_eq!(with_input(&["explain", "--url", &server.url, "--variables", "{", "-"], query).0, Some(2));

    let status: Value = serde_json::from_str(&succeed(&["status", "--url", &server.url, "--json"])).unwrap();
    assert_eq!((status["role"].clone(), status["schemaVersion"].clone()), (json!("LEADER"), json!(1)));
    assert!(succeed(&["status", "--url", &server.url]).contains("appliedIndex"));
}

#[test]
fn an_operation_is_run_and_the_command_line_describes_itself() {
    let test_dir = TestDir::new();
    let server = test_dir.serve();
    let create = "mutation M($n: Int!) { createNote(data: { number: $n, text: \"a\" }) { note { number } } }";
    let file = test_dir.write("create.graphql", create);
    fn query_at<'a>(url: &'a str, arguments: &[&'a str]) -> Vec<&'a str> {
        [&["query", "--url", url], arguments].concat()
    }
    let created: Value =
        serde_json::from_str(&succeed(&query_at(&server.url, &["--variables", "{\"n\":7}", &file]))).unwrap();
    assert_eq!(created, json!({ "createNote": { "note": { "number": 7 } } }));
    let (code, out, _) = with_input(&query_at(&server.url, &["--json", "-"]), "{ notes { totalCount } }");
    assert_eq!((code, out.lines().count()), (Some(0), 1));
    assert_eq!(serde_json::from_str::<Value>(&out).unwrap()["data"]["notes"]["totalCount"], 1);
    assert!(fail(4, &query_at(&server.url, &["{ notes { nodes { txet } } }"])).contains("txet"));
    fail(8, &query_at(&server.url, &["missing.graphql"]));

    assert!(succeed(&["completion", "bash"]).contains("--on-conflict"));
    assert!(succeed(&["man"]).contains(".TH vivarium"));
    succeed(&["man", "--out", &test_dir.text("man")]);
    assert!(test_dir.path("man/vivarium-import.1").exists());
}

#[test]
fn failures_have_their_documented_exit_codes() {
    let test_dir = TestDir::new();
    for arguments in
        [&["nonsense"][..], &["serve", "--nonsense"], &["export"], &["import"], &["serve", "--listen", "nowhere"]]
    {
        assert_eq!(run(arguments).status.code(), Some(2), "{arguments:?}");
    }
    fail(2, &["status", "--url", "ftp://127.0.0.1:1"]);
    let words = fail(3, &["status", "--url", &crate::harness::cluster::free_address()]);
    assert!(words.contains("Is the server running?"), "{words}");
    fail(8, &["schema", "apply", &test_dir.text("missing.graphql")]);
    fail(8, &["serve", "--schema", &test_dir.text("missing.graphql"), "--data", &test_dir.text("d")]);
    fail(8, &["serve", "--config", &test_dir.text("missing.toml")]);
    let wrong = test_dir.write("wrong.toml", "[http]\nbody_bytes = 1\n");
    assert!(fail(2, &["serve", "--config", &wrong]).contains("line 2"));
    assert!(fail(2, &["serve", "--listen", "0.0.0.0:4000"]).contains("access keys"));
    assert!(fail(2, &["serve", "--dev"]).contains("--schema"));
    assert!(fail(5, &["check", "--data", &test_dir.text("nothing")]).contains("nothing does not exist"));
    assert!(!test_dir.path("nothing").exists(), "a check creates nothing");
    assert!(succeed(&["--help"]).contains("Exit codes"));
    assert!(succeed(&["--version"]).starts_with("vivarium "));
}

#[test]
fn the_environment_stands_between_the_command_line_and_the_file() {
    let test_dir = TestDir::new();
    let config = test_dir.write("vivarium.toml", "data = \"/proc/nonsense\"\nlisten = \"127.0.0.1:1\"\n");
    // The folder in the file cannot be created, so a successful start shows that the environment took precedence.
    let mut child = vivarium()
        .args(["serve", "--config", &config, "--listen", "127.0.0.1:0"])
        .env("VIVARIUM_DATA", test_dir.path("data"))
        .env("VIVARIUM_LISTEN", "127.0.0.1:2")
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut line = String::new();
    std::io::BufRead::read_line(&mut std::io::BufReader::new(child.stdout.take().unwrap()), &mut line).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(line.contains("listening on http://127.0.0.1:"), "{line}");
    assert!(test_dir.path("data").exists());
}

#[test]
fn a_test_build_says_so_in_its_version() {
    let note = if cfg!(debug_assertions) { " (test build: obeys PLANTED_BUG)" } else { "" };
    assert_eq!(succeed(&["--version"]), format!("vivarium {}{note}\n", env!("CARGO_PKG_VERSION")));
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "needs an unoptimised build")]
fn a_test_build_warns_at_its_start_and_names_what_is_planted() {
    for bug in [None, Some("some-bug")] {
        let (test_dir, mut program) = (TestDir::new(), vivarium());
        program.args(["serve", "--data", &test_dir.text("data"), "--log", "json"]);
        program.env_remove("PLANTED_BUG").envs(bug.map(|bug| ("PLANTED_BUG", bug)));
        let server = Server::launch(program, None).unwrap();
        assert!(server.await_log("unoptimised").contains("cargo run --release"));
        let line: Value = serde_json::from_str(&server.await_log("PLANTED_BUG")).unwrap();
        assert_eq!((&line["level"], &line["planted_bug"]), (&json!("WARN"), &json!(bug)), "{line}");
    }
}

#[test]
fn the_log_is_json_when_asked_for() {
    let test_dir = TestDir::new();
    let server = Server::start(&["--data", &test_dir.text("data"), "--log", "json", "--log-filter", "vivarium=debug"]);
    server.request(
        "POST",
        "/graphql",
        &[("content-type", "application/json"), ("x-request-id", "id-7")],
        b"{\"query\":\"query Named { __typename }\"}",
    );
    let line: Value = serde_json::from_str(&server.await_log("request completed")).unwrap();
    assert_eq!(line["span"]["request_id"], "id-7", "{line}");
    assert!(line["duration_ms"].is_number());
}

#[test]
fn a_schema_file_is_watched_in_development() {
    let test_dir = TestDir::new();
    let schema = test_dir.write("schema.graphql", "type Note @collection { id: ID! text: String! }");
    let server = Server::start(&["--data", &test_dir.text("data"), "--schema", &schema, "--dev"]);
    server.data("{ notes { totalCount } }", json!({}));
    test_dir.write("schema.graphql", "type Note @collection { id: ID! text: Strnig! }");
    assert!(server.await_log("schema.graphql:1:").contains(":1:39"));
    test_dir.write("schema.graphql", "type Note @collection { id: ID! text: String! more: Int }");
    server.await_log("schema applied");
    server.data("{ notes { nodes { more } } }", json!({}));
}

#[test]
fn the_demo_fills_its_shop_once() {
    let test_dir = TestDir::new();
    let arguments = ["--data", &test_dir.text("demo")];
    let server = Server::try_start("demo", &arguments).unwrap_or_else(|(status, words)| panic!("{status}: {words}"));
    assert!(server.await_log("in a browser").contains(&server.url));
    assert!(server.await_log("Ctrl-C").contains(&test_dir.text("demo")));
    server.await_log("To start over");
    let count = "{ products { totalCount } orderLines { totalCount } reviews { totalCount } }";
    let first = server.data(count, json!({}));
    assert_eq!(
        first,
        json!({ "products": { "totalCount": 62 }, "orderLines": { "totalCount": 224 }, "reviews": { "totalCount": 64 } })
    );
    server.data(
        "mutation { deleteReview(by: { id: \"x\" }) { deletedId } }".replace("\"x\"", &review(&server)).as_str(),
        json!({}),
    );
    assert!(server.stop().0.success());
    let server = Server::try_start("demo", &arguments).unwrap_or_else(|(status, words)| panic!("{status}: {words}"));
    assert_eq!(server.data(count, json!({}))["reviews"]["totalCount"], 63, "what the user deleted stays deleted");
}

#[test]
fn the_demo_is_ready_with_its_data_and_suggests_a_query_that_works() {
    let test_dir = TestDir::new();
    let address = free_address();
    let arguments = ["--data", &test_dir.text("demo"), "--listen", &address];
    let get = |path: &str| {
        let mut stream = TcpStream::connect(&address)?;
        stream.write_all(&request("GET", path, &[], b""))?;
        Reply::read(stream)
    };
    let server = std::thread::scope(|scope| {
        let starting = scope.spawn(|| Server::try_start("demo", &arguments).unwrap());
        until("the demo is ready", || get("/health/ready").ok().filter(|reply| reply.status == 200));
        assert_eq!(get("/db/todos/rest/todos").unwrap().status, 200, "this database is the last to be created");
        starting.join().unwrap()
    });

    let lines = std::iter::repeat_with(|| server.await_log(""));
    let said: Vec<String> = lines.take_while(|line| !line.contains("To start over")).collect();
    let is_log = |line: &&String| line.starts_with(|first: char| first.is_ascii_digit());
    for line in said.iter().filter(is_log) {
        assert!(line.contains("this build is unoptimised") || line.contains("this is a test build"), "{said:#?}");
    }
    assert!(said.iter().any(|line| line.contains("vivarium init ~/my-app")), "{said:#?}");
    let body = said.iter().find_map(|line| line.trim().strip_prefix("-d '")?.strip_suffix('\'')).unwrap();
    let answer = server.post("/graphql", None, &serde_json::from_str(body).unwrap()).json();
    assert_eq!(answer["data"]["products"]["nodes"][0]["title"], "Bird of paradise", "{answer}");
}

#[test]
fn the_demo_places_an_order_and_restocks_it_when_it_is_not_paid() {
    let test_dir = TestDir::new();
    let server = Server::try_start("demo", &["--data", &test_dir.text("demo")]).unwrap();
    server.await_log("To start over");
    assert!(server.get("/schema.graphql", None).text().len() < 103_000);
    let place = |quantity: u32, time: &str| {
        let mutation = "mutation ($quantity: Int!, $time: Duration!) {
            placeOrder(email: \"annika.behrens@example.com\", sku: \"SNK-12\", quantity: $quantity, timeToPay: $time) {
                id total } }";
        server.ask(mutation, json!({ "quantity": quantity, "time": time }))
    };
    let stock = || server.data("{ product(by: { sku: \"SNK-12\" }) { stock } }", json!({}))["product"]["stock"].clone();

    assert_eq!(place(28, "PT1H")["errors"][0]["extensions"]["reason"], "SOLD_OUT");
    let order = place(3, "PT1H")["data"]["placeOrder"].clone();
    assert_eq!((order["total"].as_str(), stock()), (Some("50.70"), json!(24)));
    for (status, left) in [("CANCELLED", 27), ("PAID", 24), ("SHIPPED", 24)] {
        let mutation = "mutation ($id: ID!, $status: OrderStatus!) {
            updateOrder(by: { id: $id }, data: { status: $status }) { order { id } } }";
        server.data(mutation, json!({ "id": order["id"], "status": status }));
        assert_eq!(stock(), left, "{status}");
    }

    let unpaid = json!({ "id": place(2, "PT0S")["data"]["placeOrder"]["id"] });
    until("the job cancels the order", || {
        let found = server.data("query ($id: ID!) { order(by: { id: $id }) { status } }", unpaid.clone());
        (found["order"]["status"] == "CANCELLED").then_some(())
    });
    assert_eq!(stock(), 24);
}

fn review(server: &Server) -> String {
    server.data("{ reviews(first: 1) { nodes { id } } }", json!({}))["reviews"]["nodes"][0]["id"].to_string()
}

#[test]
fn a_start_with_an_earlier_schema_keeps_the_newer_one() {
    let test_dir = TestDir::new();
    let note = |index: &str| format!("type Note @collection {{ id: ID! number: Int! {index} text: String }}");
    let (old, new) = (test_dir.write("old.graphql", &note("")), test_dir.write("new.graphql", &note("@index")));
    let start = |schema: &str| Server::start(&["--data", &test_dir.text("data"), "--schema", schema]);
    let indexes = |server: &Server| succeed(&["schema", "indexes", "--url", &server.url]);
    let server = start(&old);
    succeed(&["schema", "apply", "--url", &server.url, &new]);
    server.stop();

    let server = start(&old);
    let said = server.await_log("earlier version of the schema");
    assert!(said.contains("old.graphql") && said.contains("schema apply"), "{said}");
    assert!(indexes(&server).contains("number"), "the index is still there");
    succeed(&["schema", "apply", "--url", &server.url, &old]);
    assert_eq!(indexes(&server), "", "a person may go back");
    succeed(&["schema", "apply", "--url", &server.url, &new]);
    server.stop();

    // A text that was never the schema is applied as is, and the log lists the removals.
    let server = start(&test_dir.write("next.graphql", &note("").replace("text:", "title: String text:")));
    server.await_log("Removes the index");
    assert_eq!(indexes(&server), "");
    server.stop();
}

#[test]
fn the_control_characters_of_a_stored_text_are_printed_escaped() {
    let instance = crate::instance::Instance::open();
    instance.declare("main", "type Note @collection { id: ID! text: String! @unique }");
    let text = "\u{9b}2J\u{7f}\u{1b}[1m";
    let create = "mutation ($text: String!) { createNote(data: { text: $text }) { note { text } } }";
    instance.dir.write("create.graphql", create);
    instance.dir.write("text.json", &json!({ "text": text }).to_string());
    let pretty = instance.cli("query create.graphql --variables text.json").succeed();
    let line = instance.cli("query {notes{nodes{text}}} --json").succeed();
    let (_, refusal) = instance.cli("query create.graphql --variables text.json").exit(4);
    for printed in [&pretty, &line, &refusal] {
        assert!(printed.contains("2J") && !printed.contains(['\u{9b}', '\u{7f}', '\u{1b}']), "{printed:?}");
    }
    assert_eq!(serde_json::from_str::<Value>(&pretty).unwrap()["createNote"]["note"]["text"], text);
}

#[test]
fn the_error_of_a_proxy_gets_the_advice_for_a_lost_connection() {
    let test_dir = TestDir::new();
    let schema = test_dir.write("schema.graphql", crate::harness::NOTES);
    for page in ["<html>Gateway Time-out</html>", r#"{"message":"Endpoint request timed out"}"#] {
        let proxy = crate::harness::provider::serve(move |stream| {
            crate::harness::provider::Received::read(stream)?.try_answer("504 Gateway Time-out", page)
        });
        let words = fail(3, &["query", "--url", &proxy, "mutation { a }"]);
        assert!(words.contains("status 504") && words.contains("may have taken effect"), "{words}");
        let words = fail(3, &["schema", "apply", "--url", &proxy, &schema]);
        assert!(words.contains("status 504") && words.contains("again"), "{words}");
    }
}
