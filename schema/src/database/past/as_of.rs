//! Begins a query with `@asOf`. The caller is always authenticated and authorized as of the newest version.

use crate::catalog::{AccessOperation, Collection};
use crate::commit::OpenTransaction;
use crate::database::access::authorize::Authorization;
use crate::database::request::begin::Begun;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::database::retention::{describe, not_retained, too_old};
use crate::database::schema_change::Archived;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::plan::as_of::Moment;
use crate::plan::tree::{Root, Slot};
use crate::{ApiError, Code, Database, Request, Session, TransactionError};
use std::sync::Arc;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::Version;
use vivarium_storage::runtime::{Instant, mutant, sometimes};

/// The operation, prepared for `moment`, and a transaction at the newest snapshot.
pub(in crate::database) async fn begin_as_of(
    database: &Database,
    (request, session): (&Request, &Session),
    moment: Moment,
    deadline: Instant,
) -> Result<Begun, TransactionError> {
    let (Moment::Time(version) | Moment::Commit(version)) = moment;
    let (caller, mut transaction) = authorize(database, session, version, deadline).await?;
    if let Moment::Time(time) = moment {
        check_unambiguous(time, &transaction)?;
    }
    let today = caller.schema.catalog.version;
    let caller = move_back(database, (caller, request), version, &mut transaction).await?;
    let then = caller.schema.catalog.version;
    let ready = match PreparedOperation::new(database, caller, request) {
        Ok(ready) => ready,
        Err(mut failures) => {
            for failure in
                failures.iter_mut().filter(|each| then != today && each.code == Code::GraphqlValidationFailed)
            {
                failure.message +=
                    &format!(" @asOf uses the schema of that time: version {then}, not the current version {today}.");
                failure.extra.push(("schemaVersion", then.into()));
            }
            return Ok(Err(failures));
        }
    };
    check(&ready)?;
    Ok(Ok((ready, transaction)))
}

/// The caller of a read as of `version` that has no operation, and a transaction at the newest snapshot.
pub(in crate::database) async fn authorize_as_of(
    database: &Database,
    session: &Session,
    version: Version,
    deadline: Instant,
) -> Result<(Authorization, OpenTransaction), TransactionError> {
    let (caller, mut transaction) = authorize(database, session, version, deadline).await?;
    let caller = move_back(database, (caller, &Request::default()), version, &mut transaction).await?;
    Ok((caller, transaction))
}

/// Gives a caller the schema in which it reads `version`.
async fn move_back(
    database: &Database,
    (mut caller, request): (Authorization, &Request),
    version: Version,
    transaction: &mut Transaction,
) -> Result<Authorization, TransactionError> {
    if version < caller.schema.version {
        check_existed(database, version, transaction).await?;
    }
    if caller.policy().is_some() {
        caller = database.reach_back(caller, (request, &[]), version, transaction).await?;
        caller.upgrades.as_ref().map_or(Ok(()), |upgrades| upgrades.check(version))?;
    } else if version < caller.schema.version && !mutant("past-query-uses-current-catalog") {
        sometimes("a query is planned with an earlier catalog");
        caller.schema = schema_at(database, &caller.schema, version, transaction).await?;
    }
    caller.move_to(version);
    Ok(caller)
}

/// Authorizes the caller in a snapshot that is the newest and includes `version`.
async fn authorize(
    database: &Database,
    session: &Session,
    version: Version,
    deadline: Instant,
) -> Result<(Authorization, OpenTransaction), TransactionError> {
    let (mut caller, mut transaction) = database.authorize_newest(session, deadline).await?;
    if caller.policy().is_some() && !caller.schema.catalog.collections.iter().any(|each| has_history(&caller, each)) {
        return Err(ApiError::new(Code::Forbidden, "@asOf needs an access rule that allows HISTORY.").into());
    }
    if version > transaction.version() {
        drop(transaction);
        match database.node().close_version(version, deadline).await {
            Err(Error::VersionGone { .. }) => {
                let message =
                    format!("@asOf names {}, which is in the future by the leader's clock.", describe(version));
                return Err(ApiError::new(Code::BadUserInput, message).into());
            }
            closed => closed?,
        }
        (caller, transaction) = database.authorize_newest(session, deadline).await?;
    }
    transaction.read_only();
    Ok((caller, transaction))
}

