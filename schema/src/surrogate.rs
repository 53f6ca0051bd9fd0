//! Detects and replaces lone UTF-16 surrogates in JSON. JavaScript produces them when a string is cut inside an emoji: `\uD83D`
//! without its `\uDE80`.

use crate::{PathItem, untrusted_json};
use serde_json::Value;
use std::borrow::Cow;

/// The message fragment for a lone surrogate.
pub const HALF: &str = "holds half of a character, as JavaScript's slice leaves it where it cuts an emoji: cut between \
                        characters (Intl.Segmenter, Array.from), or send text.toWellFormed()";

/// Replaces a lone surrogate: two Unicode noncharacters, which real text does not contain.
const MARK: &str = "\u{FFFF}\u{FFFE}";

/// The path of the first lone surrogate; `None` if there is none, or the JSON is invalid for another reason.
#[doc(hidden)]
pub fn find(json: &str) -> Option<Vec<PathItem>> {
    let marked: Value = untrusted_json::from_str(&replaced(json, MARK)?).ok()?;
    let mut path = Vec::new();
    is_below(&marked, &mut path).then_some(path)
}

/// Whether a JSON text contains a lone surrogate.
pub fn has_lone_surrogate(json: &str) -> bool {
    replaced(json, MARK).is_some()
}

/// A JSON text with U+FFFD for each lone surrogate, as JavaScript's `toWellFormed` has it.
pub(crate) fn well_formed(json: &str) -> Cow<'_, str> {
    replaced(json, "\u{FFFD}").map_or(Cow::Borrowed(json), Cow::Owned)
}

/// The text with each lone surrogate replaced by `mark`; `None` if there is none.
fn replaced(json: &str, mark: &str) -> Option<String> {
    let (mut marked, mut copied, mut at) = (String::new(), 0, 0);
    while let Some(found) = json[at..].find('\\') {
        let start = at + found;
        let unit = unit(json, start);
        let pair =
            matches!(unit, Some(0xD800..=0xDBFF)) && matches!(self::unit(json, start + 6), Some(0xDC00..=0xDFFF));
        at = start
            + match unit {
                Some(_) if pair => 12,
                Some(_) => 6,
                // The backslash and the escaped character, which may be multi-byte in invalid JSON.
                None => 1 + json[start + 1..].chars().next().map_or(0, char::len_utf8),
            };
        if matches!(unit, Some(0xD800..=0xDFFF)) && !pair {
            marked.push_str(&json[copied..start]);
            marked.push_str(mark);
            copied = at;
        }
    }
    (copied > 0).then(|| marked + &json[copied..])
}

/// The escaped UTF-16 unit at an offset.
fn unit(json: &str, at: usize) -> Option<u32> {
    let digits = json.get(at..at + 6)?.strip_prefix("\\u")?;
    digits.bytes().all(|byte| byte.is_ascii_hexdigit()).then(|| u32::from_str_radix(digits, 16).ok())?
}

fn is_below(value: &Value, path: &mut Vec<PathItem>) -> bool {
    let mut inspect = |item: PathItem, is_here: bool, value: &Value| {
        path.push(item);
        let found = is_here || is_below(value, path);
        if !found {
            path.pop();
        }
        found
    };
    match value {
        Value::String(text) => text.contains(MARK),
        Value::Array(elements) => {
            elements.iter().enumerate().any(|(at, element)| inspect(PathItem::Index(at), false, element))
        }
        Value::Object(fields) => fields
            .iter()
            .any(|(name, value)| inspect(PathItem::Name(name.replace(MARK, "\u{FFFD}")), name.contains(MARK), value)),
        _ => false,
    }
}
