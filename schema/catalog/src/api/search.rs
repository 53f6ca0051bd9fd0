//! API types for search. They are named last, so that they give way to every other name.
//!
//! Until [`add`] runs, other definitions refer to them by [`provisional`] names.

use super::definition::{Definition, Form, Member, TypeNames};
use super::{filter, spatial};
use crate::catalog::limits::HIGHLIGHT_WORDS_DEFAULT;
use crate::catalog::{AbstractType, Catalog, Collection, Scalar};
use std::collections::BTreeSet;

/// No name of GraphQL has it.
const PROVISIONAL: char = '?';

/// A collection, an interface or a union whose lists can be searched.
pub(super) struct Searched<'a> {
    name: &'a str,
    members: Vec<&'a Collection>,
}

impl<'a> Searched<'a> {
    pub(super) fn collection(catalog: &Catalog, collection: &'a Collection) -> Option<Searched<'a>> {
        collection.is_searchable(catalog).then(|| Searched { name: &collection.name, members: vec![collection] })
    }

    pub(super) fn abstract_type(catalog: &'a Catalog, each: &'a AbstractType) -> Option<Searched<'a>> {
        let is_searchable = catalog.members(each).any(|member| member.is_searchable(catalog));
        is_searchable.then(|| Searched { name: &each.name, members: catalog.members(each).collect() })
    }

    /// The argument of its lists.
    pub(super) fn argument(self) -> Member {
        let search = Member::new("search", self.input_type());
        search.described("Only records with these words: the best first, unless `orderBy` is given.")
    }

    /// The sort key for scores: `score`, with underscores while a field has that name.
    pub(super) fn order_key(self) -> Member {
        let mut name = "score".to_owned();
        while self.members.iter().any(|member| member.any_field_named(&name).is_some()) {
            name.push('_');
        }
        Member::new(name, "SortDirection").described("The score of the list's `search`.")
    }

    fn input_type(&self) -> String {
        provisional(&format!("{}Search", self.name))
    }
}

/// The field of a connection that tells which words were taken for typos.
pub(super) fn corrections() -> Member {
    let corrections = Member::new("corrections", format!("[{}!]!", provisional("SearchCorrection")));
    corrections.described("The words of `search` that were taken for others.")
}

/// Completes the fields of an edge of a type that can be searched.
pub(super) fn extend_edge(members: &mut Vec<Member>) {
    members.retain(|member| member.name != "score");
    members.push(Member::new("score", "Float").described("How well it matches `search`; null without one."));
    let words = Member::new("words", "Int").or(HIGHLIGHT_WORDS_DEFAULT.to_string());
    let highlights = Member::new("highlights", format!("[{}!]!", provisional("Highlight"))).with(vec![words]);
    members.push(highlights.described("A passage of so many words from each text that matches `search`."));
}

/// Adds the types for search, and gives them their names.
pub(super) fn add(catalog: &Catalog, mut definitions: Vec<Definition>) -> Vec<Definition> {
    if !catalog.collections.iter().any(|collection| collection.is_searchable(catalog)) {
        return definitions;
    }
    let names = TypeNames::of(&definitions);
    add_matches(&mut definitions);
    definitions.extend(types());
    for each in &catalog.collections {
        definitions
            .extend(Searched::collection(catalog, each).map(|it| input(catalog, &it, spatial::search_members(each))));
    }
    for each in &catalog.abstract_types {
        definitions.extend(Searched::abstract_type(catalog, each).map(|it| input(catalog, &it, Vec::new())));
    }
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

/// With a filter type of its own, a field that gains `@search` would refuse the variables of existing clients.
fn add_matches(definitions: &mut [Definition]) {
    let text = "Only for a field with `@search`: has all these words, in any form. Quotes make a phrase, and a minus \
                excludes a word.";
    let filters = [filter::single_type(Scalar::String), filter::list_type(Scalar::String)];
    for filter in definitions.iter_mut().filter(|definition| filters.contains(&definition.name)) {
        filter.members.push(Member::new("matches", "String").described(text));
    }
}

fn types() -> Vec<Definition> {
    let object = |name, members| Definition::new(Form::Object(&[]), provisional(name), members);
    let parts = Member::new("parts", format!("[{}!]!", provisional("HighlightPart")));
    let boost = vec![
        Member::new("field", "String!").described("A number, a Date or a DateTime of the record."),
        Member::new("weight", "Float").or("1").described("The most that it adds to the factor of the score."),
        Member::new("pivot", "Float").described("For a number: the value that adds half of the weight."),
        Member::new("origin", "DateTime").described("For a time: the one that adds the whole weight."),
        Member::new("halfLife", "Duration").described("For a time: the distance from `origin` that halves it."),
    ];
    vec![
        Definition::new(Form::Input, provisional("SearchBoost"), boost),
        Definition::new(Form::Enum, provisional("SearchWords"), vec![Member::new("ANY", ""), Member::new("ALL", "")]),
        object("Highlight", vec![Member::new("field", "String!"), parts]),
        object("HighlightPart", vec![Member::new("text", "String!"), Member::new("match", "Boolean!")]),
        object("SearchCorrection", vec![Member::new("word", "String!"), Member::new("to", "String!")]),
    ]
}

fn input(catalog: &Catalog, searched: &Searched<'_>, hybrid: Vec<Member>) -> Definition {
    let (paths, mut seen) = (searched.members.iter().flat_map(|it| it.searchable_paths(catalog)), BTreeSet::new());
    let names = Vec::from_iter(paths.map(|path| path.name).filter(|name| seen.insert(name.clone())));
    let mut members = vec![
        Member::new("text", "String!").described("Words. Quotes require a phrase, and a minus excludes a word."),
        Member::new("words", provisional("SearchWords")).or("ANY").described("How many of the words a record needs."),
        Member::new("prefix", "Boolean").or("false").described("The last word also matches what begins with it."),
        Member::new("typos", "Boolean")
            .or("true")
            .described("A word that no record has matches those an edit or two away."),
        Member::new("operators", "Boolean").or("true").described("Quotes and a minus have their meaning."),
        Member::new("fields", "[String!]").described(format!("Some of {}. Default: all.", names.join(", "))),
        Member::new("boost", format!("[{}!]", provisional("SearchBoost"))).described("Values that raise a score."),
        Member::new("allIfEmpty", "Boolean").or("false").described("A text without a word lists all records."),
    ];
    members.extend(hybrid);
    Definition::new(Form::Input, searched.input_type(), members).by(searched.name)
}

fn provisional(name: &str) -> String {
    format!("{PROVISIONAL}{name}")
}
