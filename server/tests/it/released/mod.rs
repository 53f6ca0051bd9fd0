//! Compatibility with earlier releases: each folder of `released/` was written by one of them.
//!
//! Data folders open undamaged, an export has everything that the old export had, and every type, field, argument and
//! option still exists. A bug may be fixed: the same commit then updates the fixture and explains why.

use crate::harness::cluster::{free_address, until};
use crate::harness::share::Share;
use crate::harness::{Server, TestDir, run, succeed};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, read_to_string};
use std::net::TcpListener;
use std::path::{Path, PathBuf};

const SHAPE: &str = "{ __schema { types { name kind fields(includeDeprecated: true) { name type { ...T }
  args(includeDeprecated: true) { ...I } } inputFields(includeDeprecated: true) { ...I } enumValues(includeDeprecated: true) { name } } } }
fragment I on __InputValue { name defaultValue type { ...T } }
fragment T on __Type { name kind ofType { name kind ofType { name kind ofType { name kind } } } }";

fn release(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/format-1").join(name)
}

fn unpack(archive: &str, test_dir: &TestDir) {
    let packed = zstd::Decoder::new(File::open(release(archive)).unwrap()).unwrap();
    tar::Archive::new(packed).unpack(test_dir.path("")).unwrap();
}

#[test]
fn a_released_data_folder_opens_whole_with_its_api() {
    let test_dir = TestDir::new();
    unpack("one.tar.zst", &test_dir);
    let server = Server::start(&["--data", &test_dir.text("one")]);
    assert_exports("one", &server, &test_dir);
    for (path, shape) in [("/graphql", "graphql.txt"), ("/admin/graphql", "admin-graphql.txt")] {
        let before = read_to_string(release(shape)).unwrap();
        let broken = broken(&before, &shape_of(&server, path));
        assert!(broken.is_empty(), "{path}:\n{}", broken.join("\n"));
    }
    let (status, words) = server.stop();
    assert!(status.success(), "{words}");
    succeed(&["check", "--data", &test_dir.text("one")]);
}

/// Serves the three unpacked folders of the cluster.
fn serve_cluster(test_dir: &TestDir) -> Vec<Server> {
    let servers: Vec<Server> = (1..=3)
        .map(|node| {
            // The folders name these addresses.
            let address = format!("127.0.0.1:703{node}");
            until("another run of this test is over", || TcpListener::bind(&address).ok());
            Server::start(&["--data", &test_dir.text(&format!("c{node}")), "--cluster-listen", &address])
        })
        .collect();
    servers.iter().for_each(await_ready);
    servers
}

#[test]
fn the_data_folders_of_a_cluster_open_whole_and_are_spread_over_four_nodes() {
    Share::Cluster.take();
    let test_dir = TestDir::new();
    unpack("cluster.tar.zst", &test_dir);
    let check = |nodes| {
        for node in 1..=nodes {
            succeed(&["check", "--data", &test_dir.text(&format!("c{node}"))]);
        }
    };
    let servers = serve_cluster(&test_dir);
    assert_exports("cluster", &servers[2], &test_dir);
    for server in servers.into_iter().rev() {
        server.stop();
    }
    check(3);

    let mut servers = serve_cluster(&test_dir);
    let token = succeed(&["cluster", "token", "--data", &test_dir.text("c1")]);
    servers.push(join(&test_dir.text("c4"), "127.0.0.1:7031", &token));
    spread_and_verify("cluster", servers, &test_dir);
    check(4);
}

#[test]
fn a_released_data_folder_is_spread_over_four_nodes() {
    Share::Cluster.take();
    let test_dir = TestDir::new();
    unpack("one.tar.zst", &test_dir);
    let (data, address) = (test_dir.text("one"), free_address());
    let token = succeed(&["cluster", "init", "--data", &data]);
    let mut servers = vec![Server::start(&["--data", &data, "--cluster-listen", &address])];
    await_ready(&servers[0]);
    servers.extend((2..=4).map(|node| join(&test_dir.text(&format!("c{node}")), &address, &token)));
    spread_and_verify("one", servers, &test_dir);
    succeed(&["check", "--data", &data]);
}

