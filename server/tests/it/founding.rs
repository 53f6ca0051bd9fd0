//! `serve --join` with a join token, in real processes: founding, joining, and what a lost volume must not become.

use crate::harness::certificates::Authority;
use crate::harness::cluster::{free_address, until};
use crate::harness::share::Share;
use crate::harness::{NOTES, Server, TestDir, fail, request, succeed, vivarium};
use serde_json::json;
use std::process::ExitStatus;

const CREATE: &str = r#"mutation { createTag(data: { slug: "kept" }) { tag { id } } }"#;
const COUNT: &str = "{ tags { totalCount } }";

/// Slots for nodes, from 0, that share a token and a schema.
struct Site {
    dir: TestDir,
    addresses: Vec<String>,
    authority: Option<Authority>,
}

impl Site {
    fn new(places: usize) -> Site {
        Share::Cluster.take();
        let dir = TestDir::new();
        dir.write("token", &succeed(&["cluster", "token", "--new"]));
        dir.write("schema.graphql", NOTES);
        Site { dir, addresses: (0..places).map(|_| free_address()).collect(), authority: None }
    }

    fn data(&self, place: usize) -> String {
        self.dir.text(&format!("node-{place}"))
    }

    fn try_serve(&self, place: usize, list: &[usize], more: &[&str]) -> Result<Server, (ExitStatus, String)> {
        let list: Vec<&str> = list.iter().map(|place| self.addresses[*place].as_str()).collect();
        let mut command = vivarium();
        command.args(["serve", "--data", &self.data(place), "--cluster-listen", &self.addresses[place]]).args(more);
        command.env("VIVARIUM_JOIN", list.join(",")).env("VIVARIUM_TOKEN_FILE", self.dir.path("token"));
        command.env("VIVARIUM_SCHEMA", self.dir.path("schema.graphql"));
        if let Some(authority) = &self.authority {
            let folder = self.dir.path(&format!("tls-{place}"));
            std::fs::create_dir_all(&folder).unwrap();
            command.args(authority.sign("127.0.0.1", &folder));
        }
        Server::launch(command, None)
    }

    fn serve(&self, place: usize, list: &[usize]) -> Server {
        self.try_serve(place, list, &[]).unwrap_or_else(|(status, words)| panic!("{status}: {words}"))
    }

    /// The listed nodes, founded, with one record.
    fn found<const N: usize>(&self, list: [usize; N]) -> [Server; N] {
        let servers = list.map(|place| self.serve(place, &list));
        servers.iter().for_each(|server| await_voters(server, &(1..=N as u64).collect::<Vec<_>>()));
        servers[0].data(CREATE, json!({}));
        servers
    }

    fn lose_volume(&self, place: usize, server: Server) {
        server.kill();
        std::fs::remove_dir_all(self.data(place)).unwrap();
    }

    fn assert_waits(&self, place: usize, server: &Server, reason: &str) {
        server.await_log(reason);
        assert!(fail(1, &["status", "--ready", "--url", &server.url]).contains("is not ready"));
        assert_eq!(server.ask(CREATE, json!({}))["errors"][0]["extensions"]["code"], "UNAVAILABLE");
        assert!(!self.dir.path(&format!("node-{place}/identity")).exists());
    }
}

fn await_ready(server: &Server) {
    // A node closes the connections that it was refusing when its folder opens.
    let probe = request("GET", "/health/ready", &[], b"");
    until("the node is ready", || server.send(&probe).ok().filter(|reply| reply.status == 200));
}

/// Waits until the node is ready, and knows exactly these members, all of which vote.
fn await_voters(server: &Server, nodes: &[u64]) {
    await_ready(server);
    let expected: Vec<_> = nodes.iter().map(|node| json!({ "node": node.to_string(), "part": "VOTER" })).collect();
    let query = json!({ "query": "{ cluster { members { node part } } }" });
    until("all vote", || {
        (server.post("/admin/graphql", None, &query).json()["data"]["cluster"]["members"] == json!(expected))
            .then_some(())
    });
}

fn node_id(server: &Server) -> u64 {
    let answer = server.post("/admin/graphql", None, &json!({ "query": "{ cluster { node } }" })).json();
    answer["data"]["cluster"]["node"].as_str().unwrap().parse().unwrap()
}

