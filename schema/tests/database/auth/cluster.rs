//! Credentials and databases on three nodes.

use super::fixture::*;
use crate::schema_change::cluster::Cluster;
use vivarium_consensus::Consistency;
use vivarium_schema::auth::Scope;
use vivarium_schema::control::Keys;
use vivarium_schema::{Code, Databases};

#[test]
fn changes_hold_on_every_node_and_keys_work_without_a_leader() {
    run(async {
        let cluster = Cluster::of(3).await;
        let [one, two, three] =
            [1, 2, 3].map(|node| Databases::new(cluster.nodes[&node].node().clone(), Default::default()));
        let root = key(one.main(), Scope::Cluster, "root", "admin").await;
        two.create(&root, "shop", Default::default()).await.unwrap();
        let (here, there) = (one.get("shop").await.unwrap().unwrap(), three.get("shop").await.unwrap().unwrap());
        let ci = key(&here, Scope::Database, "ci", "ci").await;
        there.identify(&ci, Consistency::Stale).await.unwrap();
        Keys::of(&here).revoke(&root, Scope::Database, "ci").await.unwrap();
        assert!(!accepts(&there, &ci).await);
        for stopped in [one, two] {
            stopped.main().node().close().await.unwrap();
        }
        assert!(three.main().identify_local(&root).await.unwrap().is_cluster_monitor());
        assert_eq!(code(there.identify_local(&ci).await), Code::Unauthenticated);
    });
}
