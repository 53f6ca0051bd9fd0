//! Tokenizes a statement without comments. A group in parentheses or brackets is one token.
//!
//! Dump readers pick out the clauses that they know. A full parser would reject a whole table because of one unknown
//! clause.

use crate::tables::names::quote;
use vivarium_catalog::copy_escape::unescape;

/// A name with its schema.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    /// `public` if none is written.
    pub schema: String,
    /// The name within the schema.
    pub name: String,
}

impl std::fmt::Display for Name {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.schema == "public" { f.write_str(&self.name) } else { write!(f, "{}.{}", self.schema, self.name) }
    }
}

/// A position in a statement.
#[derive(Clone, Copy, Debug)]
pub struct Cursor<'s> {
    rest: &'s str,
}

impl<'s> Cursor<'s> {
    /// The position before the first token.
    pub fn new(text: &'s str) -> Cursor<'s> {
        Cursor { rest: text.trim_ascii() }
    }

    /// The unread text.
    pub fn rest(self) -> &'s str {
        self.rest
    }

    /// Whether all tokens are taken.
    pub fn is_empty(self) -> bool {
        self.rest.is_empty()
    }

    /// Takes the next token.
    pub fn token(&mut self) -> Option<&'s str> {
        let bytes = self.rest.as_bytes();
        let (mut length, mut depth) = (0, 0_usize);
        while length < bytes.len() && (length == 0 || depth > 0) {
            match bytes[length] {
                b'(' | b'[' => depth += 1,
                b')' | b']' => depth = depth.saturating_sub(1),
                _ => {}
            }
            length += atom(&bytes[length..]);
        }
        let (token, rest) = self.rest.split_at(length);
        self.rest = rest.trim_ascii_start();
        (length > 0).then_some(token)
    }

    /// Consumes these space-separated keywords or symbols, if all of them come next.
    pub fn eat(&mut self, words: &str) -> bool {
        let mut ahead = *self;
        let found = words.split(' ').all(|word| {
            let begins = ahead.rest.as_bytes().get(..word.len());
            begins.is_some_and(|begins| begins.eq_ignore_ascii_case(word.as_bytes()))
                && ahead.token().is_some_and(|token| token.len() == word.len())
        });
        if found {
            *self = ahead;
        }
        found
    }

    /// Whether these keywords come next.
    pub(super) fn sees(mut self, words: &str) -> bool {
        self.eat(words)
    }

    /// Consumes everything up to and including these keywords, if they occur.
    pub(super) fn seek(&mut self, words: &str) -> bool {
        let mut ahead = *self;
        ahead.until(&[words]);
        let found = ahead.eat(words);
        if found {
            *self = ahead;
        }
        found
    }

    /// Whether these keywords occur anywhere.
    pub fn has(mut self, words: &str) -> bool {
        self.seek(words)
    }

    /// Consumes the text before the first of these keywords, or all of it.
    pub(super) fn until(&mut self, ends: &[&str]) -> &'s str {
        let start = self.rest;
        while !ends.iter().any(|end| self.sees(end)) && self.token().is_some() {}
        start[..start.len() - self.rest.len()].trim_ascii_end()
    }

    /// Takes an identifier, folded to lower case unless it is quoted.
    pub fn identifier(&mut self) -> Option<String> {
        let first = *self.rest.as_bytes().first()?;
        if first == b'"' {
            return Some(self.token()?[1..].strip_suffix('"')?.replace("\"\"", "\""));
        }
        (is_word(first) && !first.is_ascii_digit()).then(|| self.token().map(str::to_ascii_lowercase))?
    }

    /// Takes a name with or without a schema.
    pub fn name(&mut self) -> Option<Name> {
        let first = self.identifier()?;
        if self.eat(".") {
            return Some(Name { schema: first, name: self.identifier()? });
        }
        Some(Name { schema: "public".to_owned(), name: first })
    }

    /// Takes a string constant and returns its value.
    pub fn text(&mut self) -> Option<String> {
        let mut ahead = *self;
        let token = ahead.token()?;
        let text = match token.as_bytes() {
            [b'\'', ..] => token[1..].strip_suffix('\'')?.replace("''", "'"),
            [b'E' | b'e', b'\'', ..] => {
                String::from_utf8(unescape(token[2..].strip_suffix('\'')?.replace("''", "'").as_bytes())?).ok()?
            }
            _ => return None,
        };
        *self = ahead;
        Some(text)
    }

    /// Consumes a parenthesised list and returns its comma-separated parts.
    pub fn list(&mut self) -> Option<Vec<Cursor<'s>>> {
        let token = self.rest.starts_with('(').then(|| self.token())??;
        let mut inner = Cursor::new(token[1..].strip_suffix(')')?);
        let mut parts = Vec::new();
        while !inner.is_empty() {
            parts.push(Cursor::new(inner.until(&[","])));
            inner.eat(",");
        }
        Some(parts)
    }

    /// Consumes a list that contains only identifiers.
    pub(super) fn identifiers(&mut self) -> Option<Vec<String>> {
        self.list()?.into_iter().map(|mut part| part.identifier().filter(|_| part.is_empty())).collect()
    }
}

/// A statement without the quotes that only `--quote-all-identifiers` writes.
pub fn with_needed_quotes(mut statement: &str) -> String {
    let mut plain = String::with_capacity(statement.len());
    while !statement.is_empty() {
        let piece;
        (piece, statement) = statement.split_at(atom(statement.as_bytes()));
        match piece.starts_with('"').then(|| Cursor::new(piece).identifier()).flatten() {
            Some(name) => plain += &quote(&name),
            None => plain += piece,
        }
    }
    plain
}

/// Whether a byte may occur in a keyword, an unquoted name or a number.
pub(super) fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..)
}

/// The `$tag$` that `rest` begins with.
pub(super) fn dollar_tag(rest: &[u8]) -> Option<&[u8]> {
    let length = rest[1..].iter().take_while(|byte| is_word(**byte) && **byte != b'$').count();
    (rest.get(length + 1) == Some(&b'$') && !rest[1].is_ascii_digit()).then(|| &rest[..length + 2])
}

/// The length of the word, constant or symbol at the start of `rest`. An unterminated one extends to the end.
fn atom(rest: &[u8]) -> usize {
    match rest {
        [b'E' | b'e', b'\'', ..] => 1 + quoted(&rest[1..], Some(b'\\')),
        [b'\'' | b'"', ..] => quoted(rest, None),
        [b'$', ..] => dollar_tag(rest).map_or(1, |tag| {
            let end = rest[tag.len()..].windows(tag.len()).position(|window| window == tag);
            end.map_or(rest.len(), |end| end + 2 * tag.len())
        }),
        _ => rest.iter().take_while(|byte| is_word(**byte)).count().max(1),
    }
}

fn quoted(rest: &[u8], escape: Option<u8>) -> usize {
    let mut at = 1;
    while let Some(&byte) = rest.get(at) {
        if Some(byte) == escape || (byte == rest[0] && rest.get(at + 1) == Some(&byte)) {
            at += 2;
        } else if byte == rest[0] {
            return at + 1;
        } else {
            at += 1;
        }
    }
    rest.len()
}
