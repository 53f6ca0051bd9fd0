//! A forum with a few very long values and very wide relations, and the schemas and reads that are drawn over it.

use crate::rng::Rng;
use crate::server::Server;
use serde_json::{Value, json};

/// A hundred copies of one such value are several times the law's bound.
const LONG_BYTES: usize = 200_000;
const LONG_POSTS: usize = 120;
const POSTS: usize = 700;
const COMMENTS: usize = 300;

/// `POST` and `COMMENT` stand for a rule, and `POST_FIELDS` and `COMMENT_FIELDS` for computed fields.
const SCHEMA: &str = r#"
type Query { ask(text: String!): String @function(role: "public") }
type Topic @collection @access(to: [READ, SUBSCRIBE, UPDATE], role: "public") {
  id: ID! number: Int! @unique round: Int! name: String
  posts: [Post!]! @relation(inverse: "topic") comments: [Comment!]! @relation(inverse: "topic") }
type Label @collection @access(to: [READ], role: "public") {
  id: ID! number: Int! @unique posts: [Post!]! @relation(inverse: "labels") }
type Post @collection @access(to: [READ, UPDATE], role: "public" POST_RULE) {
  id: ID! number: Int! @unique shelf: Int! @index likes: Int! title: String
  topic: Topic @relation(inverse: "posts") labels: [Label!]! @relation(inverse: "posts")
  comments: [Comment!]! @relation(inverse: "post") POST_FIELDS }
type Comment @collection @access(to: [READ, UPDATE], role: "public" COMMENT_RULE) {
  id: ID! number: Int! @unique shelf: Int! @index likes: Int!
  topic: Topic @relation(inverse: "comments") post: Post @relation(inverse: "comments") COMMENT_FIELDS }"#;

/// Runs any operation as a function's.
pub const MODULE: &str = "export async function ask({ text }, tx) { await tx.run(text); return 'done'; }";

/// What a field holds, which decides how an operation can use it.
#[derive(Clone, Copy)]
enum Kind {
    Text,
    Number,
    Records,
}

#[derive(Clone, Copy)]
struct Computed {
    name: &'static str,
    kind: Kind,
    declaration: &'static str,
}

const fn computed(name: &'static str, kind: Kind, declaration: &'static str) -> Computed {
    Computed { name, kind, declaration }
}

