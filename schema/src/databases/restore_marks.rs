//! What a restore writes into the databases of its new data folder.

use super::Databases;
use crate::database::registry;
use crate::horizon::hold;
use vivarium_consensus::Error;
use vivarium_storage::{Mutation, Snapshot};

impl Databases {
    /// The writes that put all databases of a restored store on hold, so that they keep their expired data for a day.
    ///
    /// # Errors
    /// Storage errors.
    pub fn restore_marks(snapshot: &Snapshot, now_micros: u64) -> Result<Vec<Mutation>, Error> {
        let kept = registry::all_in(snapshot)?.into_iter().filter(|info| !info.purging);
        Ok(kept.map(|info| hold::mark(info.id, now_micros)).collect())
    }
}
