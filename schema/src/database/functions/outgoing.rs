//! The HTTP request of a `tx.send`.
//!
//! Invariant: appended to the URL of its destination, its path stays below that URL; no header can end early.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/// They frame or route a request, or the sender sets them.
const RESERVED_HEADERS: [&str; 12] = [
    "accept-encoding",
    "connection",
    "content-length",
    "expect",
    "host",
    "idempotency-key",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "vivarium-signature",
];
/// For the path, and for all headers together: what servers commonly accept.
const HEAD_BYTES_MAX: usize = 8 << 10;

/// A request to a destination of the node's configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outgoing {
    /// The destination's name.
    pub destination: String,
    /// In capitals.
    pub method: String,
    /// Empty, or from `/` or `?` on.
    pub path: String,
    /// With names in lower case, and with the type of the body.
    pub headers: Vec<(String, String)>,
    /// JSON, or a form.
    pub body: Option<String>,
}

/// The second argument of `tx.send`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object like { json: ... }")]
pub(super) struct SendOptions<'a> {
    method: Option<String>,
    path: Option<String>,
    headers: Option<Map<String, Value>>,
    #[serde(borrow)]
    json: Option<&'a RawValue>,
    form: Option<Map<String, Value>>,
    pub(super) then: Option<String>,
    #[serde(borrow)]
    pub(super) context: Option<&'a RawValue>,
}

impl Outgoing {
    /// # Errors
    /// A message fragment for the function's author.
    pub(super) fn new(destination: String, options: &SendOptions<'_>) -> Result<Outgoing, String> {
        let method = options.method.as_deref().unwrap_or("POST").to_ascii_uppercase();
        if !METHODS.contains(&method.as_str()) {
            return Err(format!("method is one of {}", METHODS.join(", ")));
        }
        let (content_type, body) = match (options.json, &options.form) {
            (None, None) => (None, None),
            _ if method == "GET" => return Err("a GET request has no body".to_owned()),
            (Some(json), None) => (Some("application/json"), Some(json.get().to_owned())),
            (None, Some(form)) => (Some("application/x-www-form-urlencoded"), Some(encode_form(form)?)),
            (Some(_), Some(_)) => return Err("give json or form, not both".to_owned()),
        };
        let mut headers = options.headers.iter().flatten().map(header).collect::<Result<Vec<_>, _>>()?;
        if headers.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > HEAD_BYTES_MAX {
            return Err(format!("the headers take more than {HEAD_BYTES_MAX} bytes"));
        }
        let content_type = content_type.filter(|_| headers.iter().all(|(name, _)| name != "content-type"));
        headers.extend(content_type.map(|value| ("content-type".to_owned(), value.to_owned())));
        Ok(Outgoing { destination, method, path: path(options.path.as_deref().unwrap_or_default())?, headers, body })
    }
}

fn path(given: &str) -> Result<String, String> {
    if given.len() > HEAD_BYTES_MAX {
        return Err(format!("path has more than {HEAD_BYTES_MAX} bytes"));
    }
    if !given.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~!$&'()*+,;=:@/?%[]".contains(&byte)) {
        return Err("path has a character that a URL cannot have: use encodeURIComponent for its parts".to_owned());
    }
    // Servers differ in what they decode before they resolve "..", and in how often.
    let mut decoded = given.split('?').next().unwrap_or_default().to_ascii_lowercase();
    while decoded.contains("%25") {
        decoded = decoded.replace("%25", "%");
    }
    let decoded = decoded.replace("%2e", ".").replace("%2f", "/").replace("%5c", "/").replace("%3b", ";");
    let is_url = given.starts_with("//") || given.split(['/', '?']).next().is_some_and(|first| first.ends_with(':'));
    if is_url || decoded.split(['/', ';']).any(|segment| segment == "..") {
        return Err("path must stay below the URL of the destination".to_owned());
    }
    Ok(if given.is_empty() || given.starts_with(['/', '?']) { given.to_owned() } else { format!("/{given}") })
}

fn header((name, value): (&String, &Value)) -> Result<(String, String), String> {
    let name = name.to_ascii_lowercase();
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)) {
        return Err(format!("{name:?} is not the name of a header"));
    }
    if RESERVED_HEADERS.contains(&name.as_str()) || name.starts_with("proxy-") {
        return Err(format!("the header {name} is set by the server"));
    }
    match text(value).filter(|text| text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic())) {
        Some(value) => Ok((name, value)),
        None => Err(format!("the header {name} must be one line of ASCII")),
    }
}

fn encode_form(form: &Map<String, Value>) -> Result<String, String> {
    let encode = |text: &str| -> String {
        let one = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        };
        text.bytes().map(one).collect()
    };
    let mut pairs = Vec::new();
    for (name, value) in form {
        for value in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
            let value = text(value)
                .ok_or_else(|| format!("form.{name} must be a string, a number, a boolean or an array of them"))?;
            pairs.push(format!("{}={}", encode(name), encode(&value)));
        }
    }
    Ok(pairs.join("&"))
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(options: &str) -> Result<Outgoing, String> {
        Outgoing::new("to".to_owned(), &serde_json::from_str(options).map_err(|error| error.to_string())?)
    }

    #[test]
    fn a_path_stays_below_its_destination() {
        let leaving = [
            "..",
            "/a/../b",
            "/%2E%2e/b",
            "/..%2fb",
            "/..;/b",
            "/%252e%252e/",
            "//host",
            "https://host",
            "/a\\b",
            "/a b",
            "/#",
            "/\n",
        ];
        assert_eq!(Vec::from_iter(leaving.into_iter().filter(|given| path(given).is_ok())), [""; 0]);
        let staying =
            [("", ""), ("a/b..c", "/a/b..c"), ("@host", "/@host"), (".host", "/.host"), ("?to=../a", "?to=../a")];
        assert_eq!(staying.map(|(given, _)| path(given).unwrap()), staying.map(|(_, sent)| sent));
    }

    #[test]
    fn a_header_cannot_end_early_or_reroute() {
        for headers in
            [r#"{"a":"b\r\nc: d"}"#, r#"{"a\n":"b"}"#, r#"{"Host":"b"}"#, r#"{"a":null}"#, r#"{"Idempotency-Key":"b"}"#]
        {
            assert!(request(&format!(r#"{{"headers":{headers}}}"#)).is_err(), "{headers}");
        }
    }

    #[test]
    fn a_form_is_encoded() {
        let sent = request(r#"{"form":{"a[b]":"ä &=","c":[1,true]}}"#).unwrap();
        assert_eq!(sent.body.unwrap(), "a%5Bb%5D=%C3%A4%20%26%3D&c=1&c=true");
        assert!(request(r#"{"body":"a"}"#).unwrap_err().contains("unknown field `body`"));
    }
}
