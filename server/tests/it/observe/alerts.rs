//! The alert rules and the dashboard of `deploy/monitoring`, against real nodes and a real Prometheus.

use super::prometheus::{DASHBOARD, Process, Prometheus, RULES};
use crate::harness::certificates::{Authority, EXPIRY_SECONDS};
use crate::harness::cluster::{Cluster, Deployment, post};
use crate::harness::disk::SmallDisk;
use crate::harness::slow::{FsyncDelay, SlowDisks};
use crate::harness::{TestDir, pause, succeed, vivarium};
use crate::sql::client::Client;
use crate::sql::fixture::{SqlServer, sql_address};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, UNIX_EPOCH};

const RUNBOOKS: &str = include_str!("../../../../docs/operating/runbooks.md");
const SCHEMA: &str = r#"
type Counter @collection { id: ID! name: String! @unique n: Int! }
type Event @collection @ttl(field: "at", after: "PT10S") { id: ID! at: DateTime! @default(now: true) }
"#;
const JOBS: &str = r#"type Mutation { queue(name: String!, count: Int!): Int @function(role: "admin") }"#;
const MODULE: &str = r#"
export function queue({ name, count }, tx) { for (let n = 0; n < count; n++) tx.later(name, null); return count; }
export function refuse(_, tx) { tx.fail("NEVER", "This job cannot succeed."); }
export function spin() { for (;;); }
"#;
const CONFIG: &str = "[storage]\nsegment_bytes = 1048576\nreserve_bytes = 33554432\nstall_ms_max = 600000\n";
const INCREMENT: &str = r#"mutation { updateCounter(by: { name: "a" }, increment: { n: 1 }) { __typename } }"#;
const COUNT: &str = "{ events { totalCount } }";

fn alerts() -> BTreeSet<&'static str> {
    RULES.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect()
}

#[test]
fn every_metric_that_is_named_is_served_and_every_alert_has_a_runbook() {
    let server = SqlServer::start();
    // Errors have a series only after the first.
    server.ask("{", Value::Null);
    server.session("SELECT 1").fails("SELECT 1 / 0", "22012");
    let metrics = server.get("/metrics", None);
    let served: BTreeSet<&str> = metrics.text().lines().filter_map(|line| line.split([' ', '{']).next()).collect();
    for file in [RULES, DASHBOARD] {
        let words = file.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        let named = Vec::from_iter(words.filter(|word| word.starts_with("vivarium_")));
        assert!(named.len() > 10);
        for name in named.into_iter().filter(|name| cfg!(target_os = "linux") || !name.contains("_process_")) {
            assert!(served.contains(name), "{name} is not served");
        }
    }
    assert_eq!(alerts(), RUNBOOKS.lines().filter_map(|line| line.strip_prefix("## ")).collect());
    for alert in alerts() {
        let link = format!("runbook_url: docs/operating/runbooks.md#{}\n", alert.to_lowercase());
        assert!(RULES.contains(&link), "{alert} has no link");
    }
}

#[test]
#[ignore = "make long"]
fn long_each_alert_fires_for_its_fault_and_is_quiet_otherwise() {
    let mut deployment = Deployment::new(3, SCHEMA);
    let keys = deployment.test_dir.write("keys", &"a".repeat(64));
    let config = deployment.test_dir.write("vivarium.toml", &format!("{CONFIG}[encryption]\nkey_file = {keys:?}"));
    deployment.arguments = ["--config", config.as_str(), "--sql-listen", "127.0.0.1:0"].map(str::to_owned).into();
    // Prometheus and the commands send no key, also after a function has been declared.
    deployment.arguments.push("--dev-access".to_owned());
    deployment.authority = Some(Authority::new());
    deployment.slow_disks = Some(SlowDisks::new());
    deployment.disks.push(SmallDisk::mount(&deployment.test_dir.path("node-3"), "256m"));
    let cluster = Cluster::bootstrap(deployment);
    let create = r#"mutation { createCounter(data: { name: "a", n: 0 }) { __typename } }"#;
    cluster.with(1, |server| server.data(create, Value::Null));
    let prometheus = Prometheus::start(&[1, 2, 3].map(|number| cluster.url(number)));

    prometheus.expect("BackupOld");
    succeed(&["backup", "--out", &cluster.deployment.test_dir.text("first.backup"), "--url", &cluster.url(1)]);
    sending(&cluster, 1, INCREMENT, || {
        prometheus.expect("");
        prometheus.assert_stays_quiet();
    });
    with_heavy_operations(&cluster, &prometheus);
    with_bad_disks(&cluster, &prometheus);
    with_missing_nodes(&cluster, &prometheus);
    with_a_removed_key(&cluster, &prometheus);
    with_an_expiring_certificate(&cluster, &prometheus);
    let _follower = with_a_stopped_backup(&cluster, &prometheus);
    with_troubled_jobs(&cluster, &prometheus);

    // Those of clocks have their own test: a step of all clocks would make the others fire too.
    // So have those of the cluster's own backup, which this cluster does not take, and that of mails, which lasts an hour.
    let is_tested_elsewhere = |alert: &str| {
        alert.starts_with("VivariumClock")
            || ["VivariumBackupFailing", "VivariumBackupGap", "VivariumMailsGivenUp"].contains(&alert)
    };
    let others = alerts().into_iter().filter(|alert| !is_tested_elsewhere(alert));
    assert_eq!(Vec::from_iter(prometheus.expected()), Vec::from_iter(others));
    prometheus.assert_dashboard_has_data();
}

