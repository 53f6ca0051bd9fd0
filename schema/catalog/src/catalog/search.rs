//! Indexes over the parts of a text.

use super::{Catalog, Index};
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

    /// Whether it holds parts of a text, and so serves no equality, range or order.
    pub fn is_text(&self) -> bool {
        !self.kind().is_value()
    }
}

impl Catalog {
    /// Whether an index holds parts of a text.
    pub fn has_text_index(&self) -> bool {
        self.collections.iter().flat_map(|collection| &collection.indexes).any(Index::is_text)
    }
}
