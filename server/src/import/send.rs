//! Sends one batch, with retries, and returns the result of each row.

use super::batch::BatchRow;
use super::error::ImportError;
use crate::client::{Client, Response};
use crate::terminal::{CliError, Exit};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::fmt::Write;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use tokio::runtime::Handle;
use vivarium_schema::bulk::{
    Bulk, BulkBatch, BulkRefusal, BulkRow, BulkWritten, OnConflict, RunRequest, RunState, RunStep, RunToken, Stage,
};
use vivarium_schema::{ApiError, Code, Database};
use vivarium_storage::runtime::mutant;

/// Attempts per batch: with the backoff below, about a minute of downtime.
const TRIES_MAX: u32 = 12;
const WAIT_FIRST: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(10);
/// Attempts after which the outage is reported to the user.
const TRIES_QUIET: u32 = 4;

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
    /// The run whose places the rows take.
    pub run: Option<RunToken>,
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
    /// Password hashes that were not used, because their users already existed.
    #[serde(default)]
    pub unused_hashes: u64,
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
    /// `--on-conflict update` would let the row through.
    #[serde(default)]
    pub is_conflict: bool,
}

/// Why a request has no result. An earlier attempt at it may have committed.
#[derive(Debug)]
pub enum SendError {
    /// The batch is too large.
    TooLarge(String),
    /// Nothing can be sent any more.
    Fatal(CliError),
}

/// As [`SendError`], for either destination.
#[derive(Debug)]
pub enum BatchError {
    /// The batch is too large.
    TooLarge(String),
    /// Nothing can be sent any more.
    Fatal(ImportError),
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
#[serde(default, rename_all = "camelCase")]
struct RefusedExtensions {
    code: String,
    /// Only a Vivarium server sets it.
    request_id: Option<String>,
    retryable: bool,
}

impl Sender<'_> {
    /// Sends rows as one transaction and returns once the valid ones are durable. Idempotent.
    ///
    /// # Errors
    /// When the whole batch fails.
    pub fn send(&self, rows: &[BatchRow], stage: Stage) -> Result<BatchResult, BatchError> {
        let client = match self.destination {
            Destination::Server(client) => client,
            Destination::InProcess(database, session, tasks) => {
                tasks.block_on(Bulk::of(database).recheck_admin(session))?;
                return self.write(database, tasks, rows, stage);
            }
        };
        let body = self.body(rows, stage);
        Ok(with_retries(client, self.cancel, || client.import(body.as_bytes()))?)
    }

    /// Begins or ends the run of a file.
    ///
    /// # Errors
    /// When the server fails.
    pub fn step(&self, file: &str, step: RunStep) -> Result<RunState, BatchError> {
        let request = RunRequest { collection: self.collection.to_owned(), file: file.to_owned(), step };
        let client = match self.destination {
            Destination::Server(client) => client,
            Destination::InProcess(database, _, tasks) => return Ok(tasks.block_on(Bulk::of(database).run(&request))?),
        };
        let body = serde_json::to_vec(&request).expect("texts and numbers have a JSON form");
        Ok(with_retries(client, self.cancel, || client.import_run(&body))?)
    }

