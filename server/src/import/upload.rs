//! Imports an uploaded file inside the server, for the playground and HTTP-only clients.

use super::error::{ImportError, Imported};
use super::progress::ProgressOutput;
use super::rejects::Rejects;
use super::run::{ImportOptions, Job, Summary, import};
use super::send::Destination;
use super::source::{ImportSource, SourceContent, SourceIdentity};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use vivarium_http::import_preview::Question;
use vivarium_http::{Upload, UploadReject, UploadSummary};
use vivarium_import::read::RowProblem;
use vivarium_schema::{ApiError, Code};
use vivarium_storage::runtime;

/// Imports a file and returns once its records are durable.
///
/// # Errors
/// When the collection is unknown, the options are invalid, or the import fails.
pub async fn upload(Upload { file, params, database, session, catalog }: Upload) -> Result<UploadSummary, ApiError> {
    let options = ImportOptions {
        read: params.options(database.limits()).map_err(bad_input)?,
        on_conflict: params.on_conflict,
        without_triggers: params.without_triggers,
        show: ProgressOutput::Silent,
        is_ordered: false,
    };
    let collection = params.collection(&catalog).map_err(bad_input)?.id;
    let source = ImportSource {
        identity: SourceIdentity::uploaded(&params.file),
        name: params.file,
        content: SourceContent::memory(file),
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
            Err((ended, imported)) => ended.question(imported),
        });
    });
    answer
        .await
        .map_err(|_| ApiError::new(Code::InternalServerError, "The import stopped early: see the server's log."))?
}

fn bad_input(message: String) -> ApiError {
    ApiError::new(Code::BadUserInput, message)
}

fn summarize(summary: &Summary, rejects: Option<&Rejects>) -> UploadSummary {
    let Summary { created, there, differ, updated, rejected, .. } = *summary;
    let rejects = match rejects {
        Some(Rejects::Memory(kept)) => kept.as_slice(),
        _ => &[],
    };
    let reject = |RowProblem { line, field, reason, .. }: RowProblem| UploadReject {
        line,
        field,
        problem: reason.problem(),
        reason: reason.into(),
    };
    UploadSummary {
        created,
        there,
        differ,
        updated,
        rejected,
        rejects: rejects.iter().cloned().map(reject).collect(),
        reading: summary.reading.iter().cloned().chain(summary.note_on_hashes()).collect(),
        question: None,
    }
}

impl ImportError {
    /// Turns a resolvable ambiguity into a result.
    fn question(self, imported: Imported) -> Result<UploadSummary, ApiError> {
        let question = match self {
            ImportError::Row(problem, _, option) => Question::of_row(*problem, option),
            ImportError::InputError(input_error, _) => Question::of(*input_error),
            ImportError::Database(failure) => {
                let message = ImportError::Database(failure.clone()).failure(imported).message;
                return Err(ApiError { message, ..*failure });
            }
            ImportError::Fatal(failure) => return Err(bad_input(failure.message)),
        };
        Ok(UploadSummary { created: imported.records, question: Some(question), ..UploadSummary::default() })
    }
}
