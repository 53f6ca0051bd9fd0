//! The part `map` of a multipart request, which says where in the variables each file belongs.

use crate::http::response::HttpError;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use vivarium_schema::file::FILES_MAX;
use vivarium_schema::{PathItem, untrusted_json};

/// More than a mutation has records with the same file.
const PLACES_MAX: usize = 1_000;

/// The variables of an operation, while its files arrive.
pub struct FileMap {
    /// As the client has sent them. A tree can take 160 times as much, and the operation builds one of its own.
    text: String,
    /// The places of each part that has yet to come.
    awaited: BTreeMap<String, Vec<Place>>,
    /// The description of each file that has come, with its places.
    arrived: Vec<(Value, Vec<Place>)>,
}

/// A path within the variables.
type Place = Vec<PathItem>;

impl FileMap {
    /// Checks that each place has a null of its own.
    pub fn new(variables: Option<&str>, map: &[u8]) -> Result<FileMap, HttpError> {
        let paths: BTreeMap<String, Vec<String>> = serde_json::from_slice(map)
            .map_err(|_| HttpError::bad_request(r#"The part "map" must be JSON like {"0": ["variables.file"]}."#))?;
        if paths.len() > FILES_MAX || paths.values().map(Vec::len).sum::<usize>() > PLACES_MAX {
            let message = format!(
                "One mutation has at most {FILES_MAX} files, in {PLACES_MAX} places. Send the others in another."
            );
            return Err(HttpError::bad_request(message));
        }
        let text = variables.unwrap_or("{}").to_owned();
        let mut variables: Value = untrusted_json::from_str(&text)
            .map_err(|error| HttpError::bad_request(format!("The variables are not valid JSON: {error}.")))?;
        let mut awaited = BTreeMap::new();
        for (part, paths) in paths {
            if paths.is_empty() {
                return Err(HttpError::bad_request(format!("The map has no place for the file \"{part:.40}\".")));
            }
            let places = paths.iter().map(|path| reserve(&mut variables, path)).collect::<Result<Vec<_>, _>>()?;
            awaited.insert(part, places);
        }
        Ok(FileMap { text, awaited, arrived: Vec::new() })
    }

    /// The places of all files that have yet to come.
    pub fn places(&self) -> Vec<Vec<PathItem>> {
        self.awaited.values().flatten().cloned().collect()
    }

    /// The name of a part that has yet to come.
    pub fn missing(&self) -> Option<&str> {
        self.awaited.keys().next().map(String::as_str)
    }

    pub fn awaits(&self, part: &str) -> bool {
        self.awaited.contains_key(part)
    }

    /// Keeps the description of a part's file for its places.
    pub fn fill(&mut self, part: &str, upload: &Value) {
        let places = self.awaited.remove(part).unwrap_or_default();
        self.arrived.push((upload.clone(), places));
    }

    /// The variables as JSON text, with a placeholder for each file that has yet to come.
    pub fn variables(&self) -> String {
        let mut variables: Value = untrusted_json::from_str(&self.text).expect("the text was parsed before");
        let mut put = |value: &Value, places: &[Place]| {
            for place in places {
                let found = place.iter().try_fold(&mut variables, step);
                *found.expect("each place has a null of its own") = value.clone();
            }
        };
        for places in self.awaited.values() {
            put(&json!({}), places);
        }
        for (upload, places) in &self.arrived {
            put(upload, places);
        }
        variables.to_string()
    }
}

/// Replaces the null at a path like `variables.files.0`, so that no other path can name it.
fn reserve(variables: &mut Value, path: &str) -> Result<Place, HttpError> {
    let wrong = || {
        HttpError::bad_request(format!(
            "The map has the path \"{path:.80}\", but the operation has no null there. A path is like variables.file."
        ))
    };
    let mut value = variables;
    let mut place = Vec::new();
    for name in path.strip_prefix("variables.").ok_or_else(wrong)?.split('.') {
        let item = match name.parse() {
            Ok(index) if value.is_array() => PathItem::Index(index),
            _ => PathItem::Name(name.to_owned()),
        };
        value = step(value, &item).ok_or_else(wrong)?;
        place.push(item);
    }
    if !value.is_null() {
        return Err(wrong());
    }
    *value = json!({});
    Ok(place)
}

fn step<'v>(value: &'v mut Value, item: &PathItem) -> Option<&'v mut Value> {
    match item {
        PathItem::Name(name) => value.get_mut(name.as_str()),
        PathItem::Index(index) => value.get_mut(*index),
    }
}
