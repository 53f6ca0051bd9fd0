//! The syntax that FSL and Prisma's schemas share: statements that end with their line, brackets, and comments as in C.

use crate::sdl::SchemaError;
use std::ops::Range;

/// Brackets within brackets. No schema has half as many.
const DEPTH_MAX: usize = 64;
/// After one of these, a statement continues in the next line; and before one of the first two.
const CONNECTIVES: [char; 5] = ['|', '&', '=', '>', ':'];

/// A language that is not GraphQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Language {
    Fsl,
    Prisma,
}

/// A part of a statement.
#[derive(Clone, Debug)]
pub(super) struct Token {
    pub(super) kind: Kind,
    /// Its bytes in the source.
    pub(super) span: Range<usize>,
}

#[derive(Clone, Debug)]
pub(super) enum Kind {
    Word(String),
    /// The value of a string literal.
    Text(String),
    Number(String),
    Sign(char),
    /// The opening bracket, and what is inside.
    Group(char, Vec<Statement>),
}

/// The tokens of a line. Within brackets, a comma outside `<>` ends a statement too.
#[derive(Clone, Debug, Default)]
pub(super) struct Statement {
    /// The comments above it and at its end, each without its first two slashes.
    pub(super) comments: Vec<String>,
    /// At least one.
    pub(super) tokens: Vec<Token>,
}

impl Token {
    pub(super) fn word(&self) -> Option<&str> {
        if let Kind::Word(word) = &self.kind { Some(word) } else { None }
    }

    pub(super) fn text(&self) -> Option<&str> {
        if let Kind::Text(text) = &self.kind { Some(text) } else { None }
    }

    pub(super) fn number(&self) -> Option<&str> {
        if let Kind::Number(digits) = &self.kind { Some(digits) } else { None }
    }

    pub(super) fn is(&self, sign: char) -> bool {
        matches!(self.kind, Kind::Sign(own) if own == sign)
    }

    /// What is inside, if it is a group in this bracket.
    pub(super) fn inside(&self, bracket: char) -> Option<&[Statement]> {
        match &self.kind {
            Kind::Group(own, statements) if *own == bracket => Some(statements),
            _ => None,
        }
    }
}

/// Tokens as they were written.
pub(super) fn written<'s>(source: &'s str, tokens: &[Token]) -> &'s str {
    tokens.first().zip(tokens.last()).map_or("", |(first, last)| &source[first.span.start..last.span.end])
}

/// The statements of a text.
///
/// # Errors
/// The first bracket, string or comment that is not closed.
pub(super) fn parse(source: &str, language: Language) -> Result<Vec<Statement>, SchemaError> {
    let mut parser = Parser { source, language, at: 0 };
    parser.statements(None, 0).map_err(|(at, message)| {
        let before = source[..at].replace("\r\n", "\n");
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        let column = before.rsplit(['\n', '\r']).next().unwrap_or_default().chars().count() + 1;
        let line = before.matches(['\n', '\r']).count() + 1;
        SchemaError { message, line: count(line), column: count(column), rule: "syntax" }
    })
}

/// An offset, and what is wrong there.
type Failure = (usize, String);

struct Parser<'s> {
    source: &'s str,
    language: Language,
    at: usize,
}

impl<'s> Parser<'s> {
    /// Reads up to the bracket that closes the one at `opened`, or else to the end.
    fn statements(&mut self, opened: Option<(usize, char)>, depth: usize) -> Result<Vec<Statement>, Failure> {
        let (mut all, mut current) = (Vec::new(), Statement::default());
        loop {
            let rest = self.rest();
            let Some(letter) = rest.chars().next() else {
                let Some((at, bracket)) = opened else { break };
                return Err((at, format!("This bracket is not closed: add {bracket}.")));
            };
            if rest.starts_with("//") || rest.starts_with("/*") {
                current.comments.push(self.comment()?.to_owned());
                continue;
            }
            let is_end = match letter {
                ')' | ']' | '}' if opened.is_none_or(|(_, bracket)| bracket != letter) => {
                    return Err((
                        self.at,
                        format!("This {letter} closes no bracket: remove it, or close the one before."),
                    ));
                }
                ')' | ']' | '}' => {
                    self.at += 1;
                    break;
                }
                '\n' | '\r' => !continues(&current.tokens, rest),
                ';' => true,
                ',' if !is_within_angles(&current.tokens) => true,
                _ if letter.is_whitespace() || letter == '\u{feff}' => false,
                _ => {
                    current.tokens.push(self.token(letter, depth)?);
                    continue;
                }
            };
            self.at += letter.len_utf8();
            if is_end && !current.tokens.is_empty() {
                all.push(std::mem::take(&mut current));
            }
        }
        all.extend(Some(current).filter(|last| !last.tokens.is_empty()));
        Ok(all)
    }

