//! Atomically replaces a corrupt log with a rebuilt one.
//!
//! Invariant: once it is named `log.made`, the new log is complete and durable, and the replacement is committed.

use super::DataFolder;
use crate::Result;
use crate::disk::{io, set_aside, sync_folder};
use std::path::PathBuf;

const STAGING_LOG: &str = "log.new";
const COMMITTED_LOG: &str = "log.made";

impl DataFolder {
    /// Returns the path at which to build the new log, after deleting an earlier attempt.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn begin_log(&self) -> Result<PathBuf> {
        let making = self.dir.join(STAGING_LOG);
        self.remove(&making)?;
        Ok(making)
    }
    /// Installs the new log, which must be complete and durable.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn install_log(&self) -> Result<()> {
        let making = self.dir.join(STAGING_LOG);
        std::fs::rename(&making, self.dir.join(COMMITTED_LOG)).map_err(io("rename", &making))?;
        sync_folder(&self.dir)?;
        self.complete_log()
    }
    /// Completes an interrupted installation.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn complete_log(&self) -> Result<()> {
        let (made, log) = (self.dir.join(COMMITTED_LOG), self.log());
        if !made.exists() {
            return Ok(());
        }
        if log.exists() {
            let aside = set_aside(&log)?;
            tracing::warn!(aside = %aside.display(), "the corrupt log is set aside");
        }
        std::fs::rename(&made, &log).map_err(io("rename", &made))?;
        sync_folder(&self.dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::scratch;

    #[test]
    fn an_installation_interrupted_at_any_step_completes() {
        // Crash after the commit point, after the old log was set aside, and after the last step.
        for steps in 0..3 {
            let dir = scratch();
            let folder = DataFolder::open(dir.path()).unwrap();
            std::fs::create_dir(folder.log()).unwrap();
            let making = folder.begin_log().unwrap();
            std::fs::create_dir(&making).unwrap();
            std::fs::write(making.join("word"), "new").unwrap();
            if steps < 2 {
                std::fs::rename(&making, dir.path().join(COMMITTED_LOG)).unwrap();
            }
            match steps {
                0 => folder.complete_log().unwrap(),
                1 => {
                    set_aside(&folder.log()).unwrap();
                    folder.complete_log().unwrap();
                }
                _ => folder.install_log().unwrap(),
            }
            folder.complete_log().unwrap();
            assert_eq!(std::fs::read_to_string(folder.log().join("word")).unwrap(), "new");
            assert!(dir.path().join("log.damaged-1").exists() && !dir.path().join("log.damaged-2").exists());
        }
    }
}
