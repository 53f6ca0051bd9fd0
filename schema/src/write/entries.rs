//! Index entries: those of a document in each index, and the links of many-to-many relations.
//!
//! Invariant: entries are a function of the catalog and the document, so that they can be recomputed and compared.
//! They can be a thousand times the size of their document, so each is built only when its reader asks for it.

use crate::catalog::{Catalog, Collection, ElementEncoder, ElementKind, Index, IndexElement};
use crate::field_path::{collect, value_at};
use crate::filter::{JSON_CONTAINER, walk};
use crate::search::cell;
use crate::search::point::Point;
use crate::search::trigram;
use crate::search::words::{self, Analyzer, Counts, Spelling};
use crate::view::link_key;
use crate::{ApiError, Code, compute};
use std::cmp::Ordering;
use vivarium_consensus::{Error, TRANSACTION_BYTES_MAX};
use vivarium_storage::key::{self, KEY_BYTES_MAX};
use vivarium_storage::{DatabaseId, Document, DocumentId, IndexId, Key, ValueRef, meter};

/// The key and the value of an index entry.
pub type Entry = (Key, Vec<u8>);

/// The entries of one index for one document, ascending by key, each key once. A reader that keeps them must count them.
#[derive(Debug)]
pub enum Entries {
    /// Of an index without a multi-valued element.
    One(Option<Entry>),
    /// Of an index with one.
    Many(Box<Product>),
}

/// Entries that differ in one element.
#[derive(Debug)]
pub struct Product {
    shared: Tuple,
    /// Where a part goes in the shared bytes.
    at: usize,
    parts: Parts,
    next: usize,
    id: DocumentId,
    is_unique: bool,
}

/// How an entry differs between two versions of a record.
pub(crate) enum Difference {
    Removed(Key),
    Added(Entry),
}

/// The entries of one index for one document.
///
/// # Errors
/// `BAD_USER_INPUT` without an input path, if an entry's key exceeds the store's maximum length; `UNAVAILABLE` if
/// the index is blind and locked.
pub fn of_document(
    catalog: &Catalog,
    database: DatabaseId,
    collection: &Collection,
    index: &Index,
    id: DocumentId,
    document: Document<'_>,
) -> Result<Entries, ApiError> {
    let seen = compute::is_over_virtual(collection, index).then(|| compute::read(collection, document)).flatten();
    let document = seen.as_deref().map_or(document, Document::trusted);
    let mut shared = Tuple { bytes: key::index(database, index.id), has_null: false };
    let mut multi_valued = None;
    for element in &index.elements {
        let encoder = element.encoder()?;
        if element.each {
            assert!(multi_valued.is_none(), "an index has one multi-valued element at most");
            multi_valued = Some((Parts::of(document, element, &encoder), shared.bytes.len()));
        } else {
            let value = element_value(document, element);
            shared.has_null |= value.is_null();
            encoder.encode(value, &mut shared.bytes);
        }
    }

    let refuse = |bytes| too_long(catalog, collection, index, bytes);
    let Some((parts, at)) = multi_valued else {
        return Ok(Entries::One(Some(shared.into_entry(id, index.unique).map_err(refuse)?)));
    };
    let product = Product { shared, at, parts, next: 0, id, is_unique: index.unique };
    match product.parts.list.iter().map(|part| product.key_bytes(part)).find(|bytes| *bytes > KEY_BYTES_MAX) {
        Some(bytes) => Err(refuse(bytes)),
        None => Ok(Entries::Many(Box::new(product))),
    }
}

/// The forward and inverse entries of a link from `from` to `to`.
pub(crate) fn of_link(
    database: DatabaseId,
    (links, from): (IndexId, DocumentId),
    (inverse_links, to): (IndexId, DocumentId),
) -> [Key; 2] {
    [link_key(database, links, from, to), link_key(database, inverse_links, to, from)]
}

