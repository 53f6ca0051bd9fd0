//! The argument `search` of a list.
//!
//! Invariant: it holds only fields that its caller may read on every visible record.

use super::boost::Boost;
use super::distance::Origin;
use super::forms::Forms;
use super::fusion::{Fusion, Ranks};
use super::query::{Grammar, Query, Term};
use super::score::Posting;
use super::words::{self, Analyzer, Counts, Spelling};
use super::{SearchedField, Statistics, Vocabulary};
use crate::catalog::{Catalog, Collection};
use crate::error::bad_input;
use crate::filter::Filter;
use crate::{ApiError, Input, PathItem};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, DocumentId, FieldId, meter};

/// Each synonym of a word is a range of each field. A word may be in several sets of them.
const SYNONYMS_MAX: usize = 32;

/// A compiled `search`.
#[derive(Clone, Debug)]
pub struct Search {
    /// In the order of their declaration.
    pub fields: Vec<SearchedField>,
    /// Differs between searches that may give different lists. Cursors carry its hash.
    pub identity: String,
    /// The field and origin whose nearest records are fused with the best by text.
    pub near: Option<(FieldId, Origin)>,
    /// How they are.
    pub fusion: Fusion,
    /// The records among which a word must be missing to be taken for a typo.
    pub typo_scope: TypoScope,
    pub(super) query: Query,
    /// By term.
    pub(super) synonyms: Vec<Vec<Term>>,
    pub(super) boosts: Vec<Boost>,
    pub(super) lists_all_if_empty: bool,
    pub(super) needs_all_words: bool,
    pub(super) corrects_typos: bool,
    /// What a cursor carries of the first page.
    pub(super) first_page: Option<Statistics>,
    /// The same for a search with `near`.
    pub(super) first_ranks: Option<Ranks>,
    /// The number of distinct names of fields, in all collections of its list.
    pub(super) names: usize,
}

/// The visible records that decide which words are typos.
#[derive(Clone, Debug)]
pub enum TypoScope {
    /// The candidates of the list.
    Candidates,
    /// Those of the list with this filter in place of its own, which is narrower.
    Wider(Option<Filter>),
}

impl Search {
    /// As [`Search::compile_each`], for the fields of one collection without those of its embedded values.
    ///
    /// # Errors
    /// The same.
    pub fn compile(collection: &Collection, input: &Input) -> Result<Search, ApiError> {
        Ok(Search::compile_each(&Catalog::default(), &[collection], input)?.remove(0))
    }

    /// Compiles the argument for each collection of one list, against the caller's catalog. All have the same terms. One
    /// that has none of the fields finds nothing.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`: a field that cannot be searched, two analyzers, a bad boost or origin.
    pub fn compile_each(
        catalog: &Catalog,
        collections: &[&Collection],
        input: &Input,
    ) -> Result<Vec<Search>, ApiError> {
        let fields = SearchedField::of_each(catalog, collections, input.field("fields"))?;
        let all = Vec::from_iter(fields.iter().flatten());
        let each = || collections.iter().zip(&fields);
        if let Some((old, _)) = each().find(|(_, own)| own.iter().any(|field| field.analyzer.is_first()))
            && all.iter().any(|field| !field.analyzer.is_first())
        {
            let message =
                format!("{} has an older analyzer than the others: give one of its @search analyzer: 2.", old.name);
            return Err(failure("fields", &message));
        }
        each().map(|(collection, own)| Search::among(collection, own.clone(), &all, input)).collect()
    }

    /// The search of one collection's fields, which are some of `all`.
    fn among(
        collection: &Collection,
        fields: Vec<SearchedField>,
        all: &[&SearchedField],
        input: &Input,
    ) -> Result<Search, ApiError> {
        let Some(Input::String(text)) = input.field("text") else {
            return Err(failure("text", "A search needs a text: give it one, or leave the search out."));
        };
        let is_prefix = input.field("prefix") == Some(&Input::Bool(true));
        let corrects_typos = input.field("typos") != Some(&Input::Bool(false));
        let needs_all_words =
            matches!(input.field("words"), Some(Input::Enum(words) | Input::String(words)) if words == "ALL");
        let has_operators = input.field("operators") != Some(&Input::Bool(false));
        let languages = Vec::from_iter(all.iter().map(|field| field.language));
        let analyzer = all.first().map_or(Analyzer::Words2, |field| field.analyzer);
        let grammar =
            Grammar { analyzer, languages: &languages, has_operators, is_unfinished: is_prefix, needs_all_words };
        let query = grammar.search(text);
        let ids = Vec::from_iter(fields.iter().map(SearchedField::identity)).join(",");
        let mut identity = format!("{ids} {needs_all_words} {is_prefix} {corrects_typos} {text}");
        if !has_operators {
            identity = format!("plain {identity}");
        }
        let near = input.field("near").filter(|near| **near != Input::Null);
        let near = near.map(|near| Origin::with_field(&collection.fields, near, &path("near"))).transpose()?;
        let fusion = Fusion::compile(input)?;
        if let Some((field, origin)) = &near {
            let bytes = Vec::from_iter(origin.to_bytes().iter().map(u8::to_string)).join(",");
            identity = format!("{}near {} {bytes} {identity}", fusion.identity(), field.0);
        }
        let boosts = if fields.is_empty() { Vec::new() } else { Boost::compile_all(collection, input)? };
        identity.insert_str(0, &String::from_iter(boosts.iter().map(Boost::identity)));
        let synonyms = synonyms(collection, &query, &fields);
        let (typo_scope, first_page) = (TypoScope::Candidates, None);
        Ok(Search {
            fields,
            identity,
            near,
            fusion,
            typo_scope,
            query,
            synonyms,
            boosts,
            lists_all_if_empty: input.field("allIfEmpty") == Some(&Input::Bool(true)),
            needs_all_words,
            corrects_typos,
            first_page,
            first_ranks: None,
            names: all.iter().map(|field| field.name_at + 1).max().unwrap_or(0),
        })
    }

