//! Which rules admit which records for one caller, so that an admin can see why a record is shown.
//!
//! Invariant: it evaluates the filters of the caller's own policy, so it agrees with what the caller can do.

use super::authorize::Authorization;
use crate::access::{PUBLIC, USER};
use crate::api::literal;
use crate::auth::account::Account;
use crate::auth::user::User;
use crate::catalog::{AccessOperation, Collection, Field, FieldKind, Rule};
use crate::database::Database;
use crate::view::{BoundRule, View};
use crate::{ApiError, Code, GlobalId, Session, TransactionError, did_you_mean};
use serde::Serialize;
use std::collections::BTreeMap;
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{CollectionId, DocumentId};

/// The records of one call, which are held in memory together.
const RECORDS_MAX: usize = 1_000;

/// The rules of a collection, and what they allow one caller.
#[derive(Debug, Serialize)]
pub struct AccessReport {
    /// No rule applies to the caller, which may do everything.
    admin: bool,
    /// Why the caller has no access, whatever the rules say.
    lockout: Option<&'static str>,
    rules: Vec<ListedRule>,
    records: Vec<RecordAccess>,
}

#[derive(Debug, Serialize)]
struct ListedRule {
    /// Its position among the rules of the type, from 1.
    number: usize,
    roles: Vec<String>,
    operations: Vec<&'static str>,
    #[serde(rename = "where")]
    filter: Option<String>,
    /// The caller has one of its roles, and all values that it needs.
    applies: bool,
}

/// The numbers of the rules that allow each operation on one record.
#[derive(Debug, Serialize)]
struct RecordAccess {
    id: String,
    exists: bool,
    read: Vec<usize>,
    update: Vec<usize>,
    delete: Vec<usize>,
}

impl Database {
    /// The rules that admit records for a session. The report shows hidden rules and records: it is only for admins.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` for an unknown collection, a malformed id, or too many; those of [`Database::authenticate`].
    pub fn explain_access<'f>(
        &'f self,
        session: &'f Session,
        collection: &'f str,
        ids: &'f [String],
    ) -> BoxFuture<'f, Result<AccessReport, TransactionError>> {
        Box::pin(async move {
            let (parsed, deadline) = (parse_ids(ids)?, self.default_deadline());
            let (caller, mut transaction) = self.authorize_newest(session, deadline).await?;
            transaction.read_only();
            transaction.limit_reads(self.limits().read_limit(deadline));
            let catalog = &caller.schema.catalog;
            let Some(declared) = catalog.collection_named(collection) else {
                let known = Vec::from_iter(catalog.collections.iter().map(|each| each.name.as_str()));
                let message = format!("There is no collection {collection:?}.{}", did_you_mean(collection, known));
                return Err(ApiError::new(Code::BadUserInput, message).into());
            };
            let bound = caller.policy().map(|policy| policy.of(declared.id).rules.as_slice()).unwrap_or_default();
            let own = Vec::from_iter(parsed.iter().filter(|id| id.collection == declared.id).map(|id| id.document));
            let lockout = self.lockout(&caller, &mut transaction).await?;
            let mut usable = vec![AccessOperation::Read, AccessOperation::Update, AccessOperation::Delete];
            usable.retain(|operation| lockout.is_none() && unoffered(&caller, declared, *operation).is_none());

            let matched = matching_rules(caller.view(self, &mut transaction), declared.id, bound, &own).await?;
            let record = |id: &GlobalId| {
                RecordAccess::new(*id, matched.get(&id.document).filter(|_| id.collection == declared.id), &usable)
            };
            Ok(AccessReport {
                admin: caller.policy().is_none(),
                lockout,
                rules: (1..).zip(&declared.rules).map(|(number, rule)| ListedRule::new(number, rule, bound)).collect(),
                records: parsed.iter().map(record).collect(),
            })
        })
    }

    /// Why the real caller, which an admin views the database as, is rejected before any rule applies.
    pub(super) async fn lockout(
        &self,
        caller: &Authorization,
        transaction: &mut Transaction,
    ) -> Result<Option<&'static str>, TransactionError> {
        // Any other role may be that of an API key of the copy.
        let needs_open_database = caller.principal.is_public() || caller.principal.roles.contains(USER);
        if caller.policy().is_some() && needs_open_database && self.inner.registration.is_closed(transaction)? {
            return Ok(Some("This database is a closed copy, which serves only admins and its own API keys."));
        }

        let Some(id) = caller.user() else { return Ok(None) };
        let Some(user) = User::read(transaction, self.id(), id).await? else { return Ok(None) };
        Ok(Account::of(transaction, user)?.state.blocked.then_some("The user is blocked."))
    }
}

