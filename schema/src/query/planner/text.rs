//! Candidates over indexes of the parts of a text: one for each part that a condition needs.
//!
//! Invariant: they guarantee no condition on the text, so the records are always checked.

use super::access_path::{Access, AccessPath, Element, ElementBound};
use super::candidate::{Candidate, KnownPrefix, PathEnumerator};
use super::cost::{self, FIRST_EQUALITY_SELECTIVITY, selectivity};
use super::filter_to_index_range::IndexablePredicate;
use crate::catalog::{ElementKind, Index};
use crate::filter::{Operator, Test, TextOperator};
use crate::query::RelationPath;
use crate::search::{Search, TextMatch, WordRange, trigram};
use std::cmp::Reverse;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{FieldId, Value};

/// The words of one `matches` that are probed for the rarest. Longer words tend to be rarer.
const PROBED_WORDS_MAX: usize = 8;

/// The parts that one index offers as candidates. Each is costed against all conditions.
const CANDIDATES_MAX: usize = 64;

/// Some of the words that a text needs to match.
pub(super) fn of_words(test: &TextMatch, path: &[FieldId], conjunct: usize) -> Vec<IndexablePredicate> {
    let mut longest = Vec::from_iter(&test.forms);
    longest.sort_by_key(|forms| Reverse(forms.word().len()));
    let mut bounds = Vec::from_iter(longest.into_iter().take(PROBED_WORDS_MAX).map(|it| bound_of(&it.ranges())));
    // Without a word nothing matches.
    bounds.extend(bounds.is_empty().then_some(ElementBound::Values(Vec::new())));
    bounds.into_iter().map(|bound| part(ElementKind::of_words(test.analyzer()), bound, path, conjunct)).collect()
}

/// The bound for disjoint ranges of words.
pub(crate) fn bound_of(ranges: &[WordRange]) -> ElementBound {
    match ranges {
        [WordRange { word, is_prefix: true }] => ElementBound::Prefix(word.clone()),
        [WordRange { word, is_prefix: false }] => ElementBound::Values(vec![Value::String(word.clone())]),
        _ => ElementBound::Words(ranges.to_vec()),
    }
}

/// The values of an entry between its part of a text and its id. With any, a part's entries are not in the order of ids.
fn values_after(kind: ElementKind) -> usize {
    match kind {
        ElementKind::Words => 2,
        ElementKind::Words2 => 3,
        ElementKind::Value | ElementKind::Trigrams | ElementKind::Point => 0,
    }
}

/// The trigrams that a text needs to pass a test.
pub(super) fn of_patterns(test: &Test, path: &[FieldId], conjunct: usize) -> Vec<IndexablePredicate> {
    let trigrams = test.operators.iter().flat_map(|operator| match operator {
        Operator::Text(TextOperator::Contains(pattern) | TextOperator::EndsWith(pattern)) => {
            trigram::of_pattern(pattern)
        }
        _ => Vec::new(),
    });
    let bounds = trigrams.map(|trigram| ElementBound::Values(vec![Value::String(trigram)]));
    bounds.map(|bound| part(ElementKind::Trigrams, bound, path, conjunct)).collect()
}

pub(super) fn part(kind: ElementKind, bound: ElementBound, path: &[FieldId], conjunct: usize) -> IndexablePredicate {
    IndexablePredicate { path: path.to_vec(), json: Vec::new(), each: true, bound, kind, conjunct, whole: false }
}

impl PathEnumerator<'_> {
    /// The candidates of a text index.
    pub(super) fn text_candidates(&self, index: &Index) -> Vec<Candidate> {
        let Some(last) = index.elements.last() else { return Vec::new() };
        let parts =
            Vec::from_iter(self.indexable.iter().filter(|term| term.kind == last.kind && term.path == last.path));
        if parts.is_empty() {
            return Vec::new();
        }
        let (Some(leading), Ok(encoder)) = (self.leading(index), last.encoder()) else { return Vec::new() };
        let candidate = |part: &IndexablePredicate| {
            let (mut elements, mut covered, mut used) =
                (leading.elements.clone(), leading.covered.clone(), leading.used.clone());
            elements.push(Element { encoder: encoder.clone(), bound: part.bound.clone() });
            used.extend((!used.contains(&part.conjunct)).then_some(part.conjunct));
            covered.extend(mutant("text-index-is-not-rechecked").then_some(part.conjunct));
            let rest = vec![Direction::Ascending; values_after(last.kind)];
            let keys = Vec::new();
            let access = Access::Index { index: index.id, unique: false, elements, rest, keys, reverse: false };
            let candidate = Candidate::new(access, covered, leading.rows * selectivity(&part.bound, true));
            let is_trigram = last.kind == ElementKind::Trigrams;
            Candidate { used, is_trigram, startup_cost: leading.startup_cost, ..candidate }
        };
        parts.into_iter().take(CANDIDATES_MAX).map(candidate).collect()
    }

    /// The union of the indexes of a search's fields; `None` unless each is ready and has an equality on its `per`.
    pub(super) fn searched(&self, search: &Search) -> Option<AccessPath> {
        if let Some(RelationPath::Links { .. } | RelationPath::Computed { .. }) = self.requirements.via {
            return None;
        }
        let (mut parts, mut covered) = (Vec::new(), Vec::from_iter(0..self.conjuncts.len()));
        for field in &search.fields {
            let is_over_field = |index: &&Index| {
                index.elements.last().is_some_and(|last| last.kind.is_words() && last.path == field.path)
            };
            let index = self.collection.indexes.iter().filter(|index| index.ready).find(is_over_field)?;
            let KnownPrefix { elements, covered: proven, rows, startup_cost, .. } = self.leading(index)?;
            covered.retain(|conjunct| proven.contains(conjunct));
            let (rest, keys) = (vec![Direction::Ascending; 1 + values_after(index.kind())], Vec::new());
            let access = Access::Index { index: index.id, unique: false, elements, rest, keys, reverse: false };
            let rows = rows * FIRST_EQUALITY_SELECTIVITY * search.terms() as f64;
            let part = Candidate { startup_cost, ..Candidate::new(access, Vec::new(), rows) };
            parts.push(AccessPath {
                residual: None,
                scans: false,
                cost: cost::gathering(&part),
                ..self.access_path(part)
            });
        }
        let (rows, startup_cost) = (parts.iter().map(|part| part.rows).sum(), parts.iter().map(|part| part.cost).sum());
        let union = Candidate { startup_cost, ..Candidate::new(Access::Union { parts, merged: false }, covered, rows) };
        Some(self.access_path(Candidate { cost: self.cost(&union), ..union }))
    }

    /// The bounds on the elements before the text, if each of them has an equality.
    pub(super) fn leading(&self, index: &Index) -> Option<KnownPrefix> {
        let known = self.known_prefix(index)?;
        (known.elements.len() + 1 == index.elements.len() && known.elements.iter().all(Element::is_equal))
            .then_some(known)
    }
}
