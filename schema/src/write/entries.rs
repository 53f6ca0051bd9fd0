//! Index entries: those of a document in each index, and the links of many-to-many relations.
//!
//! Invariant: entries are a function of the catalog and the document, so that they can be recomputed and compared.

use crate::catalog::{Catalog, Collection, ElementEncoder, ElementKind, Index, IndexElement};
use crate::field_path::{collect, value_at};
use crate::filter::{JSON_CONTAINER, walk};
use crate::search::cell;
use crate::search::point::Point;
use crate::search::trigram;
use crate::search::words::{Analyzer, Counts, Spelling};
use crate::view::link_key;
use crate::{ApiError, Code, compute};
use vivarium_storage::key::{self, KEY_BYTES_MAX};
use vivarium_storage::{DatabaseId, Document, DocumentId, IndexId, Key, ValueRef};

/// The entries of one index for one document, ascending by key, each key once.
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
) -> Result<Vec<(Key, Vec<u8>)>, ApiError> {
    let seen = compute::is_over_virtual(collection, index).then(|| compute::read(collection, document)).flatten();
    let document = seen.as_deref().map_or(document, Document::trusted);
    let mut tuples = vec![Tuple { bytes: key::index(database, index.id), has_null: false }];
    for element in &index.elements {
        let encoder = &element.encoder()?;
        if element.each {
            let mut values = Vec::new();
            collect(document, &element.path, &mut values);
            tuples = tuples.iter().flat_map(|tuple| tuple.with_each(element.kind, &values, encoder)).collect();
        } else {
            let value = element_value(document, element);
            tuples.iter_mut().for_each(|tuple| tuple.push(value, encoder));
        }
    }
    let value: &[u8] = if index.unique { &id.0 } else { &[] };
    let mut entries = Vec::with_capacity(tuples.len());
    for mut tuple in tuples {
        // Nulls are never equal: the id keeps two of them apart.
        if !index.unique || tuple.has_null {
            key::push_id(&mut tuple.bytes, id);
        }
        let bytes = tuple.bytes.len();
        let key = key::finish(tuple.bytes).map_err(|_| too_long(catalog, collection, index, bytes))?;
        entries.push((key, value.to_vec()));
    }
    entries.sort_unstable();
    entries.dedup();
    Ok(entries)
}

/// The forward and inverse entries of a link from `from` to `to`.
pub(crate) fn of_link(
    database: DatabaseId,
    (links, from): (IndexId, DocumentId),
    (inverse_links, to): (IndexId, DocumentId),
) -> [Key; 2] {
    [link_key(database, links, from, to), link_key(database, inverse_links, to, from)]
}

/// A partly encoded index tuple.
#[derive(Clone)]
struct Tuple {
    bytes: Vec<u8>,
    has_null: bool,
}

impl Tuple {
    fn push(&mut self, value: ValueRef<'_>, encoder: &ElementEncoder) {
        self.has_null |= value.is_null();
        encoder.encode(value, &mut self.bytes);
    }

    fn with(&self, value: ValueRef<'_>, encoder: &ElementEncoder) -> Tuple {
        let mut tuple = self.clone();
        tuple.push(value, encoder);
        tuple
    }

    fn with_words(&self, analyzer: Analyzer, texts: Vec<&str>, encoder: &ElementEncoder) -> Vec<Tuple> {
        let Counts { words, length_class } = analyzer.counts(texts);
        let entry = |(Spelling { folded, written }, count): (Spelling, u32)| {
            let mut tuple = self.with(ValueRef::String(&folded), encoder);
            if !analyzer.is_first() {
                tuple.push(written.as_deref().map_or(ValueRef::Null, ValueRef::String), encoder);
            }
            tuple.push(ValueRef::Int(count.into()), encoder);
            tuple.push(ValueRef::Int(length_class.into()), encoder);
            tuple
        };
        words.into_iter().map(entry).collect()
    }

    /// One tuple for each of the values, or for each part of their texts.
    fn with_each(&self, kind: ElementKind, values: &[ValueRef<'_>], encoder: &ElementEncoder) -> Vec<Tuple> {
        let texts = values.iter().flat_map(|value| crate::search::words::texts(*value));
        match kind {
            ElementKind::Value => values.iter().map(|value| self.with(*value, encoder)).collect(),
            ElementKind::Words => self.with_words(Analyzer::Words1, texts.collect(), encoder),
            ElementKind::Words2 => self.with_words(Analyzer::Words2, texts.collect(), encoder),
            ElementKind::Point => {
                let points = values.iter().filter_map(|value| Point::of(*value));
                points.map(|point| self.with(ValueRef::Bytes(&cell::of_point(point)), encoder)).collect()
            }
            ElementKind::Trigrams => {
                texts.flat_map(trigram::of_text).map(|trigram| self.with(ValueRef::String(&trigram), encoder)).collect()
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
