//! Replaces the store with one received from a peer. A crash between any two steps is recoverable.

use super::DataFolder;
use crate::Result;
use crate::disk::{io, sync_folder};
use std::path::Path;

impl DataFolder {
    /// Replaces the store with the incoming one. After a crash at any point, the same call completes it, or
    /// [`DataFolder::remove_leftovers`] if nothing is left to install.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn install(&self) -> Result<()> {
        let (store, incoming) = (self.store(), self.incoming());
        if store.exists() {
            self.remove(&self.replaced())?;
            std::fs::rename(&store, self.replaced()).map_err(io("rename", &store))?;
            // The first rename must be durable before the second.
            sync_folder(&self.dir)?;
        }
        std::fs::rename(&incoming, &store).map_err(io("rename", &incoming))?;
        sync_folder(&self.dir)?;
        self.remove(&self.replaced())
    }
    /// Deletes the incoming store.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn discard(&self) -> Result<()> {
        self.remove(&self.incoming())
    }
    /// Deletes a replaced store and a partially received one.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn remove_leftovers(&self) -> Result<()> {
        // If `store` is missing, the replaced store may be the only copy.
        if self.store().exists() {
            self.remove(&self.replaced())?;
        }
        self.remove(&self.incoming().with_extension("new"))
    }
    pub(super) fn remove(&self, dir: &Path) -> Result<()> {
        let trash = self.dir.join("removed");
        if trash.exists() {
            std::fs::remove_dir_all(&trash).map_err(io("delete", &trash))?;
        }
        if !dir.exists() {
            return Ok(());
        }
        // Rename first: a half-deleted folder must not be mistaken for a store.
        std::fs::rename(dir, &trash).map_err(io("rename", dir))?;
        sync_folder(&self.dir)?;
        std::fs::remove_dir_all(&trash).map_err(io("delete", &trash))?;
        sync_folder(&self.dir)
    }
}
