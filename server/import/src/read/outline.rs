//! Finds the records in a JSON file that is one object around them: in a list, as API responses and GeoJSON have them,
//! or each under its id, as Firebase has them.

use super::cell::CellType;
use super::columns::Targets;
use super::firestore::COLLECTIONS;
use super::lines::Lines;
use super::options::InputError;
use serde_json::{Map, Value};
use std::io;
use vivarium_storage::runtime::mutant;

/// How deep within objects the records are looked for.
const DEPTH_MAX: usize = 4;
/// Names and places that are kept; an object with more is no wrapper.
const NAMES_MAX: usize = 1_000;
/// Bytes that are kept of a name.
const NAME_BYTES_MAX: usize = 1_000;
/// Names that a message lists, and by which two objects are compared.
const SHOWN_MAX: usize = 8;
/// A name of this length with a digit in it is taken for a generated id.
const ID_BYTES_MIN: usize = 16;
/// The names under which responses have their content. They are no ids of records.
const PAYLOADS: [&str; 4] = ["data", "result", "results", "response"];

/// The value of `--records` for an object that is itself a record.
const ITSELF: &str = ".";
/// In a path, every member of an object.
pub const ANY: &str = "*";

/// The structure of a file's first object.
#[derive(Default)]
pub struct Outline {
    /// The object is complete, and nothing follows it.
    pub is_single: bool,
    is_geojson: bool,
    has_only_objects: bool,
    names: Vec<String>,
    places: Vec<Place>,
}

/// Where records may be.
struct Place {
    path: Vec<String>,
    kind: Kind,
    /// The names of its members look generated, so they are no fields.
    has_generated_ids: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A list of objects.
    List,
    /// So many objects under their ids.
    Keyed(u64),
    /// Objects with members in common, under names that may be those of fields.
    Alike,
}

/// What the members of an object have shown.
#[derive(Default)]
struct Shape {
    /// The first of their names, and of those in the first of them.
    names: Vec<String>,
    inner_names: Vec<String>,
    members: u64,
    /// Those that are objects, and no tagged values.
    objects: u64,
    /// Those whose names look like ids, and those of them that no person would write.
    ids: u64,
    generated_ids: u64,
    /// The lists of objects in them.
    lists: usize,
    are_alike: bool,
    /// The fewest and the most levels of ids in one of them.
    inner_levels: Option<(usize, usize)>,
    /// The levels of ids that lead from the object to records.
    levels: usize,
}

/// Where the records of a file are.
#[derive(Clone, Default)]
pub struct Wrapper {
    /// The names that lead to their list, or with a last [`ANY`] to each of them; empty if they are not inside an object.
    pub path: Vec<String>,
    /// They are GeoJSON features.
    pub has_features: bool,
    /// The value of `--records` for another reading, if an inferred collection takes the object itself.
    pub alternative: Option<String>,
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
    pub fn of(lines: &mut Lines, targets: &Targets) -> io::Result<Outline> {
        let mut outline = Outline::default();
        if token(lines)? == Some(b'{')
            && let Some(shape) = outline.add_object(lines, &mut Vec::new(), targets)?
        {
            outline.has_only_objects = shape.objects == shape.members;
            outline.is_single = token(lines)?.is_none();
        }
        Ok(outline)
    }

    /// The place that `--records` names.
    pub fn named(&self, records: &str) -> Wrapper {
        let is_meant = |place: &&Place| place.path.join(".") == records || fixed(&place.path).join(".") == records;
        self.wrapper_at(match self.places.iter().find(is_meant) {
            Some(known) => known.path.clone(),
            None if records == ITSELF => Vec::new(),
            None => records.split('.').map(str::to_owned).collect(),
        })
    }

    /// The only place that can hold the records, unless the object is itself one.
    ///
    /// # Errors
    /// When there are several readings.
    pub fn wrapper(&self, targets: &Targets) -> Result<Wrapper, InputError> {
        let has = |name: &str| self.names.iter().any(|known| known == name);
        let has_time = ["createdTime", "createTime"].into_iter().any(has);
        let is_list = |name: &str| self.places.iter().any(|place| place.kind == Kind::List && place.path == [name]);
        let has_fields = has("fields") && !is_list("fields");
        let is_document =
            has("_id") || has("@doc") || ((has("ref") || has("coll")) && has("ts")) || (has_fields && has_time);
        let places = self.likely_places();
        let are_fields = targets.known(self.names.iter().map(String::as_str)) == self.names.len();
        let may_be_record = places.iter().any(|place| match place.path[0].as_str() {
            ANY => are_fields,
            name => holds_objects(targets, name),
        });
        if is_document || (may_be_record && are_fields) {
            return Ok(Wrapper::default());
        }
        if !self.is_single {
            return Ok(self.pages().unwrap_or_default());
        }
        if self.is_geojson && has("features") {
            return Ok(self.named("features"));
        }
        let only = |is_meant: &dyn Fn(&Place) -> bool| {
            let mut meant = places.iter().filter(|place| is_meant(place));
            meant.next().filter(|_| meant.next().is_none())
        };
        let is_called = |place: &Place| fixed(&place.path).last().is_some_and(|name| targets.is_called(name));
        let found = only(&|place| matches!(place.kind, Kind::Keyed(_)) && is_called(place))
            .or_else(|| only(&|place| place.kind == Kind::List))
            .or_else(|| only(&|_| true).filter(|place| place.kind != Kind::Alike && self.has_only_objects));
        match found {
            Some(place) if !may_be_record => Ok(self.wrapper_at(place.path.clone())),
            _ if places.is_empty() => Ok(Wrapper::default()),
            _ if targets.is_placeholder() && self.may_be_values(&places) => {
                Ok(Wrapper { alternative: Some(places[0].path.join(".")), ..Wrapper::default() })
            }
            _ => Err(question(&places)),
        }
    }

