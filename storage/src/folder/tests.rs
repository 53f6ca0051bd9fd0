//! Locking, format checks, membership files and crash safety of store installation.

use super::*;
use crate::disk::scratch;
use std::collections::BTreeMap;

#[test]
fn a_new_folder_is_initialized_and_locked() {
    let dir = scratch();
    let path = dir.path().join("a/b");
    let folder = DataFolder::open(&path).unwrap();
    assert!(matches!(DataFolder::open(&path), Err(Error::Locked { .. })));
    assert_eq!(folder.identity().unwrap(), None);
    assert!(DataFolder::inspect(&path).unwrap().is_some_and(|looked| looked.dir() == path));
    assert!(DataFolder::inspect(dir.path()).unwrap().is_none());
    let identity = Identity { cluster: uuid::Uuid::from_u128(0x1234 << 64), node: 3, epoch: Epoch::default() };
    folder.set_identity(&identity).unwrap();
    drop(folder);
    let folder = DataFolder::open(&path).unwrap();
    assert_eq!(folder.identity().unwrap(), Some(identity));
    assert_eq!((folder.store(), folder.log()), (path.join("store"), path.join("log")));
    insta::assert_snapshot!(std::fs::read_to_string(path.join("FORMAT")).unwrap(), @r"
    vivarium data folder
    format 1
    ");
    insta::assert_snapshot!(std::fs::read_to_string(path.join("identity")).unwrap(), @r"
    cluster 00000000-0000-1234-0000-000000000000
    node 3
    crc32c 9f85392d
    ");
}

#[test]
fn a_folder_of_something_else_is_left_alone() {
    let dir = scratch();
    std::fs::write(dir.path().join("notes.txt"), "mine").unwrap();
    let error = DataFolder::open(dir.path()).unwrap_err();
    assert!(matches!(error, Error::Foreign { .. }) && error.to_string().contains("notes.txt"), "{error}");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
}

#[test]
fn a_later_format_is_refused() {
    let dir = scratch();
    drop(DataFolder::open(dir.path()).unwrap());
    for text in ["vivarium data folder\nformat 0\n", "vivarium\n", ""] {
        std::fs::write(dir.path().join(FORMAT_FILE), text).unwrap();
        assert!(matches!(DataFolder::open(dir.path()), Err(Error::Foreign { .. })), "{text:?}");
    }
    std::fs::write(dir.path().join(FORMAT_FILE), "vivarium data folder\nformat 2\n").unwrap();
    for refused in [DataFolder::open(dir.path()).err(), DataFolder::inspect(dir.path()).err()] {
        assert!(matches!(refused, Some(Error::Newer { found: 2, .. })), "{refused:?}");
    }
}

#[test]
fn the_secret_and_join_id_are_saved_and_checksummed() {
    use std::os::unix::fs::PermissionsExt;
    let dir = scratch();
    let folder = DataFolder::open(dir.path()).unwrap();
    assert_eq!(folder.secret().unwrap(), None);
    folder.set_secret(&[0xAB; 32]).unwrap();
    assert_eq!(folder.join_id(|| [5; 16]).unwrap(), [5; 16]);
    assert_eq!(folder.join_id(|| [6; 16]).unwrap(), [5; 16], "a second attempt is the same attempt");
    assert_eq!(folder.secret().unwrap(), Some([0xAB; 32]));
    let mode = std::fs::metadata(dir.path().join("secret")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    for (file, from, to) in [("secret", "ab", "ba"), ("card", "05", "50")] {
        let path = dir.path().join(file);
        let text = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, text.replacen(from, to, 1)).unwrap();
    }
    assert!(matches!(folder.secret(), Err(Error::Corrupt { what: "secret", .. })));
    assert!(matches!(folder.join_id(|| [6; 16]), Err(Error::Corrupt { what: "card", .. })));
}

#[test]
fn an_epoch_is_raised_and_kept() {
    let dir = scratch();
    let folder = DataFolder::open(dir.path()).unwrap();
    let identity = Identity { cluster: uuid::Uuid::from_u128(0x1234 << 64), node: 3, epoch: Epoch::default() };
    folder.set_identity(&identity).unwrap();
    for epoch in [Epoch(7), Epoch(1_800_000_000_000_000)] {
        folder.raise_epoch(epoch).unwrap();
        assert_eq!(folder.identity().unwrap(), Some(Identity { epoch, ..identity }));
    }
    insta::assert_snapshot!(std::fs::read_to_string(dir.path().join("identity")).unwrap(), @r"
    cluster 00000000-0000-1234-0000-000000000000
    node 3
    epoch 1800000000000000
    crc32c 750709d8
    ");
}

#[test]
fn a_changed_identity_is_corruption() {
    let dir = scratch();
    let folder = DataFolder::open(dir.path()).unwrap();
    folder.set_identity(&Identity { cluster: uuid::Uuid::nil(), node: 1, epoch: Epoch::default() }).unwrap();
    let path = dir.path().join(IDENTITY_FILE);
    let text = std::fs::read_to_string(&path).unwrap();
    for damaged in [text.replace("node 1", "node 2"), text[..20].to_string(), String::new()] {
        std::fs::write(&path, damaged).unwrap();
        assert!(matches!(folder.identity(), Err(Error::Corrupt { .. })));
    }
}

#[test]
fn peers_are_saved_and_a_corrupt_list_is_ignored() {
    let dir = scratch();
    let folder = DataFolder::open(dir.path()).unwrap();
    assert_eq!(folder.peers().unwrap(), BTreeMap::new());
    let peers = BTreeMap::from([(1, "10.0.0.1:4100".to_owned()), (12, "[::1]:4100".to_owned())]);
    folder.set_peers(&peers).unwrap();
    assert_eq!(folder.peers().unwrap(), peers);
    let path = dir.path().join("peers");
    let text = std::fs::read_to_string(&path).unwrap();
    insta::assert_snapshot!(text, @r"
    node 1 10.0.0.1:4100
    node 12 [::1]:4100
    crc32c 72eabfa0
    ");
    for damaged in [text.replace("10.0.0.1", "10.0.0.2"), text[..20].to_string(), String::new()] {
        std::fs::write(&path, damaged).unwrap();
        assert_eq!(folder.peers().unwrap(), BTreeMap::new());
    }
    folder.set_peers(&peers).unwrap();
    assert_eq!(folder.peers().unwrap(), peers);
}

/// A data folder with these subfolders, each holding a file with the given text.
fn folder_with(names: &[(&str, &str)]) -> (tempfile::TempDir, DataFolder) {
    let dir = scratch();
    let folder = DataFolder::open(dir.path()).unwrap();
    for (name, word) in names {
        std::fs::create_dir(dir.path().join(name)).unwrap();
        std::fs::write(dir.path().join(name).join("word"), word).unwrap();
    }
    (dir, folder)
}

fn names(dir: &Path) -> Vec<String> {
    let mut names: Vec<String> = std::fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| !["FORMAT", "lock"].contains(&name.as_str()))
        .collect();
    names.sort();
    names
}

#[test]
fn an_installation_interrupted_at_any_step_completes() {
    let (old, new) = ("old", "new");
    for begun in [
        &[("store", old), ("incoming", new)][..],
        // Left by an earlier installation.
        &[("store", old), ("store.replaced", "older"), ("incoming", new)],
        &[("store", old), ("removed", "older"), ("incoming", new)],
        // The old store has been moved aside.
        &[("store.replaced", old), ("incoming", new)],
    ] {
        let (dir, folder) = folder_with(begun);
        folder.install().unwrap();
        folder.remove_leftovers().unwrap();
        assert_eq!(names(dir.path()), ["store"], "{begun:?}");
        assert_eq!(std::fs::read_to_string(folder.store().join("word")).unwrap(), new);
    }
    // The new store is in place.
    for begun in [&[("store", new), ("store.replaced", old)][..], &[("store", new), ("removed", old)]] {
        let (dir, folder) = folder_with(begun);
        folder.remove_leftovers().unwrap();
        assert_eq!(std::fs::read_to_string(folder.store().join("word")).unwrap(), new);
        assert_eq!(names(dir.path()), ["store"], "{begun:?}");
    }
}

#[test]
fn cleanup_removes_a_partial_store_but_never_the_only_one() {
    let (dir, folder) = folder_with(&[("incoming.new", "half"), ("store.replaced", "old")]);
    folder.remove_leftovers().unwrap();
    assert_eq!(names(dir.path()), ["store.replaced"]);
    let (dir, folder) = folder_with(&[("incoming", "new"), ("store", "old")]);
    folder.discard().unwrap();
    assert_eq!(names(dir.path()), ["store"]);
}
