//! `tx.run` and `tx.admin`: one GraphQL operation inside the transaction of a call.
//!
//! Invariant: an operation that fails leaves none of its writes, and all of its reads.

use super::JSON_BYTES_MAX;
use super::log::{LogLevel, LogLine};
use super::meter::exceeded;
use super::tx::Purpose;
use crate::database::Request;
use crate::database::request::bound_mutation::BoundMutation;
use crate::database::request::execution::Execution;
use crate::database::request::operation;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::execute::ResponseData;
use crate::plan::variables::UserIdText;
use crate::{ApiError, Code, TransactionError};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};
use vivarium_consensus::Transaction;
use vivarium_storage::Space;
use vivarium_storage::engine::Quoted;
use vivarium_storage::runtime::mutant;

/// They choose a snapshot or a commit, which the call has already.
const REFUSED_DIRECTIVES: [&str; 5] = ["asOf", "consistency", "idempotent", "preview", "withoutTriggers"];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Ask<'a> {
    document: String,
    #[serde(borrow)]
    variables: Option<&'a RawValue>,
    is_admin: bool,
}

/// Why an operation has no data.
pub(super) enum Refusal {
    /// Code can catch it.
    Failed(FailedOperation),
    /// The function is wrong. It fails with this message, at the line that issued the operation.
    Misuse(String),
    /// A limit, or an error of the node. The engine is dropped.
    Fatal(TransactionError),
}

pub(super) struct FailedOperation {
    pub(super) failures: Vec<ApiError>,
    pub(super) is_admin: bool,
}

impl FailedOperation {
    /// `{ errors }`, as a response has them.
    pub(super) fn to_json(&self) -> String {
        json!({ "errors": self.errors() }).to_string()
    }

    pub(super) fn errors(&self) -> Value {
        let error = |failure: &ApiError| {
            // The code could store the hidden values of an explanation where users read them.
            let extra = failure.extra.iter().filter(|(name, _)| *name != crate::view::WHY);
            let extra = extra.map(|(name, value)| ((*name).to_owned(), value.clone()));
            let extensions = Map::from_iter([("code".to_owned(), json!(failure.code))].into_iter().chain(extra));
            json!({ "message": failure.message, "path": failure.path, "extensions": extensions })
        };
        self.failures.iter().map(error).collect()
    }
}

/// Whether an error ends the whole attempt, whatever the function would make of it.
pub(super) fn is_fatal(code: Code) -> bool {
    use Code::*;
    matches!(code, QueryTooComplex | DeadlineExceeded | Cancelled | Unavailable | DiskFull | InternalServerError)
}

