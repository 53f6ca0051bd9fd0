//! Sends one batch, with retries, and returns the result of each row.

use super::batch::BatchRow;
use crate::client::{Client, Response};
use crate::terminal::{CliError, Exit};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::fmt::Write;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use tokio::runtime::Handle;
use vivarium_schema::database::bulk::{BulkBatch, BulkRefusal, BulkRow, BulkWritten, OnConflict, Stage};
use vivarium_schema::{Code, Database};

/// Attempts per batch: with the backoff below, about a minute of downtime.
const TRIES_MAX: u32 = 12;
const WAIT_FIRST: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(10);
/// Attempts after which the outage is reported to the user.
const TRIES_QUIET: u32 = 4;

const NOT_FOUND: u16 = 404;
const PAYLOAD_TOO_LARGE: u16 = 413;

/// How batches reach the database.
pub enum Destination {
    /// Over HTTP.
    Server(Client),
    /// In process, on this runtime, while the session is valid.
    InProcess(Database, vivarium_schema::Session, Handle),
}

/// Sends batches of one collection.
pub struct Sender<'a> {
    /// The destination.
    pub destination: &'a Destination,
    /// The collection's type name.
    pub collection: &'a str,
    /// How to treat existing records with different values.
    pub on_conflict: OnConflict,
    /// Interrupts the backoff when another sender fails.
    pub cancel: &'a CancelFlag,
}

/// The result of a batch.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BatchResult {
    /// Records that were created.
    pub created: u64,
    /// Records that already existed.
    pub there: u64,
    /// Existing records with different values.
    #[serde(default)]
    pub differ: u64,
    /// Records that were updated.
    pub updated: u64,
    /// Rejected rows.
    pub refused: Vec<RowRefusal>,
    /// Rows that refer to missing records.
    pub waiting: Vec<RowRefusal>,
}

/// Why a row was not written, or only partly.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RowRefusal {
    /// Its index in the batch.
    pub row: usize,
    /// The field, dotted.
    pub field: String,
    /// What is wrong.
    pub message: String,
    /// The collection of the missing record; empty if unknown.
    #[serde(default)]
    pub missing: Option<String>,
    /// The record exists, but lacks some of its relations.
    pub begun: bool,
}

/// Why a batch was not written.
#[derive(Debug)]
pub enum SendError {
    /// The batch is too large; none of it was written.
    TooLarge(String),
    /// Nothing can be sent any more.
    Fatal(CliError),
}

#[derive(Deserialize)]
struct Refused {
    errors: Vec<RefusedError>,
}

#[derive(Deserialize)]
struct RefusedError {
    message: String,
    #[serde(default)]
    extensions: RefusedExtensions,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RefusedExtensions {
    code: String,
    retryable: bool,
}

impl Sender<'_> {
    /// Sends rows as one transaction and returns once the valid ones are durable. Idempotent.
    ///
    /// # Errors
    /// When the whole batch fails.
    pub fn send(&self, rows: &[BatchRow], stage: Stage) -> Result<BatchResult, SendError> {
        let client = match self.destination {
            Destination::Server(client) => client,
            Destination::InProcess(database, session, tasks) => {
                let checked = tasks.block_on(database.recheck_admin(session));
                checked.map_err(|failure| SendError::Fatal(CliError::new(Exit::Refused, failure.message)))?;
                return self.write(database, tasks, rows, stage);
            }
        };
        let body = self.body(rows, stage);
        with_retries(client, self.cancel, || client.import(body.as_bytes()))
    }

    fn body(&self, rows: &[BatchRow], stage: Stage) -> String {
        let head = serde_json::json!({ "collection": self.collection, "onConflict": self.on_conflict, "stage": stage });
        let mut body = head.to_string();
        body.pop();
        body.push_str(",\"rows\":[");
        for (at, row) in rows.iter().enumerate() {
            let comma = if at > 0 { "," } else { "" };
            let known = row.source.as_ref().map(|known| serde_json::json!(known).to_string());
            let known = known.as_deref().map_or("", |known| known.trim_matches(['{', '}']));
            let source = if known.is_empty() { String::new() } else { format!("{known},") };
            let part = if row.part > 0 { format!("\"part\":{},", row.part) } else { String::new() };
            write!(body, "{comma}{{{source}{part}\"begun\":{},\"record\":{}}}", row.begun, row.record)
                .expect("a string takes everything");
        }
        body.push_str("]}");
        body
    }

