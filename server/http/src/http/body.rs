//! Reads a whole request body, within size and time limits, and within the memory of requests.
//!
//! Invariant: a counted body stays in its socket until there is memory for it, and keeps that until it is answered.

use super::context::RequestContext;
use super::execution::Allowance;
use super::guard;
use crate::auth::Caller;
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use poem::http::header::CONTENT_LENGTH;
use poem::{Body, Request};
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};
use vivarium_schema::access::USER;
use vivarium_schema::database::MAIN;
use vivarium_schema::{Database, untrusted_json};
use vivarium_storage::meter::{BodyClaim, BodyOwner, Sender};

/// A body up to this size never waits: the number of requests bounds the total.
pub const UNCOUNTED_BYTES: usize = 16 << 10;
/// A program's body that takes longer than this keeps no others waiting while it arrives.
const SLOW: Duration = Duration::from_secs(1);
/// A body counts at least this many times: it is copied, and its parsed form is larger.
pub const WEIGHT: usize = 8;
/// A waiting action keeps a body as the text of its request and of its arguments, and a batch also keeps it as it came.
pub const KEPT_WEIGHT: usize = 3;

/// Why reading the body failed.
#[derive(Debug, PartialEq, Eq)]
pub enum BodyError {
    /// The declared or the received length exceeds the limit.
    TooLarge,
    /// It did not arrive in time.
    TooSlow,
    /// There was no memory for it within the caller's time limit.
    NoMemory,
    /// The connection broke.
    Broken(String),
}

/// The memory of a large body that has been read.
pub struct CountedBody {
    claim: Arc<BodyClaim>,
    bytes: usize,
    /// The start of its time limit. The wait for memory counts against that, and so does a reading that is not slow.
    pub since: Instant,
}

impl CountedBody {
    /// Lowers the claim to what a waiting action keeps, and shares it: an action may outlive its request.
    pub fn keep_for_action(&self) -> Arc<BodyClaim> {
        self.claim.shrink(self.bytes * KEPT_WEIGHT);
        Arc::clone(&self.claim)
    }
}

/// Reads the whole body at once. For the routes of operators, which must work while a node is out of memory.
///
/// # Errors
/// See [`BodyError`].
pub async fn read(request: &mut Request, bytes_max: usize, arrival_max: Duration) -> Result<Bytes, BodyError> {
    announced_bytes(request, bytes_max)?;
    read_now(request.take_body(), bytes_max, arrival_max).await
}

/// Reads the whole body. A large one first waits for memory, which the context then holds.
///
/// # Errors
/// See [`BodyError`].
pub async fn read_counted(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &mut Request,
    bytes_max: usize,
) -> Result<Bytes, BodyError> {
    let announced = announced_bytes(request, bytes_max)?;
    let body = request.take_body();
    if announced.is_some_and(|bytes| bytes <= UNCOUNTED_BYTES) {
        return read_now(body, bytes_max, context.service.options().http.arrival_max()).await;
    }
    Box::pin(read_large(context, caller, body, announced, bytes_max)).await
}

/// The caller whose part of the memory a body uses.
pub fn owner(context: &RequestContext<'_>, caller: &Caller) -> BodyOwner {
    if guard::is_public(caller) {
        return visitor(context);
    }
    let is_user = caller.principal.roles.contains(USER);
    let sender = if is_user { Sender::User } else { Sender::Program };
    BodyOwner::new(sender, caller.database.as_ref().map_or(MAIN, Database::id), caller.principal.name.clone())
}

/// The visitors of a request's address.
pub fn visitor(context: &RequestContext<'_>) -> BodyOwner {
    let sender = Sender::Visitor(context.service.options().rate_limits.public_percent());
    BodyOwner::of_node(sender, context.address().to_string())
}

/// What a JSON text counts once it has arrived.
pub fn parsed_bytes(text: &[u8]) -> usize {
    untrusted_json::parsed_bytes(text).max(text.len() * WEIGHT)
}

