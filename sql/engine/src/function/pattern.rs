//! `LIKE`, `SIMILAR TO` and regular expressions. `vivarium_pattern` runs the last two, without backtracking.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use vivarium_pattern::{self as pattern, Match, Options, Pattern};

use super::{
    Body::*,
    Call, Definition, column,
    pattern_choice::Part,
    pattern_syntax::{Flags, invalid, split_brackets, translate},
};
use crate::{
    Error, Result, Rows, SqlState, Value,
    execute::lock,
    value::{bounded, builder::TextBuilder},
};

/// The memory of the compiled patterns that a statement keeps, and the size limit of each.
const KEPT_BYTES_MAX: usize = 32 << 20;
const PATTERN_BYTES_MAX: usize = 2 << 20;
/// The first patterns of a statement may cache as much as their own size limit. The others get a small cache.
const FIRST_PATTERNS: usize = 16;
const SMALL_CACHE_BYTES: usize = 64 << 10;
/// What the searches of a pattern add to it: a small cache for each direction, and the table of the backtracker.
const SEARCH_BYTES: usize = 2 * SMALL_CACHE_BYTES + (256 << 10);
/// How deep a pattern may nest: 50 levels, and those that the translation of a class adds.
const DEPTH_MAX: u32 = 58;

/// A compiled regular expression.
struct Regex {
    pattern: Pattern,
    translated: String,
    /// Read when a function first needs the text of a match.
    whole: OnceLock<Option<Part>>,
}

/// The compiled patterns of a statement, by their flags and texts. The first ones stay, so the patterns of rows cannot
/// displace the constants.
#[derive(Default)]
pub(crate) struct Patterns {
    kept: BTreeMap<String, Arc<Regex>>,
    kept_bytes: usize,
    /// The last one that has found no room.
    latest: Option<(String, Arc<Regex>)>,
}

impl Patterns {
    fn get(&self, key: &str) -> Option<&Arc<Regex>> {
        let latest = || self.latest.as_ref().filter(|(latest, _)| latest == key).map(|(_, regex)| regex);
        self.kept.get(key).or_else(latest)
    }

    fn insert(&mut self, key: String, regex: Arc<Regex>) {
        let bytes = SEARCH_BYTES + key.len() + regex.translated.len() + regex.pattern.bytes();
        if self.kept_bytes + bytes <= KEPT_BYTES_MAX {
            self.kept_bytes += bytes;
            self.kept.insert(key, regex);
        } else {
            self.latest = Some((key, regex));
        }
    }
}

pub(super) static FUNCTIONS: &[Definition] = &[
    ("~~ !~~ ~~* !~~*(T, text) bool for text bpchar", Strict(like)),
    ("~ !~ ~* !~*(T, text) bool for text bpchar", Strict(matches)),
    // The binder adds the column's language.
    ("@@(T, text, text) bool for text _text", Host { volatile: false }),
    ("like_escape(text, text) text", Strict(like_escape)),
    ("similar_to_escape(text, text?) text", Strict(similar)),
    (
        "regexp_like(text, text, text?) bool",
        Strict(|call| Ok(flagged(call, 2)?.0.pattern.is_match(call.text(0)?).into())),
    ),
    ("regexp_count(text, text) int4", Strict(count)),
    ("substring(text, text) text", Strict(|call| first_match(call, |found| groups(found).next().into()))),
    ("regexp_substr(text, text) text", Strict(|call| first_match(call, |found| found.groups[0].into()))),
    ("regexp_match(text, text, text?) _text", Strict(|call| first_match(call, |found| Value::array(groups(found))))),
    ("regexp_matches(text, text, text?) _text", Set(all_matches)),
    ("regexp_replace(text, text, text, text?) text", Strict(replace)),
    ("regexp_split_to_array(text, text, text?) _text", Strict(|call| split(call).map(Value::array))),
    ("regexp_split_to_table(text, text, text?) text", Set(|call| split(call).map(column))),
];

/// Returns the texts before, between and after the wildcards of a `LIKE` pattern, and whether the pattern asks only for
/// one of them, with anything after it.
pub(crate) fn like_literals(pattern: &str) -> Option<(Vec<String>, bool)> {
    let (mut literals, mut literal, mut counts_characters) = (Vec::new(), String::new(), false);
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        match character {
            '%' | '_' => literals.push(std::mem::take(&mut literal)),
            '\\' => literal.push(characters.next()?),
            _ => literal.push(character),
        }
        counts_characters |= character == '_';
    }
    let has_one = !counts_characters && literal.is_empty() && literals.iter().filter(|it| !it.is_empty()).count() == 1;
    literals.push(literal);
    Some((literals, has_one))
}

fn matches(call: &Call) -> Result<Value> {
    let regex = compile(call, if call.name().ends_with('*') { "i" } else { "" })?;
    Ok((regex.pattern.is_match(call.text(0)?) != call.name().starts_with('!')).into())
}

