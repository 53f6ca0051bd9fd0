//! Translates a regular expression of PostgreSQL into the syntax of the `regex` crate.
//!
//! Invariant: the classes hold the characters that PostgreSQL gives them in the locale `C.UTF-8`.

use std::str::Chars;

use crate::{Error, Result, SqlState, error::excerpt};

const WORD: &str = r"\p{Alphabetic}\p{Nd}_";
/// The spaces that forbid a line break are not among them.
const SPACE: &str = r"[\s--[\x85\xA0\u2007\u202F]]";

/// The POSIX classes, each as the inside of a pair of brackets.
const CLASSES: [(&str, &str); 14] = [
    ("alnum", r"\p{Alphabetic}\p{Nd}"),
    ("alpha", r"[\p{Alphabetic}\p{Nd}--0-9]"),
    ("ascii", r"\x00-\x7F"),
    ("blank", r"\t\x20"),
    ("cntrl", r"\p{Cc}"),
    ("digit", "0-9"),
    ("graph", r"[^\p{Cc}\p{Cn}\s]\xA0\u2007\u202F"),
    ("lower", r"\p{Lowercase}\u01C5\u01C8\u01CB\u01F2"),
    ("print", r"[^\p{Cc}\p{Cn}\u2028\u2029]"),
    ("punct", r"[^\p{Cc}\p{Cn}\s\p{Alphabetic}\p{Nd}]\xA0\u2007\u202F"),
    ("space", SPACE),
    ("upper", r"\p{Uppercase}\p{Lt}"),
    ("word", WORD),
    ("xdigit", "0-9A-Fa-f"),
];

/// The options of a pattern, which a function's flags or a leading `(?...)` set.
#[derive(Clone, Copy, Default)]
pub(super) struct Flags {
    ignores_case: bool,
    /// A dot and `[^...]` match no line break.
    stops_at_lines: bool,
    /// `^` and `$` also match at a line break.
    anchors_at_lines: bool,
    /// Spaces and comments outside brackets mean nothing.
    is_expanded: bool,
    is_literal: bool,
}

impl Flags {
    /// These flags and one more. `None` for an unknown letter.
    pub fn with(self, letter: char) -> Option<Flags> {
        let lines = |stops_at_lines, anchors_at_lines| Flags { stops_at_lines, anchors_at_lines, ..self };
        Some(match letter {
            'i' | 'c' => Flags { ignores_case: letter == 'i', ..self },
            'x' | 't' => Flags { is_expanded: letter == 'x', ..self },
            'q' => Flags { is_literal: true, ..self },
            'n' | 'm' => lines(true, true),
            'p' => lines(true, false),
            'w' => lines(false, true),
            's' => lines(false, false),
            _ => return None,
        })
    }
}

/// Translates the pattern of `~` for a host that matches it with the `regex` crate.
///
/// # Errors
/// 2201B for an unknown class, 0A000 for a collating element of several characters.
pub fn translate_pattern(pattern: &str) -> Result<String> {
    translate(pattern, Flags::default())
}

pub(super) fn translate(pattern: &str, flags: Flags) -> Result<String> {
    let (flags, pattern) = with_embedded_flags(pattern, flags).unwrap_or((flags, pattern));
    let mut out = String::from(if flags.ignores_case { "(?i)" } else { "" });
    if flags.anchors_at_lines {
        out += "(?m)";
    }
    let mut rest = pattern.chars();
    while let Some(character) = rest.next() {
        match character {
            _ if flags.is_literal => out += &literal(character),
            '#' if flags.is_expanded => _ = rest.find(|next| *next == '\n'),
            _ if flags.is_expanded && character.is_whitespace() => {}
            // The class has both cases already, and looking for them takes longer than all the rest.
            '\\' if flags.ignores_case && rest.as_str().starts_with(['w', 'W']) => {
                out += &format!("(?-i:{})", escape(&mut rest));
            }
            '\\' => out += &escape(&mut rest),
            '[' if take(&mut rest, "[:<:]]") => out += r"\b{start}",
            '[' if take(&mut rest, "[:>:]]") => out += r"\b{end}",
            '[' => out += &brackets(&mut rest, flags)?,
            '.' if !flags.stops_at_lines => out += "(?s:.)",
            '{' if !rest.as_str().starts_with(|next: char| next.is_ascii_digit()) => out += r"\{",
            _ => out.push(character),
        }
    }
    Ok(out)
}

