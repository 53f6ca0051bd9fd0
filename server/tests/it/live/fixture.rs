//! A server with public notes, private secrets and accounts.

pub use crate::app::*;
use crate::harness::TestDir;
use crate::harness::cluster::until;
use serde_json::{Value, json};

pub const SCHEMA: &str = r#"
type Note @collection @access(to: [READ, SUBSCRIBE], role: "public") { id: ID! text: String! }
type Secret @collection { id: ID! text: String! }
type User @collection @account(login: "email") @access(to: [CREATE], role: "user") { id: ID! email: Email! @unique }
"#;
pub const LIVE: &str = "subscription { notes { totalCount } }";
pub const CHANGES: &str = "subscription { noteChanges { note { text } } }";
pub const SECRETS: &str = "subscription { secrets { totalCount } }";

pub fn start(config: &str) -> App {
    App::start_in(TestDir::new(), SCHEMA, config)
}

impl App {
    pub fn add_note(&self, text: &str) {
        let create = "mutation ($text: String!) { createNote(data: { text: $text }) { note { id } } }";
        data(&self.post("/graphql", Some(&self.admin), &json!({ "query": create, "variables": { "text": text } })));
    }

    /// Creates the database `other` with the same schema.
    pub fn add_database(&self) {
        self.administer("", r#"mutation { createDatabase(name: "other") { name } }"#);
        self.administer("/db/other", &format!("mutation {{ applySchema(sdl: {}) {{ __typename }} }}", json!(SCHEMA)));
    }

    /// The value of `vivarium_live_{name}`.
    pub fn metric(&self, name: &str) -> Option<u64> {
        self.get("/metrics", Some(&self.admin)).metric(&format!("vivarium_live_{name}"))
    }

    pub fn await_metric(&self, name: &str, value: u64) {
        until(&format!("{name} is {value}"), || self.metric(name).filter(|found| *found == value));
    }
}

/// The texts in a result of [`CHANGES`].
#[track_caller]
pub fn texts(result: &Value) -> Vec<String> {
    let changes = result["data"]["noteChanges"].as_array().unwrap_or_else(|| panic!("{result}"));
    changes.iter().map(|change| change["note"]["text"].as_str().unwrap().to_owned()).collect()
}

/// Reads results of [`CHANGES`] until they hold at least `count` changes.
pub fn read_texts(count: usize, mut next: impl FnMut() -> Value) -> Vec<String> {
    let mut all = Vec::new();
    while all.len() < count {
        all.extend(texts(&next()));
    }
    all
}

pub fn code(result: &Value) -> &Value {
    &result["errors"][0]["extensions"]["code"]
}
