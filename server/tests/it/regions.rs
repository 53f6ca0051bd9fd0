//! Clusters over regions, with delayed links: what operators see, what a request costs, and what a lost region answers.

use crate::harness::cluster::{Cluster, Deployment, until};
use crate::harness::{NOTES, Reply, fail, run, succeed};
use crate::sql::client::{Client, statement};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use vivarium_storage::runtime::mutation_testing::assert_killed;

/// Between node 3 and the two others, of which one leads.
const FAR: Duration = Duration::from_millis(200);
const COUNT: &str = "{ notes { totalCount } }";

/// Nodes 1 and 2 in one region, and node 3 far from them.
fn with_a_far_node() -> Cluster {
    let deployment = Deployment {
        regions: &["near", "near", "far"],
        links: Some(["200"; 3]),
        has_sql: true,
        ..Deployment::new(3, NOTES)
    };
    let cluster = Cluster::bootstrap(deployment);
    succeed(&["cluster", "transfer-leader", "1", "--url", &cluster.url(1)]);
    cluster
}

/// The output of `cluster regions --json`, once all nodes have their regions and the round trips are measured.
fn survey(cluster: &Cluster, arguments: &[&str]) -> Value {
    until("the regions are recorded and measured", || {
        let text = succeed(&[&["cluster", "regions", "--json", "--url", &cluster.url(1)], arguments].concat());
        let survey: Value = serde_json::from_str(&text).unwrap();
        let regions = survey["regions"].as_array().unwrap();
        let is_measured = regions[0]["roundTripsSeconds"].as_array().unwrap()[1..].iter().all(Value::is_number);
        (is_measured && regions.iter().all(|region| region["name"].is_string())).then_some(survey)
    })
}

fn ask(cluster: &Cluster, node: usize, key: Option<&str>, headers: &[(&str, &str)], query: &str) -> Reply {
    cluster.with(node, |server| server.call("/graphql", key, headers, Some(&json!({ "query": query }))))
}

fn create(number: usize) -> String {
    format!("mutation {{ createNote(data: {{ number: {number}, text: \"\" }}) {{ note {{ number }} }} }}")
}

fn bounded(age: &str) -> String {
    format!("query @consistency(level: STALE, maxStaleness: \"{age}\") {COUNT}")
}

/// Waits until `request` has once taken fewer than `round_trips` to the far node. A busy machine only delays that.
fn takes_fewer_than(round_trips: u32, what: &str, mut request: impl FnMut()) {
    until(what, || {
        let began = Instant::now();
        request();
        (began.elapsed() < round_trips * FAR).then_some(())
    });
}

