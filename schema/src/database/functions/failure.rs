//! What a client learns of a failed call.
//!
//! Invariant: without diagnostics it sees only `tx.fail`, the errors of `tx.run`, the message of a `@check`, limits,
//! and the cause of a violation. Everything else could quote data that its rules hide.

use super::call::Ending;
use super::log::{LogLevel, LogLine};
use super::meter::exceeded;
use super::operation::FailedOperation;
use crate::database::request::execution::Execution;
use crate::{ApiError, Catalog, Code, TransactionError};
use std::sync::atomic::Ordering::Relaxed;
use vivarium_script::Thrown;
use vivarium_storage::runtime::mutant;

/// For the message of an exception, and for each frame.
const TEXT_CHARS_MAX: usize = 2_000;
const FRAMES_MAX: usize = 10;
/// The engine's message when code recurses too deeply.
const STACK_OVERFLOW: &str = "RangeError: Maximum call stack size exceeded";

impl Execution<'_> {
    /// Logs why a call has ended, unless that was meant, and returns the client's error.
    pub(super) fn report(&self, export: &str, ending: Ending) -> TransactionError {
        let (thrown, operation) = match ending {
            Ending::Threw(thrown, operation) => (thrown, operation),
            Ending::Aborted(TransactionError::Failed(failure)) => {
                return match failure.code {
                    Code::FunctionFailed => self.failed(export, failure.message, Vec::new()).into(),
                    Code::QueryTooComplex => self.over_limit(export, *failure, Vec::new()).into(),
                    _ => TransactionError::Failed(failure),
                };
            }
            Ending::Aborted(abort) => return abort,
        };
        let cause = operation.as_ref().and_then(|operation| self.cause(&operation.failures));
        match operation.and_then(|operation| passed_on(&self.caller.schema.catalog, operation)) {
            Some(failure) if self.has_diagnostics => {
                let stack = self.located(thrown.stack);
                #[cfg(madsim)]
                self.publish_exception(LogLine {
                    text: failure.message.clone(),
                    stack: stack.clone(),
                    ..self.log_line(export)
                });
                failure.with("stack", stack)
            }
            Some(failure) => failure,
            None if thrown.message == STACK_OVERFLOW => self.over_limit(
                export,
                ApiError { extra: Vec::new(), ..exceeded("nests its calls too deeply", 0) },
                thrown.stack,
            ),
            None => {
                let mut failure = self.failed(export, thrown.message, thrown.stack);
                failure.extra.extend(cause.map(|cause| ("cause", cause)));
                failure
            }
        }
        .into()
    }

    /// Logs a fault of the function, and returns the client's error.
    pub(super) fn failed(&self, export: &str, reason: String, stack: Vec<String>) -> ApiError {
        let LogLine { text, stack, request_id, .. } =
            self.log_failure(export, &reason, self.database.loggable(&reason), stack);
        if self.has_diagnostics {
            return ApiError::new(Code::FunctionFailed, format!("The function {export} failed: {text}"))
                .with("stack", stack);
        }
        ApiError::new(
            Code::FunctionFailed,
            format!("The function failed. See the server log for request {request_id}."),
        )
    }

    /// Logs an exception that is no fault.
    pub(super) fn note(&self, export: &str, thrown: Thrown) {
        let (text, stack) =
            (format!("before tx.verify had returned true: {}", cut(&thrown.message)), self.located(thrown.stack));
        let inner = &self.database.inner;
        let line = LogLine { text: text.clone(), stack, ..self.log_line(export) };
        inner.lasting.log.write_as(&inner.name, self.database.loggable(&text), line);
    }

    /// A line without text.
    pub(super) fn log_line(&self, export: &str) -> LogLine {
        LogLine {
            time_micros: self.now_micros,
            function: export.to_owned(),
            level: LogLevel::Info,
            text: String::new(),
            stack: Vec::new(),
            request_id: self.request_id.to_owned(),
        }
    }

    pub(super) fn over_limit(&self, export: &str, failure: ApiError, stack: Vec<String>) -> ApiError {
        let line = self.log_failure(export, &failure.message, &failure.message, stack);
        if self.has_diagnostics { failure.with("function", export).with("stack", line.stack) } else { failure }
    }

    /// The innermost frames, with the files and lines of the module's sources.
    fn located(&self, stack: Vec<String>) -> Vec<String> {
        let logic = &self.caller.schema.catalog.logic;
        stack.into_iter().take(FRAMES_MAX).map(|frame| cut(&logic.locate_frames(frame))).collect()
    }

    /// Admins can read `reason`, and the server's log gets `logged`.
    fn log_failure(&self, export: &str, reason: &str, logged: &str, stack: Vec<String>) -> LogLine {
        let mut line =
            LogLine { level: LogLevel::Error, text: cut(reason), stack: self.located(stack), ..self.log_line(export) };
        if line.request_id.is_empty() {
            line.request_id = format!("function-{:016x}", self.database.node().runtime().random());
        }
        #[cfg(madsim)]
        self.publish_exception(line.clone());
        self.database.counters().function_failures.fetch_add(1, Relaxed);
        self.database.inner.lasting.log.write_failure(&self.database.inner.name, &cut(logged), line.clone());
        line
    }
}

/// The errors of an operation that the client may see, without their places in the function's document.
fn passed_on(catalog: &Catalog, FailedOperation { failures, is_admin }: FailedOperation) -> Option<ApiError> {
    let is_declared = |failure: &ApiError| {
        let collections = catalog.collections.iter().flat_map(|each| &each.checks);
        let mut checks = collections.chain(catalog.embedded.iter().flat_map(|each| &each.checks));
        failure.code == Code::CheckViolation && checks.any(|check| check.message.as_ref() == Some(&failure.message))
    };
    let visible = |mut failure: ApiError| {
        if is_admin && !mutant("admin-error-reaches-client") {
            return is_declared(&failure).then(|| ApiError::new(failure.code, failure.message));
        }
        failure.extra.retain(|(name, _)| *name != "inputPath");
        Some(ApiError { locations: Vec::new(), path: Vec::new(), ..failure })
    };
    failures.into_iter().filter_map(visible).reduce(ApiError::and)
}

fn cut(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}
