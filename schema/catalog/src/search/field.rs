//! The fields that one search reads, in one collection or in several.
//!
//! Invariant: fields of one name have one position among the names, in all collections.

use super::argument::failure;
use super::{Analyzer, Language, words};
use crate::catalog::{Catalog, Collection, Field, SearchablePath};
use crate::field_path::values_below;
use crate::{ApiError, Input, did_you_mean};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, FieldId};

/// A field that is searched.
#[derive(Clone, Debug)]
pub struct SearchedField {
    /// Its number in documents, or that of the field in whose value it is embedded.
    pub id: FieldId,
    /// The numbers from that one to its own.
    pub path: Vec<FieldId>,
    /// The GraphQL names along the path, joined by dots.
    pub name: String,
    /// The position of that among the distinct names of the search.
    pub(super) name_at: usize,
    pub(super) analyzer: Analyzer,
    pub(super) language: Option<Language>,
    pub(super) weight: u16,
}

impl SearchedField {
    /// For each collection, those that the member `fields` chooses.
    pub(super) fn of_each(
        catalog: &Catalog,
        collections: &[&Collection],
        chosen: Option<&Input>,
    ) -> Result<Vec<Vec<SearchedField>>, ApiError> {
        let mut paths = Vec::from_iter(collections.iter().map(|collection| offered(catalog, collection)));
        if let Some(chosen) = chosen.filter(|chosen| **chosen != Input::Null) {
            let chosen = if let Input::List(names) = chosen { names.as_slice() } else { std::slice::from_ref(chosen) };
            let names = Vec::from_iter(
                chosen.iter().filter_map(|it| if let Input::String(name) = it { Some(name) } else { None }),
            );
            if names.is_empty() {
                return Err(failure("fields", "The list is empty: name a field, or leave it out to search all."));
            }
            let known = || paths.iter().flatten().map(|path| path.name.as_str());
            if let Some(name) = names.iter().find(|name| known().all(|known| known != name.as_str())) {
                let owner = if let [only] = collections { only.name.as_str() } else { "The list" };
                let meant = did_you_mean(name, known());
                return Err(failure("fields", &format!("{owner} has no field \"{name}\" to search.{meant}")));
            }
            paths.iter_mut().for_each(|paths| paths.retain(|path| names.contains(&&path.name)));
        }
        let mut names: Vec<String> = Vec::new();
        let mut searched = |SearchablePath { path, name, search }| {
            let name_at = names.iter().position(|known| *known == name).unwrap_or(names.len());
            names.extend((name_at == names.len()).then(|| name.clone()));
            let (analyzer, language, weight) = (search.analyzer, search.language, search.weight);
            SearchedField { id: path[0], path, name, name_at, analyzer, language, weight }
        };
        Ok(paths.into_iter().map(|paths| paths.into_iter().map(&mut searched).collect()).collect())
    }

    /// Its texts in a record.
    pub(super) fn texts<'d>(&self, document: Document<'d>) -> Vec<&'d str> {
        match (document.field(self.id), &self.path[1..]) {
            (value, []) => words::texts(value),
            (value, members) => values_below(value, members).into_iter().flat_map(words::texts).collect(),
        }
    }

    /// Differs between the fields of a collection.
    pub(super) fn identity(&self) -> String {
        Vec::from_iter(self.path.iter().map(|id| id.0.to_string())).join(".")
    }
}

fn offered(catalog: &Catalog, collection: &Collection) -> Vec<SearchablePath> {
    if mutant("closed-field-is-searched") {
        let own = |it: &Field| Some(SearchablePath { path: vec![it.id], name: it.name.clone(), search: it.search? });
        return collection.fields.iter().filter_map(own).collect();
    }
    collection.searchable_paths(catalog)
}
