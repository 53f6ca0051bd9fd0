//! Reads JSON objects: one per line, consecutive multi-line objects, or the elements of one array.

use super::columns::{Target, Targets};
use super::lines::{BOM, Lines, RECORD_BYTES_MAX};
use super::open::Text;
use super::options::{InputError, ReadOptions};
use super::{ContentHasher, NextRow, Row, RowError, RowProblem, tagged};
use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::{fmt, io};

/// Objects of a file.
pub struct Objects {
    lines: Lines,
    layout: Layout,
    /// The current line.
    line: Vec<u8>,
    at: usize,
    /// The depth of enclosing arrays.
    open: usize,
    targets: Targets,
    /// A cache from member names to fields.
    members: BTreeMap<String, Result<Option<Target>, InputError>>,
    options: ReadOptions,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// One object per line: an invalid line does not affect the others.
    Lines,
    /// In an array, or over several lines.
    Stream,
}

/// The text of an object, and the line that it begins on.
type RawObject = (u64, Vec<u8>);

impl Objects {
    /// Detects the layout.
    pub fn begin(text: Text, targets: Targets, options: &ReadOptions) -> Objects {
        let mut lines =
            text.sample.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
        let first = lines.next().unwrap_or_default();
        // A line that opens an object without closing one continues on the next line.
        let goes_on = first.starts_with(b"{") && lines.next().is_some_and(|second| !second.starts_with(b"{"));
        let layout = if first.first() == Some(&b'[') || goes_on { Layout::Stream } else { Layout::Lines };
        Objects {
            lines: Lines::new(text.reader),
            layout,
            line: Vec::new(),
            at: 0,
            open: 0,
            targets,
            members: BTreeMap::new(),
            options: options.clone(),
        }
    }

    /// The next object as a row.
    pub fn next(&mut self) -> Option<NextRow> {
        match self.next_raw() {
            Ok(Some((line, text))) => Some(match self.row(line, &text) {
                Err(RowError::Ambiguous(..)) => Err(self.questions(line, &text)),
                row => row,
            }),
            Ok(None) => None,
            Err(error) => Some(Err(error)),
        }
    }

    /// The members of the next object, as they are written.
    pub fn next_members(&mut self) -> Option<Result<Map<String, Value>, RowError>> {
        Some(self.next_raw().transpose()?.and_then(|(line, text)| self.parse(line, &text)))
    }

    fn next_raw(&mut self) -> Result<Option<RawObject>, RowError> {
        if self.layout == Layout::Lines { self.next_line() } else { self.next_in_stream() }
    }

    fn next_line(&mut self) -> Result<Option<RawObject>, RowError> {
        loop {
            self.line.clear();
            if self.lines.next(&mut self.line).map_err(RowError::Unreadable)?.is_none() {
                return Ok(None);
            }
            // Each of several concatenated files may have a byte order mark.
            while self.line.starts_with(BOM.as_bytes()) {
                self.line.drain(..BOM.len());
            }
            if !self.line.trim_ascii().is_empty() {
                return Ok(Some((self.lines.line(), std::mem::take(&mut self.line))));
            }
        }
    }

    fn next_in_stream(&mut self) -> Result<Option<RawObject>, RowError> {
        loop {
            match self.byte().map_err(RowError::Unreadable)? {
                None if self.open > 0 => {
                    let reason =
                        "The array is not closed: the file is truncated. Get a complete copy and import it again.";
                    let problem = RowProblem::of_line(self.lines.line(), reason.to_owned());
                    return Err(RowError::Ambiguous(problem, None));
                }
                None => return Ok(None),
                Some(b'{') => break,
                Some(b'[') => self.open += 1,
                Some(b']') if self.open > 0 => self.open -= 1,
                Some(b',' | b'\n') => {}
                Some(byte) if byte.is_ascii_whitespace() => {}
                Some(_) if self.line[self.at - 1..].starts_with(BOM.as_bytes()) => self.at += BOM.len() - 1,
                Some(_) => {
                    let problem = RowProblem::of_line(self.lines.line(), "Expected a JSON object.".to_owned());
                    return Err(RowError::Ambiguous(problem, None));
                }
            }
        }
        let begin = self.lines.line();
        let mut text = vec![b'{'];
        let (mut depth, mut in_text, mut escaped) = (1, false, false);
        while depth > 0 {
            let byte = self.byte().map_err(RowError::Unreadable)?.filter(|_| text.len() < RECORD_BYTES_MAX);
            let Some(byte) = byte else {
                let reason = "The object that starts here is not closed.".to_owned();
                return Err(RowError::Ambiguous(RowProblem::of_line(begin, reason), None));
            };
            text.push(byte);
            match byte {
                _ if escaped => escaped = false,
                b'\\' => escaped = in_text,
                b'"' => in_text = !in_text,
                b'{' | b'[' if !in_text => depth += 1,
                b'}' | b']' if !in_text => depth -= 1,
                _ => {}
            }
        }
        Ok(Some((begin, text)))
    }

