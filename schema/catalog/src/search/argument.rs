//! The argument `search` of a list, and the words that its terms stand for.
//!
//! Invariant: it holds only fields that its caller may read on every visible record.

use super::distance::Origin;
use super::query::{Forms, Query};
use super::score::Posting;
use super::words::{self, Counts};
use super::{Language, typo};
use crate::catalog::{Collection, Field};
use crate::error::bad_input;
use crate::{ApiError, Input, PathItem, did_you_mean};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, DocumentId, FieldId};

/// Each correction reads some hundred ranges of each field.
const CORRECTIONS_MAX: usize = 4;

/// A compiled `search`.
#[derive(Clone, Debug)]
pub struct Search {
    /// In the order of their declaration.
    pub fields: Vec<SearchedField>,
    /// Differs between searches that may give different lists. Cursors carry its hash.
    pub identity: String,
    /// The field and origin whose nearest records are fused with the best by text.
    pub near: Option<(FieldId, Origin)>,
    pub(super) query: Query,
    pub(super) needs_all_words: bool,
    corrects_typos: bool,
}

/// A field that is searched.
#[derive(Clone, Debug)]
pub struct SearchedField {
    /// Its number in documents.
    pub id: FieldId,
    /// Its GraphQL name.
    pub name: String,
    pub(super) language: Option<Language>,
    pub(super) weight: u16,
}

/// The words that each term of a search stands for, among one set of records.
#[derive(Clone, Debug)]
pub struct Vocabulary {
    /// By field, then by term.
    pub forms: Vec<Vec<Forms>>,
    /// By term, ascending. Empty unless no candidate has the term.
    pub corrections: Vec<Vec<String>>,
}

impl Search {
    /// Compiles the argument against a collection of the caller's catalog.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`: a text that is too long, a field that cannot be searched, or a bad origin.
    pub fn compile(collection: &Collection, input: &Input) -> Result<Search, ApiError> {
        let Some(Input::String(text)) = input.field("text") else {
            return Err(failure("text", "A search needs a text: give it one, or leave the search out."));
        };
        let fields = fields(collection, input.field("fields"))?;
        let is_prefix = input.field("prefix") == Some(&Input::Bool(true));
        let corrects_typos = input.field("typos") != Some(&Input::Bool(false));
        let needs_all_words =
            matches!(input.field("words"), Some(Input::Enum(words) | Input::String(words)) if words == "ALL");
        let languages = Vec::from_iter(fields.iter().filter_map(|field| field.language));
        let query = if is_prefix { Query::parse_unfinished(text, &languages) } else { Query::parse(text, &languages) };
        let query = query.map_err(|message| failure("text", &message))?;
        let ids = Vec::from_iter(fields.iter().map(|field| field.id.0.to_string())).join(",");
        let mut identity = format!("{ids} {needs_all_words} {is_prefix} {corrects_typos} {text}");
        let near = input.field("near").filter(|near| **near != Input::Null);
        let near = near.map(|near| Origin::with_field(&collection.fields, near, &path("near"))).transpose()?;
        if let Some((field, origin)) = &near {
            let bytes = Vec::from_iter(origin.to_bytes().iter().map(u8::to_string)).join(",");
            identity = format!("near {} {bytes} {identity}", field.0);
        }
        Ok(Search { fields, identity, near, query, needs_all_words, corrects_typos })
    }

    /// The number of its terms.
    pub fn terms(&self) -> usize {
        self.query.terms.len()
    }

    /// The forms of its terms, without corrections.
    pub fn vocabulary(&self) -> Vocabulary {
        let forms = |field: &SearchedField| self.query.terms.iter().map(|term| term.forms(field.language)).collect();
        Vocabulary { forms: self.fields.iter().map(forms).collect(), corrections: vec![Vec::new(); self.terms()] }
    }

    /// For each term the words that it stands for in place of itself, given the terms that candidates have.
    pub fn corrections(&self, postings: &[Posting]) -> Vec<Vec<String>> {
        let mut is_known = vec![!self.corrects_typos; self.terms()];
        postings.iter().for_each(|posting| is_known[posting.term] = true);
        let mut corrections = vec![Vec::new(); self.terms()];
        let unknown = self.query.terms.iter().enumerate().filter(|(at, term)| !is_known[*at] && !term.is_literal);
        let corrected = unknown.filter_map(|(at, term)| Some((at, typo::variants(&term.word)?)));
        corrected.take(CORRECTIONS_MAX).for_each(|(at, variants)| corrections[at] = variants);
        corrections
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
            words::texts(document.field(field.id)).into_iter().map(move |text| (words::of_text(text), language))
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
            let Counts { words, length_class } = Counts::of(words::texts(document.field(searched.id)));
            for (word, count) in words {
                let terms = (0..self.terms()).filter(|term| vocabulary.has(field, *term, &word));
                postings.extend(terms.map(|term| Posting { id, term, field, count, length_class }));
            }
        }
    }

    /// Charges the meter for one analysis of a record.
    pub(super) fn charge(&self, document: Document<'_>) {
        for field in &self.fields {
            words::charge(&words::texts(document.field(field.id)), self.query.comparisons());
        }
    }
}

impl Vocabulary {
    /// Whether a term stands for a word of a field.
    pub fn has(&self, field: usize, term: usize, word: &str) -> bool {
        self.forms.get(field).is_some_and(|forms| forms[term].has(word))
            || self.corrections[term].binary_search_by(|variant| variant.as_str().cmp(word)).is_ok()
    }
}

fn fields(collection: &Collection, chosen: Option<&Input>) -> Result<Vec<SearchedField>, ApiError> {
    let mut fields = Vec::from_iter(collection.searchable_fields());
    if mutant("closed-field-is-searched") {
        fields = collection.fields.iter().collect();
    }
    if let Some(chosen) = chosen.filter(|chosen| **chosen != Input::Null) {
        let chosen = if let Input::List(names) = chosen { names.as_slice() } else { std::slice::from_ref(chosen) };
        let names =
            Vec::from_iter(chosen.iter().filter_map(|it| if let Input::String(name) = it { Some(name) } else { None }));
        if let Some(name) = names.iter().find(|name| fields.iter().all(|field| field.name != ***name)) {
            let meant = did_you_mean(name, fields.iter().map(|field| field.name.as_str()));
            return Err(failure("fields", &format!("{} has no field \"{name}\" to search.{meant}", collection.name)));
        }
        fields.retain(|field| names.contains(&&field.name));
    }
    if fields.is_empty() {
        return Err(failure("fields", "The list is empty: name a field, or leave it out to search all."));
    }
    let searched = |field: &Field| {
        let search = field.search?;
        Some(SearchedField { id: field.id, name: field.name.clone(), language: search.language, weight: search.weight })
    };
    Ok(fields.into_iter().filter_map(searched).collect())
}

fn failure(member: &str, message: &str) -> ApiError {
    bad_input(message, &path(member))
}

fn path(member: &str) -> [PathItem; 2] {
    ["search", member].map(|name| PathItem::Name(name.to_owned()))
}
