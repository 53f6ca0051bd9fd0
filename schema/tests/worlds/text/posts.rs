//! Posts of drawn words, in a database and in memory.

use crate::print::document::RequestText;
use crate::rng::Rng;
use crate::server::Server;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use vivarium_schema::Session;
use vivarium_schema::access::Principal;

/// Forms of a few stems, near misses, stop words, accents and several scripts.
pub const WORDS: [&str; 32] = [
    "wave",
    "waves",
    "waving",
    "Wavelet",
    "shock",
    "shocked",
    "stock",
    "study",
    "studies",
    "student",
    "wing",
    "wings",
    "swing",
    "the",
    "of",
    "layer",
    "later",
    "Café",
    "cafe",
    "Straße",
    "STRASSE",
    "Häuser",
    "haus",
    "волна",
    "волны",
    "东京都",
    "京都",
    "東",
    "x2",
    "banana",
    "bandana",
    "ana-nan",
];
pub const TEAMS: [&str; 2] = ["red", "blue"];
const POSTS: usize = 40;

const SCHEMA: &str = r#"
    type Team @collection @access(to: [READ], role: "user") {
      id: ID! name: String! @unique posts: [Post!]! @relation(inverse: "team")
    }
    type Post @collection @access(to: [READ], role: ["user", "staff"], where: { open: { eq: true } }) <Post> {
      id: ID! no: Int! @unique open: Boolean! team: Team! @relation(inverse: "posts")
      title: String! <title>
      body: String <body>
      tags: [String!] <tags>
      secret: String @access(to: [READ], role: "staff") <secret>
    }"#;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Caller {
    Admin,
    User,
}

#[derive(Clone, Debug)]
pub struct Post {
    pub no: usize,
    pub is_open: bool,
    pub team: &'static str,
    /// The texts of each field that is not null.
    pub texts: BTreeMap<&'static str, Vec<String>>,
}

pub struct Posts {
    pub server: Server,
    pub rng: Rng,
    /// In the order of their ids.
    all: Vec<Post>,
    next_no: usize,
}

/// The schema with directives on `Post` and its fields.
pub fn schema(directives: &[(&str, &str)]) -> String {
    ["Post", "title", "body", "tags", "secret"].iter().fold(SCHEMA.to_owned(), |schema, place| {
        let given = directives.iter().find(|(at, _)| at == place);
        schema.replace(&format!("<{place}>"), given.map_or("", |(_, directives)| directives))
    })
}

impl Posts {
    pub async fn open(schema: &str, seed: u64) -> Posts {
        // A multiple of 3 would encrypt fields.
        let server = Server::open("text", schema, 3 * seed + 1, 1_000).await;
        let mut posts = Posts { server, rng: Rng::new(seed), all: Vec::new(), next_no: 0 };
        let teams = r#"mutation { createTeams(data: [{ name: "red" }, { name: "blue" }]) { affectedCount } }"#;
        posts.ask(Caller::Admin, teams, Json::Null).await;
        let drawn = Vec::from_iter((0..POSTS).map(|_| posts.draw()));
        posts.create(drawn).await;
        posts
    }

    pub fn visible(&self, caller: Caller) -> impl Iterator<Item = &Post> {
        self.all.iter().filter(move |post| post.is_open || caller == Caller::Admin)
    }

    /// The data of a response, which must have no errors.
    pub async fn ask(&mut self, caller: Caller, query: &str, variables: Json) -> Json {
        let user = Principal { roles: ["user".to_owned()].into(), name: "user".to_owned(), ..Principal::default() };
        self.server.act_as(if caller == Caller::Admin { Session::admin() } else { Session::assume(user) });
        let mut answer = self.server.ask(&RequestText { query: query.to_owned(), variables: variables.clone() }).await;
        assert!(answer.get("errors").is_none(), "{query}\n{variables}\n{answer:#}");
        answer["data"].take()
    }

