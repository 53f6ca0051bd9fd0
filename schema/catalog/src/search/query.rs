//! Query text: words, `"phrases"` and `-exclusions`.
//!
//! Invariant: no text is a syntax error. Only its size is limited.

use super::Language;
use super::forms::Forms;
use super::words::{self, Alias, Analyzer, Spelling, Text, Word, is_unspaced};
use std::collections::BTreeSet;
use std::ops::Range;
use vivarium_storage::meter;

/// These two bound the index ranges and the work for each record.
const CHARACTERS_MAX: usize = 1_000;
pub(super) const WORDS_MAX: usize = 64;
/// A search does not count stop words and repeats, so it reads more of a text.
pub(super) const SEARCHED_CHARACTERS_MAX: usize = 4_000;
/// A script without spaces has a pair for each character, and a Thai word has about this many.
const PAIRS_PER_WORD: usize = 4;
/// One letter begins too many words.
const PREFIX_MIN: usize = 2;
/// A word that is repeated has other neighbours each time, and each alias is a range.
const ALIASES_MAX: usize = 4;
/// A shorter end of a compound may pass for an ending: `vitamine` has the stem of `vitamin`.
const LAST_PART_MIN: usize = 3;
/// The most text of one record whose words are kept for further conditions. They take up to 50 times as much.
const ANALYSED_BYTES_MAX: usize = 32 << 10;

/// A parsed query text.
#[derive(Clone, Debug, Default)]
pub struct Query {
    /// The words to look for, those of phrases too, each once and in the order of the text.
    pub terms: Vec<Term>,
    pub(super) analyzer: Analyzer,
    /// The last term is the first letter of a word that is being typed. No record needs it.
    pub(super) ends_with_initial: bool,
    /// The folded words outside exclusions, in their order, each with the position of its term unless it was dropped.
    pub(super) sequence: Vec<(String, Option<usize>)>,
    /// The terms of each code, such as `AB-1234-X`.
    pub(super) codes: Vec<Vec<usize>>,
    /// The text goes on beyond the limits.
    pub(super) is_cut: bool,
    phrases: Vec<Vec<Term>>,
    /// Words, and phrases, that a record must not have.
    exclusions: Vec<Vec<Term>>,
}

/// One word of a query.
#[derive(Clone, Debug)]
pub struct Term {
    pub(super) word: Spelling,
    /// It has no other forms: it is quoted, or of a script without spaces.
    pub(super) is_literal: bool,
    pub(super) is_prefix: bool,
    /// The folded words that it is a part of: `wifi` for the `wi` of `wi-fi`.
    pub(super) aliases: Vec<String>,
    /// The compound that it is a part of, if that has other forms: `tshirts` for the `t` of `t-shirts`.
    pub(super) compound: Option<Box<Spelling>>,
    /// How often it counts.
    pub(super) repeats: u16,
    /// It is a stop word, which only the fields without a language are searched for.
    pub(super) is_stop_word: bool,
    /// The text has it only as a part of codes, so alone it finds no record.
    pub(super) is_part: bool,
}

/// How a text is read.
#[derive(Clone, Copy)]
pub(super) struct Grammar<'a> {
    pub(super) analyzer: Analyzer,
    /// That of each field.
    pub(super) languages: &'a [Option<Language>],
    /// Quotes and minus signs have their meaning.
    pub(super) has_operators: bool,
    /// The last word may be unfinished. It is then no stop word.
    pub(super) is_unfinished: bool,
    /// A record needs every word. No part of a compound is then a stop word, and a number is a phrase.
    pub(super) needs_all_words: bool,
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

pub(super) type Analysed = (Text, Option<Language>);

/// What stands between quotes, or else between spaces.
struct Token {
    text: Text,
    /// The positions of the words of each number outside quotes, such as `1.5`.
    numbers: Vec<Range<usize>>,
    is_quoted: bool,
    is_excluded: bool,
}

/// A word outside the exclusions, as it is typed.
struct Typed {
    term: Term,
    /// The position of the first word of its code.
    code: Option<usize>,
    /// The same for its number.
    number: Option<usize>,
}

