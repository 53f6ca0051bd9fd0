//! A restored backup answers like its source database, regardless of concurrent activity.

mod collections;
mod continuous;
mod erasure;
mod history;
mod minio_keys;
mod object_store;
mod old_state;
mod one_database;
mod revocation;
mod scheduled;
mod shards;
mod store_kinds;
mod stub_store;
mod survivors;

use crate::files::Sample;
use crate::harness::cluster::{Cluster, Load, free_address, until};
use crate::harness::disk::SmallDisk;
use crate::harness::{Server, TestDir, fail, files, request, run, succeed, vivarium};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::mpsc::{Receiver, channel};

/// Every kind of field: hidden, server-written, auto-incremented, linked, embedded, a file.
const SHOP: &str = r#"
type Product @collection {
  id: ID!
  number: BigInt! @autoIncrement @unique
  name: String! @index
  price: Decimal
  cost: Decimal @hidden
  secret: String @hidden @unique
  createdAt: DateTime! @default(now: true) @readOnly
  changedAt: DateTime @updatedAt
  size: Size
  notes: JSON
  photo: String
  manual: File
  maker: Maker @relation(inverse: "products")
  tags: [Tag!]! @relation(inverse: "products")
  next: Product @relation
}
type Maker @collection { id: ID! name: String! @unique products: [Product!]! @relation(inverse: "maker") }
type Tag @collection { id: ID! slug: String! @unique products: [Product!]! @relation(inverse: "tags") }
type Size { width: Int! height: Float unit: Unit! }
enum Unit { CM INCH }
"#;

const CREATE: &str = "mutation ($data: ProductCreate!) { createProduct(data: $data) { product { id number } } }";

/// Queries that cover the shop.
const QUESTIONS: [&str; 4] = [
    "{ products(first: 1000, orderBy: { number: ASC }) { totalCount nodes { id number name price createdAt changedAt notes photo manual { url }
       size { width height unit } maker { id } tags { nodes { slug } } next { id } } } }",
    "{ makers(first: 1000) { nodes { id name products { totalCount nodes { number } } } } }",
    "{ tags(first: 1000, orderBy: { slug: DESC }) { nodes { id slug products { nodes { name } } } } }",
    "{ __schema { types { name fields { name } inputFields { name } } } }",
];

fn shop(test_dir: &TestDir) -> Server {
    let schema = test_dir.write("schema.graphql", SHOP);
    let server = Server::start(&["--data", &test_dir.text("data"), "--schema", &schema]);
    for maker in ["Ann", "Zoë"] {
        server
            .data("mutation ($n: String!) { createMaker(data: { name: $n }) { maker { id } } }", json!({ "n": maker }));
    }
    for slug in ["old", "loud", "👀"] {
        server.data("mutation ($s: String!) { createTag(data: { slug: $s }) { tag { id } } }", json!({ "s": slug }));
    }
    let mut last = Value::Null;
    for number in 0..40 {
        let mut data = json!({
            "name": format!("thing {}", number % 7), "price": "9.90", "cost": format!("{number}.05"),
            "secret": format!("s{number}"), "notes": { "b": [1, 2.50], "a": null }, "photo": "x".repeat(number * 200),
            "size": { "width": number, "height": 0.1, "unit": "INCH" },
            "maker": { "connect": { "name": if number % 2 == 0 { "Ann" } else { "Zoë" } } },
            "tags": { "connect": [{ "slug": "loud" }, { "slug": "👀" }] },
        });
        if last.is_string() {
            data["next"] = json!({ "connect": { "id": last } });
        }
        if number % 3 == 0 {
            data["manual"] = Sample::of_size(number * 50).json();
        }
        last = server.data(CREATE, json!({ "data": data }))["createProduct"]["product"]["id"].take();
    }
    server.data("mutation { deleteProduct(by: { number: \"40\" }) { deletedId } }", json!({}));
    server
        .data("mutation { updateProduct(by: { number: \"5\" }, data: { price: null }) { product { id } } }", json!({}));
    server
}