#[test]
fn a_far_node_crosses_to_the_leader_once_and_serves_only_bounded_reads_when_it_is_cut_off() {
    let cluster = with_a_far_node();
    let url = cluster.url(1);
    let regions = survey(&cluster, &[])["regions"].take();
    assert_eq!(
        [&regions[0]["name"], &regions[0]["nodes"], &regions[0]["loss"]],
        [&json!("far"), &json!(["3"]), &Value::Null]
    );
    assert!(regions[0]["roundTripsSeconds"][1].as_f64().unwrap() >= FAR.as_secs_f64(), "{regions}");
    let check = run(&["cluster", "shards", "--check", "--wait", "--url", &url]);
    let words = String::from_utf8_lossy(&check.stderr);
    assert!(check.status.success() && words.contains("After the loss of near, writes stop"), "{words}");
    let check: Value =
        serde_json::from_str(&succeed(&["cluster", "shards", "--check", "--json", "--url", &url])).unwrap();
    assert!(check["nodes"].is_array() && check["regionWarnings"].to_string().contains("loss of near"), "{check}");
    for (list, reason) in
        [("mars", "the regions are far, near"), ("near,near", "listed twice"), ("near,none", "\"none\"")]
    {
        let refusal = fail(4, &["cluster", "regions", "--prefer", list, "--url", &url]);
        assert!(refusal.contains(reason), "{refusal}");
    }
    assert_eq!(survey(&cluster, &["--prefer", "near,far"])["preferredRegions"], json!(["near", "far"]));
    assert_eq!(survey(&cluster, &["--prefer", "none"])["preferredRegions"], json!([]));
    let metrics = cluster.with(1, |server| server.get("/metrics", None));
    assert!(metrics.text().contains("vivarium_peer_round_trip_seconds{peer=\"3\"} "), "{}", metrics.text());

    let key = succeed(&["key", "create", "admin", "--role", "admin", "--url", &url]);
    let key = Some(key.trim());
    let first = ask(&cluster, 3, key, &[("idempotency-key", "0")], &create(0));
    assert_eq!(first.header("vivarium-region"), Some("far"));
    assert_eq!(ask(&cluster, 3, key, &[("idempotency-key", "0")], &create(0)).json(), first.json());
    let (mut count, mut version) = (1, String::new());
    takes_fewer_than(2, "a mutation with a key crosses once", || {
        let reply = ask(&cluster, 3, key, &[("idempotency-key", &count.to_string())], &create(count));
        version = reply.header("vivarium-version").expect("it commits").to_owned();
        count += 1;
    });
    let own = [("prefer-version", version.as_str())];
    takes_fewer_than(1, "a bounded read of one's own write is local", || {
        assert_eq!(ask(&cluster, 3, key, &own, &bounded("PT5S")).json()["data"]["notes"]["totalCount"], count);
    });
    assert_eq!(ask(&cluster, 3, key, &[("prefer-staleness", "5s")], COUNT).code(), "BAD_USER_INPUT");

    cluster.take(1).kill();
    cluster.take(2).kill();
    assert_eq!(ask(&cluster, 3, key, &[], COUNT).code(), "UNAVAILABLE");
    assert_eq!(ask(&cluster, 3, key, &own, &bounded("PT0.2S")).code(), "UNAVAILABLE");
    let replay = ask(&cluster, 3, key, &[("idempotency-key", "0")], &create(0));
    assert_eq!(replay.code(), "UNAVAILABLE", "the key may have been revoked");
    takes_fewer_than(5, "a read is refused at once", || {
        assert_eq!(ask(&cluster, 3, key, &[], COUNT).code(), "UNAVAILABLE")
    });
}

