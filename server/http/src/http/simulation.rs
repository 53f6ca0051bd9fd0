//! `/admin/simulation`: runs `vivarium-sim` on the database's schema for the playground, and relays its events.
//!
//! Invariant: at most one simulator runs, only for an admin of a development server on this machine, and only while
//! that client listens. It gets the schema, its module and the posted text, never a record.

use super::accept::{ResponseMediaType, StreamFormat};
use super::admin;
use super::context::RequestContext;
use super::graphql::is_get;
use super::occupancy::StreamSlot;
use super::response::{self, HttpError};
use super::service::HttpService;
use crate::auth::Caller;
use crate::simulator::{self, Process};
use poem::http::{HeaderValue, StatusCode, header};
use poem::{Body, Request, Response};
use serde::Deserialize;
use serde_json::json;
use std::io;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use vivarium_schema::Code;
use vivarium_schema::auth::Origin;

const SEEDS_DEFAULT: u32 = 100;
/// About ten minutes on two cores. Longer searches belong on the command line.
const SEEDS_MAX: u32 = 1_000;
const ALLOWED_MAX: usize = 100;
const ALLOWED_BYTES_MAX: usize = 200;
const RUN_TIME_MAX: Duration = Duration::from_secs(3_600);
/// How long a request waits for the previous simulator, which may just have been told to end.
const TURN_WAIT_MAX: Duration = Duration::from_secs(2);
/// The simulator's exit code for bad input.
const EXIT_USAGE: i32 = 2;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Run {
    workload: String,
    migrate: Option<String>,
    seeds: Option<u32>,
    from: Option<u32>,
    #[serde(default)]
    allow: Vec<String>,
}

#[derive(Deserialize)]
struct Event {
    event: String,
}

/// The one simulator of this server.
struct Job {
    service: HttpService,
    process: Process,
    turn: OwnedSemaphorePermit,
    /// A server that stops waits for its streams, and so for the end of the process.
    _slot: StreamSlot,
}

/// Streams the events of a run for a POST. For a GET, says whether this client can start one.
pub async fn run(context: &RequestContext<'_>, caller: Caller, mut request: Request) -> Result<Response, HttpError> {
    if is_get(&request) {
        let reason = program(context).await.err().map(|refusal| refusal.message);
        let body = json!({ "available": reason.is_none(), "reason": reason, "seedsMax": SEEDS_MAX });
        return Ok(response::json(StatusCode::OK, &body, context.request_id));
    }
    let (caller, body) = admin::read_posted(context, caller, &mut request).await?;
    let path = program(context).await?;
    let run: Run = serde_json::from_slice(&body)
        .map_err(|error| HttpError::bad_request(format!("The body must be an object with \"workload\": {error}.")))?;
    let arguments = run.arguments()?;
    let catalog = context.service.database(&caller)?.catalog().await?;
    let schema = &catalog.sdl;
    let mut input = json!({
        "files": [{ "name": "schema.graphql", "text": schema }, { "name": "workload.graphql", "text": run.workload }],
        "migrate": run.migrate.map(|text| json!({ "name": "migrate.graphql", "text": text })),
    });
    if let Some(module) = &catalog.logic.module {
        input["functions"] = json!({ "name": module.name, "text": &*module.text });
    }
    let job = Job::start(context.service, path, &arguments, input.to_string()).await?;
    let (sender, receiver) = mpsc::channel(1);
    tokio::spawn(job.relay(sender));
    Ok(stream(context, receiver))
}

/// Answers with the operations that the simulator generates for the schema.
pub async fn init(context: &RequestContext<'_>, caller: Caller, mut request: Request) -> Result<Response, HttpError> {
    let (caller, _) = admin::read_posted(context, caller, &mut request).await?;
    let path = program(context).await?;
    let schema = context.service.database(&caller)?.catalog().await?.sdl.clone();
    let job = Job::start(context.service, path, &["init".to_owned(), "-".to_owned()], schema).await?;
    // A task of its own also waits for the process when the client leaves.
    let workload = tokio::spawn(job.collect()).await.map_err(failed)??;
    Ok(response::json(StatusCode::OK, &json!({ "workload": workload }), context.request_id))
}

/// The path of the simulator, if this client may start it.
async fn program(context: &RequestContext<'_>) -> Result<PathBuf, HttpError> {
    if !context.service.options().dev {
        let message = "Only `vivarium serve --dev` and `vivarium demo` without a key start simulations, because they \
                       use every core.";
        return Err(HttpError::of(Code::Forbidden, message));
    }
    if !context.is_development() || context.origin != Origin::Local {
        let message = "Only the server's own page on the same machine starts simulations. Open it at localhost, \
                       without a proxy.";
        return Err(HttpError::of(Code::Forbidden, message));
    }
    let found = tokio::task::spawn_blocking(simulator::find).await.map_err(failed)?;
    found.map_err(|message| HttpError::of(Code::NotFound, message))
}

fn failed(error: impl std::fmt::Display) -> HttpError {
    HttpError::of(Code::InternalServerError, format!("The simulator failed: {error}."))
}

