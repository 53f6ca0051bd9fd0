//! Where the `@access` directives stand in a schema's text. The catalog does not keep that.

use super::{document, extension};
use apollo_compiler::ast::{Definition, DirectiveList};
use std::collections::BTreeMap;

/// The line of each rule, in the catalog's order, by `Type` or `Type.field`. Empty if the text has a syntax error.
pub fn rule_lines(sdl: &str) -> BTreeMap<String, Vec<usize>> {
    let Ok(mut parsed) = document::parse(sdl) else { return BTreeMap::new() };
    extension::merge(&mut parsed);
    let lines = |directives: &DirectiveList| -> Vec<usize> {
        let places = directives.get_all("access").filter_map(|each| each.location()?.line_column(&parsed.sources));
        places.map(|place| place.line).collect()
    };

    let mut found = BTreeMap::new();
    for definition in &parsed.definitions {
        let Definition::ObjectTypeDefinition(object) = definition else { continue };
        found.insert(object.name.to_string(), lines(&object.directives));
        for field in &object.fields {
            found.insert(format!("{}.{}", object.name, field.name), lines(&field.directives));
        }
    }
    found
}