/// Adds a key to the bytes that are to be written. Fails as their commit would, but before all entries are built.
pub(crate) fn count_key(bytes: &mut usize, key: &[u8]) -> Result<(), Error> {
    *bytes += key.len();
    if *bytes > TRANSACTION_BYTES_MAX {
        return Err(Error::TooLarge { bytes: *bytes, limit: TRANSACTION_BYTES_MAX });
    }
    Ok(())
}

impl Entries {
    /// Those of a record that does not exist.
    pub(crate) const NONE: Entries = Entries::One(None);

    /// Whether this is one of the remaining entries.
    pub(crate) fn has(&self, key: &[u8], value: &[u8]) -> bool {
        let is_it = |entry: &Entry| *entry.0 == *key && entry.1 == value;
        match self {
            Entries::One(entry) => entry.as_ref().is_some_and(is_it),
            Entries::Many(product) => {
                let parts = &product.parts.list[product.next..];
                let at = parts.partition_point(|part| *product.entry(part).0 < *key);
                parts.get(at).is_some_and(|part| is_it(&product.entry(part)))
            }
        }
    }

    /// What turns these entries into `new`.
    pub(crate) fn differences(mut self, mut new: Entries) -> impl Iterator<Item = Difference> {
        let mut before = self.next();
        let mut after = new.next();
        std::iter::from_fn(move || {
            loop {
                let order = match (&before, &after) {
                    (Some(before), Some(after)) => before.cmp(after),
                    (Some(_), None) => Ordering::Less,
                    (None, _) => Ordering::Greater,
                };
                match order {
                    Ordering::Less => return Some(Difference::Removed(std::mem::replace(&mut before, self.next())?.0)),
                    Ordering::Greater => return std::mem::replace(&mut after, new.next()).map(Difference::Added),
                    Ordering::Equal => (before, after) = (self.next(), new.next()),
                }
            }
        })
    }
}

impl Iterator for Entries {
    type Item = Entry;

    fn next(&mut self) -> Option<Entry> {
        match self {
            Entries::One(entry) => entry.take(),
            Entries::Many(product) => {
                let entry = product.entry(product.parts.list.get(product.next)?);
                product.next += 1;
                Some(entry)
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let left = match self {
            Entries::One(entry) => usize::from(entry.is_some()),
            Entries::Many(product) => product.parts.list.len() - product.next,
        };
        (left, Some(left))
    }
}

impl ExactSizeIterator for Entries {}

impl Product {
    fn key_bytes(&self, part: &Part) -> usize {
        let has_id = !self.is_unique || self.shared.has_null || part.has_null;
        self.shared.bytes.len() + part.of(&self.parts.bytes).len() + if has_id { size_of::<DocumentId>() } else { 0 }
    }

    fn entry(&self, part: &Part) -> Entry {
        let mut bytes = Vec::with_capacity(self.key_bytes(part));
        bytes.extend_from_slice(&self.shared.bytes[..self.at]);
        bytes.extend_from_slice(part.of(&self.parts.bytes));
        bytes.extend_from_slice(&self.shared.bytes[self.at..]);
        let tuple = Tuple { bytes, has_null: self.shared.has_null || part.has_null };
        tuple.into_entry(self.id, self.is_unique).expect("the lengths of the keys were checked")
    }
}

/// The encoded elements of an entry.
#[derive(Debug)]
struct Tuple {
    bytes: Vec<u8>,
    has_null: bool,
}

impl Tuple {
    /// Fails with the length of a key that is too long.
    fn into_entry(mut self, id: DocumentId, is_unique: bool) -> Result<Entry, usize> {
        // Nulls are never equal: the id keeps two of them apart.
        if !is_unique || self.has_null {
            key::push_id(&mut self.bytes, id);
        }
        let bytes = self.bytes.len();
        let key = key::finish(self.bytes).map_err(|_| bytes)?;
        Ok((key, if is_unique { id.0.to_vec() } else { Vec::new() }))
    }
}

/// What differs between the entries of a record: its values, or the words or trigrams of their texts. They are encoded,
/// ascending and distinct. No encoding is a prefix of another, so the entries ascend too.
#[derive(Debug, Default)]
struct Parts {
    bytes: Vec<u8>,
    list: Vec<Part>,
}

/// A range of [`Parts::bytes`].
#[derive(Debug)]
struct Part {
    start: u32,
    end: u32,
    has_null: bool,
}

impl Part {
    fn of<'b>(&self, bytes: &'b [u8]) -> &'b [u8] {
        &bytes[self.start as usize..self.end as usize]
    }
}

