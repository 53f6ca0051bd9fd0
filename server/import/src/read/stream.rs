//! Walks through JSON that is not one object per line, from each record to the next.

use super::Reason;
use super::Stop;
use super::lines::{Lines, RECORD_BYTES_MAX};
use super::options::InputError;
use super::outline::ANY;
use super::tokens::{self, Member};
use std::io;
use vivarium_catalog::counted;

/// An object as it is written.
pub struct RawObject {
    /// The line that it begins on.
    pub line: u64,
    /// Its text.
    pub text: Vec<u8>,
    /// The names that stand for each [`ANY`] on its path, the outermost first.
    pub keys: Vec<String>,
}

/// Where in a file the reader is.
#[derive(Default)]
pub struct Stream {
    /// The open levels of the wrapper, and the depth of the arrays within them.
    levels: Vec<Level>,
    arrays: usize,
    /// The names of the members that lead here.
    names: Vec<String>,
    /// The list or the object of the records was found.
    pub has_records: bool,
    /// The nulls in lists whose positions are keys.
    holes: u64,
    /// The objects where the path needs a list, and the lists where it needs an object.
    misfits: u64,
}

/// What holds the members at one step of the path.
enum Level {
    Object,
    /// A list, and the position of its next element, which is that element's name.
    List(u64),
}

/// What a member of the wrapper was.
enum Passed {
    /// Its value is a record, which comes next.
    Record,
    /// It was entered or skipped.
    Other,
    Broken,
}

impl Stream {
    /// The next record, of those at `path`.
    ///
    /// # Errors
    /// When the text is unreadable, truncated or not JSON.
    pub fn next(&mut self, lines: &mut Lines, path: &[String]) -> Result<Option<RawObject>, Stop> {
        let broken = |line: u64, reason: &str| Err(InputError::broken(line, reason).into());
        loop {
            match tokens::token(lines)? {
                None if self.arrays + self.levels.len() > 0 => {
                    let reason =
                        "The array is not closed: the file is truncated. Get a complete copy and import it again.";
                    return broken(lines.line(), reason);
                }
                None => return Ok(None),
                Some(_) if self.arrays == 0 && !self.levels.is_empty() => match self.pass_member(lines, path)? {
                    Passed::Record => break,
                    Passed::Other => continue,
                    Passed::Broken => return broken(lines.line(), "The object around the records is not valid JSON."),
                },
                Some(b'{') if self.arrays == 0 && !path.is_empty() => self.enter(Level::Object, path),
                Some(b'{') => break,
                Some(b'[') if self.arrays > 0 || path.is_empty() => self.arrays += 1,
                Some(b'[') if path[0] == ANY => self.enter(Level::List(0), path),
                Some(b']') if self.arrays > 0 => self.arrays -= 1,
                Some(b'n') if self.arrays > 0 => {
                    let steps = Vec::from_iter(path.iter().map(String::as_str).chain([ANY]));
                    let advice = format!(
                        " If the list has nulls because its positions are ids, as in Firebase, pass --records '{}'.",
                        steps.join(".")
                    );
                    let reason = Reason::advised("Expected a JSON object.", advice);
                    return Err(InputError::broken(lines.next_byte_line(), reason).into());
                }
                Some(_) => {
                    lines.byte()?;
                    return broken(lines.line(), "Expected a JSON object.");
                }
            }
            lines.byte()?;
        }
        let (line, mut text) = (lines.next_byte_line(), Vec::new());
        if !tokens::value(lines, &mut text, RECORD_BYTES_MAX)? || text.len() == RECORD_BYTES_MAX {
            return broken(line, "The object that starts here is not closed.");
        }
        let keys = self.names.iter().zip(path).filter(|(_, step)| *step == ANY).map(|(name, _)| name.clone());
        Ok(Some(RawObject { line, text, keys: keys.collect() }))
    }

    /// What has been passed over, as phrases for a summary.
    pub fn phrases(&self) -> Vec<String> {
        let mut phrases = Vec::new();
        if self.holes > 0 {
            phrases.push(format!("{} left out", counted(self.holes, "null")));
        }
        if self.misfits > 0 {
            phrases
                .push(format!("{} of another form than --records specifies left out", counted(self.misfits, "value")));
        }
        phrases
    }

    /// Enters the wrapper's next member if it leads to the records, and skips it otherwise.
    fn pass_member(&mut self, lines: &mut Lines, path: &[String]) -> Result<Passed, Stop> {
        let name = match self.member(lines)? {
            Member::Named(name) => name,
            Member::End => {
                self.levels.pop();
                return Ok(Passed::Other);
            }
            Member::Broken => return Ok(Passed::Broken),
        };
        let depth = self.levels.len();
        let step = &path[depth - 1];
        let is_last = depth == path.len();
        let leads_on = step == ANY || *step == name;
        self.names.truncate(depth - 1);
        self.names.push(name);
        match tokens::token(lines)? {
            Some(b'n') if matches!(self.levels.last(), Some(Level::List(_))) => {
                let mut text = Vec::new();
                tokens::value(lines, &mut text, "null".len() + 1)?;
                self.holes += 1;
                return Ok(if text == b"null" { Passed::Other } else { Passed::Broken });
            }
            _ if is_last && step == ANY => return Ok(Passed::Record),
            Some(b'[') if leads_on && is_last => (self.arrays, self.has_records) = (1, true),
            Some(b'[') if leads_on && path[depth] == ANY => self.enter(Level::List(0), path),
            Some(b'{') if leads_on && !is_last => self.enter(Level::Object, path),
            first => {
                self.misfits += u64::from(leads_on && matches!(first, Some(b'[' | b'{')));
                return Ok(if tokens::value(lines, &mut Vec::new(), 0)? { Passed::Other } else { Passed::Broken });
            }
        }
        Ok(if lines.byte()?.is_some() { Passed::Other } else { Passed::Broken })
    }

    /// What comes next in the innermost level.
    fn member(&mut self, lines: &mut Lines) -> io::Result<Member> {
        let Some(Level::List(position)) = self.levels.last_mut() else { return tokens::member(lines) };
        if tokens::token(lines)? == Some(b']') {
            lines.byte()?;
            return Ok(Member::End);
        }
        let name = position.to_string();
        *position += 1;
        Ok(Member::Named(name))
    }

    fn enter(&mut self, level: Level, path: &[String]) {
        self.has_records |= path[self.levels.len()..].iter().all(|step| step == ANY);
        self.levels.push(level);
    }
}
