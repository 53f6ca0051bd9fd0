//! Reads JSON objects: one per line, consecutive multi-line objects, or the elements of one array, which may lie inside
//! an object.

use super::cell::CellType;
use super::columns::{Target, Targets};
use super::findings::Findings;
use super::lines::{BOM, Lines, RECORD_BYTES_MAX};
use super::notation::{Evidence, Notation, Surroundings};
use super::open::{Text, is_json_lines};
use super::options::{InputError, ReadOptions};
use super::origin::Origin;
use super::outline::{self, Member, Outline, Wrapper};
use super::{Content, ContentHasher, NextRow, Row, RowError, RowProblem, Stop, Survey, tagged};
use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use vivarium_catalog::{spelling, untrusted_json};

/// Member names whose fields are cached; a file with more has data in its names.
const NAMES_MAX: usize = 2_000;

/// How the objects of a file are read.
pub struct Objects {
    layout: Layout,
    wrapper: Wrapper,
    position: Position,
    /// Known after the first object.
    origin: Option<Origin>,
    targets: Targets,
    /// A cache from member names to indexes into `fields`, or to why there is none. `None` skips the member.
    members: BTreeMap<String, Result<Option<usize>, String>>,
    fields: Vec<MemberField>,
    options: ReadOptions,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// One object per line: an invalid line does not affect the others.
    Lines,
    /// In an array, or over several lines.
    Stream,
}

/// Where in a stream the reader is.
#[derive(Default)]
struct Position {
    /// The depth of the wrapper's objects, and of the arrays within them.
    objects: usize,
    arrays: usize,
    /// The wrapper's list was found.
    has_list: bool,
}

/// A field that members fill.
struct MemberField {
    /// The first name under which it appears.
    name: String,
    target: Target,
    /// Present during the survey, if reading its values can involve a guess.
    evidence: Option<Evidence>,
    notation: Notation,
    /// The number of objects that have it.
    filled: u64,
}

/// The text of an object, and the line that it begins on.
type RawObject = (u64, Vec<u8>);

impl Objects {
    /// Detects the layout of a file with this name. Returns it with the guess about where its records are, if any.
    ///
    /// # Errors
    /// When several lists may hold the records.
    pub fn of(
        text: Text,
        name: &str,
        targets: Targets,
        options: &ReadOptions,
    ) -> Result<(Objects, Option<String>), Stop> {
        let outline = Outline::of(&mut Lines::new(text.reader))?;
        let wrapper = match &options.records {
            Some(records) => outline.named(records),
            None if is_json_lines(name) => Wrapper::default(),
            None => outline.wrapper(&targets)?,
        };
        let mut lines =
            text.sample.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
        let first = lines.next().unwrap_or_default();
        // A line that opens an object without closing one continues on the next line.
        let goes_on = first.starts_with(b"{") && lines.next().is_some_and(|second| !second.starts_with(b"{"));
        let is_stream = first.starts_with(b"[") || goes_on || outline.is_single || !wrapper.path.is_empty();
        let guess = outline.describe(&wrapper);
        let objects = Objects {
            layout: if is_stream { Layout::Stream } else { Layout::Lines },
            wrapper,
            position: Position::default(),
            origin: None,
            targets,
            members: BTreeMap::new(),
            fields: Vec::new(),
            options: options.clone(),
        };
        Ok((objects, guess))
    }

    /// Reads all objects, and settles the notation of each field.
    ///
    /// # Errors
    /// When the file is truncated or ambiguous.
    pub fn survey(&mut self, lines: &mut Lines, guess: Option<String>) -> Result<Survey, Stop> {
        let (mut survey, mut findings) = (Survey::default(), Findings::default());
        guess.into_iter().for_each(|guess| findings.note(guess));
        let hash = |text: &[u8]| {
            let mut content = ContentHasher::default();
            content.add("", &String::from_utf8_lossy(text));
            content.end()
        };
        let mut last = Vec::new();
        while let Some((line, text)) = self.next_raw(lines)? {
            if survey.rows == 0 {
                survey.ends[0] = hash(&text);
            }
            survey.rows += 1;
            self.add(lines, line, &text)?;
            last = text;
        }
        self.origin().into_iter().for_each(|origin| findings.note(origin));
        (survey.ends[1], survey.undecodable) = (hash(&last), lines.undecodable());
        if !self.wrapper.path.is_empty() && !std::mem::take(&mut self.position).has_list {
            let reason =
                format!("The file has no list \"{}\": pass its name with --records.", self.wrapper.path.join("."));
            return Err(InputError::ambiguous("records", reason).into());
        }
        let has_comma = self.fields.iter().filter_map(|field| field.evidence.as_ref()).any(Evidence::has_comma);
        let around = Surroundings { options: &self.options, implies_point: true, has_comma };
        for field in &mut self.fields {
            let path = field.target.path.join(".");
            if let Some(evidence) = field.evidence.take() {
                field.notation = evidence.settle((&field.name, &path), around, &mut findings);
            }
            *survey.filled.entry(path).or_default() += field.filled;
        }
        survey.guesses = findings.end(None)?;
        Ok(survey)
    }