fn await_ready(server: &Server) {
    until("the node is ready", || (server.request("GET", "/health/ready", &[], b"").status == 200).then_some(()));
}

fn join(data: &str, member: &str, token: &str) -> Server {
    let address = free_address();
    let place = ["--data", data, "--cluster-listen", &address];
    succeed(&[&["cluster", "join", "--member", member, "--token", token.trim()], &place[..]].concat());
    let server = Server::start(&place);
    await_ready(&server);
    server
}

/// Leaves each of four nodes three quarters of the data, and reads all of it through each. Stops them.
fn spread_and_verify(then: &str, servers: Vec<Server>, test_dir: &TestDir) {
    let spread = ["cluster", "shards", "--replicas", "3", "--wait", "--json", "--url", &servers[0].url];
    let shards: Value = serde_json::from_str(&succeed(&spread)).unwrap();
    let held = shards["nodes"].as_array().unwrap().iter().map(|node| node["holds"].as_array().unwrap().len());
    assert_eq!(held.collect::<Vec<_>>(), [48; 4]);
    for server in &servers {
        let verified = server.post("/admin/graphql", None, &json!({ "query": "{ verify { problems } }" })).json();
        assert_eq!(verified["data"]["verify"]["problems"], json!([]), "{verified}");
        assert_exports(then, server, test_dir);
    }
    for server in servers {
        assert!(server.stop().0.success());
    }
}

#[test]
fn every_option_is_still_there() {
    let before = read_to_string(release("options.txt")).unwrap();
    let mut helps = BTreeMap::new();
    let gone = before.lines().filter(|line| {
        let (command, option) = line.rsplit_once(' ').unwrap();
        let help = helps.entry(command).or_insert_with(|| {
            let arguments: Vec<&str> = command.split(' ').chain(["--help"]).collect();
            String::from_utf8(run(&arguments).stdout).unwrap()
        });
        // "-V, --version" or "--data <DIR>" begins its line.
        let listed = |line: &str| line.split([' ', ',']).find(|word| word.starts_with("--")) == Some(option);
        !help.lines().any(|line| line.trim_start().starts_with('-') && listed(line))
    });
    assert_eq!(gone.collect::<Vec<_>>(), [""; 0]);
}

/// Asserts that an export has every record and value of the old one. A later release may export more.
fn assert_exports(then: &str, server: &Server, test_dir: &TestDir) {
    let out = test_dir.text("export");
    succeed(&["export", "--all", "--with-ids", "--out", &out, "--url", &server.url]);
    for entry in std::fs::read_dir(release(then)).unwrap() {
        let file = entry.unwrap().path();
        let (before, now) = (records(&file), records(&test_dir.path("export").join(file.file_name().unwrap())));
        assert_eq!(before.keys().collect::<Vec<_>>(), now.keys().collect::<Vec<_>>(), "{}", file.display());
        for (id, record) in &before {
            assert!(holds(&now[id], record), "{}:\nwas {record}\nis {}", file.display(), now[id]);
        }
    }
    std::fs::remove_dir_all(out).unwrap();
}

fn records(file: &Path) -> BTreeMap<String, Value> {
    let text = read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    let record = |line: &str| {
        let record: Value = serde_json::from_str(line).unwrap();
        (record["id"].as_str().unwrap().to_owned(), record)
    };
    text.lines().map(record).collect()
}

fn holds(now: &Value, before: &Value) -> bool {
    match (now, before) {
        (Value::Object(now), Value::Object(before)) => {
            before.iter().all(|(name, value)| now.get(name).is_some_and(|now| holds(now, value)))
        }
        _ => now == before,
    }
}

