//! The words that the terms of a search stand for in each of its fields, with synonyms and corrections.
//!
//! Invariant: it follows from the search and the number of edits of each term, so a cursor needs to carry only those.

use super::Search;
use super::forms::{Forms, Likeness, WordRange};
use super::query::Term;
use super::score::Posting;
use super::typo::Variants;
use super::words::Spelling;
use vivarium_storage::Document;

/// Each correction reads some hundred ranges of each field.
pub(super) const CORRECTIONS_MAX: usize = 4;

/// The words that each term of a search stands for, among one set of records.
#[derive(Clone, Debug)]
pub struct Vocabulary {
    /// By field, then by term: its own forms, and then those of its synonyms. Empty where it is not looked for.
    forms: Vec<Vec<Vec<Forms>>>,
    /// By term. `None` unless it was taken for a typo.
    variants: Vec<Option<Variants>>,
}

/// A word of a query that was taken for another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Correction {
    /// The word of the query, in lower case.
    pub word: String,
    /// What the best record has in its place, in lower case.
    pub to: String,
}

impl Search {
    /// The forms of its terms, with the corrections of the first page if it continues one.
    pub fn vocabulary(&self) -> Vocabulary {
        let analyzer = self.query.analyzer;
        let of_field = |language: Option<super::Language>| {
            let of_term = |(term, synonyms): (&Term, &Vec<Term>)| {
                let all = [term].into_iter().chain(synonyms).filter(|_| !term.is_stop_word || language.is_none());
                Vec::from_iter(all.map(|term| Forms::of(term, analyzer, language)))
            };
            Vec::from_iter(self.query.terms.iter().zip(&self.synonyms).map(of_term))
        };
        let forms = self.fields.iter().map(|field| of_field(field.language)).collect();
        let mut vocabulary = Vocabulary { forms, variants: vec![None; self.terms()] };
        for (term, edits) in self.first_page.iter().flat_map(|first| &first.edits).enumerate() {
            self.correct(&mut vocabulary, term, *edits);
        }
        vocabulary
    }

    /// The terms without a posting that may be `edits` away from a word, and for which one edit fewer was tried.
    pub fn typos(&self, vocabulary: &Vocabulary, postings: &[Posting], edits: u8) -> Vec<usize> {
        let mut is_settled = vec![!self.corrects_typos || self.first_page.is_some(); self.terms()];
        postings.iter().for_each(|posting| is_settled[posting.term] = true);
        let is_typo = |term: &usize| {
            !is_settled[*term]
                && vocabulary.edits(*term) + 1 == edits
                && Variants::exist(&self.query.terms[*term], edits)
        };
        (0..self.terms()).filter(is_typo).collect()
    }

    /// The terms that are not corrected, but may be if they prove to be far rarer than the words one edit away.
    pub fn doubtful_terms(&self, vocabulary: &Vocabulary) -> Vec<usize> {
        if !self.looks_for_typos_widely() || vocabulary.corrections_left() == 0 {
            return Vec::new();
        }
        let may_be_typo = |term: &usize| vocabulary.edits(*term) == 0 && Variants::exist(&self.query.terms[*term], 1);
        (0..self.terms()).filter(may_be_typo).collect()
    }

    /// Lets the first of these terms also stand for the words that many edits away. Returns those terms.
    pub fn correct_first(&self, vocabulary: &mut Vocabulary, mut terms: Vec<usize>, edits: u8) -> Vec<usize> {
        terms.truncate(CORRECTIONS_MAX);
        terms.iter().for_each(|term| self.correct(vocabulary, *term, edits));
        terms
    }

    /// The first word of a record that a corrected term stands for, unless that is a form of the term itself.
    pub fn correction(&self, vocabulary: &Vocabulary, term: usize, document: Document<'_>) -> Option<Correction> {
        self.charge(document);
        let variants = vocabulary.variants[term].as_ref()?;
        let word = &self.query.terms[term].word;
        let mut texts = self.fields.iter().flat_map(|field| field.texts(document));
        let to = texts.find_map(|text| {
            let text = self.query.analyzer.split(text);
            text.spellings().find(|other| other.folded != word.folded && variants.has(&other.folded)).cloned()
        })?;
        Some(Correction { word: word.written().to_owned(), to: to.written().to_owned() })
    }

    fn correct(&self, vocabulary: &mut Vocabulary, term: usize, edits: u8) {
        vocabulary.variants[term] = Variants::of(&self.query.terms[term], edits);
    }
}

impl Vocabulary {
    /// The number of its terms.
    pub fn terms(&self) -> usize {
        self.variants.len()
    }

    /// The same for some terms. The others stand for no word.
    pub fn only(&self, terms: &[usize]) -> Vocabulary {
        let mut part = self.clone();
        for other in (0..self.terms()).filter(|term| !terms.contains(term)) {
            part.forms.iter_mut().for_each(|forms| forms[other].clear());
            part.variants[other] = None;
        }
        part
    }

    /// The ranges of a field's index that hold the words of a term, ascending and disjoint. They may hold others too.
    pub fn ranges(&self, field: usize, term: usize) -> Vec<WordRange> {
        let mut ranges = Vec::from_iter(self.forms[field][term].iter().flat_map(Forms::ranges));
        ranges.extend(self.variants[term].iter().flat_map(Variants::ranges));
        WordRange::disjoint(ranges)
    }

    /// `None` unless a term stands for a word of a field.
    pub fn likeness(&self, field: usize, term: usize, word: &Spelling) -> Option<Likeness> {
        let (own, synonyms) = self.forms[field][term].split_first()?;
        let is_variant = || self.variants[term].as_ref().is_some_and(|variants| variants.has(&word.folded));
        let as_synonym = || synonyms.iter().any(|forms| forms.has(word)).then_some(Likeness::Similar);
        own.likeness(word).or_else(as_synonym).or_else(|| is_variant().then_some(Likeness::Corrected))
    }

    /// The number of edits by which a term is corrected.
    pub fn edits(&self, term: usize) -> u8 {
        self.variants[term].as_ref().map_or(0, Variants::edits)
    }

    /// How many more of its terms may be corrected.
    pub fn corrections_left(&self) -> usize {
        CORRECTIONS_MAX.saturating_sub(self.variants.iter().flatten().count())
    }

    /// An estimate of its memory.
    pub fn bytes(&self) -> usize {
        let forms: usize = self.forms.iter().flatten().map(|forms| size_of_val(forms.as_slice())).sum();
        forms + self.variants.iter().flatten().map(Variants::bytes).sum::<usize>()
    }
}