    /// A phrase for the summary: where the records are, and what is left out.
    pub fn describe(&self, wrapper: &Wrapper) -> Option<String> {
        let (first, last) = (wrapper.path.first()?, wrapper.path.last()?);
        let is_keyed = last == ANY;
        let is_beside = |place: &&Place| is_keyed && !wrapper.path.starts_with(fixed(&place.path));
        let counted = |place: &Place| match place.kind {
            Kind::Keyed(count) => Some((place.path[0].clone(), format!("{} ({count})", fixed(&place.path).join(".")))),
            Kind::List | Kind::Alike => None,
        };
        let beside = Vec::from_iter(self.places.iter().filter(is_beside).filter_map(counted));
        let is_left_out = |name: &&String| {
            let is_counted = beside.iter().any(|(outer, _)| outer == *name);
            first != ANY && *name != first && !is_counted && !(wrapper.has_features && *name == "type")
        };
        let others = beside.iter().map(|(_, other)| other).chain(self.names.iter().filter(is_left_out));
        let mut others = Vec::from_iter(others.map(String::as_str));
        if others.len() > SHOWN_MAX {
            others.truncate(SHOWN_MAX);
            others.push("...");
        }
        let others = if others.is_empty() { String::new() } else { format!(", without {}", others.join(", ")) };
        let path = wrapper.path.join(".");
        Some(match (is_keyed, wrapper.has_features) {
            (true, _) => format!("the objects at \"{path}\", each with its key as its id{others}"),
            (false, true) => format!("the GeoJSON features of \"{path}\"{others}"),
            (false, false) => format!("the elements of \"{path}\"{others}"),
        })
    }

    /// The list of a file in which pages of Airtable or Firestore follow each other.
    fn pages(&self) -> Option<Wrapper> {
        let is_page = |names: &[&str; 2]| self.names.len() == 2 && self.names.iter().all(|it| names.contains(&&**it));
        let [list, _] = [["records", "offset"], ["documents", "nextPageToken"]].into_iter().find(is_page)?;
        self.places.iter().any(|place| place.kind == Kind::List && place.path == [list]).then(|| self.named(list))
    }

    /// The places, where objects that are merely alike count only if there is nothing but what they hold.
    fn likely_places(&self) -> Vec<&Place> {
        let (alike, mut others): (Vec<&Place>, Vec<&Place>) = self.places.iter().partition(|it| it.kind == Kind::Alike);
        if !self.has_only_objects {
            return others;
        }
        let is_payload = |place: &Place| place.kind == Kind::List && PAYLOADS.contains(&place.path[0].as_str());
        others
            .retain(|place| is_payload(place) || !alike.iter().any(|outer| place.path.starts_with(fixed(&outer.path))));
        // The outermost were closed last.
        if others.is_empty() { alike.into_iter().rev().collect() } else { others }
    }

    /// Whether the places are as likely to be values of one record: two addresses, or figures by year.
    fn may_be_values(&self, places: &[&Place]) -> bool {
        let is_value =
            |place: &&Place| place.kind == Kind::Alike || !(self.has_only_objects || place.has_generated_ids);
        self.places.iter().all(|place| place.kind != Kind::List) && places.iter().all(is_value)
    }

    fn wrapper_at(&self, path: Vec<String>) -> Wrapper {
        Wrapper { has_features: self.is_geojson && path == ["features"], path, alternative: None }
    }

    /// Reads an object. `None` if it is not complete.
    fn add_object(
        &mut self,
        lines: &mut Lines,
        path: &mut Vec<String>,
        targets: &Targets,
    ) -> io::Result<Option<Shape>> {
        let (mut shape, outside) = (Shape::default(), self.places.len());
        lines.byte()?;
        loop {
            let name = match member(lines)? {
                Member::Named(name) => name,
                Member::End => break,
                Member::Broken => return Ok(None),
            };
            if path.is_empty() && self.names.len() < NAMES_MAX {
                self.names.push(name.clone());
            }
            shape.add_name(&name);
            path.push(name);
            let is_complete = match token(lines)? {
                Some(b'{') if path.len() < DEPTH_MAX => {
                    self.add_object(lines, path, targets)?.map(|inner| shape.add_object(inner)).is_some()
                }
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
                return Ok(None);
            }
        }
        shape.lists = self.places[outside..].iter().filter(|place| place.kind == Kind::List).count();
        if let Some(kind) = shape.settle(path, targets) {
            // What lies inside the records is no place of its own.
            if kind != Kind::Alike {
                self.places.truncate(outside);
            }
            let steps = path.iter().cloned().chain(std::iter::repeat_n(ANY.to_owned(), shape.levels.max(1)));
            if path.is_empty() || self.places.len() < NAMES_MAX {
                self.places.push(Place { path: steps.collect(), kind, has_generated_ids: shape.generated_ids > 0 });
            }
        }
        Ok(Some(shape))
    }

