//! Finds the records in a JSON file that is one object around a list, as API responses and GeoJSON are.

use super::cell::CellType;
use super::columns::Targets;
use super::lines::Lines;
use super::options::InputError;
use serde_json::{Map, Value};
use std::io;

/// How deep within objects a list is looked for.
const DEPTH_MAX: usize = 4;
/// Names and lists that are kept; an object with more is no wrapper.
const NAMES_MAX: usize = 1_000;
/// Bytes that are kept of a name.
const NAME_BYTES_MAX: usize = 1_000;
/// Names that a message lists.
const SHOWN_MAX: usize = 8;

/// The value of `--records` for an object that is itself a record.
const ITSELF: &str = ".";

/// The structure of a file's first object.
#[derive(Default)]
pub struct Outline {
    /// The object is complete, and nothing follows it.
    pub is_single: bool,
    is_geojson: bool,
    names: Vec<String>,
    /// The paths of its lists of objects.
    lists: Vec<Vec<String>>,
}

/// Where the records of a file are.
#[derive(Clone, Default)]
pub struct Wrapper {
    /// The names that lead to their list; empty if they are not inside an object.
    pub path: Vec<String>,
    /// They are GeoJSON features.
    pub has_features: bool,
}

/// What comes next in an object.
pub enum Member {
    /// The value of this name.
    Named(String),
    /// The closing brace, which has been read.
    End,
    /// Something that is not JSON.
    Broken,
}

impl Outline {
    /// Reads the first object, in constant memory.
    pub fn of(lines: &mut Lines) -> io::Result<Outline> {
        let mut outline = Outline::default();
        outline.is_single =
            token(lines)? == Some(b'{') && outline.add_object(lines, &mut Vec::new())? && token(lines)?.is_none();
        Ok(outline)
    }

    /// The list that `--records` names.
    pub fn named(&self, records: &str) -> Wrapper {
        let known = self.lists.iter().find(|path| path.join(".") == records).cloned();
        self.wrapper_at(match known {
            None if records == ITSELF => Vec::new(),
            known => known.unwrap_or_else(|| records.split('.').map(str::to_owned).collect()),
        })
    }

    /// The only list that can hold the records, unless the object is itself one.
    ///
    /// # Errors
    /// When there are several readings.
    pub fn wrapper(&self, targets: &Targets) -> Result<Wrapper, InputError> {
        let has = |name: &str| self.names.iter().any(|known| known == name);
        let is_document = has("_id") || has("@doc") || ((has("ref") || has("coll")) && has("ts"));
        let can_hold_objects = |path: &Vec<String>| match targets.find(&path[0]) {
            Ok(Some(target)) => match &target.kind {
                CellType::List(one) => matches!(**one, CellType::Members(_) | CellType::Record(_) | CellType::Json),
                kind => matches!(kind, CellType::Members(_) | CellType::Json),
            },
            Ok(None) => true,
            Err(_) => false,
        };
        let may_be_record = self.lists.iter().any(can_hold_objects);
        let is_record = may_be_record && targets.known(self.names.iter().map(String::as_str)) == self.names.len();
        if !self.is_single || is_document || is_record {
            return Ok(Wrapper::default());
        }
        match self.lists.as_slice() {
            _ if self.is_geojson && has("features") => Ok(self.named("features")),
            [] => Ok(Wrapper::default()),
            [only] if !may_be_record => Ok(self.wrapper_at(only.clone())),
            lists => {
                let option = |path: &Vec<String>| format!("--records {}", path.join("."));
                let reason = format!(
                    "The file is one object, and its records may be in a list: pass {}, or --records {ITSELF} if the \
                     object is one record.",
                    Vec::from_iter(lists.iter().take(SHOWN_MAX).map(option)).join(" or ")
                );
                Err(InputError::ambiguous("records", reason))
            }
        }
    }

    /// A phrase for the summary: where the records are, and what is left out.
    pub fn describe(&self, wrapper: &Wrapper) -> Option<String> {
        let first = wrapper.path.first()?;
        let is_left_out = |name: &&String| *name != first && !(wrapper.has_features && *name == "type");
        let mut others: Vec<&str> = self.names.iter().filter(is_left_out).map(String::as_str).collect();
        if others.len() > SHOWN_MAX {
            others.truncate(SHOWN_MAX);
            others.push("...");
        }
        let others = if others.is_empty() { String::new() } else { format!(", without {}", others.join(", ")) };
        let what = if wrapper.has_features { "GeoJSON features" } else { "elements" };
        Some(format!("the {what} of \"{}\"{others}", wrapper.path.join(".")))
    }

