//! Highlights: the passage of a text with the most matching words.
//!
//! Invariant: the parts of a highlight, joined, are a substring of the text.

use super::words::{Analyzer, Spelling, Text, Word};
use super::{Search, Vocabulary};
use vivarium_storage::Document;
use vivarium_storage::runtime::mutant;

/// A passage of one text.
#[derive(Debug)]
pub struct Highlight<'a> {
    /// The name of its field.
    pub field: &'a str,
    /// Matches and what lies between them, in turns.
    pub parts: Vec<Part<'a>>,
}

/// A piece of the original text.
#[derive(Debug, PartialEq, Eq)]
pub struct Part<'a> {
    /// Never empty.
    pub text: &'a str,
    /// Whether a term stands for it.
    pub is_match: bool,
}

impl Search {
    /// A passage of at most `words_max` words for each searched text of a record that has a match.
    pub fn highlights<'a>(
        &'a self,
        vocabulary: &Vocabulary,
        document: Document<'a>,
        words_max: usize,
    ) -> Vec<Highlight<'a>> {
        if !mutant("highlights-are-not-metered") {
            self.charge(document);
        }
        let mut highlights = Vec::new();
        for (at, field) in self.fields.iter().enumerate() {
            let is_match =
                |word: &Spelling| (0..self.terms()).any(|term| vocabulary.likeness(at, term, word).is_some());
            let passages = field
                .texts(document)
                .into_iter()
                .filter_map(|text| passage(text, self.query.analyzer, is_match, words_max));
            highlights.extend(passages.map(|parts| Highlight { field: &field.name, parts }));
        }
        highlights
    }
}

/// `None` if no word matches.
fn passage(
    text: &str,
    analyzer: Analyzer,
    is_match: impl Fn(&Spelling) -> bool,
    words_max: usize,
) -> Option<Vec<Part<'_>>> {
    let Text { words, aliases } = analyzer.split(text);
    let mut is_marked = Vec::from_iter(words.iter().map(|word| is_match(&word.spelling)));
    for alias in aliases.into_iter().filter(|alias| is_match(&alias.spelling)) {
        // A prefix that a part has is one of the alias too.
        if !is_marked[alias.parts.clone()].contains(&true) {
            is_marked[alias.parts].fill(true);
        }
    }
    let matches = Vec::from_iter((0..words.len()).filter(|at| is_marked[*at]));
    let count = words_max.min(words.len());
    let within = |first: usize| {
        &matches[matches.partition_point(|at| *at < first)..matches.partition_point(|at| *at < first + count)]
    };
    // A quarter of the passage leads up to its first match.
    let starts = matches.iter().map(|at| at.saturating_sub(count / 4).min(words.len() - count));
    let first = starts.rev().max_by_key(|first| within(*first).len())?;
    let mut written = if first == 0 { 0 } else { words[first].span.start };
    let end = if first + count == words.len() { text.len() } else { words[first + count - 1].span.end };
    let mut spans = Vec::from_iter(within(first).iter().map(|at| &words[*at]).map(|Word { span, .. }| span.clone()));
    // Pairs of characters overlap.
    spans.dedup_by(|next, span| (next.start <= span.end).then(|| span.end = span.end.max(next.end)).is_some());
    let mut parts = Vec::new();
    for span in spans {
        parts.push(Part { text: &text[written..span.start], is_match: false });
        written = span.end;
        parts.push(Part { text: &text[span], is_match: true });
    }
    parts.push(Part { text: &text[written..end], is_match: false });
    parts.retain(|part| !part.text.is_empty());
    Some(parts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn marked(text: &str, wanted: &[&str], words_max: usize) -> Option<String> {
        let parts = passage(text, Analyzer::Words2, |word| wanted.contains(&word.folded.as_str()), words_max)?;
        Some(
            parts
                .iter()
                .map(|part| if part.is_match { format!("[{}]", part.text) } else { part.text.into() })
                .collect(),
        )
    }

    #[test]
    fn the_densest_passage_keeps_the_original_text() {
        assert_eq!(marked("(Le Café!)", &["cafe"], 30).unwrap(), "(Le [Café]!)");
        assert_eq!(marked("x a b c d e X, x f g h", &["x"], 4).unwrap(), "e [X], [x] f");
        assert_eq!(marked("在东京都内", &["东京", "京都"], 30).unwrap(), "在[东京都]内");
        assert_eq!(marked("no Wi-Fi in C#", &["wifi", "c#"], 30).unwrap(), "no [Wi]-[Fi] in [C#]");
        assert_eq!(marked("nothing", &["x"], 30), None);
    }

    proptest! {
        #[test]
        fn parts_join_to_a_substring(text in "[-ab #℀ß\u{301}½㎏한ｶﾞ东]{0,16}", words_max in 1..6_usize) {
            if let Some(parts) = passage(&text, Analyzer::Words2, |word| word.folded.len() % 2 == 1, words_max) {
                prop_assert!(text.contains(&String::from_iter(parts.iter().map(|part| part.text))));
            }
        }
    }
}