/// Refuses a time that would name the state of another moment.
fn check_unambiguous(time: Version, transaction: &Transaction) -> Result<(), TransactionError> {
    let Some(period) = transaction.ambiguity_of(time)? else { return Ok(()) };
    let since = if period.from == Version(0) { String::new() } else { format!("after {} and ", describe(period.from)) };
    let message = format!(
        "@asOf cannot determine the state at {}: the server's clock was set back, so commits {since}before {} do not \
         carry their times. Use `version`, with one from `commit {{ version }}` or from a record's history.",
        describe(time),
        describe(period.until)
    );
    Err(ApiError::new(Code::BadUserInput, message).into())
}

/// Refuses a version before the first schema.
async fn check_existed(
    database: &Database,
    version: Version,
    transaction: &mut Transaction,
) -> Result<(), TransactionError> {
    match Archived::at(transaction, database.id(), Version(0)).await? {
        Some(Archived { served, .. }) if version < served.end => {
            let message = format!("The database had no schema before {}: ask for a later time.", describe(served.end));
            Err(too_old(message, served.end.max(transaction.oldest_database_version(database.id()))).into())
        }
        _ => Ok(()),
    }
}

/// The schema that was served at an earlier version.
async fn schema_at(
    database: &Database,
    today: &CompiledSchema,
    version: Version,
    transaction: &mut Transaction,
) -> Result<Arc<CompiledSchema>, TransactionError> {
    let oldest = transaction.oldest_database_version(database.id());
    let archived = Archived::at(transaction, database.id(), version).await?;
    let refusal = match archived {
        Some(archived) => return Ok(database.archived_schema(today, &archived, transaction)?),
        None if version >= oldest => {
            let since = describe(today.version);
            too_old(format!("The schema of that time was not recorded: ask for {since} or later."), today.version)
        }
        None => not_retained("The history of this database", version, oldest),
    };
    Err(refusal.into())
}

fn has_history(caller: &Authorization, collection: &Collection) -> bool {
    caller.policy().is_none_or(|policy| policy.allows(collection.id, AccessOperation::History))
        || mutant("past-read-ignores-history-rules")
}

fn check(ready: &PreparedOperation) -> Result<(), ApiError> {
    // A signed cursor would open this version to queries without HISTORY.
    if ready.bound.keeps_version {
        let message =
            "@asOf already specifies a snapshot: leave out @consistency, and send the same @asOf with every page.";
        return Err(ApiError::new(Code::BadUserInput, message));
    }
    if ready.plan.reads_past {
        return Err(ApiError::new(Code::BadUserInput, "A record's history cannot be read with @asOf: leave it out."));
    }
    if ready.plan.roots.iter().any(|root| matches!(root.kind, Root::Kv(_))) {
        return Err(ApiError::new(Code::BadUserInput, "Buckets keep no history: read them without @asOf."));
    }
    if ready.plan.calls_function() {
        return Err(ApiError::new(Code::BadUserInput, "A function cannot be called with @asOf: leave it out."));
    }
    // The view hides these records anyway, but an empty list would look like a valid result.
    let mut collections = ready.plan.slots.iter().filter_map(|slot| match slot {
        Slot::List(list) => ready.caller.api.catalog.collection(list.collection),
        Slot::Key { collection, .. } => ready.caller.api.catalog.collection(*collection),
        _ => None,
    });
    collections.find(|collection| !has_history(&ready.caller, collection)).map_or(Ok(()), |closed| {
        Err(ApiError::new(
            Code::Forbidden,
            format!("@asOf needs an access rule that allows HISTORY of {}.", closed.name),
        ))
    })
}
