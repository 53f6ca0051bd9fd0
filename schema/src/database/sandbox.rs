//! A transaction that never commits, in which an admin and one other caller take turns. It can be forked, so that many
//! writes are tried from one state.
//!
//! Invariant: a write goes through the same planner, writer and triggers as a request.

use super::access::authorize::Authorization;
use super::functions::Reported;
use super::request::bound_mutation::BoundMutation;
use super::request::execution::Execution;
use super::request::prepared_operation::PreparedOperation;
use super::schema_change::written_records;
use super::{Database, Request};
use crate::access::{Principal, substitute};
use crate::commit::OpenTransaction;
use crate::filter::Filter;
use crate::view::{BoundCondition, Record, View};
use crate::{ApiError, Catalog, GlobalId, Input, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_consensus::Consistency;
use vivarium_storage::engine::Quoted;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// The writes so far, and the caller. At first that is a visitor.
pub struct Sandbox {
    database: Database,
    transaction: OpenTransaction,
    caller: Authorization,
}

/// Who runs a mutation in a [`Sandbox`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Writer {
    /// No rule applies.
    Admin,
    /// The caller of [`Sandbox::sign_in`].
    Caller,
}

/// What one of the caller's rules says of one record, as it is now.
#[derive(Clone, Copy, Debug)]
pub struct RuleMatch {
    /// The field that has the rule; `None` for a rule of the type.
    pub field: Option<FieldId>,
    /// Its index among the rules of that field or type.
    pub index: usize,
    /// Its `where` holds, or it has none.
    pub filter: bool,
    /// Its `check` holds. Without one, this equals `filter`.
    pub check: bool,
}

