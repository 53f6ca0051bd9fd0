//! Catalog to API: the generated SDL is a pure function of the catalog.
//!
//! All possible types are defined first; those unreachable from the roots are omitted when the SDL is printed.

mod abstract_type;
mod aggregate;
mod change;
mod changed_part;
mod collection;
mod definition;
pub mod federation;
mod filter;
mod function;
mod input;
mod kv;
mod literal;
mod relatives;
mod root;
mod search;
mod shared;
mod spatial;
mod typescript;
mod upsert;

use crate::Catalog;
use crate::catalog::FILE_TYPE;
use apollo_compiler::validation::Valid;
use apollo_compiler::{Schema, ast};
use definition::{Definition, TypeNames};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) use changed_part::changed_part;
pub use filter::{list_operators, operators};
pub use function::{argument_type, result_type};
pub use literal::{literal, literal_for_tokens};
pub use typescript::{
    Problem, broken_operations, gql_tada, migration_typescript, parse_document, typescript, unknown_member,
};

/// A name collision in the generated API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NameCollision {
    /// The declared type that has to change.
    pub(crate) declared_by: String,
    /// Describes the collision and how to fix it.
    pub sentence: String,
    /// The declared type's own name collides, so it must be renamed.
    own_name: bool,
}

/// The names that a function or its input types cannot have.
pub(crate) struct TakenNames {
    pub(crate) types: BTreeSet<String>,
    pub(crate) root_fields: BTreeSet<String>,
}

/// The SDL that clients see: the source of `/schema.graphql` and of introspection.
pub fn generate(catalog: &Catalog) -> String {
    definition::write(&definitions(catalog))
}

/// The generated SDL, compiled.
///
/// # Panics
/// If the text did not come from [`generate`].
pub fn compile(generated: &str) -> Valid<Schema> {
    match Schema::parse_and_validate(generated, "api.graphql") {
        Ok(schema) => schema,
        Err(failed) => panic!("the generated API is not valid: {}", failed.errors),
    }
}

/// The names of a document's operations, in their order. `None` stands for an anonymous one, and for a document that
/// does not parse, so that running it reports the error.
pub fn operation_names(text: &str) -> Vec<Option<String>> {
    let Ok(document) = ast::Document::parse(text, "operations") else { return vec![None] };
    let operations = document.definitions.iter().filter_map(ast::Definition::as_operation_definition);
    operations.map(|operation| operation.name.as_ref().map(ToString::to_string)).collect()
}

/// Whether a catalog that was derived from another one, not declared in SDL, yields a valid API.
pub fn is_valid(catalog: &Catalog) -> bool {
    Schema::parse_and_validate(generate(catalog), "api.graphql").is_ok()
}

/// The names in the API of a catalog without functions, and those that are reserved.
pub(crate) fn taken_names(catalog: &Catalog) -> TakenNames {
    let definitions = without_search(catalog);
    let roots = definitions.iter().filter(|each| crate::sdl::document::ROOT_TYPES.contains(&each.name.as_str()));
    let root_fields = roots.flat_map(|root| &root.members).map(|member| member.name.clone()).collect();
    let types = definitions.into_iter().filter(Definition::is_type).map(|each| each.name);
    TakenNames { types: types.chain(shared::reserved(catalog).into_keys()).collect(), root_fields }
}

/// All name collisions, including those with names reserved for future releases.
pub(crate) fn clashes(catalog: &Catalog) -> Vec<NameCollision> {
    let mut clashes = Vec::new();
    let definitions = definitions(&with_all_keys(catalog));
    let reserved = shared::reserved(catalog);
    let mut seen: BTreeMap<&str, &Definition> = BTreeMap::new();
    // The collisions in `Subscription` are those of `Query`.
    for definition in definitions.iter().filter(|each| each.is_type() && each.name != "Subscription") {
        if let Some(earlier) = seen.insert(&definition.name, definition) {
            clashes.push(match (definition.is_declared(), earlier.is_declared()) {
                (true, _) => type_clash(&definition.name, &definition.declared_by, &earlier.declared_by),
                (false, true) => type_clash(&definition.name, &earlier.declared_by, &definition.declared_by),
                (false, false) if definition.declared_by.is_empty() || earlier.declared_by.is_empty() => {
                    let by = format!("{}{}", definition.declared_by, earlier.declared_by);
                    let name = &definition.name;
                    let sentence = format!("{by} would get a type {name}, which the API has itself: rename the type {by}.");
                    NameCollision { declared_by: by, sentence, own_name: true }
                }
                (false, false) => {
                    let (by, other, name) = (&definition.declared_by, &earlier.declared_by, &definition.name);
                    let sentence = format!(
                        "{by} and {other} would both have a type {name}: choose other names with @collection(name:, plural:)."
                    );
                    NameCollision { declared_by: by.clone(), sentence, own_name: false }
                }
            });
        }
        if definition.is_declared()
            && let Some(wanted_by) = reserved.get(&definition.name)
        {
            clashes.push(type_clash(&definition.name, &definition.declared_by, wanted_by));
        }
        let mut members: BTreeMap<&str, &str> = BTreeMap::new();
        for member in &definition.members {
            let by = if member.declared_by.is_empty() { &definition.declared_by } else { &member.declared_by };
            if let Some(earlier) = members.insert(&member.name, by) {
                let sentence = if earlier == by || earlier.is_empty() {
                    format!(
                        "{by} would get two things called \"{}\" in {}: rename the field, or choose the names yourself with @collection(name:, plural:).",
                        member.name, definition.name
                    )
                } else {
                    format!(
                        "{by} and {earlier} would both be \"{}\" in {}: choose another name with @collection(name:, plural:).",
                        member.name, definition.name
                    )
                };
                clashes.push(NameCollision { declared_by: by.clone(), sentence, own_name: false });
            }
        }
    }
    // Other advice is useless for a type that must be renamed anyway.
    let renamed: Vec<String> =
        clashes.iter().filter(|clash| clash.own_name).map(|clash| clash.declared_by.clone()).collect();
    clashes.retain(|clash| clash.own_name || !renamed.contains(&clash.declared_by));
    clashes.dedup();
    clashes
}

