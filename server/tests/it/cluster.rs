//! Three real processes on this machine: killed, paused, stopped, replaced. No acknowledged write is lost, and writes
//! resume.

use crate::harness::cluster::{Cluster, Load, free_address, member, post, until};
use crate::harness::network::Endpoint;
use crate::harness::process::signal;
use crate::harness::share::Share;
use crate::harness::{Server, TestDir, fail, succeed};
use crate::sql::client::Client;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// An election takes 0.5 to 1 s; the rest is slack for a busy machine.
const RESUME_TIME_MAX: Duration = Duration::from_secs(5);

const WRITERS: i64 = 4;

#[test]
fn killing_the_leader_loses_nothing_and_writes_resume() {
    Share::Whole.take();
    let cluster = Cluster::start(3);
    let load = Load::new(&cluster);
    for (nth, number) in (1_000_000..1_000_009).enumerate() {
        load.write(number, nth);
    }
    load.assert_kept(&[1, 2, 3]);

    let leader = cluster.leader(&[1, 2, 3]);
    let others: Vec<usize> = [1, 2, 3].into_iter().filter(|node| *node != leader).collect();
    load.during(WRITERS, || {
        load.resumes(50);
        cluster.take(leader).kill();
        let resumed = load.resumes(20);
        println!("writes resumed {} ms after kill -9 of the leader", resumed.as_millis());
        assert!(resumed < RESUME_TIME_MAX, "{resumed:?}");
    });
    load.assert_kept(&others);

    let successor = cluster.leader(&others);
    load.during(WRITERS, || {
        cluster.serve(leader);
        cluster.ready(leader);
        cluster.caught_up(leader, successor);
    });
    load.assert_kept(&[1, 2, 3]);

    // A rolling restart: each node in turn, including the leader.
    load.during(WRITERS, || {
        for number in [1, 2, 3] {
            let led = cluster.leader(&[1, 2, 3]) == number;
            let server = cluster.take(number);
            let since = Instant::now();
            let (status, words) = server.stop();
            assert!(status.success(), "{words}");
            assert!(!words.contains("could not be handed over"), "{words}");
            load.resumes(20);
            let pause = load.longest_pause(since);
            println!("writes paused {} ms when node {number} was stopped (it led: {led})", pause.as_millis());
            assert!(pause < RESUME_TIME_MAX, "{pause:?}");
            cluster.serve(number);
            cluster.ready(number);
            cluster.caught_up(number, cluster.leader(&[1, 2, 3]));
        }
    });
    load.assert_kept(&[1, 2, 3]);
    println!("{} writes acknowledged", load.acknowledged().len());
    cluster.stop_and_check(&[1, 2, 3]);
}

#[test]
fn a_paused_node_blocks_no_commit_and_catches_up() {
    let cluster = Cluster::start(3);
    let load = Load::new(&cluster);
    let leader = cluster.leader(&[1, 2, 3]);
    let follower = if leader == 1 { 2 } else { 1 };
    load.during(WRITERS, || {
        load.resumes(20);
        cluster.pause(follower);
        load.resumes(50);
        cluster.resume(follower);
        cluster.caught_up(follower, leader);
    });
    load.assert_kept(&[1, 2, 3]);

    let leader = cluster.leader(&[1, 2, 3]);
    let others: Vec<usize> = [1, 2, 3].into_iter().filter(|node| *node != leader).collect();
    load.during(WRITERS, || {
        cluster.pause(leader);
        let resumed = load.resumes(30);
        println!("writes resumed {} ms after SIGSTOP of the leader", resumed.as_millis());
        assert!(resumed < RESUME_TIME_MAX, "{resumed:?}");
        let successor = cluster.leader(&others);
        cluster.resume(leader);
        cluster.caught_up(leader, successor);
    });
    load.assert_kept(&[1, 2, 3]);
    cluster.stop_and_check(&[1, 2, 3]);
}

