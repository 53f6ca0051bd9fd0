//! Indexes over the parts of a text.

use super::{Catalog, Collection, Field, Index};
use crate::search::Language;
use serde::{Deserialize, Serialize};

/// What an index element holds of its value. A function that changes needs a new variant, which rebuilds the index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ElementKind {
    /// The value itself.
    #[default]
    Value,
    /// Each trigram of a text.
    #[serde(rename = "Trigrams1")]
    Trigrams,
    /// Each word of a text, followed by its count and the length class of the text.
    #[serde(rename = "Words1")]
    Words,
    /// The key of a point on the map, unless it is null.
    #[serde(rename = "Point1")]
    Point,
}

/// What `@search` says about the queries of a field. Changing it rebuilds nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Searchable {
    /// Without one, no word is stemmed or dropped.
    pub language: Option<Language>,
    /// How many times each of its words counts in a score.
    pub weight: u16,
}

impl ElementKind {
    /// Whether entries hold the value itself.
    pub fn is_value(&self) -> bool {
        *self == ElementKind::Value
    }
}

impl Index {
    /// The kind of its last element.
    pub fn kind(&self) -> ElementKind {
        self.elements.last().map_or(ElementKind::Value, |element| element.kind)
    }

    /// Whether it holds parts of a text or the keys of points, and so serves no equality, range or order.
    pub fn is_text(&self) -> bool {
        !self.kind().is_value()
    }
}

impl Collection {
    /// The fields with `@search` that the callers of this catalog may search.
    pub fn searchable_fields(&self) -> impl Iterator<Item = &Field> {
        self.fields.iter().filter(|field| field.search.is_some() && field.is_queryable())
    }
}

impl Catalog {
    /// Whether an index holds parts of a text.
    pub fn has_text_index(&self) -> bool {
        self.collections.iter().flat_map(|collection| &collection.indexes).any(Index::is_text)
    }
}