    fn token(&mut self, first: char, depth: usize) -> Result<Token, Failure> {
        let start = self.at;
        let is_number = self.rest().trim_start_matches('-').starts_with(|letter: char| letter.is_ascii_digit());
        self.at += first.len_utf8();
        let kind = match first {
            '(' | '[' | '{' if depth == DEPTH_MAX => {
                return Err((start, format!("Brackets are nested more than {DEPTH_MAX} deep here.")));
            }
            '(' => Kind::Group(first, self.statements(Some((start, ')')), depth + 1)?),
            '[' => Kind::Group(first, self.statements(Some((start, ']')), depth + 1)?),
            '{' => Kind::Group(first, self.statements(Some((start, '}')), depth + 1)?),
            '"' | '\'' => Kind::Text(self.string(first, depth)?),
            _ if is_number => {
                self.skip(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_'));
                Kind::Number(self.source[start..self.at].replace('_', ""))
            }
            _ if first.is_ascii_alphabetic() || first == '_' => {
                self.skip(|letter| letter.is_ascii_alphanumeric() || letter == '_');
                Kind::Word(self.source[start..self.at].to_owned())
            }
            _ => Kind::Sign(first),
        };
        Ok(Token { kind, span: start..self.at })
    }

    /// Reads the rest of a string. A string of FSL with an expression in it keeps that as it is written.
    fn string(&mut self, quote: char, depth: usize) -> Result<String, Failure> {
        let (start, mut text) = (self.at - 1, String::new());
        loop {
            let unclosed = || (start, format!("This string is not closed: add {quote}."));
            let (from, letter) = (self.at, self.letter().ok_or_else(unclosed)?);
            match letter {
                _ if letter == quote => return Ok(text),
                '\\' => text.push(self.escape().ok_or_else(unclosed)?),
                '#' if self.language == Language::Fsl && quote == '"' && self.rest().starts_with('{') => {
                    self.token('{', depth)?;
                    text.push_str(&self.source[from..self.at]);
                }
                _ => text.push(letter),
            }
        }
    }

    /// The character that the escape after a backslash means.
    fn escape(&mut self) -> Option<char> {
        Some(match self.letter()? {
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'v' => '\u{b}',
            '0' => '\0',
            'u' => {
                let unit = self.code()?;
                let is_pair = (0xd800..0xdc00).contains(&unit) && self.rest().starts_with("\\u");
                self.at += if is_pair { 2 } else { 0 };
                char::from_u32(if is_pair { 0x1_0000 + ((unit & 0x3ff) << 10) + (self.code()? & 0x3ff) } else { unit })?
            }
            other => other,
        })
    }

    /// Four hexadecimal digits, or any number of them in braces.
    fn code(&mut self) -> Option<u32> {
        let (digits, length) = match self.rest().strip_prefix('{').and_then(|rest| rest.split_once('}')) {
            Some((digits, _)) => (digits, digits.len() + 2),
            None => (self.rest().get(..4)?, 4),
        };
        self.at += length;
        u32::from_str_radix(digits, 16).ok()
    }

    fn comment(&mut self) -> Result<&'s str, Failure> {
        let (start, rest) = (self.at, &self.rest()[2..]);
        if self.rest().starts_with("//") {
            self.skip(|letter| !matches!(letter, '\n' | '\r'));
            return Ok(&self.source[start + 2..self.at]);
        }
        let (text, _) =
            rest.split_once("*/").ok_or_else(|| (start, "This comment is not closed: add */.".to_owned()))?;
        self.at += text.len() + 4;
        Ok(text.trim_matches(['*', '/']))
    }

    fn rest(&self) -> &'s str {
        &self.source[self.at..]
    }

    fn letter(&mut self) -> Option<char> {
        self.rest().chars().next().inspect(|letter| self.at += letter.len_utf8())
    }

    fn skip(&mut self, is_part: fn(char) -> bool) {
        self.at = self.source.len() - self.rest().trim_start_matches(is_part).len();
    }
}

/// Whether a statement goes on after the line end that `rest` begins with.
fn continues(tokens: &[Token], rest: &str) -> bool {
    let Some((last, before)) = tokens.split_last() else { return false };
    // `>` also closes a type, as in `Array<Int>`.
    let is_open =
        CONNECTIVES.iter().any(|sign| last.is(*sign)) && (!last.is('>') || before.last().is_some_and(|it| it.is('=')));
    let next = rest.trim_start();
    is_open || next.starts_with(&CONNECTIVES[..2]) || next.starts_with('{')
}

/// Whether the tokens end inside the parameters of a type, as in `Map<String`.
fn is_within_angles(tokens: &[Token]) -> bool {
    let count = |sign: char| tokens.iter().filter(|token| token.is(sign)).count();
    count('<') > count('>')
}
