//! `/admin/simulation`: who may start the simulator, what it is given, and when it ends. A script stands in for it.

use crate::harness::cluster::until;
use crate::harness::{BINARY, Reply, Server, TestDir, process, request, without_settings};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

const SCHEMA: &str = "type Note @collection { id: ID! text: String! }";
const ROUTE: &str = "/admin/simulation";
const INIT: &str = "/admin/simulation/init";

/// It notes its process id, arguments, input and priority beside itself. A word in its input says what it does then.
const SCRIPT: &str = r#"#!/bin/sh
[ $1 = --version ] && exec echo vivarium-sim VERSION
cd "$(dirname "$0")"
cat > input
echo $$ > pid
echo "$@" > arguments
nice > priority
[ $1 = init ] && exec echo 'query Notes { notes { totalCount } }'
trap 'echo TERM > signal; exit 143' TERM
echo '{"event":"start"}'
grep -q linger input && while kill -0 $PPID; do sleep 0.05; done
grep -q crash input && echo 'out of memory' >&2 && exit 9
grep -q flood input && exec cat /dev/zero
echo '{"event":"end","exit":0}'
"#;

/// A server whose binary has the script beside it.
struct Installation {
    server: Server,
    dir: TestDir,
}

impl Installation {
    fn serve(flags: &[&str]) -> Installation {
        let dir = TestDir::new();
        // Another process writes the programs: a file that this one has open for writing cannot be executed.
        let install = |source: &str, name: &str| {
            assert!(Command::new("install").arg(source).arg(dir.path(name)).status().unwrap().success());
        };
        if std::fs::hard_link(BINARY, dir.path("vivarium")).is_err() {
            install(BINARY, "vivarium");
        }
        install(&dir.write("script", &SCRIPT.replace("VERSION", env!("CARGO_PKG_VERSION"))), "vivarium-sim");
        let mut command = without_settings(Command::new(dir.path("vivarium")));
        command.args(["serve", "--data", &dir.text("data"), "--schema", &dir.write("schema.graphql", SCHEMA)]);
        command.args(flags);
        Installation { server: Server::launch(command, None).unwrap(), dir }
    }

    fn noted(&self, name: &str) -> String {
        std::fs::read_to_string(self.dir.path(name)).unwrap_or_default().trim().to_owned()
    }

    fn run(&self, workload: &str) -> Reply {
        self.server.post(ROUTE, None, &json!({ "workload": workload }))
    }