#[test]
fn leadership_moves_and_a_dead_node_is_replaced() {
    let cluster = Cluster::start(3);
    let load = Load::new(&cluster);
    let url = |number: usize| cluster.with(number, |server| server.url.clone());
    for number in 0..20 {
        load.write(number, number as usize);
    }
    let leader = cluster.leader(&[1, 2, 3]);
    let successor = if leader == 2 { 3 } else { 2 };
    succeed(&["cluster", "transfer-leader", &successor.to_string(), "--url", &url(1)]);
    assert_eq!(cluster.leader(&[1, 2, 3]), successor);
    let words = fail(4, &["cluster", "transfer-leader", "9", "--url", &url(1)]);
    assert!(words.contains("Node 9 is not a voter of this cluster."), "{words}");

    let dead = if successor == 3 { 2 } else { 3 };
    let alive: Vec<usize> = [1, 2, 3].into_iter().filter(|node| *node != dead).collect();
    cluster.take(dead).kill();
    until("the leader misses it", || {
        let view = cluster.view(successor);
        (member(&view, dead)?["reachable"] == false).then_some(())
    });
    let words = fail(4, &["cluster", "remove", &alive[0].to_string(), "--url", &url(alive[1])]);
    assert!(words.contains("bring others back first"), "{words}");
    let words = fail(4, &["cluster", "remove", "9", "--url", &url(1)]);
    assert!(words.contains("The cluster has no node 9."), "{words}");
    succeed(&["cluster", "remove", &dead.to_string(), "--url", &url(1)]);
    assert!(!cluster.voters(1).contains(&dead.to_string()));

    let new = cluster.join(1);
    assert_eq!(new, 4, "a number is never given again");
    cluster.serve(new);
    cluster.caught_up(new, cluster.leader(&alive));
    cluster.ready(new);
    load.write(20, 0);
    load.assert_kept(&[alive[0], alive[1], new]);
    let shown: serde_json::Value =
        serde_json::from_str(&succeed(&["cluster", "status", "--json", "--url", &url(new)])).unwrap();
    assert_eq!(shown["members"].as_array().unwrap().len(), 3, "{shown}");
    let metrics = cluster.with(new, |server| server.request("GET", "/metrics", &[], b"").text().to_owned());
    for line in ["vivarium_raft_leader_known 1", "vivarium_raft_voters 3", "vivarium_raft_peers_connected 2"] {
        assert!(metrics.contains(line), "{line}: {metrics}");
    }

    // Shrink to one node by asking each leader to remove itself. With two nodes, both must agree.
    let mut left = vec![alive[0], alive[1], new];
    for number in 21.. {
        let leader = cluster.leader(&left);
        if left.len() == 1 {
            let words = fail(4, &["cluster", "remove", &leader.to_string(), "--url", &url(leader)]);
            assert!(words.contains("is the only voter of its cluster and cannot be removed"), "{words}");
            break;
        }
        succeed(&["cluster", "remove", &leader.to_string(), "--url", &url(leader)]);
        let (status, words) = cluster.take(leader).end();
        assert_eq!(status.code(), Some(7), "{words}");
        assert!(words.contains("this node was removed from its cluster"), "{words}");
        left.retain(|node| *node != leader);
        load.write(number, 0);
    }
    load.assert_kept(&left);
    cluster.stop_and_check(&left);
}

#[test]
fn a_node_whose_log_is_damaged_comes_back_by_itself() {
    let cluster = Cluster::start(3);
    let load = Load::new(&cluster);
    for number in 0..40 {
        load.write(number, number as usize);
    }
    let leader = cluster.leader(&[1, 2, 3]);
    let hurt = if leader == 3 { 2 } else { 3 };
    let others: Vec<usize> = [1, 2, 3].into_iter().filter(|number| *number != hurt).collect();
    assert!(cluster.take(hurt).stop().0.success());
    // Flip one bit of the first batch, which many others follow.
    let segment = std::path::Path::new(&cluster.data(hurt)).join("log/00000001.log");
    let mut bytes = std::fs::read(&segment).unwrap();
    bytes[4096 + 40] ^= 1;
    std::fs::write(&segment, bytes).unwrap();
    load.during(WRITERS, || {
        load.resumes(20);
        cluster.serve(hurt);
        cluster.caught_up(4, cluster.leader(&others));
    });
    cluster.ready(hurt);
    load.assert_kept(&[1, 2, 3]);
    let voters = cluster.voters(others[0]);
    assert_eq!(voters.len(), 3);
    assert!(voters.contains("4") && !voters.contains(&hurt.to_string()), "{voters:?}");
    let url = cluster.with(hurt, |server| server.url.clone());
    let shown: serde_json::Value =
        serde_json::from_str(&succeed(&["cluster", "status", "--json", "--url", &url])).unwrap();
    let new = shown["members"].as_array().unwrap().iter().find(|member| member["node"] == "4").unwrap();
    assert_eq!((&shown["node"], &new["replaces"]), (&json!("4"), &json!(hurt.to_string())), "{shown}");
    assert!(std::path::Path::new(&cluster.data(hurt)).join("log.damaged-1").is_dir());
    cluster.stop_and_check(&[1, 2, 3]);
}

