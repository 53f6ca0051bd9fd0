//! Finds the string literals of a JavaScript text that may be GraphQL operations.
//!
//! It tries every quote instead of parsing JavaScript. A false candidate is no valid operation, and is dropped later.

use std::collections::BTreeSet;

/// A literal without substitutions.
pub(super) struct Literal {
    pub(super) value: String,
    /// The line and the column of its first character, from 1.
    pub(super) place: (u32, u32),
    /// It is the whole first argument of `tx.run` or `tx.admin`, or a constant that is, so it has to be valid.
    pub(super) is_operation: bool,
}

pub(super) fn candidates(source: &str) -> Vec<Literal> {
    let (mut literals, mut place, constants) = (Vec::new(), (1, 1), passed_names(source));
    let mut line_start = 0;
    for (at, letter) in source.char_indices() {
        place = if letter == '\n' { (place.0 + 1, 1) } else { (place.0, place.1 + 1) };
        if letter == '\n' {
            line_start = at + 1;
        }
        if !['"', '\'', '`'].contains(&letter) {
            continue;
        }
        let (before, rest) = (without_comment(&source[..at]), &source[at + 1..]);
        let is_argument = before.ends_with("tx.run(") || before.ends_with("tx.admin(");
        if (is_argument
            || ["{", "#", "query", "mutation", "fragment"].iter().any(|word| rest.trim_start().starts_with(word)))
            && let Some((value, after)) = read(rest, letter)
        {
            let is_comment = ["//", "/**", "*"].iter().any(|mark| source[line_start..].trim_start().starts_with(mark));
            let is_passed = ends_with_call(before) && after.trim_start().starts_with([',', ')']);
            let is_constant = before.strip_suffix('=').is_some_and(|left| constants.contains(last_name(left)))
                && !after.trim_start().starts_with(['+', '.']);
            let is_operation = !is_comment && (is_passed || is_constant);
            literals.push(Literal { value, place, is_operation });
        }
    }
    literals
}

/// The variables that are the first argument of a call of `run` or `admin`.
fn passed_names(source: &str) -> BTreeSet<&str> {
    let calls = source.match_indices('(').filter(|(at, _)| ends_with_call(&source[..=*at]));
    let arguments = calls.filter_map(|(at, _)| {
        let rest = source[at + 1..].trim_start();
        let (name, after) = rest.split_at(rest.find(|letter| !is_of_name(letter))?);
        (!name.is_empty() && after.trim_start().starts_with([',', ')'])).then_some(name)
    });
    arguments.collect()
}

/// `tx` may have another name, or be destructured.
fn ends_with_call(text: &str) -> bool {
    text.strip_suffix('(').is_some_and(|callee| ["run", "admin"].contains(&last_name(callee)))
}

fn last_name(text: &str) -> &str {
    text.trim_end().rsplit(|letter| !is_of_name(letter)).next().unwrap_or_default()
}

fn is_of_name(letter: char) -> bool {
    letter.is_alphanumeric() || "_$".contains(letter)
}

/// Without the mark by which editors know GraphQL.
fn without_comment(text: &str) -> &str {
    text.trim_end().trim_end_matches("/* GraphQL */").trim_end()
}

/// The value up to the closing quote, and the text after that. `None` for a substitution or an unusual escape.
fn read(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut value, mut letters) = (String::new(), text.chars());
    loop {
        match letters.next()? {
            end if end == quote => return Some((value, letters.as_str())),
            '\n' if quote != '`' => return None,
            '$' if quote == '`' && letters.as_str().starts_with('{') => return None,
            '\r' if letters.as_str().starts_with('\n') => {}
            '\\' => value.push(match letters.next()? {
                'n' => '\n',
                't' => '\t',
                plain @ ('\\' | '"' | '\'' | '`' | '$') => plain,
                _ => return None,
            }),
            other => value.push(other),
        }
    }
}
