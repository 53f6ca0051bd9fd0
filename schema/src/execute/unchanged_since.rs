//! `ifUnchangedSince`: whether what an update replaces is as the client has read it, the links and references of other records included.
//!
//! Invariant: nothing is written to find out, so that a record to which many refer is no place where they wait for each other.

use super::mutation::{Attempt, BoundWrite};
use crate::catalog::{Collection, FieldKind};
use crate::filter::Record;
use crate::write::{SET_MAX, entries};
use crate::{Abort, Input};
use vivarium_storage::KeyRange;

impl Attempt<'_> {
    /// What has changed since the version that the write names: the record, or a relation that the write replaces. One of more records than
    /// `set` looks at counts as changed.
    pub(super) async fn changed_since(
        &mut self,
        collection: &Collection,
        record: &Record,
        bound: &BoundWrite,
    ) -> Result<Option<String>, Abort> {
        let Some(since) = bound.since else { return Ok(None) };
        if record.cell.version > since || since > self.transaction.version() {
            return Ok(Some("The record".to_owned()));
        }
        for field in &collection.fields {
            let Some(change) = bound.edit.data.as_ref().and_then(|data| data.field(&field.name)) else { continue };
            let says = |verb: &str| change.field(verb).is_some_and(|said| *said != Input::Null);
            let index = match field.kind {
                FieldKind::OneToMany { index, .. } | FieldKind::ManyToMany { links: index, .. } if says("set") => index,
                FieldKind::OneToOne { index, .. } if !says("update") => index,
                _ => continue,
            };
            let range = KeyRange::prefix(&entries::under(self.database, index, record.id));
            if self.transaction.has_changed(&range, since, SET_MAX).await? != Some(false) {
                return Ok(Some(format!("{}.{}", collection.name, field.name)));
            }
        }
        Ok(None)
    }
}