#[test]
#[ignore = "make long"]
fn long_the_alert_of_a_dead_backup_outlasts_its_node() {
    test_rules(include_str!("backup_alert.yml"));
}

#[test]
#[ignore = "make long"]
fn long_the_alerts_of_clocks_fire_beyond_a_minute() {
    test_rules(include_str!("clock_alerts.yml"));
}

#[test]
#[ignore = "make long"]
fn long_the_alert_of_a_lost_mail_lasts_an_hour() {
    test_rules(include_str!("mail_alert.yml"));
}

fn test_rules(cases: &str) {
    let dir = TestDir::new();
    dir.write("alerts.yml", RULES);
    let cases = dir.write("cases.yml", cases);
    let output = Command::new("promtool").args(["test", "rules", &cases]).output();
    let output = output.expect("Prometheus is installed: apt-get install prometheus");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
}

fn with_heavy_operations(cluster: &Cluster, prometheus: &Prometheus) {
    sending(cluster, 4, INCREMENT, || prometheus.expect("ManyConflicts"));
    prometheus.expect("");
    let address = cluster.with(1, sql_address);
    let session = || Client::without_key(&address);
    repeating(1, &|| drop(session().run("SELECT pg_sleep(2)")), || prometheus.expect("OperationsSlow"));
    session().fails("SELECT 1 / 0", "22012");
    prometheus.expect("");
}

fn with_bad_disks(cluster: &Cluster, prometheus: &Prometheus) {
    let delay = |nodes: &[usize], log_ms| {
        nodes.iter().for_each(|number| cluster.delay_fsync(*number, FsyncDelay { log_ms, store_ms: 0 }));
    };
    let follower = if cluster.leader(&[1, 2, 3]) == 2 { 3 } else { 2 };
    sending(cluster, 1, INCREMENT, || {
        delay(&[follower], 400);
        prometheus.expect("DiskSlow");
        delay(&[1, 2, 3], 1500);
        prometheus.expect("DiskSlow OperationsSlow");
        delay(&[1, 2, 3], 0);
        delay(&[follower], 600_000);
        prometheus.expect("DiskStalled");
        delay(&[follower], 0);
        prometheus.expect("");
    });
    let disk = &cluster.deployment.disks[0];
    for (left_bytes, alerts) in [(48 << 20, "DiskFilling"), (24 << 20, "DiskFilling DiskFull")] {
        disk.fill_up_to(left_bytes);
        prometheus.expect(alerts);
        disk.empty();
    }
    prometheus.expect("");
}

/// Nodes are paused, not killed, so that they keep their ports.
fn with_missing_nodes(cluster: &Cluster, prometheus: &Prometheus) {
    let missing = "NodeDown PeerUnreachable ShardsUnderReplicated";
    cluster.spread(3);
    cluster.pause(3);
    prometheus.expect(missing);
    cluster.pause(2);
    prometheus.expect(&format!("{missing} NoLeader"));
    cluster.pause(1);
    prometheus.expect("NodeDown ClusterDown");
    cluster.resume(1);
    cluster.resume(2);
    cluster.resume(3);
    succeed(&["cluster", "shards", "--check", "--wait", "--timeout", "2m", "--url", &cluster.url(1)]);
    prometheus.expect("");

    cluster.spread(1);
    cluster.with(1, |server| assert_eq!(server.post("/rest/events", None, &json!(vec![json!({}); 50])).status, 201));
    cluster.pause(3);
    let unavailable = format!("{missing} ShardsUnavailable ExpiryLagging");
    prometheus.expect(&unavailable);
    sending(cluster, 4, COUNT, || prometheus.expect(&format!("{unavailable} RequestsFailing OperationsSlow")));
    // Measuring a database for its quota reads all shards.
    succeed(&["database", "quotas", "main", "--bytes", "1000000000", "--url", &cluster.url(1)]);
    prometheus.expect(&format!("{unavailable} BackgroundTaskFailing"));
    cluster.resume(3);
    prometheus.expect("");
}