#[test]
fn what_an_older_copy_of_a_folder_forgot_can_be_read_from_the_node_that_has_it() {
    let cluster = Cluster::start(3);
    let load = Load::new(&cluster);
    let leader = cluster.leader(&[1, 2, 3]);
    let (forgetful, absent) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let (folder, kept) = (cluster.data(forgetful), cluster.deployment.test_dir.text("kept"));
    let copy = |from: &str, to: &str| {
        assert!(Command::new("cp").args(["-r", from, to]).status().unwrap().success());
    };
    load.write(1, 0);
    assert!(cluster.take(forgetful).stop().0.success());
    copy(&folder, &kept);
    cluster.serve(forgetful);
    cluster.ready(forgetful);
    assert!(cluster.take(absent).stop().0.success());
    load.write(2, 0);
    for node in [forgetful, leader] {
        assert!(cluster.take(node).stop().0.success());
    }
    std::fs::remove_dir_all(&folder).unwrap();
    copy(&kept, &folder);

    // These two nodes cannot detect that there were more entries.
    cluster.serve(absent);
    cluster.serve(forgetful);
    cluster.ready(absent);
    cluster.ready(forgetful);
    assert_eq!(cluster.numbers(absent), [1].into());
    let (status, words) = cluster.try_serve(leader).map_or_else(|ended| ended, |()| cluster.take(leader).end());
    assert_eq!(status.code(), Some(7), "{words}");
    assert!(words.contains("Acknowledged writes may be in this directory alone: keep it"), "{words}");

    let rescued = cluster.deployment.test_dir.text("rescued");
    assert!(words.contains("vivarium backup --data") && !words.contains("--force"), "{words}");
    let backup = cluster.deployment.test_dir.text("backup");
    succeed(&["backup", "--data", &cluster.data(leader), "--out", &backup]);
    succeed(&["restore", &backup, "--data", &rescued]);
    let server = Server::start(&["--data", &rescued]);
    let found = server.data("{ notes { nodes { number } } }", json!({}));
    assert_eq!(found["notes"]["nodes"], json!([{ "number": 1 }, { "number": 2 }]));
    assert!(server.stop().0.success());
    cluster.stop_and_check(&[absent, forgetful]);
}

#[test]
fn recovery_from_a_lost_majority_needs_force_and_names_the_loss() {
    let cluster = Cluster::start(3);
    let load = Load::new(&cluster);
    load.during(WRITERS, || {
        load.resumes(50);
    });
    let leader = cluster.leader(&[1, 2, 3]);
    let survivor = if leader == 2 { 3 } else { 2 };
    until("the survivor has everything", || {
        let view = cluster.view(leader);
        (member(&view, survivor)?["lag"] == "0").then_some(())
    });
    for number in [1, 2, 3] {
        cluster.take(number).kill();
    }
    let data = cluster.data(survivor);
    let asked = crate::harness::run(&["cluster", "recover", "--data", &data]);
    let words = String::from_utf8(asked.stderr).unwrap();
    assert!(asked.status.success(), "{words}");
    for text in ["Nothing was changed", "1, 2, 3", "What may be lost", "moved aside"] {
        assert!(words.contains(text), "{text}: {words}");
    }
    let done: serde_json::Value =
        serde_json::from_str(&succeed(&["cluster", "recover", "--data", &data, "--force", "--json"])).unwrap();
    assert_eq!(done["forced"], true, "{done}");
    let words = fail(4, &["cluster", "recover", "--data", &data, "--force"]);
    assert!(words.contains("nothing to recover"), "{words}");

    cluster.serve(survivor);
    cluster.ready(survivor);
    load.assert_kept(&[survivor]);
    let new = cluster.join(survivor);
    cluster.serve(new);
    cluster.caught_up(new, survivor);
    cluster.ready(new);
    load.write(2_000_000, 0);
    load.assert_kept(&[survivor, new]);
    assert_eq!(cluster.voters(new), [survivor.to_string(), new.to_string()].into());
    cluster.stop_and_check(&[survivor, new]);
}

