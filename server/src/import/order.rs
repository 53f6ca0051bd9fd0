//! Keeps the order of a file: the server reserves a place for each row before the batches are sent.

use super::send::{BatchError, Sender};
use super::source::SourceIdentity;
use sha2::{Digest, Sha256};
use vivarium_import::read::Reading;
use vivarium_schema::bulk::{OnConflict, RunFile, RunStep, RunToken};
use vivarium_schema::catalog::Collection;
use vivarium_schema::hex;

/// What keeps the rows of a file in order.
#[derive(Clone, Default)]
pub struct Order {
    /// The run whose places they take.
    pub run: Option<RunToken>,
    /// Some ids or numbers are drawn on arrival, so a batch must wait for the one before it.
    pub needs_turns: bool,
}

impl Order {
    /// Begins the run of a file. An earlier run's spelling of the titles goes into `reading`.
    ///
    /// # Errors
    /// When the server fails. No record is written.
    pub fn begin(
        sender: &Sender<'_>,
        collection: &Collection,
        identity: &SourceIdentity,
        reading: &mut Reading,
    ) -> Result<Order, BatchError> {
        let survey = &reading.survey;
        if survey.rows == 0 {
            return Ok(Order::default());
        }
        let filled = |name: &str| survey.filled.get(name).copied().unwrap_or(0);
        let names = collection.fields.iter().filter(|field| field.auto_increment.is_some()).map(|field| &field.name);
        let drawn: Vec<&String> = names.filter(|name| filled(name) < survey.rows).collect();
        // Rows that meet existing records would use up numbers for nothing.
        // Those with ids of their own have no place.
        let is_new = sender.on_conflict == OnConflict::Refuse && filled("id") == 0;
        let is_reserved = |name: &&String| is_new && filled(name) == 0;
        let step = RunStep::Begin(RunFile {
            rows: survey.rows,
            ends: survey.ends.map(|content| hex(&content)),
            numbered: drawn.iter().copied().filter(is_reserved).cloned().collect(),
            titles: reading.hashed_titles(),
        });
        let file = hex(&Sha256::digest(&identity.source)[..16]);
        let state = sender.step(&file, step)?;
        reading.hash_titles_as(&state.titles);
        let needs_turns = state.token.is_none() || drawn.iter().any(|name| !state.numbered.contains(name));
        Ok(Order { run: state.token.map(|token| RunToken { file, token }), needs_turns })
    }

    /// Ends the run, once every row is written or rejected.
    ///
    /// # Errors
    /// When the server fails.
    pub fn end(&self, sender: &Sender<'_>) -> Result<(), BatchError> {
        let Some(RunToken { file, token }) = &self.run else { return Ok(()) };
        sender.step(file, RunStep::End(*token)).map(drop)
    }
}
