//! Tracks corruption found in an open store, and the marker file that quarantines a store.
//!
//! Tables are verified as they are read, so corruption may surface long after opening.

use crate::disk::{io, write_atomically};
use crate::runtime::mutant;
use crate::{Error, Result};
use std::future::Future;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::watch;

/// The quarantine marker, which holds the reason. Its name is part of the on-disk format.
const QUARANTINE_FILE: &str = "condemned";

/// The first corruption that a read found. Clones share it.
#[derive(Clone)]
pub(super) struct CorruptionFlag {
    found: Arc<watch::Sender<Option<String>>>,
}

impl CorruptionFlag {
    pub fn none() -> CorruptionFlag {
        CorruptionFlag { found: Arc::new(watch::Sender::new(None)) }
    }

    /// Records a read error if it indicates corruption.
    pub fn record(&self, error: &Error) {
        if !matches!(error, Error::Corrupt { .. }) || mutant("corrupt-row-treated-as-absent") {
            return;
        }
        let is_first = self.found.send_if_modified(|found| {
            let is_first = found.is_none();
            found.get_or_insert_with(|| error.to_string());
            is_first
        });
        if is_first {
            tracing::error!(%error, "the store is corrupt");
        }
    }

    /// The description of the first corruption.
    pub fn found(&self) -> Option<String> {
        self.found.borrow().clone()
    }

    /// Resolves on the first corruption, or to `None` if the store closes first. Does not keep the store open.
    pub fn wait(&self) -> impl Future<Output = Option<String>> + Send + use<> {
        let mut found = self.found.subscribe();
        async move { found.wait_for(Option::is_some).await.ok().and_then(|found| found.clone()) }
    }
}

/// Durably quarantines the store in `dir`.
pub(super) fn mark_corrupt(dir: &Path, reason: &str) -> Result<()> {
    write_atomically(&marker_path(dir), reason.as_bytes())
}

/// Refuses a quarantined store.
pub(super) fn check_quarantine(dir: &Path) -> Result<()> {
    let path = marker_path(dir);
    match std::fs::read_to_string(&path) {
        Ok(reason) => {
            let detail = format!("it was quarantined: {reason}");
            Err(Error::Corrupt { what: "store", path: dir.into(), detail })
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(io("read", &path)(error)),
    }
}

fn marker_path(dir: &Path) -> PathBuf {
    dir.join(QUARANTINE_FILE)
}