/// A server's raw responses to all the queries.
fn answers(server: &Server) -> Vec<String> {
    let ask = |query: &&str| {
        let body = json!({ "query": query }).to_string();
        let reply = server.request("POST", "/graphql", &[("content-type", "application/json")], body.as_bytes());
        assert!(!reply.text().contains("\"errors\""), "{query}: {}", reply.text());
        reply.text().to_owned()
    };
    let mut answers: Vec<String> = QUESTIONS.iter().map(ask).collect();
    answers.push(server.request("GET", "/schema.graphql", &[], b"").text().to_owned());
    answers.push(succeed(&["schema", "history", "--url", &server.url]));
    answers.push(succeed(&["export", "--collection", "Product", "--url", &server.url]));
    answers
}

/// What `backup verify` counted in a collection.
fn counted(contents: &Value, collection: &str) -> u64 {
    let all = contents["collections"].as_array().unwrap();
    all.iter().find(|each| each["name"] == collection).unwrap()["records"].as_u64().unwrap()
}

fn verified(backup: &str) -> Value {
    serde_json::from_str(&succeed(&["backup", "verify", backup, "--json"])).unwrap()
}

#[test]
fn a_restored_database_answers_byte_for_byte_and_goes_on() {
    let test_dir = TestDir::new();
    let server = shop(&test_dir);
    let key = [("content-type", "application/json"), ("idempotency-key", "once")];
    let body = json!({ "query": CREATE, "variables": { "data": { "name": "once" } } }).to_string();
    let first = server.request("POST", "/graphql", &key, body.as_bytes()).text().to_owned();
    let before = answers(&server);
    let (running, stopped) = (test_dir.text("running.backup"), test_dir.text("stopped.backup"));
    succeed(&["backup", "--url", &server.url, "--out", &running]);
    assert!(server.stop().0.success());
    succeed(&["backup", "--data", &test_dir.text("data"), "--out", &stopped]);
    let contents = verified(&running);
    assert_eq!((counted(&contents, "Product"), counted(&contents, "Tag"), &contents["records"]), (40, 3, &json!(45)));

    for (nth, backup) in [running, stopped].iter().enumerate() {
        let folder = test_dir.text(&format!("restored-{nth}"));
        succeed(&["restore", backup, "--data", &folder]);
        succeed(&["check", "--data", &folder]);
        let server = Server::start(&["--data", &folder]);
        assert_eq!(answers(&server), before);
        // Hidden fields are restored too: they are still unique, and visible once the schema allows it.
        let taken = server.ask(CREATE, json!({ "data": { "name": "a", "secret": "s7" } }));
        assert_eq!(taken["errors"][0]["extensions"]["code"], "UNIQUE_VIOLATION", "{taken}");
        // Idempotency keys survive the restore.
        assert_eq!(server.request("POST", "/graphql", &key, body.as_bytes()).text(), first);
        // Numbering continues after the numbers in use.
        let new =
            server.data(CREATE, json!({ "data": { "name": "new" } }))["createProduct"]["product"]["number"].take();
        assert!(new.as_str().unwrap().parse::<u64>().unwrap() > 41, "{new}");
        let open = test_dir.write("open.graphql", &SHOP.replace("cost: Decimal @hidden", "cost: Decimal"));
        succeed(&["schema", "apply", "--url", &server.url, &open]);
        let cost = server.data("{ product(by: { number: \"2\" }) { cost } }", json!({}));
        assert_eq!(cost["product"]["cost"], "1.05");
        assert!(server.stop().0.success());
        succeed(&["check", "--data", &folder]);
    }
}