/// Compiles the second argument with the flags that these letters stand for.
fn compile(call: &Call, letters: &str) -> Result<Arc<Regex>> {
    let unknown = |letter| Error::invalid_argument(format!("invalid regular expression option: \"{letter}\""));
    let flags = letters.chars().try_fold(Flags::default(), |flags, it| flags.with(it).ok_or_else(|| unknown(it)))?;
    let written = call.text(1)?;
    if written.len() > PATTERN_BYTES_MAX / 64 {
        return Err(invalid("it is too long"));
    }
    let key = format!("{letters} {written}");
    let mut patterns = lock(&call.context.patterns);
    if let Some(regex) = patterns.get(&key) {
        return Ok(regex.clone());
    }
    call.context.source.check()?;
    let translated = translate(written, flags)?;
    let cache_bytes_max = if patterns.kept.len() < FIRST_PATTERNS { PATTERN_BYTES_MAX } else { SMALL_CACHE_BYTES };
    let options = Options { ignore_case: false, bytes_max: PATTERN_BYTES_MAX, cache_bytes_max, depth_max: DEPTH_MAX };
    let pattern = Pattern::new(&translated, options).map_err(|error| match error {
        pattern::Error::TooLarge => invalid("it is too large").with_hint(
            "A count such as {0,5000} repeats what precedes it. Write * or + in its place, and test length().",
        ),
        pattern::Error::Invalid(message) => {
            match message.lines().last().unwrap_or_default().trim_start_matches("error: ") {
                reason if reason.contains("not supported") => {
                    Error::unsupported("a back reference or look-around in a pattern")
                }
                reason => invalid(reason),
            }
        }
    })?;
    let regex = Arc::new(Regex { pattern, translated, whole: OnceLock::new() });
    patterns.insert(key, regex.clone());
    Ok(regex)
}

/// Compiles the second argument with the flags in argument `at`, and returns how many matches they request.
fn flagged(call: &Call, at: usize) -> Result<(Arc<Regex>, usize)> {
    let letters = call.text_or(at, "")?;
    if letters.contains('g') && matches!(call.name(), "regexp_matches" | "regexp_replace") {
        return Ok((compile(call, &letters.replace('g', ""))?, usize::MAX));
    }
    Ok((compile(call, letters)?, 1))
}

fn like(call: &Call) -> Result<Value> {
    let (text, pattern) = (call.text(0)?, call.text(1)?);
    let found = match call.name().ends_with('*') {
        true => is_like(&without_case(text), &without_case(pattern), call)?,
        false => is_like(text, pattern, call)?,
    };
    Ok((found != call.name().starts_with('!')).into())
}

/// A sigma has another lower case at the end of a word, and a pattern does not tell where its words end.
fn without_case(text: &str) -> String {
    let lower = text.to_lowercase();
    if lower.contains('ς') { lower.replace('ς', "σ") } else { lower }
}

/// At a mismatch, the last `%` takes more characters, up to one that the pattern can go on with.
fn is_like(text: &str, pattern: &str, call: &Call) -> Result<bool> {
    let (mut text, mut pattern, mut retry) = (text.chars(), pattern.chars(), None);
    loop {
        let fits = match pattern.next() {
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
            Some('%') if pattern.as_str().is_empty() => return Ok(true),
            Some('%') => {
                retry = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            Some('\\') => text.next() == Some(pattern.next().ok_or_else(dangling_escape)?),
            literal => text.next() == literal,
        };
        if !fits {
            call.context.step()?;
            let Some((skipped, after)) = retry.as_mut().filter(|retry| !retry.0.as_str().is_empty()) else {
                return Ok(false);
            };
            skipped.next();
            if let Some(literal) = after.clone().next().filter(|next| !matches!(next, '%' | '_' | '\\')) {
                let rest = skipped.as_str();
                let Some(at) = rest.find(literal) else { return Ok(false) };
                *skipped = rest[at..].chars();
            }
            (text, pattern) = (skipped.clone(), after.clone());
        }
    }
}

fn dangling_escape() -> Error {
    Error::new(SqlState::INVALID_ESCAPE_SEQUENCE, "a pattern must not end with its escape character")
}

fn escape_character(call: &Call) -> Result<Option<char>> {
    let mut characters = call.text_or(1, "\\")?.chars();
    match (characters.next(), characters.next()) {
        (escape, None) => Ok(escape),
        _ => Err(Error::new(SqlState::INVALID_ESCAPE_SEQUENCE, "an escape string must be empty or one character")),
    }
}

fn like_escape(call: &Call) -> Result<Value> {
    with_backslashes(call).map(Value::from)
}

/// Rewrites a pattern to have the backslash as its escape character.
fn with_backslashes(call: &Call) -> Result<String> {
    let (mut out, mut characters, escape) = (String::new(), call.text(0)?.chars(), escape_character(call)?);
    while let Some(c) = characters.next() {
        match c {
            _ if Some(c) == escape => out.extend(['\\', characters.next().ok_or_else(dangling_escape)?]),
            '\\' => out += "\\\\",
            _ => out.push(c),
        }
    }
    Ok(out)
}

/// Rewrites a pattern of `SIMILAR TO` as a regular expression.
fn similar(call: &Call) -> Result<Value> {
    let pattern = with_backslashes(call)?;
    let mut characters = pattern.chars();
    let mut out = "^(?:".to_owned();
    while let Some(c) = characters.next() {
        match c {
            '\\' => out.extend([c].into_iter().chain(characters.next())),
            '%' => out += ".*",
            '_' => out += ".",
            '.' | '^' | '$' => out.extend(['\\', c]),
            '[' => {
                // Invalid brackets are reported when the expression is compiled.
                let (inside, after) = split_brackets(characters.as_str()).unwrap_or((characters.as_str(), ""));
                out.push(c);
                out += inside;
                characters = after.chars();
            }
            _ => out.push(c),
        }
    }
    Ok((out + ")$").into())
}

/// Returns the groups of a match, or the match itself if the pattern has none.
fn groups<'a>(found: &'a Match) -> impl Iterator<Item = Value> + 'a {
    found.groups.iter().skip(usize::from(found.groups.len() > 1)).map(|group| (*group).into())
}

