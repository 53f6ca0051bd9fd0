//! `ifUnchangedSince`: checks that the record, and the relations that an update replaces, are as the client read them.
//!
//! Invariant: the check needs no version counter on the record, so writers that refer to the same record do not
//! conflict.

use super::mutation::MutationAttempt;
use crate::catalog::{Collection, FieldKind};
use crate::plan::bind_write::BoundWrite;
use crate::view::{IndexRef, Record};
use crate::write::SET_MAX;
use crate::{Input, TransactionError};

impl MutationAttempt<'_> {
    /// Returns what has changed since the given version: the record, or a relation that the write replaces. A relation
    /// larger than `set` can handle counts as changed.
    pub(super) async fn changed_since(
        &mut self,
        collection: &Collection,
        record: &Record,
        bound: &BoundWrite<'_>,
    ) -> Result<Option<String>, TransactionError> {
        let Some(since) = bound.since else { return Ok(None) };
        if record.version() > since || since > self.view.version() {
            return Ok(Some("The record".to_owned()));
        }
        for field in &collection.fields {
            let Some(change) = bound.edit.data.as_ref().and_then(|data| data.field(&field.name)) else { continue };
            let says = |verb: &str| change.field(verb).is_some_and(|said| *said != Input::Null);
            let index = match field.kind {
                FieldKind::OneToMany { index, target, .. } | FieldKind::ManyToMany { links: index, target, .. }
                    if says("set") =>
                {
                    IndexRef::new(index, target)
                }
                FieldKind::OneToOne { index, target, .. } if !says("update") => IndexRef::new(index, target),
                _ => continue,
            };
            if self.view.relatives_changed(index, record.id, since, SET_MAX).await? != Some(false) {
                return Ok(Some(format!("{}.{}", collection.name, field.name)));
            }
        }
        Ok(None)
    }
}
