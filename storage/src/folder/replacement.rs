//! The on-disk steps by which a node retires its number and takes a new one.
//!
//! Invariant: once the marker exists, the node never rejoins its peers under the old number. The marker is deleted
//! last, by the replacement or by a forced recovery.

use super::text_file::{unhex, with_checksum};
use super::{DataFolder, Identity};
use crate::disk::{io, set_aside, sync_folder, write_atomically};
use crate::{Result, hex};
use std::path::PathBuf;

pub(super) const FILE: &str = "replacement";

/// A pending replacement of the folder's node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replacement {
    /// The node number being retired.
    pub node: u64,
    /// Identifies the attempt, so that a retry gets the same new number.
    pub join_id: [u8; 16],
}

impl DataFolder {
    /// The pending replacement, if any.
    ///
    /// # Errors
    /// [`crate::Error::Corrupt`] when the marker is corrupt, [`crate::Error::Io`].
    pub fn replacement(&self) -> Result<Option<Replacement>> {
        let Some(text) = self.read_checked(FILE, "replacement")? else { return Ok(None) };
        let replacement = parse(&text).ok_or_else(|| self.corrupt(FILE, "replacement", "it has no valid join id"))?;
        Ok(Some(replacement))
    }
    /// Durably marks the node for replacement. Only a forced recovery cancels it.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn begin_replacement(&self, replacement: &Replacement) -> Result<()> {
        let Replacement { node, join_id } = replacement;
        let text = with_checksum(format!("node {node}\ncard {}\n", hex(join_id)));
        write_atomically(&self.dir.join(FILE), text.as_bytes())
    }
    /// True when the node is marked for replacement and has not been reset for its new number.
    ///
    /// # Errors
    /// [`crate::Error::Corrupt`] when the marker or the identity is corrupt, [`crate::Error::Io`].
    pub fn awaits_replacement(&self) -> Result<bool> {
        let Some(begun) = self.replacement()? else { return Ok(false) };
        Ok(self.identity()?.is_some_and(|identity| identity.node == begun.node) && !self.awaits_first_log())
    }
    /// Durably deletes the marker, if any. The node must be the sole voter of a new epoch.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn cancel_replacement(&self) -> Result<()> {
        self.remove_file(FILE)
    }
    /// Gives the folder its new identity, and returns where the old data was moved. After a crash at any point, the
    /// same call completes it.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    ///
    /// # Panics
    /// When no replacement was begun.
    pub fn complete_replacement(&self, new: &Identity) -> Result<Vec<PathBuf>> {
        let begun = self.replacement()?.expect("a replacement is begun before it is completed");
        let mut aside = Vec::new();
        if self.identity()?.is_none_or(|identity| identity.node == begun.node) {
            // First, so that the new node never finds the old node's data.
            for dir in [self.log(), self.store(), self.incoming(), self.replaced()] {
                if dir.exists() {
                    aside.push(set_aside(&dir)?);
                }
            }
            self.clear_started()?;
            self.expect_first_log(&begun.join_id)?;
            self.write_identity(new)?;
        }
        let path = self.dir.join(FILE);
        std::fs::remove_file(&path).map_err(io("delete", &path))?;
        sync_folder(&self.dir)?;
        Ok(aside)
    }
}

fn parse(text: &str) -> Option<Replacement> {
    let (node, join_id) = text.strip_prefix("node ")?.split_once("\ncard ")?;
    Some(Replacement { node: node.parse().ok()?, join_id: unhex(join_id.strip_suffix('\n')?)? })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Error;
    use crate::disk::scratch;

    fn identity(node: u64) -> Identity {
        Identity { cluster: uuid::Uuid::nil(), node, epoch: crate::Epoch::default() }
    }

    fn damaged() -> (tempfile::TempDir, DataFolder) {
        let dir = scratch();
        let folder = DataFolder::open(dir.path()).unwrap();
        folder.set_identity(&identity(3)).unwrap();
        std::fs::create_dir(folder.log()).unwrap();
        std::fs::create_dir(folder.store()).unwrap();
        folder.mark_started(3).unwrap();
        folder.begin_replacement(&Replacement { node: 3, join_id: [9; 16] }).unwrap();
        (dir, folder)
    }

    #[test]
    fn a_replacement_is_on_disk_before_it_is_asked_for_and_until_it_is_done() {
        let (dir, folder) = damaged();
        insta::assert_snapshot!(std::fs::read_to_string(dir.path().join(FILE)).unwrap(), @r"
        node 3
        card 09090909090909090909090909090909
        crc32c 0b0340c5
        ");
        assert_eq!(folder.replacement().unwrap(), Some(Replacement { node: 3, join_id: [9; 16] }));
        let aside = folder.complete_replacement(&identity(4)).unwrap();
        assert_eq!(aside, [dir.path().join("log.damaged-1"), dir.path().join("store.damaged-1")]);
        assert!(aside.iter().all(|aside| aside.exists()) && !folder.log().exists() && !folder.store().exists());
        assert_eq!((folder.identity().unwrap(), folder.replacement().unwrap()), (Some(identity(4)), None));
        assert!(!folder.has_started() && folder.awaits_first_log(), "the new node has not run yet");
    }

    #[test]
    fn a_replacement_interrupted_at_any_step_completes() {
        // Crash before any step, then after each of: the log, the store, the start marker, the new identity.
        for steps in 0..5 {
            let (dir, folder) = damaged();
            if steps > 0 {
                set_aside(&folder.log()).unwrap();
            }
            if steps > 1 {
                set_aside(&folder.store()).unwrap();
            }
            if steps > 2 {
                folder.clear_started().unwrap();
            }
            if steps > 3 {
                folder.write_identity(&identity(4)).unwrap();
            }
            folder.complete_replacement(&identity(4)).unwrap();
            assert_eq!((folder.identity().unwrap(), folder.replacement().unwrap()), (Some(identity(4)), None));
            assert!(!folder.log().exists() && !folder.store().exists() && !folder.has_started(), "{steps}");
            assert!(dir.path().join("log.damaged-1").exists() && !dir.path().join("log.damaged-2").exists());
        }
    }

    #[test]
    fn what_the_new_node_has_is_never_set_aside() {
        let (_dir, folder) = damaged();
        folder.write_identity(&identity(4)).unwrap();
        assert!(folder.complete_replacement(&identity(4)).unwrap().is_empty());
        assert!(folder.log().exists() && folder.store().exists());
    }

    #[test]
    fn a_corrupt_marker_is_an_error() {
        let (dir, folder) = damaged();
        let path = dir.path().join(FILE);
        let text = std::fs::read_to_string(&path).unwrap();
        for damaged in [text.replace("node 3", "node 2"), text[..9].to_string(), String::new()] {
            std::fs::write(&path, damaged).unwrap();
            assert!(matches!(folder.replacement(), Err(Error::Corrupt { what: "replacement", .. })));
        }
    }
}
