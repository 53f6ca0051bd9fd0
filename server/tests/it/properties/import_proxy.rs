//! An import never says "not written" of a batch that may have committed, whatever a proxy answers, and sends it again.
//! If it ends early, the next run completes the file, in its order.

use crate::harness::{Server, TestDir, run, succeed};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Output;
use std::sync::atomic::{AtomicBool, Ordering};
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const SCHEMA: &str = "type Entry @collection { id: ID! serial: Int! @autoIncrement line: Int! }";
const IMPORTS: u64 = 6;
/// The answers that are drawn for one import; then the proxy works.
const ANSWERS: u64 = 4;

/// What proxies and gateways answer by themselves.
const STATUSES: [u16; 10] = [200, 302, 400, 401, 408, 429, 500, 502, 503, 504];
const BODIES: [&str; 5] = [
    "",
    "<h1>No backend</h1>",
    "{}",
    r#"{"errors":[{"message":"Bad gateway"}]}"#,
    r#"{"errors":[{"message":"Upstream","extensions":{"code":"FORBIDDEN","retryable":false}}]}"#,
];
/// The server's own refusal, as of an attempt that the proxy has repeated.
const REFUSAL: &str = r#"{"errors":[{"message":"The database has reached its storage quota.",
    "extensions":{"code":"FORBIDDEN","retryable":false,"requestId":"1"}}]}"#;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Answer {
    /// The server's.
    Relayed,
    /// The proxy's own.
    Own(u16, &'static str),
    /// None: the connection is closed.
    Closed,
}

/// What happens to a request: whether the server gets it, and what the client gets.
type Step = (bool, Answer);

#[test]
fn an_import_is_honest_about_lost_answers() {
    for seed in law_seeds(1, IMPORTS * ANSWERS) {
        let rng = &mut Rng::stream(seed, "import proxy");
        let dir = TestDir::new();
        let server = Server::start(&["--data", &dir.text("data"), "--schema", &dir.write("s.graphql", SCHEMA)]);
        let mut before = 0;
        for number in 0..IMPORTS {
            let rows = if number == IMPORTS - 1 { 1_100 } else { rng.between(1, 5) as usize };
            let lines: String = (before..before + rows).map(|line| format!("{line}\n")).collect();
            let file = dir.write(&format!("{number}.csv"), &format!("line\n{lines}"));
            let steps = draw(rng, number);
            let context = format!("seed {seed}, import {number}, {steps:?}");
            let output = through_proxy(&server, &steps, &file);
            let words = String::from_utf8_lossy(&output.stderr);
            if !output.status.success() {
                assert!(steps.iter().any(|(_, answer)| *answer == Answer::Own(403, REFUSAL)), "{words}: {context}");
                let is_written = entries(&server).len() > before;
                assert!(!is_written || !words.contains("Nothing"), "{words}: {context}");
                succeed(&["import", "--url", &server.url, "--collection", "Entry", &file]);
            }
            before += rows;
            let entries = entries(&server);
            assert!(entries.iter().map(|(line, _)| *line).eq(0..before as u64), "{entries:?}: {context}");
            assert!(entries.is_sorted_by(|one, next| one.1 < next.1), "{entries:?}: {context}");
        }
    }
}

#[test]
#[ignore = "make mutants"]
fn import_proxy_law_kills_its_planted_bugs() {
    for bug in ["import-gives-up-at-a-proxy", "import-denies-lost-batch"] {
        assert_killed(bug, "properties::import_proxy::an_import_is_honest_about_lost_answers");
    }
}

#[test]
fn a_place_is_used_once() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data"), "--schema", &dir.write("s.graphql", SCHEMA)]);
    let begin = || {
        let step = json!({ "begin": { "rows": 3, "ends": ["a", "b"], "numbered": ["serial"] } });
        let body = json!({ "collection": "Entry", "file": "f", "step": step });
        json!({ "file": "f", "token": server.post("/admin/import/run", None, &body).json()["token"] })
    };
    let write = |run: &Value, place: u64, line: u64| {
        let rows = json!([{ "place": place, "source": line.to_string(), "record": { "line": line } }]);
        let body = json!({ "collection": "Entry", "run": run, "rows": rows });
        assert_eq!(server.post("/admin/import", None, &body).json()["created"], 1);
    };
    let first = begin();
    write(&first, 1, 10);
    let second = begin();
    write(&first, 0, 11);
    write(&second, 1, 12);
    write(&second, 3, 13);
    write(&second, 0, 14);
    assert_eq!(entries(&server), [(14, 1), (10, 2), (11, 4), (12, 5), (13, 6)]);
}

#[test]
#[ignore = "make mutants"]
fn a_reused_place_is_a_planted_bug_that_is_killed() {
    assert_killed("import-reuses-taken-place", "properties::import_proxy::a_place_is_used_once");
}

/// The steps of an import's requests. Every second import ends with a refusal, which the last one gets for one of
/// several concurrent batches.
fn draw(rng: &mut Rng, number: u64) -> Vec<Step> {
    let mut step = || match rng.below(6) {
        0 => (true, Answer::Relayed),
        1 => (rng.chance(1, 2), Answer::Closed),
        _ => (rng.chance(2, 3), Answer::Own(*rng.pick(&STATUSES), rng.pick(&BODIES).to_owned())),
    };
    let mut steps: Vec<Step> = (0..ANSWERS).map(|_| step()).collect();
    // The run begins with the first or the second request, so that batches get their share.
    steps[1 - number as usize % 2] = (true, Answer::Relayed);
    if number % 2 == 1 {
        let (at, arrives) = if number == IMPORTS - 1 { (1, false) } else { (1 + number as usize / 2, true) };
        steps[at] = (arrives, Answer::Own(403, REFUSAL));
    }
    steps
}

/// The line and the serial of each record, in the order of their ids.
fn entries(server: &Server) -> Vec<(u64, u64)> {
    let lines = succeed(&["export", "--url", &server.url, "--collection", "Entry"]);
    let entry = |entry: Value| (entry["line"].as_u64().unwrap(), entry["serial"].as_u64().unwrap());
    lines.lines().map(|line| entry(serde_json::from_str(line).unwrap())).collect()
}

/// Imports a file through a proxy on loopback, which takes one request at a time.
fn through_proxy(server: &Server, steps: &[Step], file: &str) -> Output {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, is_done) = (listener.local_addr().unwrap(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut steps = steps.iter().copied();
            for stream in listener.incoming().take_while(|_| !is_done.load(Ordering::SeqCst)) {
                relay(stream.unwrap(), server, &mut steps);
            }
        });
        let output = run(&["import", "--url", &format!("http://{address}"), "--collection", "Entry", file]);
        is_done.store(true, Ordering::SeqCst);
        drop(TcpStream::connect(address));
        output
    })
}

fn relay(mut stream: TcpStream, server: &Server, steps: &mut impl Iterator<Item = Step>) {
    let mut reader = BufReader::new(&stream);
    let head: Vec<String> = reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body).unwrap();
    let path = head[0].split(' ').nth(1).unwrap();
    let step = if path.starts_with("/admin/import") { steps.next() } else { None };
    let (arrives, answer) = step.unwrap_or((true, Answer::Relayed));
    let reply = arrives.then(|| server.request("POST", path, &[("content-type", "application/json")], &body));
    let (status, text) = match (answer, &reply) {
        (Answer::Own(status, text), _) => (status, text),
        (Answer::Relayed, Some(reply)) => (reply.status, reply.text()),
        _ => return,
    };
    write!(stream, "HTTP/1.1 {status} Any\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{text}", text.len())
        .unwrap();
}
