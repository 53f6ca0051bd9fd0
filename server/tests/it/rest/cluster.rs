//! REST on a node whose catalog is behind.

use super::client::*;
use crate::harness::cluster::{Cluster, Deployment};
use crate::harness::{Reply, request};
use serde_json::json;
use std::io::Write;

const NOTES: &str = "type Note @collection { id: ID! text: String! }";

#[test]
fn a_node_that_missed_a_schema_change_answers_with_the_new_schema() {
    let cluster = Cluster::bootstrap(Deployment::new(3, NOTES));
    let leader = cluster.leader(&[1, 2, 3]);
    let follower = leader % 3 + 1;
    cluster.with(follower, |server| Client::anonymous(server).create("/rest/notes", json!({ "text": "a" })));
    let streams = cluster.with(follower, |server| [(); 2].map(|()| server.connect()));
    cluster.pause(follower);
    // The requests wait in the paused node's sockets, and race with the commits that it has missed.
    cluster.with(leader, |server| {
        let sdl =
            "type Note @collection { id: ID! text: String! stars: Int } type Tag @collection { id: ID! slug: String }";
        let apply = format!("mutation {{ applySchema(sdl: {sdl:?}) {{ __typename }} }}");
        assert_eq!(server.post("/admin/graphql", None, &json!({ "query": apply })).status, 200);
        answer(&Client::anonymous(server).patch("/rest/notes?text=a", json!({ "stars": 5 })), 200);
    });
    let json = [("content-type", "application/json")];
    let requests = [request("GET", "/rest/notes", &[], b""), request("POST", "/rest/tags", &json, br#"{"slug":"a"}"#)];
    for (mut stream, request) in streams.iter().zip(requests) {
        stream.write_all(&request).unwrap();
    }
    cluster.resume(follower);
    let [notes, tag] = streams.map(|stream| Reply::read(stream).unwrap());
    assert_eq!(column(&answer(&notes, 200), "stars"), "5");
    answer(&tag, 201);

    for other in [leader, follower % 3 + 1] {
        cluster.take(other).kill();
    }
    assert_eq!(
        cluster.with(follower, |server| Client::anonymous(server).column("/rest/notes?consistency=stale", "text")),
        "a"
    );
}
