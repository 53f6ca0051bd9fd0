//! A database with rules, and blocking clients that call it as different principals.

use crate::fixtures::server::{Server, json, request};
use serde_json::Value as Json;
use std::sync::Arc;
use tokio::runtime::{Builder, Runtime};
use vivarium_schema::access::Principal;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::plan::Limits;
use vivarium_schema::{GlobalId, Request, Response, Session};

pub const BLOG: &str = include_str!("blog.graphql");

/// The code for a name that the caller's API lacks.
pub const INVALID: &str = "GRAPHQL_VALIDATION_FAILED";

/// Ann and Bob have one published and one unpublished post each. Most tests act as Ann, who cannot read `secret`.
const BLOG_DATA: &str = r#"
  createUsers(data: [
    { name: "ann", email: "ann@example.org", salary: 100 }
    { name: "bob", email: "bob@example.org", salary: 200 }
  ]) { affectedCount }
  createTopics(data: [{ title: "art" }, { title: "law" }, { title: "zen" }]) { affectedCount }
  createTags(data: [{ name: "rust" }, { name: "featured" }, { name: "flagged" }]) { affectedCount }
  createPosts(data: [
    { title: "draft", views: 10, author: { connect: { name: "ann" } }, topic: { connect: { title: "art" } } }
    { title: "hello", views: 20, author: { connect: { name: "ann" } }, published: true
      tags: { connect: [{ name: "rust" }, { name: "flagged" }] }, comments: { create: [{ text: "nice" }] } }
    { title: "news", views: 30, author: { connect: { name: "bob" } }, published: true
      topic: { connect: { title: "art" } } }
    { title: "secret", views: 40, author: { connect: { name: "bob" } }
      topic: { connect: { title: "law" } }, pinnedIn: { connect: { title: "law" } }
      tags: { connect: [{ name: "rust" }] }, comments: { create: [{ text: "oops" }] } }
  ])"#;

pub struct App {
    pub server: Server,
    pub runtime: Runtime,
}

pub struct Client<'a> {
    app: &'a App,
    pub session: Session,
}

impl App {
    pub fn open(schema: &str) -> App {
        App::with(schema, Limits::default())
    }

    pub fn with(schema: &str, limits: Limits) -> App {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        App { server: runtime.block_on(Server::with(schema, limits)), runtime }
    }

    /// [`BLOG`] with [`BLOG_DATA`].
    pub fn blog() -> App {
        let app = App::open(BLOG);
        app.admin().write(BLOG_DATA);
        app
    }

    pub fn apply(&self, schema: &str) {
        let options = ApplyOptions { force: true, ..ApplyOptions::default() };
        self.runtime.block_on(self.server.database.apply_schema(schema, options)).unwrap();
    }

    pub fn admin(&self) -> Client<'_> {
        Client { app: self, session: Session::admin() }
    }

    pub fn public(&self) -> Client<'_> {
        self.client(Principal::default())
    }

    /// The signed-in `User` with this name.
    pub fn user(&self, name: &str) -> Client<'_> {
        let id = self.admin().values(&format!(r#"{{ user(by: {{ name: "{name}" }}) {{ id }} }}"#));
        let user = Some(GlobalId::parse(&id).unwrap().document);
        self.client(Principal { roles: ["user".to_owned()].into(), user, claims: None, name: format!("user:{id}") })
    }

    /// An API key with these roles.
    pub fn key(&self, roles: &[&str]) -> Client<'_> {
        let name = format!("key:{}", roles.join("-"));
        self.client(Principal { roles: roles.iter().map(ToString::to_string).collect(), name, ..Principal::default() })
    }

    /// A JWT without a user's record.
    pub fn jwt(&self, claims: Json) -> Client<'_> {
        let (name, claims) = (format!("jwt:{claims}"), claims.as_object().cloned().map(Arc::new));
        self.client(Principal { roles: ["user".to_owned()].into(), user: None, claims, name })
    }

    pub fn post_id(&self, title: &str) -> String {
        self.admin().values(&format!(r#"{{ post(by: {{ title: "{title}" }}) {{ id }} }}"#))
    }

    fn client(&self, principal: Principal) -> Client<'_> {
        Client { app: self, session: Session::assume(principal) }
    }
}

impl Client<'_> {
    pub fn with_diagnostics(mut self) -> Self {
        self.session.diagnostics = true;
        self
    }

    pub fn send(&self, request: Request) -> Response {
        self.app.runtime.block_on(self.app.server.database.execute(request.into(), &self.session))
    }

    /// The whole response.
    pub fn ask(&self, operation: &str) -> Json {
        json(&self.send(request(operation, Json::Null)))
    }

    /// The leaf values of a response without errors, in order and separated by spaces.
    #[track_caller]
    pub fn values(&self, operation: &str) -> String {
        let response = self.ask(operation);
        assert!(response.get("errors").is_none(), "{operation}\n{response:#}");
        leaves(&response["data"]).join(" ")
    }

    /// The codes of a response's errors, separated by spaces.
    pub fn codes(&self, operation: &str) -> String {
        let codes = self.ask(operation)["errors"].as_array().cloned().unwrap_or_default();
        let mut codes: Vec<_> = codes.iter().map(|error| error["extensions"]["code"].as_str().unwrap()).collect();
        codes.dedup();
        codes.join(" ")
    }

    /// Commits a mutation field, given without selections.
    #[track_caller]
    pub fn write(&self, field: &str) {
        self.values(&mutation(field));
    }

    /// Asserts that a mutation field fails with `code` alone, and returns the errors as text.
    #[track_caller]
    pub fn refused(&self, code: &str, field: &str) -> String {
        let response = self.ask(&mutation(field));
        let has_code = |errors: &Vec<Json>| errors.iter().all(|error| error["extensions"]["code"] == code);
        assert!(response["errors"].as_array().is_some_and(has_code), "expected {code}: {field}\n{response:#}");
        response["errors"].to_string()
    }

    /// The plan of a query, unless it is refused.
    pub fn explain(&self, query: &str) -> Option<String> {
        self.app.runtime.block_on(self.app.server.database.explain(request(query, Json::Null), &self.session)).ok()
    }

    /// The SDL of the caller's API.
    pub fn api(&self) -> Arc<str> {
        self.app.runtime.block_on(self.app.server.database.api_for(&self.session)).unwrap().0
    }
}

fn mutation(field: &str) -> String {
    format!("mutation {{ {field} {{ commit {{ version }} }} }}")
}

pub fn leaves(value: &Json) -> Vec<String> {
    match value {
        Json::Object(fields) => fields.values().flat_map(leaves).collect(),
        Json::Array(items) => items.iter().flat_map(leaves).collect(),
        Json::String(text) => vec![text.clone()],
        other => vec![other.to_string()],
    }
}
