//! Query text: words, `"phrases"` and `-exclusions`.
//!
//! Invariant: no text is a syntax error. Only its size is limited.

use super::Language;
use super::words::{self, Word, is_unspaced};
use vivarium_storage::meter;

/// These two bound the index ranges and the work for each record.
const CHARACTERS_MAX: usize = 1_000;
const WORDS_MAX: usize = 64;
/// A script without spaces has a pair for each character, and a Thai word has about this many.
const PAIRS_PER_WORD: usize = 4;
/// The forms of a word share at least this many letters with it. Fewer would select much of an index.
const SHARED_MIN: usize = 3;
/// One letter begins too many words.
const PREFIX_MIN: usize = 2;
/// The most text of one record whose words are kept for further conditions. They take up to 50 times as much.
const ANALYSED_BYTES_MAX: usize = 32 << 10;
const VOWELS: &str = "aeiouyаеиоуыэюя";

/// A parsed query text.
#[derive(Clone, Debug, Default)]
pub struct Query {
    /// The words to look for, those of phrases too, each once and in the order of the text.
    pub terms: Vec<Term>,
    /// The last term is the first letter of a word that is being typed. No record needs it.
    pub(super) ends_with_initial: bool,
    phrases: Vec<Vec<Term>>,
    /// Words, and phrases, that a record must not have.
    exclusions: Vec<Vec<Term>>,
}

/// One word of a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Term {
    pub(super) word: String,
    /// It has no other forms: it is quoted, or of a script without spaces.
    pub(super) is_literal: bool,
    pub(super) is_prefix: bool,
}

/// The words that a term stands for in one language.
#[derive(Clone, Debug)]
pub struct Forms {
    term: Term,
    /// With the bytes of the word that all its forms begin with.
    stem: Option<(Language, String, usize)>,
}

/// The condition `matches` on one field.
#[derive(Clone, Debug)]
pub struct TextMatch {
    query: Query,
    language: Option<Language>,
    /// Those of each term. A text needs one of each.
    pub forms: Vec<Forms>,
}

/// The words of the texts of one record, for all conditions of a filter.
#[derive(Default)]
pub(crate) struct AnalysedTexts {
    /// The texts of each field, by the address of the first.
    fields: Vec<(usize, Vec<Analysed>)>,
    bytes: usize,
}

type Analysed = (Vec<Word>, Option<Language>);

/// What stands between quotes, or else between spaces.
struct Token {
    words: Vec<Word>,
    is_quoted: bool,
    is_excluded: bool,
}

impl Query {
    /// Parses a text for fields of these languages.
    ///
    /// # Errors
    /// A sentence, if the text is too long.
    pub fn parse(text: &str, languages: &[Language]) -> Result<Query, String> {
        Ok(Query::of_tokens(tokens(text)?, languages, None))
    }

    /// As [`Query::parse`], for a text whose last word may be unfinished. That word is never a stop word.
    pub(super) fn parse_unfinished(text: &str, languages: &[Language]) -> Result<Query, String> {
        let mut tokens = tokens(text)?;
        let is_prefix = |word: &mut Word| !is_unspaced(&word.text) && word.text.chars().count() >= PREFIX_MIN;
        let open = tokens.last_mut().filter(|token| !token.is_quoted && !token.is_excluded);
        let typed = open.as_ref().and_then(|token| token.words.last()).map(|word| Term::new(word, false));
        let last = open.and_then(|token| token.words.pop_if(is_prefix));
        let query =
            Query::of_tokens(tokens, languages, last.map(|word| Term { is_prefix: true, ..Term::new(&word, false) }));
        let ends_with_initial = typed.is_some_and(|typed| !typed.is_literal && query.terms.last() == Some(&typed));
        Ok(Query { ends_with_initial, ..query })
    }

    /// Whether it has a phrase or an exclusion, which only a record can decide.
    pub(super) fn needs_records(&self) -> bool {
        !self.phrases.is_empty() || !self.exclusions.is_empty()
    }

    /// The most terms that one word of a record is compared with.
    pub(super) fn comparisons(&self) -> usize {
        self.terms.len() + self.phrases.len() + self.exclusions.len()
    }

    /// `last` is the term that ends the text, unless it is among the tokens.
    fn of_tokens(tokens: Vec<Token>, languages: &[Language], last: Option<Term>) -> Query {
        let (mut query, mut stop_words) = (Query::default(), Vec::new());
        for Token { words, is_quoted, is_excluded } in tokens {
            let is_phrase = is_quoted || is_excluded && words.len() > 1;
            let all = || Vec::from_iter(words.iter().map(|word| Term::new(word, is_phrase)));
            if is_excluded {
                query.exclusions.push(all());
                continue;
            }
            query.phrases.extend(is_quoted.then(all));
            for term in words.iter().filter(|word| !word.is_tail).map(|word| Term::new(word, is_phrase)) {
                // German drops "hat", which an English field needs.
                let is_dropped = |language: &Language| language.is_stop_word(&term.word);
                let is_stop_word = !is_quoted && !languages.is_empty() && languages.iter().all(is_dropped);
                add_once(if is_stop_word { &mut stop_words } else { &mut query.terms }, term);
            }
        }
        last.into_iter().for_each(|last| add_once(&mut query.terms, last));
        if query.terms.is_empty() {
            query.terms = stop_words;
        }
        query
    }

