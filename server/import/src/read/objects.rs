//! Reads JSON objects: one per line, consecutive multi-line objects, the elements of one array, or the values of one
//! object. The last two may lie inside an object.

use super::Reason;
use super::cell::{CellType, verification_time};
use super::columns::{Target, Targets};
use super::findings::Findings;
use super::lines::{BOM, Lines, invalid_bytes};
use super::losses::{Losses, may_lose};
use super::notation::{Evidence, Notation, Surroundings};
use super::omissions::Omissions;
use super::open::{Text, is_json_lines};
use super::options::{InputError, ReadOptions};
use super::origin::{self, Origin};
use super::outline::{self, ANY, Outline, Wrapper};
use super::size::TreeSize;
use super::stream::{RawObject, Stream};
use super::{Content, ContentHasher, NextRow, Row, RowError, RowProblem, Stop, Survey, fauna, firestore, tagged};
use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use vivarium_catalog::{counted, spelling, untrusted_json};

/// An object with its members.
type Parsed = (RawObject, Map<String, Value>);

/// Member names whose fields are cached; a file with more has data in its names.
const NAMES_MAX: usize = 2_000;
/// The member for the key of the object that a record lies in.
const PARENT_KEY: &str = "_parentKey";

/// How the objects of a file are read.
pub struct Objects {
    layout: Layout,
    wrapper: Wrapper,
    stream: Stream,
    /// Known after the first object.
    origin: Option<Origin>,
    omissions: Omissions,
    /// The line of the first document of Fauna that expires, and how many do.
    expiring: Option<(u64, u64)>,
    targets: Targets,
    /// A cache from member names to indexes into `fields`, or to why there is none. `None` skips the member.
    members: BTreeMap<String, Result<Option<usize>, Reason>>,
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

/// A field that members fill.
struct MemberField {
    /// The first name under which it appears.
    name: String,
    target: Target,
    /// Present during the survey, if reading its values can involve a guess.
    evidence: Option<Evidence>,
    losses: Losses,
    notation: Notation,
    /// The number of objects that have it.
    filled: u64,
}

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
        let outline = Outline::of(&mut Lines::new(text.reader), &targets)?;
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
            stream: Stream::default(),
            origin: None,
            omissions: Omissions::default(),
            expiring: None,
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
        while let Some(raw) = self.next_raw(lines)? {
            if !self.add(&raw)? {
                continue;
            }
            if survey.rows == 0 {
                survey.ends[0] = hash(&raw.text);
            }
            survey.rows += 1;
            last = raw.text;
        }
        self.origin().into_iter().for_each(|origin| findings.note(origin));
        self.omissions.phrases().into_iter().for_each(|phrase| findings.note(phrase));
        self.settle_expiry(&mut findings);
        survey.ends[1] = hash(&last);
        let stream = std::mem::take(&mut self.stream);
        stream.phrases().into_iter().for_each(|phrase| findings.note(phrase));
        if !self.wrapper.path.is_empty() && !stream.has_records {
            let path = self.wrapper.path.join(".");
            let reason = Reason::advised(
                format_args!("The file has no list \"{path}\""),
                format!(": pass its name with --records, or 'NAME.{ANY}' for objects under their ids."),
            );
            return Err(InputError::ambiguous("records", reason).into());
        }
        let has_comma = self.fields.iter().filter_map(|field| field.evidence.as_ref()).any(Evidence::has_comma);
        let around = Surroundings { options: &self.options, implies_point: true, has_comma };
        for field in &mut self.fields {
            let path = field.target.path.join(".");
            if let Some(evidence) = field.evidence.take() {
                field.notation = evidence.settle((&field.name, &path), around, &mut findings);
            }
            field.losses.settle(&path, &mut findings);
            *survey.filled.entry(path).or_default() += field.filled;
        }
        self.settle_positions(&survey, &mut findings);
        survey.guesses = findings.end(None)?;
        Ok(survey)
    }

    /// Which database's export the objects are, as a phrase for a summary.
    pub fn origin(&self) -> Option<&'static str> {
        self.origin.as_ref()?.describe()
    }

    /// The value of `--records` for another reading than as one record.
    pub fn alternative(&self) -> Option<&str> {
        self.wrapper.alternative.as_deref()
    }

    /// What has been left out so far.
    pub fn omissions(&self) -> &Omissions {
        &self.omissions
    }

    /// Whether a document so far has had the time at which Fauna deletes it.
    pub fn has_expiring(&self) -> bool {
        self.expiring.is_some()
    }

    /// The next object as a row.
    pub fn next(&mut self, lines: &mut Lines) -> Option<NextRow> {
        Some(self.next_parsed(lines)?.and_then(|(raw, members)| self.row(&raw, members)))
    }

    /// The members of the next object, as they are written.
    pub fn next_members(&mut self, lines: &mut Lines) -> Option<Result<Map<String, Value>, RowError>> {
        let members = self.next_parsed(lines)?.map(|(_, members)| members);
        Some(members.map(|members| members.into_iter().filter(|(name, _)| name != spelling::MEMBER).collect()))
    }

    /// The next object that is not left out.
    fn next_parsed(&mut self, lines: &mut Lines) -> Option<Result<Parsed, RowError>> {
        loop {
            let raw = match self.next_raw(lines).transpose()? {
                Ok(raw) => raw,
                Err(stop) => return Some(Err(stop.into())),
            };
            if let Err(problem) = self.check_size(&raw) {
                return Some(Err(RowError::Invalid(problem, String::from_utf8_lossy(&raw.text).trim().to_owned())));
            }
            if let Some(members) = self.parse(&raw).transpose() {
                return Some(members.map(|members| (raw, members)));
            }
        }
    }

    /// Asks about documents that expire, unless their records will too or the user has decided.
    fn settle_expiry(&self, findings: &mut Findings) {
        let Some((line, count)) = self.expiring else { return };
        let documents = counted(count, "document");
        match self.targets.find(fauna::TTL) {
            Ok(Some(target)) if self.targets.expires_at(target) => {}
            Ok(_) => findings.note(format!("{documents} with a ttl will not expire, because no @ttl reads it")),
            Err(_) => {
                let problem = format!(
                    "The file has {documents} with a ttl, at which Fauna deletes it. To keep that, give the type a \
                     field ttl: DateTime and @ttl(field: \"ttl\")."
                );
                let reason = Reason::advised(problem, " With --columns \"ttl=\" such records stay for ever.");
                findings.ask(line, "", InputError::of_column(fauna::TTL, reason));
            }
        }
    }

    /// Asks about a list whose objects lack their ids, or notes it. Firebase writes the ids 0, 1, 2 as positions.
    fn settle_positions(&self, survey: &Survey, findings: &mut Findings) {
        let is_called = self.wrapper.path.last().is_some_and(|name| name != ANY && self.targets.is_called(name));
        let column = self.targets.key_column();
        if !is_called || survey.rows == 0 || self.options.records.is_some() || !self.targets.has_column(column) {
            return;
        }
        let Ok(Some(key)) = self.targets.find(column) else { return };
        if survey.filled.contains_key(&key.path.join(".")) {
            return;
        }
        let path = format!("{}.{ANY}", self.wrapper.path.join("."));
        let option = format!("--records '{path}'");
        if self.targets.needs_key() {
            let reason = Reason::advised(
                format_args!("No object has an {column}."),
                format!(" If their positions are their ids, as in Firebase, pass {option}."),
            );
            let question = InputError { suggestion: Some(path.into()), ..InputError::ambiguous("records", reason) };
            findings.ask(1, "", question);
        } else {
            findings.note(format!("no {column} ({option} takes the positions)"));
        }
    }

    /// Adds the values of an object to the evidence, and returns whether it is a row. Most objects need not be built
    /// for that.
    fn add(&mut self, raw: &RawObject) -> Result<bool, InputError> {
        // The second pass rejects the row.
        if self.check_size(raw).is_err() {
            return Ok(true);
        }
        let line = raw.line;
        let shallow = serde_json::from_slice::<Shallow<'_>>(&raw.text).ok().filter(|Shallow(members)| {
            let is_wrapped = members.iter().any(|(name, _)| name == "@doc" || name == "ref");
            let is_record =
                !is_wrapped && !self.wrapper.has_features && raw.keys.is_empty() && !self.targets.has_ends();
            is_record && !self.members.is_empty() && self.origin == Some(Origin::Plain)
        });
        if let Some(Shallow(members)) = shallow {
            for (name, raw) in members {
                self.add_member(&name, line, |kind| {
                    let is_needed = may_be_evidence(kind, raw.get()) || may_lose(kind, raw.get());
                    is_needed.then(|| untrusted_json::from_str(raw.get()).ok())?
                });
            }
            return Ok(true);
        }
        match self.parse(raw) {
            Ok(None) => return Ok(false),
            Ok(Some(members)) => {
                for (name, value) in self.record(members).0 {
                    self.add_member(&name, line, |_| Some(value));
                }
            }
            Err(RowError::Ambiguous(problem, _)) => return Err(InputError::broken(line, problem.reason)),
            // The second pass rejects the row.
            Err(RowError::Invalid(..) | RowError::Unreadable(_)) => {}
        }
        Ok(true)
    }

    fn add_member(&mut self, name: &str, line: u64, value: impl FnOnce(&CellType) -> Option<Value>) {
        let Ok(Some(at)) = self.field(name) else {
            return self.omissions.add(name, u64::from(self.targets.omits(name)));
        };
        let MemberField { target, evidence, losses, filled, .. } = &mut self.fields[at];
        *filled += 1;
        let Some(value) = value(&target.kind) else { return };
        losses.add_json(&target.kind, &value, &self.options);
        if let Some(evidence) = evidence {
            evidence.add_json(&target.kind, value, line, &self.options);
        }
    }

    /// The index of a member's field; `None` if it is skipped.
    fn field(&mut self, name: &str) -> Result<Option<usize>, Reason> {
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
                    losses: Losses::default(),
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
            return self.stream.next(lines, &self.wrapper.path);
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
                return Ok(Some(RawObject { line: lines.line(), text: line, keys: Vec::new() }));
            }
        }
    }

    /// Rejects an object with too many values, without building it.
    fn check_size(&self, raw: &RawObject) -> Result<(), RowProblem> {
        let size = TreeSize::of_long(&raw.text);
        if !size.exceeds_a_field() {
            return Ok(());
        }

        // In the export of another database, a member's name or size may not be that of its field.
        let is_plain = matches!(self.origin, None | Some(Origin::Plain));
        if is_plain && let Ok(Large { members, may_be_fauna }) = serde_json::from_slice::<Large<'_>>(&raw.text) {
            for (name, text, member_size) in members {
                let is_tagged = text.starts_with('{') && text.split('"').nth(1).is_some_and(outline::is_tag);
                let may_be_unwrapped = is_tagged || (may_be_fauna && name == "data");
                if !may_be_unwrapped && let Ok(Some(target)) = self.targets.find(&name) {
                    member_size
                        .check_field(raw.line, target)
                        .map_err(|problem| RowProblem { field: name, ..problem })?;
                }
            }
        }

        size.check_memory(self.options.memory_bytes_max).map_err(|reason| RowProblem::of_line(raw.line, reason))
    }

    /// The members that an object means; `None` if it is left out.
    fn parse(&mut self, raw: &RawObject) -> Result<Option<Map<String, Value>>, RowError> {
        let (line, text) = (raw.line, raw.text.as_slice());
        let reason = match untrusted_json::from_slice(text) {
            Ok(Members(members)) => {
                let stop = |reason: Reason| RowError::Ambiguous(RowProblem::of_line(line, reason), None);
                return self.unwrapped(members, raw).map_err(stop);
            }
            Err(_) if std::str::from_utf8(text).is_err() => invalid_bytes(),
            Err(error) => not_json(line, text, &error).into(),
        };
        Err(RowError::Invalid(RowProblem::of_line(line, reason), String::from_utf8_lossy(text).trim().to_owned()))
    }

    /// An object without what its database has put around its values, and with the keys that lead to it.
    fn unwrapped(
        &mut self,
        members: Map<String, Value>,
        raw: &RawObject,
    ) -> Result<Option<Map<String, Value>>, Reason> {
        let (targets, omissions) = (&self.targets, &mut self.omissions);
        if self.wrapper.has_features {
            return Ok(Some(outline::feature(members, targets)));
        }
        let found = self.origin.take().map_or_else(|| Origin::of(&members, targets), Ok)?;
        let found = self.origin.insert(found);
        let Some(mut members) = found.record(members, targets, omissions)? else { return Ok(None) };
        let expires = match found {
            Origin::Fauna(_) => members.contains_key(fauna::TTL),
            _ => fauna::prepare_wrapped(&mut members, targets),
        };
        if expires {
            self.expiring.get_or_insert((raw.line, 0)).1 += 1;
        }
        let mut keys = raw.keys.iter().rev().map(|key| Value::String(key.clone()));
        if self.wrapper.path.last().is_some_and(|last| last == ANY) {
            firestore::omit_subcollections(&mut members, targets, omissions);
            keys.next().into_iter().for_each(|key| origin::add_key(&mut members, key, targets));
        }
        for (level, key) in (1..).zip(keys) {
            let name = if level == 1 { PARENT_KEY.to_owned() } else { format!("{PARENT_KEY}{level}") };
            if members.insert(name.clone(), key).is_some() {
                return Err(format!(
                    "The object has a member {name}, which is the name for the key around it. Rename it."
                )
                .into());
            }
        }
        Ok(Some(members))
    }

    /// The members of an object without the metadata of the database that wrote it, and their hash.
    fn record(&mut self, members: Map<String, Value>) -> (Map<String, Value>, Content) {
        let id = tagged::document_id(&members);
        tagged::metadata(&members).into_iter().for_each(|name| self.omissions.add(name, 1));
        let mut members = tagged::record(members);
        if self.targets.has_ends() {
            fauna::name_ends(&mut members, &self.targets);
        }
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
        match id {
            Some(id) if has_field() => _ = members.entry(column).or_insert(id),
            Some(_) => self.omissions.add("ref", 1),
            None => {}
        }
        (members, content)
    }

    fn row(&mut self, raw: &RawObject, members: Map<String, Value>) -> NextRow {
        let line = raw.line;
        let shown = || String::from_utf8_lossy(&raw.text).trim().to_owned();
        let (members, content) = self.record(members);
        let mut filled: Vec<usize> = Vec::with_capacity(members.len());
        let mut record = Map::with_capacity(members.len());
        for (name, value) in members {
            let at = match self.field(&name) {
                Ok(Some(at)) => at,
                Ok(None) => continue,
                Err(reason) => {
                    let problem = RowProblem::new(line, name.clone(), reason).of_column(Some(name));
                    return Err(RowError::Invalid(problem, shown()));
                }
            };
            let MemberField { target, notation, .. } = &self.fields[at];
            let mut paths = filled.iter().map(|other| &self.fields[*other].target.path);
            if paths.any(|path| path.starts_with(&target.path) || target.path.starts_with(path)) {
                let reason = format!("Two members are {}. Remove one.", target.path.join("."));
                return Err(RowError::Invalid(RowProblem::new(line, name, reason), shown()));
            }
            filled.push(at);
            // An export has the whole key under the relation's name, which may also be the name of one of its columns.
            if value.is_object() && target.path[0] == name && self.targets.is_key_column(&name) {
                record.insert(name, value);
                continue;
            }

            let is_flag = self.targets.is_verified(target) && (value.is_boolean() || value.is_number());
            let value = is_flag.then(|| verification_time(&value.to_string())).flatten().unwrap_or(value);
            let relation = self.targets.relation_of_key(target);
            let checked = relation.map_or(Ok(()), |relation| relation.check_collection(&value, &notation.referred));
            let value = match checked.and_then(|()| target.kind.read_json(value, &self.options, notation)) {
                Ok(value) => value,
                Err(InputError { reason, option, column, .. }) => {
                    let problem = RowProblem::new(line, name, reason).of_column(column);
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

/// Whether a value with this JSON text can tell how its column is written.
fn may_be_evidence(kind: &CellType, json: &str) -> bool {
    match json.as_bytes() {
        _ if !kind.is_guessed() => false,
        // An object that is no tag names its key itself, but may name a collection too.
        [b'{', b'"', b'a'..=b'z', ..] if matches!(kind, CellType::Record(_)) => {
            ["coll", "__typename", "referenceValue", "__datatype__"].iter().any(|name| json.contains(name))
        }
        [b'"' | b'[' | b'{', ..] => true,
        _ => matches!(kind, CellType::Record(_) | CellType::List(_)),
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

/// The members of an object that have more values than a `JSON` field takes, with their texts.
#[derive(Default)]
struct Large<'t> {
    members: Vec<(String, &'t str, TreeSize)>,
    /// It has the members of a document of Fauna, whose fields may be inside `data`.
    may_be_fauna: bool,
}

impl<'de> Deserialize<'de> for Large<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Large<'de>, D::Error> {
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = Large<'de>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut given: A) -> Result<Large<'de>, A::Error> {
                let mut large = Large::default();
                while let Some((name, value)) = given.next_entry::<String, &'de RawValue>()? {
                    large.may_be_fauna |= name == "ref" || name == "coll";
                    let size = TreeSize::of_long(value.get().as_bytes());
                    if size.exceeds_a_field() {
                        large.members.push((name, value.get(), size));
                    }
                }
                Ok(large)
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