#[test]
fn a_lone_sql_write_begins_at_its_node_and_answers_as_of_the_newest_state() {
    let cluster = with_a_far_node();
    let connect = |node: usize| {
        let address = cluster.endpoint(node).unwrap().sql.unwrap();
        Client::without_key(&address)
    };
    let (mut near, mut far) = (connect(1), connect(3));
    // Each statement at the far node arrives before the commit that precedes it.
    for number in 0..2 {
        let insert = format!("INSERT INTO notes (number, text) VALUES ({number}, 'a')");
        let update = format!("UPDATE notes SET text = text || 'b' WHERE number = {number} RETURNING text");
        let append = |client: &mut Client| match number {
            0 => client.rows(&update),
            _ => client.extended(&[statement(&update, &[])]).rows(),
        };
        near.run(&insert);
        assert_eq!(append(&mut far), "ab", "it finds no row at first");
        append(&mut near);
        assert_eq!(append(&mut far), "abbb", "it conflicts at first");
        near.run(&format!("DELETE FROM notes WHERE number = {number}"));
        assert_eq!(far.run(&insert), "INSERT 0 1", "it finds a duplicate at first");
    }
    near.run("INSERT INTO notes (number, text) VALUES (2, '')");
    let last = "SELECT number FROM notes ORDER BY number DESC LIMIT 1 FOR UPDATE SKIP LOCKED";
    assert_eq!(far.rows(&format!("DELETE FROM notes WHERE number = ({last}) RETURNING number")), "2");
    far.fails("INSERT INTO notes (number, text) VALUES (0, '')", "23505");
    assert_eq!(far.run("DELETE FROM notes WHERE pg_try_advisory_lock(1) AND text = ''"), "DELETE 0");
    far.run("CREATE TABLE marks (id serial PRIMARY KEY, number bigint)");
    near.run("INSERT INTO marks (number) VALUES (0)");
    let seed = "SELECT setval('marks_id_seq', 1000000) WHERE NOT EXISTS (SELECT 1 FROM marks)";
    assert_eq!(far.run(&format!("INSERT INTO marks (number) {seed}")), "INSERT 0 0");
    assert_eq!(near.rows("SELECT last_value < 1000000 FROM marks_id_seq"), "t", "no replay undoes a setval");
    takes_fewer_than(2, "an update crosses once", || drop(far.run("UPDATE notes SET pair = coalesce(pair, 0) + 1")));
    takes_fewer_than(1, "a query of constants is local", || assert_eq!(far.rows("SELECT 1"), "1"));

    far.run("SET vivarium.max_staleness = '1h'");
    assert_eq!(far.rows("SELECT count(*) FROM notes"), "2");
    cluster.take(1).kill();
    cluster.take(2).kill();
    assert_eq!(far.rows("SELECT count(*) FROM notes"), "2");
    assert_eq!(far.extended(&[statement("SELECT count(*) FROM notes", &[])]).rows(), "2");
    assert_eq!(far.rows("BEGIN READ ONLY; SELECT count(*) FROM notes; COMMIT"), "2");
    assert_ne!(far.query("BEGIN; SELECT count(*) FROM notes").code(), "", "a block that may write needs the leader");

    // The same default over HTTP.
    let lenient = [("prefer-staleness", "PT1H")];
    assert_eq!(ask(&cluster, 3, None, &lenient, COUNT).json()["data"]["notes"]["totalCount"], 2);
    let strong = format!("query @consistency(level: STRONG) {COUNT}");
    assert_eq!(ask(&cluster, 3, None, &lenient, &strong).code(), "UNAVAILABLE");
    for (path, status) in [("/rest/notes", 200), ("/rest/notes?consistency=strong", 503)] {
        assert_eq!(cluster.with(3, |server| server.call(path, None, &lenient, None)).status, status, "{path}");
    }
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    let test = "regions::a_far_node_crosses_to_the_leader_once_and_serves_only_bounded_reads_when_it_is_cut_off";
    assert_killed("replay-skips-credential-check", test);
}

#[test]
#[ignore = "make long"]
fn long_a_large_commit_on_a_slow_link_keeps_the_leader_which_then_moves_to_the_preferred_region() {
    let links = Some(["30/1100000", "150/1100000", "120/1100000"]);
    let cluster = Cluster::bootstrap(Deployment { regions: &["a", "b", "c"], links, ..Deployment::new(3, NOTES) });
    let leader = cluster.leader(&[1, 2, 3]);
    let follower = 1 + leader % 3;
    let term = || {
        cluster.with(leader, |server| {
            server.post("/admin/graphql", None, &json!({ "query": "{ cluster { term } }" })).json()
        })
    };
    (0..25).for_each(|number| drop(cluster.with(leader, |server| server.data(&create(number), json!({})))));
    let before = term();
    let update = "mutation ($text: String!) { updateNotes(where: { number: { gte: 0 } }, data: { text: $text }) { affectedCount } }";
    for (node, letter) in [(leader, "x"), (follower, "y")] {
        let data = cluster.with(node, |server| server.data(update, json!({ "text": letter.repeat(150_000) })));
        assert_eq!(data["updateNotes"]["affectedCount"], 25);
    }
    assert_eq!(term(), before);

    survey(&cluster, &[]);
    survey(&cluster, &["--prefer", ["a", "b", "c"][follower - 1]]);
    // Each wait lasts half a minute at most, and so long a voter has to keep up.
    let began = Instant::now();
    let has_moved = || cluster.agreed_leader(&[1, 2, 3]) == Some(follower);
    until("the voter has kept up", || (has_moved() || began.elapsed() > Duration::from_secs(20)).then_some(()));
    until("the preferred region leads", || has_moved().then_some(()));
}
