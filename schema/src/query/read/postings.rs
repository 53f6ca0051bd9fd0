//! Reads the entries of a search's words from the indexes of its fields.
//!
//! Invariant: every range is read through the view, also an empty one, so a later write into it is noticed.

use super::{BATCH, Reader};
use crate::query::planner::access_path::{Access, AccessPath, Element};
use crate::query::planner::key_ranges::key_ranges;
use crate::query::planner::text::bound_of;
use crate::search::{Posting, Spelling, Vocabulary};
use crate::{ApiError, Code, TransactionError};
use vivarium_consensus::Error;
use vivarium_storage::engine::Scan;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId, KeyRange, Value};

/// Entries that are held in memory at once, over all ranges of a batch.
const ENTRIES_MAX: usize = 100_000;

/// The entries of one field under one value of its `per`.
struct WordIndex<'a> {
    access_path: &'a AccessPath,
    field: usize,
    /// The bytes of a key before its word.
    prefix_bytes: usize,
    vocabulary: &'a Vocabulary,
}

impl Reader<'_> {
    /// The postings of a vocabulary, those of hidden records too. `union` has the index of each field.
    pub(super) async fn indexed_postings(
        &mut self,
        union: &AccessPath,
        parent: Option<DocumentId>,
        vocabulary: &Vocabulary,
    ) -> Result<Vec<Posting>, TransactionError> {
        let mut postings = Vec::new();
        for (field, access_path) in union.parts().into_iter().enumerate() {
            let Access::Index { index, elements, .. } = &access_path.access else {
                unreachable!("the parts of a search are indexes")
            };
            let declared = self.view.collection(union.collection).index(*index).and_then(|it| it.elements.last());
            let declared = declared.expect("a plan is used with its own catalog");
            let (encoder, searched) = (declared.encoder()?, (union.collection, declared.path[0]));
            // Each alone is a prefix of keys, which a posting list can serve.
            let of_term = |term| vocabulary.ranges(field, term).into_iter().map(move |it| (term, bound_of(&[it])));
            let bounds = (0..vocabulary.terms()).flat_map(of_term);
            let words =
                Vec::from_iter(bounds.map(|(term, bound)| (term, [Element { encoder: encoder.clone(), bound }])));
            let leading = self.resolve_subqueries(elements).await?;
            for KeyRange { start: prefix, .. } in key_ranges(key::index(self.view.database(), *index), &leading, parent)
            {
                let mut ranges = Vec::new();
                for (term, word) in &words {
                    ranges.extend(key_ranges(prefix.to_vec(), word, None).into_iter().map(|range| (*term, range)));
                }
                if mutant("empty-word-range-is-not-recorded") {
                    ranges.retain(|(_, range)| !self.view.seems_empty(range));
                }
                let index = WordIndex { access_path, field, prefix_bytes: prefix.len(), vocabulary };
                for ranges in ranges.chunks(BATCH) {
                    let read = self.add_postings(&index, ranges.to_vec(), &mut postings).await;
                    read.map_err(|error| self.naming_field(error, searched))?;
                }
            }
        }
        Ok(postings)
    }

    fn naming_field(&self, error: TransactionError, (collection, field): (CollectionId, FieldId)) -> TransactionError {
        let collection = self.view.collection(collection);
        let (TransactionError::Consensus(Error::ReadsTooMuch { limit }), Some(field)) =
            (&error, collection.field(field))
        else {
            return error;
        };
        let message = format!(
            "The search of {}.{} reads more than {limit} index entries (limits.rows_read_max): use rarer words, or give \
             its @search a `per`.",
            collection.name, field.name
        );
        ApiError::new(Code::QueryTooComplex, message).with("limit", *limit).into()
    }

    /// Reads the ranges that have posting lists, and returns the others.
    async fn add_listed_postings(
        &mut self,
        index: &WordIndex<'_>,
        ranges: Vec<(usize, KeyRange)>,
        postings: &mut Vec<Posting>,
    ) -> Result<Vec<(usize, KeyRange)>, TransactionError> {
        let (began, keys) = (self.start_step(), Vec::from_iter(ranges.iter().map(|(_, range)| range.clone())));
        let lists = self.view.posting_lists(index.access_path.index(), &keys, usize::MAX).await?;
        self.record_step(index.access_path, lists.iter().flatten().map(|list| list.count()).sum(), began);
        let mut unlisted = Vec::new();
        for ((term, range), list) in ranges.into_iter().zip(lists) {
            let Some(list) = list else {
                unlisted.push((term, range));
                continue;
            };
            self.memory.check((postings.len() + list.count()) * size_of::<Posting>())?;
            let (field, mut last, mut likeness) = (index.field, Spelling::default(), None);
            let mut of_heads = Vec::with_capacity(list.heads().len());
            for head in list.heads() {
                let (word, count, length_class) = decode(&[&range.start[index.prefix_bytes..], &head[..]].concat())?;
                if word != last {
                    (likeness, last) = (index.vocabulary.likeness(field, term, &word), word);
                }
                let posting = |likeness| Posting { id: DocumentId::MIN, term, likeness, field, count, length_class };
                of_heads.push(likeness.map(posting));
            }
            postings.reserve(list.count());
            list.for_each(|id, head| postings.extend(of_heads[head].map(|posting| Posting { id, ..posting })));
            self.view.charge(list.count()).await?;
        }
        Ok(unlisted)
    }

    /// Reads ranges, each for one term, to their ends.
    async fn add_postings(
        &mut self,
        index: &WordIndex<'_>,
        ranges: Vec<(usize, KeyRange)>,
        postings: &mut Vec<Posting>,
    ) -> Result<(), TransactionError> {
        let mut ranges = self.add_listed_postings(index, ranges, postings).await?;
        while !ranges.is_empty() {
            self.check_deadline()?;
            let (began, limit) = (self.start_step(), ENTRIES_MAX / ranges.len());
            let (terms, mut scans): (Vec<usize>, Vec<Scan>) =
                ranges.drain(..).map(|(term, range)| (term, Scan { range, reverse: false, limit })).unzip();
            let found = self.view.next_entries(index.access_path.index(), &mut scans).await?;
            self.record_step(index.access_path, found.iter().map(Vec::len).sum(), began);
            for ((term, rest), entries) in terms.into_iter().zip(scans).zip(found) {
                // Entries are sorted by word, so each word is stemmed once.
                let (field, mut last, mut likeness) = (index.field, Spelling::default(), None);
                for entry in &entries {
                    let (word, count, length_class) = decode(&entry.key()[index.prefix_bytes..])?;
                    if word != last {
                        (likeness, last) = (index.vocabulary.likeness(field, term, &word), word);
                    }
                    if let Some(likeness) = likeness {
                        postings.push(Posting { id: entry.id()?, term, likeness, field, count, length_class });
                    }
                }
                if !rest.range.is_empty() {
                    ranges.push((term, rest.range));
                }
            }
            self.memory.check(size_of_val(postings.as_slice()))?;
        }
        Ok(())
    }
}

/// The word, the count and the length class of an entry of either analyzer.
fn decode(mut bytes: &[u8]) -> Result<(Spelling, u32, u8), ApiError> {
    let mut next = || key::decode(&mut bytes, Direction::Ascending).ok();
    let folded = next();
    let (written, count) = match next() {
        Some(Value::String(written)) => (Some(written), next()),
        Some(Value::Null) => (None, next()),
        count => (None, count),
    };
    if let (Some(Value::String(folded)), Some(Value::Int(count)), Some(Value::Int(class))) = (folded, count, next())
        && let (Ok(count), Ok(class)) = (count.try_into(), class.try_into())
    {
        return Ok((Spelling { folded, written }, count, class));
    }
    Err(ApiError::new(Code::InternalServerError, "an entry of a full-text index is corrupt"))
}