    /// The next byte; a line ending counts as one.
    fn byte(&mut self) -> io::Result<Option<u8>> {
        if self.at == self.line.len() {
            (self.at, _) = (0, self.line.clear());
            if self.lines.next(&mut self.line)?.is_none() {
                return Ok(None);
            }
            self.line.push(b'\n');
        }
        self.at += 1;
        Ok(Some(self.line[self.at - 1]))
    }

    /// Collects all ambiguities of an object.
    fn questions(&mut self, line: u64, text: &[u8]) -> RowError {
        let explicit = self.options.clone();
        let mut open = Vec::new();
        while let Err(RowError::Ambiguous(problem, option)) = self.row(line, text) {
            open.push((problem, option));
            if !self.options.assume(option, '.') {
                break;
            }
        }
        self.options = explicit;
        super::merge_ambiguities(open)
    }

    fn parse(&mut self, line: u64, text: &[u8]) -> Result<Map<String, Value>, RowError> {
        let reason = match serde_json::from_slice(text) {
            Ok(Members(members)) => {
                self.lines.note(text);
                return Ok(members);
            }
            Err(_) if std::str::from_utf8(text).is_err() => self.lines.encoding_error(),
            Err(error) => not_json(line, text, &error),
        };
        Err(RowError::Invalid(RowProblem::of_line(line, reason), String::from_utf8_lossy(text).trim().to_owned()))
    }

    fn row(&mut self, line: u64, text: &[u8]) -> NextRow {
        let shown = || String::from_utf8_lossy(text).trim().to_owned();
        let members = self.parse(line, text)?;
        let id = tagged::document_id(&members);
        let mut members = tagged::record(members);
        if self.members.is_empty() {
            self.targets.note(members.keys().map(String::as_str));
        }
        let mut content = ContentHasher::default();
        let mut names: Vec<&String> = members.keys().collect();
        names.sort_unstable();
        for name in names.into_iter().filter(|name| !members[*name].is_null()) {
            content.add(name, &members[name].to_string());
        }
        let content = content.end();
        let column = tagged::id_column(&members);
        let has_field =
            || if column == "id" { self.targets.has_column(column) } else { self.targets.find(column).is_ok() };
        if let Some(id) = id.filter(|_| has_field()) {
            members.entry(column).or_insert(id);
        }
        let mut filled: Vec<Vec<String>> = Vec::with_capacity(members.len());
        let mut record = Map::with_capacity(members.len());
        for (name, value) in members {
            let target = self
                .members
                .entry(name.clone())
                .or_insert_with_key(|name| self.targets.find(name).map(|found| found.cloned()));
            let target = match target {
                Ok(Some(target)) => target,
                Ok(None) => continue,
                Err(input_error) => {
                    return Err(RowError::Invalid(
                        RowProblem { line, field: name, reason: input_error.reason.clone() },
                        shown(),
                    ));
                }
            };
            if filled.iter().any(|path| path.starts_with(&target.path) || target.path.starts_with(path)) {
                let reason = format!("Two members are {}. Remove one.", target.path.join("."));
                return Err(RowError::Invalid(RowProblem { line, field: name, reason }, shown()));
            }
            filled.push(target.path.clone());
            let value = match target.kind.read_json(value, &self.options) {
                Ok(value) => value,
                Err(InputError { reason, option, .. }) => {
                    let problem = RowProblem { line, field: name, reason };
                    return Err(match option {
                        None => RowError::Invalid(problem, shown()),
                        option => RowError::Ambiguous(problem, option),
                    });
                }
            };
            super::table::place(&mut record, &target.path, value);
        }
        Ok(Row { line, record, content })
    }
}

/// The members of an object, without duplicates.
struct Members(Map<String, Value>);

impl<'de> Deserialize<'de> for Members {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Members, D::Error> {
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = Members;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut given: A) -> Result<Members, A::Error> {
                let mut members = Map::new();
                while let Some((name, value)) = given.next_entry::<String, Value>()? {
                    if members.contains_key(&name) {
                        return Err(A::Error::custom(format!("two members are named {name}")));
                    }
                    members.insert(name, value);
                }
                Ok(Members(members))
            }
        }
        deserializer.deserialize_map(Reader)
    }
}

/// Literals of programming languages that are not valid JSON.
const NO_JSON: [&str; 5] = ["NaN", "Infinity", "None", "undefined", "nan"];

/// Describes and locates the syntax error of an object that begins on `line`.
fn not_json(line: u64, text: &[u8], error: &serde_json::Error) -> String {
    let explicit = error.to_string();
    let what = explicit.split(" at line ").next().unwrap_or(&explicit);
    let place = match error.line() {
        0 | 1 => format!("character {}", error.column()),
        lines => format!("line {}, character {}", line + lines as u64 - 1, error.column()),
    };
    let begun = text.split(|byte| *byte == b'\n').nth(error.line().saturating_sub(1)).unwrap_or_default();
    let near = String::from_utf8_lossy(begun.get(error.column().saturating_sub(2)..).unwrap_or_default());
    let near: String = near.chars().take(12).collect();
    let hint = NO_JSON.iter().find(|word| near.contains(**word));
    let hint = hint.map_or_else(String::new, |word| format!(" JSON has no {word}: write null."));
    format!("The line is not a JSON object: {what} at {place}.{hint}")
}
