//! The schema and the module of these tests.

pub use crate::auth::fixture::{Host, run, until};
pub use crate::live::fixture::{Json, ask, assert_error, create, role, update, user, values, write};
pub use vivarium_schema::{Database, Session};

use serde_json::json;
use vivarium_schema::database::{Applied, ApplyOptions, Endpoints, Error, ModuleSource};

pub const SECRET: &[u8] = b"key";

pub const SCHEMA: &str = r#"
    enum Mood { GOOD BAD }
    input ItemInput { name: String! count: Int! = 1 price: Decimal mood: Mood }
    type Summary { total: Decimal! moods: [Mood!] first: Note }
    type User @collection @account(login: "name") @access(to: [CREATE, READ], where: { id: { eq: "$user.id" } }) {
      id: ID! name: String! @unique team: String @access(to: [READ])
    }
    type Note @collection @access(to: [READ, CREATE], role: "public", where: { count: { lt: 100 } }) {
      id: ID! name: String! @unique count: Int! @default(value: 0) @check(expr: { gte: 0 }, message: "Sold out.")
    }
    type Log @collection { id: ID! text: String! }
    type Query {
      read(code: String!): JSON @function(role: "public")
      echo(items: [ItemInput!]!, at: DateTime, path: String = "p"): JSON @function(role: "public")
      summary(code: String!): Summary @function(role: "public")
    }
    extend type Mutation {
      write(code: String!): JSON @function(role: "public")
      one(code: String!): Note! @function(role: "public")
      several(code: String!): [Note]! @function(role: "public")
      staff: Int! @function(role: ["staff"])
    }
    extend schema @hook(name: "in", run: "hook", secret: "in")"#;

pub const MODULE: &str = r#"
const AsyncFunction = (async () => {}).constructor;
let calls = 0;
const log = (tx, value) => tx.admin("mutation ($text: String!) { createLog(data: { text: $text }) { __typename } }",
  { text: typeof value === "string" ? value : JSON.stringify(value) });
export const write = (argument, tx) => new AsyncFunction("tx", "log", "argument", "calls", argument.code)(tx, log, argument, ++calls);
export { write as read, write as one, write as several, write as summary };
export const hook = (request, tx) => write({ ...request, code: request.headers.code }, tx);
export const echo = (argument) => argument;
export const record = (argument, tx) => log(tx, argument);
export function staff({ none }) {
  return none.name;
}
const DELAY = "PT30M";
"#;

pub async fn apply(database: &Database, schema: &str, module: Option<&str>) -> Result<Applied, Error> {
    let functions = module.map(|text| ModuleSource { name: "src/app.js".to_owned(), text: text.to_owned() });
    database.apply_schema(schema, ApplyOptions { functions, ..ApplyOptions::default() }).await
}

/// [`SCHEMA`] and [`MODULE`], each with an addition, on a node that runs jobs.
pub async fn open_with(schema: &str, module: &str) -> Host {
    let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
    apply(&host.main, &format!("{SCHEMA}\n{schema}"), Some(&format!("{MODULE}{module}"))).await.unwrap();
    start_jobs(&host.main);
    host
}

pub async fn open() -> Host {
    open_with("", "").await
}

pub fn start_jobs(database: &Database) {
    database.start_jobs([("main".to_owned(), Endpoints::new(["out", "slow"], [("in", SECRET)]))].into());
}

pub fn public() -> Session {
    Session::assume(Default::default())
}

/// A field that runs `code`.
pub fn field(name: &str, code: &str) -> String {
    format!("{name}(code: {})", json!(code))
}

/// The response to a mutation that runs `code`.
pub async fn call(database: &Database, session: &Session, code: &str) -> Json {
    ask(database, session, &format!("mutation {{ {} }}", field("write", code))).await
}

/// What `code` returns to a caller without a credential.
pub async fn result(database: &Database, code: &str) -> String {
    values(&call(database, &public(), code).await)
}

pub async fn logged(database: &Database) -> Vec<String> {
    let response = ask(database, &Session::admin(), "{ logs(first: 1000) { nodes { text } } }").await;
    let nodes = response["data"]["logs"]["nodes"].as_array().unwrap();
    nodes.iter().map(|node| node["text"].as_str().unwrap().to_owned()).collect()
}

/// Waits until so many lines are logged, and returns them.
pub async fn await_logged(database: &Database, count: usize) -> Vec<String> {
    until("the lines are logged", async || logged(database).await.len() >= count).await;
    logged(database).await
}

pub async fn notes(database: &Database) -> String {
    values(&ask(database, &Session::admin(), "{ notes(orderBy: { name: ASC }) { nodes { name count } } }").await)
}