    fn wrapper_at(&self, path: Vec<String>) -> Wrapper {
        Wrapper { has_features: self.is_geojson && path == ["features"], path }
    }

    /// Reads an object, and returns whether it is complete.
    fn add_object(&mut self, lines: &mut Lines, path: &mut Vec<String>) -> io::Result<bool> {
        lines.byte()?;
        loop {
            let name = match member(lines)? {
                Member::Named(name) => name,
                Member::End => return Ok(true),
                Member::Broken => return Ok(false),
            };
            if path.is_empty() && self.names.len() < NAMES_MAX {
                self.names.push(name.clone());
            }
            path.push(name);
            let is_complete = match token(lines)? {
                Some(b'{') if path.len() < DEPTH_MAX => self.add_object(lines, path)?,
                Some(b'[') => self.add_list(lines, path)?,
                _ => {
                    let mut text = Vec::new();
                    let is_complete = value(lines, &mut text, NAME_BYTES_MAX)?;
                    self.is_geojson |= *path == ["type"] && text == b"\"FeatureCollection\"";
                    is_complete
                }
            };
            path.pop();
            if !is_complete {
                return Ok(false);
            }
        }
    }

    fn add_list(&mut self, lines: &mut Lines, path: &[String]) -> io::Result<bool> {
        lines.byte()?;
        // DynamoDB writes a list within an item as `"tags": {"L": [...]}`.
        let is_attribute = matches!(path, [_, .., last] if last == "L");
        if token(lines)? == Some(b'{') && !is_attribute && self.lists.len() < NAMES_MAX {
            self.lists.push(path.to_vec());
        }
        while token(lines)? != Some(b']') {
            if !value(lines, &mut Vec::new(), 0)? {
                return Ok(false);
            }
        }
        Ok(lines.byte()?.is_some())
    }
}

/// The first byte of the next value or bracket, which is not consumed.
pub fn token(lines: &mut Lines) -> io::Result<Option<u8>> {
    // Each of several concatenated files may have a byte order mark.
    while let Some(b' ' | b'\t' | b'\n' | b'\r' | b',' | b':' | 0xef | 0xbb | 0xbf) = lines.peek()? {
        lines.byte()?;
    }
    lines.peek()
}

/// Reads the name of an object's next member.
pub fn member(lines: &mut Lines) -> io::Result<Member> {
    let mut text = Vec::new();
    Ok(match token(lines)? {
        Some(b'}') => {
            lines.byte()?;
            Member::End
        }
        Some(b'"') if value(lines, &mut text, NAME_BYTES_MAX)? => {
            Member::Named(serde_json::from_slice(&text).unwrap_or_else(|_| String::from_utf8_lossy(&text).into()))
        }
        _ => Member::Broken,
    })
}

/// Reads one value, of which it keeps at most `bytes_max` in `text`. Returns whether the value is complete.
pub fn value(lines: &mut Lines, text: &mut Vec<u8>, bytes_max: usize) -> io::Result<bool> {
    let (mut depth, mut in_text, mut escaped) = (0_u64, false, false);
    token(lines)?;
    while let Some(byte) = lines.byte()? {
        if text.len() < bytes_max {
            text.push(byte);
        }
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = in_text,
            b'"' => in_text = !in_text,
            b'{' | b'[' if !in_text => depth += 1,
            b'}' | b']' if !in_text && depth == 0 => return Ok(false),
            b'}' | b']' if !in_text => depth -= 1,
            _ => {}
        }
        if depth == 0 && !in_text {
            let is_word = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'+' | b'-');
            if !is_word(byte) || !lines.peek()?.is_some_and(is_word) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// A GeoJSON feature as a record: its properties beside its id and its geometry. A collection with a field
/// `properties` gets them in that.
pub fn feature(mut members: Map<String, Value>, targets: &Targets) -> Map<String, Value> {
    let is_nested = targets.known(["properties"].into_iter()) == 1;
    let has_type_field = is_nested && targets.known(["type"].into_iter()) == 1;
    if !has_type_field && members.get("type").is_some_and(|kind| kind == "Feature") {
        members.shift_remove("type");
    }
    if is_nested || !matches!(members.get("properties"), Some(Value::Object(_) | Value::Null)) {
        return members;
    }
    let mut record = match members.shift_remove("properties") {
        Some(Value::Object(properties)) => properties,
        _ => Map::new(),
    };
    for (mut name, value) in members {
        // A property may have the same name, and another value.
        while record.get(&name).is_some_and(|property| *property != value) {
            name = format!("feature_{name}");
        }
        record.insert(name, value);
    }
    record
}