fn assert_has_record(server: &Server) {
    assert_eq!(server.data(COUNT, json!({}))["tags"]["totalCount"], 1);
}

#[test]
fn the_first_founds_once_all_have_answered_and_a_lost_volume_replaces_its_member() {
    let site = Site { authority: Some(Authority::new()), ..Site::new(3) };
    let list = [0, 1, 2];
    let (third, first) = (site.serve(2, &list), site.serve(0, &list));
    site.assert_waits(0, &first, &format!("{} does not respond", site.addresses[1]));
    let second = site.serve(1, &list);
    for server in [&first, &second, &third] {
        await_voters(server, &[1, 2, 3]);
    }
    assert_eq!(node_id(&first), 1);
    assert_eq!(succeed(&["status", "--ready", "--url", &third.url]), "ready\n");
    second.data(CREATE, json!({}));

    site.lose_volume(0, first);
    let first = site.serve(0, &list);
    await_voters(&first, &[2, 3, 4]);
    assert_has_record(&first);
    let token = succeed(&["cluster", "token", "--data", &site.data(0)]);
    assert_eq!(token, std::fs::read_to_string(site.dir.path("token")).unwrap());
}

#[test]
fn lost_volumes_wait_for_the_last_member_and_join_it_after_its_recovery() {
    let site = Site::new(3);
    let list = [0, 1, 2];
    let [first, second, third] = site.found(list);
    assert_has_record(&third);
    assert!(third.stop().0.success());
    site.lose_volume(0, first);
    site.lose_volume(1, second);
    let (first, second) = (site.serve(0, &list), site.serve(1, &list));
    site.assert_waits(0, &first, &format!("{} does not respond", site.addresses[2]));
    let third = site.serve(2, &list);
    site.assert_waits(0, &first, "is a member, and has no leader");

    third.kill();
    succeed(&["cluster", "recover", "--force", "--data", &site.data(2)]);
    let third = site.serve(2, &list);
    await_ready(&third);
    for server in [&first, &second] {
        await_voters(server, &[node_id(&third), 4, 5]);
        assert_has_record(server);
    }
}

#[test]
fn a_member_that_the_list_omits_prevents_a_second_cluster() {
    let site = Site::new(3);
    let list = [0, 1];
    let [first, second] = site.found(list);
    let unlisted = site.serve(2, &list);
    await_voters(&unlisted, &[1, 2, 3]);
    site.lose_volume(0, first);
    site.lose_volume(1, second);
    let (first, _second) = (site.serve(0, &list), site.serve(1, &list));
    site.assert_waits(0, &first, "--join must list every node");
}

#[test]
fn a_copied_address_evicts_no_member_and_another_token_opens_no_folder() {
    let site = Site::new(4);
    let list = [0, 1, 2];
    let [first, second, _third] = site.found(list);
    let copy = site.try_serve(3, &list, &["--advertise", &site.addresses[1]]).unwrap();
    site.assert_waits(3, &copy, "has this node's address");
    assert!(second.stop().0.success());
    site.assert_waits(3, &copy, "does not reach this process");
    await_voters(&first, &[1, 2, 3]);

    site.dir.write("token", &succeed(&["cluster", "token", "--new"]));
    let (status, words) = site.serve(1, &list).end();
    assert!(status.code() == Some(5) && words.contains("the join token is not that cluster's"), "{status}: {words}");
}

#[test]
fn different_lists_and_a_list_of_one_found_nothing_and_a_signal_ends_the_wait() {
    let site = Site::new(3);
    let (first, second, alone) = (site.serve(0, &[0, 1]), site.serve(1, &[1, 0]), site.serve(2, &[2]));
    site.assert_waits(0, &first, "has another list");
    site.assert_waits(1, &second, "has another list");
    site.assert_waits(2, &alone, "lists only this node");
    assert_eq!(alone.get("/health/live", None).status, 200);
    let url = alone.url.clone();
    assert_eq!(alone.stop().0.code(), Some(0));
    fail(3, &["status", "--ready", "--url", &url]);
}

