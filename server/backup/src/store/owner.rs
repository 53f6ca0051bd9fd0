//! The object `owner`, which names the one cluster whose backups a folder in a store has.
//!
//! Invariant: no backup is written under the name of such a folder. A store allows that, and one would hide the other.

use super::{Existing, Object, Outcome};
use crate::{Error, ErrorKind, Location, Result};

const NAME: &str = "owner";
/// Ample for the id of a cluster.
const BYTES_MAX: usize = 256;

/// Marks a folder in a store as that of a cluster, unless it is marked. Does nothing to a local folder.
///
/// # Errors
/// `Refused` if it belongs to another cluster; `Usage` if an object has its name; a failure of the store.
pub fn claim(dir: &Location, cluster: &str) -> Result<()> {
    let Some(folder) = dir.object() else { return Ok(()) };
    let marker = folder.join(NAME);
    let mut owner = marker.read(BYTES_MAX)?;
    if owner.is_none() {
        if folder.key.contains('/') && is_hidden(folder)? {
            let message = format!("{} is an object, not a directory. Choose another prefix.", folder.url().display());
            return Err(Error::new(ErrorKind::Usage, message));
        }
        let mark = |existing| marker.store.put(&marker.key, cluster.as_bytes(), existing);
        match mark(Existing::Keep) {
            // A series needs no conditional writes. Without them, two clusters that begin in the same instant may both
            // save one backup; the one whose mark was replaced is refused from then on.
            Err(error) if error.kind == ErrorKind::StoreRefused => mark(Existing::Replace)?,
            marked => marked?,
        };
        owner = marker.read(BYTES_MAX)?;
    }
    let owner = String::from_utf8_lossy(owner.as_deref().unwrap_or_default());
    if owner == cluster {
        return Ok(());
    }
    let message = format!(
        "{} has the backups of another cluster, {owner:?}, and this one is {cluster:?}. Nothing was saved or deleted. \
         Give each cluster its own prefix, also one that was restored.",
        dir.display()
    );
    Err(Error::new(ErrorKind::Refused, message))
}

/// Fails unless the store of a claimed folder refuses to replace an object when told so. Some ignore the condition.
///
/// # Errors
/// `StoreRefused` for such a store; any other failure of it.
pub fn check_exclusion(dir: &Location, cluster: &str) -> Result<()> {
    let Some(marker) = dir.object().map(|folder| folder.join(NAME)) else { return Ok(()) };
    if marker.store.put(&marker.key, cluster.as_bytes(), Existing::Keep)? == Outcome::Taken {
        return Ok(());
    }
    let message = format!(
        "The store of {} ignores the header If-None-Match, so two writers could corrupt a continuous backup there. \
         Take single backups with `vivarium backup --keep`, or choose a store with conditional writes: \
         docs/operating/object-storage.md lists them.",
        dir.display()
    );
    Err(Error::new(ErrorKind::StoreRefused, message))
}

/// Whether a key is the name of a claimed folder.
pub(crate) fn is_claimed(folder: &Object) -> Result<bool> {
    folder.join(NAME).exists()
}

/// Fails if a single backup under this key would hide a claimed folder, or pass for one of its own objects.
pub(crate) fn check_unclaimed(object: &Object) -> Result<()> {
    let (parent, name) = object.key.rsplit_once('/').unwrap_or_default();
    let parent = Object { store: object.store.clone(), key: parent.to_owned() };
    let is_numbered = name.split_once('.').is_some_and(|(stem, _)| stem.parse::<u64>().is_ok());
    let problem = if is_claimed(object)? {
        "is the directory"
    } else if (is_numbered || name == NAME) && is_claimed(&parent)? {
        "is reserved in the directory"
    } else {
        return Ok(());
    };
    let message = format!(
        "{} {problem} of a continuous backup or of --keep. Nothing was saved: give a single backup another name.",
        object.url().display()
    );
    Err(Error::new(ErrorKind::Usage, message))
}

/// Whether an object has the name of a folder. It lies outside the folder, so a key for that prefix may not read it.
fn is_hidden(folder: &Object) -> Result<bool> {
    match folder.exists() {
        Err(error) if error.kind == ErrorKind::StoreRefused => Ok(false),
        exists => exists,
    }
}
