//! A computed value is not refused for the size of fields that it does not read.

use crate::peak::{peak_during, run_alone};
use crate::server::Server;
use serde_json::{Value, json};
use vivarium_schema::Database;
use vivarium_schema::plan::Limits;

const LIMIT_BYTES: usize = 2 << 20;
const POSTS: usize = 120;
/// The bodies together are six times the limit.
const BODY_BYTES: usize = 100_000;
const SCHEMA: &str = r#"
type Author @collection { id: ID! no: Int! @unique posts: [Post!]! @relation(inverse: "author")
  views: Int! @computed(expr: "sum(posts.views)")
  best: Post @computed(expr: "posts", orderBy: { views: DESC })
  ranked: [Post!]! @computed(expr: "posts", orderBy: { views: DESC })
  titles: String! @computed(expr: "join(ranked.title, ',')")
  topics: Int! @computed(expr: "sum(posts.topic.no)") }
type Topic @collection { id: ID! no: Int! }
type Post @collection { id: ID! views: Int! title: String! body: String author: Author! @relation(inverse: "posts")
  topic: Topic @unique }
type Comment @collection { id: ID! post: Post! title: String @computed(expr: "post.title") }"#;

/// Each number below `POSTS` once, in another order than the posts.
fn views(post: usize) -> usize {
    post * 37 % POSTS
}

#[test]
fn relatives_are_read_in_batches_that_end_at_bytes() {
    run_alone(async {
        let mut server = Server::with_cache(SCHEMA, Limits::default(), 0).await;
        server.data("mutation { createAuthor(data: { no: 1 }) { __typename } }", json!({})).await;
        let comments = (0..POSTS).map(|post| {
            let post = json!({ "views": views(post), "title": views(post).to_string(), "body": "x".repeat(BODY_BYTES),
                "author": { "connect": { "no": 1 } }, "topic": { "create": { "no": 2 } } });
            json!({ "post": { "create": post } })
        });
        for batch in Vec::from_iter(comments).chunks(40) {
            let create = "mutation($d: [CommentCreate!]!) { createComments(data: $d) { __typename } }";
            server.data(create, json!({ "d": batch })).await;
        }
        let node = server.database.node().clone();
        node.compact().await.unwrap();
        let limits = Limits { memory_bytes_max: LIMIT_BYTES, ..Limits::default() };
        server.database = Database::open(node, server.database.id(), limits).await.unwrap();
        server.data("{ __typename }", json!({})).await;

        let sum = POSTS * (POSTS - 1) / 2;
        let titles = Vec::from_iter((0..POSTS).rev().map(|views| views.to_string())).join(",");
        let of_author = |field: Value| json!({ "nodes": [{ "it": field }] });
        let one = json!({ "totalCount": 1 });
        for (read, expected) in [
            ("authors { nodes { it: views } }", of_author(json!(sum))),
            ("authors { nodes { it: best { views } } }", of_author(json!({ "views": POSTS - 1 }))),
            ("authors { nodes { it: titles } }", of_author(json!(titles))),
            ("authors { nodes { it: topics } }", of_author(json!(2 * POSTS))),
            ("authors(orderBy: { postsAggregate: { viewsSum: DESC } }) { nodes { it: no } }", of_author(json!(1))),
            (
                r#"authors(where: { posts: { having: { views: { sum: { eq: "7140" } } } } }) { totalCount }"#,
                one.clone(),
            ),
            (
                "authors(where: { posts: { where: { views: { gt: 0 } }, count: { eq: 119 } } }) { totalCount }",
                one.clone(),
            ),
            (r#"comments(where: { title: { eq: "7" } }) { totalCount }"#, one),
        ] {
            let (data, peak_bytes) = peak_during(server.data(&format!("{{ it: {read} }}"), json!({}))).await;
            assert_eq!(data["it"], expected, "{read}");
            assert!(peak_bytes < POSTS * BODY_BYTES / 2, "{peak_bytes} bytes for {read}");
        }
    });
}
