//! The normal form of an operation: the text that two documents share if they differ only in their layout, their comments,
//! the operation's name, the order of their fragments, or what only the client reads.

use apollo_compiler::ast::{Definition, DirectiveList, Document, Selection};
use apollo_compiler::{Name, Node};
use std::collections::BTreeMap;

/// Each operation of a document with the fragments that it uses, after its offset. A text that does not parse has none.
pub(super) fn operations(text: &str) -> Vec<(usize, String)> {
    let Ok(document) = Document::parse(text, "operation") else { return Vec::new() };
    let fragments = Vec::from_iter(document.definitions.iter().filter_map(Definition::as_fragment_definition));

    let mut found = Vec::new();
    for written in document.definitions.iter().filter_map(Definition::as_operation_definition) {
        let mut operation = (**written).clone();
        let mut spread = Vec::new();
        operation.name = None;
        strip(&mut operation.directives);
        strip_selections(&mut operation.selection_set, &mut spread);

        let mut used = BTreeMap::new();
        while let Some(name) = spread.pop() {
            let Some(fragment) = fragments.iter().find(|each| each.name == name && !used.contains_key(&name)) else {
                continue;
            };
            let mut fragment = (***fragment).clone();
            strip(&mut fragment.directives);
            strip_selections(&mut fragment.selection_set, &mut spread);
            used.insert(name, Definition::FragmentDefinition(Node::new(fragment)));
        }

        let mut normal = Document::new();
        normal.definitions.push(Definition::OperationDefinition(Node::new(operation)));
        normal.definitions.extend(used.into_values());
        found.push((written.location().map_or(0, |span| span.offset()), normal.serialize().no_indent().to_string()));
    }
    found
}

/// Also collects the names of the fragments that they spread.
fn strip_selections(selections: &mut [Selection], spread: &mut Vec<Name>) {
    for selection in selections {
        match selection {
            Selection::Field(field) => {
                let field = field.make_mut();
                strip(&mut field.directives);
                strip_selections(field.selection_set.as_deref_mut().unwrap_or_default(), spread);
            }
            Selection::InlineFragment(fragment) => {
                let fragment = fragment.make_mut();
                strip(&mut fragment.directives);
                strip_selections(&mut fragment.selection_set, spread);
            }
            Selection::FragmentSpread(each) => {
                strip(&mut each.make_mut().directives);
                spread.push(each.fragment_name.clone());
            }
        }
    }
}

/// The client removes each directive that begins with `_`, such as gql.tada's `@_unmask`.
fn strip(directives: &mut DirectiveList) {
    directives.0.retain(|directive| !directive.name.starts_with('_'));
}