/// Whether both or none of two records that were written together are there.
fn assert_pairs(server: &Server) -> usize {
    let query = "{ makers(first: 1000) { nodes { name } pageInfo { hasNextPage } } }";
    let answer = server.data(query, json!({}));
    assert_eq!(answer["makers"]["pageInfo"]["hasNextPage"], false);
    let names: Vec<&str> =
        answer["makers"]["nodes"].as_array().unwrap().iter().map(|node| node["name"].as_str().unwrap()).collect();
    for name in &names {
        let other = if let Some(rest) = name.strip_prefix("left ") {
            format!("right {rest}")
        } else {
            name.replace("right", "left")
        };
        assert!(names.contains(&other.as_str()), "{name} came without {other}");
    }
    names.len()
}

#[test]
fn a_backup_is_of_one_moment_while_others_write() {
    let test_dir = TestDir::new();
    let schema = test_dir.write("schema.graphql", SHOP);
    let server = Server::start(&["--data", &test_dir.text("data"), "--schema", &schema]);
    let (enough, next) = (AtomicBool::new(false), AtomicI64::new(0));
    let write = || {
        let number = next.fetch_add(1, Ordering::Relaxed);
        let query = "mutation ($l: String!, $r: String!) { a: createMaker(data: { name: $l }) { maker { id } }
                     b: createMaker(data: { name: $r }) { maker { id } } }";
        server.data(query, json!({ "l": format!("left {number}"), "r": format!("right {number}") }));
    };
    let backups: Vec<String> = (0..3).map(|nth| test_dir.text(&format!("{nth}.backup"))).collect();
    write();
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                while !enough.load(Ordering::Relaxed) && next.load(Ordering::Relaxed) < 400 {
                    write();
                }
            });
        }
        for backup in &backups {
            succeed(&["backup", "--url", &server.url, "--out", backup]);
        }
        enough.store(true, Ordering::Relaxed);
    });
    let mut before = 0;
    for (nth, backup) in backups.iter().enumerate() {
        let folder = test_dir.text(&format!("restored-{nth}"));
        succeed(&["restore", backup, "--data", &folder]);
        succeed(&["check", "--data", &folder]);
        let found = assert_pairs(&Server::start(&["--data", &folder]));
        assert!(found >= before.max(2), "{found} after {before}");
        assert_eq!(counted(&verified(backup), "Maker"), found as u64);
        before = found;
    }
}

#[test]
fn a_backup_from_any_node_seeds_a_new_cluster() {
    let cluster = Cluster::start(3);
    let load = Load::new(&cluster);
    for number in 1_000_000..1_000_020 {
        load.write(number, 0);
    }
    let test_dir = TestDir::new();
    let leader = cluster.leader(&[1, 2, 3]);
    let follower = [1, 2, 3].into_iter().find(|number| *number != leader).unwrap();
    let copy = |number: usize| {
        let backup = test_dir.text(&format!("{number}.backup"));
        let url = cluster.with(number, |server| server.url.clone());
        // The backup has every write that any node acknowledged before it.
        let before = load.acknowledged();
        succeed(&["backup", "--url", &url, "--out", &backup]);
        (backup, before)
    };
    let mut copies = Vec::new();
    load.during(2, || copies = vec![copy(leader), copy(follower)]);
    let all = load.acknowledged();
    cluster.stop_and_check(&[1, 2, 3]);
    for (nth, (backup, before)) in copies.into_iter().enumerate() {
        let folder = test_dir.text(&format!("first-{nth}"));
        succeed(&["restore", &backup, "--data", &folder]);
        // A new cluster without the old members, which new nodes can join.
        let (listen, other) = (free_address(), free_address());
        let token = succeed(&["cluster", "init", "--data", &folder]);
        let first = Server::start(&["--data", &folder, "--cluster-listen", &listen]);
        let joined = test_dir.text(&format!("second-{nth}"));
        let member = ["cluster", "join", "--data", &joined, "--cluster-listen", &other, "--member", &listen];
        assert_eq!(succeed(&[&member[..], &["--token", token.trim()]].concat()).trim(), "2");
        let second = Server::start(&["--data", &joined, "--cluster-listen", &other]);
        for server in [&first, &second] {
            until("the node is ready", || {
                server
                    .send(&request("GET", "/health/ready", &[], b""))
                    .is_ok_and(|reply| reply.status == 200)
                    .then_some(())
            });
            let query = "{ notes(first: 1000) { nodes { number } pageInfo { hasNextPage } } }";
            let notes = server.data(query, json!({}))["notes"].take();
            assert_eq!(notes["pageInfo"]["hasNextPage"], false);
            let found =
                notes["nodes"].as_array().unwrap().iter().map(|note| note["number"].as_i64().unwrap()).collect();
            assert!(before.is_subset(&found) && found.len() <= all.len() + 2, "{} of {}", found.len(), before.len());
        }
        let status: Value = serde_json::from_str(&succeed(&["status", "--url", &first.url, "--json"])).unwrap();
        assert_eq!(status["node"], "1", "{status}");
    }
}