/// The `Content-Length`, if there is one.
///
/// # Errors
/// `TooLarge` beyond `bytes_max`.
pub fn announced_bytes(request: &Request, bytes_max: usize) -> Result<Option<usize>, BodyError> {
    match request.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<usize>().ok()) {
        Some(bytes) if bytes > bytes_max => Err(BodyError::TooLarge),
        announced => Ok(announced),
    }
}

async fn read_now(body: Body, bytes_max: usize, arrival_max: Duration) -> Result<Bytes, BodyError> {
    tokio::select! {
        biased;
        result = collect(body, bytes_max) => result,
        // In a block, so that a body that has arrived creates no timer.
        () = async { tokio::time::sleep(arrival_max).await } => Err(BodyError::TooSlow),
    }
}

/// A body of unknown length counts as the largest, once it has turned out not to be small.
async fn read_large(
    context: &RequestContext<'_>,
    caller: &Caller,
    body: Body,
    announced: Option<usize>,
    bytes_max: usize,
) -> Result<Bytes, BodyError> {
    let service = context.service;
    let deadline = Instant::now() + service.options().http.arrival_max();
    let mut parts = body.into_bytes_stream();
    let mut whole = Vec::new();
    if announced.is_none() {
        let start = timeout_at(deadline, append(&mut parts, &mut whole, UNCOUNTED_BYTES.min(bytes_max)));
        start.await.map_err(|_| BodyError::TooSlow)??;
        if whole.len() <= UNCOUNTED_BYTES || whole.len() > bytes_max {
            return within(whole.into(), bytes_max);
        }
    }

    let main = service.state().databases().main();
    let allowance = Allowance::of(service, caller, main);
    let owner = owner(context, caller);
    let began = Instant::now();
    let expected = announced.unwrap_or(bytes_max);
    let claim = main.request_memory().claim_body_of(&owner, expected.saturating_mul(WEIGHT));
    let mut claim = timeout(allowance.timeout, claim).await.map_err(|_| BodyError::NoMemory)?;
    let waited = began.elapsed();

    let arrived = {
        let mut rest = pin!(timeout_at(deadline + waited, append(&mut parts, &mut whole, bytes_max)));
        match timeout(SLOW, &mut rest).await {
            Ok(arrived) => arrived,
            Err(_) => {
                let is_trusted = owner.sender() == Sender::Program;
                claim.set(if is_trusted { 0 } else { expected });
                rest.await
            }
        }
    };
    arrived.map_err(|_| BodyError::TooSlow)??;
    let body = within(whole.into(), bytes_max)?;
    let since = began + began.elapsed().saturating_sub(waited + SLOW);
    // Only a slow body, or one of many small values, may have to wait again.
    let weighed = timeout(allowance.timeout.saturating_sub(since.elapsed()), claim.grow(parsed_bytes(&body)));
    weighed.await.map_err(|_| BodyError::NoMemory)?;
    context.body.get_or_init(|| CountedBody { claim: Arc::new(claim), bytes: body.len(), since });
    Ok(body)
}

/// A body that arrives in one part, as most do, is not copied.
async fn collect(body: Body, bytes_max: usize) -> Result<Bytes, BodyError> {
    let mut parts = body.into_bytes_stream();
    let Some(first) = parts.next().await else { return Ok(Bytes::new()) };
    let first = within(first.map_err(broken)?, bytes_max)?;
    let Some(second) = parts.next().await else { return Ok(first) };
    let mut whole = Vec::from(first);
    whole.extend_from_slice(&second.map_err(broken)?);
    append(&mut parts, &mut whole, bytes_max).await?;
    within(whole.into(), bytes_max)
}

/// Reads to the end, or until there are more than so many bytes.
async fn append(
    parts: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin),
    whole: &mut Vec<u8>,
    bytes: usize,
) -> Result<(), BodyError> {
    while whole.len() <= bytes
        && let Some(part) = parts.next().await
    {
        whole.extend_from_slice(&part.map_err(broken)?);
    }
    Ok(())
}

fn within(body: Bytes, bytes_max: usize) -> Result<Bytes, BodyError> {
    if body.len() > bytes_max { Err(BodyError::TooLarge) } else { Ok(body) }
}

fn broken(error: io::Error) -> BodyError {
    BodyError::Broken(error.to_string())
}