    /// Whether its list is that without a search: it has `allIfEmpty`, and no word, exclusion or `near`.
    pub fn lists_all(&self) -> bool {
        self.lists_all_if_empty && self.terms() == 0 && !self.needs_records() && self.near.is_none()
    }

    /// The limit, as a clause, if only the beginning of the text is searched.
    pub fn exceeded_limit(&self) -> Option<String> {
        self.query.exceeded_limit()
    }

    /// Whether a [`TypoScope::Wider`] would apply: it may take words for typos.
    pub fn looks_for_typos_widely(&self) -> bool {
        self.corrects_typos && self.first_page.is_none()
    }

    /// That of its fields.
    pub fn analyzer(&self) -> Analyzer {
        self.query.analyzer
    }

    /// The number of its terms.
    pub fn terms(&self) -> usize {
        self.query.terms.len()
    }

    /// Whether [`Search::admits`] can be false.
    pub fn needs_records(&self) -> bool {
        self.query.needs_records()
    }

    /// Whether a record has all phrases and no exclusion.
    pub fn admits(&self, document: Document<'_>) -> bool {
        if !self.needs_records() || mutant("phrase-is-not-rechecked") {
            return true;
        }
        self.charge(document);
        let of_field = |field: &SearchedField| {
            let language = field.language;
            field.texts(document).into_iter().map(move |text| (self.analyzer().split(text), language))
        };
        self.query.admits(&Vec::from_iter(self.fields.iter().flat_map(of_field)))
    }

    /// Adds what the indexes hold of a record for a vocabulary.
    pub fn analyse(
        &self,
        vocabulary: &Vocabulary,
        id: DocumentId,
        document: Document<'_>,
        postings: &mut Vec<Posting>,
    ) {
        self.charge(document);
        for (field, searched) in self.fields.iter().enumerate() {
            let Counts { words, length_class } = self.analyzer().counts(searched.texts(document));
            for (word, count) in words {
                let terms = (0..self.terms()).filter_map(|term| Some((term, vocabulary.likeness(field, term, &word)?)));
                postings.extend(terms.map(|(term, likeness)| Posting {
                    id,
                    term,
                    likeness,
                    field,
                    count,
                    length_class,
                }));
            }
        }
    }

    /// Charges the meter for one analysis of a record.
    pub(super) fn charge(&self, document: Document<'_>) {
        let comparisons = self.query.comparisons() + self.synonyms.iter().map(Vec::len).sum::<usize>();
        for field in &self.fields {
            words::charge(&field.texts(document), comparisons);
        }
    }
}

/// For each term, the other words of the collection's sets that have one of its forms.
fn synonyms(collection: &Collection, query: &Query, fields: &[SearchedField]) -> Vec<Vec<Term>> {
    let mut languages = Vec::from_iter(fields.iter().map(|field| field.language));
    languages.dedup();
    let declared: usize = collection.synonyms.iter().map(Vec::len).sum();
    meter::charge(declared * (1 + query.terms.len() * languages.len()));
    let of_term = |term: &Term| {
        if term.is_literal && !words::is_unspaced(&term.word.folded) || declared == 0 {
            return Vec::new();
        }
        let whole = Term { compound: term.compound.clone(), ..Term::new(&term.word, false) };
        let forms = Vec::from_iter(languages.iter().map(|language| Forms::of(&whole, query.analyzer, *language)));
        let is_own = |word: &Spelling| term.aliases.contains(&word.folded) || forms.iter().any(|forms| forms.has(word));
        let sets = collection.synonyms.iter().filter(|set| set.iter().any(is_own));
        let others = sets.flatten().filter(|word| !is_own(word));
        others.take(SYNONYMS_MAX).map(|word| Term::new(word, false)).collect()
    };
    query.terms.iter().map(of_term).collect()
}

pub(super) fn failure(member: &str, message: &str) -> ApiError {
    bad_input(message, &path(member))
}

fn path(member: &str) -> [PathItem; 2] {
    ["search", member].map(|name| PathItem::Name(name.to_owned()))
}