impl Grammar<'_> {
    fn of_filter(analyzer: Analyzer, languages: &[Option<Language>]) -> Grammar<'_> {
        Grammar { analyzer, languages, has_operators: true, is_unfinished: false, needs_all_words: true }
    }

    /// Parses the text of a search, as far as the limits allow.
    pub(super) fn search(self, text: &str) -> Query {
        let (tokens, is_cut) = self.beginning(text);
        let mut typed = self.typed(&tokens);
        let is_open = tokens.last().is_some_and(|token| !token.is_quoted && !token.is_excluded);
        let last = typed.last_mut().filter(|last| self.is_unfinished && is_open && !is_cut && !last.term.is_literal);
        let mut initial = None;
        if let Some(Typed { term, code, number }) = last {
            if term.word.folded.chars().count() >= PREFIX_MIN {
                (term.is_prefix, term.is_stop_word) = (true, false);
            } else {
                (initial, *code, *number) = (Some(term.clone()), None, None);
            }
        }
        if !self.analyzer.is_first() {
            join_neighbours(&mut typed);
        }
        let query = self.query(&tokens, typed);
        let ends_with_initial = initial.zip(query.terms.last()).is_some_and(|(initial, last)| initial.is_same(last));
        Query { ends_with_initial, is_cut, ..query }
    }

    /// The tokens within the limits of a search, and whether the text goes on.
    fn beginning(self, text: &str) -> (Vec<Token>, bool) {
        let end = text.char_indices().nth(SEARCHED_CHARACTERS_MAX).map_or(text.len(), |(end, _)| end);
        words::charge(&[&text[..end]], WORDS_MAX);
        let whole_words = text[..end].rsplit_once(char::is_whitespace).filter(|_| end < text.len());
        let mut tokens = self.tokens(whole_words.map_or(&text[..end], |(words, _)| words));
        let is_cut = self.cut(&mut tokens) || end < text.len();
        (tokens, is_cut)
    }

    /// Parses the text of a filter. A part of it would match more records, so none is cut.
    fn filter(self, text: &str) -> Result<Query, String> {
        if text.chars().nth(CHARACTERS_MAX).is_some() {
            return Err(format!("The text is longer than {CHARACTERS_MAX} characters: shorten it."));
        }
        let tokens = self.tokens(text);
        if tokens.iter().flat_map(|token| &token.text.words).map(size).sum::<usize>() > WORDS_MAX * PAIRS_PER_WORD {
            return Err(format!("The text has more than {WORDS_MAX} words: shorten it."));
        }
        Ok(self.query(&tokens, self.typed(&tokens)))
    }

    /// The tokens that have words. A quote that is not closed runs to the end. One after a digit is an inch.
    fn tokens(self, text: &str) -> Vec<Token> {
        // Phones type these for a quote.
        let is_quote = |it: char| "“”„\"".contains(it) || !self.analyzer.is_first() && "«»".contains(it);
        let text = text.replace(is_quote, if self.has_operators { "\"" } else { " " });
        let is_number = |token: &str| !self.analyzer.is_first() && token.starts_with(|it: char| it.is_ascii_digit());
        let (mut tokens, mut rest) = (Vec::new(), text.trim_start());
        while !rest.is_empty() {
            let excluded = rest.strip_prefix('-').filter(|token| self.has_operators && !is_number(token));
            let token = excluded.unwrap_or(rest);
            let (inner, after) = match token.strip_prefix('"') {
                Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
                None => token.split_at(token.find(|it: char| it == '"' || it.is_whitespace()).unwrap_or(token.len())),
            };
            let (is_quoted, is_excluded) = (token.starts_with('"'), excluded.is_some());
            let (text, has_numbers) = (self.analyzer.split(inner), !is_quoted && !self.analyzer.is_first());
            let numbers = if has_numbers { text.numbers(inner) } else { Vec::new() };
            tokens.push(Token { text, numbers, is_quoted, is_excluded });
            let may_have_inches = has_numbers && inner.ends_with(|last: char| last.is_ascii_digit());
            rest = after.strip_prefix('"').filter(|_| may_have_inches).unwrap_or(after).trim_start();
        }
        tokens.retain(|token| !token.text.words.is_empty());
        tokens
    }

    /// Drops the words beyond the limit, if there are any. Outside phrases and exclusions, stop words and repeats do not count.
    fn cut(self, tokens: &mut Vec<Token>) -> bool {
        let (mut seen, mut total) = (BTreeSet::new(), 0);
        let beyond = tokens.iter().enumerate().find_map(|(at, token)| {
            let kept = token.text.words.iter().position(|word| {
                let has_phrase = token.is_quoted || self.needs_all_words && !token.numbers.is_empty();
                let is_plain = !has_phrase && !token.is_excluded;
                if !is_plain || !self.is_stop_word(&word.spelling) && seen.insert(word.spelling.clone()) {
                    total += size(word);
                }
                total > WORDS_MAX * PAIRS_PER_WORD
            })?;
            Some((at, kept))
        });
        let Some((at, kept)) = beyond else { return false };
        let Token { text, is_excluded, .. } = &mut tokens[at];
        text.words.truncate(kept);
        text.aliases.retain(|alias| alias.parts.end <= kept);
        // A part of an exclusion would exclude more records.
        let stays = kept > 0 && !*is_excluded;
        tokens.truncate(at + usize::from(stays));
        true
    }

    /// German drops "hat", which an English field needs.
    fn is_stop_word(self, word: &Spelling) -> bool {
        let mut languages = self.languages.iter().flatten().peekable();
        languages.peek().is_some() && languages.all(|language| language.is_stop_word(word.written(), self.analyzer))
    }

    fn typed(self, tokens: &[Token]) -> Vec<Typed> {
        let mut typed = Vec::new();
        for Token { text, numbers, is_quoted, .. } in tokens.iter().filter(|token| !token.is_excluded) {
            let first = typed.len();
            for (at, word) in text.words.iter().enumerate().filter(|(_, word)| !word.is_tail) {
                let aliases = || text.aliases.iter().filter(|alias| !is_quoted && alias.parts.contains(&at));
                let compound = aliases().find(|alias| alias.is_compound);
                let is_needed = *is_quoted || self.needs_all_words && compound.is_some();
                let term = Term {
                    aliases: aliases().map(|alias| alias.spelling.folded.clone()).collect(),
                    compound: compound.filter(|it| has_forms(text, it)).map(|it| Box::new(it.spelling.clone())),
                    is_stop_word: !is_needed && self.is_stop_word(&word.spelling),
                    ..Term::new(&word.spelling, *is_quoted)
                };
                let code = aliases().find(|alias| alias.is_code).map(|alias| first + alias.parts.start);
                let number = numbers.iter().find(|parts| parts.contains(&at)).map(|parts| first + parts.start);
                typed.push(Typed { term, code: code.or(number), number });
            }
        }
        typed
    }

    fn query(self, tokens: &[Token], typed: Vec<Typed>) -> Query {
        let mut query = Query { analyzer: self.analyzer, ..Query::default() };
        for Token { text, is_quoted, is_excluded, .. } in tokens.iter().filter(|it| it.is_quoted || it.is_excluded) {
            let is_phrase = *is_quoted || text.words.len() > 1;
            let all = Vec::from_iter(text.words.iter().map(|word| Term::new(&word.spelling, is_phrase)));
            let list = if *is_excluded { &mut query.exclusions } else { &mut query.phrases };
            list.push(all);
            let whole =
                text.aliases.iter().find(|it| !is_quoted && it.is_compound && it.parts == (0..text.words.len()));
            list.extend(whole.map(|whole| vec![Term::new(&whole.spelling, !has_forms(text, whole))]));
        }
        for parts in typed.chunk_by(|one, next| one.number.is_some() && one.number == next.number) {
            if self.needs_all_words && parts.len() > 1 {
                query.phrases.push(parts.iter().map(|part| part.term.clone()).collect());
            }
        }
        let has_others = typed.iter().any(|typed| !typed.term.is_stop_word);
        let keeps_stop_words = !self.analyzer.is_first() && self.languages.contains(&None);
        let mut last_code = None;
        for Typed { mut term, code, .. } in typed {
            term.is_stop_word &= has_others;
            // Each candidate may be tested for each code.
            let has_room = code == last_code || query.codes.len() < WORDS_MAX;
            let (word, code) = (term.word.folded.clone(), code.filter(|_| has_room && !term.is_stop_word));
            let is_kept = !term.is_stop_word || keeps_stop_words;
            let at = is_kept.then(|| query.add(Term { is_part: code.is_some(), ..term }));
            query.sequence.push((word, at));
            if code.is_some() {
                query.codes.extend((code != last_code).then(Vec::new));
                let parts = query.codes.last_mut().expect("the code was begun");
                let new = at.filter(|at| !parts.contains(at));
                parts.extend(new);
                last_code = code;
            }
        }
        query
    }
}