    /// Compares a filter with a model of it for both callers, at the root and under each team. Returns the root's plan.
    pub async fn compare(&mut self, filter: &Json, holds: impl Fn(&Post) -> bool) -> String {
        let list = "posts(where: $where, first: 100) { totalCount nodes { no } }";
        let query =
            format!("query ($where: PostWhere) {{ {list} teams(orderBy: {{ name: DESC }}) {{ nodes {{ {list} }} }} }}");
        for caller in [Caller::User, Caller::Admin] {
            let expected = |team: Option<&str>| {
                let found =
                    self.visible(caller).filter(|post| holds(post) && team.is_none_or(|team| team == post.team));
                let nodes = Vec::from_iter(found.map(|post| json!({ "no": post.no })));
                json!({ "totalCount": nodes.len(), "nodes": nodes })
            };
            let teams = TEAMS.map(|team| json!({ "posts": expected(Some(team)) }));
            let expected = json!({ "posts": expected(None), "teams": { "nodes": teams } });
            assert_eq!(self.ask(caller, &query, json!({ "where": filter })).await, expected, "{caller:?} {filter}");
        }
        let query = format!("query ($where: PostWhere) {{ {list} }}");
        self.server.explain(&RequestText { query, variables: json!({ "where": filter }) }).await
    }

    /// Replaces, deletes and adds some of the posts that `may_change` admits.
    pub async fn change(&mut self, may_change: impl Fn(&Post) -> bool) {
        let numbers = Vec::from_iter(self.all.iter().filter(|post| may_change(post)).map(|post| post.no));
        for no in self.rng.some(&numbers, 8) {
            let (at, drawn) = (self.all.iter().position(|post| post.no == no).unwrap(), self.draw());
            if self.rng.percent(25) {
                self.all.remove(at);
                let delete = format!("mutation {{ deletePost(by: {{ no: {no} }}) {{ deletedId }} }}");
                self.ask(Caller::Admin, &delete, Json::Null).await;
                continue;
            }
            // Words that are added to a text leave its other words, but change its length.
            let title = vec![format!("{} {}", self.all[at].texts["title"][0], drawn.texts["title"][0])];
            self.all[at].texts = drawn.texts;
            self.all[at].texts.insert("title", title);
            self.update(at).await;
        }
        let drawn = Vec::from_iter((0..4).map(|_| self.draw()).filter(may_change));
        self.create(drawn).await;
    }

    pub async fn verify(&self) {
        assert_eq!(self.server.problems().await, [""; 0]);
    }

    pub fn text(&mut self, words_max: usize) -> String {
        let mut text = String::new();
        for at in 0..self.rng.between(1, words_max) {
            text.push_str(if at == 0 { "" } else { *self.rng.pick(&[" ", " ", ", ", " - "]) });
            text.push_str(*self.rng.pick(&WORDS));
        }
        text
    }

    fn draw(&mut self) -> Post {
        let mut texts = BTreeMap::from([("title", vec![self.text(4)]), ("secret", vec![self.text(3)])]);
        if self.rng.percent(80) {
            texts.insert("body", vec![self.text(14)]);
        }
        if self.rng.percent(70) {
            texts.insert("tags", (0..self.rng.below(4)).map(|_| self.text(2)).collect());
        }
        self.next_no += 1;
        Post { no: self.next_no, is_open: self.rng.percent(60), team: *self.rng.pick(&TEAMS), texts }
    }

    async fn create(&mut self, posts: Vec<Post>) {
        let data = Vec::from_iter(posts.iter().map(|post| {
            let mut data = post.data();
            (data["no"], data["open"]) = (json!(post.no), json!(post.is_open));
            data["team"] = json!({ "connect": { "name": post.team } });
            data
        }));
        let create = "mutation ($data: [PostCreate!]!) { createPosts(data: $data) { affectedCount } }";
        self.ask(Caller::Admin, create, json!({ "data": data })).await;
        self.all.extend(posts);
        let listed = self.ask(Caller::Admin, "{ posts(first: 1000) { nodes { no } } }", Json::Null).await;
        let nodes = listed["posts"]["nodes"].as_array().unwrap();
        self.all.sort_by_key(|post| nodes.iter().position(|node| node["no"] == post.no).unwrap());
    }

    async fn update(&mut self, at: usize) {
        let update =
            "mutation ($no: Int!, $data: PostUpdate!) { updatePost(by: { no: $no }, data: $data) { post { no } } }";
        self.ask(Caller::Admin, update, json!({ "no": self.all[at].no, "data": self.all[at].data() })).await;
    }
}

impl Post {
    fn data(&self) -> Json {
        let one = |field: &str| self.texts.get(field).map(|texts| &texts[0]);
        json!({ "title": one("title"), "body": one("body"), "secret": one("secret"), "tags": self.texts.get("tags") })
    }
}