/// An API as lines: "Type", "Type.field: Type", "Type.field(argument): Type = default", "Type(input): Type", "Enum.VALUE".
fn shape_of(server: &Server, path: &str) -> String {
    let body = json!({ "query": SHAPE }).to_string();
    let reply = server.request("POST", path, &[("content-type", "application/json")], body.as_bytes());
    let answer = reply.json();
    let mut out = String::new();
    let none = Vec::new();
    let list = |value: &Value| value.as_array().unwrap_or(&none).clone();
    for each in list(&answer["data"]["__schema"]["types"]) {
        let owner = each["name"].as_str().unwrap();
        let inputs = |test_dir: &str, inputs: &Value| {
            let line = |input: Value| {
                let default = input["defaultValue"].as_str().map(|default| format!(" = {default}")).unwrap_or_default();
                format!("{test_dir}({}): {}{default}\n", input["name"].as_str().unwrap(), type_text(&input["type"]))
            };
            list(inputs).into_iter().map(line).collect::<String>()
        };
        out += &format!("{owner}\n{}", inputs(owner, &each["inputFields"]));
        for field in list(&each["fields"]) {
            let test_dir = format!("{owner}.{}", field["name"].as_str().unwrap());
            out += &format!("{test_dir}: {}\n{}", type_text(&field["type"]), inputs(&test_dir, &field["args"]));
        }
        for value in list(&each["enumValues"]) {
            out += &format!("{owner}.{}\n", value["name"].as_str().unwrap());
        }
    }
    assert!(!out.is_empty(), "{answer}");
    out
}

fn type_text(of: &Value) -> String {
    match of["kind"].as_str() {
        Some("NON_NULL") => format!("{}!", type_text(&of["ofType"])),
        Some("LIST") => format!("[{}]", type_text(&of["ofType"])),
        _ => of["name"].as_str().unwrap_or_default().to_owned(),
    }
}

/// The changes from the API `before` to `now` that would break a client.
fn broken(before: &str, now: &str) -> Vec<String> {
    let split = |line: &str| {
        let (test_dir, of) = line.split_once(": ").unwrap_or((line, ""));
        (test_dir.to_owned(), of.to_owned())
    };
    let (before, now): (BTreeMap<_, _>, BTreeMap<_, _>) =
        (before.lines().map(split).collect(), now.lines().map(split).collect());
    let mut broken = Vec::new();
    for (test_dir, was) in &before {
        match now.get(test_dir) {
            None => broken.push(format!("{test_dir} is gone")),
            Some(is) if is_breaking(was, is, test_dir.ends_with(')')) => {
                broken.push(format!("{test_dir} was {was}, is {is}"))
            }
            Some(_) => {}
        }
    }
    let owners: BTreeSet<&str> = before.keys().map(|test_dir| test_dir.split('(').next().unwrap()).collect();
    for (test_dir, of) in now.iter().filter(|(test_dir, _)| test_dir.ends_with(')') && !before.contains_key(*test_dir))
    {
        if of.ends_with('!') && owners.contains(test_dir.split('(').next().unwrap()) {
            broken.push(format!("{test_dir} is new and required"));
        }
    }
    broken
}

/// An input may become nullable and an output non-null; no other type change is allowed.
fn is_breaking(was: &str, is: &str, input: bool) -> bool {
    let of = |text: &str| text.split(" = ").next().unwrap().to_owned();
    let (was, is) = (of(was), of(is));
    let (less, more) = if input { (is, was) } else { (was, is) };
    less.replace('!', "") != more.replace('!', "") || less.matches('!').count() > more.matches('!').count()
}

#[test]
fn breaking_api_changes_are_distinguished_from_compatible_ones() {
    let before = "A\nA.a: Int\nA.b(x): Int!\nA.b: [Int!]!\nE.ONE";
    let fine =
        "A\nA.a: Int!\nA.b(x): Int\nA.b(y): Int\nA.b(z): Int! = 1\nA.b: [Int!]!\nA.c(x): Int!\nA.c: Int\nE.ONE\nE.TWO";
    assert_eq!(broken(before, fine), [""; 0]);
    let worse = "A\nA.a: Float\nA.b(x): Int!\nA.b(y): Int!\nA.b: [Int]!";
    let told = ["A.a was Int, is Float", "A.b was [Int!]!, is [Int]!", "E.ONE is gone", "A.b(y) is new and required"];
    assert_eq!(broken(before, worse), told);
}
