//! Records with more links than one commit removes: the delete is immediate, dead links are invisible, and a sweep
//! removes them later.

use crate::fixtures::server::{Server, run};
use serde_json::{Value, json};
use std::time::Duration;
use vivarium_consensus::{Consistency, tombstones};
use vivarium_storage::engine::Scan;
use vivarium_storage::{DatabaseId, KeyRange, Space, key, runtime};

const SCHEMA: &str = r#"
type Tag @collection { id: ID! name: String! @unique posts: [Post!]! @relation(inverse: "tags") }
type Post @collection { id: ID! no: Int! @unique tags: [Tag!]! @relation(inverse: "posts") }
"#;

/// More links than a delete removes in its own commit.
const POSTS: usize = 1_500;

/// Posts that all have the tags `news` and `old`; the first also has `rare`.
async fn tagged() -> Server {
    let server = Server::open(SCHEMA).await;
    let tags =
        "mutation { createTags(data: [{ name: \"news\" }, { name: \"old\" }, { name: \"rare\" }]) { affectedCount } }";
    server.data(tags, json!({})).await;
    let create = "mutation($data: [PostCreate!]!) { createPosts(data: $data) { affectedCount } }";
    let tags = json!({ "connect": [{ "name": "news" }, { "name": "old" }] });
    for from in (0..POSTS).step_by(250) {
        let posts: Vec<Value> = (from..from + 250).map(|no| json!({ "no": no, "tags": tags })).collect();
        server.data(create, json!({ "data": posts })).await;
    }
    let rare =
        "mutation { updatePost(by: { no: 0 }, data: { tags: { connect: { name: \"rare\" } } }) { post { no } } }";
    server.data(rare, json!({})).await;
    server
}

/// The tags of posts, read through every access path.
async fn asked(server: &Server) -> Value {
    let data = server
        .data(
            r#"{
              post(by: { no: 0 }) { tags(orderBy: { name: ASC }) { totalCount nodes { name } } }
              none: posts(where: { tags: { count: { eq: 0 } } }) { totalCount }
              one: posts(where: { tags: { count: { eq: 1 } } }) { totalCount }
              two: posts(where: { tags: { count: { gte: 2 } } }) { totalCount }
              news: posts(where: { tags: { some: { name: { eq: "news" } } } }) { totalCount }
              most: posts(orderBy: { tags: { count: DESC } }, first: 1) { nodes { no } }
              tags(orderBy: { name: ASC }) { nodes { name posts { totalCount } } }
            }"#,
            json!({}),
        )
        .await;
    let counts = ["none", "one", "two", "news"].map(|name| data[name]["totalCount"].clone());
    assert_eq!(data["most"]["nodes"], json!([{ "no": 0 }]));
    json!([data["post"]["tags"], counts, data["tags"]["nodes"]])
}

fn names(names: &[&str]) -> Value {
    let nodes: Vec<Value> = names.iter().map(|name| json!({ "name": name })).collect();
    json!({ "totalCount": names.len(), "nodes": nodes })
}

/// Rows in the index space: tombstones, and all rows of the database.
async fn rows(server: &Server) -> (usize, usize) {
    let deadline = runtime::now() + Duration::from_secs(30);
    let mut transaction = server.database.node().begin(Consistency::Strong, deadline).await.unwrap();
    transaction.include_tombstoned_links();
    let all = KeyRange::prefix(&key::index(DatabaseId(1), vivarium_storage::IndexId(0))[..4]);
    let scan = |range| Scan { range, reverse: false, limit: usize::MAX };
    let found = transaction.scan_many(Space::Index, &[scan(tombstones(DatabaseId(1))), scan(all)]).await.unwrap();
    (found[0].len(), found[1].len())
}

/// Waits until no dead links remain, and returns the number of rows.
async fn swept(server: &Server) -> usize {
    let deadline = runtime::now() + Duration::from_secs(60);
    loop {
        match rows(server).await {
            (0, all) => return all,
            left => assert!(runtime::now() < deadline, "{left:?}"),
        }
        runtime::sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn a_record_with_many_links_is_deleted_at_once_and_swept_later() {
    run(async {
        let server = tagged().await;
        let (tombstones, before) = rows(&server).await;
        assert_eq!(tombstones, 0);
        let delete = r#"mutation { deleteTag(by: { name: "news" }) { deletedId query { posts(where: { tags: { count: { eq: 1 } } }) { totalCount } } } }"#;
        let deleted = server.data(delete, json!({})).await;
        assert_eq!(deleted["deleteTag"]["query"]["posts"]["totalCount"], POSTS - 1, "the mutation sees it too");
        let tags = json!([{ "name": "old", "posts": { "totalCount": POSTS } }, { "name": "rare", "posts": { "totalCount": 1 } }]);
        let expected = json!([names(&["old", "rare"]), [0, POSTS - 1, 1, 0], tags]);
        assert_eq!(asked(&server).await, expected);
        assert_eq!(server.database.verify().await.unwrap().problems, Vec::<String>::new());
        // The record's own key, and two entries for each link.
        assert_eq!(swept(&server).await, before - 1 - 2 * POSTS);
        assert_eq!(asked(&server).await, expected);
        assert_eq!(server.database.verify().await.unwrap().problems, Vec::<String>::new());
    });
}

#[test]
fn links_newer_than_the_tombstone_survive() {
    run(async {
        let server = tagged().await;
        let id = server.data("{ tag(by: { name: \"news\" }) { id } }", json!({})).await["tag"]["id"].clone();
        // Removes all links but one, adds a new one, and recreates the other tag with its old id.
        let write = r#"mutation($id: ID!) {
          set: updateTag(by: { name: "old" }, data: { posts: { set: [{ no: 7 }] } }) { tag { posts { totalCount } } }
          deleteTag(by: { name: "news" }) { deletedId }
          createTag(data: { id: $id, name: "news", posts: { connect: [{ no: 7 }, { no: 8 }] } }) { tag { posts { totalCount } } }
        }"#;
        let written = server.data(write, json!({ "id": id })).await;
        assert_eq!(written["set"]["tag"]["posts"]["totalCount"], 1);
        assert_eq!(written["createTag"]["tag"]["posts"]["totalCount"], 2);
        let post = r#"{ post(by: { no: 7 }) { tags(orderBy: { name: ASC }) { totalCount nodes { name } } } }"#;
        let tags =
            r#"{ tags(orderBy: { name: ASC }) { nodes { name posts(orderBy: { no: ASC }) { nodes { no } } } } }"#;
        let expected = json!([
            { "name": "news", "posts": { "nodes": [{ "no": 7 }, { "no": 8 }] } },
            { "name": "old", "posts": { "nodes": [{ "no": 7 }] } },
            { "name": "rare", "posts": { "nodes": [{ "no": 0 }] } },
        ]);
        for swept_already in [false, true] {
            if swept_already {
                swept(&server).await;
            }
            assert_eq!(server.data(post, json!({})).await["post"]["tags"], names(&["news", "old"]));
            assert_eq!(server.data(tags, json!({})).await["tags"]["nodes"], expected);
            assert_eq!(server.database.verify().await.unwrap().problems, Vec::<String>::new());
        }
    });
}
