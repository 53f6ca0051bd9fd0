//! Crashes between the steps of a replacement, and the id that the node ends up with.

use super::*;
use crate::membership::fixture::three_voters;
use crate::{CommitOptions, Consistency, Node, Role};
use std::path::Path;
use tempfile::TempDir;
use vivarium_storage::runtime::timeout;
use vivarium_storage::{Epoch, Space};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_crash_after_any_step_yields_the_same_new_id() {
    let dir = TempDir::new().unwrap();
    let (mut nodes, options, token) = three_voters(&dir).await;
    let options = &options[2];
    let node = nodes.pop().unwrap();
    node.close().await.unwrap();
    drop(node);
    let opened = timeout(Duration::from_secs(10), async {
        loop {
            // The node's tasks release the folder lock shortly.
            match DataFolder::open(&options.dir) {
                Ok(folder) => return folder,
                Err(_) => sleep(Duration::from_millis(20)).await,
            }
        }
    });
    let folder = opened.await.unwrap();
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
    let back = Node::open(options.clone()).await.unwrap();
    assert_eq!(back.status().node, 4);
    for node in nodes.iter().chain([&back]) {
        node.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_restored_from_an_older_copy_is_replaced() {
    let dir = TempDir::new().unwrap();
    let (mut nodes, options, _token) = three_voters(&dir).await;
    let soon = || now() + Duration::from_secs(30);
    if nodes[0].status().role != Role::Leader {
        nodes[0].transfer_leadership(Some(1), soon()).await.unwrap();
    }
    let (folder, copy) = (&options[2].dir, dir.path().join("copy"));
    close(nodes.pop().unwrap(), folder).await;
    copy_folder(folder, &copy);
    nodes.push(Node::open(options[2].clone()).await.unwrap());
    for _ in 0..3 {
        let mut transaction = nodes[0].begin(Consistency::Strong, soon()).await.unwrap();
        transaction.put(Space::KeyValue, Box::new([7]), vec![7]);
        transaction.commit(CommitOptions::default(), soon()).await.unwrap();
    }
    let has_all = |node: &Node| node.status().last_index == nodes[0].status().last_index;
    while !has_all(&nodes[2]) {
        sleep(Duration::from_millis(5)).await;
    }
    close(nodes.pop().unwrap(), folder).await;
    std::fs::remove_dir_all(folder).unwrap();
    copy_folder(&copy, folder);

    let reason = match Node::open(options[2].clone()).await {
        Ok(node) => {
            let reason = timeout(Duration::from_secs(30), node.stopped()).await.unwrap();
            let _ = node.close().await;
            reason
        }
        Err(error) => error.to_string(),
    };
    assert!(reason.contains("an older copy of the folder") && reason.contains("Start it again"), "{reason}");
    let back = timeout(Duration::from_secs(30), async {
        loop {
            match Node::open(options[2].clone()).await {
                Ok(node) => return node,
                Err(_) => sleep(Duration::from_millis(20)).await,
            }
        }
    });
    let back = back.await.unwrap();
    assert_eq!(back.status().node, 4);
    for node in nodes.iter().chain([&back]) {
        node.close().await.unwrap();
    }
}

/// Closes a node, and waits until its folder lock is released.
async fn close(node: Node, folder: &Path) {
    node.close().await.unwrap();
    drop(node);
    while DataFolder::open(folder).is_err() {
        sleep(Duration::from_millis(20)).await;
    }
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