/// Returns the matches in a text. As in PostgreSQL, an empty one may follow right after another.
fn each_match<'a>(regex: &'a Regex, text: &'a str, call: &'a Call) -> impl Iterator<Item = Result<Match<'a>>> {
    let search = regex.pattern.search(text);
    let whole = regex.whole.get_or_init(|| Part::of(&regex.translated));
    let mut start = Some(0);
    std::iter::from_fn(move || {
        let first = search.at(start.take()?)?;
        let found = call.context.step().and_then(|()| match whole {
            Some(whole) => whole.choose(text, &first, call.context),
            None => Ok(first),
        });
        if let Ok(Match { range, .. }) = &found {
            let next = text.ceil_char_boundary(range.end + usize::from(range.is_empty()));
            start = (next > range.start).then_some(next);
        }
        Some(found)
    })
}

/// Returns what `result` makes of the first match, or null.
fn first_match(call: &Call, result: fn(&Match) -> Value) -> Result<Value> {
    let regex = flagged(call, 2)?.0;
    let found = each_match(&regex, call.text(0)?, call).next().transpose()?;
    Ok(found.as_ref().map(result).into())
}

fn count(call: &Call) -> Result<Value> {
    each_match(&flagged(call, 2)?.0, call.text(0)?, call)
        .try_fold(0, |count, found| found.map(|_| count + 1))
        .map(Value::Int)
}

fn all_matches(call: &Call) -> Result<Rows> {
    let (regex, count) = flagged(call, 2)?;
    let found = each_match(&regex, call.text(0)?, call).take(count);
    bounded(found.map(|found| Ok(Value::array(groups(&found?))))).map(column)
}

fn replace(call: &Call) -> Result<Value> {
    let (text, (regex, count)) = (call.text(0)?, flagged(call, 3)?);
    let mut out = TextBuilder::default();
    let mut end = 0;
    for found in each_match(&regex, text, call).take(count) {
        let found = found?;
        out.push(&text[end..found.range.start])?;
        end = found.range.end;
        let mut characters = call.text(2)?.chars();
        while let Some(c) = characters.next() {
            match (c, if c == '\\' { characters.next() } else { None }) {
                (_, Some('&')) => out.push(&text[found.range.clone()])?,
                (_, Some(digit @ '1'..='9')) => {
                    out.push(found.groups.get(digit as usize - '0' as usize).copied().flatten().unwrap_or_default())?;
                }
                (_, Some('\\') | None) => out.extend([c])?,
                (_, Some(other)) => out.extend([c, other])?,
            }
        }
    }
    out.push(&text[end..])?;
    Ok(out.finish().into())
}

fn split(call: &Call) -> Result<Vec<Value>> {
    let (text, regex, mut end) = (call.text(0)?, flagged(call, 2)?.0, 0);
    // An empty match separates nothing at either end, or right after another match.
    let parts = each_match(&regex, text, call).map(|found| {
        let found = found?.range;
        let separates = !found.is_empty() || (found.start > end && found.end < text.len());
        Ok(separates.then(|| text[std::mem::replace(&mut end, found.end)..found.start].into()))
    });
    let mut parts = bounded(parts.filter_map(Result::transpose))?;
    parts.push(text[end..].into());
    Ok(parts)
}
