//! Reports damage in a data folder that a start would repair or refuse.

use super::log_loss::lost_log;
use crate::Result;
use crate::options::NodeOptions;
use vivarium_storage::wal::GROUP;
use vivarium_storage::{DataFolder, Error, Store, Wal};

/// Lists the damage in a closed data folder, one sentence each. Tables are not read in full: see
/// [`vivarium_storage::Snapshot::verify`]. Torn tails are truncated, as on startup.
///
/// # Errors
/// Data folder errors, other than damage.
pub fn inspect(options: &NodeOptions) -> Result<Vec<String>> {
    let folder = DataFolder::open(&options.dir)?;
    let (log, store) = (folder.log(), folder.store());
    let mut damage = if Wal::exists(&log)? { Wal::salvage(&log, GROUP)?.damage().to_vec() } else { Vec::new() };
    if damage.is_empty() {
        damage.extend(lost_log(&folder, options)?);
    }
    match store.exists().then(|| Store::open(&store, options.store.clone())) {
        Some(Err(error @ Error::Corrupt { .. })) => damage.push(error.to_string()),
        Some(Err(error)) => return Err(error.into()),
        Some(Ok(_)) | None => {}
    }
    Ok(damage)
}
