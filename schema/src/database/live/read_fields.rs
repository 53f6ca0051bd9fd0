//! Keeps a live query asleep through the updates of fields that it does not read.
//!
//! Invariant: a field counts as unread only if nothing can read it without its name, and neither the request nor a rule
//! has that name.

use crate::database::request::prepared_operation::PreparedOperation;
use crate::database::state::implicit_reads::ImplicitReads;
use crate::database::words::words;
use crate::{Database, Request};
use std::collections::BTreeSet;
use vivarium_consensus::Transaction;
use vivarium_storage::FieldMask;

/// Limits the watch of an operation's reads to the fields that it can have read. The operation has ended.
pub(super) fn watch_only(
    transaction: &mut Transaction,
    database: &Database,
    ready: &PreparedOperation,
    request: &Request,
) {
    let variables = request.variables.as_deref().unwrap_or_default();
    // An escape could spell the name of a field.
    let has_escape = variables.contains("\\u") || request.query.contains("\\u");
    if ready.plan.calls_function() || ready.plan.reads_past || has_escape {
        return;
    }
    let named = BTreeSet::from_iter(words(&request.query).chain(words(variables)));
    // Every update changes a record's version.
    if named.contains("_meta") {
        return;
    }
    let schema = &ready.caller.schema;
    let implicit = schema.implicit_reads.get_or_init(|| ImplicitReads::of(&schema.catalog));
    transaction.watch_only(database.id(), |id| {
        let Some(collection) = schema.catalog.collection(id) else { return FieldMask::ALL };
        let fields = collection.fields.iter().filter(|field| named.contains(field.name.as_str()));
        fields.fold(implicit.0[&id], |mask, field| mask.with(field.id))
    });
}
