//! Finds the string literals of a JavaScript text that may be GraphQL operations.
//!
//! It tries every quote instead of parsing JavaScript. A false candidate is no valid operation, and is dropped later.

/// A literal without substitutions.
pub(super) struct Literal {
    pub(super) value: String,
    /// The line and the column of its first character, from 1.
    pub(super) place: (u32, u32),
    /// It is the whole first argument of `tx.run` or `tx.admin`, so it has to be valid.
    pub(super) is_operation: bool,
}

pub(super) fn candidates(source: &str) -> Vec<Literal> {
    let (mut literals, mut place) = (Vec::new(), (1, 1));
    for (at, letter) in source.char_indices() {
        place = if letter == '\n' { (place.0 + 1, 1) } else { (place.0, place.1 + 1) };
        if !['"', '\'', '`'].contains(&letter) {
            continue;
        }
        let (before, rest) = (source[..at].trim_end(), &source[at + 1..]);
        let is_argument = before.ends_with("tx.run(") || before.ends_with("tx.admin(");
        if (is_argument
            || ["{", "#", "query", "mutation", "fragment"].iter().any(|word| rest.trim_start().starts_with(word)))
            && let Some((value, after)) = read(rest, letter)
        {
            let line = source[..at].rsplit('\n').next().unwrap_or_default().trim_start();
            let is_comment = ["//", "/*", "*"].iter().any(|mark| line.starts_with(mark));
            let is_operation = is_argument && !is_comment && after.trim_start().starts_with([',', ')']);
            literals.push(Literal { value, place, is_operation });
        }
    }
    literals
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