impl Query {
    pub(super) fn exceeded_limit(&self) -> Option<String> {
        self.is_cut
            .then(|| format!("a search takes {WORDS_MAX} different words, and {SEARCHED_CHARACTERS_MAX} characters"))
    }

    /// Whether it has a phrase or an exclusion, which only a record can decide.
    pub(super) fn needs_records(&self) -> bool {
        !self.phrases.is_empty() || !self.exclusions.is_empty()
    }

    /// The most terms that one word of a record is compared with.
    pub(super) fn comparisons(&self) -> usize {
        self.terms.len() + self.phrases.len() + self.exclusions.len()
    }

    /// Whether texts, as words with their language, have all phrases and no exclusion.
    pub(super) fn admits(&self, texts: &[Analysed]) -> bool {
        let has = |phrase: &Vec<Term>| {
            texts.iter().any(|(text, language)| {
                let forms = Vec::from_iter(phrase.iter().map(|term| Forms::of(term, self.analyzer, *language)));
                let is_phrase = |run: &[Word]| run.iter().zip(&forms).all(|(word, forms)| forms.has(&word.spelling));
                match &forms[..] {
                    [only] => text.spellings().any(|word| only.has(word)),
                    _ => text.words.windows(forms.len()).any(is_phrase),
                }
            })
        };
        self.phrases.iter().all(has) && !self.exclusions.iter().any(has)
    }