impl Execution<'_> {
    /// Runs the operation of a [`vivarium_script::Step::Ask`], and returns `{ data }`.
    pub(super) async fn operate(
        &mut self,
        transaction: &mut Transaction,
        ask: &str,
        export: &str,
        purpose: &Purpose,
    ) -> Result<String, Refusal> {
        let fatal = |failure: ApiError| Refusal::Fatal(failure.into());
        let too_large = |what| fatal(exceeded(&format!("{what} of more than {JSON_BYTES_MAX} bytes"), JSON_BYTES_MAX));
        self.meter().count_operation().map_err(fatal)?;
        if ask.len() > JSON_BYTES_MAX {
            return Err(too_large("runs an operation"));
        }
        let ask: Ask<'_> = serde_json::from_str(ask)
            .map_err(|error| Refusal::Misuse(format!("the operation is not valid: {error}")))?;
        let refusal = |abort| classify(abort, ask.is_admin);
        let request = Request {
            query: ask.document,
            variables: ask.variables.map(|it| it.get().to_owned()),
            ..Request::default()
        };
        let mut caller = if ask.is_admin { self.caller.unrestricted() } else { self.caller.clone() };
        // A function's variables may hold a client's text.
        if !mutant("function-variable-names-caller") {
            caller.user_id_text = UserIdText::Data;
        }
        let prepared = PreparedOperation::new(self.database, caller, &request);
        let ready = prepared.map_err(|failures| self.unprepared(&request, failures, ask.is_admin))?;
        check(&ready, purpose).map_err(Refusal::Misuse)?;
        let ready = Box::pin(ready.with_history(self.database, &request, transaction)).await.map_err(refusal)?;
        let answer = if ready.plan.mutation {
            self.write(transaction, &ready, purpose).await
        } else {
            self.read(transaction, &ready).await
        };
        let ResponseData { mut data, patches, warnings, .. } = answer.map_err(refusal)?;
        for warning in &warnings {
            self.log_warning(export, warning);
        }
        if !patches.is_empty() {
            let message = "the version and the time of the commit are not known yet: select neither commit, nor _meta of \
                           what this transaction has written. tx.now is the transaction's time";
            return Err(Refusal::Misuse(message.to_owned()));
        }
        if data.len() > JSON_BYTES_MAX {
            return Err(too_large("reads a response"));
        }
        data.push(b'}');
        Ok(String::from_utf8(data).expect("JSON is text"))
    }

    /// The code gets only the data of an operation, so the log of functions gets its warnings.
    fn log_warning(&self, export: &str, warning: &str) {
        let inner = &self.database.inner;
        let line = LogLine { level: LogLevel::Warn, text: warning.to_owned(), ..self.log_line(export) };
        inner.lasting.log.write_once(&inner.name, "An operation has a warning: see vivarium jobs log.", line);
    }

    async fn read(
        &mut self,
        transaction: &mut Transaction,
        ready: &PreparedOperation,
    ) -> Result<ResponseData, TransactionError> {
        let mut unrecorded =
            mutant("function-reads-not-recorded").then(|| transaction.at(transaction.version())).transpose()?;
        let transaction = unrecorded.as_mut().unwrap_or(transaction);
        let mut answer =
            Box::pin(operation::read(self.database, (ready, Vec::new()), transaction, self.deadline)).await?;
        match std::mem::take(&mut answer.failures).into_iter().reduce(ApiError::and) {
            Some(failure) => Err(failure.into()),
            None => Ok(answer),
        }
    }

    async fn write(
        &mut self,
        transaction: &mut Transaction,
        ready: &PreparedOperation,
        purpose: &Purpose,
    ) -> Result<ResponseData, TransactionError> {
        let bound = BoundMutation::new(self.database, ready).map_err(chained)?;
        let (before, subtransaction) = (self.deferred.continued(), transaction.begin_subtransaction());
        self.deferred.is_for_function = true;
        self.deferred.is_for_migration = matches!(purpose, Purpose::Migration(_));
        let ran = bound.run(self, transaction, Quoted::Any).await;
        if ran.is_ok() || mutant("caught-failure-keeps-writes") {
            if let Purpose::Migration(records) = purpose {
                records.note_writes(transaction.written_in(&subtransaction, Space::Document));
            }
            transaction.keep(subtransaction);
            self.deferred = self.deferred.continued();
        } else {
            transaction.undo(subtransaction);
            self.deferred = before;
        }
        let (answer, _) = ran?;
        transaction.check_size()?;
        self.database.note_use(&bound.indexes());
        Ok(answer)
    }

    /// A document that no caller could send is the function's fault. One that only this caller cannot send is forbidden.
    fn unprepared(&self, request: &Request, failures: Vec<ApiError>, is_admin: bool) -> Refusal {
        use Code::{GraphqlParseFailed, GraphqlValidationFailed, OperationResolutionFailure};
        let is_invalid =
            |code| matches!(code, GraphqlParseFailed | GraphqlValidationFailed | OperationResolutionFailure);
        if !failures.iter().any(|failure| is_invalid(failure.code)) {
            return classify(chained(failures).into(), is_admin);
        }
        let limits = self.database.limits();
        match self.caller.schema.admin_api.prepare(self.database, limits, &request.query, None) {
            Ok(_) if !is_admin && self.caller.policy().is_some() => {
                let forbidden = ApiError::new(Code::Forbidden, "No access rule opens this operation to the caller.");
                classify(forbidden.into(), is_admin)
            }
            prepared => Refusal::Misuse(chained(prepared.err().unwrap_or(failures)).message),
        }
    }
}

fn check(ready: &PreparedOperation, purpose: &Purpose) -> Result<(), String> {
    let operation = &ready.prepared.operation;
    if let Some(name) = REFUSED_DIRECTIVES.into_iter().find(|name| operation.directives.has(name)) {
        return Err(format!("@{name} has no meaning inside a function, whose operations share its transaction"));
    }
    let refusal = match purpose {
        _ if operation.is_subscription() => "a function cannot subscribe",
        _ if ready.plan.calls_function() => {
            "an operation of a function cannot select a function: call it in JavaScript"
        }
        Purpose::Query if ready.plan.mutation => "a function of Query cannot write: declare it in Mutation",
        Purpose::Mail if ready.plan.mutation => "a mail function cannot write, because its token must not be stored",
        _ => return Ok(()),
    };
    Err(refusal.to_owned())
}

fn classify(abort: TransactionError, is_admin: bool) -> Refusal {
    let abort = match abort {
        TransactionError::Consensus(_) => return Refusal::Fatal(abort),
        TransactionError::Failed(failure) => *failure,
    };
    let mut failures = abort.all();
    match failures.iter().position(|failure| is_fatal(failure.code)) {
        Some(at) => {
            Refusal::Fatal(ApiError { locations: Vec::new(), path: Vec::new(), ..failures.swap_remove(at) }.into())
        }
        None => Refusal::Failed(FailedOperation { failures, is_admin }),
    }
}

fn chained(failures: Vec<ApiError>) -> ApiError {
    failures.into_iter().reduce(ApiError::and).expect("a refusal has an error")
}
