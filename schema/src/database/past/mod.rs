//! Historical reads across schema changes. This folder implements part of [`Database`].
//!
//! An admin's `@asOf` uses the catalog of that time. All other reads use today's catalog and rules over upgraded documents.

mod as_of;
#[cfg(madsim)]
mod execute_at;
mod timeline;

pub(super) use as_of::{authorize_as_of, begin_as_of};

use super::access::authorize::Authorization;
use super::request::prepared_operation::PreparedOperation;
use super::schema_change::Archived;
use super::state::compiled_schema::CompiledSchema;
use super::state::past_schemas::Timeline;
use super::{Database, Request};
use crate::catalog::{Catalog, Collection};
use crate::database::retention::{describe, not_retained, too_old};
use crate::database::words::words;
use crate::plan::tree::Root;
use crate::{ApiError, Code, TransactionError, blind_keys};
use std::sync::Arc;
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::{CollectionId, Space, Version};

impl Database {
    /// Adapts an authorization to reads as old as `since`: its views upgrade documents, and its plans avoid the indexes
    /// that were incomplete at any time since. The operation reads the fields that it names, and all of those in `restored`.
    pub(super) async fn reach_back(
        &self,
        mut caller: Authorization,
        (request, restored): (&Request, &[&Collection]),
        since: Version,
        transaction: &mut Transaction,
    ) -> Result<Authorization, Error> {
        let today = caller.schema.clone();
        if since >= today.version {
            return Ok(caller);
        }
        let timeline = self.timeline(&today, transaction).await?;
        let is_restored = |name: &str| restored.iter().any(|collection| collection.field_named(name).is_some());
        let upgrades = timeline.upgrades(since, |name| is_restored(name) || may_use(&caller, request, name));
        let incomplete = upgrades.incomplete_indexes.clone();
        caller.upgrades = Some(Arc::new(upgrades));
        if !incomplete.is_empty() {
            caller.schema = today.past.without_indexes.get_or_compile(incomplete, |incomplete| {
                let mut catalog = Catalog::clone(&today.catalog);
                for index in catalog.collections.iter_mut().flat_map(|collection| &mut collection.indexes) {
                    index.ready &= !incomplete.contains(&index.id);
                }
                Ok(CompiledSchema::new(today.version, catalog, &self.inner.limits))
            })?;
        }
        Ok(caller)
    }

    /// Rejects a stream's token if the collection has since taken over another collection's name. The stream would
    /// silently omit that one's last changes and its removal.
    pub(super) async fn check_not_replaced(
        &self,
        today: &CompiledSchema,
        collection: CollectionId,
        token: Version,
        transaction: &mut Transaction,
    ) -> Result<(), TransactionError> {
        if token >= today.version {
            return Ok(());
        }
        let replaced = self.timeline(today, transaction).await?.replaced_at(collection);
        let Some(replaced) = replaced.filter(|replaced| token < *replaced) else { return Ok(()) };
        let message = format!(
            "The token is older than this collection: before {}, it was dropped, or its name meant another one or \
             another database. Query the data again, and stream from that query's version.",
            describe(replaced)
        );
        Err(too_old(message, replaced).into())
    }

    fn archived_schema(
        &self,
        today: &CompiledSchema,
        archived: &Archived,
        transaction: &Transaction,
    ) -> Result<Arc<CompiledSchema>, Error> {
        let compile = |from: &Version| Ok(CompiledSchema::new(*from, archived.catalog()?, &self.inner.limits));
        let schema = today.past.archived.get_or_compile(archived.served.start, compile)?;
        blind_keys::unlock_available(transaction, self.id(), &schema.catalog)?;
        Ok(schema)
    }

    async fn timeline<'a>(
        &self,
        today: &'a CompiledSchema,
        transaction: &mut Transaction,
    ) -> Result<&'a Timeline, Error> {
        today.past.timeline.get_or_try_init(|| Timeline::load(transaction, self.id(), today)).await
    }
}

impl PreparedOperation {
    /// Adapts an operation that lists or restores the versions of records to the full retained history.
    pub(super) async fn with_history(
        mut self: Box<Self>,
        database: &Database,
        request: &Request,
        transaction: &mut Transaction,
    ) -> Result<Box<PreparedOperation>, TransactionError> {
        if !self.plan.reads_past {
            return Ok(self);
        }
        let oldest = transaction.oldest_database_version(database.id());
        let restored = Vec::from_iter(self.plan.roots.iter().filter_map(|root| match &root.kind {
            Root::Write(write) if write.restore.is_some() => self.caller.schema.catalog.collection(write.collection),
            _ => None,
        }));
        let caller = database.reach_back(self.caller.clone(), (request, &restored), oldest, transaction).await?;
        let has_all_indexes = Arc::ptr_eq(&caller.schema, &self.caller.schema);
        // Writes need all indexes, and one that is younger than the data would miss old related records.
        if self.plan.mutation && !has_all_indexes && self.plan.past_slots.iter().any(|slots| !slots.is_empty()) {
            let message = "After a schema change, a mutation cannot list the relatives of old versions: read the history in a query.";
            return Err(ApiError::new(Code::BadUserInput, message).into());
        }
        if self.plan.mutation || has_all_indexes {
            self.caller.upgrades = caller.upgrades;
            return Ok(self);
        }
        PreparedOperation::new(database, caller, request).map_err(|mut failures| failures.swap_remove(0).into())
    }
}

/// Whether the request or one of the caller's rules contains this word. False positives are possible.
fn may_use(caller: &Authorization, request: &Request, name: &str) -> bool {
    let catalog = &caller.schema.catalog;
    let reads_it = |collection: &Collection| {
        let mut named = collection.derived.iter().filter(|field| names(caller, request, &field.name));
        named.any(|field| catalog.fields_read_by(collection.id, field).iter().any(|(_, read)| read.name == name))
    };
    names(caller, request, name) || catalog.collections.iter().any(reads_it)
}

fn names(caller: &Authorization, request: &Request, name: &str) -> bool {
    let has_word = |text: &str| words(text).any(|word| word == name);
    let rules = caller.schema.catalog.rules().filter(|rule| caller.policy().is_some_and(|policy| policy.applies(rule)));
    has_word(&request.query)
        || request.variables.as_deref().is_some_and(has_word)
        || rules.filter_map(|rule| rule.filter.as_ref()).any(|filter| has_word(&crate::api::literal(filter)))
}

/// Names the collection in the error for a read below its retention, if the caller's catalog has it.
pub(super) fn name_collection(catalog: &Catalog, abort: TransactionError) -> TransactionError {
    let TransactionError::Consensus(Error::NotRetained { version, oldest, space, id }) = abort else { return abort };
    let is_owner = |collection: &&Collection| match space {
        Space::Document => collection.id.0 == id,
        _ => super::schema_change::index_ids(collection).any(|index| index.0 == id),
    };
    let Some(Collection { name, .. }) = catalog.collections.iter().find(is_owner) else { return abort };
    not_retained(name, version, oldest).with("collection", name.as_str()).into()
}