fn with_a_removed_key(cluster: &Cluster, prometheus: &Prometheus) {
    let (dir, url) = (&cluster.deployment.test_dir, cluster.url(1));
    let schema = dir.write("secrets.graphql", "type Secret @collection { id: ID! text: String @encrypted }");
    succeed(&["database", "create", "secrets", "--url", &url]);
    succeed(&["schema", "apply", &schema, "--database", "secrets", "--url", &url]);
    for (digit, alerts) in [("b", "MasterKeyMissing"), ("a", "")] {
        dir.write("keys", &digit.repeat(64));
        prometheus.expect(alerts);
    }
}

fn with_an_expiring_certificate(cluster: &Cluster, prometheus: &Prometheus) {
    let authority = cluster.deployment.authority.as_ref().unwrap();
    let tomorrow = UNIX_EPOCH.elapsed().unwrap().as_secs() + 24 * 60 * 60;
    for (expiry, alerts) in [(tomorrow, "CertificateExpiring"), (EXPIRY_SECONDS, "")] {
        authority.sign_until("127.0.0.1", &cluster.deployment.test_dir.path("node-1"), expiry);
        cluster.with(1, |server| server.signal("HUP"));
        prometheus.expect(alerts);
    }
}

/// Returns the backup that runs again. Its alert is quiet only for as long as it does.
fn with_a_stopped_backup(cluster: &Cluster, prometheus: &Prometheus) -> Process {
    let folder = cluster.deployment.test_dir.text("backups");
    let follow = || {
        let arguments = ["backup", "--follow", "--out", &folder, "--url", &cluster.url(1)];
        Process(vivarium().args(arguments).stdin(Stdio::null()).spawn().unwrap())
    };
    let follower = follow();
    prometheus.await_series("vivarium_backup_follow_lag_seconds >= 0");
    prometheus.assert_stays_quiet();
    drop(follower);
    prometheus.expect("ContinuousBackupBehind");
    let follower = follow();
    prometheus.expect("");
    follower
}

fn with_troubled_jobs(cluster: &Cluster, prometheus: &Prometheus) {
    let (dir, url) = (&cluster.deployment.test_dir, cluster.url(1));
    let (schema, module) = (dir.write("jobs.graphql", &format!("{SCHEMA}{JOBS}")), dir.write("jobs.js", MODULE));
    succeed(&["schema", "apply", &schema, "--functions", &module, "--url", &url]);
    let jobs = |arguments: &[&str]| succeed(&[&["jobs"], arguments, &["--url", &url]].concat());
    let queue = |arguments: &str| {
        cluster.with(1, |server| server.data(&format!("mutation {{ queue({arguments}) }}"), Value::Null));
    };
    queue(r#"name: "refuse", count: 1"#);
    prometheus.expect("JobsGivenUp");
    jobs(&["drop", "--all"]);
    jobs(&["pause"]);
    prometheus.expect("JobsPaused");
    // Each runs until a limit ends it, so the queue falls behind.
    (0..3).for_each(|_| queue(r#"name: "spin", count: 500"#));
    jobs(&["resume"]);
    prometheus.expect("JobsLagging");
    jobs(&["pause"]);
    prometheus.expect("JobsPaused");
}

/// Clients send an operation to the first node while `act` runs. It may fail: the faults are meant to cause that.
fn sending(cluster: &Cluster, clients: usize, query: &str, act: impl FnOnce()) {
    let (endpoint, body) = (cluster.endpoint(1).unwrap(), json!({ "query": query }));
    let send = || {
        post(&endpoint, "/graphql", &[], &body, Duration::from_secs(60)).unwrap();
        if clients == 1 {
            pause(Duration::from_millis(200));
        }
    };
    repeating(clients, &send, act);
}

/// Calls `step` again and again on several threads while `act` runs.
fn repeating(threads: usize, step: &(dyn Fn() + Sync), act: impl FnOnce()) {
    let is_done = AtomicBool::new(false);
    let acted = std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    step();
                }
            });
        }
        // The threads must also end after a failure.
        let acted = std::panic::catch_unwind(std::panic::AssertUnwindSafe(act));
        is_done.store(true, Ordering::Relaxed);
        acted
    });
    acted.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
}