/// Creates a backup of the shop in the test's folder.
fn backup(test_dir: &TestDir) -> PathBuf {
    let server = shop(test_dir);
    succeed(&["backup", "--url", &server.url, "--out", &test_dir.text("whole.backup")]);
    assert!(server.stop().0.success());
    test_dir.path("whole.backup")
}

fn said(file: &Path, code: i32) -> String {
    let file = file.to_str().unwrap();
    let words = fail(code, &["backup", "verify", file]);
    let folder = format!("{file}.folder");
    let again = fail(code, &["restore", file, "--data", &folder]);
    assert!(again.contains("Nothing was restored"), "{again}");
    assert!(!Path::new(&folder).exists(), "{again}");
    words
}

#[test]
fn what_is_wrong_with_a_backup_is_named_and_nothing_is_restored() {
    let test_dir = TestDir::new();
    let whole = std::fs::read(backup(&test_dir)).unwrap();
    let file = test_dir.path("broken.backup");
    for part in 0..=10 {
        let at = (whole.len() - 1) * part / 10;
        let mut flipped = whole.clone();
        flipped[at] ^= 0x20;
        std::fs::write(&file, flipped).unwrap();
        let words = said(&file, if part == 0 { 8 } else { 1 });
        assert!(words.contains(if part == 0 { "not a Vivarium backup" } else { "corrupt at byte" }), "{words}");
        std::fs::write(&file, &whole[..at]).unwrap();
        let words = said(&file, 1);
        assert!(words.contains(&format!("truncated after {at} bytes")), "{words}");
    }
    std::fs::write(&file, "{\"albumId\":1}\n{\"albumId\":2}\n").unwrap();
    assert!(said(&file, 8).contains("not a Vivarium backup"));
    assert!(fail(8, &["restore", &test_dir.text("nowhere"), "--data", &test_dir.text("new")]).contains("No such file"));
}

#[test]
fn a_folder_in_use_or_not_empty_is_left_alone() {
    let test_dir = TestDir::new();
    let backup = backup(&test_dir);
    let backup = backup.to_str().unwrap();
    let before = files(&test_dir.path("data"));
    assert!(fail(5, &["restore", backup, "--data", &test_dir.text("data")]).contains("a data directory already"));
    std::fs::create_dir(test_dir.path("letters")).unwrap();
    test_dir.write("letters/a.txt", "dear");
    assert!(fail(5, &["restore", backup, "--data", &test_dir.text("letters")]).contains("a.txt"));
    assert_eq!((files(&test_dir.path("data")), files(&test_dir.path("letters")).len()), (before, 1));
    let server = Server::start(&["--data", &test_dir.text("data")]);
    let words = fail(5, &["backup", "--data", &test_dir.text("data"), "--out", &test_dir.text("x")]);
    assert!(words.contains("in use") && words.contains("--url"), "{words}");
    assert!(!test_dir.path("x").exists());
    drop(server);
    fail(5, &["backup", "--data", &test_dir.text("nowhere"), "--out", &test_dir.text("x")]);
    assert!(!test_dir.path("nowhere").exists());
}

