//! Generates the SDL for surveyed files. A name that the importer would not match by itself is kept in `@table` or
//! `@column`.

use super::hint::Note;
use super::names::{camel_case, singular};
use super::survey::FileSurvey;
use super::values::{Form, Values};
use crate::read::cell::normalize_name;
use crate::read::fauna;
use serde_json::json;
use std::collections::BTreeSet;
use std::fmt::Write;
use vivarium_catalog::catalog::{Scalar, capitalize};
use vivarium_catalog::{Catalog, sdl};

/// The names that filters use.
const RESERVED: [&str; 4] = ["and", "or", "not", "isNull"];
/// Suffixes to try on a collection's type names, in order, until no name clashes.
const SUFFIXES: [&str; 4] = ["", "Record", "Row", "Entry"];

/// Whether the importer would treat a column title as the record's own id.
pub fn is_id(title: &str) -> bool {
    normalize_name(title) == "id"
}

/// A collection that reads the columns with these titles as strings.
pub fn texts(titles: &[String]) -> Catalog {
    let field = |(at, title): (usize, &String)| format!("surveyed{at}: String {}", column(title));
    let fields = Vec::from_iter(titles.iter().enumerate().map(field)).join(" ");
    let declared =
        |fields: &str| sdl::declare(&format!("type Row @collection {{ id: ID! {fields} surveyed: Int }}"), None);
    // If `@column` cannot hold a title, fall back to no fields; the reader then refuses the unmatched title.
    declared(&fields).or_else(|_| declared("")).expect("a collection with a plain field is valid")
}

/// The type declarations for a survey, valid when appended to `earlier`, and their comments.
///
/// # Errors
/// The validation error for the last names that were tried.
pub fn declare(survey: &FileSurvey, earlier: &str) -> Result<(String, Vec<Note>), String> {
    let mut reason = String::new();
    for suffix in SUFFIXES {
        let mut notes = Vec::new();
        let types = collection(survey, suffix, &mut notes);
        match sdl::declare(&format!("{earlier}{types}"), None) {
            Ok(_) => return Ok((types, notes)),
            Err(errors) => reason = errors.into_iter().map(|error| error.message).next().unwrap_or_default(),
        }
    }
    Err(reason)
}

fn collection(survey: &FileSurvey, suffix: &str, notes: &mut Vec<Note>) -> String {
    let name = singular(&capitalize(&camel_case(&survey.stem, "row"))) + suffix;
    let (one, many) = sdl::root_fields(&name);
    let mut head = format!("type {name} @collection");
    if one == many {
        write!(head, "(plural: \"{many}List\")").expect("a string takes everything");
    }
    let is_found = [&one, &many].into_iter().any(|root| normalize_name(root) == normalize_name(&survey.stem));
    let mut table = Vec::from_iter((!is_found).then(|| format!("name: {}", json!(survey.stem))));
    let (mut body, mut embedded) = ("  id: ID!\n".to_owned(), String::new());
    let mut taken = BTreeSet::new();
    let titles = Vec::from_iter(survey.columns.iter().map(|(title, _)| normalize_name(title)));
    let is_sole_id = titles.iter().filter(|title| *title == "id").count() == 1;
    for (at, (title, values)) in survey.columns.iter().enumerate() {
        let wanted = if is_id(title) { id_field(survey, &one) } else { camel_case(title, "field") };
        let is_free = |field: &String| {
            let is_title = survey.columns.iter().any(|(other, _)| other == field && other != title);
            !is_title && !RESERVED.contains(&field.as_str()) && field != "id" && taken.insert(field.clone())
        };
        let mut names = std::iter::once(wanted.clone()).chain((2..).map(|number| format!("{wanted}{number}")));
        let field = names.find(is_free).expect("numbers do not end");
        // `place_city` could also be the member `city` of `place`.
        let is_near = |(other, (_, values)): (usize, &(String, Values))| {
            other != at
                && (titles[other] == titles[at]
                    || (matches!(values.form, Form::Object(_)) && titles[at].starts_with(&titles[other])))
        };
        let is_found = field == *title
            || (normalize_name(&field) == titles[at] && !survey.columns.iter().enumerate().any(is_near));
        let mut ty =
            field_type(values, survey.rows, &format!("{name}{}{suffix}", capitalize(&field)), &mut embedded, notes);
        if survey.has_expiring && title == fauna::TTL && values.scalar() == Some(Scalar::DateTime) {
            write!(head, " @ttl(field: \"{field}\")").expect("a string takes everything");
        }
        if (is_sole_id || title == "_id")
            && survey.is_key(title)
            && ["Int!", "BigInt!", "String!", "UUID!"].contains(&ty.as_str())
        {
            table.push(format!("key: \"{field}\""));
            ty += " @unique";
        }
        let column = if is_found { String::new() } else { format!(" {}", column(title)) };
        writeln!(body, "{}  {field}: {ty}{column}", comment(&field, values, notes)).expect("a string takes everything");
    }
    let table = if table.is_empty() { String::new() } else { format!(" @table({})", table.join(", ")) };
    format!("{}{head}{table} {{\n{body}}}\n\n{embedded}", introduction(survey, notes))
}

