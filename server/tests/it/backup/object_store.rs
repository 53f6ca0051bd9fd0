//! Backups in an object store: a stub with faults, and MinIO with the runbook of the manual.

use super::continuous::put;
use super::stub_store::{ACCESS_KEY, Fault, StubStore};
use crate::files::s3::{Minio, SECRET};
use crate::harness::cluster::{Cluster, Deployment, Load, free_address, until};
use crate::harness::{BINARY, NOTES, Server, TestDir, succeed, vivarium, without_settings};
use crate::instance::{Instance, Invocation, cli, column};
use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::Timestamp;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use vivarium_schema::s3::{Request, Signer};
use vivarium_storage::runtime::Runtime;

pub(super) const MANUAL: &str = include_str!("../../../../docs/operating/object-storage.md");
const TOKEN: &str = "marked-session-token";
const PART_BYTES: &str = "5242880";

/// A command with the endpoint and the key of a store.
pub(super) fn with_store(invocation: Invocation, url: &str) -> Invocation {
    let invocation = invocation.env("AWS_ENDPOINT_URL", url).env("VIVARIUM_BACKUP_PART_BYTES", PART_BYTES);
    invocation.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET)
}

/// A configuration file whose target is `s3://backups/shop`.
pub(super) fn configure(dir: &TestDir, url: &str, more: &str) -> String {
    let secret = dir.write("store-secret", SECRET);
    let key = format!("access_key_id = {ACCESS_KEY:?}\nsecret_file = {secret:?}");
    dir.write(
        "vivarium.toml",
        &format!("[backup]\ntarget = \"s3://backups/shop\"\nendpoint = {url:?}\n{key}\n{more}\n"),
    )
}

/// Stores more than a part of an upload holds after compression.
pub(super) fn fill(server: &Server) {
    let random = Runtime::seeded(1);
    for key in 0..12 {
        let bytes = (0..60_000).flat_map(|_| random.random().to_le_bytes());
        let body = format!("\"{}\"", BASE64_STANDARD.encode(Vec::from_iter(bytes))).into_bytes();
        let reply = server.request("PUT", &format!("/kv/large/{key}"), &[("content-type", "application/json")], &body);
        assert!(reply.status < 300, "{}", reply.text());
    }
}

pub(super) fn status(server: &Server) -> Value {
    serde_json::from_str(&succeed(&["status", "--json", "--url", &server.url])).unwrap()
}

pub(super) fn await_restorable(server: &Server, time: Timestamp) {
    until("the backup reaches the time", || {
        let reply = server.post_as_admin("/admin/graphql", &json!({ "query": "{ backup { restorableUntil } }" }));
        (reply.json()["data"]["backup"]["restorableUntil"].as_str()?.parse::<Timestamp>().unwrap() >= time)
            .then_some(())
    });
}

#[test]
fn an_upload_in_parts_is_whole_or_absent_and_a_cut_download_goes_on() {
    let (source, store) = (Instance::open(), StubStore::start());
    let run = |line: &str| with_store(source.cli(line), &store.url);
    fill(&source.server);
    for (requests, fault, words) in [
        ("partNumber=2", Fault::Refuse(507, "StorageFull"), "The store is full"),
        ("partNumber=2", Fault::Cut, "did not send a complete response"),
        ("POST /backups/big?uploadId", Fault::Refuse(200, "InternalError"), "InternalError"),
    ] {
        store.fail(requests, fault);
        run("backup --out s3://backups/big").env("VIVARIUM_BACKUP_RETRY_MS", "0").fail(3, words);
        assert!(store.keys().is_empty() && store.state().uploads.is_empty(), "{words}");
    }
    // The second attempt at the completion finds no upload.
    store.fail("POST /backups/big?uploadId", Fault::LoseAnswer);
    run("backup --out s3://backups/big").succeed();
    assert_eq!(store.state().faults_met, 2);
    store.fail("GET /backups/big ", Fault::CutAnswer);
    run("restore s3://backups/big --data restored").succeed();
    assert!(store.state().faults_met > 0);
    let restored = Server::start(&["--data", &source.dir.text("restored")]);
    assert!(restored.get("/kv/large/11", None).body == source.server.get("/kv/large/11", None).body);
}