impl Parts {
    fn of(document: Document<'_>, element: &IndexElement, encoder: &ElementEncoder) -> Parts {
        let mut values = Vec::new();
        let mut parts = Parts::default();
        collect(document, &element.path, &mut values);
        let texts = values.iter().flat_map(|value| words::texts(*value));
        match element.kind {
            ElementKind::Value => values.iter().for_each(|value| parts.add(&[*value], encoder)),
            ElementKind::Words => parts.add_words(Analyzer::Words1, texts, encoder),
            ElementKind::Words2 => parts.add_words(Analyzer::Words2, texts, encoder),
            ElementKind::Point => {
                let points = values.iter().filter_map(|value| Point::of(*value));
                points.for_each(|point| parts.add(&[ValueRef::Bytes(&cell::of_point(point))], encoder));
            }
            ElementKind::Trigrams => {
                trigram::of_texts(texts).for_each(|trigram| parts.add(&[ValueRef::String(&trigram)], encoder));
            }
        }

        let Parts { bytes, list } = &mut parts;
        list.sort_unstable_by_key(|part| part.of(bytes));
        list.dedup_by_key(|part| part.of(bytes));
        parts
    }

    fn add(&mut self, values: &[ValueRef<'_>], encoder: &ElementEncoder) {
        let offset = |bytes: &[u8]| u32::try_from(bytes.len()).expect("the parts of a document take less than 4 GiB");
        let start = offset(&self.bytes);
        values.iter().for_each(|value| encoder.encode(*value, &mut self.bytes));
        let part = Part { start, end: offset(&self.bytes), has_null: values.iter().any(ValueRef::is_null) };
        meter::push(&mut self.list, part);
    }

    fn add_words<'t>(&mut self, analyzer: Analyzer, texts: impl Iterator<Item = &'t str>, encoder: &ElementEncoder) {
        let Counts { words, length_class } = analyzer.counts(texts);
        let length_class = ValueRef::Int(length_class.into());
        for (Spelling { folded, written }, count) in words {
            let folded = ValueRef::String(&folded);
            let count = ValueRef::Int(count.into());
            if analyzer.is_first() {
                self.add(&[folded, count, length_class], encoder);
            } else {
                let written = written.as_deref().map_or(ValueRef::Null, ValueRef::String);
                self.add(&[folded, written, count, length_class], encoder);
            }
        }
    }
}

/// The indexed value of an element whose path crosses no list.
fn element_value<'a>(document: Document<'a>, element: &IndexElement) -> ValueRef<'a> {
    let value = value_at(document, &element.path);
    if element.json.is_empty() {
        return value;
    }
    match walk(value, &element.json) {
        // Containers are not indexed by content. They share one marker, which equals no JSON value.
        ValueRef::Map(_) | ValueRef::List(_) => ValueRef::Bytes(JSON_CONTAINER),
        value => value,
    }
}

fn too_long(catalog: &Catalog, collection: &Collection, index: &Index, bytes: usize) -> ApiError {
    let fields: Vec<String> = index.elements.iter().map(|element| collection.element_name(catalog, element)).collect();
    let message = format!(
        "{} of {} is indexed, and an index takes at most {KEY_BYTES_MAX} bytes, not {bytes}: shorten it, or drop the index {}.",
        fields.join(" with "),
        collection.name,
        index.name
    );
    ApiError::new(Code::BadUserInput, message)
        .with("constraint", format!("{}.{}", collection.name, index.name))
        .with("fields", fields)
        .with("limit", KEY_BYTES_MAX)
}