    fn body(&self, rows: &[BatchRow], stage: Stage) -> String {
        let head = serde_json::json!({ "collection": self.collection, "onConflict": self.on_conflict, "stage": stage });
        let mut body = head.to_string();
        body.pop();
        if let Some(run) = &self.run {
            write!(body, ",\"run\":{}", serde_json::json!(run)).expect("a string takes everything");
        }
        body.push_str(",\"rows\":[");
        for (at, row) in rows.iter().enumerate() {
            body.push_str(if at > 0 { ",{" } else { "{" });
            if let Some(known) = &row.source {
                body.push_str(serde_json::to_string(known).expect("texts have a JSON form").trim_matches(['{', '}']));
                body.push(',');
            }
            if row.part > 0 {
                write!(body, "\"part\":{},", row.part).expect("a string takes everything");
            }
            if self.run.is_some() {
                write!(body, "\"place\":{},", row.place).expect("a string takes everything");
            }
            body.push_str(if row.begun { "\"begun\":true,\"record\":" } else { "\"record\":" });
            body.push_str(&row.record);
            body.push('}');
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
    ) -> Result<BatchResult, BatchError> {
        let row = |sent: &BatchRow| BulkRow {
            source: sent.source.as_ref().map(|known| known.source.clone()),
            seen_as: sent.source.as_ref().and_then(|known| known.seen_as.clone()),
            kept_as: sent.source.as_ref().and_then(|known| known.kept_as.clone()),
            begun: sent.begun,
            part: sent.part,
            place: Some(sent.place),
            record: serde_json::from_str(&sent.record).expect("a row on its way is JSON"),
        };
        let rows = rows.iter().map(row).collect();
        let (collection, run) = (self.collection.to_owned(), self.run.clone());
        let batch = BulkBatch { collection, on_conflict: self.on_conflict, stage, run, rows };
        Ok(tasks.block_on(Bulk::of(database).write(&batch))?.into())
    }
}

/// Posts a batch until the server has written or refused it, and returns its answer. An answer that is not the
/// server's own, such as a proxy's, says nothing about the batch, which is therefore sent again.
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
            Ok(answer) => {
                // GraphQL errors also come with status 200.
                if answer.status == 200
                    && let Ok(written) = serde_json::from_slice(&answer.body)
                {
                    return Ok(written);
                }
                (retried(client, &answer)?, answer.retry_after.map_or(wait, Duration::from_secs))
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

/// The failure of an answer after which the request is sent again.
///
/// # Errors
/// When sending it again cannot help.
fn retried(client: &Client, answer: &Response) -> Result<CliError, SendError> {
    let refused: Option<Refused> = serde_json::from_slice(&answer.body).ok();
    let error = refused.and_then(|refused| refused.errors.into_iter().next());
    let Some(error) = error.filter(|error| error.extensions.request_id.is_some()) else {
        let message = format!(
            "{} returned status {}, and the response is not from a server of this release. The request may have taken \
             effect.",
            client.url(),
            answer.status
        );
        return match answer.status {
            PAYLOAD_TOO_LARGE => Err(SendError::TooLarge(message)),
            _ if mutant("import-gives-up-at-a-proxy") => {
                Err(SendError::Fatal(CliError::new(Exit::Unreachable, message)))
            }
            _ => Ok(CliError::new(Exit::Unreachable, message)),
        };
    };
    if answer.status == PAYLOAD_TOO_LARGE || error.extensions.code == "QUERY_TOO_COMPLEX" {
        return Err(SendError::TooLarge(error.message));
    }
    let failure = CliError::new(Exit::Refused, error.message);
    if error.extensions.retryable || error.extensions.code == "TRANSACTION_CONFLICT" {
        Ok(failure)
    } else {
        Err(SendError::Fatal(failure))
    }
}

impl From<SendError> for BatchError {
    fn from(error: SendError) -> BatchError {
        match error {
            SendError::TooLarge(reason) => BatchError::TooLarge(reason),
            SendError::Fatal(failure) => BatchError::Fatal(failure.into()),
        }
    }
}

impl From<ApiError> for BatchError {
    fn from(failure: ApiError) -> BatchError {
        match failure.code {
            Code::QueryTooComplex => BatchError::TooLarge(failure.message),
            _ => BatchError::Fatal(ImportError::Database(Box::new(failure))),
        }
    }
}

impl From<BatchError> for ImportError {
    fn from(error: BatchError) -> ImportError {
        match error {
            BatchError::TooLarge(reason) => CliError::new(Exit::Refused, reason).into(),
            BatchError::Fatal(failure) => failure,
        }
    }
}

impl From<BulkWritten> for BatchResult {
    fn from(written: BulkWritten) -> BatchResult {
        let refusals = |refusals: Vec<BulkRefusal>| refusals.into_iter().map(RowRefusal::from).collect();
        let BulkWritten { created, there, differ, updated, unused_hashes, refused, waiting } = written;
        BatchResult {
            created,
            there,
            differ,
            updated,
            unused_hashes,
            refused: refusals(refused),
            waiting: refusals(waiting),
        }
    }
}

impl From<BulkRefusal> for RowRefusal {
    fn from(refusal: BulkRefusal) -> RowRefusal {
        let BulkRefusal { row, field, message, missing, begun, is_conflict, .. } = refusal;
        RowRefusal { row, field, message, missing, begun, is_conflict }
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
