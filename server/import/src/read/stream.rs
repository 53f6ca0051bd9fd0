//! Walks through JSON that is not one object per line, from each record to the next.

use super::Stop;
use super::lines::{Lines, RECORD_BYTES_MAX};
use super::options::InputError;
use super::outline::{self, ANY, Member};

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
    /// The depth of the wrapper's objects, and of the arrays within them.
    objects: usize,
    arrays: usize,
    /// The names of the members that lead here.
    names: Vec<String>,
    /// The list or the object of the records was found.
    pub has_records: bool,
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
            match outline::token(lines)? {
                None if self.arrays + self.objects > 0 => {
                    let reason =
                        "The array is not closed: the file is truncated. Get a complete copy and import it again.";
                    return broken(lines.line(), reason);
                }
                None => return Ok(None),
                Some(_) if self.arrays == 0 && self.objects > 0 => match self.pass_member(lines, path)? {
                    Passed::Record => break,
                    Passed::Other => continue,
                    Passed::Broken => return broken(lines.line(), "The object around the records is not valid JSON."),
                },
                Some(b'{') if self.arrays == 0 && !path.is_empty() => self.enter(path),
                Some(b'{') => break,
                Some(b'[') if self.arrays > 0 || path.is_empty() => self.arrays += 1,
                Some(b']') if self.arrays > 0 => self.arrays -= 1,
                Some(_) => {
                    lines.byte()?;
                    return broken(lines.line(), "Expected a JSON object.");
                }
            }
            lines.byte()?;
        }
        let (line, mut text) = (lines.next_byte_line(), Vec::new());
        if !outline::value(lines, &mut text, RECORD_BYTES_MAX)? || text.len() == RECORD_BYTES_MAX {
            return broken(line, "The object that starts here is not closed.");
        }
        let keys = self.names.iter().zip(path).filter(|(_, step)| *step == ANY).map(|(name, _)| name.clone());
        Ok(Some(RawObject { line, text, keys: keys.collect() }))
    }

    /// Enters the wrapper's next member if it leads to the records, and skips it otherwise.
    fn pass_member(&mut self, lines: &mut Lines, path: &[String]) -> Result<Passed, Stop> {
        let name = match outline::member(lines)? {
            Member::Named(name) => name,
            Member::End => {
                self.objects -= 1;
                return Ok(Passed::Other);
            }
            Member::Broken => return Ok(Passed::Broken),
        };
        let (step, is_last) = (&path[self.objects - 1], self.objects == path.len());
        let leads_on = step == ANY || *step == name;
        self.names.truncate(self.objects - 1);
        self.names.push(name);
        match outline::token(lines)? {
            _ if is_last && step == ANY => return Ok(Passed::Record),
            Some(b'[') if leads_on && is_last => (self.arrays, self.has_records) = (1, true),
            Some(b'{') if leads_on && !is_last => self.enter(path),
            _ if outline::value(lines, &mut Vec::new(), 0)? => return Ok(Passed::Other),
            _ => return Ok(Passed::Broken),
        }
        Ok(if lines.byte()?.is_some() { Passed::Other } else { Passed::Broken })
    }

    fn enter(&mut self, path: &[String]) {
        self.objects += 1;
        self.has_records |= path[self.objects - 1..].iter().all(|step| step == ANY);
    }
}
