//! A renamed field whose old name stays readable, as a computed field.

use crate::Catalog;
use apollo_compiler::ast::{Definition, DirectiveList, Document};

/// Removes each `@rename` that has been applied, and whose source now names the computed field that replaced it.
pub(super) fn drop_applied_renames(document: &mut Document, previous: Option<&Catalog>) {
    let Some(previous) = previous else { return };
    for definition in &mut document.definitions {
        let Definition::ObjectTypeDefinition(object) = definition else { continue };
        let renamed = renamed_from(&object.directives).and_then(|name| previous.collection_named(name));
        let Some(known) = renamed.or_else(|| previous.collection_named(&object.name)) else { continue };

        let is_alias = |name: &str| {
            let was_computed = known.any_field_named(name).is_some_and(|field| field.computed.is_some());
            was_computed && object.fields.iter().any(|field| field.name == name && field.directives.has("computed"))
        };
        let is_applied = |at: &usize| renamed_from(&object.fields[*at].directives).is_some_and(is_alias);
        for at in Vec::from_iter((0..object.fields.len()).filter(is_applied)) {
            object.make_mut().fields[at].make_mut().directives.0.retain(|directive| directive.name != "rename");
        }
    }
}

pub(super) fn renamed_from(directives: &DirectiveList) -> Option<&str> {
    directives.get("rename")?.specified_argument_by_name("from")?.as_str()
}
