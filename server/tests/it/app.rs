//! A server with an admin key, accounts and private records.

use crate::harness::{Reply, Server, TestDir};
use serde_json::{Value, json};
use std::ops::Deref;
use vivarium_schema::auth::{Token, TokenKind};
use vivarium_storage::runtime::Runtime;

pub const SCHEMA: &str = r#"
type User @collection @account(login: "email")
  @access(to: [CREATE, READ], role: "user", where: { id: { eq: "$user.id" } }) {
  id: ID!
  email: Email! @unique
  name: String
  verifiedAt: DateTime @access(to: [READ], role: "user")
}
type Todo @collection @access(to: [CREATE, READ], role: "user", where: { owner: { id: { eq: "$user.id" } } }) {
  id: ID!
  text: String!
  owner: User! @relation @default(value: "$user.id") @readOnly
}
type Notice @collection @access(to: [READ], role: "public") { id: ID! text: String! }
"#;

pub const ADA: &str = "ada+1@example.com";
pub const PASSWORD: &str = "marked-Qz7xKw-pw";
pub const TODOS: &str = "{ todos { nodes { text } } }";
pub const ADD_TODO: &str = r#"mutation { createTodo(data: { text: "milk" }) { todo { id } } }"#;
/// Settings for tests that are not about limits.
pub const UNLIMITED: &str = "[rate_limits]\nfailures_per_minute = 0\nsign_ins_per_minute = 0\n\
                             account_sign_ins_per_minute = 0\npublic_requests_per_second = 0\n";

pub struct App {
    pub server: Server,
    /// A cluster admin key.
    pub admin: String,
    pub dir: TestDir,
}

impl App {
    pub fn start(config: &str) -> App {
        App::start_in(TestDir::new(), SCHEMA, config)
    }

    pub fn start_in(dir: TestDir, schema: &str, config: &str) -> App {
        let (schema, config) = (dir.write("schema.graphql", schema), dir.write("vivarium.toml", config));
        let (data, key) = (dir.text("data"), dir.text("key"));
        let server =
            Server::start(&["--data", &data, "--schema", &schema, "--config", &config, "--admin-key-file", &key]);
        App { server, admin: std::fs::read_to_string(key).unwrap().trim().to_owned(), dir }
    }

    /// Runs an operation of the control plane, which must succeed. `prefix` selects the database.
    pub fn administer(&self, prefix: &str, operation: &str) -> Value {
        data(&self.post(&format!("{prefix}/admin/graphql"), Some(&self.admin), &query(operation)))
    }
}

impl Deref for App {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

/// Creates a key with these arguments of `createKey`.
pub fn create_key(server: &Server, prefix: &str, admin: Option<&str>, arguments: &str) -> String {
    let operation = query(&format!("mutation {{ createKey({arguments}) {{ token }} }}"));
    let created = data(&server.post(&format!("{prefix}/admin/graphql"), admin, &operation));
    created["createKey"]["token"].as_str().unwrap().to_owned()
}

/// Creates the cluster key `admin`. A server with access rules has `first-admin` already.
pub fn first_key(server: &Server) -> String {
    create_key(server, "", server.admin_key().as_deref(), r#"name: "admin", roles: ["admin"], cluster: true"#)
}

/// A well-formed token that no server knows.
pub fn unknown_token(kind: TokenKind) -> String {
    Token::generate(kind, &Runtime::system()).0.expose().to_owned()
}

pub fn login(email: &str, password: &str) -> Value {
    json!({ "email": email, "password": password })
}

pub fn sign_up(server: &Server, email: &str) -> String {
    token(&server.post("/auth/sign-up", None, &login(email, PASSWORD)))
}

pub fn query(text: &str) -> Value {
    json!({ "query": text })
}

#[track_caller]
pub fn token(reply: &Reply) -> String {
    assert_eq!(reply.status, 200, "{}", reply.text());
    reply.json()["token"].as_str().unwrap().to_owned()
}

#[track_caller]
pub fn data(reply: &Reply) -> Value {
    assert!(reply.status == 200 && reply.json().get("errors").is_none(), "{}", reply.text());
    reply.json()["data"].take()
}

/// Asserts a refusal and returns its message.
#[track_caller]
pub fn refused(reply: &Reply, status: u16, code: &str) -> String {
    assert_eq!((reply.status, reply.code().as_str()), (status, code), "{}", reply.text());
    reply.json()["errors"][0]["message"].as_str().unwrap().to_owned()
}

#[track_caller]
pub fn unauthenticated(reply: &Reply) -> String {
    let message = refused(reply, 401, "UNAUTHENTICATED");
    assert!(reply.header("www-authenticate").unwrap().starts_with("Bearer "));
    message
}