    /// Whether texts, as words with their language, have all phrases and no exclusion.
    pub(super) fn admits(&self, texts: &[(Vec<Word>, Option<Language>)]) -> bool {
        let has = |phrase: &Vec<Term>| {
            texts.iter().any(|(words, language)| {
                let forms = Vec::from_iter(phrase.iter().map(|term| term.forms(*language)));
                words.windows(forms.len()).any(|run| run.iter().zip(&forms).all(|(word, forms)| forms.has(&word.text)))
            })
        };
        self.phrases.iter().all(has) && !self.exclusions.iter().any(has)
    }
}

impl Term {
    fn new(word: &Word, is_literal: bool) -> Term {
        let is_unspaced = is_unspaced(&word.text);
        // A single character is indexed as the start of a pair, or as the end of its run.
        let is_prefix = is_unspaced && word.text.chars().count() == 1;
        Term { word: word.text.clone(), is_literal: is_literal || is_unspaced, is_prefix }
    }

    /// Its forms in a field of this language.
    pub fn forms(&self, language: Option<Language>) -> Forms {
        let has_forms = !self.is_literal && self.word.chars().count() >= SHARED_MIN;
        let stem = language.filter(|_| has_forms).map(|language| {
            let stem = language.stem(&self.word).into_owned();
            let needed = stem.strip_suffix(|last| VOWELS.contains(last)).unwrap_or(&stem);
            let shared = self.word.chars().zip(needed.chars()).take_while(|(one, other)| one == other).count();
            let bytes = self.word.chars().take(shared.max(SHARED_MIN)).map(char::len_utf8).sum();
            (language, stem, bytes)
        });
        Forms { term: self.clone(), stem }
    }
}

impl Forms {
    /// The word of the query.
    pub fn word(&self) -> &str {
        &self.term.word
    }

    /// What all forms begin with; `None` if the word is the only one.
    pub fn start(&self) -> Option<&str> {
        let shared = self.stem.as_ref().map(|(.., bytes)| &self.word()[..*bytes]);
        shared.or(self.term.is_prefix.then(|| self.word()))
    }

    /// Whether a word of a record is one of them.
    pub fn has(&self, word: &str) -> bool {
        let has_stem = |(language, stem, bytes): &(Language, String, usize)| {
            word.starts_with(&self.word()[..*bytes]) && language.stem(word) == *stem
        };
        word == self.word()
            || self.term.is_prefix && word.starts_with(self.word())
            || self.stem.as_ref().is_some_and(has_stem)
    }
}

impl TextMatch {
    /// Compiles the operand of `matches`.
    ///
    /// # Errors
    /// As [`Query::parse`].
    pub fn new(text: &str, language: Option<Language>) -> Result<TextMatch, String> {
        let query = Query::parse(text, language.as_slice())?;
        Ok(TextMatch { forms: query.terms.iter().map(|term| term.forms(language)).collect(), query, language })
    }

    /// An estimate of the memory of the condition with this operand.
    pub(crate) fn bytes_for(text: &str) -> usize {
        size_of::<TextMatch>() + (size_of::<Term>() + size_of::<Forms>()) * (1 + text.len() / 4).min(WORDS_MAX)
    }

    /// Whether the texts of a field have all words and phrases, and no exclusion.
    pub fn holds(&self, texts: &[&str]) -> bool {
        self.holds_in(&self.analyse(texts))
    }

    fn analyse(&self, texts: &[&str]) -> Vec<Analysed> {
        words::charge(texts, self.query.comparisons());
        texts.iter().map(|text| (words::of_text(text), self.language)).collect()
    }

    fn holds_in(&self, texts: &[Analysed]) -> bool {
        let has = |forms: &Forms| texts.iter().flat_map(|(words, _)| words).any(|word| forms.has(&word.text));
        !self.forms.is_empty() && self.forms.iter().all(has) && self.query.admits(texts)
    }
}

impl AnalysedTexts {
    /// As [`TextMatch::holds`], for texts of the record.
    pub(crate) fn pass(&mut self, test: &TextMatch, texts: &[&str]) -> bool {
        let bytes: usize = texts.iter().map(|text| text.len() + 1).sum();
        let address = texts.first().map_or(0, |text| text.as_ptr().addr());
        if let Some((_, analysed)) = self.fields.iter().find(|(known, _)| *known == address) {
            meter::charge(bytes * (1 + test.query.comparisons()));
            return test.holds_in(analysed);
        }
        let analysed = test.analyse(texts);
        let holds = test.holds_in(&analysed);
        if self.bytes + bytes <= ANALYSED_BYTES_MAX {
            self.bytes += bytes;
            self.fields.push((address, analysed));
        }
        holds
    }
}

