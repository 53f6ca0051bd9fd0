//! Marker files that distinguish a new folder from one that lost its log or identity.
//!
//! Invariant: `started` is written after the log is durable and before the node sends a message under its number. Until
//! then, `card` or `founding` accompanies the identity.

use super::text_file::with_checksum;
use super::{DataFolder, JOIN_ID_FILE, PEERS_FILE, SECRET_FILE, replacement};
use crate::disk::{io, sync_folder, write_atomically};
use crate::{Result, hex};
use std::path::PathBuf;

const STARTED_FILE: &str = "started";
const FOUNDING_FILE: &str = "founding";

/// The contents of a folder without an identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Leftovers {
    /// A path that only a node can have created.
    Node(PathBuf),
    /// An unfinished attempt to join a cluster.
    Joining,
}

impl DataFolder {
    /// The contents of a folder without an identity; `None` if it is effectively new.
    pub fn leftovers(&self) -> Option<Leftovers> {
        let started = self.dir.join(STARTED_FILE);
        let ran =
            [self.log(), self.store(), self.incoming(), self.replaced(), started, self.dir.join(replacement::FILE)];
        if let Some(path) = ran.into_iter().find(|path| path.exists()) {
            return Some(Leftovers::Node(path));
        }
        if self.dir.join(JOIN_ID_FILE).exists() {
            return Some(Leftovers::Joining);
        }
        // A founding node writes its identity before these files.
        let met = [SECRET_FILE, PEERS_FILE].map(|file| self.dir.join(file));
        met.into_iter().find(|path| path.exists()).map(Leftovers::Node)
    }
    /// True when a node has run in the folder under its number, so that it had a log.
    pub fn has_started(&self) -> bool {
        self.dir.join(STARTED_FILE).exists()
    }
    /// Durably records that the folder is about to become a cluster's first node.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn begin_bootstrap(&self) -> Result<()> {
        write_atomically(&self.dir.join(FOUNDING_FILE), with_checksum("node 1\n".to_owned()).as_bytes())
    }
    /// True if the node has an identity but never had a log, so that the next start may create one.
    pub fn awaits_first_log(&self) -> bool {
        [JOIN_ID_FILE, FOUNDING_FILE].iter().any(|file| self.dir.join(file).exists())
    }
    /// Durably records that `node` has a log in this folder. This ends its join attempt, so the join id cannot obtain
    /// the same number again.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn mark_started(&self, node: u64) -> Result<()> {
        if !self.has_started() {
            write_atomically(&self.dir.join(STARTED_FILE), with_checksum(format!("node {node}\n")).as_bytes())?;
        }
        self.remove_file(JOIN_ID_FILE)?;
        self.remove_file(FOUNDING_FILE)
    }
    /// Allows a replacement node to create its first log.
    pub(super) fn expect_first_log(&self, join_id: &[u8; 16]) -> Result<()> {
        write_atomically(&self.dir.join(JOIN_ID_FILE), with_checksum(format!("card {}\n", hex(join_id))).as_bytes())
    }
    /// Clears the start marker of a node that is being replaced.
    pub(super) fn clear_started(&self) -> Result<()> {
        self.remove_file(STARTED_FILE)
    }
    pub(super) fn remove_file(&self, file: &str) -> Result<()> {
        let path = self.dir.join(file);
        if !path.exists() {
            return Ok(());
        }
        std::fs::remove_file(&path).map_err(io("delete", &path))?;
        sync_folder(&self.dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::scratch;

    #[test]
    fn a_start_is_noted_once() {
        let dir = scratch();
        let folder = DataFolder::open(dir.path()).unwrap();
        assert!(!folder.has_started());
        assert!(!folder.awaits_first_log());
        folder.begin_bootstrap().unwrap();
        assert!(folder.awaits_first_log());
        folder.join_id(|| [5; 16]).unwrap();
        for _ in 0..2 {
            folder.mark_started(3).unwrap();
            assert!(folder.has_started() && !folder.awaits_first_log());
        }
        insta::assert_snapshot!(std::fs::read_to_string(dir.path().join(STARTED_FILE)).unwrap(), @r"
        node 3
        crc32c 42f1fe34
        ");
        for _ in 0..2 {
            folder.clear_started().unwrap();
            assert!(!folder.has_started());
        }
    }

    #[test]
    fn leftovers_without_an_identity_are_classified() {
        let cases: [(&[&str], Option<Leftovers>); 8] = [
            (&[], None),
            (&["founding"], None),
            (&["log"], Some(Leftovers::Node("log".into()))),
            (&["card", "secret", "peers"], Some(Leftovers::Joining)),
            (&["card", "started"], Some(Leftovers::Node("started".into()))),
            (&["secret"], Some(Leftovers::Node("secret".into()))),
            (&["peers"], Some(Leftovers::Node("peers".into()))),
            (&["log.damaged-1", "replacement"], Some(Leftovers::Node("replacement".into()))),
        ];
        for (names, expected) in cases {
            let dir = scratch();
            let folder = DataFolder::open(dir.path()).unwrap();
            for name in names {
                std::fs::write(dir.path().join(name), "").unwrap();
            }
            let expected = expected.map(|leftovers| match leftovers {
                Leftovers::Node(name) => Leftovers::Node(dir.path().join(name)),
                joining => joining,
            });
            assert_eq!(folder.leftovers(), expected, "{names:?}");
        }
    }
}
