//! Makes a data folder from a backup file, or from a continuous backup as of a moment.
//!
//! Invariant: the folder is created only if every byte that was needed is intact.

use crate::archive::Commits;
use crate::recovery_point::{self, LATEST, Target};
use crate::{Contents, DecodeError, Decoder, Decryption, Error, ErrorKind, Location, Result, clock_steps};
use std::iter;
use std::path::{Path, PathBuf};
use vivarium_consensus::{Error as NodeError, LoggedCommit, NodeOptions, restore_and_replay};
use vivarium_schema::Databases;
use vivarium_storage::{Error as Storage, Result as StorageResult, Store, Version};

/// What was restored from a continuous backup.
pub struct RestoredArchive {
    /// The snapshot on which the commits were replayed.
    pub snapshot: Contents,
    /// The moment whose state the folder has.
    pub version: Version,
    /// Set if commits may be missing: the whole log was asked for and ends inside a frame, or it ends before the target.
    pub warning: Option<String>,
}

/// Restores a backup file into the folder of `options`, and returns its contents.
///
/// # Errors
/// When the backup is incomplete, the folder is not empty, or the disk is full.
pub async fn restore_file(
    options: &NodeOptions,
    path: impl Into<Location>,
    decryption: &dyn Decryption,
) -> Result<Contents> {
    restore(options, &path.into(), decryption, &|_| Ok(()), &mut iter::empty()).await
}

/// Restores the continuous backup in `dir` as of `target`, or else as far as it reaches.
///
/// # Errors
/// As [`restore_file`], [`clock_steps::check_time`] and [`recovery_point::locate`].
pub async fn restore_archive(
    options: &NodeOptions,
    dir: impl Into<Location>,
    target: Option<Target>,
    decryption: &dyn Decryption,
) -> Result<RestoredArchive> {
    let dir: &Location = &dir.into();
    if let Some(Target::Time(time)) = target {
        clock_steps::check_time(dir, time)?;
    }
    let at = target.map(Target::version);
    let generation = recovery_point::locate(dir, at)?;
    let (head, mut log) = (recovery_point::open_log(&generation)?, recovery_point::open_log(&generation)?);
    let check = |snapshot: &Contents| recovery_point::check_pair(&generation, snapshot, &head);
    let snapshot = {
        let commits = Commits::new(&mut log, decryption, at.unwrap_or(LATEST));
        let mut commits = commits.map(|commit| commit.map_err(|fault| Error::unusable(&generation.log(), &fault)));
        restore(options, &generation.snapshot_file(), decryption, &check, &mut commits).await?
    };
    let warning = match target {
        None => recovery_point::fork_warning(dir, &generation)?.or(recovery_point::cut_warning(&generation, &log)),
        Some(Target::Commit(version)) => recovery_point::missing_commit_warning(&generation, &log, version),
        Some(Target::Time(_)) => None,
    };
    Ok(RestoredArchive { snapshot, version: at.unwrap_or(log.through()), warning })
}

/// Makes the folder of `options` from what a backup of `store` would hold.
///
/// # Errors
/// When the folder is not empty, or the disk is full.
pub async fn copy_store(options: &NodeOptions, store: Store) -> Result<()> {
    let restored = vivarium_consensus::restore(options, &mut store.snapshot().export_newest()).await;
    restored.map(drop).map_err(|error| folder_failure(&options.dir, &error))
}

/// Restores a snapshot that passes `check`, and replays commits on it. Returns the snapshot's contents.
async fn restore(
    options: &NodeOptions,
    file: &Location,
    decryption: &dyn Decryption,
    check: &(dyn Fn(&Contents) -> Result<()> + Sync),
    commits: &mut (dyn Iterator<Item = Result<LoggedCommit>> + Send),
) -> Result<Contents> {
    let aborted = |Error { kind, message }| Error::new(kind, format!("{message} Nothing was restored."));
    let failed = |fault: DecodeError| Error::unusable(file.path(), &fault);
    let (head, mut decoder) = Decoder::begin(file.open(decryption)?).map_err(failed).map_err(aborted)?;
    let mut reading = Contents::begin(head, decoder.raw().len());
    let mut next_chunk = || -> Result<Option<Vec<u8>>> {
        let chunk = decoder.next_chunk().map_err(failed)?;
        match &chunk {
            Some(chunk) => reading.take(chunk, decoder.raw().len()).map_err(failed)?,
            None => check(&reading.end().map_err(failed)?)?,
        }
        Ok(chunk)
    };
    let (mut snapshot_failure, mut log_failure) = (None, None);
    let restored = restore_and_replay(
        options,
        &mut divert(iter::from_fn(|| next_chunk().transpose()), &mut snapshot_failure),
        &mut divert(commits, &mut log_failure),
        &|snapshot| Databases::restore_marks(snapshot, options.runtime.now_micros()),
    )
    .await;
    if let Some(failure) = snapshot_failure.or(log_failure) {
        return Err(aborted(failure));
    }
    restored.map_err(|error| folder_failure(&options.dir, &error))?;
    reading.end().map_err(failed)
}

/// Keeps a failure of the input in `slot`, and aborts the restore with a storage error in its place.
fn divert<T>(
    items: impl Iterator<Item = Result<T>>,
    slot: &mut Option<Error>,
) -> impl Iterator<Item = StorageResult<T>> {
    items.map(move |item| {
        item.map_err(|failure| Storage::Corrupt {
            what: "backup",
            path: PathBuf::new(),
            detail: slot.insert(failure).message.clone(),
        })
    })
}

/// Converts an error of the target folder to a failure with advice.
fn folder_failure(dir: &Path, error: &NodeError) -> Error {
    let name = dir.display();
    match error {
        NodeError::Storage(Storage::Foreign { detail, .. }) => {
            let message = format!(
                "A restore needs a new or empty directory, and {name} is neither: {detail}. Nothing was changed. \
                 Choose another directory with --data."
            );
            Error::new(ErrorKind::Folder, message)
        }
        NodeError::Storage(Storage::Locked { .. }) => Error::new(
            ErrorKind::Folder,
            format!("The directory {name} is in use by another process. Nothing was changed."),
        ),
        error => {
            let message = format!("Cannot restore to {name}: {error}. The partial restore was deleted.");
            Error::new(ErrorKind::File, message)
        }
    }
}
