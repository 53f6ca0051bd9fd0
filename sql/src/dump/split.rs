//! Splits a plain dump into statements and the rows of its `COPY` blocks, holding one of them at a time.
//!
//! Invariant: the end is reported only after pg_dump's final comment or, in a dump whose comments were removed, after a
//! statement that comes after all tables, rows and keys. So a truncated dump is an error.

use super::tokens::{Cursor, dollar_tag, is_word};
use super::{Error, NOT_UTF8};
use std::io::{BufRead, Read};

/// The longest statement or row. A record has at most 16 MiB, and `bytea` takes two characters for a byte.
pub const ITEM_BYTES_MAX: usize = 64 << 20;

const BEGINS: &[u8] = b"-- PostgreSQL database dump";
const ENDS: &[u8] = b"-- PostgreSQL database dump complete";
const BEGINS_CLUSTER: &[u8] = b"-- PostgreSQL database cluster dump";

/// The first statement of pg_dump that is not a `SET`.
const PREAMBLE: &str = "SELECT pg_catalog . set_config";
/// What ends a dump of `supabase db dump`, which removes the comments. pg_dump writes default privileges last.
const ENDINGS: [&str; 2] = ["RESET ALL", "ALTER DEFAULT PRIVILEGES"];

/// How far a dump has come. Several may follow each other.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    Before,
    /// After pg_dump's first comment.
    Begun,
    /// After [`PREAMBLE`], without that comment.
    Bare,
    /// After one of [`ENDINGS`]. Only more privileges can follow.
    BareComplete,
    Complete,
}

/// A part of a dump.
#[derive(Debug, PartialEq, Eq)]
pub enum Item {
    /// Without comments and semicolon.
    Statement(String),
    /// A line of the block that the last statement began.
    Row(Vec<u8>),
}

/// The lexical context of the next byte.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Within {
    Code,
    /// A text or a name, up to this quote.
    Quotes(u8),
    /// `E'...'`
    Escapes,
    /// A text up to this tag.
    Dollars(Vec<u8>),
    /// Block comments, this deep.
    Comments(usize),
}

/// The statement that is being read.
struct Statement {
    text: Vec<u8>,
    within: Within,
    parentheses: usize,
    /// Open `BEGIN ATOMIC` and `CASE` of a function's body, whose semicolons do not end the statement.
    blocks: usize,
    follows_begin: bool,
}

/// Reads the items of a dump.
pub struct Splitter<R> {
    input: R,
    line: Vec<u8>,
    /// How much of `line` has been read.
    at: usize,
    lines: u64,
    item_line: u64,
    /// The first line ends with CR LF: a Windows program has converted all line ends, those in texts too.
    is_converted: bool,
    in_copy: bool,
    progress: Progress,
}

impl<R: BufRead> Splitter<R> {
    /// Begins at the start of a dump.
    pub fn new(input: R) -> Splitter<R> {
        Splitter {
            input,
            line: Vec::new(),
            at: 0,
            lines: 0,
            item_line: 0,
            is_converted: false,
            in_copy: false,
            progress: Progress::Before,
        }
    }

    /// The line on which the last item begins, from 1.
    pub fn line(&self) -> u64 {
        self.item_line
    }

    /// The next item; `None` at the end of a complete dump.
    pub fn next_item(&mut self) -> Result<Option<Item>, Error> {
        if self.in_copy {
            if !self.read_line()? || !self.line.ends_with(b"\n") {
                return Err(Error::Cut { line: self.lines });
            }
            self.item_line = self.lines;
            let mut row = std::mem::take(&mut self.line);
            // `COPY` escapes a carriage return of the data.
            row.truncate(row.len() - if row.ends_with(b"\r\n") { 2 } else { 1 });
            if row != b"\\." {
                return Ok(Some(Item::Row(row)));
            }
            self.in_copy = false;
        }
        let Some(text) = self.statement()? else { return Ok(None) };
        let text = String::from_utf8(text).map_err(|_| Error::invalid(self.item_line, NOT_UTF8))?;
        self.advance(Cursor::new(&text))?;
        if Cursor::new(&text).eat("COPY") {
            self.in_copy = true;
            self.at = self.line.len();
        }
        Ok(Some(Item::Statement(text)))
    }

