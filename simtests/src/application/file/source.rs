//! Named texts, positions in them, and excerpts that remember where each of their bytes came from.

use apollo_compiler::parser::SourceSpan;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;

/// The most errors that are printed; the first ones matter.
const PRINTED_MAX: usize = 30;
const BYTE_ORDER_MARK: char = '\u{feff}';

/// A file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// As the user gave it.
    pub name: String,
    /// Its content.
    pub text: String,
}

/// A place in a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// The name of the source.
    pub file: String,
    /// From 1.
    pub line: u32,
    /// In characters, from 1.
    pub column: u32,
}

/// A mistake in a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Error {
    /// Where it is.
    pub position: Position,
    /// What is wrong, in sentences.
    pub message: String,
}

/// At least one error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Errors(pub Vec<Error>);

/// A text that is put together from parts of sources.
#[derive(Default)]
pub(crate) struct Excerpt<'a> {
    pub(crate) text: String,
    /// Where each part begins in the text, and in its source.
    parts: Vec<(usize, &'a Source, usize)>,
}

impl Source {
    /// Whether it has nothing but white space and comments.
    pub fn is_blank(&self) -> bool {
        let mut lines = self.text[self.content()].split(['\n', '\r']).map(str::trim_start);
        lines.all(|line| line.is_empty() || line.starts_with('#'))
    }

    pub(super) fn position(&self, offset: usize) -> Position {
        let before = &self.text[..self.text.floor_char_boundary(offset)];
        let (line, start) = line_starts(before).enumerate().last().expect("a text has a first line");
        let column = before[start..].trim_start_matches(BYTE_ORDER_MARK).chars().count();
        let from_one = |count: usize| u32::try_from(count + 1).unwrap_or(u32::MAX);
        Position { file: self.name.clone(), line: from_one(line), column: from_one(column) }
    }

    pub(super) fn error(&self, at: Option<SourceSpan>, message: impl Into<String>) -> Error {
        Error::new(&self.position(range(at).start), message)
    }

    /// All of its text but a byte order mark.
    pub(super) fn content(&self) -> Range<usize> {
        self.text.len() - self.text.trim_start_matches(BYTE_ORDER_MARK).len()..self.text.len()
    }
}

impl Error {
    /// An error at a position.
    pub fn new(position: &Position, message: impl Into<String>) -> Error {
        Error { position: position.clone(), message: message.into() }
    }
}

impl Errors {
    /// Fails if there are any, with each once, in the order of their positions.
    pub(super) fn check(mut errors: Vec<Error>) -> Result<(), Errors> {
        errors.sort();
        errors.dedup();
        if errors.is_empty() { Ok(()) } else { Err(Errors(errors)) }
    }
}

impl<'a> Excerpt<'a> {
    /// Appends a range of a source on a new line, without the `cuts`, which may contain each other.
    pub(super) fn push(&mut self, source: &'a Source, whole: Range<usize>, mut cuts: Vec<Range<usize>>) {
        if !self.text.is_empty() {
            self.text.push('\n');
        }
        cuts.sort_by_key(|cut| cut.start);
        let mut start = whole.start;
        for cut in cuts {
            if cut.start > start {
                self.push_part(source, start..cut.start);
                self.text.truncate(self.text.trim_end_matches(' ').len());
            }
            start = start.max(cut.end);
            // The words on both sides of a cut must stay apart.
            if source.text[start..].starts_with(|next: char| next.is_alphanumeric() || next == '_') {
                self.text.push(' ');
            }
        }
        self.push_part(source, start..whole.end);
    }

    /// The origin of a line and a column of the text. `width` is the number of columns of a character.
    pub(super) fn position(&self, (line, column): (u32, u32), width: fn(char) -> usize) -> Position {
        let start = line_starts(&self.text).nth(line.saturating_sub(1) as usize).unwrap_or(0);
        let mut columns = 0;
        let before = self.text[start..].chars().take_while(|letter| {
            columns += width(*letter);
            columns < column as usize
        });
        let offset = start + before.map(char::len_utf8).sum::<usize>();
        let part = self.parts.iter().rev().find(|part| part.0 <= offset).or(self.parts.first());
        let (begins, source, origin) = part.expect("an excerpt that has an error is not empty");
        source.position(origin + offset.saturating_sub(*begins))
    }

    fn push_part(&mut self, source: &'a Source, part: Range<usize>) {
        self.parts.push((self.text.len(), source, part.start));
        self.text.push_str(&source.text[part]);
    }
}

/// The bytes of a node that was parsed.
pub(super) fn range(span: Option<SourceSpan>) -> Range<usize> {
    span.map_or(0..0, |span| span.offset()..span.end_offset())
}

/// A line ends with LF, CR or both.
fn line_starts(text: &str) -> impl Iterator<Item = usize> {
    let ends = text.match_indices(['\n', '\r']).filter(|(at, _)| !text[*at..].starts_with("\r\n"));
    std::iter::once(0).chain(ends.map(|(at, _)| at + 1))
}

impl From<Error> for Errors {
    fn from(error: Error) -> Errors {
        Errors(vec![error])
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.file, self.line, self.column)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.position, self.message)
    }
}

impl fmt::Display for Errors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines: Vec<String> = self.0.iter().take(PRINTED_MAX).map(Error::to_string).collect();
        if self.0.len() > PRINTED_MAX {
            lines.push(format!("and {} more", self.0.len() - PRINTED_MAX));
        }
        f.write_str(&lines.join("\n"))
    }
}
