//! What is damaged in a data folder before a start repairs it, or refuses it.

use super::log_loss::lost_log;
use crate::Result;
use crate::options::NodeOptions;
use vivarium_storage::wal::GROUP;
use vivarium_storage::{DataFolder, Error, Store, Wal};

/// Says what is damaged in a data folder that no process has open, a sentence each. Tables are not read in full: see
/// [`vivarium_storage::Snapshot::verify`]. What a start cuts off after a crash is cut off here too.
///
/// # Errors
/// Those of the folder, other than damage.
pub fn inspect(options: &NodeOptions) -> Result<Vec<String>> {
    let folder = DataFolder::open(&options.dir)?;
    let (log, store) = (folder.log(), folder.store());
    let mut damage = if Wal::is_there(&log)? { Wal::salvage(&log, GROUP)?.damage().to_vec() } else { Vec::new() };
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