/// Splits what follows an opening bracket after the closing one. `None` if the brackets are invalid.
pub(super) fn split_brackets(text: &str) -> Option<(&str, &str)> {
    let mut rest = text.chars();
    brackets(&mut rest, Flags::default()).ok()?;
    Some(text.split_at(text.len() - rest.as_str().len()))
}

pub(super) fn invalid(reason: &str) -> Error {
    Error::new(SqlState::INVALID_REGULAR_EXPRESSION, format!("invalid regular expression: {}", excerpt(reason)))
}

/// The flags after a leading `(?letters)`, and the rest of the pattern.
fn with_embedded_flags(pattern: &str, flags: Flags) -> Option<(Flags, &str)> {
    let (letters, rest) = pattern.strip_prefix("(?")?.split_once(')')?;
    if flags.is_literal { None } else { Some((letters.chars().try_fold(flags, Flags::with)?, rest)) }
}

/// Translates what follows a backslash.
fn escape(rest: &mut Chars<'_>) -> String {
    let Some(letter) = rest.next() else { return "\\".to_owned() };
    match letter {
        'd' => "[0-9]".to_owned(),
        'D' => "[^0-9]".to_owned(),
        's' => SPACE.to_owned(),
        'S' => format!("[^{SPACE}]"),
        'w' => format!("[{WORD}]"),
        'W' => format!("[^{WORD}]"),
        'm' => r"\b{start}".to_owned(),
        'M' => r"\b{end}".to_owned(),
        'y' => r"\b".to_owned(),
        'Y' => r"\B".to_owned(),
        'Z' => r"\z".to_owned(),
        'b' => r"\x08".to_owned(),
        'B' => literal('\\'),
        'e' => r"\x1B".to_owned(),
        'x' => format!(r"\x{{{}}}", digits(rest, 16, usize::MAX)),
        '0' => format!(r"\x{{{:X}}}", u32::from_str_radix(digits(rest, 8, 2), 8).unwrap_or(0)),
        _ if letter.is_ascii_alphanumeric() => format!("\\{letter}"),
        _ => literal(letter),
    }
}

/// Translates what follows an opening bracket, up to the closing one.
fn brackets(rest: &mut Chars<'_>, flags: Flags) -> Result<String> {
    let is_negated = take(rest, "^");
    let mut inside = String::new();
    let mut can_begin_range = false;
    let mut is_in_range = false;
    loop {
        let character = rest.next().ok_or_else(|| invalid("brackets [] not balanced"))?;
        match character {
            ']' if !inside.is_empty() => break,
            '-' if can_begin_range && !rest.as_str().starts_with(']') => {
                inside.push('-');
                can_begin_range = false;
                is_in_range = true;
                continue;
            }
            '\\' => inside += &escape(rest),
            '[' if rest.as_str().starts_with([':', '.', '=']) => inside += &named(rest, flags)?,
            _ => inside += &literal(character),
        }
        can_begin_range = !std::mem::take(&mut is_in_range);
    }
    Ok(match (is_negated, flags.stops_at_lines) {
        (false, _) => format!("[{inside}]"),
        (true, false) => format!("[^{inside}]"),
        (true, true) => format!(r"[^\n{inside}]"),
    })
}

/// Translates `[:class:]`, `[.character.]` or `[=character=]`, after its first bracket.
fn named(rest: &mut Chars<'_>, flags: Flags) -> Result<String> {
    let (mark, text) = rest.as_str().split_at(1);
    let (name, after) = text.split_once(&format!("{mark}]")).ok_or_else(|| invalid("brackets [] not balanced"))?;
    *rest = after.chars();
    if mark != ":" {
        let only = name.parse().map_err(|_| Error::unsupported("a named character in a pattern"))?;
        return Ok(literal(only));
    }
    let name = if flags.ignores_case && matches!(name, "lower" | "upper") { "alpha" } else { name };
    let class = CLASSES.iter().find(|(known, _)| *known == name);
    class.map(|(_, inside)| format!("[{inside}]")).ok_or_else(|| invalid("invalid character class"))
}

fn literal(character: char) -> String {
    regex_syntax::escape(character.encode_utf8(&mut [0; 4]))
}

/// Takes this text, if it follows.
fn take(rest: &mut Chars<'_>, text: &str) -> bool {
    rest.as_str().strip_prefix(text).map(|after| *rest = after.chars()).is_some()
}

/// Takes at most `most` digits.
fn digits<'p>(rest: &mut Chars<'p>, radix: u32, most: usize) -> &'p str {
    let count = rest.clone().take(most).take_while(|next| next.is_digit(radix)).count();
    let (digits, after) = rest.as_str().split_at(count);
    *rest = after.chars();
    digits
}
