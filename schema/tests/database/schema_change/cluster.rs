//! A database on each node of an in-process cluster.

pub use crate::fixtures::cluster::{soon, until};

use crate::fixtures::cluster::Cluster as Nodes;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use vivarium_consensus::{Node, NodeOptions, Role};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::runtime::{self, Runtime};
use vivarium_storage::{DatabaseId, StoreOptions, WalOptions};

pub const DATABASE: DatabaseId = DatabaseId(1);

pub struct Cluster {
    /// It keeps no running node, so that a node ends with its entry in `nodes`.
    members: Nodes,
    pub nodes: BTreeMap<u64, Database>,
}

impl Cluster {
    pub async fn of(count: u64) -> Cluster {
        let mut cluster = Cluster { members: Nodes::of(count).await, nodes: BTreeMap::new() };
        for number in 1..=count {
            cluster.open_database(number).await;
        }
        cluster
    }

    async fn open_database(&mut self, number: u64) {
        let node = self.members.nodes.remove(&number).unwrap();
        node.set_master_keys(crate::encryption::keys(&[1]));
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
        self.members.reopen(number).await;
        self.open_database(number).await;
    }

    pub async fn leader(&self) -> u64 {
        let leads = |database: &Database| database.node().status().role == Role::Leader;
        until("a leader is elected", || async { self.nodes.values().any(leads) }).await;
        *self.nodes.iter().find(|(_, database)| leads(database)).unwrap().0
    }
}

/// A node without a cluster.
pub async fn node(dir: &Path, seed: u64) -> Node {
    let wal = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
    let store = StoreOptions { workers: 0, ..StoreOptions::default() };
    let node = Node::open(NodeOptions { dir: dir.into(), store, wal, runtime: Runtime::seeded(seed), cluster: None })
        .await
        .unwrap();
    node.set_master_keys(crate::encryption::keys(&[1]));
    node
}

pub async fn answer(database: &Database, query: &str, variables: Json) -> Json {
    let request = Request { query: query.to_owned(), variables: Some(variables.to_string()), ..Request::default() };
    let response = database.execute(request.into(), &Session::admin()).await;
    serde_json::from_slice(&response.body).unwrap()
}
