//! `backup --follow` and `restore --at`, while the command and the servers are killed.

use crate::files::Sample;
use crate::harness::cluster::{Cluster, Load, free_address, until};
use crate::harness::{Server, TestDir, fail, vivarium};
use crate::instance::{Instance, READ_NOTES, TODOS, cli, column};
use age::secrecy::ExposeSecret;
use jiff::Timestamp;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Child;

const HISTORY: &str =
    r#"type Doc @collection @history(retain: "P1D") { id: ID! name: String! @unique size: Int! @index file: File }"#;
const STATE: &str = r#"{ docs { nodes { id size file { url sha256 } } } kv(bucket: "b", key: "k") { value version }
  docHistory(by: { name: "a" }) { kind doc { size } commit { version } } }"#;

/// A running `backup --follow --out copy`, which is killed when dropped.
pub struct Follower {
    child: Child,
    stderr: PathBuf,
}

impl Follower {
    pub fn start(dir: &TestDir, url: &str, options: &str) -> Follower {
        let stderr = dir.path("follower.txt");
        let mut command = vivarium();
        command.args(["backup", "--follow", "--out", "copy", "--url", url]).args(options.split_whitespace());
        let child = command.current_dir(dir.path("")).stderr(File::create(&stderr).unwrap()).spawn().unwrap();
        Follower { child, stderr }
    }

