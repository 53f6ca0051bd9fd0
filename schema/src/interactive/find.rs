//! Reads records by keys of an index. That needs no plan, because the path does not depend on the values.
//!
//! Invariant: it finds the records that a scan for the same values finds.

use super::{Interactive, Mode};
use crate::catalog::{Collection, FieldKind, Index, IndexElement};
use crate::filter::{Criterion, Filter};
use crate::query::Reader;
use crate::query::read::pieces::Pieces;
use crate::view::{IndexRef, Record};
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{CollectionId, FieldId, FieldMask, IndexId, KeyRange, Value, key};

/// The records of one batch. Few, because a caller may stop after some for each key.
const BATCH_RECORDS: usize = 256;

/// A scan of the records with some keys, and its position. It belongs to the transaction that made it.
pub struct KeyScan {
    pieces: Pieces,
    filter: Option<Filter>,
}

impl Interactive {
    /// The visible records that have one of some keys, in the order of their ids. `values` has those of each key in
    /// turn, and no null. The records hold hidden fields too, as those of [`Interactive::next`] do. The caller may use
    /// only their ids and the fields `used`, so that an update of another field is no conflict.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may list the collection and filter by each field of the index; transaction errors.
    pub fn find<'f>(
        &'f mut self,
        collection: CollectionId,
        index: IndexId,
        values: &'f [Value],
        used: FieldMask,
    ) -> BoxFuture<'f, Result<Vec<Record>, TransactionError>> {
        Box::pin(async move {
            let unique = self.offered_index(collection, index, |index| index.unique.then_some(index.elements.len()))?;
            let mut keys = Vec::new();
            for values in values.chunks(unique.elements.len()) {
                // No record has a key that is too long.
                keys.extend(key::finish(self.encode(unique, values)?).ok());
            }
            self.database.note_use(&[index]);
            // A planted bug: the fields that a rule reads are left out.
            let is_plain = self.scans_plainly(collection) || mutant("field-read-omits-rules");
            let reads_fields =
                used != FieldMask::ALL && self.mode == Mode::ReadWrite && self.change.is_none() && is_plain;

            // Between two calls all constraints hold, so even with own writes no two records share a key.
            let mut view = self.view();
            let found = view.unique(IndexRef::new(index, collection), &keys).await?;
            let mut ids: Vec<_> = found.into_iter().flatten().collect();
            ids.sort_unstable();
            ids.dedup();
            if reads_fields && ids.len() == 1 {
                return view.record_with_fields(collection, ids[0], used).await;
            }
            view.visible(collection, &ids).await
        })
    }

    /// Begins to read the records that satisfy `criteria`, and have one of some distinct keys in the first `width`
    /// elements of an index. `values` has those of each key in turn, and no null.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may list the collection and filter by all these fields.
    pub fn scan_keys(
        &self,
        (collection, index): (CollectionId, IndexId),
        (values, width): (&[Value], usize),
        criteria: Vec<Criterion>,
    ) -> Result<KeyScan, ApiError> {
        let declared = self.offered_index(collection, index, |_| Some(width))?;
        let range = |values: &[Value]| self.encode(declared, values).map(|prefix| KeyRange::prefix(&prefix));
        let mut ranges: Vec<KeyRange> = values.chunks(width).map(range).collect::<Result<_, _>>()?;
        ranges.sort_by(|one, other| one.start.cmp(&other.start));
        let offered = self.offering(collection, "list", |collection| collection.operations.list)?;
        let filter = (!criteria.is_empty()).then(|| Criterion::All(criteria).compile(self.catalog(), offered));
        self.database.note_use(&[index]);
        Ok(KeyScan { pieces: Pieces::new(IndexRef::new(index, collection), ranges), filter: filter.transpose()? })
    }

    /// The next records of such a scan; `None` at its end. A batch may be empty even if more follow.
    ///
    /// # Errors
    /// The deadline; transaction errors.
    pub fn next_with_keys<'f>(
        &'f mut self,
        scan: &'f mut KeyScan,
    ) -> BoxFuture<'f, Result<Option<Vec<Record>>, TransactionError>> {
        Box::pin(async move {
            let (deadline, memory_bytes_max) = (self.deadline, self.database.limits().memory_bytes_max);
            let mut reader = Reader::new(self.view(), deadline, memory_bytes_max);
            reader.check_deadline()?;
            scan.pieces.next(&mut reader, scan.filter.as_ref(), BATCH_RECORDS).await
        })
    }

    /// An index with one entry for each record, if the caller may filter by as many of its elements as `width` gives.
    fn offered_index(
        &self,
        collection: CollectionId,
        index: IndexId,
        width: impl Fn(&Index) -> Option<usize>,
    ) -> Result<&Index, ApiError> {
        let offered = self.offering(collection, "list", |collection| collection.operations.list)?;
        let is_queryable = |element: &IndexElement| {
            element.kind.is_value()
                && element.json.is_empty()
                && (offered.queryable_field(self.catalog(), &element.path).is_some()
                    || is_made_of_queryable(offered, &element.path))
        };
        let index = offered.index(index).filter(|index| {
            let used = width(index).and_then(|width| index.elements.get(..width));
            index.ready
                && index.elements.iter().all(|element| !element.each)
                && used.is_some_and(|used| used.iter().all(is_queryable))
        });
        index.ok_or_else(|| ApiError::new(Code::Forbidden, format!("You may not find {} by this key.", offered.plural)))
    }

    /// The start of the keys of the entries whose first elements have these values.
    fn encode(&self, index: &Index, values: &[Value]) -> Result<Vec<u8>, ApiError> {
        let mut bytes = key::index(self.database.id(), index.id);
        for (value, element) in values.iter().zip(&index.elements) {
            element.encoder()?.encode_value(value, &mut bytes);
        }
        Ok(bytes)
    }
}

/// Whether a path leads to a stored field that is computed only from scalars which the caller may filter by. Its entries
/// tell nothing else, even if the field is hidden.
fn is_made_of_queryable(collection: &Collection, path: &[FieldId]) -> bool {
    let [id] = path else { return false };
    let Some(computed) = collection.field(*id).and_then(|field| field.computed.as_ref()) else { return false };
    let mut read = Vec::new();
    computed.expression.fields(&mut read);
    let is_scalar = |kind| matches!(kind, FieldKind::Scalar(_) | FieldKind::Enum(_));
    read.iter().all(|id| collection.field(*id).is_some_and(|field| field.is_queryable() && is_scalar(field.kind)))
}