/// Serves a node with an empty `log/` until it waits for its replacement. Returns where its log was moved.
fn start_without_log(cluster: &Cluster, node: usize) -> String {
    let data = cluster.data(node);
    let (log, unmounted) = (format!("{data}/log"), format!("{data}-log"));
    std::fs::rename(&log, &unmounted).unwrap();
    std::fs::create_dir(&log).unwrap();
    let address = free_address();
    let arguments = ["serve", "--data", &data, "--listen", &address, "--cluster-listen", &cluster.listen(node)];
    let mut child = crate::harness::vivarium().args(arguments).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map_while(Result::ok);
    let waiting = lines.find(|line| line.contains("it waits")).unwrap_or_default();
    let status = crate::harness::run(&["status", "--url", &format!("http://{address}")]);
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(waiting.contains("not mounted") && waiting.contains("compare ALL directories"), "{waiting}");
    assert!(String::from_utf8_lossy(&status.stderr).contains("has not opened its data directory"), "{status:?}");
    unmounted
}

#[test]
fn a_folder_that_waits_for_its_replacement_can_be_backed_up_and_recovered() {
    let cluster = Cluster::start(3);
    Load::new(&cluster).write(1, 0);
    for node in [1, 2] {
        assert_eq!(cluster.numbers(node), [1].into());
    }
    for node in [1, 2, 3] {
        assert!(cluster.take(node).stop().0.success());
    }
    for (node, log_returns) in [(1, true), (2, false)] {
        let data = cluster.data(node);
        let unmounted = start_without_log(&cluster, node);
        if log_returns {
            std::fs::rename(unmounted, format!("{data}/log")).unwrap();
        }
        let dry_run = || succeed(&["cluster", "recover", "--data", &data, "--json"]);
        let before = dry_run();
        let report: serde_json::Value = serde_json::from_str(&before).unwrap();
        assert_eq!(report["damage"].is_null(), log_returns, "{report}");
        assert!(report["last_term"].as_u64().unwrap() > 0, "{report}");
        let (backup, restored) = (format!("{data}-backup"), format!("{data}-restored"));
        succeed(&["backup", "--data", &data, "--out", &backup]);
        succeed(&["restore", &backup, "--data", &restored]);
        assert_eq!(dry_run(), before);
        let marker = format!("{data}/replacement");
        let marked = std::fs::read(&marker).unwrap();
        succeed(&["cluster", "recover", "--data", &data, "--force"]);
        // As after a crash just before the marker is deleted.
        std::fs::write(&marker, marked).unwrap();
        succeed(&["cluster", "recover", "--data", &data, "--force"]);
        for folder in [&restored, &data] {
            let server = Server::start(&["--data", folder]);
            let found = server.data("{ notes { nodes { number } } }", json!({}));
            assert_eq!(found["notes"]["nodes"], json!([{ "number": 1 }]), "{folder}");
            assert!(server.stop().0.success());
        }
    }
}