/// A response with the lines of `receiver`, and an empty line whenever there has been none for a while.
fn stream(context: &RequestContext<'_>, receiver: mpsc::Receiver<Vec<u8>>) -> Response {
    let (client, interval) = (context.client, context.service.options().http.keep_alive_interval());
    let state = (receiver, context.service.exemptions());
    let lines = futures_util::stream::unfold(state, move |(mut receiver, exemptions)| async move {
        // Held only during the wait, so that a client that stops reading still times out.
        let exemption = client.map(|client| exemptions.begin(client));
        let line = tokio::time::timeout(interval, receiver.recv()).await.unwrap_or_else(|_| Some(vec![b'\n']));
        drop(exemption);
        Some((io::Result::Ok(line?), (receiver, exemptions)))
    });
    let mut response = response::respond(StatusCode::OK, ResponseMediaType::Json, Vec::new(), context.request_id);
    response.set_body(Body::from_bytes_stream(lines));
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(StreamFormat::Ndjson.name()));
    response
}

impl Run {
    fn arguments(&self) -> Result<Vec<String>, HttpError> {
        let (seeds, from) = (self.seeds.unwrap_or(SEEDS_DEFAULT), self.from.unwrap_or(1));
        if !(1..=SEEDS_MAX).contains(&seeds) {
            return Err(HttpError::bad_request(format!("seeds must be from 1 to {SEEDS_MAX}.")));
        }
        let is_finding = |text: &String| {
            text.len() <= ALLOWED_BYTES_MAX && text.bytes().all(|byte| byte.is_ascii_graphic()) && text.contains(':')
        };
        if self.allow.len() > ALLOWED_MAX || !self.allow.iter().all(is_finding) {
            let message = format!("allow takes at most {ALLOWED_MAX} findings, each such as lost-update:Buy.");
            return Err(HttpError::bad_request(message));
        }
        let mut arguments = Vec::from(["run", "--stdin", "--json"].map(str::to_owned));
        arguments.extend([format!("--seeds={seeds}"), format!("--from={from}")]);
        // Joined by `=`, so that no value is read as an option.
        arguments.extend(self.allow.iter().map(|finding| format!("--allow={finding}")));
        Ok(arguments)
    }
}

impl Job {
    async fn start(
        service: &HttpService,
        path: PathBuf,
        arguments: &[String],
        input: String,
    ) -> Result<Job, HttpError> {
        let Ok(Ok(turn)) = tokio::time::timeout(TURN_WAIT_MAX, service.simulator_turn().acquire_owned()).await else {
            let message = "Another simulation is running on this server. Stop it, or wait for it to finish.";
            return Err(HttpError::of(Code::RateLimited, message));
        };
        let slot = service.occupancy().open_stream(&service.metrics().live.http_streams)?;
        let process = Process::start(&path, arguments, input.into_bytes()).map_err(failed)?;
        Ok(Job { service: service.clone(), process, turn, _slot: slot })
    }

    /// Sends each line. The last one is the simulator's `end`, or an `aborted` that says why there is none.
    async fn relay(mut self, sender: mpsc::Sender<Vec<u8>>) {
        let relayed = tokio::select! {
            relayed = relay_lines(&mut self.process, &sender) => {
                relayed.map_err(|error| format!("The simulator failed: {error}"))
            }
            () = sender.closed() => Ok(()),
            () = self.service.stopping() => Err("The server is stopping.".to_owned()),
            () = tokio::time::sleep(RUN_TIME_MAX) => Err("The run took more than an hour. Use fewer seeds.".to_owned()),
        };
        self.process.end().await;
        drop(self.turn);
        if let Err(message) = relayed {
            // The client may have left.
            let _ = sender.send(format!("{}\n", json!({ "event": "aborted", "message": message })).into_bytes()).await;
        }
    }

    /// All standard output of a command that succeeds.
    async fn collect(mut self) -> Result<String, HttpError> {
        let collected = tokio::select! {
            collected = collect_lines(&mut self.process) => collected,
            () = self.service.stopping() => Err(HttpError::of(Code::Unavailable, "The server is stopping.")),
            () = tokio::time::sleep(self.service.options().operation_max) => Err(failed("it did not respond in time")),
        };
        self.process.end().await;
        collected
    }
}

async fn relay_lines(process: &mut Process, sender: &mpsc::Sender<Vec<u8>>) -> io::Result<()> {
    let mut has_ended = false;
    while let Some(line) = process.line().await? {
        has_ended = serde_json::from_slice::<Event>(&line)?.event == "end";
        if sender.send(line).await.is_err() {
            return Ok(());
        }
    }
    let exit = process.exit().await?;
    if has_ended { Ok(()) } else { Err(io::Error::other(format!("{}\n{}", exit.status, exit.errors))) }
}

async fn collect_lines(process: &mut Process) -> Result<String, HttpError> {
    let mut output = Vec::new();
    while let Some(line) = process.line().await.map_err(failed)? {
        output.extend(line);
    }
    let exit = process.exit().await.map_err(failed)?;
    match exit.status.code() {
        Some(0) => String::from_utf8(output).map_err(failed),
        Some(EXIT_USAGE) => Err(HttpError::bad_request(exit.errors)),
        _ => Err(failed(format!("{}\n{}", exit.status, exit.errors))),
    }
}
