//! The parts of `tx` and `console` that answer at once. They run on the engine's thread, and touch no transaction.

use super::Endpoints;
use super::action::{Effect, Effects, Queued};
use super::hook::{HookCall, RespondOptions};
use super::later;
use super::log::{Log, LogLevel, LogLine};
use super::meter::Meter;
use super::migration::CallRecords;
use super::outgoing::SendQuestion;
use super::secret::{SignQuestion, VerifyOptions, VerifyQuestion};
use super::signed_url::UrlQuestion;
use crate::database::jobs::{Later, QueueChange, Retries, Work};
use crate::database::request::execution::Execution;
use crate::scalar;
use crate::{ApiError, Catalog, Code, did_you_mean, surrogate, untrusted_json};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::borrow::Cow;
use std::num::NonZeroU32;
use std::sync::Arc;
use vivarium_storage::runtime::{Runtime, mutant};

/// For the reason of `tx.fail`. A longer message is cut, since it may quote the client.
const FAILURE_BYTES_MAX: usize = 4 << 10;
const LOCALE_FALLBACK: &str = "A locale is not supported, so another is used: see vivarium jobs log.";

/// Why an export is called, which decides what it may do.
#[derive(Clone)]
pub(super) enum Purpose {
    /// It only reads, and has no chance. It has a clock only with `@function(clock:)`.
    Query,
    Write,
    /// As `Write`, once it has verified its sender.
    Hook(Arc<HookCall>),
    /// As `Write`, for each of these records in turn.
    Migration(Arc<CallRecords>),
    /// It only reads and sends.
    Mail,
    /// It has no transaction, and starts requests and calls.
    Action,
}

