//! Lets something outside the database own the text of its schema, such as the file that `vivarium dev` serves.
//!
//! Invariant: every change of the text asks the owner before it begins, whichever way it comes.

use super::{Error, applied};
use crate::database::Database;
use std::sync::Arc;

/// Judges a change from the applied text, the first argument, to the next one. The error is a message for the caller.
pub type SchemaOwner = Arc<dyn Fn(&str, &str) -> Result<(), String> + Send + Sync>;

impl Database {
    /// Makes the schema changes that begin on this node ask `owner` first. The first owner stays.
    pub fn set_schema_owner(&self, owner: SchemaOwner) {
        self.inner.lasting.schema_owner.get_or_init(|| owner);
    }

    /// # Errors
    /// The message of the owner, if it refuses the change.
    pub(crate) fn ask_schema_owner(&self, applied: &str, next: &str) -> Result<(), String> {
        let owner = self.inner.lasting.schema_owner.get().filter(|_| applied != next);
        owner.map_or(Ok(()), |owner| owner(applied, next))
    }

    /// As [`Database::ask_schema_owner`], for a change of the newest schema.
    pub(super) async fn ask_schema_owner_now(&self, next: &str) -> Result<(), Error> {
        if self.inner.lasting.schema_owner.get().is_none() {
            return Ok(());
        }
        let catalog = applied(self.node(), self.id()).await?;
        self.ask_schema_owner(&catalog.sdl, next).map_err(Error::Refused)
    }
}