    /// Adds a term, or counts it again. Returns its position.
    fn add(&mut self, term: Term) -> usize {
        let Some(at) = self.terms.iter().position(|known| known.is_same(&term)) else {
            self.terms.push(term);
            return self.terms.len() - 1;
        };
        let known = &mut self.terms[at];
        known.repeats += 1;
        known.is_part &= term.is_part;
        known.is_stop_word &= term.is_stop_word;
        known.compound = known.compound.take().or(term.compound);
        term.aliases.into_iter().for_each(|alias| known.add_alias(alias));
        at
    }
}

impl Term {
    pub(super) fn new(word: &Spelling, is_literal: bool) -> Term {
        let is_unspaced = is_unspaced(&word.folded);
        Term {
            word: word.clone(),
            is_literal: is_literal || is_unspaced,
            // A single character is indexed as the start of a pair, or as the end of its run.
            is_prefix: is_unspaced && word.folded.chars().count() == 1,
            aliases: Vec::new(),
            compound: None,
            repeats: 1,
            is_stop_word: false,
            is_part: false,
        }
    }

    fn is_same(&self, other: &Term) -> bool {
        (&self.word, self.is_literal, self.is_prefix) == (&other.word, other.is_literal, other.is_prefix)
    }

    fn add_alias(&mut self, alias: String) {
        if self.aliases.len() < ALIASES_MAX && !self.aliases.contains(&alias) {
            self.aliases.push(alias);
        }
    }
}

impl TextMatch {
    /// Compiles the operand of `matches`.
    ///
    /// # Errors
    /// A sentence, if the text is too long.
    pub fn new(text: &str, analyzer: Analyzer, language: Option<Language>) -> Result<TextMatch, String> {
        let query = Grammar::of_filter(analyzer, &[language]).filter(text)?;
        let forms = query.terms.iter().map(|term| Forms::of(term, query.analyzer, language)).collect();
        Ok(TextMatch { forms, query, language })
    }