const POST_FIELDS: [Computed; 9] = [
    computed("topicName", Kind::Text, r#"String @computed(expr: "topic.name")"#),
    computed("caption", Kind::Text, r#"String @computed(expr: "topic.name + ' ' + number")"#),
    computed("titles", Kind::Text, r#"String @computed(expr: "join(topic.posts.title, ',')")"#),
    computed("lastTitle", Kind::Text, r#"String @computed(expr: "max(topic.posts.title)")"#),
    computed("peerCount", Kind::Number, r#"Int @computed(expr: "count(topic.posts)")"#),
    computed(
        "peerLikes",
        Kind::Number,
        r#"Int @computed(expr: "sum(labelPeers.likes)") labelPeers: [Post!]! @computed(expr: "labels.posts")"#,
    ),
    computed("peers", Kind::Records, r#"[Post!]! @computed(expr: "topic.posts")"#),
    computed("likedPeers", Kind::Records, r#"[Post!]! @computed(expr: "topic.posts", orderBy: { title: DESC })"#),
    computed("near", Kind::Records, r#"[Post!]! @computed(expr: "reach(labels.posts, 1, 1)")"#),
];

const COMMENT_FIELDS: [Computed; 5] = [
    computed("postTitle", Kind::Text, r#"String @computed(expr: "post.title")"#),
    computed("topicName", Kind::Text, r#"String @computed(expr: "post.topic.name")"#),
    computed("titleLength", Kind::Number, r#"Int @computed(expr: "length(post.title + number)")"#),
    computed("postCount", Kind::Number, r#"Int @computed(expr: "count(topic.posts)")"#),
    computed("posts", Kind::Records, r#"[Post!]! @computed(expr: "topic.posts")"#),
];

/// Posts or comments, under one drawn schema.
pub struct Listed {
    /// The name of the type.
    pub name: &'static str,
    /// The name of its list, at the root and on a topic.
    pub list: &'static str,
    /// A relation to one record with a long text, and that text.
    parent: [&'static str; 2],
    fields: Vec<Computed>,
}

/// A drawn schema.
pub struct Forum {
    pub sdl: String,
    pub lists: [Listed; 2],
}

impl Forum {
    /// The schema without computed fields and conditions.
    pub fn plain_sdl() -> String {
        let holes = ["POST_RULE", "POST_FIELDS", "COMMENT_RULE", "COMMENT_FIELDS"];
        let sdl = holes.into_iter().fold(SCHEMA.to_owned(), |sdl, hole| sdl.replace(hole, ""));
        sdl.lines().filter(|line| !line.contains("@function")).collect::<Vec<_>>().join("\n")
    }

    pub fn draw(rng: &mut Rng) -> Forum {
        let mut some = |fields: &[Computed]| Vec::from_iter(fields.iter().copied().filter(|_| rng.percent(75)));
        let posts = Listed { name: "Post", list: "posts", parent: ["topic", "name"], fields: some(&POST_FIELDS) };
        let comments =
            Listed { name: "Comment", list: "comments", parent: ["post", "title"], fields: some(&COMMENT_FIELDS) };
        let mut sdl = SCHEMA.to_owned();
        for listed in [&posts, &comments] {
            let hole = listed.name.to_uppercase();
            let fields = listed.fields.iter().map(|field| format!("\n  {}: {}", field.name, field.declaration));
            let rule = if rng.percent(40) { format!("where: {}", listed.condition(rng)) } else { String::new() };
            sdl = sdl.replace(&format!("{hole}_FIELDS"), &String::from_iter(fields));
            sdl = sdl.replace(&format!("{hole}_RULE"), &rule);
        }
        Forum { sdl, lists: [posts, comments] }
    }
}

impl Listed {
    fn field(&self, rng: &mut Rng) -> Option<Computed> {
        if self.fields.is_empty() || rng.percent(30) { None } else { Some(*rng.pick(&self.fields)) }
    }

    /// A filter that nearly all records pass.
    pub fn condition(&self, rng: &mut Rng) -> String {
        let [parent, text] = self.parent;
        match self.field(rng) {
            Some(Computed { name, kind: Kind::Text, .. }) => format!(r#"{{ {name}: {{ gte: "a" }} }}"#),
            Some(Computed { name, kind: Kind::Number, .. }) => format!("{{ {name}: {{ gte: 0 }} }}"),
            Some(Computed { name, kind: Kind::Records, .. }) => {
                format!("{{ {name}: {{ some: {{ likes: {{ gte: 0 }} }} }} }}")
            }
            None => rng
                .pick(&[
                    format!(r#"{{ {parent}: {{ {text}: {{ gte: "a" }} }} }}"#),
                    "{ topic: { posts: { none: { likes: { lt: 0 } } } } }".to_owned(),
                    "{ shelf: { eq: 1 }, likes: { gte: 0 } }".to_owned(),
                ])
                .clone(),
        }
    }

    fn order(&self, rng: &mut Rng) -> String {
        let [parent, text] = self.parent;
        match self.field(rng) {
            Some(Computed { name, kind: Kind::Text | Kind::Number, .. }) => format!("{{ {name}: DESC }}"),
            _ if self.name == "Post" && rng.percent(40) => "{ title: DESC }".to_owned(),
            _ if rng.percent(30) => "{ likes: DESC }".to_owned(),
            _ => format!("{{ {parent}: {{ {text}: ASC }} }}"),
        }
    }

    fn selection(&self, rng: &mut Rng) -> String {
        let [parent, text] = self.parent;
        match (self.field(rng), rng.below(4)) {
            (Some(Computed { name, kind: Kind::Records, .. }), 0) => format!("nodes {{ {name} {{ totalCount }} }}"),
            (Some(Computed { name, kind: Kind::Records, .. }), 1) => {
                format!("groups(by: [{{ {name}: true }}, {{ likes: true }}]) {{ aggregate {{ count }} }}")
            }
            (Some(Computed { name, kind: Kind::Records, .. }), _) => {
                format!("nodes {{ {name}(first: 1) {{ nodes {{ number }} }} }}")
            }
            (Some(Computed { name, .. }), 0) => format!("groups(by: [{{ {name}: true }}]) {{ aggregate {{ count }} }}"),
            (Some(Computed { name, kind: Kind::Number, .. }), 1) => format!("aggregate {{ {name} {{ max }} }}"),
            (Some(Computed { name, .. }), _) => format!("nodes {{ {name} }}"),
            (None, 0) => "totalCount".to_owned(),
            (None, 1) => format!("nodes {{ {parent} {{ {text} }} }}"),
            (None, _) => "nodes { number }".to_owned(),
        }
    }

    /// A connection with its arguments and its selection.
    pub fn read(&self, rng: &mut Rng) -> String {
        let mut arguments = format!("first: {}", rng.pick(&[1, 5, 1000]));
        if rng.percent(40) {
            arguments += &format!(", where: {}", self.condition(rng));
        }
        if rng.percent(40) {
            arguments += &format!(", orderBy: {}", self.order(rng));
        }
        format!("{}({arguments}) {{ {} }}", self.list, self.selection(rng))
    }
}

/// One topic with a long name has all posts and comments. Both labels have all posts, and one long post has all comments.
pub async fn fill(server: &Server, rng: &mut Rng) {
    let long = json!({ "long": "x".repeat(LONG_BYTES) });
    let start = "mutation($long: String) { createTopic(data: { number: 0, round: 0, name: $long }) { __typename }
        createLabels(data: [{ number: 0 }, { number: 1 }]) { __typename } }";
    server.data(start, long.clone()).await;
    let mut child = |number: usize| json!({ "number": number, "shelf": 1, "likes": rng.below(100), "topic": { "connect": { "number": 0 } } });
    let mut posts = Vec::from_iter((0..POSTS).map(&mut child));
    for post in &mut posts {
        post["labels"] = json!({ "connect": [{ "number": 0 }, { "number": 1 }] });
    }
    let mut comments = Vec::from_iter((0..COMMENTS).map(&mut child));
    for comment in &mut comments {
        comment["post"] = json!({ "connect": { "number": 0 } });
    }
    let create = "mutation($posts: [PostCreate!]!, $comments: [CommentCreate!]!) {
        createPosts(data: $posts) { __typename } createComments(data: $comments) { __typename } }";
    server.data(create, json!({ "posts": Value::from(posts), "comments": Value::from(comments) })).await;
    // In several commits, each of which has a limit on its size.
    for first in (0..LONG_POSTS).step_by(40) {
        let lengthen = format!(
            "mutation($long: String) {{ updatePosts(where: {{ number: {{ gte: {first}, lt: {} }} }},
                data: {{ title: $long }}) {{ __typename }} }}",
            first + 40
        );
        server.data(&lengthen, long.clone()).await;
    }
    // A record in a memtable would be read without an allocation.
    server.database.node().compact().await.unwrap();
}
