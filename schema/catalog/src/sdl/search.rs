//! Declared indexes over the parts of a text. SQL does not list them, so they have no mappings.

use super::directive::{DirectiveUse, Directives};
use super::index::{Element, IndexDeclaration, Model, resolve};
use super::report::Report;
use super::shape::{ObjectAt, Shape, Shapes};
use super::spatial::is_geo;
use crate::catalog::{Collection, ElementKind, Field, Scalar, Searchable};
use crate::search::{Analyzer, Language, Spelling};

/// The arguments of `@index` that describe it to SQL.
const SQL_ARGUMENTS: [&str; 7] = ["sql", "using", "parameters", "expressions", "options", "include", "predicate"];

/// Scores saturate long before this.
const WEIGHT_MAX: u16 = 1_000;

/// A query reads the entries of every word of a set.
const SYNONYMS_MAX: usize = 20;

/// An index over the parts of a text, with its directive.
pub(super) type TextIndex<'a> = (IndexDeclaration, DirectiveUse<'a>);

/// Whether an `@index` has a kind that SQL does not list.
pub(super) fn is_unlisted(each: DirectiveUse<'_>) -> bool {
    matches!(each.name("kind"), Some("TRIGRAM" | "GEO"))
}

/// Makes the last element of an index hold trigrams, or the keys of points.
pub(super) fn of_kind<'a>(
    shapes: &Shapes<'_>,
    mut index: IndexDeclaration,
    each: DirectiveUse<'a>,
    report: &mut Report<'_>,
) -> Option<TextIndex<'a>> {
    let before = report.count();
    let (kind, word) = if is_geo(each) { (ElementKind::Point, "GEO") } else { (ElementKind::Trigrams, "TRIGRAM") };
    let (last, leading) = index.elements.split_last_mut()?;
    let at = *last.path.last()?;
    let field = shapes.field(at);
    let is_text = matches!(field.kind, Shape::Scalar(scalar) if scalar.filtered_as() == Scalar::String);
    if kind == ElementKind::Trigrams && (!is_text || field.list.is_some()) {
        let name = shapes.coordinate(at);
        let message = format!("{name} has no contains or endsWith for trigrams to serve: index a single String.");
        report.add(each.place("kind"), "index-kind", message);
    }
    if leading.iter().any(|element| element.each) {
        let message = format!("Only the last field of a {word} index may be in a list: remove the list from this one.");
        report.add(each.place("fields"), "index-fields", message);
    }
    if let Some(argument) = SQL_ARGUMENTS.into_iter().find(|argument| each.value(argument).is_some()) {
        let message = format!("SQL does not list a {word} index: remove \"{argument}\".");
        report.add(each.place(argument), "index-kind", message);
    }
    (last.kind, last.each) = (kind, true);
    if each.text("name").is_none() {
        index.name = format!("{}_{}", index.name, word.to_ascii_lowercase());
    }
    (report.count() == before).then_some((index, each))
}

/// The indexes of a collection's fields with `@search`. The builder gives them the kind of their analyzer.
pub(super) fn words<'a>(model: Model<'a, '_>, object: ObjectAt, report: &mut Report<'_>) -> Vec<TextIndex<'a>> {
    let (shapes, mut indexes) = (model.0, Vec::new());
    for (place, field) in shapes.objects[object].fields.iter().enumerate() {
        let Some(each) = field.uses.one("search") else { continue };
        let (at, before) = ((object, place), report.count());
        let name = shapes.coordinate(at);
        let has_words = |scalar: Scalar| scalar.filtered_as() == Scalar::String || scalar == Scalar::Json;
        if !matches!(field.kind, Shape::Scalar(scalar) if has_words(scalar)) {
            let message = format!("{name} is neither a text, JSON nor a list of them: remove @search.");
            report.add(each.place(""), "search-type", message);
        }
        if field.uses.one("hidden").is_some() {
            let message = format!("{name} is @hidden, and a search would reveal it: remove @search.");
            report.add(each.place(""), "search-hidden", message);
        }
        let per = each.text("per").and_then(|per| resolve(model, object, per, each.place("per"), false, report));
        if per.as_ref().is_some_and(|per| per.each || per.path.len() > 1 || !per.json.is_empty() || per.path == [at]) {
            let message = format!("\"per\" of {name} takes another field of the collection itself that is no list.");
            report.add(each.place("per"), "search-per", message);
        }
        if report.count() == before {
            let words = Element { kind: ElementKind::Words, ..Element::value(vec![at], true) };
            let elements = per.into_iter().chain([words]).collect();
            indexes.push((IndexDeclaration { name: format!("{}_search", field.name), elements, unique: false }, each));
        }
    }
    indexes
}

