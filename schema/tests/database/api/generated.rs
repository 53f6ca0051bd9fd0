//! The generated API: one schema with every kind of field as a golden file, and single features as differences.
//!
//! After an intended change: `UPDATE_GOLDEN=1 make test EXE=database T=api::`, then review the diff.

use apollo_compiler::schema::ExtendedType;
use insta::assert_snapshot;
use std::collections::BTreeSet;
use std::path::Path;
use vivarium_schema::sdl::SchemaError;
use vivarium_schema::{Catalog, api, sdl};

#[test]
fn a_schema_with_everything_generates_the_golden_api() {
    let generated = generate(include_str!("../../golden/everything.graphql"));
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/everything.api.graphql");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(&path, &generated).unwrap();
    }
    let expected = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(generated == expected, "{} is not what is generated now; see the head of this file", path.display());
}

/// The playground's unit tests use a copy of the shop's API, as any client may. The API may only grow beyond it.
#[test]
fn the_api_keeps_everything_that_an_existing_client_knows() {
    let known = signatures(include_str!("../../../../playground/test/unit/shop.api.graphql"));
    let current = signatures(&generate(include_str!("../../../../examples/shop/schema.graphql")));
    assert_eq!(Vec::from_iter(known.difference(&current)), Vec::<&String>::new());
}

/// Each client downloads the API, and each role has its own copy in memory.
#[test]
fn the_api_of_the_shop_stays_small() {
    let bytes = generate(include_str!("../../../../examples/shop/schema.graphql")).len();
    assert!(bytes <= 96_000, "{bytes} bytes");
}

#[test]
fn the_example_schemas_generate_valid_apis() {
    generate(include_str!("../examples/chinook.graphql"));
    generate(include_str!("../examples/storefront.graphql"));
}

#[test]
fn an_empty_schema_says_how_to_begin() {
    let api = api::compile(&generate("# Nothing is declared yet."));
    let fields = |root| api.get_object(root).unwrap().fields.keys().map(|name| name.as_str()).collect::<Vec<_>>();
    assert_eq!(fields("Query"), ["node", "nodes", "kv", "kvs"]);
    assert_eq!(fields("Mutation"), ["putKv", "incrementKv", "deleteKv"]);
    let description = api.get_object("Query").unwrap().description.as_deref().unwrap();
    assert_snapshot!(description, @"This database declares no collections yet. Write a schema, for example `type Note @collection { id: ID! text: String! }`, save it as schema.graphql, and apply it: `vivarium schema apply schema.graphql`.");
}

#[test]
fn an_index_does_not_change_the_api() {
    assert_eq!(difference("title: String", "title: String @index"), "");
}

#[test]
fn a_computed_field_is_read_and_filtered_but_not_written() {
    let changed = difference("title: String", "title: String @computed(expr: \"upper(text)\")");
    assert_snapshot!(changed, @"
    - NoteCreate.title: String
    - NoteField.TITLE
    - NoteUpdate.title: String
    ");
}

#[test]
fn a_read_only_field_leaves_the_inputs() {
    let changed = difference("title: String", "title: String @readOnly");
    assert_snapshot!(changed, @"
    - NoteCreate.title: String
    - NoteField.TITLE
    - NoteUpdate.title: String
    ");
}

#[test]
fn a_default_makes_a_required_field_optional_in_creates() {
    let changed = difference("title: String!", "title: String! @default(value: \"new\")");
    assert_snapshot!(changed, @r#"
    - NoteCreate.title: String!
    + NoteCreate.title: String! = "new"
    "#);
}

#[test]
fn a_unique_field_becomes_a_key() {
    let changed = difference("title: String", "title: String @unique");
    assert_snapshot!(changed, @"
    + NoteKey.title: String
    + NoteUniqueKey.TITLE
    ");
}

#[test]
fn a_hidden_unique_field_stays_a_key() {
    let changed = difference("token: String! @unique", "token: String! @unique @hidden");
    assert_snapshot!(changed, @"
    - Note.token: String!
    - NoteAggregate.token: CountAggregate!
    - NoteGroupKey.token: Boolean
    - NoteGroupOrder.token: SortDirection
    - NoteGroupValues.token: String
    - NoteOrder.token: SortDirection
    - NoteWhere.token: StringFilter
    ");
}

#[test]
fn an_auto_increment_field_may_be_given() {
    let changed = difference("number: Int!", "number: Int! @autoIncrement");
    assert_snapshot!(changed, @"
    - NoteCreate.number: Int!
    + NoteCreate.number: Int
    ");
}

/// The API of a schema, checked to be valid and reproducible.
fn generate(text: &str) -> String {
    let catalog = declare(text);
    let generated = api::generate(&catalog);
    api::compile(&generated);
    assert_eq!(generated, api::generate(&catalog), "generation is deterministic");
    assert_eq!(declare(text), catalog, "declaration is deterministic");
    let reworded = sdl::declare(&format!("# Again.\n{text}"), Some(&catalog)).unwrap();
    assert_eq!(reworded.version, catalog.version + 1);
    let carried = Catalog { version: catalog.version, sdl: catalog.sdl.clone(), ..reworded };
    assert_eq!(carried, catalog, "the same declarations keep all numbers");
    assert_eq!(sdl::declare(text, Some(&catalog)), Ok(catalog), "the same text changes nothing");
    generated
}

pub(super) fn declare(text: &str) -> Catalog {
    sdl::declare(text, None).unwrap_or_else(|errors| {
        let lines: Vec<String> = errors.iter().map(SchemaError::to_string).collect();
        panic!("{}", lines.join("\n"))
    })
}

/// What the API of one collection loses and gains when a field is declared differently.
fn difference(before: &str, after: &str) -> String {
    let api = |field| signatures(&generate(&format!("type Note @collection {{ id: ID! text: String {field} }}")));
    let (before, after) = (api(before), api(after));
    let removed = before.difference(&after).map(|line| format!("- {line}\n"));
    removed.chain(after.difference(&before).map(|line| format!("+ {line}\n"))).collect()
}

/// A line for each field, argument, enum value and subtype of an API, without descriptions.
fn signatures(api: &str) -> BTreeSet<String> {
    let input = |input: &apollo_compiler::ast::InputValueDefinition| {
        let default = input.default_value.as_ref().map(|value| format!(" = {value}"));
        format!("{}: {}{}", input.name, input.ty, default.unwrap_or_default())
    };
    let mut lines = BTreeSet::new();
    for (name, definition) in &apollo_compiler::Schema::parse(api, "api.graphql").unwrap().types {
        let mut fields = Vec::new();
        match definition {
            ExtendedType::Object(it) => {
                lines.extend(it.implements_interfaces.iter().map(|interface| format!("{name} implements {interface}")));
                fields.extend(it.fields.values());
            }
            ExtendedType::Interface(it) => fields.extend(it.fields.values()),
            ExtendedType::InputObject(it) => {
                lines.extend(it.fields.values().map(|field| format!("{name}.{}", input(field))))
            }
            ExtendedType::Enum(it) => lines.extend(it.values.keys().map(|value| format!("{name}.{value}"))),
            ExtendedType::Union(it) => lines.extend(it.members.iter().map(|member| format!("{name} = {member}"))),
            ExtendedType::Scalar(_) => {}
        }
        for field in fields {
            lines.insert(format!("{name}.{}: {}", field.name, field.ty));
            lines.extend(field.arguments.iter().map(|argument| format!("{name}.{}({})", field.name, input(argument))));
        }
    }
    lines
}
