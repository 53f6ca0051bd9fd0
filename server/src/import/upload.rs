//! Imports an uploaded file inside the server, for the playground and HTTP-only clients.

use super::preview::{ImportParams, Question, camel};
use super::progress::ProgressOutput;
use super::read::RowProblem;
use super::rejects::Rejects;
use super::run::{ImportError, ImportOptions, Job, Summary, import};
use super::send::Destination;
use super::source::{ImportSource, SourceIdentity};
use bytes::Bytes;
use serde::Serialize;
use std::io::Cursor;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use vivarium_schema::{Catalog, Database, Session};
use vivarium_storage::runtime;

/// The result of importing a file.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UploadSummary {
    /// Records that were created.
    pub created: u64,
    /// Records that were there already.
    pub there: u64,
    /// Those of them that have other values.
    pub differ: u64,
    /// Records that got other values.
    pub updated: u64,
    /// Rows that did not fit.
    pub rejected: u64,
    /// The first of them.
    pub rejects: Vec<Reject>,
    /// An ambiguity that must be resolved before the rest is imported.
    pub question: Option<Question>,
}

/// A row that did not fit.
#[derive(Debug, Serialize)]
pub struct Reject {
    line: u64,
    field: String,
    reason: String,
}

/// Imports a file and returns once its records are durable.
///
/// # Errors
/// When the collection is unknown, the options are invalid, or the import fails.
pub async fn upload(
    file: Bytes,
    database: Database,
    session: Session,
    catalog: Arc<Catalog>,
    params: ImportParams,
) -> Result<UploadSummary, String> {
    let options = ImportOptions {
        read: params.options()?,
        on_conflict: params.on_conflict,
        show: ProgressOutput::Silent,
        is_ordered: false,
    };
    let collection = params.collection(&catalog)?.id;
    let source = ImportSource {
        identity: SourceIdentity::uploaded(&params.file),
        name: params.file,
        bytes: Some(file.len() as u64),
        reader: Box::new(Cursor::new(file)),
    };
    let job = Job { collection, source, rejects: Some(Rejects::Memory(Vec::new())), parser: None };
    let destination = Destination::InProcess(database, session, Handle::current());
    let (done, answer) = oneshot::channel();
    // Parsing and waiting for commits both block. If the client disconnects, the thread is not awaited; imported rows
    // stay.
    runtime::thread("upload", move || {
        let mut uploaded = UploadSummary::default();
        let ended = import(&destination, &catalog, vec![job], &options, |summary, rejects| {
            uploaded = UploadSummary::of(summary, rejects);
            Ok(())
        });
        let _ = done.send(match ended {
            Ok(()) => Ok(uploaded),
            Err((ended, records)) => ended.question(records),
        });
    });
    answer.await.map_err(|_| "The import ended early: the server's log says why.".to_owned())?
}

impl UploadSummary {
    fn of(summary: &Summary, rejects: Option<&Rejects>) -> UploadSummary {
        let Summary { created, there, differ, updated, rejected, .. } = *summary;
        let rejects = match rejects {
            Some(Rejects::Memory(kept)) => kept.as_slice(),
            _ => &[],
        };
        let reject = |RowProblem { line, field, reason }: RowProblem| Reject { line, field, reason };
        UploadSummary {
            created,
            there,
            differ,
            updated,
            rejected,
            rejects: rejects.iter().cloned().map(reject).collect(),
            question: None,
        }
    }
}

impl ImportError {
    /// Turns a resolvable ambiguity into a result. `records` were imported before it.
    fn question(self, records: u64) -> Result<UploadSummary, String> {
        let question = match self {
            ImportError::Row(problem, _, option) => {
                Question { option: option.map(camel), message: problem.reason, line: Some(problem.line), column: None }
            }
            ImportError::InputError(input_error, _) => Question::of(input_error),
            ImportError::Fatal(failure) => return Err(failure.message),
        };
        Ok(UploadSummary { created: records, question: Some(question), ..UploadSummary::default() })
    }
}