#[test]
fn a_series_belongs_to_one_cluster_and_each_failure_is_named() {
    let (source, store) = (Instance::open(), StubStore::start());
    let run = |line: &str| with_store(source.cli(line), &store.url);
    let series = "backup --out s3://backups/nightly --keep 2";
    for name in ["mine", "vivarium-20200101T000000Z.backup", "vivarium-20200102T000000Z.backup"] {
        store.state().objects.insert(format!("nightly/{name}"), Vec::new());
    }
    assert!(run(series).exit(0).1.ends_with("Kept 2 backups, and deleted 1."));
    let keys = store.keys();
    assert_eq!(keys[..3], ["nightly/mine", "nightly/owner", "nightly/vivarium-20200102T000000Z.backup"]);
    run(&format!("backup verify s3://backups/{}", keys[3])).succeed();

    let other = Instance::open();
    with_store(other.cli(series), &store.url).fail(4, "has the backups of another cluster");
    run(series).env("AWS_ACCESS_KEY_ID", "other").fail(4, "Check the access key and its secret");
    run(series).env("AWS_SECRET_ACCESS_KEY", "").fail(2, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    // An endpoint that is no store.
    with_store(source.cli(series), &source.server.url).fail(4, "Cannot read s3://backups/nightly/");
    run("backup --out s3://other/a").fail(4, "Create the bucket");
    run("backup --out s3://backups").fail(2, "is a directory");
    run("backup --out s3://backups/a/../b").fail(2, "s3://BUCKET/PATH");
    run("restore s3://backups/none --data refused").fail(8, "does not exist");
    run("backup verify s3://backups/nightly").fail(8, &format!("a backup file such as s3://backups/{}", keys[3]));
    run("backup --out s3://backups/nightly").fail(2, "is the directory of a continuous backup");
    run("backup --out s3://backups/nightly/000001.backup").fail(2, "is reserved");
    run("backup --out s3://backups/nightly/mine --keep 1").fail(2, "is an object, not a directory");
    store.state().objects.insert("nightly".to_owned(), Vec::new());
    run("restore s3://backups/nightly --data refused").fail(8, "is both an object and a directory");
    store.state().objects.remove("nightly");
    store.fail("GET", Fault::ServeFolder);
    run("restore s3://backups/nightly --data refused").fail(8, "a backup file such as");
    store.fail("PUT", Fault::Hang);
    let hurried = run("backup --out s3://backups/a").env("VIVARIUM_BACKUP_RETRY_MS", "0");
    hurried.env("VIVARIUM_BACKUP_TIMEOUT_MS", "200").fail(3, "did not send a complete response");
    store.fail("PUT", Fault::Refuse(400, "ExpiredToken"));
    run(series).env("AWS_SESSION_TOKEN", TOKEN).fail(4, "400 ExpiredToken [secret]\"");
    assert_eq!(store.keys(), keys);
    store.fail("PUT", Fault::IgnoreCondition);
    run("backup --follow --out s3://backups/follow").fail(4, "ignores the header If-None-Match");

    let config = configure(&source.dir, &store.url, "recipients = [\"AGE-SECRET-KEY-1\"]");
    source.cli(&format!("serve --data unused --listen 127.0.0.1:0 --config {config}")).fail(2, "backup.recipients");
}

#[test]
fn a_node_backs_itself_up_through_an_outage_and_an_erasure_is_repeated() {
    let (dir, store) = (TestDir::new(), StubStore::start());
    let (config, schema) = (configure(&dir, &store.url, ""), dir.write("schema", NOTES));
    let mut command = vivarium();
    command.args(["serve", "--data", &dir.text("data"), "--config", &config, "--schema", &schema]);
    command.args(["--log-filter", "info,vivarium_http=trace,vivarium_backup=trace"]);
    let server = Server::launch(command, None).unwrap();
    await_restorable(&server, put(&server, "first"));
    store.fail("PUT", Fault::Refuse(503, "SlowDown"));
    let created = server.data(r#"mutation { createWriter(data: { name: "Ann" }) { writer { id } } }"#, json!({}));
    let then = put(&server, "during the outage");
    let problem = until("the status names it", || status(&server)["backupProblem"].as_str().map(str::to_owned));
    assert!(problem.contains("503 SlowDown"), "{problem}");
    assert!(status(&server)["restorableUntil"].as_str().unwrap().parse::<Timestamp>().unwrap() < then);
    store.heal();
    await_restorable(&server, then);
    let restorable: f64 = server.get("/metrics", None).metric("vivarium_backup_restorable_timestamp_seconds").unwrap();
    assert!(restorable as i64 >= then.as_second());

    // A shutdown stores the last commits.
    succeed(&["erase", "Writer", created["createWriter"]["writer"]["id"].as_str().unwrap(), "--url", &server.url]);
    put(&server, "last");
    let (exit, log) = server.stop();
    assert!(exit.success() && log.contains("SlowDown") && !log.contains(SECRET), "{log}");
    let restore = |options: &str| with_store(cli(&dir, &format!("restore s3://backups/shop {options}")), &store.url);
    // The erasure is in a frame that cannot be read now.
    let last = store.keys().into_iter().rfind(|key| key.contains(".frames/")).unwrap();
    store.fail(last.leak(), Fault::Refuse(403, "AccessDenied"));
    restore(&format!("--at {} --data then", then.as_microsecond())).fail(4, "AccessDenied");
    store.heal();
    let (_, report) = restore(&format!("--at {then} --data then")).exit(0);
    assert!(report.contains("Repeated the later erasure of 1 record"), "{report}");
    assert!(report.contains("the last commit of this continuous backup, are back"), "{report}");

    // The restored node is another cluster, and leaves the backup alone.
    let keys = store.keys();
    let restored = Server::start(&["--data", &dir.text("then"), "--config", &config]);
    assert_eq!(restored.get("/kv/b/k", None).json(), "during the outage");
    assert_eq!(restored.data("{ writers { totalCount } }", json!({}))["writers"]["totalCount"], 0);
    restored.await_log("has the backups of another cluster");
    assert_eq!(store.keys(), keys);
}

/// Kills the leader under load. Returns the new one, a time after the load, and the number of its notes.
fn lose_the_leader(cluster: &Cluster) -> (usize, Timestamp, usize) {
    let (leader, load) = (cluster.leader(&[1, 2, 3]), Load::new(cluster));
    cluster.with(leader, |server| await_restorable(server, put(server, "first")));
    let others = Vec::from_iter((1..=3).filter(|node| *node != leader));
    load.during(1, || {
        load.resumes(3);
        cluster.take(leader).kill();
        load.resumes(3);
    });
    let leader = cluster.leader(&others);
    let time = cluster.with(leader, |server| put(server, "chosen"));
    cluster.with(leader, |server| await_restorable(server, time));
    (leader, time, load.acknowledged().len())
}

pub(super) fn cluster_with_backup(url: &str, more: &str) -> Cluster {
    let mut deployment = Deployment::new(3, NOTES);
    deployment.arguments = vec!["--config".to_owned(), configure(&deployment.test_dir, url, more)];
    Cluster::bootstrap(deployment)
}

#[test]
fn the_backup_of_a_cluster_follows_its_leader_without_a_gap() {
    let store = StubStore::start();
    let cluster = cluster_with_backup(&store.url, "");
    let (_, time, notes) = lose_the_leader(&cluster);
    let run = |line: &str| with_store(cli(&cluster.deployment.test_dir, line), &store.url);
    assert_eq!(run("backup verify s3://backups/shop").json()["gaps"], json!([]));
    let (_, report) = run(&format!("restore s3://backups/shop --at {time} --data restored")).exit(0);
    assert!(report.contains(&format!("{notes} records of")), "{notes}: {report}");
}

#[test]
#[ignore = "make long"]
fn long_a_wiped_cluster_is_restored_from_minio_by_the_runbook() {
    let minio = Minio::start();
    let url = format!("http://{}", minio.address);
    create_bucket(&minio);
    let cluster =
        cluster_with_backup(&url, &format!("part_bytes = {PART_BYTES}\nsnapshot_every_ms = 10000\ngenerations = 3"));
    let dir = &cluster.deployment.test_dir;
    let run = |line: &str| with_store(cli(dir, line), &url);
    cluster.with(1, fill);
    // By then, a snapshot in parts has replaced the first.
    let leader = cluster.leader(&[1, 2, 3]);
    for text in ["000002.log", "000003.log", "Deleted s3://backups/shop/000001.log"] {
        cluster.with(leader, |server| server.await_log(text));
    }
    let (leader, time, notes) = lose_the_leader(&cluster);
    cluster.with(leader, |server| {
        server.data("mutation { deleteNotes(where: { number: { gte: 0 } }) { __typename } }", json!({}));
        await_restorable(server, put(server, "too late"));
    });
    let copy = format!("backup --out s3://backups/a+b&c/é --keep 1 --url {}", cluster.url(leader));
    run(&copy).env("AWS_SECRET_ACCESS_KEY", "wrong").fail(4, "SignatureDoesNotMatch");
    run(&copy.replace("//backups", "//missing")).fail(4, "NoSuchBucket");
    run(&copy).succeed();
    assert!(run(&copy).exit(0).1.ends_with("Kept 1 backup, and deleted 1."));
    for node in 1..=3 {
        drop(cluster.endpoint(node).map(|_| cluster.take(node).kill()));
        std::fs::remove_dir_all(dir.path(&format!("node-{node}"))).unwrap();
    }
    let report = run("backup verify s3://backups/shop").json();
    assert!(!column(&report["generations"], "log").contains(&"s3://backups/shop/000001.log"), "{report}");

    let nodes = follow_runbook(dir, &url, time);
    assert_eq!(nodes.len(), 3);
    let now = Timestamp::now();
    for node in &nodes {
        assert_eq!(node.data("{ notes { totalCount } }", json!({}))["notes"]["totalCount"], notes);
        assert_eq!(node.get("/kv/b/k", None).json(), "chosen");
        await_restorable(node, now);
        assert_eq!(status(node)["backupTarget"], "s3://backups/shop-2");
    }
}

pub(super) fn create_bucket(minio: &Minio) {
    let signer = Signer { region: "us-east-1".into(), access_key_id: ACCESS_KEY.into(), secret: SECRET.into() };
    let time_seconds = Timestamp::now().as_second().cast_unsigned();
    let request = Request { method: "PUT", host: &minio.address, target: "/backups", headers: &[], time_seconds };
    assert_eq!(minio.send("PUT", &signer.presign(&request, 600), &[], b"").unwrap().status, 200);
}

/// Runs each command of the runbook in a shell, with this test's endpoint, time and ports. Returns the nodes.
fn follow_runbook(dir: &TestDir, url: &str, time: Timestamp) -> Vec<Server> {
    let section = MANUAL.split_once("## Restoring a lost cluster").unwrap().1.split("\n## ").next().unwrap();
    let mut text = section.replace("https://store.example.com", url).replace("BACKUP_KEY_ID", ACCESS_KEY);
    text = text.replace("2026-12-01T09:00:00Z", &time.to_string()).replace("\\\n", "");
    for port in [4000, 4001, 4002, 4100, 4101, 4102] {
        text = text.replace(&format!("127.0.0.1:{port}"), &free_address());
    }
    let mut exports = format!("PATH=\"{}:$PATH\"\n", Path::new(BINARY).parent().unwrap().display());
    let mut nodes = Vec::new();
    for line in text.split("```").skip(1).step_by(2).flat_map(str::lines).map(str::trim).filter(|line| !line.is_empty())
    {
        let mut shell = without_settings(Command::new("sh"));
        shell.current_dir(dir.path("")).arg("-ec");
        if line.starts_with("export ") || line.starts_with("umask ") {
            exports += &format!("{line}\n");
        } else if line.starts_with("vivarium serve ") {
            shell.arg(format!("{exports}exec {line}"));
            nodes.push(Server::launch(shell, None).unwrap());
        } else if line.starts_with("vivarium status --ready") {
            shell.arg(format!("{exports}{line}"));
            until("the node is ready", || shell.output().unwrap().status.success().then_some(()));
        } else {
            let output = shell.arg(format!("{exports}{line}")).output().unwrap();
            assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        }
    }
    nodes
}