    pub fn await_message(&mut self, text: &str) {
        until(text, || {
            let has_ended = self.child.try_wait().unwrap().is_some();
            let messages = fs::read_to_string(&self.stderr).unwrap();
            assert!(messages.contains(text) || !has_ended, "{messages}");
            messages.contains(text).then_some(())
        });
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Waits until the backup covers a time. Returns the report of `backup verify`.
pub fn await_coverage(dir: &TestDir, time: Timestamp, options: &[&str]) -> Value {
    until("the backup covers the time", || {
        let output = vivarium()
            .args(["backup", "verify", "copy", "--json"])
            .args(options)
            .current_dir(dir.path(""))
            .output()
            .unwrap();
        let report: Value = serde_json::from_slice(&output.stdout).ok()?;
        let end: Timestamp = column(&report["generations"], "to").last()?.parse().unwrap();
        (end >= time).then_some(report)
    })
}

/// Writes a key-value pair, and returns the commit's time.
pub fn put(server: &Server, value: &str) -> Timestamp {
    let bearer = server.admin_key().map(|key| format!("Bearer {key}"));
    let mut headers = vec![("content-type", "application/json")];
    headers.extend(bearer.as_deref().map(|bearer| ("authorization", bearer)));
    let reply = server.request("PUT", "/kv/b/k", &headers, json!(value).to_string().as_bytes());
    let version = reply.header("etag").unwrap_or_else(|| panic!("{}", reply.text()));
    Timestamp::from_microsecond(version.trim_matches('"').parse().unwrap()).unwrap()
}

/// Restores, checks and serves a backup.
pub fn restore(dir: &TestDir, arguments: &str) -> Instance {
    let target = TestDir::new();
    cli(dir, &format!("restore {arguments} --data {}", target.text("data"))).succeed();
    cli(&target, "check --data data").succeed();
    Instance::serve(target, "data")
}

fn restored_value(dir: &TestDir, arguments: &str) -> Value {
    restore(dir, arguments).server.get("/kv/b/k", None).json()
}

#[test]
fn every_moment_is_restored_with_buckets_and_history_after_a_torn_write() {
    let source = Instance::open();
    let Instance { server, dir } = &source;
    source.declare("main", HISTORY);
    server.data(r#"mutation { createDoc(data: { name: "a", size: 0 }) { doc { id } } }"#, json!({}));
    let write = |size: u32| {
        let data = format!("size: {size}, file: {}", Sample::text(&size.to_string()).literal());
        server.data(
            &format!(r#"mutation {{ updateDoc(by: {{ name: "a" }}, data: {{ {data} }}) {{ doc {{ id }} }} }}"#),
            json!({}),
        );
        (put(server, &size.to_string()), server.data(STATE, json!({})))
    };
    let (_, at_snapshot) = write(1);
    let mut follower = Follower::start(dir, &server.url, "");
    follower.await_message("Appending");
    source.cli("backup --follow --out copy").fail(8, "Another");
    fs::remove_file(dir.path("copy/follow.lock")).unwrap();
    source.cli("backup --follow --out copy").fail(8, "Another");
    let (second, third) = (write(2), write(3));
    kill_process(Pid::from_child(&follower.child), Signal::TERM).unwrap();
    follower.await_message("The backup reaches");
    assert!(follower.child.wait().unwrap().success());
    await_coverage(dir, third.0, &[]);
    let log = dir.path("copy/000001.log");
    let bytes = fs::read(&log).unwrap();
    fs::write(&log, &bytes[..bytes.len() - 9]).unwrap();
    assert!(cli(dir, "backup verify copy").exit(0).1.contains("truncated"));
    source.declare("main", &HISTORY.replace("size:", "extra: Int @index size:"));
    let last = write(4);
    let follower = Follower::start(dir, &server.url, "");
    assert_eq!(column(&await_coverage(dir, last.0, &[])["generations"], "log"), ["copy/000001.log"]);
    drop(follower);

    // As if the command was killed right after it began a generation, which ends before its predecessor.
    let manifest_end = bytes.windows(9).position(|name| name == b"\"created\"").unwrap();
    let manifest_end = manifest_end + bytes[manifest_end..].iter().position(|byte| *byte == b'}').unwrap();
    fs::write(dir.path("copy/000002.log"), &bytes[..=manifest_end]).unwrap();
    fs::copy(dir.path("copy/000001.backup"), dir.path("copy/000002.backup")).unwrap();

    for (arguments, expected) in [
        ("copy/000001.backup".to_owned(), at_snapshot),
        (format!("copy --at {}", second.0), second.1),
        (format!("copy --at {}", third.0.as_microsecond()), third.1),
        ("copy".to_owned(), last.1),
    ] {
        let restored = restore(dir, &arguments);
        assert_eq!(restored.server.data(STATE, json!({})), expected, "{arguments}");
        assert_eq!(restored.cli("schema print").succeed().contains("extra"), arguments == "copy");
    }
    assert_eq!(restored_value(dir, &format!("copy --at {}", third.0.as_microsecond() - 1)), "2");

    assert_unusable_requests_fail(&source);
}

fn assert_unusable_requests_fail(source: &Instance) {
    let Instance { server, dir } = source;
    let refuse = |arguments: &str, code, text| {
        cli(dir, &format!("restore {arguments} --data refused")).fail(code, text);
        assert!(!dir.path("refused").exists());
    };
    refuse("copy --at 2001-01-01T00:00:00Z", 1, "it begins at");
    refuse("copy --at 2999-01-01T00:00:00+02:00", 1, "it ends at");
    refuse("copy --at yesterday", 2, "expected a time");
    refuse("copy/000001.backup --at 5", 2, "--follow");
    refuse("data", 8, "without a continuous backup");
    refuse("copy/000001.log", 8, "specify the directory copy");
    let printed_form =
        ["restore", &dir.text("copy"), "--at", "2001-01-01 08:00:00 UTC", "--data", &dir.text("refused")];
    assert!(fail(1, &printed_form).contains("it begins at"));
    source.cli("backup --out copy/000001.backup").succeed();
    refuse("copy", 1, "does not continue");
    let other = Instance::open();
    other.cli(&format!("backup --follow --out {}", dir.text("copy"))).fail(4, "another cluster");
    assert_eq!(server.get("/admin/backup/log?index=x", None).status, 400);
    fs::write(dir.path("copy/000002.backup"), "vivarium backup\n").unwrap();
    Follower::start(dir, &server.url, "").await_message("GAP. copy/000002.backup");
}

#[test]
fn every_command_reports_a_missing_log() {
    let Instance { server, dir } = &Instance::open();
    put(server, "saved");
    Follower::start(dir, &server.url, "").await_message("Appending");
    fs::remove_file(dir.path("copy/000001.log")).unwrap();
    let missing = "copy/000001.log IS MISSING";
    cli(dir, "restore copy --data refused").fail(8, missing);
    let mut follower = Follower::start(dir, &server.url, "--quiet");
    follower.await_message(missing);
    await_coverage(dir, put(server, "later"), &[]);
    for command in ["backup verify copy --quiet", "restore copy --data restored"] {
        assert!(cli(dir, command).exit(0).1.contains(missing), "{command}");
    }
}

#[test]
fn verify_misses_no_log_between_generations_that_adjoin() {
    let Instance { server, dir } = &Instance::open();
    put(server, "saved");
    Follower::start(dir, &server.url, "").await_message("Appending");
    // What a kill just after a snapshot leaves.
    fs::copy(dir.path("copy/000001.backup"), dir.path("copy/000002.backup")).unwrap();
    assert!(cli(dir, "backup verify copy").exit(0).1.contains("000002.log IS MISSING"));
    Follower::start(dir, &server.url, "--snapshot-every 1s")
        .await_message("Appending later commits to copy/000003.log");
    let (_, said) = cli(dir, "backup verify copy").exit(0);
    assert!(!said.contains("000002.log IS MISSING"), "{said}");
}

#[test]
fn the_log_is_held_for_a_stopped_backup_and_a_gap_is_reported() {
    let (dir, address) = (TestDir::new(), free_address());
    let config = dir.write("config.toml", "[storage]\nsegment_bytes = 1048576\nlog_segments_kept = 1\n");
    let serve = || Server::start(&["--data", &dir.text("data"), "--config", &config, "--listen", &address]);
    let fill = |server: &Server, value| {
        for _ in 0..20 {
            put(server, &"x".repeat(500_000));
        }
        put(server, value)
    };
    let server = serve();
    let mut follower = Follower::start(&dir, &server.url, "");
    follower.await_message("Appending");
    server.kill();
    follower.await_message("was interrupted and is retrying");
    let server = serve();
    follower.await_message("The backup has resumed");
    drop(follower);

    let held = fill(&server, "held");
    let follower = Follower::start(&dir, &server.url, "");
    assert_eq!(await_coverage(&dir, held, &[])["gaps"], json!([]));
    drop(follower);

    // A restart forgets the hold.
    server.kill();
    let server = serve();
    let lost = put(&server, "lost");
    fill(&server, "purged");
    let mut follower = Follower::start(&dir, &server.url, "--quiet");
    follower.await_message("THE BACKUP HAS A GAP");
    await_coverage(&dir, put(&server, "after"), &[]);
    cli(&dir, "backup verify copy --quiet").fail(1, "a gap between");
    cli(&dir, &format!("restore copy --at {lost} --data refused")).fail(1, "a gap between");
    assert_eq!(restored_value(&dir, &format!("copy --at {held}")), "held");
    assert_eq!(restored_value(&dir, "copy"), "after");

    // A generation without its snapshot does not hide the periods of the others.
    fs::remove_file(dir.path("copy/000001.backup")).unwrap();
    let (report, message) = cli(&dir, "backup verify copy --json").exit(8);
    let report: Value = serde_json::from_str(&report).unwrap();
    assert!(message.contains("copy/000001.backup"), "{message}");
    assert_eq!(column(&report["unusable"], "log"), ["copy/000001.log"]);
    assert_eq!(column(&report["generations"], "log"), ["copy/000002.log"]);
}

#[test]
#[expect(deprecated, reason = "`age-keygen` generates X25519 keys by default")]
fn an_encrypted_backup_follows_databases_and_keys_but_no_sessions() {
    let source = Instance::closed();
    let (dir, identity) = (&source.dir, age::x25519::Identity::generate());
    dir.write("identity", identity.to_string().expose_secret());
    let options = format!("--recipient {}", identity.to_public());
    let revoked = source.cli("key create revoked --role admin").succeed();
    Follower::start(dir, &source.server.url, &options).await_message("Appending");
    source.cli("backup --follow --out copy").fail(2, "same recipients");
    source.declare("main", TODOS);
    source.add_notes("blog");
    let session = source.session("sign-up", "ada@example.org");
    let key = source.cli("key create newcomer --role admin").succeed();
    source.cli("key revoke revoked").succeed();
    let now = Timestamp::now();
    let _follower = Follower::start(dir, &source.server.url, &options);
    await_coverage(dir, now, &["--identity", "identity"]);
    assert!(String::from_utf8_lossy(&fs::read(dir.path("copy/000001.log")).unwrap()).contains("age-encryption.org"));
    cli(dir, "restore copy --data restored").fail(8, "--identity");
    let (_, message) = cli(dir, "restore copy --identity identity --data restored").exit(0);
    assert!(message.contains("newcomer") && message.contains("2 records"), "{message}");
    let restored = Instance::serve(source.stop(), "restored");
    assert!(!restored.accepts(&session) && !restored.accepts(&revoked));
    assert!(restored.accepts(&restored.session("sign-in", "ada@example.org")));
    assert!(restored.cli(&format!("{READ_NOTES} --database blog")).key(&key).succeed().contains("in-blog"));
}

#[test]
fn the_backup_of_one_database_follows_no_other_and_ends_with_its_key() {
    let source = Instance::closed();
    let (dir, options) = (&source.dir, "--key-file key");
    dir.write("key", &source.cli("key create owner --role admin --database main").succeed());
    Follower::start(dir, &source.server.url, options).await_message("Appending");
    source.add_notes("main");
    source.add_notes("blog");
    let reader = source.cli("key create reader --role reader --database blog").succeed();
    assert_eq!(source.server.get("/db/blog/admin/backup/log", Some(&reader)).status, 403);
    let now = Timestamp::now();
    let mut follower = Follower::start(dir, &source.server.url, options);
    await_coverage(dir, now, &[]);
    source.cli("key revoke owner --database main").succeed();
    assert_eq!(until("the command ends", || follower.child.try_wait().unwrap()).code(), Some(4));
    cli(dir, "restore copy --data restored").succeed();
    cli(dir, "backup --data restored --out everything").succeed();
    let contents = cli(dir, "backup verify everything").json();
    assert_eq!(contents["collections"], json!([{ "database": "main", "name": "Note", "records": 1 }]));
    assert_eq!(column(&contents["keys"], "name"), ["owner"]);
}

#[test]
fn a_backup_under_load_has_no_gap_across_snapshots_and_the_loss_of_its_node() {
    let (cluster, dir) = (Cluster::start(3), TestDir::new());
    let leader = cluster.leader(&[1, 2, 3]);
    let url = |node| cluster.with(node, |server| server.url.clone());
    let mut follower =
        Follower::start(&dir, &url(leader), &format!("--snapshot-every 1s --fallback {}", url(leader % 3 + 1)));
    let load = Load::new(&cluster);
    load.during(2, || {
        follower.await_message("000002.log");
        cluster.take(leader).kill();
        load.resumes(20);
    });
    let end = cluster.with(leader % 3 + 1, |server| put(server, "end"));
    let report = await_coverage(&dir, end, &[]);
    assert_eq!(report["gaps"], json!([]));
    drop(follower);
    load.assert_kept(&[leader % 3 + 1]);
    let count = restore(&dir, "copy").server.data("{ notes { totalCount } }", json!({}));
    assert_eq!(count["notes"]["totalCount"], load.acknowledged().len(), "until {end}: {report:#}");
}
