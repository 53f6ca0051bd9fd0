//! Crashes between the steps of a replacement, and the id that the node ends up with.

use super::*;
use crate::membership::fixture::{Cluster, soon, until};
use crate::{CommitOptions, Consistency, Node, Role};
use std::path::Path;
use vivarium_storage::runtime::timeout;
use vivarium_storage::{Epoch, Space};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_after_any_step_yields_the_same_new_id() {
    let mut voters = Cluster::of(3).await;
    let options = &voters.options(3);
    let token = voters.token.clone();
    voters.close(3).await;
    voters.until_released(3).await;
    let folder = DataFolder::open(&options.dir).unwrap();
    let old = folder.identity().unwrap().unwrap();
    let segment = folder.log().join("00000001.log");
    let whole = std::fs::read(&segment).unwrap();
    std::fs::write(&segment, &whole[..4096]).unwrap();
    assert!(begin_replacement(&folder, &old, options).unwrap(), "what its store has is not in its log");
    let keep = |name: &str| (options.dir.join(name), std::fs::read(options.dir.join(name)).unwrap());
    let (identity, note) = (keep("identity"), keep("replacement"));
    let cluster = options.cluster.as_ref().unwrap();
    for step in ["nothing but the number given", "log and store set aside", "the identity written"] {
        let new = replace(&folder, old, cluster, &token, &options.runtime).await.unwrap();
        assert_eq!(new, Identity { node: 4, epoch: Epoch::default(), ..old }, "{step}");
        assert!(!folder.log().exists() && !folder.store().exists() && folder.replacement().unwrap().is_none());
        // As if it had died earlier.
        std::fs::write(&note.0, &note.1).unwrap();
        match step {
            "nothing but the number given" => {
                std::fs::write(&identity.0, &identity.1).unwrap();
                std::fs::rename(options.dir.join("log.damaged-1"), folder.log()).unwrap();
                std::fs::rename(options.dir.join("store.damaged-1"), folder.store()).unwrap();
            }
            "log and store set aside" => std::fs::write(&identity.0, &identity.1).unwrap(),
            _ => {}
        }
        let found = folder.identity().unwrap().unwrap();
        assert_eq!(replace(&folder, found, cluster, &token, &options.runtime).await.unwrap().node, 4, "{step}");
        std::fs::write(&identity.0, &identity.1).unwrap();
        std::fs::write(&note.0, &note.1).unwrap();
    }
    replace(&folder, old, cluster, &token, &options.runtime).await.unwrap();
    drop(folder);
    assert_eq!(voters.open_replaced(3).await, 4);
    voters.close_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_restored_from_an_older_copy_is_replaced() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.nodes[&1].clone();
    if leader.status().role != Role::Leader {
        leader.transfer_leadership(Some(1), soon()).await.unwrap();
    }
    let folder = &cluster.path(3);
    let copy = cluster.dir().join("copy");
    cluster.close(3).await;
    cluster.until_released(3).await;
    copy_folder(folder, &copy);
    cluster.open(3).await;
    for _ in 0..3 {
        let mut transaction = leader.begin(Consistency::Strong, soon()).await.unwrap();
        transaction.put(Space::KeyValue, [7].into(), vec![7]);
        transaction.commit(CommitOptions::default(), soon()).await.unwrap();
    }
    let has_all = || async { cluster.nodes[&3].status().last_index == leader.status().last_index };
    until("node 3 has every entry", has_all).await;
    cluster.close(3).await;
    cluster.until_released(3).await;
    std::fs::remove_dir_all(folder).unwrap();
    copy_folder(&copy, folder);

    let reason = match Node::open(cluster.options(3)).await {
        Ok(node) => {
            let reason = timeout(Duration::from_secs(30), node.stopped()).await.unwrap();
            let _ = node.close().await;
            reason
        }
        Err(error) => error.to_string(),
    };
    assert!(reason.contains("an older copy of the directory") && reason.contains("Start it again"), "{reason}");
    cluster.until_released(3).await;
    assert_eq!(cluster.open_replaced(3).await, 4);
    cluster.close_all().await;
}

fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_folder(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}
