//! One message of a change stream: the changes of whole commits after a version, as the subscriber may see them.

use super::continuity::{Continuity, Position};
use super::heartbeat::{Heartbeat, event_id};
use super::message::{Interruption, Message};
use super::related_changes::RelatedChanges;
use super::stream_keys::StreamKeys;
use super::stream_routes::Quiet;
use super::subscriber::Subscriber;
use crate::catalog::{AccessOperation, Collection};
use crate::commit::OpenTransaction;
use crate::database::access::authorize::Authorization;
use crate::database::past::name_collection;
use crate::database::request::operation::{deadline, new_json_writer};
use crate::database::request::prepared_operation::PreparedOperation;
use crate::database::request::response::{self, Extensions};
use crate::database::retention::{describe, too_old};
use crate::erasure::has_erased_since;
use crate::execute::{CommitWrites, Resolver, ResponseData, write_changes};
use crate::query::Reader;
use crate::view::ErasedRecords;
use crate::{ApiError, Code, TransactionError};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{ChangePage, Error, ReadSet, Transaction};
use vivarium_storage::runtime::{self, mutant, sometimes};
use vivarium_storage::{CollectionId, Version};

/// No more commits are added to a message once it reaches one of these limits.
const CHANGES_MAX: usize = 1_000;
const BYTES_MAX: usize = 256 << 10;
const TIME_MAX: Duration = Duration::from_millis(100);

pub(super) struct Batch {
    pub(super) message: Message,
    pub(super) position: Position,
    pub(super) is_empty: bool,
    /// The collection, what its filter and rules follow, the catalog and the credential, without the collections that
    /// have keys; `None` if the snapshot has more changes.
    pub(super) reads: Option<ReadSet>,
    pub(super) keys: Arc<StreamKeys>,
    pub(super) heartbeat: Option<Box<Heartbeat>>,
    pub(super) recheck_after: Option<Duration>,
    pub(super) took: Duration,
}

/// The data of a message.
struct Rendered {
    data: ResponseData,
    changes: usize,
    through: Version,
    /// The cost of its costliest commit.
    cost: u64,
}

impl Batch {
    /// Reads the changes after a position of this caller, in the transaction in which `caller` was authorized.
    pub(super) async fn read(
        subscriber: &Subscriber,
        (caller, mut transaction): (Authorization, OpenTransaction),
        Position { token, origin }: Position,
        quiet: Quiet,
    ) -> Result<Batch, Interruption> {
        let (Subscriber { database, request, .. }, began, after) = (subscriber, runtime::now(), token.version);
        database.inner.shared.subscriptions.stream_batches.increment();
        check_reach(&caller, after, transaction.watermark())?;
        let today = caller.schema.clone();
        let caller = database.reach_back(caller, (request, &[]), after, &mut transaction).await?;
        let ready = PreparedOperation::new(database, caller, request)?;
        let Some((collection, _)) = ready.bound.change_stream() else { return Err(changed_kind().into()) };
        database.check_not_replaced(&today, collection, after, &mut transaction).await?;
        let limit = if runtime::buggify("one commit for each message") { 1 } else { CHANGES_MAX };
        let mut related = RelatedChanges::of(&ready, collection);
        let quiet = quiet.under(related.keys(&ready, collection), after, &transaction);
        let page = Box::pin(quiet.changes(&mut transaction, database.id(), collection, after, limit)).await;
        let mut page = page.map_err(expired_token)?;
        if page.commits.len() > 1 && mutant("feed-skips-commit-after-token") {
            page.commits.remove(0);
        }
        let read = Box::pin(related.read((&mut *transaction, database.id()), &mut page, &quiet, (after, limit))).await;
        read.map_err(|error| name_collection(&ready.caller.api.catalog, error.into()))?;
        // The selection's reads are not watched.
        transaction.read_only();
        let continuity = Continuity::new(subscriber, &ready, collection, token);
        Box::pin(continuity.limit(&mut page, &mut transaction)).await?;
        let idle_extensions = ready.extensions(request);
        let erased = erased_records((subscriber, &ready.caller), &transaction, collection, &related, after)?;
        let rendered = render(subscriber, &ready, &mut transaction, &page, &related, erased).await;
        let Rendered { data, changes, mut through, cost } =
            rendered.map_err(|abort| name_collection(&ready.caller.api.catalog, abort))?;
        if runtime::buggify("buggify: a message of a change stream is slow to render") {
            runtime::sleep(Duration::from_millis(20)).await;
        }
        if changes == 0 && mutant("empty-message-overshoots-token") {
            through = database.node().store()?.position().version;
        }
        let token = Box::pin(continuity.token_at(through, &mut transaction)).await?;
        let position = Position { token, origin: Some(continuity.origin(origin, &transaction)?) };
        let token = position.issued();
        let extensions = Extensions { token: Some(token), cost: Some(cost), ..ready.extensions(request) };
        let is_empty = changes == 0 && data.warnings.is_empty();
        let body = response::executed(request, data, &extensions, through, false).body;
        let event_id = event_id(token, ready.caller.principal.claims.is_some());
        let empty = [response::DATA, format!("{{\"{}\":[]}}", ready.plan.roots[0].key).as_bytes()].concat();
        let took = (runtime::now() - began).saturating_sub(transaction.remote_wait());
        Ok(Batch {
            message: Message { body: body.into(), version: through, event_id },
            position,
            is_empty,
            keys: quiet.keys,
            heartbeat: Heartbeat::new(&ready.caller, empty, idle_extensions),
            reads: (through == transaction.version()).then(|| transaction.into_reads()),
            recheck_after: subscriber.recheck_after(&ready.caller),
            took,
        })
    }
}