    /// `SET` and `RESET` count nowhere: tools add them around what pg_dump wrote.
    fn advance(&mut self, statement: Cursor<'_>) -> Result<(), Error> {
        use Progress::{Bare, BareComplete, Before, Begun, Complete};
        self.progress = match self.progress {
            Bare | BareComplete if ENDINGS.iter().any(|words| statement.sees(words)) => BareComplete,
            progress if statement.sees("SET") || statement.sees("RESET") => progress,
            Before | Complete if statement.sees(PREAMBLE) => Bare,
            Before => return Err(Error::NoDump),
            Bare | BareComplete => Bare,
            Begun | Complete => Begun,
        };
        Ok(())
    }

    fn statement(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let mut statement =
            Statement { text: Vec::new(), within: Within::Code, parentheses: 0, blocks: 0, follows_begin: false };
        loop {
            let is_between = statement.text.is_empty() && statement.within == Within::Code;
            if self.at == self.line.len() {
                if !self.read_line()? {
                    return match (self.progress, is_between) {
                        (Progress::Before, _) => Err(Error::NoDump),
                        (Progress::Complete | Progress::BareComplete, true) => Ok(None),
                        (Progress::Bare, true) => Err(Error::Unmarked { line: self.lines }),
                        _ => Err(Error::Cut { line: self.lines }),
                    };
                }
                if is_between && self.is_aside()? {
                    self.at = self.line.len();
                    continue;
                }
            }
            if statement.text.is_empty() {
                self.item_line = self.lines;
            }
            let (taken, has_ended) = statement.take(&self.line[self.at..]);
            self.at += taken;
            if statement.text.is_empty() {
                continue;
            }
            let may_begin =
                |word: &[u8]| statement.text.get(..word.len()).is_some_and(|first| first.eq_ignore_ascii_case(word));
            if self.progress == Progress::Before && !may_begin(b"SE") && !may_begin(b"RESET") {
                return Err(Error::NoDump);
            }
            if statement.text.len() > ITEM_BYTES_MAX {
                return Err(Error::TooLong { line: self.item_line });
            }
            if has_ended {
                return Ok(Some(statement.text));
            }
        }
    }

    /// Whether a line between statements is a comment or a psql command. Records those that start and end a dump.
    fn is_aside(&mut self) -> Result<bool, Error> {
        match self.line.trim_ascii() {
            BEGINS if self.progress == Progress::Begun => return Err(Error::Cut { line: self.lines }),
            BEGINS if self.progress == Progress::Bare => return Err(Error::Unmarked { line: self.lines }),
            BEGINS => self.progress = Progress::Begun,
            BEGINS_CLUSTER => return Err(Error::Cluster),
            ENDS if self.progress != Progress::Before => self.progress = Progress::Complete,
            line => return Ok(line.starts_with(b"\\")),
        }
        Ok(true)
    }

    fn read_line(&mut self) -> Result<bool, Error> {
        self.line.clear();
        self.at = 0;
        let read = (&mut self.input).take(ITEM_BYTES_MAX as u64 + 1).read_until(b'\n', &mut self.line);
        match read {
            Ok(0) => return Ok(false),
            Ok(bytes) if bytes > ITEM_BYTES_MAX => return Err(Error::TooLong { line: self.lines + 1 }),
            Ok(_) => self.lines += 1,
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => {
                return Err(Error::Cut { line: self.lines + 1 });
            }
            Err(error) => return Err(Error::Io(error)),
        }
        self.is_converted |= self.lines == 1 && self.line.ends_with(b"\r\n");
        if self.is_converted && self.line.ends_with(b"\r\n") {
            self.line.remove(self.line.len() - 2);
        }
        Ok(true)
    }
}

