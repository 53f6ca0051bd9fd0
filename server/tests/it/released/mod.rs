//! The data folders that release 0.1 wrote open undamaged, and an export has everything that the old export had.

use crate::harness::cluster::{free_address, until};
use crate::harness::share::Share;
use crate::harness::{Server, TestDir, succeed};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs::{File, read_to_string};
use std::net::TcpListener;
use std::path::{Path, PathBuf};

fn release(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/format-1").join(name)
}

fn unpack(archive: &str, test_dir: &TestDir) {
    let packed = zstd::Decoder::new(File::open(release(archive)).unwrap()).unwrap();
    tar::Archive::new(packed).unpack(test_dir.path("")).unwrap();
}

#[test]
fn a_released_data_folder_opens_whole() {
    let test_dir = TestDir::new();
    unpack("one.tar.zst", &test_dir);
    let server = Server::start(&["--data", &test_dir.text("one")]);
    assert_exports("one", &server, &test_dir);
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
