//! An API as a subgraph of Apollo Federation 2. Every collection is an entity whose key is its id.
//!
//! Only gateways need `_service` and `_entities`, so the generated SDL and introspection omit them.

use crate::Catalog;

/// The root field that returns the subgraph's SDL.
pub const SERVICE: &str = "_service";
/// The root field that resolves entities.
pub const ENTITIES: &str = "_entities";
/// The union of all entities.
pub const ENTITY_TYPE: &str = "_Entity";
/// The type of [`SERVICE`].
pub const SERVICE_TYPE: &str = "_Service";

/// Whether a document may select a federation field. Does not parse the document.
pub fn may_be_selected(document: &str) -> bool {
    let in_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let is_word = |(at, word): (usize, &str)| {
        !document[..at].ends_with(in_name) && !document[at + word.len()..].starts_with(in_name)
    };
    [SERVICE, ENTITIES].into_iter().any(|field| document.match_indices(field).any(is_word))
}

/// The generated SDL with the fields that gateways call.
pub fn executable_sdl(catalog: &Catalog, generated: &str) -> String {
    let mut sdl = format!(
        "{generated}\ntype {SERVICE_TYPE} {{ sdl: String! }}\nextend type Query {{ {SERVICE}: {SERVICE_TYPE}! }}\n"
    );
    if !catalog.collections.is_empty() {
        let members: Vec<&str> = catalog.collections.iter().map(|collection| collection.name.as_str()).collect();
        sdl.push_str(&format!("scalar _Any\nunion {ENTITY_TYPE} = {}\n", members.join(" | ")));
        sdl.push_str(&format!("extend type Query {{ {ENTITIES}(representations: [_Any!]!): [{ENTITY_TYPE}]! }}\n"));
    }
    sdl
}

/// The generated SDL with the directives that composition reads: `_service { sdl }`.
pub fn subgraph_sdl(catalog: &Catalog, generated: &str) -> String {
    let link =
        r#"extend schema @link(url: "https://specs.apollo.dev/federation/v2.3", import: ["@key", "@shareable"])"#;
    // Every subgraph with Relay connections has this type. A description has no line break, so only the definition matches.
    let types = generated.replacen("\ntype PageInfo {\n", "\ntype PageInfo @shareable {\n", 1);
    // Composition fails on the `query` of payloads: a gateway cannot continue from there to other subgraphs.
    let types = types.replace("\n  query: Query!\n", "\n");
    let keys = catalog
        .collections
        .iter()
        .map(|collection| format!("\nextend type {} @key(fields: \"id\")\n", collection.name));
    format!("{link}\n\n{types}{}", String::from_iter(keys))
}
