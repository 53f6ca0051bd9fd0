//! Declared indexes over the parts of a text. They have no mappings to SQL.

use super::directive::DirectiveUse;
use super::ids::Ids;
use super::index::{Element, IndexDeclaration, Model, resolve};
use super::report::Report;
use super::shape::{FieldAt, ObjectAt, Shape, Shapes};
use super::spatial::is_geo;
use crate::Catalog;
use crate::catalog::{Collection, ElementKind, Scalar, Searchable};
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
    for (path, each) in searched_paths(shapes, object) {
        let (at, before) = (path[path.len() - 1], report.count());
        let name = shapes.coordinate(at);
        let per = each.text("per").and_then(|per| resolve(model, object, per, each.place("per"), false, report));
        if per.as_ref().is_some_and(|per| per.each || per.path.len() > 1 || !per.json.is_empty() || per.path == [at]) {
            let message = format!("\"per\" of {name} takes another field of the collection itself that is not a list.");
            report.add(each.place("per"), "search-per", message);
        }
        if report.count() == before {
            let names = Vec::from_iter(path.iter().map(|at| shapes.field(*at).name.as_str())).join("_");
            let words = Element { kind: ElementKind::Words, ..Element::value(path, true) };
            let elements = per.into_iter().chain([words]).collect();
            indexes.push((IndexDeclaration { name: format!("{names}_search"), elements, unique: false }, each));
        }
    }
    indexes
}

/// The paths to the fields with `@search`, also into embedded values that are not hidden.
fn searched_paths<'a>(shapes: &Shapes<'a>, object: ObjectAt) -> Vec<(Vec<FieldAt>, DirectiveUse<'a>)> {
    let mut found = Vec::new();
    for (place, field) in shapes.objects[object].fields.iter().enumerate() {
        let at = (object, place);
        found.extend(field.uses.one("search").map(|each| (vec![at], each)));
        if let (Shape::Embedded(inner), None) = (field.kind, field.uses.one("hidden")) {
            found.extend(
                searched_paths(shapes, inner).into_iter().map(|(rest, each)| ([vec![at], rest].concat(), each)),
            );
        }
    }
    found
}

/// What a field's `@search` says about queries.
pub(super) fn searchable(
    shapes: &Shapes<'_>,
    at: FieldAt,
    analyzer: Analyzer,
    report: &mut Report<'_>,
) -> Option<Searchable> {
    let (field, name) = (shapes.field(at), shapes.coordinate(at));
    let each = field.uses.one("search")?;
    let has_words = |scalar: Scalar| scalar.filtered_as() == Scalar::String || scalar == Scalar::Json;
    if !matches!(field.kind, Shape::Scalar(scalar) if has_words(scalar)) {
        let advice =
            if matches!(field.kind, Shape::Embedded(_)) { "move @search to its members" } else { "remove @search" };
        report.add(
            each.place(""),
            "search-type",
            format!("{name} is neither a text, JSON nor a list of them: {advice}."),
        );
    }
    if field.uses.one("hidden").is_some() {
        let message = format!("{name} is @hidden, and a search would reveal it: remove @search.");
        report.add(each.place(""), "search-hidden", message);
    }
    let has_members = || searched_paths(shapes, at.0).iter().any(|(path, _)| path.len() > 1);
    if analyzer.is_first() && (shapes.objects[at.0].collection.is_none() || has_members()) {
        let message =
            format!("Only the second analyzer searches embedded values: give the @search of {name} analyzer: 2.");
        report.add(each.place(""), "search-analyzer", message);
    }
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
    let own = || shapes.objects[object].fields.iter().filter_map(|field| field.uses.one("search"));
    let kept = || own().next().and(previous?.analyzer());
    own().find_map(named_analyzer).or_else(kept).unwrap_or(Analyzer::Words2)
}

/// The first analyzer only serves the indexes that were built with it.
pub(super) fn check_first_analyzer(
    shapes: &Shapes<'_>,
    ids: &Ids,
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    for (object, shape) in shapes.objects.iter().enumerate().filter(|(_, shape)| shape.collection.is_some()) {
        let known = previous.and_then(|previous| previous.collection(ids.collection(object)));
        if known.and_then(Collection::analyzer) == Some(Analyzer::Words1) {
            continue;
        }

        for (at, field) in shape.fields.iter().enumerate() {
            if let Some(each) = field.uses.one("search").filter(|each| named_analyzer(*each) == Some(Analyzer::Words1))
            {
                let name = shapes.coordinate((object, at));
                let message = format!(
                    "No new index can have the first analyzer: remove analyzer: 1 from the @search of {name}. A collection \
                     that has it already keeps it."
                );
                report.add_recent(each.place("analyzer"), "search-analyzer", name, message);
            }
        }
    }
}

fn named_analyzer(each: DirectiveUse<'_>) -> Option<Analyzer> {
    match each.number("analyzer")? {
        1 => Some(Analyzer::Words1),
        2 => Some(Analyzer::Words2),
        _ => None,
    }
}

/// The words of each `@synonyms` of a type.
pub(super) fn synonyms(
    shapes: &Shapes<'_>,
    object: ObjectAt,
    analyzer: Analyzer,
    report: &mut Report<'_>,
) -> Vec<Vec<Spelling>> {
    let (shape, mut sets) = (&shapes.objects[object], Vec::new());
    for each in shape.object.uses.all("synonyms") {
        let (texts, mut set) = (each.texts("words").unwrap_or_default(), Vec::new());
        if shape.collection.is_none() || searched_paths(shapes, object).is_empty() {
            let message = "Synonyms belong to a collection that has a field with @search: add one, or remove them.";
            report.add(each.place(""), "synonyms", message.to_owned());
            continue;
        }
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
