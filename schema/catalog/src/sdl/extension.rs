//! `extend type`, `extend enum`, `extend interface` and `extend union`: merges each into its definition.
//!
//! Invariant: later stages see an extension only if it has no definition of its kind.

use super::document;
use apollo_compiler::ast::{Definition, Document};
use apollo_parser::{Lexer, TokenKind};
use std::collections::BTreeMap;
use std::ops::Range;

/// Appends what each extension declares to its definition, in source order. Source locations stay.
pub(crate) fn merge(document: &mut Document) {
    let (extensions, mut definitions): (Vec<_>, Vec<_>) = document.definitions.drain(..).partition(is_extension);
    let named = definitions.iter().enumerate().filter_map(|(at, each)| Some((each.name()?.clone(), at)));
    let places: BTreeMap<_, _> = named.collect();
    for extension in extensions {
        let place = extension.name().and_then(|name| places.get(name));
        if !place.is_some_and(|at| extend(&mut definitions[*at], &extension)) {
            definitions.push(extension);
        }
    }
    document.definitions = definitions;
}

/// A text with the same meaning in which no type is extended, for editors that expect a type in one place. An extended
/// type is printed anew, below the comments that it and its extensions contained. All else stays as it was written.
pub fn without_extensions(sdl: &str) -> String {
    let Ok(parsed) = document::parse(sdl) else { return sdl.to_owned() };
    let range = |each: &Definition| each.location().map_or(0..0, |span| span.offset()..span.end_offset());
    let mut merged = parsed.clone();
    merge(&mut merged);
    let mut edits: Vec<(Range<usize>, Option<String>)> = Vec::new();
    for whole in merged.definitions.iter().filter(|each| !is_extension(each)) {
        let extends = |each: &&Definition| is_extension(each) && each.name() == whole.name();
        let extensions = Vec::from_iter(parsed.definitions.iter().filter(extends).map(range));
        if extensions.is_empty() {
            continue;
        }
        let own = range(whole);
        let tokens = std::iter::once(&own).chain(&extensions).flat_map(|part| Lexer::new(&sdl[part.clone()]).flatten());
        let comments = tokens.filter(|token| token.kind() == TokenKind::Comment);
        let mut lines = Vec::from_iter(comments.map(|token| token.data().to_owned()));
        lines.push(whole.to_string().trim_end().to_owned());
        edits.push((own, Some(lines.join("\n"))));
        edits.extend(extensions.into_iter().map(|extension| (extension, None)));
    }
    edits.sort_by_key(|(range, _)| range.start);
    edits.into_iter().rfold(sdl.to_owned(), |text, (range, replacement)| match replacement {
        Some(replacement) => [&text[..range.start], replacement.as_str(), &text[range.end..]].concat(),
        None => cut(&text, range),
    })
}

/// The text without the definition in `range`, and with one blank line in its place.
pub(super) fn cut(sdl: &str, range: Range<usize>) -> String {
    match (sdl[..range.start].trim_end(), sdl[range.end..].trim_start()) {
        ("", after) => after.to_owned(),
        (before, "") => format!("{before}\n"),
        (before, after) => format!("{before}\n\n{after}"),
    }
}

/// Whether it extends a type. `extend schema` does not.
pub(crate) fn is_extension(definition: &Definition) -> bool {
    matches!(
        definition,
        Definition::ObjectTypeExtension(_)
            | Definition::EnumTypeExtension(_)
            | Definition::InterfaceTypeExtension(_)
            | Definition::UnionTypeExtension(_)
    )
}

/// Returns false if the two are of different kinds.
fn extend(definition: &mut Definition, extension: &Definition) -> bool {
    match (definition, extension) {
        (Definition::ObjectTypeDefinition(own), Definition::ObjectTypeExtension(more)) => {
            let own = own.make_mut();
            own.implements_interfaces.extend_from_slice(&more.implements_interfaces);
            own.directives.0.extend_from_slice(&more.directives.0);
            own.fields.extend_from_slice(&more.fields);
        }
        (Definition::InterfaceTypeDefinition(own), Definition::InterfaceTypeExtension(more)) => {
            let own = own.make_mut();
            own.implements_interfaces.extend_from_slice(&more.implements_interfaces);
            own.directives.0.extend_from_slice(&more.directives.0);
            own.fields.extend_from_slice(&more.fields);
        }
        (Definition::EnumTypeDefinition(own), Definition::EnumTypeExtension(more)) => {
            let own = own.make_mut();
            own.directives.0.extend_from_slice(&more.directives.0);
            own.values.extend_from_slice(&more.values);
        }
        (Definition::UnionTypeDefinition(own), Definition::UnionTypeExtension(more)) => {
            let own = own.make_mut();
            own.directives.0.extend_from_slice(&more.directives.0);
            own.members.extend_from_slice(&more.members);
        }
        _ => return false,
    }
    true
}
