//! Compares a response with the expected one, which has placeholders for cursors, overflows and standard deviations.

use crate::model::query::CURSOR;
use crate::print::document::RequestText;
use crate::server::Server;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use vivarium_oracle::aggregate::{OVERFLOW, is_near};

/// A response that differs from the model's.
pub struct Mismatch {
    pub by: &'static str,
    pub text: RequestText,
    pub expected: String,
    pub found: String,
    pub plan: String,
    /// The code of the error, where there is one.
    pub refused: Option<String>,
}

pub async fn compare(
    server: &Server,
    text: RequestText,
    expected: &Json,
    seen: &mut BTreeMap<String, String>,
) -> Option<Mismatch> {
    let mut answer = server.ask(&text).await;
    if has_only_expected_overflows(&answer, expected) {
        substitute_placeholders(expected, &mut answer["data"], seen);
        // Compare as text, because field order matters.
        let (found, wanted) = (answer["data"].to_string(), expected.to_string());
        if found == wanted {
            return None;
        }
    }
    let found = match answer.get("errors") {
        Some(errors) => format!("{errors} {}", answer["data"]),
        None => answer["data"].to_string(),
    };
    let plan = server.explain(&text).await;
    let refused = answer["errors"][0]["extensions"]["code"].as_str().map(str::to_owned);
    Some(Mismatch { by: server.name, text, expected: expected.to_string(), found, plan, refused })
}

/// Whether the response's errors are exactly the expected overflows.
fn has_only_expected_overflows(answer: &Json, expected: &Json) -> bool {
    let errors = answer["errors"].as_array().map_or(&[][..], Vec::as_slice);
    let known = |error: &Json| error["message"].as_str().is_some_and(|message| message.contains("has too many digits"));
    let mark = json!(OVERFLOW).to_string();
    errors.iter().all(known) && expected.to_string().matches(&mark).count() == errors.len()
}

/// Replaces cursors and overflows by their placeholders. A record must always have the same cursor in one order.
pub fn substitute_placeholders(expected: &Json, found: &mut Json, seen: &mut BTreeMap<String, String>) {
    match (expected, found) {
        (Json::String(expected), Json::String(found)) if expected.starts_with(CURSOR) => {
            let known = seen.entry(expected.clone()).or_insert_with(|| found.clone());
            if known == found {
                found.clone_from(expected);
            }
        }
        (Json::String(expected), found @ Json::Null) if expected == OVERFLOW => *found = json!(expected),
        (Json::String(expected), found) if found.as_f64().is_some_and(|number| is_near(expected, number)) => {
            *found = json!(expected);
        }
        (Json::Array(expected), Json::Array(found)) => {
            expected.iter().zip(found).for_each(|(expected, found)| substitute_placeholders(expected, found, seen));
        }
        (Json::Object(expected), Json::Object(found)) => {
            for (name, expected) in expected {
                if let Some(found) = found.get_mut(name) {
                    substitute_placeholders(expected, found, seen);
                }
            }
        }
        _ => {}
    }
}
