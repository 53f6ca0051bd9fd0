//! The source map of a bundled module (ECMA-426). It is the last line of the module's text, as a comment with a data
//! URL, so whatever keeps or copies a module keeps its map.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

const COMMENT: &str = "//# sourceMappingURL=";
const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/// The file of code that a bundler has added.
const BUNDLE: &str = "<bundle>";
/// The file that the engine names for the text of a `JSON.parse`.
const PARSED_TEXT: &str = "<input>";
const PACKAGES: &str = "node_modules/";
/// The name of a source, with the root, is repeated in each frame of a stack.
const NAME_BYTES_MAX: usize = 1 << 10;
/// Of all names, each of which repeats the root.
const NAMES_BYTES_MAX: usize = 4 << 20;

/// A place in a file that a module was made of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// Relative to the module's folder. The files of a package start with `node_modules/`.
    pub file: String,
    /// From 1.
    pub line: u32,
    /// From 1.
    pub column: u32,
}

/// Where the code of a bundle comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceMap {
    sources: Vec<String>,
    /// In the order of the bundle.
    segments: Vec<Segment>,
}

/// Lines and columns count from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Segment {
    line: u32,
    column: u32,
    /// The index of a source, and a line and a column in it.
    origin: Option<[u32; 3]>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Json {
    source_root: Option<String>,
    sources: Vec<Option<String>>,
    mappings: String,
}

/// The map of a module, which is parsed when it is first needed. It follows from the text, so all are equal.
#[derive(Clone, Debug, Default)]
pub struct LazySourceMap(Arc<OnceLock<Option<SourceMap>>>);

/// The code of a module, and the URL of its source map if its last line names one.
pub fn split_map_url(text: &str) -> (&str, Option<&str>) {
    let start = text.trim_end().rfind('\n').map_or(0, |end| end + 1);
    let url = text[start..].trim_end().strip_prefix(COMMENT).filter(|url| !url.contains(['"', '\'', '`', ' ']));
    (if url.is_some() { &text[..start] } else { text }, url)
}

impl SourceMap {
    /// `None` if it is no valid map, is an index of several, or has names that are too long.
    pub fn parse(json: &[u8]) -> Option<SourceMap> {
        let Json { source_root, sources, mappings } = serde_json::from_slice(json).ok()?;
        let root = source_root.filter(|root| !root.is_empty()).map(|root| format!("{}/", root.trim_end_matches('/')));
        let root_bytes = root.as_ref().map_or(0, String::len);
        let sizes = || sources.iter().flatten().map(|source| root_bytes + source.len());
        if sizes().any(|size| size > NAME_BYTES_MAX) || sizes().sum::<usize>() > NAMES_BYTES_MAX {
            return None;
        }
        let with_root = |source: String| format!("{}{source}", root.as_deref().unwrap_or_default());
        let sources = Vec::from_iter(sources.into_iter().map(|source| source.map_or(BUNDLE.to_owned(), with_root)));
        let mut segments = decode(&mappings)?;
        segments.sort_by_key(|segment| (segment.line, segment.column));
        let is_valid = segments.iter().filter_map(|it| it.origin).all(|[source, ..]| (source as usize) < sources.len());
        is_valid.then_some(SourceMap { sources, segments })
    }

    /// The map in a module's last line, if that has a valid one.
    pub fn inline(text: &str) -> Option<SourceMap> {
        let (_, encoded) = split_map_url(text).1?.strip_prefix("data:")?.split_once(";base64,")?;
        SourceMap::parse(&STANDARD.decode(encoded).ok()?)
    }

    /// The map as it is stored: with other names for its sources, and for packages only with lines.
    #[must_use]
    pub fn compact(mut self, rename: impl Fn(&str) -> String) -> SourceMap {
        self.sources = self.sources.iter().map(|source| rename(source)).collect();
        let is_package = Vec::from_iter(self.sources.iter().map(|source| source.starts_with(PACKAGES)));
        let lines = |segment: &Segment| {
            let [source, line, _] = segment.origin.filter(|[source, ..]| is_package[*source as usize])?;
            Some((segment.line, source, line))
        };
        self.segments.dedup_by(|next, kept| lines(next).is_some() && lines(next) == lines(kept));
        self
    }

    /// `code` with this map as its last line. The map has no text of a source.
    pub fn append_to(&self, code: &str) -> String {
        let mappings = encode(&self.segments);
        let json = serde_json::json!({ "version": 3, "sources": self.sources, "names": [], "mappings": mappings });
        let separator = if code.ends_with('\n') { "" } else { "\n" };
        format!("{code}{separator}{COMMENT}data:application/json;base64,{}\n", STANDARD.encode(json.to_string()))
    }

    /// The origin of a line and a column of the bundle `text`, which count from 1.
    pub fn locate(&self, text: &str, line: u32, column: u32) -> Place {
        let unmapped = || Place { file: BUNDLE.to_owned(), line, column };
        let Some([source, line, column]) = self.origin(text, line.saturating_sub(1), column.saturating_sub(1)) else {
            return unmapped();
        };
        let file = self.sources[source as usize].clone();
        Place { file, line: line.saturating_add(1), column: column.saturating_add(1) }
    }

    /// `message` with the origin of each frame of a stack in the bundle `text`, which the engine knows as `name`.
    pub fn locate_frames(&self, (name, text): (&str, &str), message: &str) -> String {
        let mark = format!("{name}:");
        let mut pieces = message.split(&mark);
        let mut located = pieces.next().unwrap_or_default().to_owned();
        // A deep recursion repeats its frames.
        let mut known = BTreeMap::new();
        for piece in pieces {
            let is_frame = located.ends_with('(') || located.ends_with("at ");
            let Some(((line, byte), rest)) = leading_place(piece).filter(|_| is_frame) else {
                located.extend([mark.as_str(), piece]);
                continue;
            };
            let locate = || self.locate(text, line, column_of_byte(text, line, byte)).to_string();
            located.extend([known.entry((line, byte)).or_insert_with(locate).as_str(), rest]);
        }
        located
    }

