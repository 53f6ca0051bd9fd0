//! Stored moments and the status of a continuous backup, through rollbacks, recoveries and failing snapshots.

use super::continuous::{Follower, await_coverage, put, restore};
use super::object_store::{await_restorable, cluster_with_backup, configure, status};
use super::stub_store::{Fault, StubStore};
use crate::harness::cluster::until;
use crate::harness::{Server, TestDir};
use crate::instance::{cli, column};
use jiff::Timestamp;
use serde_json::{Value, json};
use std::fs;
use std::process::Command;

fn copy_folder(dir: &TestDir, from: &str, to: &str) {
    assert!(Command::new("cp").args(["-a", &dir.text(from), &dir.text(to)]).status().unwrap().success());
}

fn restored_value(dir: &TestDir, arguments: &str) -> Value {
    restore(dir, arguments).server.get("/kv/b/k", None).json()
}

/// Backs `data` up to `copy`, and leaves an older state of it in `image`. Returns the time of the commit that this lacks.
fn back_up_beyond_an_image(dir: &TestDir) -> Timestamp {
    let server = dir.serve();
    put(&server, "kept");
    Follower::start(dir, &server.url, "").await_message("Appending");
    server.stop();
    copy_folder(dir, "data", "image");
    let server = dir.serve();
    let _follower = Follower::start(dir, &server.url, "");
    await_coverage(dir, Timestamp::now(), &[]);
    let lost = put(&server, "lost");
    await_coverage(dir, lost, &[]);
    lost
}

#[test]
fn an_older_disk_is_refused_until_a_recovery_has_recorded_its_loss() {
    let dir = TestDir::new();
    let lost = back_up_beyond_an_image(&dir);
    let serve = || Server::start(&["--data", &dir.text("image")]);
    let server = serve();
    cli(&dir, &format!("backup --follow --out copy --url {}", server.url)).fail(4, "has a different history");
    server.stop();
    assert_eq!(cli(&dir, "backup verify copy").json()["generations"].as_array().unwrap().len(), 1);

    fs::remove_dir_all(dir.path("image/log")).unwrap();
    cli(&dir, "cluster recover --force --data image").succeed();
    let server = serve();
    let mut follower = Follower::start(&dir, &server.url, "");
    follower.await_message("the cluster was recovered");
    let report = await_coverage(&dir, put(&server, "recovered"), &[]);
    assert_eq!((report["gaps"].as_array().unwrap().len(), &report["forks"]), (1, &json!([])));
    assert_eq!(restored_value(&dir, &format!("copy --at {lost}")), "lost");
    assert_eq!(restored_value(&dir, "copy"), "recovered");
}

#[test]
fn a_forked_backup_fails_verification_and_each_branch_is_restored_by_its_name() {
    let dir = TestDir::new();
    let lost = back_up_beyond_an_image(&dir);
    // Release 0.3.0 wrote the generation of the older disk into the same folder.
    fs::rename(dir.path("copy"), dir.path("forked")).unwrap();
    let server = Server::start(&["--data", &dir.text("image")]);
    let follower = Follower::start(&dir, &server.url, "");
    await_coverage(&dir, Timestamp::now(), &[]);
    drop(follower);
    for extension in ["backup", "log"] {
        fs::rename(dir.path(&format!("copy/000001.{extension}")), dir.path(&format!("forked/000002.{extension}")))
            .unwrap();
    }
    let (report, message) = cli(&dir, "backup verify forked --json").exit(1);
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!(report["forks"][0]["branches"], json!(["forked/000001", "forked/000002"]), "{message}");
    cli(&dir, &format!("restore forked --at {lost} --data refused")).fail(1, "forked/000001 ");
    assert_eq!(restored_value(&dir, &format!("forked/000001 --at {lost}")), "lost");
    assert_eq!(restored_value(&dir, &format!("forked/000002 --at {lost}")), "kept");
    assert_eq!(column(&cli(&dir, "backup verify forked/000001").json()["generations"], "log"), ["forked/000001.log"]);
    assert!(cli(&dir, "restore forked --data newest").exit(0).1.contains("two histories"));
}

#[test]
fn a_node_stores_commits_while_a_snapshot_hangs() {
    let (dir, store) = (TestDir::new(), StubStore::start());
    store.fail("PUT /backups/shop/000002.backup", Fault::Hang);
    let config = configure(&dir, &store.url, "snapshot_every_ms = 1\ntimeout_ms = 600000");
    let server = Server::start(&["--data", &dir.text("data"), "--config", &config]);
    until("the snapshot is being uploaded", || (store.state().faults_met > 0).then_some(()));
    await_restorable(&server, put(&server, "during the snapshot"));
    let from = status(&server)["restorableFrom"].as_str().unwrap().parse::<Timestamp>().unwrap();
    assert!(from.as_second() > 1_000_000_000 && store.state().faults_met == 1, "{from}");
}

#[test]
fn every_node_shows_a_snapshot_that_keeps_failing() {
    let store = StubStore::start();
    store.fail("PUT /backups/shop/000002.backup", Fault::Refuse(403, "AccessDenied"));
    let cluster = cluster_with_backup(&store.url, "snapshot_every_ms = 1");
    for node in 1..=3 {
        cluster.with(node, |server| {
            let time = put(server, "after the failure");
            await_restorable(server, time);
            let shown = until("the node shows the failure", || {
                Some(status(server)).filter(|shown| shown["backupFailing"] == json!(["snapshot"]))
            });
            assert!(shown["backupProblem"].as_str().unwrap().contains("AccessDenied"), "{shown}");
            assert!(shown["newestSnapshot"].is_string() && shown["backupHasGap"] == false, "{shown}");
            assert!(server.get("/metrics", None).text().contains("vivarium_backup_failing{step=\"snapshot\"} 1"));
        });
    }
}