impl Statement {
    /// Consumes a line up to the statement's end. Returns the number of bytes, and whether the statement has ended.
    fn take(&mut self, line: &[u8]) -> (usize, bool) {
        let mut at = 0;
        while at < line.len() {
            let rest = &line[at..];
            if self.within == Within::Code && rest[0] == b';' && self.parentheses == 0 && self.blocks == 0 {
                return (at + 1, true);
            }
            let was_comment = matches!(self.within, Within::Comments(_));
            let length = if self.within == Within::Code { self.code(rest) } else { self.enclosed(rest) };
            let is_line_comment = !was_comment && self.within == Within::Code && rest[..length].starts_with(b"--");
            let is_comment = was_comment || is_line_comment || matches!(self.within, Within::Comments(_));
            match is_comment {
                true if self.text.last().is_some_and(|last| *last != b' ') => self.text.push(b' '),
                true => {}
                false if self.text.is_empty() && rest[0].is_ascii_whitespace() => {}
                false => self.text.extend_from_slice(&rest[..length]),
            }
            at += length;
        }
        (at, false)
    }

    /// The length of the token that begins `rest`, or of its opening mark.
    fn code(&mut self, rest: &[u8]) -> usize {
        let (within, length) = match rest {
            [b'-', b'-', ..] => return rest.len(),
            [b'/', b'*', ..] => (Within::Comments(1), 2),
            [b'E' | b'e', b'\'', ..] => (Within::Escapes, 2),
            [quote @ (b'\'' | b'"'), ..] => (Within::Quotes(*quote), 1),
            [b'$', ..] => dollar_tag(rest).map_or((Within::Code, 1), |tag| (Within::Dollars(tag.to_vec()), tag.len())),
            [first, ..] if is_word(*first) => return self.word(rest),
            _ => (Within::Code, 1),
        };
        match rest[0] {
            b'(' => self.parentheses += 1,
            b')' => self.parentheses = self.parentheses.saturating_sub(1),
            _ => {}
        }
        self.follows_begin &= rest[0].is_ascii_whitespace();
        self.within = within;
        length
    }

    fn word(&mut self, rest: &[u8]) -> usize {
        let length = rest.iter().take_while(|byte| is_word(**byte)).count();
        let is = |word: &str| self.parentheses == 0 && rest[..length].eq_ignore_ascii_case(word.as_bytes());
        let opens = (self.follows_begin && is("ATOMIC")) || (self.blocks > 0 && is("CASE"));
        let (closes, begins) = (self.blocks > 0 && is("END"), is("BEGIN"));
        self.blocks = self.blocks + usize::from(opens) - usize::from(closes);
        self.follows_begin = begins;
        length
    }

    /// The length of the next piece of a text or a comment. A closing mark is a piece of its own.
    fn enclosed(&mut self, rest: &[u8]) -> usize {
        let (within, length) = match (&self.within, rest) {
            (Within::Quotes(quote), [first, ..]) if first == quote => (Within::Code, 1),
            (Within::Quotes(quote), _) => return rest.iter().position(|byte| byte == quote).unwrap_or(rest.len()),
            (Within::Escapes, [b'\\', _, ..] | [b'\'', b'\'', ..]) => return 2,
            (Within::Escapes, [b'\'', ..]) => (Within::Code, 1),
            (Within::Dollars(tag), _) if rest.starts_with(tag) => (Within::Code, tag.len()),
            (Within::Comments(depth), [b'/', b'*', ..]) => (Within::Comments(depth + 1), 2),
            (Within::Comments(1), [b'*', b'/', ..]) => (Within::Code, 2),
            (Within::Comments(depth), [b'*', b'/', ..]) => (Within::Comments(depth - 1), 2),
            _ => return 1,
        };
        self.within = within;
        length
    }
}