/// A warning for each key-value field and change stream that the API lacks because a declared type has its name,
/// and for rules that are probably mistakes.
pub fn warnings(catalog: &Catalog) -> Vec<String> {
    let buckets = kv::FIELDS.map(|name| (name.to_owned(), "key-value data".to_owned()));
    let streamed = catalog.collections.iter().filter(|each| each.operations.subscribe);
    let streams = streamed.map(|each| (each.changes_field(), format!("the changes of {}", each.name)));
    let sentence = |(name, purpose): (String, String)| {
        let owner = catalog.root_field_owner(&name)?;
        Some(format!(
            "{owner} takes the root field \"{name}\", so the API does not have that field for {purpose}: \
             choose another name with @collection(name:, plural:)."
        ))
    };
    buckets
        .into_iter()
        .chain(streams)
        .filter_map(sentence)
        .chain(relatives::warnings(catalog))
        .chain(crate::access::warnings(catalog))
        .collect()
}

/// The catalog once its indexes are built, which adds the unique ones to the API.
fn with_all_keys(catalog: &Catalog) -> Cow<'_, Catalog> {
    let mut built = Cow::Borrowed(catalog);
    if catalog.collections.iter().flat_map(|each| &each.indexes).any(|index| !index.ready) {
        built.to_mut().collections.iter_mut().flat_map(|each| &mut each.indexes).for_each(|index| index.ready = true);
    }
    built
}

fn type_clash(name: &str, declared_by: &str, wanted_by: &str) -> NameCollision {
    let sentence = if wanted_by.is_empty() || wanted_by == declared_by {
        format!("{name} is the name of a type that the API has itself: choose another name.")
    } else {
        format!("{name} is the name of a type that the API has for {wanted_by}: choose another name.")
    };
    NameCollision { declared_by: declared_by.to_owned(), sentence, own_name: true }
}

fn definitions(catalog: &Catalog) -> Vec<Definition> {
    let earlier = upsert::add(catalog, relatives::add(catalog, search::add(catalog, without_search(catalog))));
    spatial::add_vector_near(catalog, earlier)
}

fn without_search(catalog: &Catalog) -> Vec<Definition> {
    let types = record_types(catalog);
    let names = TypeNames::of(&types);
    let roots = root::definitions(catalog, &names);
    let mut definitions = shared::directives(catalog, &roots);
    definitions.extend(roots);
    definitions.extend(change::types(catalog, &names));
    definitions.extend(kv::types(&names));
    definitions.extend(types);
    definitions
}

/// The types for reading and writing records.
fn record_types(catalog: &Catalog) -> Vec<Definition> {
    let mut definitions: Vec<Definition> = catalog.collections.iter().flat_map(root::payloads).collect();
    definitions.extend(shared::types());
    definitions.extend(aggregate::types());
    for collection in &catalog.collections {
        definitions.extend(collection::definitions(catalog, collection));
        definitions.extend(spatial::order(catalog, &collection.name, &collection.fields));
        definitions.extend(aggregate::definitions(catalog, collection));
        definitions.extend(input::definitions(catalog, collection));
    }
    for each in &catalog.abstract_types {
        definitions.extend(abstract_type::definitions(catalog, each));
    }
    for embedded in &catalog.embedded {
        definitions.extend(collection::embedded(catalog, embedded));
        definitions.extend(spatial::order(catalog, &embedded.name, &embedded.fields));
        if embedded.id == FILE_TYPE {
            definitions.push(input::upload(catalog));
        } else {
            definitions.extend([input::embedded(catalog, embedded), input::patch(catalog, embedded)]);
        }
    }
    for each in &catalog.enums {
        definitions.extend(collection::enumeration(catalog, each));
    }
    definitions.extend(filter::definitions());
    definitions.extend(spatial::filters(catalog));
    definitions.extend(function::inputs(catalog));
    input::settle_key_names(catalog, &mut definitions);
    definitions
}