    /// The analyzer of its field.
    pub fn analyzer(&self) -> Analyzer {
        self.query.analyzer
    }

    /// An estimate of the memory of the condition with this operand.
    pub(crate) fn bytes_for(text: &str) -> usize {
        size_of::<TextMatch>()
            + (size_of::<Term>() + size_of::<Forms>()) * (1 + text.len() / 4).min(WORDS_MAX)
            + size_of::<(String, Option<usize>)>() * text.len().min(SEARCHED_CHARACTERS_MAX) / 2
    }

    /// Whether the texts of a field have all words and phrases, and no exclusion.
    pub fn holds(&self, texts: &[&str]) -> bool {
        self.holds_in(&self.analyse(texts))
    }

    fn analyse(&self, texts: &[&str]) -> Vec<Analysed> {
        words::charge(texts, self.query.comparisons());
        texts.iter().map(|text| (self.query.analyzer.split(text), self.language)).collect()
    }

    fn holds_in(&self, texts: &[Analysed]) -> bool {
        let has = |forms: &Forms| texts.iter().flat_map(|(text, _)| text.spellings()).any(|word| forms.has(word));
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

/// What a word takes of the limit.
fn size(word: &Word) -> usize {
    match word {
        Word { is_tail: true, .. } => 0,
        Word { spelling, .. } if is_unspaced(&spelling.folded) => 1,
        _ => PAIRS_PER_WORD,
    }
}

/// Whether a compound also stands for the words with its stem.
fn has_forms(text: &Text, compound: &Alias) -> bool {
    text.words[compound.parts.end - 1].spelling.folded.chars().count() >= LAST_PART_MIN
}

/// Lets `log in` find `login`. `in formation` does not find `information`, nor `1 5` the number 15.
fn join_neighbours(typed: &mut [Typed]) {
    for at in 1..typed.len() {
        let (one, next) = (&typed[at - 1].term, &typed[at].term);
        let ends_with_digit = one.word.folded.ends_with(|last: char| last.is_ascii_digit());
        let are_numbers = ends_with_digit && next.word.folded.starts_with(|first: char| first.is_ascii_digit());
        if !one.is_literal && !next.is_literal && !one.is_stop_word && !are_numbers {
            let joined = format!("{}{}", one.word.folded, next.word.folded);
            typed[at - 1..=at].iter_mut().for_each(|typed| typed.term.add_alias(joined.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const PLAIN: Grammar<'static> = Grammar {
        analyzer: Analyzer::Words2,
        languages: &[None],
        has_operators: true,
        is_unfinished: false,
        needs_all_words: false,
    };

    /// The verdict on which both analyzers agree.
    fn matches(query: &str, text: &str) -> bool {
        let holds = |analyzer| TextMatch::new(query, analyzer, Language::named("en")).unwrap().holds(&[text]);
        assert_eq!(holds(Analyzer::Words1), holds(Analyzer::Words2), "{query} in {text}");
        holds(Analyzer::Words2)
    }

    fn words(query: &Query) -> String {
        Vec::from_iter(query.terms.iter().map(|term| term.word.written())).join(" ")
    }

    #[test]
    fn a_text_needs_all_words_in_some_form() {
        assert!(matches("studies of the waves", "A wave: we study it"));
        assert!(!matches("studies", "a student") && !matches("shock wave", "a wave"));
        assert!(matches("the", "The end") && !matches("the", "an end"));
        assert!(["京", "都", "东京"].iter().all(|part| matches(part, "东京都")) && !matches("东都", "东京都"));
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
    fn the_second_analyzer_needs_a_compound_a_number_or_a_phrase_in_guillemets_whole() {
        for (query, text, verdicts) in [
            ("t-shirts", "Men shirt", [true, false]),
            ("t-shirts", "Red T-shirt", [true, true]),
            ("t-shirts", "tshirt", [false, true]),
            ("in-ear", "over-ear", [true, false]),
            ("vitamin-e", "vitamin", [false, false]),
            ("«shock wave»", "wave of shock", [true, false]),
            ("« shock wave »", "a shock wave", [true, true]),
            ("500ml", "a bottle of 500 ml", [false, true]),
            ("men's shirt", "shirt for men", [true, true]),
            ("shirt -t-shirts", "Red T-shirt", [true, false]),
            ("shirt -t-shirts", "Men shirt", [true, true]),
            ("1.5", "5.1 speaker", [true, false]),
            ("1,5 3/4", "3/4 of 1.5 l", [true, true]),
            ("55\" televisions", "television of 55 inches", [false, true]),
            ("\"of 55\" televisions", "television of 55 inches", [true, true]),
        ] {
            let holds = |analyzer| TextMatch::new(query, analyzer, Language::named("en")).unwrap().holds(&[text]);
            assert_eq!([Analyzer::Words1, Analyzer::Words2].map(holds), verdicts, "{query} in {text}");
        }
    }

    #[test]
    fn a_negative_number_is_no_exclusion_and_operators_can_be_turned_off() {
        assert_eq!(words(&PLAIN.search("freezer -18 -big")), "freezer 18");
        assert_eq!(words(&Grammar { analyzer: Analyzer::Words1, ..PLAIN }.search("freezer -18")), "freezer");
        let plain = Grammar { has_operators: false, ..PLAIN }.search("rm -rf 5\" “disk”");
        assert_eq!((words(&plain).as_str(), plain.needs_records()), ("rm rf 5 disk", false));
    }

    #[test]
    fn a_stop_word_is_one_in_every_language_that_is_searched() {
        let terms = |codes: &[&str], text| {
            let languages = Vec::from_iter(codes.iter().map(|code| Language::named(code)));
            words(&Grammar { languages: &languages, ..PLAIN }.search(text))
        };
        assert_eq!(terms(&["en", "de"], "red hat in war"), "red hat war");
        assert_eq!([terms(&["en"], "vitamin a"), terms(&["en", ""], "vitamin a")], ["vitamin", "vitamin a"]);
        assert_eq!(terms(&["fr"], "mais le maïs doux"), "maïs doux");
    }

    #[test]
    fn only_a_single_letter_at_the_end_of_an_unfinished_text_is_an_initial() {
        let texts = ["bird p", "p", "bird pa", "bird \"p\"", "bird -p", "p bird", "bird 东"];
        let initials = texts.map(|text| Grammar { is_unfinished: true, ..PLAIN }.search(text).ends_with_initial);
        assert_eq!(initials, [true, true, false, false, false, false, false]);
    }

    #[test]
    fn only_the_size_of_a_filter_is_limited() {
        assert!(PLAIN.filter(&"é".repeat(1_000)).is_ok() && PLAIN.filter(&"a ".repeat(64)).is_ok());
        assert!(PLAIN.filter(&"é".repeat(1_001)).is_err() && PLAIN.filter(&"a ".repeat(65)).is_err());
        assert!(PLAIN.filter(&"ก".repeat(257)).is_ok() && PLAIN.filter(&"ก".repeat(258)).is_err());
    }

    #[test]
    fn a_search_is_cut_at_its_limits() {
        let size = |text: &str| {
            let query = PLAIN.search(text);
            (query.terms.len(), query.exclusions.len(), query.is_cut)
        };
        let distinct = |count: usize| String::from_iter((0..count).map(|number| format!("w{number} ")));
        assert_eq!([size(&distinct(64).repeat(2)), size(&distinct(65))], [(64, 0, false), (64, 0, true)]);
        assert_eq!(size(&format!("{} -\"one two\"", distinct(63))), (63, 0, true));
        assert_eq!([size(&"word ".repeat(800)), size(&"longer ".repeat(800))], [(1, 0, false), (1, 0, true)]);
    }

    proptest! {
        #[test]
        fn no_text_is_an_error_in_any_language(text in "[-\" a-e1.#ßяйال东\u{301}]{0,20}") {
            for (code, analyzer) in Language::codes().flat_map(|it| [(it, Analyzer::Words1), (it, Analyzer::Words2)]) {
                TextMatch::new(&text, analyzer, Language::named(code)).unwrap().holds(&[&text]);
            }
            Grammar { is_unfinished: true, ..PLAIN }.search(&text);
        }
    }
}