    /// Whether a line and a column of the bundle, from 1, come from a file that is no package's.
    pub(crate) fn is_own(&self, line: u32, column: u32) -> bool {
        let origin = self.segments_up_to(line - 1, column - 1).last().and_then(|segment| segment.origin);
        origin.is_some_and(|[source, ..]| !self.sources[source as usize].starts_with(PACKAGES))
    }

    fn segments_up_to(&self, line: u32, column: u32) -> &[Segment] {
        &self.segments[..self.segments.partition_point(|it| (it.line, it.column) <= (line, column))]
    }

    /// A string has one segment, and is copied from its source, so a place in it keeps its distance from its start.
    fn origin(&self, text: &str, line: u32, column: u32) -> Option<[u32; 3]> {
        let before = self.segments_up_to(line, column);
        let (last, start) = match before {
            // A bundler repeats the previous origin at the start of a line.
            [.., start, last] if last.column == 0 && last.origin == start.origin => (last, start),
            _ => (before.last()?, before.last()?),
        };
        let [source, first_line, first_column] = last.origin?;
        let mut units = text.split('\n').nth(start.line as usize)?.encode_utf16();
        match units.nth(start.column as usize).and_then(|unit| u8::try_from(unit).ok()) {
            Some(b'`' | b'"' | b'\'') if start.line == line => {
                Some([source, first_line, first_column.saturating_add(column - start.column)])
            }
            Some(b'`') => Some([source, first_line.saturating_add(line - start.line), column]),
            _ => last.origin.filter(|_| last.line == line),
        }
    }
}

impl LazySourceMap {
    pub(crate) fn of(&self, text: &str) -> Option<&SourceMap> {
        self.0.get_or_init(|| SourceMap::inline(text)).as_ref()
    }
}

impl PartialEq for LazySourceMap {
    fn eq(&self, _: &LazySourceMap) -> bool {
        true
    }
}

impl Eq for LazySourceMap {}

impl Place {
    /// Whether it is not in a package, in what a bundler has added, or in a parsed text.
    pub fn is_own(&self) -> bool {
        self.file != BUNDLE && self.file != PARSED_TEXT && !self.file.starts_with(PACKAGES)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}:{}", self.file, self.line, self.column)
    }
}

/// Reads `3:9`, and returns what follows it.
fn leading_place(text: &str) -> Option<((u32, u32), &str)> {
    let (line, rest) = text.split_once(':')?;
    let (column, rest) = rest.split_at(rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len()));
    Some(((line.parse().ok()?, column.parse().ok()?), rest))
}

/// The engine counts bytes, and a map counts UTF-16 code units.
fn column_of_byte(text: &str, line: u32, byte: u32) -> u32 {
    let line = text.split('\n').nth(line.saturating_sub(1) as usize).unwrap_or_default();
    line.get(..byte.saturating_sub(1) as usize).map_or(byte, |before| before.encode_utf16().count() as u32 + 1)
}

/// Each number is the difference to that of the previous segment.
fn decode(mappings: &str) -> Option<Vec<Segment>> {
    let mut segments = Vec::new();
    let mut origin = [0_u32; 3];
    for (line, group) in (0..).zip(mappings.split(';')) {
        let mut column = 0_u32;
        for segment in group.split(',').filter(|segment| !segment.is_empty()) {
            let mut digits = segment.bytes();
            column = column.checked_add_signed(read_number(&mut digits)?)?;
            let has_origin = digits.len() > 0;
            if has_origin {
                for part in &mut origin {
                    *part = part.checked_add_signed(read_number(&mut digits)?)?;
                }
            }
            segments.push(Segment { line, column, origin: has_origin.then_some(origin) });
        }
    }
    Some(segments)
}

fn encode(segments: &[Segment]) -> String {
    let mut mappings = String::new();
    let (mut line, mut column, mut previous) = (0, 0, [0; 3]);
    for segment in segments {
        if segment.line > line {
            mappings.extend(std::iter::repeat_n(';', (segment.line - line) as usize));
            column = 0;
        } else if !mappings.is_empty() {
            mappings.push(',');
        }
        write_number(i64::from(segment.column) - i64::from(column), &mut mappings);
        (line, column) = (segment.line, segment.column);
        let Some(origin) = segment.origin else { continue };
        for (part, before) in origin.into_iter().zip(previous) {
            write_number(i64::from(part) - i64::from(before), &mut mappings);
        }
        previous = origin;
    }
    mappings
}

/// A digit has five bits, and a sixth that says that more follow. The lowest bit of all is the sign.
fn read_number(digits: &mut impl Iterator<Item = u8>) -> Option<i32> {
    let mut bits = 0_u64;
    for shift in (0..35).step_by(5) {
        let letter = digits.next()?;
        let digit = DIGITS.iter().position(|each| *each == letter)? as u64;
        bits |= (digit & 31) << shift;
        if digit < 32 {
            let size = i32::try_from(bits >> 1).ok()?;
            return Some(if bits & 1 == 1 { -size } else { size });
        }
    }
    None
}

fn write_number(number: i64, mappings: &mut String) {
    let mut bits = (number.unsigned_abs() << 1) | u64::from(number < 0);
    while bits >= 32 {
        mappings.push(DIGITS[((bits & 31) | 32) as usize].into());
        bits >>= 5;
    }
    mappings.push(DIGITS[bits as usize].into());
}