#[test]
fn a_member_that_lost_its_secret_or_its_folder_gets_the_remedy() {
    let cluster = Cluster::start(3);
    assert!(cluster.take(3).stop().0.success());
    let data = cluster.data(3);
    std::fs::remove_file(format!("{data}/secret")).unwrap();
    let checked = crate::harness::run(&["check", "--data", &data]);
    let words = String::from_utf8_lossy(&checked.stderr);
    assert!(checked.status.code() == Some(1) && words.contains("Copy the file `secret`"), "{words}");
    std::fs::copy(format!("{}/secret", cluster.data(1)), format!("{data}/secret")).unwrap();
    succeed(&["check", "--data", &data]);

    std::fs::remove_dir_all(&data).unwrap();
    let (_, words) = cluster.try_serve(3).unwrap_err();
    assert!(words.contains("first run `vivarium cluster remove`"), "{words}");
    let joined = cluster.try_join("new", &cluster.listen(3), cluster.leader(&[1, 2]), &cluster.token);
    let words = String::from_utf8_lossy(&joined.stderr);
    assert!(joined.status.success() && words.contains("vivarium cluster remove 3"), "{words}");
}

#[test]
fn a_join_outlasts_the_loss_of_the_leader() {
    let cluster = Cluster::start(2);
    let leader = cluster.leader(&[1, 2]);
    let follower = 3 - leader;
    cluster.pause(follower);
    std::thread::scope(|scope| {
        let joining = scope.spawn(|| cluster.try_join("new", &free_address(), leader, &cluster.token));
        until("the leader steps down", || cluster.view(leader)["leader"].is_null().then_some(()));
        let answer = cluster.with(leader, |server| server.ask("{ notes { totalCount } }", json!({})));
        assert_eq!(answer["errors"][0]["extensions"]["code"], "UNAVAILABLE", "{answer}");
        cluster.resume(follower);
        let joined = joining.join().unwrap();
        assert_eq!(joined.stdout, b"3\n", "{}", String::from_utf8_lossy(&joined.stderr));
    });
}