/// The host's side of one call's `tx`.
pub(super) struct Tx {
    purpose: Purpose,
    is_verified: bool,
    /// What it does to the queue, in order.
    pub(super) jobs: Vec<QueueChange>,
    /// What an action has started.
    pub(super) effects: Effects,
    /// The part that all its log lines share.
    line: LogLine,
    identity: String,
    runtime: Runtime,
    catalog: Arc<Catalog>,
    endpoints: Arc<Endpoints>,
    log: (Arc<Log>, String),
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Question<'a> {
    User,
    Now,
    Token,
    Seed,
    /// Whether a migration may go on to the next record of its argument.
    Next,
    Log {
        level: LogLevel,
        text: String,
    },
    /// A line for the log, which says that a locale is not served.
    Fallback(String),
    Fail {
        reason: Option<Value>,
        message: Option<Value>,
    },
    /// Whether the module's source has this text in quotes.
    Literal(String),
    Later {
        name: String,
        #[serde(borrow)]
        argument: Option<&'a RawValue>,
        when: Option<Value>,
    },
    Cancel {
        #[serde(default)]
        key: Value,
    },
    Send(#[serde(borrow)] Box<SendQuestion<'a>>),
    Fetch(#[serde(borrow)] Box<SendQuestion<'a>>),
    Call {
        name: String,
        #[serde(borrow)]
        argument: Option<&'a RawValue>,
    },
    #[serde(rename = "readFile")]
    ReadFile {
        #[serde(borrow)]
        file: Option<&'a RawValue>,
    },
    Env,
    Sign(SignQuestion),
    #[serde(rename = "signUrl")]
    SignUrl(UrlQuestion),
    Verify(VerifyQuestion),
    #[serde(rename = "verifyWith")]
    VerifyWith(VerifyOptions),
    Respond(RespondOptions),
}

/// Why a question has no answer.
enum Refusal {
    /// Code gets an exception with this message.
    Throw(String),
    /// The call ends.
    Stop(ApiError),
}

impl From<ApiError> for Refusal {
    fn from(stop: ApiError) -> Refusal {
        Refusal::Stop(stop)
    }
}

impl Tx {
    pub(super) fn new(execution: &Execution<'_>, export: &str, purpose: Purpose) -> Tx {
        let inner = &execution.database.inner;
        Tx {
            is_verified: !matches!(purpose, Purpose::Hook(_)) || mutant("hook-commits-unverified"),
            purpose,
            jobs: Vec::new(),
            effects: Effects::default(),
            line: execution.log_line(export),
            identity: execution.caller.identity().expect("the schema has a module"),
            runtime: execution.runtime.clone(),
            catalog: execution.caller.schema.catalog.clone(),
            endpoints: execution.database.endpoints().unwrap_or_default(),
            log: (inner.lasting.log.clone(), inner.name.clone()),
        }
    }

    /// Fails in a hook until `tx.verify` has returned true.
    pub(super) fn require_verified(&self) -> Result<(), ApiError> {
        let refusal = || ApiError::new(Code::Unauthenticated, "The signature of this request is missing or wrong.");
        self.is_verified.then_some(()).ok_or_else(refusal)
    }

    /// `{ value }` or `{ error }`.
    ///
    /// # Errors
    /// What ends the call.
    pub(super) fn answer(&mut self, question: &str, meter: &Meter) -> Result<String, ApiError> {
        // A text that was cut inside an emoji must not lose a request.
        let is_request = question.starts_with(r#"{"send":"#) || question.starts_with(r#"{"fetch":"#);
        let question = &*if is_request { surrogate::well_formed(question) } else { Cow::Borrowed(question) };
        let answered = untrusted_json::from_str(question).map_err(|error| misuse(question, &error));
        match answered.and_then(|question| self.value(question, meter)) {
            Ok(value) => Ok(format!("{{\"value\":{value}}}")),
            Err(Refusal::Throw(message)) => Ok(json!({ "error": message }).to_string()),
            Err(Refusal::Stop(stop)) => Err(stop),
        }
    }

    fn value(&mut self, question: Question<'_>, meter: &Meter) -> Result<String, Refusal> {
        if matches!(question, Question::Token | Question::Fail { .. } | Question::Later { .. } | Question::Send { .. })
            || matches!(
                question,
                Question::Cancel { .. } | Question::Sign(_) | Question::SignUrl(_) | Question::Respond(_)
            )
        {
            self.require_verified()?;
        }
        let throw = |message: &str| Err(Refusal::Throw(message.to_owned()));
        match (question, &self.purpose) {
            (Question::User, _) => Ok(self.identity.clone()),
            (Question::Next, Purpose::Migration(records)) => Ok(records.advance().to_string()),
            (Question::Next, _) => throw("only a migration has a next record"),
            (Question::Log { level, text }, _) => {
                if let Some(text) = meter.count_line(self.catalog.logic.locate_frames(text)) {
                    self.log.0.write(&self.log.1, LogLine { level, text, ..self.line.clone() });
                }
                Ok("null".to_owned())
            }
            (Question::Fallback(text), _) => {
                if let Some(text) = meter.count_line(text) {
                    let line = LogLine { level: LogLevel::Warn, text, ..self.line.clone() };
                    self.log.0.write_once(&self.log.1, LOCALE_FALLBACK, line);
                }
                Ok("true".to_owned())
            }
            (Question::Fail { reason: None, .. }, _) if mutant("malformed-fail-can-be-caught") => throw("no reason"),
            (Question::Fail { reason, message }, _) => Err(rejection(reason, message)),
            (Question::Literal(text), _) => Ok(self.catalog.logic.has_literal(&text).to_string()),
            (Question::Fetch(question), Purpose::Action) => {
                self.start("fetch", Effect::fetch(&question, &self.endpoints))
            }
            (Question::Call { name, argument }, Purpose::Action) => {
                let call = self.check_export(&name).map(|()| Queued::Call(name, json_text(argument)));
                self.start("call", call.map(Effect::Queued))
            }
            (Question::ReadFile { file }, Purpose::Action) => {
                self.start("readFile", Ok(Effect::Queued(Queued::Read(json_text(file)))))
            }
            (Question::ReadFile { .. }, _) => throw("readFile works only in an action"),
            (Question::Fetch(_) | Question::Call { .. }, _) => {
                throw("fetch and call work only in an action, since a transaction may run several times: use tx.send")
            }
            (Question::Later { .. } | Question::Cancel { .. } | Question::Send { .. }, Purpose::Action) => {
                throw("an action has no transaction: use the queue in another export, with ctx.call")
            }
            (Question::Env, _) => Ok(json!(self.endpoints.env).to_string()),
            (Question::Sign(question), _) => answer_of("sign", question.answer(&self.endpoints)),
            (Question::SignUrl(question), purpose) => {
                let now = if matches!(purpose, Purpose::Query) { self.rounded_time()? } else { self.line.time_micros };
                answer_of("signUrl", question.answer(&self.endpoints, now))
            }
            (Question::Verify(question), purpose) => {
                let verdict = question.answer(&self.endpoints, purpose.credentials());
                self.is_verified |= verdict == Ok(true);
                answer_of("verify", verdict)
            }
            (Question::VerifyWith(options), purpose) => {
                answer_of("verifyWith", options.reveal(&self.endpoints, purpose.credentials()))
            }
            (Question::Respond(options), Purpose::Hook(hook)) => answer_of("respond", hook.respond(options)),
            (Question::Respond(_), _) => throw("tx.respond works only in a hook"),
            (Question::Now, Purpose::Query) => Ok(date_time(self.rounded_time()?).to_string()),
            (Question::Token | Question::Seed, Purpose::Query) => {
                throw("a query has no random numbers, because its result may depend only on data")
            }
            (Question::Later { .. } | Question::Send { .. }, Purpose::Query) => {
                throw("a query cannot add a job or send a request")
            }
            (Question::Later { .. }, Purpose::Mail) => {
                throw("a mail function cannot add a job, because its token must not be stored")
            }
            (Question::Cancel { .. }, Purpose::Query | Purpose::Mail) => {
                throw("a query or a mail function cannot cancel a job")
            }
            (Question::Now, _) => Ok(date_time(self.line.time_micros).to_string()),
            (Question::Token, _) => Ok(format!("\"{:032x}\"", u128::from_be_bytes(self.runtime.random_bytes()))),
            (Question::Seed, _) if mutant("random-is-the-engines") => Ok("null".to_owned()),
            (Question::Seed, _) => Ok(json!([(); 4].map(|()| self.runtime.random() as i32)).to_string()),
            (Question::Later { name, argument, when }, _) => {
                let later = self.check_export(&name).and_then(|()| later::read(when, self.line.time_micros));
                let later = later.map_err(|reason| Refusal::Throw(format!("tx.later: {reason}")))?;
                self.add(Work::Call { run: name, argument: json_text(argument) }, later, meter)
            }
            (Question::Cancel { key }, _) => self.cancel(key, meter),
            (Question::Send(question), _) => {
                let work = self.delivery(*question).map_err(|reason| Refusal::Throw(format!("tx.send: {reason}")))?;
                self.add(work, Later::default(), meter)
            }
        }
    }

    fn delivery(&self, question: SendQuestion<'_>) -> Result<Work, String> {
        let request = question.outgoing(&self.endpoints)?;
        let options = question.request;
        // A context without `then` is not used.
        let queue_option = options.queue_option().filter(|option| *option != "context");
        if let (Some(option), Purpose::Mail) = (queue_option, &self.purpose) {
            return Err(format!("a mail function cannot use {option}"));
        }
        options.then.iter().chain(&options.on_give_up).try_for_each(|export| self.check_export(export))?;
        let retries = Retries::new(options.attempts.map(NonZeroU32::get), options.on_give_up);
        Ok(Work::Delivery { request, context: json_text(options.context), then: options.then, retries })
    }

    /// Gives an action the time of the answer that it gets next.
    pub(super) fn advance_clock(&mut self) {
        self.line.time_micros = self.line.time_micros.max(self.runtime.now_micros().cast_signed());
    }

    fn start(&mut self, method: &str, effect: Result<Effect, String>) -> Result<String, Refusal> {
        let effect = effect.map_err(|reason| Refusal::Throw(format!("ctx.{method}: {reason}")))?;
        Ok(self.effects.add(effect)?.to_string())
    }

    fn check_export(&self, name: &str) -> Result<(), String> {
        if self.catalog.logic.is_action(name) {
            return Err(format!("{name:?} is an action, which only a client can call"));
        }
        let exports = self.catalog.logic.module.iter().flat_map(|module| &module.exports).map(String::as_str);
        let unknown = || format!("the module exports no function {name:?}.{}", did_you_mean(name, exports));
        self.catalog.logic.exports(name).then_some(()).ok_or_else(unknown)
    }

    fn add(&mut self, work: Work, later: Later, meter: &Meter) -> Result<String, Refusal> {
        meter.count_job(work.payload_bytes())?;
        self.jobs.push(QueueChange::Add(work, later));
        Ok("null".to_owned())
    }

    fn cancel(&mut self, key: Value, meter: &Meter) -> Result<String, Refusal> {
        let key = later::read_key(key).map_err(|reason| Refusal::Throw(format!("tx.cancel: {reason}")))?;
        meter.count_job(0)?;
        self.jobs.push(QueueChange::Cancel { key });
        Ok("null".to_owned())
    }

    /// The time of a query.
    fn rounded_time(&self) -> Result<i64, Refusal> {
        // Any other export is called by an action, whose result is neither live nor shared.
        let Some(step) = self.catalog.logic.function(&self.line.function).map_or(Some(1), |it| it.clock_micros) else {
            let message = "this query has no clock: add clock: \"PT1M\" to its @function, for the time to the minute";
            return Err(Refusal::Throw(message.to_owned()));
        };
        let now = self.line.time_micros;
        Ok(now - now.rem_euclid(step))
    }
}

/// A time as the scalar `DateTime` shows it.
pub(in crate::database) fn date_time(micros: i64) -> Value {
    let mut text = Vec::new();
    scalar::write_date_time(micros, &mut text);
    String::from_utf8(text).expect("a time is ASCII").into()
}

/// The value of a method as JSON, or its exception.
fn answer_of(method: &str, outcome: Result<impl Serialize, String>) -> Result<String, Refusal> {
    outcome.map(|value| json!(value).to_string()).map_err(|reason| Refusal::Throw(format!("tx.{method}: {reason}")))
}

fn json_text(value: Option<&RawValue>) -> String {
    value.map_or("null", RawValue::get).to_owned()
}

/// The exception for arguments of the wrong type. A question begins with the name of its method.
fn misuse(question: &str, error: &serde_json::Error) -> Refusal {
    let (method, reason) = (question.split('"').nth(1).unwrap_or_default(), error.to_string());
    let owner = if ["fetch", "call", "readFile"].contains(&method) { "ctx" } else { "tx" };
    Refusal::Throw(format!(
        "{owner}.{method}: {}",
        reason.rsplit_once(" at line ").map_or(&*reason, |(reason, _)| reason)
    ))
}

fn rejection(reason: Option<Value>, message: Option<Value>) -> Refusal {
    let is_short = |text: &String| (1..=FAILURE_BYTES_MAX).contains(&text.len());
    match (reason, message) {
        (Some(Value::String(reason)), Some(Value::String(mut message))) if is_short(&reason) && !message.is_empty() => {
            if message.len() > FAILURE_BYTES_MAX {
                message.truncate(message.floor_char_boundary(FAILURE_BYTES_MAX));
                message.push_str("...");
            }
            ApiError::new(Code::Rejected, message).with("reason", reason).into()
        }
        (Some(Value::String(reason)), None) if is_short(&reason) => {
            ApiError::new(Code::Rejected, reason.clone()).with("reason", reason).into()
        }
        // Code that catches this must not go on as if it had not meant to fail.
        _ => {
            let message = format!(
                "tx.fail takes two strings that are not empty: a reason of at most {FAILURE_BYTES_MAX} bytes, and a message"
            );
            ApiError::new(Code::FunctionFailed, message).into()
        }
    }
}
