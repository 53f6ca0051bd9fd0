//! An in-process cluster for schema change tests.

use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use vivarium_consensus::{ClusterOptions, MemberState, Node, NodeOptions, Role, Token, initialise, join};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::runtime::{self, Instant, Runtime};
use vivarium_storage::{DataFolder, DatabaseId, StoreOptions, WalOptions};

pub const DATABASE: DatabaseId = DatabaseId(1);

pub fn soon() -> Instant {
    runtime::now() + Duration::from_secs(30)
}

pub async fn until<F: Future<Output = bool>>(what: &str, mut holds: impl FnMut() -> F) {
    let deadline = soon();
    while !holds().await {
        assert!(runtime::now() < deadline, "not within 30 s: {what}");
        runtime::sleep(Duration::from_millis(2)).await;
    }
}

pub struct Cluster {
    dir: tempfile::TempDir,
    addresses: BTreeMap<u64, String>,
    pub nodes: BTreeMap<u64, Database>,
}

impl Cluster {
    pub async fn of(count: u64) -> Cluster {
        let dir = tempfile::tempdir().unwrap();
        let token = initialise(&dir.path().join("1"), &Runtime::seeded(1)).unwrap();
        let first = free_address();
        let mut cluster = Cluster { dir, addresses: BTreeMap::new(), nodes: BTreeMap::new() };
        cluster.open(1, first.clone()).await;
        for number in 2..=count {
            let listen = free_address();
            cluster.join(number, &listen, &first, &token).await;
            cluster.open(number, listen).await;
        }
        cluster
    }

    async fn join(&self, number: u64, listen: &str, member: &str, token: &Token) {
        let options = ClusterOptions::new(listen);
        let path = self.dir.path().join(number.to_string());
        join(&path, &options, token, member, &Runtime::seeded(number), soon()).await.unwrap();
    }

    async fn open(&mut self, number: u64, listen: String) {
        self.addresses.insert(number, listen.clone());
        let cluster = Some(ClusterOptions::new(listen));
        let node = node(&self.dir.path().join(number.to_string()), number, cluster).await;
        let votes = |node: &Node| {
            let members = node.members().unwrap_or_default();
            members.iter().any(|member| member.node == number && member.state == MemberState::Voter)
        };
        until("it votes", || async { votes(&node) }).await;
        let database = loop {
            match Database::open(node.clone(), DATABASE, Limits::default()).await {
                Ok(database) => break database,
                Err(_) => runtime::sleep(Duration::from_millis(20)).await,
            }
        };
        self.nodes.insert(number, database);
    }

    /// Starts a node again that was closed and removed from `nodes`.
    pub async fn restart(&mut self, number: u64) {
        let folder = self.dir.path().join(number.to_string());
        until("the folder is released", || async { DataFolder::open(&folder).is_ok() }).await;
        self.open(number, self.addresses[&number].clone()).await;
    }

    pub async fn leader(&self) -> u64 {
        let leads = |database: &Database| database.node().status().role == Role::Leader;
        until("a leader is elected", || async { self.nodes.values().any(leads) }).await;
        *self.nodes.iter().find(|(_, database)| leads(database)).unwrap().0
    }
}

fn free_address() -> String {
    std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
}

pub async fn node(dir: &Path, seed: u64, cluster: Option<ClusterOptions>) -> Node {
    let wal = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
    let store = StoreOptions { workers: 0, ..StoreOptions::default() };
    let node =
        Node::open(NodeOptions { dir: dir.into(), store, wal, runtime: Runtime::seeded(seed), cluster }).await.unwrap();
    node.set_master_keys(crate::encryption::keys(&[1]));
    node
}

pub async fn answer(database: &Database, query: &str, variables: Json) -> Json {
    let request = Request { query: query.to_owned(), variables: Some(variables.to_string()), ..Request::default() };
    let response = database.execute(request.into(), &Session::admin()).await;
    serde_json::from_slice(&response.body).unwrap()
}