#[test]
fn wrong_tokens_folders_and_addresses_are_refused_with_advice() {
    let cluster = Cluster::start(2);
    let foreign = TestDir::new();
    let stranger = succeed(&["cluster", "init", "--data", &foreign.text("data")]);
    let words = |output: &std::process::Output| String::from_utf8_lossy(&output.stderr).into_owned();

    // Adding a node prints the token and ready-to-run commands.
    let url = cluster.with(2, |server| server.url.clone());
    let shown = succeed(&["cluster", "add", "10.0.0.9:4100", "--data", &cluster.data(1), "--url", &url]);
    assert_eq!(shown.trim(), cluster.token);
    let shown = succeed(&["cluster", "add", "h:1", "--folder", "n", "--url", &url, "--json"]);
    let shown: serde_json::Value = serde_json::from_str(&shown).unwrap();
    let leader = cluster.listen(cluster.leader(&[1, 2]));
    let join = format!("vivarium cluster join --data n --cluster-listen h:1 --member {leader} --token-file token");
    assert_eq!((&shown["join"], &shown["token"]), (&json!(join), &json!(null)), "{shown}");
    let refused = fail(2, &["cluster", "add", "--cluster-key", "k", "--url", &url]);
    assert!(refused.contains("The nodes of this cluster do not use TLS"), "{refused}");
    let refused = fail(5, &["cluster", "add", "--data", &foreign.text("data"), "--url", &url]);
    assert!(refused.contains("the server belongs to cluster"), "{refused}");

    // Another cluster's token, a mistyped token, an unreachable member.
    let refused = cluster.try_join("new", &free_address(), 1, stranger.trim());
    assert_eq!(refused.status.code(), Some(3), "{}", words(&refused));
    assert!(words(&refused).contains("belongs to cluster"), "{}", words(&refused));
    let forged = foreign.path("forged");
    std::fs::create_dir(&forged).unwrap();
    for (file, owner) in [("FORMAT", cluster.data(1)), ("identity", cluster.data(1)), ("secret", foreign.text("data"))]
    {
        std::fs::copy(std::path::Path::new(&owner).join(file), forged.join(file)).unwrap();
    }
    let forged = succeed(&["cluster", "token", "--data", forged.to_str().unwrap()]);
    let refused = cluster.try_join("new", &free_address(), 1, forged.trim());
    assert_eq!(refused.status.code(), Some(3), "{}", words(&refused));
    assert!(words(&refused).contains("secret"), "{}", words(&refused));
    let refused = cluster.try_join("new", "127.0.0.1:0", 1, &cluster.token);
    assert_eq!(refused.status.code(), Some(2), "{}", words(&refused));
    let mut slip = cluster.token.clone().into_bytes();
    slip[20] ^= 1;
    let refused = cluster.try_join("new", &free_address(), 1, &String::from_utf8(slip).unwrap());
    assert_eq!(refused.status.code(), Some(2), "{}", words(&refused));
    assert!(words(&refused).contains("not a join token"), "{}", words(&refused));

    // A folder of another cluster, a folder in use, an address in use.
    let foreign_folder = foreign.text("data");
    let token = &cluster.token;
    let member = cluster.listen(1);
    let join = [
        "cluster",
        "join",
        "--data",
        &foreign_folder,
        "--cluster-listen",
        "127.0.0.1:1",
        "--member",
        &member,
        "--token",
        token,
    ];
    let said = fail(4, &join);
    assert!(said.contains("already holds node 1"), "{said}");
    let said =
        fail(5, &["serve", "--listen", "127.0.0.1:0", "--data", &cluster.data(1), "--cluster-listen", &free_address()]);
    assert!(said.contains("in use by another process"), "{said}");
    assert_eq!(succeed(&["cluster", "token", "--data", &cluster.data(2)]).trim(), cluster.token);
    let taken = cluster.listen(1);
    let (status, said) =
        Server::try_start("serve", &["--data", &foreign_folder, "--cluster-listen", &taken]).err().unwrap();
    assert_eq!(status.code(), Some(6), "{said}");
    assert!(said.contains(&taken) && said.contains("--cluster-listen"), "{said}");

    // A node that is served without its cluster.
    assert!(cluster.take(2).stop().0.success());
    let said = fail(2, &["serve", "--listen", "127.0.0.1:0", "--data", &cluster.data(2)]);
    assert!(said.contains("--cluster-listen"), "{said}");

    // With one of two nodes left, it responds, reports why it is not ready, and refuses requests promptly.
    until("the other is missed", || {
        let reply = cluster.with(1, |server| server.request("GET", "/health/ready", &[], b""));
        (reply.status == 503 && reply.text().contains("no leader is known")).then_some(())
    });
    let answer = cluster.with(1, |server| server.ask("{ notes { totalCount } }", json!({})));
    assert_eq!(answer["errors"][0]["extensions"]["code"], "UNAVAILABLE", "{answer}");
    let url = cluster.with(1, |server| server.url.clone());
    let known: serde_json::Value = serde_json::from_str(&succeed(&["status", "--json", "--url", &url])).unwrap();
    assert_eq!((&known["node"], &known["leader"], &known["schemaVersion"]), (&json!("1"), &json!(null), &json!(null)));
    cluster.serve(2);
    cluster.ready(2);
    cluster.ready(1);
    cluster.stop_and_check(&[1, 2]);
}

/// The first of enough consecutive free ports for the demo.
fn free_ports() -> u16 {
    until("ports are free", || {
        let base: u16 = free_address().rsplit(':').next()?.parse().ok()?;
        let all = [0, 1, 2, 3, 4, 5, 100, 101, 102].map(|above| base.checked_add(above));
        let held: Option<Vec<_>> =
            all.into_iter().map(|port| std::net::TcpListener::bind(("127.0.0.1", port?)).ok()).collect();
        held.map(|_| base)
    })
}

/// A demo of three nodes, each with its address and its process.
struct Demo {
    process: std::process::Child,
    words: std::thread::JoinHandle<String>,
    nodes: Vec<(String, String)>,
}