/// What a field's `@search` says about queries.
pub(super) fn searchable(uses: &Directives<'_>, analyzer: Analyzer, report: &mut Report<'_>) -> Option<Searchable> {
    let each = uses.one("search")?;
    let language = each.text("language").and_then(Language::named);
    if let Some(code) = each.text("language").filter(|_| language.is_none()) {
        let known = Vec::from_iter(Language::codes()).join(", ");
        let message =
            format!("There is no language \"{code}\": leave it out to match words as written, or use one of {known}.");
        report.add(each.place("language"), "search-language", message);
    }
    let weight = u16::try_from(each.number("weight").unwrap_or(1)).ok().filter(|it| (1..=WEIGHT_MAX).contains(it));
    if weight.is_none() {
        report.add(
            each.place("weight"),
            "search-weight",
            format!("A weight is a whole number from 1 to {WEIGHT_MAX}."),
        );
    }
    let names_analyzer = each.number("analyzer").is_some();
    if names_analyzer && named_analyzer(each) != Some(analyzer) {
        let message = "The analyzer is 1 or 2, and the same for all fields of a collection: name it in one @search.";
        report.add(each.place("analyzer"), "search-analyzer", message.to_owned());
    }
    Some(Searchable { language, weight: weight.unwrap_or(1), analyzer, names_analyzer })
}

/// The analyzer of a collection: the one that a field names, or the one that it had, or else the newest.
pub(super) fn analyzer(shapes: &Shapes<'_>, object: ObjectAt, previous: Option<&Collection>) -> Analyzer {
    let named = shapes.objects[object].fields.iter().find_map(|field| named_analyzer(field.uses.one("search")?));
    named.or_else(|| previous?.analyzer()).unwrap_or(Analyzer::Words2)
}

fn named_analyzer(each: DirectiveUse<'_>) -> Option<Analyzer> {
    match each.number("analyzer")? {
        1 => Some(Analyzer::Words1),
        2 => Some(Analyzer::Words2),
        _ => None,
    }
}

/// The words of each `@synonyms` of a type with these fields.
pub(super) fn synonyms(uses: &Directives<'_>, fields: &[Field], report: &mut Report<'_>) -> Vec<Vec<Spelling>> {
    let (analyzer, mut sets) = (fields.iter().find_map(|field| Some(field.search?.analyzer)), Vec::new());
    for each in uses.all("synonyms") {
        let (texts, mut set) = (each.texts("words").unwrap_or_default(), Vec::new());
        let Some(analyzer) = analyzer else {
            let message = "Synonyms belong to a collection that has a field with @search: add one, or remove them.";
            report.add(each.place(""), "synonyms", message.to_owned());
            continue;
        };
        if !(2..=SYNONYMS_MAX).contains(&texts.len()) {
            report.add(each.place("words"), "synonyms", format!("A set of synonyms has 2 to {SYNONYMS_MAX} words."));
        }
        for (text, place) in texts {
            match analyzer.single_word(text) {
                Some(word) => set.push(word),
                None => {
                    report.add(place, "synonyms", format!("A synonym is one word, and \"{text}\" is not: remove it."))
                }
            }
        }
        sets.push(set);
    }
    sets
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
