//! Compares the number of rows of a table that may have changed without a trace in the WAL.
//!
//! `SET LOGGED` sends all rows, so those deleted while the table was unlogged remain here. So does the old key of an
//! update without a replica identity. An attached partition has rows that were never sent. Each changes the count.

use super::position;
use super::psql::unexpected;
use super::replay::Replay;
use crate::client::Client;
use crate::terminal::{CliError, Exit};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use vivarium_schema::bulk::{Action, CLEAR_MAX};
use vivarium_sql::dump::{IMPORTED_ID_MAX, Name, Shape, TableMapping};
use vivarium_storage::DocumentId;

/// The pause after a recount. It doubles while a table changes during each of them.
const PAUSE_MIN: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// When rows may be counted next.
pub struct Schedule {
    next: Instant,
    pause: Duration,
}

impl Schedule {
    /// At once.
    pub fn new() -> Schedule {
        Schedule { next: Instant::now(), pause: PAUSE_MIN }
    }

    /// Whether the pause is over.
    pub fn is_due(&self) -> bool {
        Instant::now() >= self.next
    }
}

impl Replay<'_> {
    /// Counts the rows of the suspect tables on both sides. One that changes meanwhile stays suspect.
    ///
    /// # Errors
    /// When the numbers differ, or either server fails.
    pub fn recount(&mut self) -> Result<(), CliError> {
        if self.survey.suspects().is_empty() {
            return Ok(());
        }
        self.catch_up()?;
        for (name, from) in self.survey.suspects() {
            self.recount_table(&name, &from)?;
        }
        let is_done = self.survey.suspects().is_empty();
        let pause = if is_done { PAUSE_MIN } else { PAUSE_MAX.min(self.recounts.pause * 2) };
        self.recounts = Schedule { next: Instant::now() + pause, pause };
        Ok(())
    }

    fn recount_table(&mut self, name: &Name, from: &str) -> Result<(), CliError> {
        let before = self.survey.versions(name);
        let [there] = self.follower.psql.row(&format!("SELECT count(*) FROM {from}"))?;
        let there: u64 = there.parse().map_err(|_| unexpected(&there))?;
        self.touched = Some(BTreeSet::new());
        self.catch_up()?;
        let touched = self.touched.take().unwrap_or_default();
        let at = self.mapping.find(name).filter(|at| !touched.contains(at) && before == self.survey.versions(name));
        let Some(table) = at.map(|at| &self.mapping.tables[at]) else { return Ok(()) };
        let client = self.follower.client;
        let own = if table.shape == Shape::Links { 0 } else { count(client, table, Some(IMPORTED_ID_MAX))? };
        let here = count(client, table, None)?.saturating_sub(own);
        let expires = self.mapping.catalog().collections.iter().any(|collection| collection.ttl.is_some());
        if here > there || (here < there && !expires) {
            let message = format!(
                "The table {name} has {there} rows at the source, and {here} here. It was written while it was unlogged or had no \
                 replica identity, a partition with rows was attached, or records were deleted here.\n--follow --restart copies all \
                 rows again."
            );
            return Err(CliError::new(Exit::Refused, message));
        }
        self.survey.acquit(name);
        self.follower.layout.set(Some(self.survey.layout.clone()))
    }
}

/// The number of a table's records after an id, or of its links.
///
/// # Errors
/// When the request fails.
pub fn count(client: &Client, table: &TableMapping, after: Option<DocumentId>) -> Result<u64, CliError> {
    let field = table.reference_fields().next().filter(|_| table.shape == Shape::Links).cloned();
    let action = Action::Count { field, after: after.map(|id| table.global_id(id).to_string()), first: CLEAR_MAX };
    let mut count = 0;
    position::pages(client, None, table.step(action), |page| count += page.count.unwrap_or(0))?;
    Ok(count)
}
