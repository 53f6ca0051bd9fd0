//! Regular expressions of bounded size, for filters and for SQL. Both also share [`untrusted_json`], [`float_text`], [`half`] and [`inet`].
//!
//! The `regex` crate compiles a class once for each repetition, and Unicode's `\w` takes 50 kB. A pattern like
//! `\w{3,64}` is therefore compiled over a small alphabet, into which texts are translated. It finds the same matches.

mod alphabet;
pub mod float_text;
pub mod half;
pub mod inet;
mod stepwise;
#[cfg(test)]
mod tests;
pub mod untrusted_json;

use alphabet::Alphabet;
use regex::{Regex, RegexBuilder};
use regex_automata::util::syntax;
use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind};
use std::borrow::Cow;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use stepwise::Stepwise;

/// A pattern with fewer ranges of characters is small, and not worth the translation of texts. `\w` has 800.
const PLAIN_RANGES_MAX: usize = 2_000;

/// The most steps of a search that cannot be interrupted: at worst a tenth of a second.
const STEPS_AT_ONCE: usize = 1 << 24;
/// What any compiled pattern takes with the caches of its searches, and what each of its ranges of characters adds.
const BASE_BYTES: usize = 16 << 10;
const RANGE_BYTES: usize = 128;

/// A compiled regular expression, in the syntax of the `regex` crate.
#[derive(Clone, Debug)]
pub struct Pattern {
    regex: Regex,
    alphabet: Option<Arc<Alphabet>>,
    shape: Arc<Shape>,
}

/// What a search in steps needs.
#[derive(Debug)]
struct Shape {
    /// The most steps for one byte of a text.
    positions: usize,
    bytes: usize,
    ignore_case: bool,
    /// Built for the first long text.
    stepwise: OnceLock<Stepwise>,
}

/// How to compile a pattern.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Letters match in either case.
    pub ignore_case: bool,
    /// The limit on the compiled pattern.
    pub bytes_max: usize,
    /// The limit on the states that a search caches, in each direction.
    pub cache_bytes_max: usize,
    /// The limit on the nesting of groups, classes and repetitions.
    pub depth_max: u32,
}

/// Why a pattern cannot be compiled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// It exceeds [`Options::bytes_max`].
    TooLarge,
    /// The library's message.
    Invalid(String),
}

/// A pattern with a text to search.
pub struct Search<'a> {
    regex: &'a Regex,
    text: &'a str,
    /// Each character is as long as that of `text`.
    translated: Cow<'a, str>,
}

/// A match in a text.
pub struct Match<'a> {
    /// Its bytes in the text.
    pub range: Range<usize>,
    /// The whole match, then each group; `None` for one that took no part.
    pub groups: Vec<Option<&'a str>>,
}

impl Pattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// If it is invalid, or too large.
    pub fn new(pattern: &str, options: Options) -> Result<Pattern, Error> {
        let Options { ignore_case, bytes_max, cache_bytes_max, depth_max } = options;
        let parsed = ParserBuilder::new().case_insensitive(ignore_case).nest_limit(depth_max).build().parse(pattern);
        let parsed = parsed.map_err(|error| Error::Invalid(error.to_string()))?;
        let alphabet = (ranges(&parsed) > PLAIN_RANGES_MAX).then(|| Alphabet::of(&parsed)).flatten();
        let built = match &alphabet {
            // Printing adds a group or a class to each level.
            Some(alphabet) => RegexBuilder::new(&alphabet.print(&parsed))
                .nest_limit(3 * depth_max + 3)
                .size_limit(bytes_max)
                .dfa_size_limit(cache_bytes_max)
                .build(),
            None => RegexBuilder::new(pattern)
                .case_insensitive(ignore_case)
                .size_limit(bytes_max)
                .dfa_size_limit(cache_bytes_max)
                .build(),
        };
        let positions = positions(&parsed).max(1);
        let ranges = if alphabet.is_some() { PLAIN_RANGES_MAX } else { ranges(&parsed) };
        let bytes = BASE_BYTES + positions.saturating_add(ranges).saturating_mul(RANGE_BYTES).min(bytes_max);
        // A printed pattern has its cases written out.
        let shape =
            Shape { positions, bytes, ignore_case: ignore_case && alphabet.is_none(), stepwise: OnceLock::new() };
        match built {
            Ok(regex) => Ok(Pattern { regex, alphabet: alphabet.map(Arc::new), shape: Arc::new(shape) }),
            Err(regex::Error::CompiledTooBig(_)) => Err(Error::TooLarge),
            Err(error) => Err(Error::Invalid(error.to_string())),
        }
    }

    /// Whether the text contains a match.
    pub fn is_match(&self, text: &str) -> bool {
        self.regex.is_match(&self.search(text).translated)
    }

    /// As [`Pattern::is_match`], and calls `charge` with the most steps that it is about to take.
    pub fn is_match_charging(&self, text: &str, charge: &mut dyn FnMut(usize)) -> bool {
        let Shape { positions, ignore_case, stepwise, .. } = &*self.shape;
        let steps = positions.saturating_mul(text.len());
        if steps <= STEPS_AT_ONCE {
            charge(steps);
            return self.is_match(text);
        }
        let syntax = syntax::Config::new().case_insensitive(*ignore_case).nest_limit(u32::MAX);
        let stepwise = stepwise.get_or_init(|| Stepwise::new(self.regex.as_str(), syntax));
        stepwise.is_match(&self.search(text).translated, &mut |bytes| charge(positions.saturating_mul(bytes)))
    }

    /// An estimate of its memory.
    pub fn bytes(&self) -> usize {
        self.shape.bytes
    }

    /// Prepares a text for finding its matches.
    pub fn search<'a>(&'a self, text: &'a str) -> Search<'a> {
        let translated = self.alphabet.as_ref().map_or(Cow::Borrowed(text), |alphabet| alphabet.translate(text));
        Search { regex: &self.regex, text, translated }
    }
}

impl<'a> Search<'a> {
    /// The first match that begins at or after the byte `start`, with its groups.
    pub fn at(&self, start: usize) -> Option<Match<'a>> {
        let found = self.regex.captures_at(&self.translated, start)?;
        let groups = found.iter().map(|group| group.map(|group| &self.text[group.range()])).collect();
        Some(Match { range: found.get_match().range(), groups })
    }

    /// The bytes of all matches that do not overlap.
    pub fn ranges(&self) -> impl Iterator<Item = Range<usize>> {
        self.regex.find_iter(&self.translated).map(|found| found.range())
    }
}

/// How many ranges of characters a pattern has once its repetitions are written out.
fn ranges(pattern: &Hir) -> usize {
    match pattern.kind() {
        HirKind::Class(Class::Unicode(class)) => class.ranges().len(),
        HirKind::Repetition(repetition) => {
            ranges(&repetition.sub).saturating_mul(repetition.max.unwrap_or(repetition.min).max(1) as usize)
        }
        kind => kind.subs().iter().map(ranges).fold(0, usize::saturating_add),
    }
}

/// How many characters and classes a pattern has once its repetitions are written out.
fn positions(pattern: &Hir) -> usize {
    match pattern.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Repetition(repetition) => {
            positions(&repetition.sub).saturating_mul(repetition.max.unwrap_or(repetition.min).max(1) as usize)
        }
        kind => kind.subs().iter().map(positions).fold(0, usize::saturating_add).max(1),
    }
}