/// The field for a column `id`, which leaves its usual name to a column such as `account_id`.
fn id_field(survey: &FileSurvey, singular: &str) -> String {
    let usual = format!("{singular}Id");
    let is_taken = survey.columns.iter().any(|(title, _)| camel_case(title, "field") == usual);
    if is_taken { "sourceId".to_owned() } else { usual }
}

/// The comments above a type: what the records are, and what is left out.
fn introduction(survey: &FileSurvey, notes: &mut Vec<Note>) -> String {
    let mut lines = Vec::new();
    if let Some(place) = &survey.place {
        lines.push(Note::new(format!("The records are {place}.")));
        let advice = "If the whole object is one record, pass --records . (also to import).";
        lines.push(Note::proposing(advice, &["records"]));
    }
    if let Some(path) = &survey.alternative {
        let advice = format!("The file is one record. If it holds several, pass --records '{path}' (also to import).");
        lines.push(Note::proposing(advice, &["records"]));
    }
    lines.extend(survey.origin.map(|origin| Note::new(format!("The records are {origin}."))));
    if !survey.left_out.is_empty() {
        let names = Vec::from_iter(survey.left_out.iter().cloned()).join(", ");
        lines.push(Note::new(format!("An import leaves out: {names}.")));
    }

    for line in &mut lines {
        line.text = line.text.replace(char::is_control, " ");
    }
    let comments = String::from_iter(lines.iter().map(|line| format!("# {}\n", line.text)));
    notes.extend(lines);
    comments
}

/// The field type for values seen in `of` rows, objects or elements. An embedded type is appended to `embedded`.
fn field_type(values: &Values, of: u64, name: &str, embedded: &mut String, notes: &mut Vec<Note>) -> String {
    let ty = match (&values.form, values.scalar()) {
        (_, Some(scalar)) => scalar.name().to_owned(),
        (Form::List(elements, _), _) if elements.scalar().is_some_and(Scalar::is_spatial) => Scalar::Json.name().into(),
        (Form::List(elements, count), _) if is_typed(elements) && !matches!(elements.form, Form::List(..)) => {
            format!("[{}]", field_type(elements, *count, name, embedded, notes))
        }
        (Form::Object(members), _) if is_typed(values) => {
            let mut inner = String::new();
            let field = |(member, own): &(String, Values)| {
                let ty = field_type(own, values.count, &format!("{name}{}", capitalize(member)), &mut inner, notes);
                format!("{}  {member}: {ty}\n", comment(member, own, notes))
            };
            let fields: String = members.iter().map(field).collect();
            write!(embedded, "type {name} {{\n{fields}}}\n\n{inner}").expect("a string takes everything");
            name.to_owned()
        }
        _ => Scalar::Json.name().to_owned(),
    };
    if values.count == of && of > 0 { ty + "!" } else { ty }
}

/// Whether values have a type other than `JSON`. The members of an embedded value are not renamed.
fn is_typed(values: &Values) -> bool {
    let is_name = |name: &str| {
        name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
            && !RESERVED.contains(&name)
    };
    match &values.form {
        Form::Object(members) => !members.is_empty() && members.iter().all(|(name, _)| is_name(name)),
        form => !matches!(form, Form::Mixed),
    }
}

/// The comment line above a field, or nothing. It is also added to `notes`.
fn comment(field: &str, values: &Values, notes: &mut Vec<Note>) -> String {
    let is_text = values.scalar() == Some(Scalar::String);
    let hint = values.hint.as_deref().cloned().or_else(|| values.notations.hint()).filter(|_| is_text);

    let amounts = values.currency.filter(|_| !is_text).map(|currency| format!("Amounts in {currency}."));
    let heights = "Points with a height. They can be a GeoPoint, which keeps no height.";
    let remark = amounts.or(values.are_points_with_heights().then(|| heights.to_owned()));
    let remark = remark.or(values.referred().map(|name| format!("The ids of references to {}.", json!(name))));
    let remark = remark.or(values.are_json_cells().then(|| "Cells with JSON. They can be JSON, or a list.".to_owned()));
    let remark = remark.or(matches!(values.form, Form::Unknown).then(|| "The files have no value for it.".to_owned()));

    let Some(note) = hint.or(remark.map(Note::new)) else { return String::new() };
    let line = format!("  # {}\n", note.text);
    notes.push(Note { field: Some(field.to_owned()), is_text, ..note });
    line
}

/// A JSON string is also a valid GraphQL string.
fn column(title: &str) -> String {
    format!("@column(name: {})", json!(title))
}