impl Sandbox {
    /// Begins at the newest snapshot.
    ///
    /// # Errors
    /// Node errors.
    pub fn begin(database: &Database) -> BoxFuture<'_, Result<Sandbox, TransactionError>> {
        Box::pin(async move {
            let begun = database.begin_with_schema(Consistency::Strong, database.default_deadline());
            let (transaction, schema) = begun.await?;
            let caller = database.authorize_principal(schema, Arc::default(), None);
            Ok(Sandbox { database: database.clone(), transaction, caller })
        })
    }

    /// A copy, whose later writes this one does not see.
    #[must_use]
    pub fn fork(&self) -> Sandbox {
        Sandbox {
            database: self.database.clone(),
            transaction: self.transaction.duplicate(),
            caller: self.caller.clone(),
        }
    }

    /// The catalog of the caller's API.
    pub fn api(&self) -> &Arc<Catalog> {
        &self.caller.api.catalog
    }

    /// Makes `principal` the caller, with the roles and values that its record has now.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` if that record does not exist; node errors.
    pub fn sign_in(&mut self, principal: Principal) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let schema = self.caller.schema.clone();
            let user = self.database.user_record(&schema.catalog, &principal, &mut self.transaction).await?;
            self.caller = self.database.authorize_principal(schema, Arc::new(principal), user.as_ref());
            Ok(())
        })
    }

    /// Runs a mutation, and its triggers unless it has `@withoutTriggers`.
    ///
    /// # Errors
    /// Those of the mutation. The sandbox then has a part of its writes, and must be dropped.
    pub fn write<'f>(
        &'f mut self,
        writer: Writer,
        request: &'f Request,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        let deadline = self.database.default_deadline();
        let claim = self.database.claim_memory(deadline);
        Box::pin(claim.scope(async move {
            let Sandbox { database, transaction, caller } = self;
            let caller = if writer == Writer::Admin { caller.unrestricted() } else { caller.clone() };
            let catalog = caller.schema.catalog.clone();
            let ready = PreparedOperation::new(database, caller.clone(), request).map_err(chained)?;
            let bound = BoundMutation::new(database, &ready).map_err(chained)?;
            transaction.forget_memo();
            transaction.limit_reads(database.limits().read_limit(deadline));

            let mut earlier = None;
            if !ready.plan.skips_triggers && !catalog.logic.triggers.is_empty() {
                earlier = Some(Reported::all_written(database, &catalog, transaction).await?);
            }
            let mut execution = Execution::new(database, caller, deadline);
            // The user of a sandbox has no server log to look into.
            execution.has_diagnostics = true;
            bound.run(&mut execution, transaction, Quoted::Any).await?;
            match earlier {
                Some(earlier) => execution.fire_triggers(transaction, earlier).await,
                None => Ok(()),
            }
        }))
    }

    /// The ids of the records that it has written in a collection.
    pub fn written(&self, collection: CollectionId) -> BTreeSet<DocumentId> {
        let mut written = written_records(&self.transaction, self.database.id(), &self.caller.schema.catalog);
        written.remove(&collection).unwrap_or_default()
    }

    /// For each of these records that exists, what the rules say that apply to the caller.
    ///
    /// # Errors
    /// Node errors.
    pub fn match_rules<'f>(
        &'f mut self,
        ids: &'f [GlobalId],
    ) -> BoxFuture<'f, Result<BTreeMap<GlobalId, Vec<RuleMatch>>, TransactionError>> {
        Box::pin(async move {
            let Sandbox { database, transaction, caller } = self;
            let policy = caller.policy().expect("the caller of a sandbox is no admin");
            transaction.forget_memo();
            transaction.limit_reads(database.limits().read_limit(database.default_deadline()));
            let mut view = caller.view(database, transaction);

            let mut found = BTreeMap::new();
            for collection in BTreeSet::from_iter(ids.iter().map(|id| id.collection)) {
                let own = Vec::from_iter(ids.iter().filter(|id| id.collection == collection).map(|id| id.document));
                let records = view.without_rules().visible(collection, &own).await?;
                let compiled = policy.of(collection);
                let mut matches = vec![Vec::new(); records.len()];
                for rule in compiled.rules.iter().chain(compiled.fields.iter().flat_map(|(_, rules)| rules)) {
                    let filters = holds(&mut view, rule.filter.as_ref(), &records).await?;
                    let checks = match &rule.check {
                        Some(check) => holds(&mut view, Some(check), &records).await?,
                        None => filters.clone(),
                    };
                    for ((of_record, filter), check) in matches.iter_mut().zip(filters).zip(checks) {
                        of_record.push(RuleMatch { field: rule.field, index: rule.number - 1, filter, check });
                    }
                }
                found.extend(records.iter().map(|record| GlobalId { collection, document: record.id }).zip(matches));
            }
            Ok(found)
        })
    }

    /// Whether a part of one of the caller's rules holds for any of these records. One that does not compile holds for none.
    ///
    /// # Errors
    /// Node errors.
    pub fn holds_for_any<'f>(
        &'f mut self,
        condition: &'f Input,
        collection: CollectionId,
        ids: &'f [DocumentId],
    ) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Box::pin(async move {
            let Sandbox { database, transaction, caller } = self;
            let policy = caller.policy().expect("the caller of a sandbox is no admin");
            let catalog = &caller.schema.catalog;
            let declared = catalog.collection(collection).expect("the collection is of this catalog");
            let source = substitute(condition, &mut |parameter| policy.arguments().get(parameter).cloned().ok_or(()));
            let Some(filter) = source.ok().and_then(|source| Filter::of_rule(catalog, declared, &source).ok()) else {
                return Ok(false);
            };

            transaction.forget_memo();
            transaction.limit_reads(database.limits().read_limit(database.default_deadline()));
            let mut view = caller.view(database, transaction);
            let records = view.without_rules().visible(collection, ids).await?;
            Ok(view.evaluate(&filter, &records).await?.contains(&true))
        })
    }
}

async fn holds(
    view: &mut View<'_>,
    condition: Option<&BoundCondition>,
    records: &[Record],
) -> Result<Vec<bool>, TransactionError> {
    match condition {
        Some(condition) => view.evaluate(&condition.filter, records).await,
        None => Ok(vec![true; records.len()]),
    }
}

fn chained(failures: Vec<ApiError>) -> ApiError {
    failures.into_iter().reduce(ApiError::and).expect("a refusal has an error")
}
