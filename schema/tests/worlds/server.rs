//! The database under test, on a real node in a temporary folder.

use crate::print::document::{Printer, RequestText};
use crate::print::input::order_literal;
use crate::query::{List, Operation};
use crate::schema::SCHEMA;
use crate::value::Id;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use vivarium_consensus::{Node, NodeOptions};
use vivarium_oracle::encrypted::with_drawn_fields;
use vivarium_oracle::order::OrderKey;
use vivarium_schema::database::{ApplyOptions, verify};
use vivarium_schema::plan::Limits;
use vivarium_schema::sdl::Exemption;
use vivarium_schema::{Database, Request, Response, Session};
use vivarium_storage::cipher::MasterKeys;
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DatabaseId, StoreOptions, WalOptions};

const DATABASE: DatabaseId = DatabaseId(1);

/// The frozen clock, 2026-11-20: ids contain the time, and a seed must always give the same world.
const NOW_MICROS: u64 = 1_795_132_800_000_000;

/// The maximum records per collection in these tests.
const RECORDS_MAX: usize = 10_000;

/// One database.
pub struct Server {
    pub name: &'static str,
    pub database: Database,
    session: Session,
    /// Decides which fields are encrypted.
    encrypted: u64,
    cursors: BTreeMap<(String, String), BTreeMap<Id, String>>,
    _dir: tempfile::TempDir,
}

impl Server {
    pub async fn open(name: &'static str, schema: &str, seed: u64, gather_max: usize) -> Server {
        let dir = tempfile::tempdir().unwrap();
        let wal = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
        // Segments of 4,096 or 16 rows. The two databases of a round differ in this bit.
        let cache_bytes = if seed.is_multiple_of(2) { 64 << 20 } else { 256 << 10 };
        let store = StoreOptions { workers: 0, cache_bytes, ..StoreOptions::default() };
        let runtime = Runtime::frozen_at(NOW_MICROS, seed);
        let options = NodeOptions { dir: dir.path().join("data"), store, wal, runtime, cluster: None };
        let node = Node::open(options).await.unwrap();
        node.set_master_keys(MasterKeys::parse(&"11".repeat(32)).unwrap());
        // Both databases of every third round.
        let encrypted = if seed.is_multiple_of(3) { seed.min(!seed) + 1 } else { 0 };
        // Generated queries exceed the default limits.
        let limits = Limits {
            depth_max: 40,
            aliases_max: 10_000,
            root_fields_max: 100,
            directives_max: 10_000,
            tokens_max: 1_000_000,
            page_max: RECORDS_MAX,
            cost_max: u64::MAX,
            timeout_ms: 60_000,
            gather_max,
            ..Limits::default()
        };
        let database = Database::open(node, DATABASE, limits).await.unwrap();
        database.apply_schema(&with_drawn_fields(schema, encrypted), ApplyOptions::default()).await.unwrap();
        Server { name, database, session: Session::admin(), encrypted, cursors: BTreeMap::new(), _dir: dir }
    }

    /// Applies another schema to the existing records.
    pub async fn apply(&mut self, name: &'static str, schema: &str) {
        // Generated rules may open both sides of a relation, as those of a stored schema can.
        let options = ApplyOptions { force: true, exemption: Exemption::All, ..ApplyOptions::default() };
        let schema = &with_drawn_fields(schema, self.encrypted);
        self.database.apply_schema(schema, options).await.unwrap_or_else(|error| panic!("{schema}\n{error:?}"));
        self.name = name;
    }

    fn request(text: &RequestText) -> Request {
        Request { query: text.query.clone(), variables: Some(text.variables.to_string()), ..Request::default() }
    }

    /// Sets the caller of all further requests.
    pub fn act_as(&mut self, session: Session) {
        self.session = session;
        self.forget_cursors();
    }

    pub async fn send(&self, text: &RequestText) -> Response {
        self.database.execute(Self::request(text).into(), &self.session).await
    }

    /// The whole response.
    pub async fn ask(&self, text: &RequestText) -> Json {
        let response = self.send(text).await;
        serde_json::from_slice(&response.body)
            .unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&response.body)))
    }

    /// The plan of a query.
    pub async fn explain(&self, text: &RequestText) -> String {
        let mut session = self.session.clone();
        session.diagnostics = true;
        match self.database.explain(Self::request(text), &session).await {
            Ok(plan) => plan,
            Err(response) => String::from_utf8_lossy(&response.body).into_owned(),
        }
    }

    /// The problems that verification finds.
    pub async fn problems(&self) -> Vec<String> {
        verify(self.database.node(), DATABASE).await.unwrap().problems
    }

    /// Drops the cached cursors after a mutation.
    pub fn forget_cursors(&mut self) {
        self.cursors.clear();
    }

    /// A query with this server's cursors.
    pub async fn print(&mut self, operation: &Operation) -> RequestText {
        for list in operation.lists_with_cursors() {
            self.fetch_cursors(list).await;
        }
        let cursor = |list: &List, id: &Id| self.cursors[&cursor_key(&list.collection, &list.order)][id].clone();
        Printer::new(operation.style, &cursor).query(operation)
    }

    /// Fetches and caches the cursors of all records in a list's order.
    async fn fetch_cursors(&mut self, list: &List) {
        let key = cursor_key(&list.collection, &list.order);
        if self.cursors.contains_key(&key) {
            return;
        }
        let collection = SCHEMA.object(&list.collection).roots.as_ref().unwrap().1.clone();
        let order: Vec<String> = list.order.iter().map(|key| order_literal(&list.collection, key).graphql()).collect();
        let query = format!(
            "{{ all: {collection}(orderBy: [{}], first: {RECORDS_MAX}) {{ edges {{ cursor node {{ ... on Node {{ id }} }} }} }} }}",
            order.join(", ")
        );
        let answer = self.ask(&RequestText { query: query.clone(), variables: Json::Null }).await;
        let edges = answer["data"]["all"]["edges"].as_array().unwrap_or_else(|| panic!("{query}\n{answer}"));
        let text = |value: &Json| value.as_str().unwrap().to_owned();
        let cursors = edges.iter().map(|edge| (text(&edge["node"]["id"]), text(&edge["cursor"]))).collect();
        self.cursors.insert(key, cursors);
    }
}

fn cursor_key(collection: &str, order: &[OrderKey]) -> (String, String) {
    (collection.to_owned(), format!("{order:?}"))
}

pub fn run(test: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(test);
}
