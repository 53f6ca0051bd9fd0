//! Backup and recovery from the two of four nodes that are left, as docs/operating/cluster.md describes them.

use super::continuous::restore;
use super::shards::{fill, state};
use crate::harness::cluster::{Cluster, Load, until};
use crate::instance::cli;
use serde_json::{Value, json};

#[test]
#[ignore = "make long"]
fn long_two_survivors_at_different_entries_are_backed_up_and_recovered() {
    let cluster = Cluster::start(4);
    let dir = &cluster.deployment.test_dir;
    cluster.spread(3);
    cluster.with(1, |server| fill(server, "main"));
    cluster.caught_up(3, cluster.leader(&[1, 2, 3, 4]));
    cluster.take(3).kill();
    let writers = Load::new(&cluster);
    writers.during(2, || {
        writers.resumes(30);
    });
    let expected = cluster.with(4, |server| state(server, "main"));
    for node in [1, 2] {
        cluster.take(node).kill();
    }
    cluster.with(4, |server| {
        let advice = "reaches 1 of 4 voters";
        until("it says why", || server.get("/health/ready", None).text().contains(advice).then_some(()));
        assert!(server.ask("{ notes { totalCount } }", json!({})).to_string().contains(advice));
        cli(dir, &format!("backup --out none --url {}", server.url)).fail(4, "vivarium backup --data");
        server.await_log("vivarium cluster recover");
    });
    cli(dir, "cluster recover --data node-3/data --data node-4/data").fail(5, "node-4/data is in use");
    cluster.take(4).kill();

    let both = "--data node-3/data --data node-4/data";
    cli(dir, "cluster recover --data node-3/data --force").fail(4, "Only other nodes have shards");
    cli(dir, "cluster recover --data node-3/data --data ./node-3/data").fail(2, "twice");
    let before = cli(dir, &format!("cluster recover {both}")).json();
    let last = |nth: usize| before["survivors"][nth]["last_index"].as_u64().unwrap();
    assert!(last(0) + 30 <= last(1) && before["last_index"] == last(1), "{before}");
    cli(dir, &format!("backup --out whole {both}")).succeed();
    assert_eq!(state(&restore(dir, "whole").server, "main"), expected);
    assert_eq!(cli(dir, &format!("cluster recover {both}")).json(), before);

    assert!(cli(dir, &format!("cluster recover {both} --force")).exit(0).1.contains("--replicas 3 is kept"));
    cli(dir, "check --data node-3/data").succeed();
    cluster.serve(3);
    cluster.ready(3);
    assert_eq!(cluster.with(3, |server| state(server, "main")), expected);
    let rejoined = cluster.try_join("node-4/data", &cluster.listen(4), 3, &cluster.token);
    let words = String::from_utf8(rejoined.stderr).unwrap();
    assert!(rejoined.status.code() == Some(4) && words.contains("before its recovery"), "{words}");
    for _ in 0..3 {
        cluster.serve(cluster.join(3));
    }
    until("each of four nodes holds three quarters", || {
        let shards = cluster.shards(3);
        let holds = |node: &Value| node["holds"].as_array().unwrap().len();
        let held: Vec<usize> = shards["nodes"].as_array()?.iter().map(holds).collect();
        (shards["settled"] == true && held == [48; 4]).then_some(())
    });
    cluster.ready(7);
    assert_eq!(cluster.with(7, |server| state(server, "main")), expected);
}
