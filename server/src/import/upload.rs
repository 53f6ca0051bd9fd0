//! Imports an uploaded file inside the server, for the playground and HTTP-only clients.

use super::progress::ProgressOutput;
use super::rejects::Rejects;
use super::run::{ImportError, ImportOptions, Job, Summary, import};
use super::send::Destination;
use super::source::{ImportSource, SourceIdentity};
use std::io::Cursor;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use vivarium_http::import_preview::{Question, camel};
use vivarium_http::{Upload, UploadReject, UploadSummary};
use vivarium_import::read::RowProblem;
use vivarium_storage::runtime;

/// Imports a file and returns once its records are durable.
///
/// # Errors
/// When the collection is unknown, the options are invalid, or the import fails.
pub async fn upload(Upload { file, params, database, session, catalog }: Upload) -> Result<UploadSummary, String> {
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
            uploaded = summarize(summary, rejects);
            Ok(())
        });
        let _ = done.send(match ended {
            Ok(()) => Ok(uploaded),
            Err((ended, records)) => ended.question(records),
        });
    });
    answer.await.map_err(|_| "The import ended early: see the server's log.".to_owned())?
}

fn summarize(summary: &Summary, rejects: Option<&Rejects>) -> UploadSummary {
    let Summary { created, there, differ, updated, rejected, .. } = *summary;
    let rejects = match rejects {
        Some(Rejects::Memory(kept)) => kept.as_slice(),
        _ => &[],
    };
    let reject = |RowProblem { line, field, reason }: RowProblem| UploadReject { line, field, reason };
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