#[test]
fn a_sole_voter_serves_no_clients_until_a_second_one_has_joined() {
    let site = Site::new(2);
    site.dir.write("token", &succeed(&["cluster", "init", "--data", &site.data(0)]));
    let first = site.serve(0, &[0, 1]);
    first.await_log("waiting for a second voter");
    assert_eq!(first.ask(CREATE, json!({}))["errors"][0]["extensions"]["code"], "UNAVAILABLE");
    fail(4, &["schema", "apply", &site.dir.text("schema.graphql"), "--url", &first.url]);
    let _second = site.serve(1, &[0, 1]);
    await_voters(&first, &[1, 2]);
    first.data(CREATE, json!({}));
}

#[test]
fn five_nodes_with_three_voters_spare_their_leader_while_all_are_up() {
    let (site, list) = (Site::new(5), [0, 1, 2, 3, 4]);
    let mut servers = Vec::from(list.map(|place| site.try_serve(place, &list, &["--voters-max", "3"]).unwrap()));
    servers.iter().for_each(await_ready);
    succeed(&["cluster", "shards", "--check", "--wait", "--url", &servers[0].url]);
    let status = succeed(&["cluster", "status", "--url", &servers[0].url]);
    assert_eq!(status.matches("voter").count(), 3, "{status}");
    let advises = |server: &Server, status, header| {
        let reply = server.post("/graphql", None, &json!({ "query": COUNT }));
        (reply.status, reply.header("vivarium-avoid")) == (200, header)
            && server.get("/health/preferred", None).status == status
            && server.get("/health/ready", None).status == 200
    };
    let leader = until("only the leader is spared", || {
        let query = json!({ "query": "{ cluster { leader } }" });
        let leader = servers[0].post("/admin/graphql", None, &query).json()["data"]["cluster"]["leader"].take();
        let leader: u64 = leader.as_str()?.parse().unwrap();
        let place = servers.iter().position(|server| node_id(server) == leader)?;
        let preferred = servers.iter().filter(|server| advises(server, 200, None)).count();
        (preferred == 4 && advises(&servers[place], 503, Some("leader"))).then_some(place)
    });
    let place = (leader + 1) % 5;
    servers.remove(place).kill();
    until("four nodes need their leader", || servers.iter().all(|server| advises(server, 200, None)).then_some(()));

    // A rolling restart towards more voters goes on, although the leader has the old value.
    let raised = site.try_serve(place, &list, &["--voters-max", "5"]).unwrap();
    await_ready(&raised);
    succeed(&["cluster", "shards", "--check", "--wait", "--timeout", "60s", "--url", &raised.url]);
}

#[test]
fn an_eighth_node_serves_without_a_vote_until_a_voter_is_removed() {
    let site = Site::new(8);
    let list: Vec<usize> = (0..8).collect();
    let servers: Vec<Server> = list.iter().map(|place| site.serve(*place, &list)).collect();
    servers.iter().for_each(await_ready);
    let learner = until("seven vote", || {
        let status = succeed(&["cluster", "status", "--json", "--url", &servers[0].url]);
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        let mut others = status["members"].as_array()?.iter().filter(|member| member["part"] != "VOTER");
        let learner = others.next().filter(|member| member["part"] == "LEARNER" && others.next().is_none())?;
        let learner: u64 = learner["node"].as_str()?.parse().unwrap();
        servers.iter().find(|server| node_id(server) == learner)
    });
    let cluster = |line: &str| {
        let output = vivarium().arg("cluster").args(line.split(' ')).args(["--url", &learner.url]).output().unwrap();
        let message = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{line}: {message}");
        message
    };
    assert!(cluster("status").contains("At most 7 nodes vote"));
    assert!(cluster("add").contains("serves without a vote"));
    fail(4, &["cluster", "transfer-leader", &node_id(learner).to_string(), "--url", &learner.url]);
    learner.data(CREATE, json!({}));
    cluster("shards --replicas 3 --wait");
    assert!(learner.get("/metrics", None).text().contains("vivarium_shards_held 24\n"));
    assert_has_record(learner);
    cluster("remove 1");
    await_voters(learner, &[2, 3, 4, 5, 6, 7, 8]);
    assert_has_record(learner);
}
