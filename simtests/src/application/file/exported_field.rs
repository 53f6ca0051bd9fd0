//! The field of a record that a mutation's answer exports. The answer cannot be asked for again, but the field can.

use super::answer::{Export, Selected};
use super::operation::Operation;
use serde_json::Value as Json;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::Collection;

/// The depth of the record in the payload of a generated mutation. A function returns its record at depth 0.
const PAYLOAD_DEPTH: usize = 1;

/// Where an export of a mutation comes from.
#[cfg_attr(not(madsim), expect(dead_code, reason = "only the checkers of a simulation read it"))]
pub(crate) struct ExportedField<'a> {
    pub(crate) collection: &'a Collection,
    /// The keys that lead to the record's id in the answer, if it is selected.
    pub(crate) id_path: Option<Vec<&'a str>>,
    /// The argument `by` of the root field, if that finds this record.
    pub(crate) by: Option<&'a Json>,
    /// The fields from the record to the value.
    pub(crate) fields: Vec<&'a str>,
}

impl<'a> ExportedField<'a> {
    /// `None` unless the value is reached from one record, through fields without arguments.
    pub(crate) fn of(catalog: &'a Catalog, mutation: &'a Operation, export: &Export) -> Option<ExportedField<'a>> {
        let mut path: Vec<&Selected> = Vec::new();
        for key in &export.path {
            let fields = path.last().copied().map_or(&mutation.selected, |parent| &parent.below);
            path.push(fields.iter().find(|field| field.key == *key)?);
        }
        let depth = path.iter().position(|field| catalog.collection_named(&field.of).is_some())?;
        let (outer, inner) = path.split_at(depth + 1);
        let record = outer[depth];
        let collection = catalog.collection_named(&record.of)?;
        let id = record.below.iter().find(|field| field.field == "id");
        let by = outer[0].arguments.iter().find(|argument| argument.name == "by" && depth == PAYLOAD_DEPTH);
        let is_found = outer.iter().all(|field| !field.is_list) && (id.is_some() || depth <= PAYLOAD_DEPTH);
        let is_readable = mutation.api.0.type_field("Query", &collection.singular).is_ok()
            && inner.iter().all(|field| field.arguments.is_empty());
        (is_found && is_readable).then(|| ExportedField {
            collection,
            id_path: id.map(|id| outer.iter().copied().chain([id]).map(|field| field.key.as_str()).collect()),
            by: by.map(|by| &by.value),
            fields: inner.iter().copied().map(|field| field.field.as_str()).collect(),
        })
    }
}
