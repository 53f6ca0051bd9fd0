//! Indexes over the parts of a text.

use super::{Catalog, Collection, Field, FieldKind, Index};
use crate::search::{Analyzer, Language};
use serde::{Deserialize, Serialize};
use vivarium_storage::FieldId;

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
    /// The same by [`Analyzer::Words2`], with the written form after each word.
    Words2,
    /// The key of a point on the map, unless it is null.
    #[serde(rename = "Point1")]
    Point,
}

/// What `@search` says about the queries of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Searchable {
    /// Without one, no word is stemmed or dropped.
    pub language: Option<Language>,
    /// How many times each of its words counts in a score.
    pub weight: u16,
    /// That of its index. All fields of a collection have the same.
    #[serde(default, skip_serializing_if = "Analyzer::is_first")]
    pub analyzer: Analyzer,
    /// The directive has the argument `analyzer`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub names_analyzer: bool,
}

/// A field with `@search`, of a record or of a value that is embedded in it.
#[derive(Clone, Debug)]
pub struct SearchablePath {
    /// From a field of the collection on.
    pub path: Vec<FieldId>,
    /// The names along it, joined by dots.
    pub name: String,
    /// Its directive.
    pub search: Searchable,
}

impl ElementKind {
    /// Whether entries hold the value itself.
    pub fn is_value(&self) -> bool {
        *self == ElementKind::Value
    }

    /// The kind of the entries of an analyzer.
    pub fn of_words(analyzer: Analyzer) -> ElementKind {
        match analyzer {
            Analyzer::Words1 => ElementKind::Words,
            Analyzer::Words2 => ElementKind::Words2,
        }
    }

    /// Whether entries hold words, of either analyzer.
    pub fn is_words(self) -> bool {
        matches!(self, ElementKind::Words | ElementKind::Words2)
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
    /// Its own fields with `@search` that the callers of this catalog may search.
    pub fn searchable_fields(&self) -> impl Iterator<Item = &Field> {
        self.fields.iter().filter(|field| field.search.is_some() && field.is_queryable())
    }

    /// The same with the members of its embedded values, in the order of their declaration.
    pub fn searchable_paths(&self, catalog: &Catalog) -> Vec<SearchablePath> {
        paths_among(catalog, &self.fields)
    }

    /// Whether it has any of these.
    pub fn is_searchable(&self, catalog: &Catalog) -> bool {
        !self.searchable_paths(catalog).is_empty()
    }

    /// The analyzer of its own fields with `@search`, if it has any. Embedded values have the second.
    pub fn analyzer(&self) -> Option<Analyzer> {
        self.fields.iter().find_map(|field| Some(field.search?.analyzer))
    }

    /// Whether the SDL chooses that analyzer.
    pub fn names_analyzer(&self) -> bool {
        self.fields.iter().any(|field| field.search.is_some_and(|search| search.names_analyzer))
    }
}

impl Catalog {
    /// Offers a rebuild for each collection that has the first analyzer without asking for it.
    pub fn analyzer_warnings(&self) -> Vec<String> {
        let is_old = |each: &&Collection| each.analyzer() == Some(Analyzer::Words1) && !each.names_analyzer();
        let warning = |collection: &Collection| {
            format!(
                "The search of {} splits words as an earlier release did. To rebuild its indexes online, \
                 give one of its @search the argument analyzer: 2.",
                collection.name
            )
        };
        self.collections.iter().filter(is_old).map(warning).collect()
    }
}

fn paths_among(catalog: &Catalog, fields: &[Field]) -> Vec<SearchablePath> {
    let mut found = Vec::new();
    for field in fields.iter().filter(|field| field.is_queryable()) {
        found.extend(field.search.map(|search| SearchablePath {
            path: vec![field.id],
            name: field.name.clone(),
            search,
        }));
        if let FieldKind::Embedded(id) = field.kind
            && let Some(embedded) = catalog.embedded(id)
        {
            found.extend(paths_among(catalog, &embedded.fields).into_iter().map(|member| SearchablePath {
                path: [&[field.id], &member.path[..]].concat(),
                name: format!("{}.{}", field.name, member.name),
                search: member.search,
            }));
        }
    }
    found
}
