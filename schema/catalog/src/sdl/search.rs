//! Declared indexes over the parts of a text. SQL does not list them, so they have no mappings.

use super::directive::DirectiveUse;
use super::index::IndexDeclaration;
use super::report::Report;
use super::shape::{ObjectAt, Shape, Shapes};
use crate::catalog::{ElementKind, Scalar};

/// The arguments of `@index` that describe it to SQL.
const SQL_ARGUMENTS: [&str; 6] = ["sql", "using", "expressions", "options", "include", "predicate"];

/// An index over the parts of a text, with its directive.
pub(super) type TextIndex<'a> = (IndexDeclaration, DirectiveUse<'a>);

pub(super) fn is_trigram(each: DirectiveUse<'_>) -> bool {
    each.name("kind") == Some("TRIGRAM")
}

/// Makes the last element of an index hold trigrams.
pub(super) fn trigrams<'a>(
    shapes: &Shapes<'_>,
    mut index: IndexDeclaration,
    each: DirectiveUse<'a>,
    report: &mut Report<'_>,
) -> Option<TextIndex<'a>> {
    let before = report.count();
    let (last, leading) = index.elements.split_last_mut()?;
    let at = *last.path.last()?;
    let field = shapes.field(at);
    let is_text = matches!(field.kind, Shape::Scalar(scalar) if scalar.filtered_as() == Scalar::String);
    if !is_text || field.list.is_some() {
        let name = shapes.coordinate(at);
        let message = format!("{name} has no contains or endsWith for trigrams to serve: index a single String.");
        report.add(each.place("kind"), "index-kind", message);
    }
    if leading.iter().any(|element| element.each) {
        let message = "Only the last field of a TRIGRAM index may be in a list: remove the list from this one.";
        report.add(each.place("fields"), "index-fields", message.to_owned());
    }
    if let Some(argument) = SQL_ARGUMENTS.into_iter().find(|argument| each.value(argument).is_some()) {
        let message = format!("SQL does not list a TRIGRAM index: remove \"{argument}\".");
        report.add(each.place(argument), "index-kind", message);
    }
    (last.kind, last.each) = (ElementKind::Trigrams, true);
    if each.text("name").is_none() {
        index.name.push_str("_trigram");
    }
    (report.count() == before).then_some((index, each))
}

/// Adds text indexes to the others. A derived name gives way to all other names.
pub(super) fn add(
    shapes: &Shapes<'_>,
    object: ObjectAt,
    mut texts: Vec<TextIndex<'_>>,
    stored: &mut Vec<IndexDeclaration>,
    report: &mut Report<'_>,
) {
    let owner = shapes.objects[object].name;
    texts.sort_by_key(|(_, each)| each.text("name").is_none());
    for (mut index, each) in texts {
        let is_taken = |name: &str| stored.iter().any(|earlier| earlier.name == name);
        if stored.iter().any(|earlier| earlier.elements == index.elements) {
            let message = format!("An index over these fields of {owner} is declared already: remove this one.");
            report.add(each.place(""), "index-redundant", message);
        } else if each.text("name").is_some_and(is_taken) {
            let message = format!("{owner} has two indexes called \"{}\": give one of them another name.", index.name);
            report.add(each.place("name"), "index-name", message);
        } else {
            while is_taken(&index.name) {
                index.name.push('_');
            }
            stored.push(index);
        }
    }
}
