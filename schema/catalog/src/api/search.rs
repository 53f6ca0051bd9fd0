//! API types for search. They are named last, so that they give way to every other name.
//!
//! Until [`add`] runs, other definitions refer to them by [`provisional`] names.

use super::definition::{Definition, Form, Member, TypeNames};
use super::filter;
use crate::catalog::{Catalog, Field, Scalar};

/// No name of GraphQL has it.
const PROVISIONAL: char = '?';

/// The filter type of a field with `@search`.
pub(super) fn filter_type(field: &Field) -> String {
    provisional(if field.list.is_some() { "TextListFilter" } else { "TextFilter" })
}

/// Adds the types for search, and gives them their names.
pub(super) fn add(catalog: &Catalog, mut definitions: Vec<Definition>) -> Vec<Definition> {
    if catalog.collections.iter().all(|collection| collection.searchable_fields().next().is_none()) {
        return definitions;
    }
    let names = TypeNames::of(&definitions);
    definitions.extend(types());
    let settle = |of: &mut String| {
        let bare = of.trim_matches(['[', ']', '!']);
        if let Some(name) = bare.strip_prefix(PROVISIONAL) {
            *of = of.replace(bare, &names.unused(name));
        }
    };
    for definition in &mut definitions {
        settle(&mut definition.name);
        for member in &mut definition.members {
            settle(&mut member.of);
            member.arguments.iter_mut().for_each(|argument| settle(&mut argument.of));
        }
    }
    definitions
}

fn types() -> Vec<Definition> {
    let matches = Member::new("matches", "String")
        .described("Has all these words, in any form. Quotes make a phrase, and a minus excludes a word.");
    let with_matches = |name, members: Vec<Member>| {
        Definition::new(Form::Input, provisional(name), [members, vec![matches.clone()]].concat())
    };
    vec![
        with_matches("TextFilter", filter::single(Scalar::String)),
        with_matches("TextListFilter", filter::list(Scalar::String.name())),
    ]
}

fn provisional(name: &str) -> String {
    format!("{PROVISIONAL}{name}")
}