    /// Starts a run that never ends, and reads up to its first event.
    fn linger(&self) -> BufReader<TcpStream> {
        let mut stream = self.server.connect();
        let headers = [("content-type", "application/json")];
        stream.write_all(&request("POST", ROUTE, &headers, br#"{"workload":"linger"}"#)).unwrap();
        let mut stream = BufReader::new(stream);
        assert!((&mut stream).lines().any(|line| line.unwrap().contains("\"start\"")));
        stream
    }
}

/// The events of a chunked body, in which each has a chunk of its own.
fn events(reply: &Reply) -> Vec<Value> {
    assert_eq!((reply.status, reply.header("content-type")), (200, Some("application/x-ndjson")), "{}", reply.text());
    reply.text().lines().filter(|line| line.starts_with('{')).map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn the_simulator_gets_the_schema_and_the_text_and_its_events_are_relayed() {
    let at = Installation::serve(&["--dev"]);
    at.server.data(r#"mutation { createNote(data: { text: "a record" }) { commit { version } } }"#, json!({}));
    assert_eq!(at.server.get(ROUTE, None).json(), json!({ "available": true, "reason": null, "seedsMax": 1000 }));
    let generated = at.server.post(INIT, None, &json!({})).json();
    assert_eq!(generated, json!({ "workload": "query Notes { notes { totalCount } }\n" }));
    let schema = at.noted("input");
    assert!(schema.contains("type Note") && at.noted("arguments") == "init -", "{schema}");

    let body = json!({ "workload": "{ a }", "migrate": "next", "seeds": 7, "from": 3, "allow": ["--junit=a:b"] });
    let relayed = events(&at.server.post(ROUTE, None, &body));
    assert_eq!(relayed, [json!({ "event": "start" }), json!({ "event": "end", "exit": 0 })]);
    assert_eq!(at.noted("arguments"), "run --stdin --json --seeds=7 --from=3 --allow=--junit=a:b");
    assert!(at.noted("priority").parse::<i32>().unwrap() >= 10);
    let input: Value = serde_json::from_str(&at.noted("input")).unwrap();
    assert_eq!(input["files"][0]["text"].as_str().unwrap().trim(), schema);
    assert_eq!(input["files"][1], json!({ "name": "workload.graphql", "text": "{ a }" }));
    assert_eq!(input["migrate"], json!({ "name": "migrate.graphql", "text": "next" }));
    assert!(!at.noted("input").contains("a record"));

    for (workload, reason) in [("crash", "out of memory"), ("flood", "too large")] {
        let last = events(&at.run(workload)).pop().unwrap();
        assert!(last["event"] == "aborted" && last["message"].as_str().unwrap().contains(reason), "{last}");
        assert!(!process::exists(&at.noted("pid")));
    }
}

#[test]
fn only_the_own_page_of_a_development_server_starts_a_run() {
    let body = json!({ "workload": "" });
    let refuses = |at: &Installation, headers: &[(&str, &str)], reason: &str| {
        let status = at.server.call(ROUTE, None, headers, None);
        assert!(status.status == 401 || status.json()["reason"].as_str().unwrap().contains(reason), "{headers:?}");
        for path in [ROUTE, INIT] {
            let reply = at.server.call(path, None, headers, Some(&body));
            assert_eq!(reply.status, if status.status == 401 { 401 } else { 403 }, "{headers:?}: {}", reply.text());
        }
        assert_eq!(at.noted("pid"), "");
    };
    refuses(&Installation::serve(&[]), &[], "--dev");
    let at = Installation::serve(&["--dev"]);
    for header in [
        ("x-forwarded-for", "192.0.2.1"),
        ("forwarded", "for=192.0.2.1"),
        ("origin", "http://localhost:5173"),
        ("origin", "https://example.com"),
        ("sec-fetch-site", "cross-site"),
    ] {
        refuses(&at, &[header], "same machine");
    }
    let form = at.server.request("POST", ROUTE, &[("content-type", "text/plain")], body.to_string().as_bytes());
    assert_eq!(form.status, 415);
    assert_eq!(at.run(&"#".repeat(1 << 20)).status, 413);
    for wrong in [
        json!({}),
        json!({ "workload": "", "seeds": 0 }),
        json!({ "workload": "", "seeds": 1001 }),
        json!({ "workload": "", "allow": ["a: b"] }),
        json!({ "workload": "", "junit": "file" }),
    ] {
        assert_eq!(at.server.post(ROUTE, None, &wrong).status, 400, "{wrong}");
    }
    assert_eq!(at.noted("pid"), "");

    std::fs::remove_file(at.dir.path("vivarium-sim")).unwrap();
    let status = at.server.get(ROUTE, None).json();
    assert!(status["available"] == false && status["reason"].as_str().unwrap().contains("cargo install"), "{status}");
    assert_eq!(at.run("").status, 404);
}

#[test]
fn one_simulator_runs_until_its_client_leaves_or_the_server_stops() {
    let at = Installation::serve(&["--dev"]);
    let client = at.linger();
    let first = at.noted("pid");
    let second = at.run("");
    assert_eq!((second.status, second.code().as_str()), (429, "RATE_LIMITED"));
    assert!(at.noted("pid") == first && process::exists(&first));
    drop(client);
    until("the simulator has ended", || (!process::exists(&first)).then_some(()));
    assert_eq!(at.noted("signal"), "TERM");

    let signal = at.dir.text("signal");
    std::fs::remove_file(&signal).unwrap();
    let client = at.linger();
    let next = at.noted("pid");
    assert!(at.server.stop().0.success());
    assert!(!process::exists(&next) && Path::new(&signal).exists());
    assert!(client.lines().any(|line| line.unwrap().contains("The server is stopping.")));
}