/// Why the caller's API has no update or delete of a collection, as a clause. `None` if it has.
pub(super) fn unoffered(caller: &Authorization, collection: &Collection, operation: AccessOperation) -> Option<String> {
    let offered = caller.api.catalog.collection(collection.id);
    let is_declared = match operation {
        AccessOperation::Update => collection.operations.update || offered.is_some_and(|it| it.operations.upsert),
        AccessOperation::Delete => collection.operations.delete,
        _ => true,
    };
    if !is_declared {
        let link = offered.filter(|_| operation == AccessOperation::Update).and_then(|it| linking_field(caller, it));
        let exception = link.map(|name| format!(", although a write to {name} can link it")).unwrap_or_default();
        return Some(format!("@collection(operations:) of {} omits {}{exception}", collection.name, operation.name()));
    }

    if operation != AccessOperation::Update || offered?.fields.iter().any(Field::is_updated) {
        return None;
    }
    let closed = collection.fields.iter().filter(|field| field.is_written()).map(|field| field.name.as_str());
    Some(format!("the caller may update no field (closed: {})", Vec::from_iter(closed).join(", ")))
}

/// A field of the caller's API that sets a reference of one of its collections from the other side.
fn linking_field(caller: &Authorization, offered: &Collection) -> Option<String> {
    offered.fields.iter().filter(|field| field.is_stored() && field.is_updated()).find_map(|field| {
        let FieldKind::ToOne { target, inverse, .. } = field.kind else { return None };
        let target = caller.api.catalog.collection(target)?;
        let inverse = target.field(inverse?)?;

        let is_written =
            (target.operations.update && inverse.is_updated()) || (target.operations.create && inverse.is_created());
        is_written.then(|| format!("{}.{}", target.name, inverse.name))
    })
}

impl ListedRule {
    fn new(number: usize, rule: &Rule, bound: &[BoundRule]) -> ListedRule {
        ListedRule {
            number,
            roles: if rule.roles.is_empty() { vec![PUBLIC.to_owned()] } else { rule.roles.clone() },
            operations: rule.operations.iter().map(|operation| operation.name()).collect(),
            filter: rule.filter.as_ref().map(literal),
            applies: bound.iter().any(|each| each.number == number),
        }
    }
}

impl RecordAccess {
    /// `matched` is `None` if there is no such record. No rule allows an operation that is not `usable`.
    fn new(id: GlobalId, matched: Option<&Vec<&BoundRule>>, usable: &[AccessOperation]) -> RecordAccess {
        let allowing = |operation: AccessOperation| -> Vec<usize> {
            let rules = matched.into_iter().flatten().filter(|rule| rule.operations.contains(&operation));
            rules.filter(|_| usable.contains(&operation)).map(|rule| rule.number).collect()
        };
        let read = allowing(AccessOperation::Read);
        let is_hidden = read.is_empty() && !mutant("access-report-writes-hidden-records");
        let [update, delete] = [AccessOperation::Update, AccessOperation::Delete]
            .map(|operation| if is_hidden { Vec::new() } else { allowing(operation) });
        RecordAccess { id: id.to_string(), exists: matched.is_some(), read, update, delete }
    }
}

/// For each of the records that exists, the rules whose `where` it satisfies.
async fn matching_rules<'r>(
    mut view: View<'_>,
    collection: CollectionId,
    rules: &'r [BoundRule],
    ids: &[DocumentId],
) -> Result<BTreeMap<DocumentId, Vec<&'r BoundRule>>, TransactionError> {
    let records = view.without_rules().visible(collection, ids).await?;
    let mut matched = vec![Vec::new(); records.len()];
    for rule in rules {
        let matches = match &rule.filter {
            Some(condition) => view.evaluate(&condition.filter, &records).await?,
            None => vec![true; records.len()],
        };
        for (rules, is_match) in matched.iter_mut().zip(matches) {
            rules.extend(is_match.then_some(rule));
        }
    }
    Ok(records.iter().map(|record| record.id).zip(matched).collect())
}

fn parse_ids(ids: &[String]) -> Result<Vec<GlobalId>, ApiError> {
    if ids.len() > RECORDS_MAX {
        return Err(ApiError::new(Code::BadUserInput, format!("Send at most {RECORDS_MAX} ids at a time.")));
    }
    let malformed = |at: usize| ApiError::new(Code::BadUserInput, format!("ids[{at}] is not the id of a record."));
    ids.iter().enumerate().map(|(at, id)| GlobalId::parse(id).ok_or_else(|| malformed(at))).collect()
}