/// Serves one truncated backup: the response either ends or stalls. The receiver reports when the bytes are sent.
fn half_a_server(bytes: Vec<u8>, end: Option<Shutdown>) -> (String, std::thread::JoinHandle<()>, Receiver<()>) {
    let (sent, answered) = channel();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let serving = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut asked = Vec::new();
        while !asked.ends_with(b"\r\n\r\n") {
            let mut byte = [0];
            stream.read_exact(&mut byte).unwrap();
            asked.extend(byte);
        }
        let head = format!("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n{:x}\r\n", bytes.len());
        stream.write_all(&[head.as_bytes(), &bytes, b"\r\n"].concat()).unwrap();
        sent.send(()).unwrap();
        if let Some(end) = end {
            stream.shutdown(end).unwrap();
        }
        // Until the client is gone.
        let _ = stream.read(&mut [0]);
    });
    (url, serving, answered)
}

#[test]
fn a_backup_that_fails_leaves_the_older_one() {
    let test_dir = TestDir::new();
    let backup = backup(&test_dir);
    let whole = std::fs::read(&backup).unwrap();
    for bytes in [whole.len() / 2, whole.len() - 1] {
        let (url, serving, _answered) = half_a_server(whole[..bytes].to_vec(), Some(Shutdown::Write));
        let words = fail(3, &["backup", "--url", &url, "--out", backup.to_str().unwrap()]);
        assert!(words.contains("was aborted") && words.contains("previous backup is unchanged"), "{words}");
        serving.join().unwrap();
        assert!(std::fs::read(&backup).unwrap() == whole);
    }
    let left: Vec<PathBuf> = files(backup.parent().unwrap());
    assert!(!left.iter().any(|path| path.to_str().unwrap().contains("unfinished")), "{left:?}");
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_a_full_disk_is_named_and_keeps_what_was_there() {
    let test_dir = TestDir::new();
    let backup = backup(&test_dir);
    // A log's first segment alone is larger.
    let disk = SmallDisk::mount(&test_dir.path("disk"), "3m");
    let words = fail(8, &["restore", backup.to_str().unwrap(), "--data", &test_dir.text("disk/data")]);
    assert!(words.contains("No space left"), "{words}");
    assert!(!test_dir.path("disk/data").exists(), "{words}");

    std::fs::copy(&backup, test_dir.path("disk/shop.backup")).unwrap();
    disk.fill();
    let words = fail(8, &["backup", "--data", &test_dir.text("data"), "--out", &test_dir.text("disk/shop.backup")]);
    assert!(words.contains("No space left") && words.contains("is unchanged"), "{words}");
    assert!(std::fs::read(test_dir.path("disk/shop.backup")).unwrap() == std::fs::read(&backup).unwrap());
}

#[test]
fn a_backup_goes_through_a_pipe() {
    let test_dir = TestDir::new();
    let server = shop(&test_dir);
    let mut copying = vivarium().args(["backup", "--url", &server.url]).stdout(Stdio::piped()).spawn().unwrap();
    let restored = vivarium()
        .args(["restore", "-", "--data", &test_dir.text("new")])
        .stdin(copying.stdout.take().unwrap())
        .output()
        .unwrap();
    assert!(copying.wait().unwrap().success() && restored.status.success(), "{restored:?}");
    assert_eq!(answers(&Server::start(&["--data", &test_dir.text("new")])), answers(&server));
}

#[test]
fn a_signal_leaves_no_unfinished_backup() {
    let test_dir = TestDir::new();
    let backup = backup(&test_dir);
    let whole = std::fs::read(&backup).unwrap();
    for (signal, code) in [("TERM", 143), ("INT", 130)] {
        let (url, serving, answered) = half_a_server(whole[..whole.len() / 2].to_vec(), None);
        let copying = vivarium().args(["backup", "--url", &url, "--out", backup.to_str().unwrap()]).spawn();
        let mut copying = copying.unwrap();
        answered.recv_timeout(std::time::Duration::from_secs(120)).unwrap();
        until("it is being written", || test_dir.path("whole.backup.unfinished").exists().then_some(()));
        crate::harness::process::signal(copying.id(), signal);
        assert_eq!(copying.wait().unwrap().code(), Some(code));
        serving.join().unwrap();
        assert!(!test_dir.path("whole.backup.unfinished").exists());
        assert!(std::fs::read(&backup).unwrap() == whole);
    }
}

#[test]
fn a_signal_leaves_no_unpacked_backup() {
    let (test_dir, temporary) = (TestDir::new(), TestDir::new());
    let server = test_dir.serve();
    let folder = || Some(std::fs::read_dir(temporary.path("")).unwrap().next()?.unwrap().path());
    for (signal, code) in [("TERM", 143), ("INT", 130)] {
        let mut restore = vivarium();
        restore.args(["restore", "-", "--collection", "Any", "--url", &server.url]).env("TMPDIR", temporary.path(""));
        let mut restoring = restore.stdin(Stdio::piped()).spawn().unwrap();
        // It waits for its backup while this is open.
        let _input = restoring.stdin.take();
        std::fs::write(until("it has a temporary folder", folder).join("records"), "secret").unwrap();
        crate::harness::process::signal(restoring.id(), signal);
        assert_eq!((restoring.wait().unwrap().code(), folder()), (Some(code), None));
    }
}

#[test]
fn a_packed_backup_is_read_and_a_wrapped_one_is_named() {
    let test_dir = TestDir::new();
    let whole = std::fs::read(backup(&test_dir)).unwrap();
    let contents = verified(&test_dir.text("whole.backup"));
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&whole).unwrap();
    for (name, packed) in [("gz", gzip.finish().unwrap()), ("zst", zstd::encode_all(&*whole, 1).unwrap())] {
        let file = test_dir.path(&format!("shop.backup.{name}"));
        std::fs::write(&file, &packed).unwrap();
        assert_eq!(verified(file.to_str().unwrap()), contents);
        succeed(&["restore", file.to_str().unwrap(), "--data", &test_dir.text(name)]);
        succeed(&["check", "--data", &test_dir.text(name)]);

        std::fs::write(&file, &packed[..packed.len() / 2]).unwrap();
        assert!(said(&file, 1).contains("truncated"));
        let mut flipped = packed.clone();
        flipped[packed.len() / 2] ^= 0x20;
        std::fs::write(&file, flipped).unwrap();
        let words = said(&file, 1);
        // A corrupt length may point past the end.
        assert!(words.contains("corrupt") || words.contains("truncated"), "{words}");
    }
    let file = test_dir.path("shop.backup.xz");
    std::fs::write(&file, b"\xfd7zXZ\0 and so on, and so on").unwrap();
    assert!(said(&file, 8).contains("packed with xz. Undo that first, as in `xz -dc FILE"));
}

#[test]
fn quiet_backups_print_nothing_and_devices_are_written_directly() {
    let test_dir = TestDir::new();
    let backup = backup(&test_dir);
    let backup = backup.to_str().unwrap();
    let folder = test_dir.text("data");
    for quiet in [
        &["backup", "--quiet", "--data", &folder, "--out", backup][..],
        &["backup", "verify", "--quiet", backup],
        &["restore", "--quiet", backup, "--data", &test_dir.text("new")],
    ] {
        let output = run(quiet);
        assert!(output.status.success() && output.stdout.is_empty() && output.stderr.is_empty(), "{output:?}");
    }
    // Standard output is a pipe here, which has no name of its own.
    let copy = run(&["backup", "--data", &folder, "--out", "/dev/stdout"]);
    assert!(copy.status.success(), "{copy:?}");
    std::fs::write(test_dir.path("piped.backup"), &copy.stdout).unwrap();
    assert_eq!(verified(&test_dir.text("piped.backup"))["records"], verified(backup)["records"]);
    if cfg!(target_os = "linux") {
        let words = fail(8, &["backup", "--data", &folder, "--out", "/dev/full"]);
        assert!(words.contains("not a complete backup") && !words.contains("is unchanged"), "{words}");
    }
}