    /// Writes rows in process.
    fn write(
        &self,
        database: &Database,
        tasks: &Handle,
        rows: &[BatchRow],
        stage: Stage,
    ) -> Result<BatchResult, SendError> {
        let row = |sent: &BatchRow| BulkRow {
            source: sent.source.as_ref().map(|known| known.source.clone()),
            seen_as: sent.source.as_ref().and_then(|known| known.seen_as.clone()),
            kept_as: sent.source.as_ref().and_then(|known| known.kept_as.clone()),
            begun: sent.begun,
            part: sent.part,
            record: serde_json::from_str(&sent.record).expect("a row on its way is JSON"),
        };
        let rows = rows.iter().map(row).collect();
        let batch = BulkBatch { collection: self.collection.to_owned(), on_conflict: self.on_conflict, stage, rows };
        match tasks.block_on(database.bulk_write(&batch)) {
            Ok(written) => Ok(written.into()),
            Err(failure) if failure.code == Code::QueryTooComplex => Err(SendError::TooLarge(failure.message)),
            Err(failure) => Err(SendError::Fatal(CliError::new(Exit::Refused, failure.message))),
        }
    }
}

/// Posts a batch until the server has written or refused it, and returns its answer.
///
/// # Errors
/// When the whole batch fails.
pub fn with_retries<T: DeserializeOwned>(
    client: &Client,
    cancel: &CancelFlag,
    post: impl Fn() -> Result<Response, CliError>,
) -> Result<T, SendError> {
    let mut wait = WAIT_FIRST;
    for tried in 1.. {
        let (failure, pause) = match post() {
            Ok(answer) if answer.status == NOT_FOUND => return Err(not_understood(client, answer.status)),
            Ok(answer) => {
                // GraphQL errors also come with status 200.
                if answer.status == 200
                    && let Ok(written) = serde_json::from_slice(&answer.body)
                {
                    return Ok(written);
                }
                let refused: Result<Refused, _> = serde_json::from_slice(&answer.body);
                let error = refused.ok().and_then(|refused| refused.errors.into_iter().next());
                let Some(error) = error else { return Err(not_understood(client, answer.status)) };
                if answer.status == PAYLOAD_TOO_LARGE || error.extensions.code == "QUERY_TOO_COMPLEX" {
                    return Err(SendError::TooLarge(error.message));
                }
                let failure = CliError::new(Exit::Refused, error.message);
                if !error.extensions.retryable && error.extensions.code != "TRANSACTION_CONFLICT" {
                    return Err(SendError::Fatal(failure));
                }
                (failure, answer.retry_after.map_or(wait, Duration::from_secs))
            }
            Err(failure) => (failure, wait),
        };
        if tried >= TRIES_MAX || cancel.wait(pause.min(WAIT_MAX)) {
            return Err(SendError::Fatal(failure));
        }
        if tried == TRIES_QUIET {
            crate::terminal::output::print_info(&format!("{failure} Retrying for a minute."));
        }
        wait = (wait * 2).min(WAIT_MAX);
    }
    unreachable!("the tries are counted above")
}

fn not_understood(client: &Client, status: u16) -> SendError {
    let message = format!(
        "{} returned status {status} and does not look like a server of this release. Use the server's own release of vivarium.",
        client.url()
    );
    SendError::Fatal(CliError::new(Exit::Unreachable, message))
}

impl From<BulkWritten> for BatchResult {
    fn from(written: BulkWritten) -> BatchResult {
        let refusals = |refusals: Vec<BulkRefusal>| refusals.into_iter().map(RowRefusal::from).collect();
        let BulkWritten { created, there, differ, updated, refused, waiting } = written;
        BatchResult { created, there, differ, updated, refused: refusals(refused), waiting: refusals(waiting) }
    }
}

impl From<BulkRefusal> for RowRefusal {
    fn from(refusal: BulkRefusal) -> RowRefusal {
        let BulkRefusal { row, field, message, missing, begun, .. } = refusal;
        RowRefusal { row, field, message, missing, begun }
    }
}

/// Set once, when nothing more should be sent.
#[derive(Default)]
pub struct CancelFlag {
    set: Mutex<bool>,
    changed: Condvar,
}

impl CancelFlag {
    /// Stops all senders.
    pub fn set(&self) {
        *self.set.lock().unwrap_or_else(PoisonError::into_inner) = true;
        self.changed.notify_all();
    }

    /// Whether it is set.
    pub fn is_set(&self) -> bool {
        *self.set.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits, and returns early with true when it is set.
    pub fn wait(&self, pause: Duration) -> bool {
        let set = self.set.lock().unwrap_or_else(PoisonError::into_inner);
        let waited = self.changed.wait_timeout_while(set, pause, |set| !*set);
        *waited.unwrap_or_else(PoisonError::into_inner).0
    }
}