/// `options` gets the first node's port.
fn start_demo(test_dir: &TestDir, options: impl Fn(u16) -> String) -> Demo {
    Share::Cluster.take();
    let base = free_ports();
    let mut process = crate::harness::vivarium()
        .args(["demo", "--data", &test_dir.text("demo"), "--listen", &format!("127.0.0.1:{base}")])
        .args(options(base).split(' '))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let words = BufReader::new(process.stderr.take().unwrap());
    let words = std::thread::spawn(move || words.lines().map_while(Result::ok).collect::<Vec<_>>().join("\n"));
    let lines = BufReader::new(process.stdout.take().unwrap()).lines().take(3).map_while(Result::ok);
    let nodes: Vec<(String, String)> = lines
        .map(|line| {
            let parts: Vec<&str> = line.split_whitespace().collect();
            (parts[2].trim_start_matches("http://").to_owned(), parts[4].to_owned())
        })
        .collect();
    assert_eq!(nodes.len(), 3);
    Demo { process, words, nodes }
}

#[test]
fn the_demo_of_regions_delays_its_links_and_prefers_the_first() {
    let test_dir = TestDir::new();
    let options = |base: u16| format!("--regions 3 --sql-listen 127.0.0.1:{}", base + 3);
    let Demo { process: mut demo, words, nodes } = start_demo(&test_dir, options);
    let last: u16 = nodes[2].0.rsplit(':').next().unwrap().parse().unwrap();
    let mut session = Client::without_key(&format!("127.0.0.1:{}", last + 3));
    assert_eq!(session.rows("SELECT count(*) FROM products"), "62");
    drop(session);
    let url = format!("http://{}", nodes[0].0);
    let survey = until("the round trip from the first region to the last is measured", || {
        let survey: Value = serde_json::from_str(&succeed(&["cluster", "regions", "--json", "--url", &url])).unwrap();
        survey["regions"][0]["roundTripsSeconds"][2].is_number().then_some(survey)
    });
    signal(demo.id(), "INT");
    assert!(demo.wait().unwrap().success());
    assert_eq!(survey["preferredRegions"], json!(["eu-central", "eu-west", "us-west"]));
    assert!(survey["regions"][0]["roundTripsSeconds"][2].as_f64().unwrap() >= 0.15, "{survey}");
    assert!(words.join().unwrap().contains("In us-west, a read asks the leader once"));
}

#[test]
fn the_demo_starts_nodes_that_can_be_killed_and_leaves_none_behind() {
    let test_dir = TestDir::new();
    let Demo { process: mut demo, words, nodes } = start_demo(&test_dir, |_| "--nodes 3".to_owned());
    signal(&nodes[0].1, "KILL");
    let query = json!({ "query": "mutation { createCustomer(data: { name: \"Ada\", email: \"ada@example.org\" }) { customer { name } } }" });
    until("the others write", || {
        let reply = post(
            &Endpoint::new(&nodes[1].0, None),
            "/graphql",
            &[("idempotency-key", "ada")],
            &query,
            Duration::from_secs(3),
        )
        .ok()?;
        (reply.json()["data"]["createCustomer"]["customer"]["name"] == "Ada").then_some(())
    });
    let query =
        json!({ "query": "{ products { totalCount } customers(where: { name: { eq: \"Ada\" } }) { totalCount } }" });
    until("the others read", || {
        let reply = post(&Endpoint::new(&nodes[2].0, None), "/graphql", &[], &query, Duration::from_secs(3)).ok()?;
        let data = &reply.json()["data"];
        (data["products"]["totalCount"] == 62 && data["customers"]["totalCount"] == 1).then_some(())
    });
    let order = "mutation { placeOrder(email: \"annika.behrens@example.com\", sku: \"ZZ-14\") { total } }";
    until("the others run the shop's function", || {
        let query = json!({ "query": order });
        let reply = post(&Endpoint::new(&nodes[2].0, None), "/graphql", &[], &query, Duration::from_secs(3)).ok()?;
        (reply.json()["data"]["placeOrder"]["total"] == "19.50").then_some(())
    });
    signal(demo.id(), "INT");
    assert!(demo.wait().unwrap().success());
    let words = words.join().unwrap();
    for text in ["Any node accepts any request", "kill -9 ", "cluster status --url", "Node 1 exited"] {
        assert!(words.contains(text), "{text}: {words}");
    }
    assert!(words.ends_with("Stopping the nodes."), "nodes that stop together do not complain: {words}");
    for (address, _) in nodes {
        assert!(std::net::TcpStream::connect(address).is_err(), "its nodes have ended");
    }
}
