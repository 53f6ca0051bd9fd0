//! The seed of a project as a setup: its `.jsonl` files are imported, and the mutations of `seed.graphql` get `@setup`.

use super::definitions::Definitions;
use super::source::{Error, Position, Source, range};
use apollo_compiler::ast::{OperationDefinition, OperationType, Selection};
use serde_json::Value as Json;
use std::ops::Range;
use std::path::Path;
use vivarium_schema::Catalog;
use vivarium_schema::bulk::in_import_order;

/// The name of the file with a seed's operations.
pub const SEED_OPERATIONS: &str = "seed.graphql";

/// One line of a `.jsonl` file.
#[derive(Clone, Debug)]
pub struct SeedRecord {
    /// The name of its type.
    pub collection: String,
    /// Its file and line.
    pub position: Position,
    /// An object, as an export writes it.
    pub fields: Json,
}

impl Source {
    /// Whether it has records, and no GraphQL.
    pub fn has_records(&self) -> bool {
        Path::new(&self.name).extension().is_some_and(|extension| extension == "jsonl")
    }

    /// The operations of a seed as a setup, on the same lines. Its queries write nothing, and are left out.
    #[must_use]
    pub fn as_setup(&self) -> Source {
        // A mistake is reported when all files are parsed.
        let Ok(definitions) = Definitions::parse(std::slice::from_ref(self)) else { return self.clone() };
        let edits = Vec::from_iter(definitions.operations.iter().flat_map(|it| match it.node.operation_type {
            OperationType::Mutation => self.setup_edits(&it.node),
            OperationType::Query | OperationType::Subscription => {
                let place = range(it.node.location());
                vec![(place.clone(), self.text[place].matches('\n').collect())]
            }
        }));

        let mut setup = self.clone();
        for (place, replacement) in edits.into_iter().rev() {
            setup.text.replace_range(place, &replacement);
        }
        setup
    }

    /// In the order of their places. The variables keep their defaults, since a setup would draw other values.
    fn setup_edits(&self, mutation: &OperationDefinition) -> Vec<(Range<usize>, String)> {
        let mut edits = Vec::new();
        for variable in &mutation.variables {
            let default = variable.default_value.as_ref().map(|default| &self.text[range(default.location())]);
            let end = range(variable.location()).end;
            edits.push((end..end, format!(" @draw(of: [{}])", default.unwrap_or("null"))));
        }

        let first = mutation.selection_set.first().and_then(|selection| match selection {
            Selection::Field(field) => field.location(),
            Selection::InlineFragment(fragment) => fragment.location(),
            Selection::FragmentSpread(spread) => spread.location(),
        });
        let head = &self.text[..range(first).start];
        let is_code = |at: &usize| !head[..*at].rsplit(['\n', '\r']).next().unwrap_or_default().contains('#');
        let braces = Vec::from_iter(head.rmatch_indices('{').map(|(at, _)| at));
        // A text in the head may have a `#`, which begins no comment.
        let on_same_line = braces.first().copied().filter(|at| !head[*at..].contains(['\n', '\r']));
        let brace = on_same_line.or_else(|| braces.iter().copied().find(is_code));
        edits.extend(brace.map(|at| (at..at, " @setup ".to_owned())));
        edits
    }
}

/// The records of all `.jsonl` files, each collection after those that it refers to.
///
/// # Errors
/// A file has the name of no collection, or a line is no JSON object.
pub(super) fn records(sources: &[Source], catalog: &Catalog) -> Result<Vec<SeedRecord>, Error> {
    let order = in_import_order(catalog);
    let letters = |name: &str| name.replace(['_', '-'], "").to_lowercase();
    let mut records = Vec::new();
    for source in sources.iter().filter(|source| source.has_records()) {
        let file = Path::new(&source.name).file_name().unwrap_or_default().to_string_lossy();
        let stem = file.split('.').next().unwrap_or_default();
        let alike = order.iter().find(|it| [letters(&it.name), letters(&it.plural)].contains(&letters(stem)));
        let Some(collection) = catalog.collection_named(stem).or(alike.copied()) else {
            return Err(source.error(None, "A file of records must have the name of a collection, as in Task.jsonl."));
        };

        for (line, text) in (1..).zip(source.text[source.content()].lines()).filter(|(_, it)| !it.trim().is_empty()) {
            let position = Position { file: source.name.clone(), line, column: 1 };
            let fields = serde_json::from_str(text).ok().filter(Json::is_object);
            let fields = fields.ok_or_else(|| Error::new(&position, "This line is not a JSON object."))?;
            records.push(SeedRecord { collection: collection.name.clone(), position, fields });
        }
    }

    records.sort_by_key(|record| order.iter().position(|collection| collection.name == record.collection));
    Ok(records)
}