/// The error for a root field that a new schema turned from a change stream into a live query, or the reverse.
pub(super) fn changed_kind() -> ApiError {
    ApiError::new(Code::GraphqlValidationFailed, "The new schema gives this subscription's root field another meaning.")
}

/// A stream needs erased records to tell whether its rules showed them, and which others matched through them.
/// The filter of one that was opened after the erasure could test guesses at their values, so that one is refused.
fn erased_records(
    (subscriber, caller): (&Subscriber, &Authorization),
    transaction: &Transaction,
    collection: CollectionId,
    related: &RelatedChanges<'_>,
    after: Version,
) -> Result<ErasedRecords, TransactionError> {
    let mut needed = related.targets();
    if caller
        .policy()
        .is_some_and(|it| it.hides(collection) || it.filter(collection, AccessOperation::Subscribe).is_some())
    {
        needed.insert(collection);
    }
    let mut erased = ErasedRecords::Omitted;
    for collection in needed {
        if !has_erased_since(transaction, (subscriber.database.id(), collection), after)? {
            continue;
        }
        let could_guess = after < subscriber.last_erasure && related.is_filtered_by(collection);
        if could_guess || transaction.at_including_erased(after).is_err() {
            let message = "Records that the stream's filter or rules read were erased after the token. Query the data \
                           again, and stream from that query's version.";
            return Err(too_old(message.to_owned(), transaction.last_erasure()).into());
        }
        erased = ErasedRecords::Included;
    }
    Ok(erased)
}

async fn render(
    Subscriber { database, request, .. }: &Subscriber,
    ready: &PreparedOperation,
    transaction: &mut Transaction,
    page: &ChangePage,
    related: &RelatedChanges<'_>,
    erased: ErasedRecords,
) -> Result<Rendered, TransactionError> {
    let (limits, began, deadline) = (&database.inner.limits, runtime::now(), deadline(database.limits(), request));
    transaction.limit_reads(limits.read_limit(deadline));
    let root = &ready.plan.roots[0];
    let mut out = new_json_writer(&ready.bound, transaction.version(), limits);
    out.answer.data.extend_from_slice(format!("{{\"{}\":[", root.key).as_bytes());
    let (mut changes, mut through) = (0, page.through);
    let mut cost = ready.bound.reported_cost();
    for commit in &page.commits {
        let complete = (changes, out.answer.data.len(), out.answer.failures.len());
        let view = ready.caller.view(database, transaction).with_erased(erased);
        let reader = Reader::new(view, deadline, limits.memory_bytes_max);
        let concerned = Box::pin(related.concerned(&reader.view, commit)).await;
        let written = match concerned {
            Ok(concerned) => {
                let resolver = &mut Resolver::new(reader, &ready.bound);
                let writes = CommitWrites { commit, concerned: &concerned, links: related.links(commit.version) };
                write_changes(resolver, root, writes, &mut out, &mut changes).await
            }
            Err(abort) => Err(abort),
        };
        match written {
            Ok(()) => cost = cost.max(ready.bound.reported_cost()),
            Err(abort) if commit.version == page.commits[0].version => return Err(naming(commit.version, abort)),
            // Delivers the earlier commits. The next message starts with this one, and with fresh limits.
            Err(_) => {
                (changes, through) = (complete.0, Version(commit.version.0 - 1));
                out.answer.data.truncate(complete.1);
                out.answer.failures.truncate(complete.2);
                break;
            }
        }
        if out.answer.data.len() >= BYTES_MAX || runtime::now() - began >= TIME_MAX {
            sometimes("a message of a change stream is full");
            through = commit.version;
            break;
        }
    }
    out.answer.data.extend_from_slice(b"]}");
    Ok(Rendered { data: out.answer, changes, through, cost })
}

/// Names the commit that exceeds a limit, so that the client can resume after it.
fn naming(commit: Version, abort: TransactionError) -> TransactionError {
    match abort {
        TransactionError::Failed(_)
        | TransactionError::Consensus(Error::ReadsTooMuch { .. } | Error::HoldsTooMuch | Error::DeadlineExceeded) => {
            abort.into_failure().with("version", commit.to_string()).into()
        }
        other => other,
    }
}

/// A token below the watermark reads `@history`. A condition on `HISTORY` would drop changes silently, and filters and
/// selections can reach any readable collection, so the caller needs that right unconditionally on all of them.
fn check_reach(caller: &Authorization, after: Version, watermark: Version) -> Result<(), ApiError> {
    let Some(policy) = caller.policy().filter(|_| after < watermark) else { return Ok(()) };
    let is_open = |collection: &Collection| {
        let mut rules = policy.of(collection.id).rules.iter();
        rules.any(|rule| rule.operations.contains(&AccessOperation::History) && rule.filter.is_none())
    };
    let mut retained = caller.schema.catalog.collections.iter().filter(|each| each.history.is_some());
    if retained.all(|collection| policy.hides_all(collection.id) || is_open(collection)) {
        return Ok(());
    }
    let message = format!(
        "The token is older than {}, which needs HISTORY without a condition: query the data again, and stream from \
         that query's version.",
        describe(watermark)
    );
    Err(too_old(message, watermark))
}

fn expired_token(error: Error) -> TransactionError {
    let Error::VersionGone { oldest, .. } = error else { return error.into() };
    let message = format!(
        "The token is too old: this node has the changes after {}. Query the data again, and stream from that query's version.",
        describe(oldest)
    );
    too_old(message, oldest).into()
}
