//! The query string of a request. Invariant: a parameter is used or refused, never ignored.

use crate::http::credential::percent_decode;
use crate::http::response::HttpError;
use poem::http::StatusCode;
use serde_json::{Map, Value};
use vivarium_schema::{Code, did_you_mean, percent_encode};

/// Twice the limit of common proxies.
const BYTES_MAX: usize = 16 << 10;
pub const PARAMETERS_MAX: usize = 100;
/// The steps of a dotted path. It bounds the recursion over paths.
const STEPS_MAX: usize = 10;

/// Parameter names that are never filters.
pub const RESERVED: [&str; 13] = [
    "where",
    "filter",
    "orderBy",
    "first",
    "after",
    "last",
    "before",
    "offset",
    "totalCount",
    "fields",
    "consistency",
    "maxStaleness",
    "maxAffected",
];

/// Not reserved: a field of this name keeps its filter.
pub const SEARCH: &str = "search";

/// Decoded names and values, in the order given. No name is repeated.
#[derive(Clone, Debug, Default)]
pub struct Parameters(Vec<(String, String)>);

impl Parameters {
    /// Decodes a query string.
    ///
    /// # Errors
    /// 400 or 414.
    pub fn parse(query: &str) -> Result<Parameters, HttpError> {
        if query.len() > BYTES_MAX {
            let message = format!("The query string is longer than {BYTES_MAX} bytes. Shorten it, or use GraphQL.");
            return Err(HttpError::new(StatusCode::URI_TOO_LONG, Code::BadUserInput, message));
        }
        let mut parameters = Parameters::default();
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let [name, value] = [name, value].map(|text| percent_decode(&text.replace('+', " ")));
            let (name, value) = name
                .zip(value)
                .ok_or_else(|| HttpError::bad_request("The query string must be percent-encoded UTF-8."))?;
            if parameters.get(&name).is_some() {
                return Err(invalid(&name, "is given twice. Separate the values of a list with commas."));
            }
            if parameters.0.len() == PARAMETERS_MAX {
                return Err(HttpError::bad_request(format!("There are more than {PARAMETERS_MAX} parameters.")));
            }
            parameters.0.push((name, value));
        }
        Ok(parameters)
    }

    /// Adds the members of a body. Strings stand for themselves, other values for their JSON, and null for nothing.
    ///
    /// # Errors
    /// 400.
    pub fn extend(&mut self, members: Map<String, Value>) -> Result<(), HttpError> {
        if self.0.len() + members.len() > PARAMETERS_MAX {
            return Err(HttpError::bad_request(format!("There are more than {PARAMETERS_MAX} parameters.")));
        }
        for (name, value) in members {
            match value {
                _ if self.get(&name).is_some() => {
                    return Err(invalid(&name, "is in the query string and in the body."));
                }
                Value::Null if RESERVED.contains(&name.as_str()) || name == SEARCH => {}
                Value::Null => return Err(invalid(&name, "is null. Test for null with isNull.")),
                Value::String(text) => self.0.push((name, text)),
                value => self.0.push((name, value.to_string())),
            }
        }
        Ok(())
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.iter().find(|(given, _)| *given == name).map(|(_, value)| value)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub fn without(&self, name: &str) -> Parameters {
        Parameters(self.0.iter().filter(|(given, _)| given != name).cloned().collect())
    }

    /// The parameters that are not [`RESERVED`].
    pub fn filters(&self) -> impl Iterator<Item = (&str, &str)> {
        self.iter().filter(|(name, _)| !RESERVED.contains(name))
    }

    /// Refuses all parameters but these. Filters count as `where`.
    ///
    /// # Errors
    /// 400, with the first other parameter.
    pub fn allow_only(&self, allowed: &[&str]) -> Result<(), HttpError> {
        let is_allowed = |name: &str| allowed.contains(&if RESERVED.contains(&name) { name } else { "where" });
        let Some((name, _)) = self.iter().find(|(name, _)| !is_allowed(name)) else { return Ok(()) };
        let taken = if allowed.is_empty() { "none".to_owned() } else { allowed.join(", ") };
        let meant = did_you_mean(name, allowed.iter().copied());
        Err(invalid(name, &format!("is not supported by this request, which accepts {taken}.{meant}")))
    }
}

/// A query string in which everything but unreserved characters is escaped.
pub fn encode<'a>(parameters: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let encoded = |text: &str| percent_encode(text.as_bytes());
    Vec::from_iter(parameters.map(|(name, value)| format!("{}={}", encoded(name), encoded(value)))).join("&")
}

/// Splits a parameter's dotted path into steps.
///
/// # Errors
/// 400 for an empty step, or too many.
pub fn steps<'a>(parameter: &str, path: &'a str) -> Result<Vec<&'a str>, HttpError> {
    let steps: Vec<&str> = path.split('.').take(STEPS_MAX + 1).collect();
    if steps.len() > STEPS_MAX {
        return Err(invalid(parameter, &format!("has a path of more than {STEPS_MAX} steps.")));
    }
    if steps.contains(&"") {
        return Err(invalid(parameter, "contains an empty name."));
    }
    Ok(steps)
}

/// 400 for a parameter. `predicate` ends the sentence that begins with its name.
pub fn invalid(name: &str, predicate: &str) -> HttpError {
    let mut refusal = HttpError::bad_request(format!("The parameter {name} {predicate}"));
    refusal.extra.insert("parameter", name.into());
    refusal
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn what_is_encoded_is_decoded(given in proptest::collection::btree_map(".{0,9}", ".{0,9}", 0..5)) {
            let pairs = || given.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            let parsed = Parameters::parse(&encode(pairs())).unwrap();
            prop_assert_eq!(Vec::from_iter(parsed.iter()), Vec::from_iter(pairs()));
        }
    }
}