    fn add_list(&mut self, lines: &mut Lines, path: &[String]) -> io::Result<bool> {
        lines.byte()?;
        // DynamoDB writes a list within an item as `"tags": {"L": [...]}`, and Firestore has it in an `arrayValue`.
        let is_attribute = matches!(path, [_, .., last] if last == "L") || path.iter().any(|name| name == "arrayValue");
        if token(lines)? == Some(b'{') && !is_attribute && self.places.len() < NAMES_MAX {
            self.places.push(Place { path: path.to_vec(), kind: Kind::List, has_generated_ids: false });
        }
        while token(lines)? != Some(b']') {
            if !value(lines, &mut Vec::new(), 0)? {
                return Ok(false);
            }
        }
        Ok(lines.byte()?.is_some())
    }
}

impl Shape {
    fn add_name(&mut self, name: &str) {
        let is_long = name.len() >= ID_BYTES_MIN && name.contains(|letter: char| letter.is_ascii_digit());
        let is_generated = is_long || name.starts_with('-');
        self.members += 1;
        self.generated_ids += u64::from(is_generated);
        self.ids += u64::from(is_generated || name.starts_with(|first: char| first.is_ascii_digit()));
        if self.names.len() < SHOWN_MAX {
            self.names.push(name.to_owned());
        }
    }

    fn add_object(&mut self, inner: Shape) {
        if matches!(&inner.names[..], [only] if is_tag(only)) {
            return;
        }
        self.objects += 1;
        let (fewest, most) = self.inner_levels.unwrap_or((inner.levels, inner.levels));
        self.inner_levels = Some((fewest.min(inner.levels), most.max(inner.levels)));
        self.are_alike |= inner.names.iter().any(|name| self.inner_names.contains(name));
        if self.inner_names.is_empty() {
            self.inner_names = inner.names;
        }
    }

    /// Decides whether the members of the object at `path` may be records.
    fn settle(&mut self, path: &[String], targets: &Targets) -> Option<Kind> {
        let (fewest, most) = self.inner_levels.filter(|_| self.objects == self.members)?;
        let is_called = path.last().is_some_and(|name| targets.is_called(name));
        let is_field = |name: &String| if is_called { targets.takes(name) } else { targets.has(name) };
        let may_wrap_list = self.lists == 1 && self.generated_ids == 0 && (self.members == 1 || self.ids == 0);
        match path {
            _ if mutant("import-takes-keyed-objects-for-one") => return None,
            [.., last] if last == COLLECTIONS => return None,
            [.., outer, _] if outer == COLLECTIONS => self.levels = 1,
            _ if may_wrap_list && !self.inner_names.iter().any(is_field) => return None,
            _ if self.ids * 2 >= self.members || (is_called && (self.are_alike || fewest > 0)) => {
                self.levels = fewest + 1;
            }
            _ => return (self.are_alike && most == 0).then_some(Kind::Alike),
        }
        Some(Kind::Keyed(self.members))
    }
}

/// Whether the only member of an object names the type of a value, as databases write it.
fn is_tag(name: &str) -> bool {
    const DYNAMO_DB: [&str; 10] = ["S", "N", "B", "BOOL", "NULL", "M", "L", "SS", "NS", "BS"];
    DYNAMO_DB.contains(&name) || name.starts_with(['$', '@']) || name.ends_with("Value")
}

/// A path up to its first [`ANY`].
fn fixed(path: &[String]) -> &[String] {
    &path[..path.iter().position(|step| step == ANY).unwrap_or(path.len())]
}

/// Whether a member of this name can have objects inside it, and still be a value of one record.
fn holds_objects(targets: &Targets, name: &str) -> bool {
    match targets.find(name) {
        Ok(Some(target)) => match &target.kind {
            CellType::List(one) => matches!(**one, CellType::Members(_) | CellType::Record(_) | CellType::Json),
            kind => matches!(kind, CellType::Members(_) | CellType::Json | CellType::Spatial),
        },
        Ok(None) => true,
        Err(_) => false,
    }
}

fn question(places: &[&Place]) -> InputError {
    let option = |place: &&Place| match place.kind {
        Kind::List => format!("--records {}", place.path.join(".")),
        Kind::Keyed(_) | Kind::Alike => format!("--records '{}'", place.path.join(".")),
    };
    let within = if places.iter().all(|place| place.kind == Kind::List) { "in a list" } else { "inside it" };
    let reason = format!(
        "The file is one object, and its records may be {within}: pass {}, or --records {ITSELF} if the object is one \
         record.",
        Vec::from_iter(places.iter().take(SHOWN_MAX).map(option)).join(" or ")
    );
    InputError::ambiguous("records", reason)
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