/// The tokens that have words. A quote that is not closed runs to the end.
fn tokens(text: &str) -> Result<Vec<Token>, String> {
    if text.chars().nth(CHARACTERS_MAX).is_some() {
        return Err(format!("The text is longer than {CHARACTERS_MAX} characters: shorten it."));
    }
    // Phones type these for a quote.
    let text = text.replace(['“', '”', '„'], "\"");
    let (mut tokens, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let (is_excluded, token) = rest.strip_prefix('-').map_or((false, rest), |token| (true, token));
        let (inner, after) = match token.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
            None => token.split_at(token.find(|next: char| next == '"' || next.is_whitespace()).unwrap_or(token.len())),
        };
        tokens.push(Token { words: words::of_text(inner), is_quoted: token.starts_with('"'), is_excluded });
        rest = after.trim_start();
    }
    tokens.retain(|token| !token.words.is_empty());
    let size = |word: &Word| if is_unspaced(&word.text) { 1 } else { PAIRS_PER_WORD };
    let words = tokens.iter().flat_map(|token| &token.words).filter(|word| !word.is_tail);
    if words.map(size).sum::<usize>() > WORDS_MAX * PAIRS_PER_WORD {
        return Err(format!("The text has more than {WORDS_MAX} words: shorten it."));
    }
    Ok(tokens)
}

fn add_once(terms: &mut Vec<Term>, term: Term) {
    if !terms.contains(&term) {
        terms.push(term);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn matches(query: &str, text: &str) -> bool {
        TextMatch::new(query, Language::named("en")).unwrap().holds(&[text])
    }

    #[test]
    fn a_text_needs_all_words_in_some_form() {
        assert!(matches("studies of the waves", "A wave: we study it"));
        assert!(!matches("studies", "a student") && !matches("shock wave", "a wave"));
        assert!(matches("the", "The end") && !matches("the", "an end"));
        assert!(
            matches("京", "东京都")
                && matches("都", "东京都")
                && matches("东京", "东京都")
                && !matches("东都", "东京都")
        );
    }

    #[test]
    fn phrases_are_literal_and_exclusions_are_not() {
        assert!(matches(r#""the shock wave"#, "The shock-wave") && !matches(r#""shock wave""#, "shock waves"));
        assert!(!matches("shock -wing", "shock on wings") && matches(r#"shock -"on wing""#, "shock on wings"));
        assert!(matches("shock - wing", "shock-wing"));
        assert!(matches("“shock wave”", "a shock wave") && !matches("“wave shock”", "a shock wave"));
        for nothing in ["", " \"\" - ?", "-wing"] {
            assert!(!matches(nothing, "shock"), "{nothing}");
        }
    }

    #[test]
    fn a_stop_word_is_one_in_every_language_that_is_searched() {
        let languages = ["en", "de"].map(|code| Language::named(code).unwrap());
        let terms = Query::parse("red hat in war", &languages).unwrap().terms;
        assert_eq!(Vec::from_iter(terms.iter().map(|term| &term.word)), ["red", "hat", "war"]);
    }

    #[test]
    fn the_forms_of_a_word_are_one_range() {
        let forms = |word| TextMatch::new(word, Language::named("en")).unwrap().forms.remove(0);
        assert_eq!(
            [forms("studies").start(), forms("used").start(), forms("go").start()],
            [Some("stud"), Some("use"), None]
        );
    }

    #[test]
    fn only_a_single_letter_at_the_end_of_an_unfinished_text_is_an_initial() {
        let texts = ["bird p", "p", "bird pa", "bird \"p\"", "bird -p", "p bird", "bird 东"];
        let initials = texts.map(|text| Query::parse_unfinished(text, &[]).unwrap().ends_with_initial);
        assert_eq!(initials, [true, true, false, false, false, false, false]);
    }

    #[test]
    fn only_the_size_is_limited() {
        assert!(Query::parse(&"é".repeat(1_000), &[]).is_ok() && Query::parse(&"a ".repeat(64), &[]).is_ok());
        assert!(Query::parse(&"é".repeat(1_001), &[]).is_err() && Query::parse(&"a ".repeat(65), &[]).is_err());
        assert!(Query::parse(&"ก".repeat(257), &[]).is_ok() && Query::parse(&"ก".repeat(258), &[]).is_err());
    }

    proptest! {
        #[test]
        fn no_text_is_an_error_in_any_language(text in "[-\" a-eßяйال东\u{301}]{0,20}") {
            for code in Language::codes() {
                TextMatch::new(&text, Language::named(code)).unwrap().holds(&[&text]);
            }
        }
    }
}