    /// Which database's export the objects are, as a phrase for a summary.
    pub fn origin(&self) -> Option<&'static str> {
        self.origin.as_ref()?.describe()
    }

    /// The next object as a row.
    pub fn next(&mut self, lines: &mut Lines) -> Option<NextRow> {
        let next = self.next_raw(lines).transpose()?.map_err(RowError::from);
        Some(next.and_then(|(line, text)| self.row(lines, line, &text)))
    }

    /// The members of the next object, as they are written.
    pub fn next_members(&mut self, lines: &mut Lines) -> Option<Result<Map<String, Value>, RowError>> {
        let next = self.next_raw(lines).transpose()?.map_err(RowError::from);
        let members = next.and_then(|(line, text)| self.parse(lines, line, &text));
        Some(members.map(|members| members.into_iter().filter(|(name, _)| name != spelling::MEMBER).collect()))
    }

    /// Adds the values of an object to the evidence. Most objects need not be built for that.
    fn add(&mut self, lines: &mut Lines, line: u64, text: &[u8]) -> Result<(), InputError> {
        let shallow = serde_json::from_slice::<Shallow<'_>>(text).ok().filter(|Shallow(members)| {
            let is_wrapped = members.iter().any(|(name, _)| name == "@doc" || name == "ref");
            !is_wrapped && !self.wrapper.has_features && !self.members.is_empty() && self.origin == Some(Origin::Plain)
        });
        if let Some(Shallow(members)) = shallow {
            for (name, raw) in members {
                self.add_member(&name, line, |kind| {
                    let is_telling = match raw.get().as_bytes() {
                        // An object that is no tag names its key itself.
                        [b'{', b'"', b'a'..=b'z', ..] => !matches!(kind, CellType::Record(_)),
                        [b'"' | b'[' | b'{', ..] => true,
                        _ => matches!(kind, CellType::Record(_) | CellType::List(_)),
                    };
                    is_telling.then(|| untrusted_json::from_str(raw.get()).ok())?
                });
            }
            return Ok(());
        }
        match self.parse(lines, line, text) {
            Ok(members) => {
                for (name, value) in self.record(members).0 {
                    self.add_member(&name, line, |_| Some(value));
                }
            }
            Err(RowError::Ambiguous(problem, _)) => return Err(InputError::broken(line, problem.reason)),
            // The second pass rejects the row.
            Err(RowError::Invalid(..) | RowError::Unreadable(_)) => {}
        }
        Ok(())
    }

    fn add_member(&mut self, name: &str, line: u64, value: impl FnOnce(&CellType) -> Option<Value>) {
        let Ok(Some(at)) = self.field(name) else { return };
        let MemberField { target, evidence, filled, .. } = &mut self.fields[at];
        *filled += 1;
        if let Some(evidence) = evidence
            && let Some(value) = value(&target.kind)
        {
            evidence.add_json(&target.kind, value, line, &self.options);
        }
    }

    /// The index of a member's field; `None` if it is skipped.
    fn field(&mut self, name: &str) -> Result<Option<usize>, String> {
        if let Some(known) = self.members.get(name) {
            return known.clone();
        }
        let found = self.targets.find(name).map_err(|input_error| input_error.reason).map(|target| {
            let target = target?;
            Some(self.fields.iter().position(|field| field.target == *target).unwrap_or_else(|| {
                self.fields.push(MemberField {
                    name: name.to_owned(),
                    target: target.clone(),
                    evidence: target.kind.is_guessed().then(Evidence::default),
                    notation: Notation::of(&self.options),
                    filled: 0,
                });
                self.fields.len() - 1
            }))
        });
        if self.members.len() < NAMES_MAX {
            self.members.insert(name.to_owned(), found.clone());
        }
        found
    }

    fn next_raw(&mut self, lines: &mut Lines) -> Result<Option<RawObject>, Stop> {
        if self.layout == Layout::Stream {
            return self.next_in_stream(lines);
        }
        loop {
            let mut line = Vec::new();
            if lines.next(&mut line)?.is_none() {
                return Ok(None);
            }
            // Each of several concatenated files may have a byte order mark.
            while line.starts_with(BOM.as_bytes()) {
                line.drain(..BOM.len());
            }
            if !line.trim_ascii().is_empty() {
                return Ok(Some((lines.line(), line)));
            }
        }
    }

    fn next_in_stream(&mut self, lines: &mut Lines) -> Result<Option<RawObject>, Stop> {
        let broken = |line: u64, reason: &str| Err(InputError::broken(line, reason).into());
        loop {
            let (Position { objects, arrays, .. }, is_wrapped) = (&mut self.position, !self.wrapper.path.is_empty());
            match outline::token(lines)? {
                None if *arrays + *objects > 0 => {
                    let reason =
                        "The array is not closed: the file is truncated. Get a complete copy and import it again.";
                    return broken(lines.line(), reason);
                }
                None => return Ok(None),
                Some(_) if *arrays == 0 && *objects > 0 => {
                    if !self.pass_member(lines)? {
                        return broken(lines.line(), "The object around the records is not valid JSON.");
                    }
                    continue;
                }
                Some(b'{') if *arrays == 0 && is_wrapped => *objects = 1,
                Some(b'{') => break,
                Some(b'[') if *arrays > 0 || !is_wrapped => *arrays += 1,
                Some(b']') if *arrays > 0 => *arrays -= 1,
                Some(_) => {
                    lines.byte()?;
                    return broken(lines.line(), "Expected a JSON object.");
                }
            }
            lines.byte()?;
        }
        let (begin, mut text) = (lines.next_byte_line(), Vec::new());
        if !outline::value(lines, &mut text, RECORD_BYTES_MAX)? || text.len() == RECORD_BYTES_MAX {
            return broken(begin, "The object that starts here is not closed.");
        }
        Ok(Some((begin, text)))
    }

    /// Enters the wrapper's next member if it leads to the records, and skips it otherwise. False if it is invalid.
    fn pass_member(&mut self, lines: &mut Lines) -> Result<bool, Stop> {
        let (position, path) = (&mut self.position, &self.wrapper.path);
        let leads_on = match outline::member(lines)? {
            Member::Named(name) => name == path[position.objects - 1],
            Member::End => {
                position.objects -= 1;
                return Ok(true);
            }
            Member::Broken => return Ok(false),
        };
        match outline::token(lines)? {
            Some(b'[') if leads_on && position.objects == path.len() => {
                (position.arrays, position.has_list) = (1, true)
            }
            Some(b'{') if leads_on && position.objects < path.len() => position.objects += 1,
            _ => return Ok(outline::value(lines, &mut Vec::new(), 0)?),
        }
        Ok(lines.byte()?.is_some())
    }

    fn parse(&mut self, lines: &mut Lines, line: u64, text: &[u8]) -> Result<Map<String, Value>, RowError> {
        let reason = match untrusted_json::from_slice(text) {
            Ok(Members(members)) => {
                lines.note(text);
                if self.wrapper.has_features {
                    return Ok(outline::feature(members, &self.targets));
                }
                let stop = |reason: String| RowError::Ambiguous(RowProblem::of_line(line, reason), None);
                let origin = self.origin.take().map_or_else(|| Origin::of(&members, &self.targets), Ok);
                return self.origin.insert(origin.map_err(stop)?).record(members, &self.targets).map_err(stop);
            }
            Err(_) if std::str::from_utf8(text).is_err() => lines.encoding_error(),
            Err(error) => not_json(line, text, &error),
        };
        Err(RowError::Invalid(RowProblem::of_line(line, reason), String::from_utf8_lossy(text).trim().to_owned()))
    }

    /// The members of an object without the metadata of the database that wrote it, and their hash.
    fn record(&mut self, members: Map<String, Value>) -> (Map<String, Value>, Content) {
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
        let column = if self.targets.has_column("@ref") { "@ref" } else { tagged::id_column(&members) };
        let has_field = || if column == "id" { self.targets.has_column(column) } else { self.targets.has(column) };
        if let Some(id) = id.filter(|_| has_field()) {
            members.entry(column).or_insert(id);
        }
        (members, content)
    }

    fn row(&mut self, lines: &mut Lines, line: u64, text: &[u8]) -> NextRow {
        let shown = || String::from_utf8_lossy(text).trim().to_owned();
        let members = self.parse(lines, line, text)?;
        let (members, content) = self.record(members);
        let mut filled: Vec<usize> = Vec::with_capacity(members.len());
        let mut record = Map::with_capacity(members.len());
        for (name, value) in members {
            let at = match self.field(&name) {
                Ok(Some(at)) => at,
                Ok(None) => continue,
                Err(reason) => return Err(RowError::Invalid(RowProblem { line, field: name, reason }, shown())),
            };
            let MemberField { target, notation, .. } = &self.fields[at];
            let mut paths = filled.iter().map(|other| &self.fields[*other].target.path);
            if paths.any(|path| path.starts_with(&target.path) || target.path.starts_with(path)) {
                let reason = format!("Two members are {}. Remove one.", target.path.join("."));
                return Err(RowError::Invalid(RowProblem { line, field: name, reason }, shown()));
            }
            filled.push(at);
            let value = match target.kind.read_json(value, &self.options, notation) {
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

/// The members of an object, with their values unparsed.
struct Shallow<'t>(Vec<(Cow<'t, str>, &'t RawValue)>);

impl<'de> Deserialize<'de> for Shallow<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Shallow<'de>, D::Error> {
        #[derive(serde::Deserialize)]
        struct Name<'t>(#[serde(borrow)] Cow<'t, str>);
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = Shallow<'de>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut given: A) -> Result<Shallow<'de>, A::Error> {
                let mut members = Vec::new();
                while let Some((Name(name), value)) = given.next_entry()? {
                    members.push((name, value));
                }
                Ok(Shallow(members))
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
