//! Conflicts by field: a read of some fields of a document does not conflict with an update of its other fields.
//!
//! Invariant: a document is written whole, so a transaction that writes it conflicts with every other write of it.

use super::Transaction;
use crate::conflict_check::FieldUpdate;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{FieldMask, Key, Space};

/// A commit that writes more documents counts as a change of all their fields.
const COMPARED_MAX: usize = 16;

impl Transaction {
    /// Makes the commit conflict with the creation and the deletion of a document, and with the updates of these fields.
    pub fn depend_on_fields(&mut self, document: &Key, fields: FieldMask) {
        if self.recording {
            sometimes("a transaction depends on some fields of a record");
            // A planted bug: the fields that were read are left out.
            let fields = if mutant("field-read-omits-its-fields") { FieldMask::EXISTENCE } else { fields };
            self.read_set.fields(document, fields);
        }
    }

    /// Makes its commit depend on all of each document that it writes, and returns the fields that it changes in those
    /// whose previous version is cached.
    pub(super) fn field_updates(&mut self) -> Box<[FieldUpdate]> {
        let writes = &self.writes;
        self.read_set.widen_fields(|key| writes.get(Space::Document, key).is_some());
        if writes.puts(Space::Document).nth(COMPARED_MAX).is_some() {
            return Box::default();
        }

        // Only a validated read shows that the snapshot has the version which the commit replaces.
        let was_read = |key: &Key| self.read_set.has_looked_up(Space::Document, key);
        let update = |(key, new): (&Key, &[u8])| {
            let old = self.snapshot.peek_cached_document(key, self.version)?;
            Some(((**key).try_into().ok()?, FieldMask::between(&old.value, new)))
        };
        writes.puts(Space::Document).filter(|(key, _)| was_read(key)).filter_map(update).collect()
    }
}
