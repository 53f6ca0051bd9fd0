//! Decodes a GraphQL request from a body or query string, with a specific error for each malformation.

use super::response::HttpError;
use poem::http::StatusCode;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use vivarium_schema::{Code, surrogate};

/// The members of a GraphQL-over-HTTP request, each of the right JSON type.
#[derive(Debug, PartialEq, Eq)]
pub struct Operation {
    /// The document; empty if only its hash was sent.
    pub query: String,
    /// The operation to run.
    pub operation_name: Option<String>,
    /// The variables as JSON text, if any.
    pub variables: Option<String>,
    /// `extensions.version: true`: the client cannot see headers.
    pub want_version: bool,
    /// `extensions.persistedQuery.sha256Hash`.
    pub hash: Option<String>,
    /// `extensions.ifPreview`.
    pub if_preview: Option<String>,
}

/// The raw members of the body, untyped so that an error can name the wrong one.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Members<'a> {
    #[serde(borrow)]
    query: Option<&'a RawValue>,
    #[serde(borrow)]
    operation_name: Option<&'a RawValue>,
    #[serde(borrow)]
    variables: Option<&'a RawValue>,
    #[serde(borrow)]
    extensions: Option<&'a RawValue>,
}

/// The parameters of a GET, all text.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Parameters {
    query: Option<String>,
    operation_name: Option<String>,
    variables: Option<String>,
    extensions: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Extensions {
    persisted_query: Option<PersistedQuery>,
    version: Option<bool>,
    #[serde(deserialize_with = "preview_token")]
    if_preview: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PersistedQuery {
    version: Option<u32>,
    sha256_hash: Option<String>,
}

impl Operation {
    /// Reads the body of a POST.
    ///
    /// # Errors
    /// A refusal with status 400 that names the member that is wrong.
    pub fn from_body(body: &[u8]) -> Result<Operation, HttpError> {
        match body.iter().find(|byte| !byte.is_ascii_whitespace()) {
            None => return Err(wrong("The body is empty. Send {\"query\": \"...\"} as JSON.")),
            Some(b'[') => {
                return Err(wrong(
                    "Batches are served only over HTTP, as one list of objects, and their results are returned only as \
                     JSON.",
                ));
            }
            Some(b'{') => {}
            Some(_) => return Err(wrong("The body must be a JSON object with a \"query\".")),
        }
        let members: Members<'_> = serde_json::from_slice(body).map_err(|error| {
            let example = r#"{"query": "{ __typename }"}"#;
            wrong(format!("The body is not a GraphQL request in JSON: {error}. Send an object such as {example}."))
        })?;
        let extensions = members.extensions.map(|raw| object("extensions", raw.get())).transpose()?;
        let (want_version, hash, if_preview) = read_extensions(extensions)?;
        let query = members.query.map(|query| string("query", query)).transpose()?;
        Ok(Operation {
            query: query.or(hash.as_ref().map(|_| String::new())).ok_or_else(missing_query)?,
            hash,
            operation_name: name(members.operation_name.map(|raw| string("operationName", raw)).transpose()?),
            variables: members.variables.map(|raw| object("variables", raw.get()).map(str::to_owned)).transpose()?,
            want_version,
            if_preview,
        })
    }

    /// Reads the query string of a GET.
    ///
    /// # Errors
    /// As [`Operation::from_body`].
    pub fn from_request(request: &poem::Request) -> Result<Operation, HttpError> {
        let parameters: Parameters =
            request.params().map_err(|error| wrong(format!("The query string is invalid: {error}.")))?;
        let extensions = json_parameter("extensions", parameters.extensions)?;
        let (want_version, hash, if_preview) = read_extensions(extensions.as_deref())?;
        let query = parameters.query.filter(|query| !query.is_empty());
        Ok(Operation {
            query: query.or(hash.as_ref().map(|_| String::new())).ok_or_else(missing_query)?,
            hash,
            operation_name: name(parameters.operation_name),
            variables: json_parameter("variables", parameters.variables)?,
            want_version,
            if_preview,
        })
    }

    /// For a transport without persisted queries.
    ///
    /// # Errors
    /// `PERSISTED_QUERY_NOT_SUPPORTED` if the operation has a hash.
    pub fn without_hash(self) -> Result<Operation, HttpError> {
        if self.hash.is_some() { Err(persisted_query_not_supported()) } else { Ok(self) }
    }
}

impl From<Operation> for vivarium_schema::Request {
    fn from(Operation { query, operation_name, variables, want_version, if_preview, .. }: Operation) -> Self {
        Self { query, operation_name, variables, want_version, if_preview, ..Self::default() }
    }
}

fn wrong(message: impl Into<Cow<'static, str>>) -> HttpError {
    HttpError::new(StatusCode::BAD_REQUEST, Code::BadUserInput, message)
}

fn missing_query() -> HttpError {
    wrong(r#"The parameter "query" is missing. Send a GraphQL document in it, as in {"query": "{ __typename }"}."#)
}

/// Clients without an operation name send an empty one.
fn name(name: Option<String>) -> Option<String> {
    name.filter(|name| !name.is_empty())
}

fn string(member: &str, raw: &RawValue) -> Result<String, HttpError> {
    if !raw.get().starts_with('"') {
        return Err(wrong(format!("\"{member}\" must be a string.")));
    }
    serde_json::from_str(raw.get()).map_err(|error| match surrogate::has_lone_surrogate(raw.get()) {
        true => wrong(format!("\"{member}\" {}.", surrogate::HALF)),
        false => wrong(format!("\"{member}\" is not a JSON string: {error}.")),
    })
}

fn object<'a>(member: &str, raw: &'a str) -> Result<&'a str, HttpError> {
    if raw.starts_with('{') { Ok(raw) } else { Err(wrong(format!("\"{member}\" must be a JSON object."))) }
}

/// Parses a parameter that holds a JSON object; `null` is the same as absent.
fn json_parameter(name: &str, text: Option<String>) -> Result<Option<String>, HttpError> {
    let Some(text) = text.filter(|text| !text.is_empty()) else { return Ok(None) };
    let raw: &RawValue = serde_json::from_str(&text)
        .map_err(|error| wrong(format!("The parameter \"{name}\" is not JSON: {error}.")))?;
    if raw.get() == "null" {
        return Ok(None);
    }
    object(name, raw.get()).map(|object| Some(object.to_owned()))
}

/// Whether the version is wanted, the hash of a persisted query, and the token of a preview.
fn read_extensions(extensions: Option<&str>) -> Result<(bool, Option<String>, Option<String>), HttpError> {
    let Some(text) = extensions.filter(|text| *text != "{}") else { return Ok((false, None, None)) };
    let extensions: Extensions =
        serde_json::from_str(text).map_err(|error| wrong(format!("\"extensions\" is invalid: {error}.")))?;
    let hash = match extensions.persisted_query {
        None => None,
        Some(PersistedQuery { version: Some(1), sha256_hash: Some(hash) }) => Some(hash),
        Some(_) => return Err(persisted_query_not_supported()),
    };
    Ok((extensions.version.unwrap_or(false), hash, extensions.if_preview))
}

/// A null is a token that the client has lost, so it must not lift the condition.
fn preview_token<'de, D: serde::Deserializer<'de>>(token: D) -> Result<Option<String>, D::Error> {
    let message = "to commit without a check leave ifPreview out, or else send the token of a preview in place of null";
    Option::<String>::deserialize(token)?.map(Some).ok_or_else(|| serde::de::Error::custom(message))
}

/// Apollo clients match this exact message, and then send full queries.
fn persisted_query_not_supported() -> HttpError {
    HttpError::new(StatusCode::BAD_REQUEST, Code::PersistedQueryNotSupported, "PersistedQueryNotSupported")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(body: &str) -> String {
        let refusal = Operation::from_body(body.as_bytes()).unwrap_err();
        assert_eq!(refusal.status, StatusCode::BAD_REQUEST, "{body}");
        refusal.message.into_owned()
    }

    #[test]
    fn a_whole_request_is_read() {
        let body = r#" {"query":"query Q { \u0061 }","operationName":"Q","variables":{"a": [1, {"b": 1.10}]},"extensions":{"version":true},"other":1}"#;
        let operation = Operation::from_body(body.as_bytes()).unwrap();
        assert_eq!(operation.query, "query Q { a }");
        assert_eq!(operation.operation_name.as_deref(), Some("Q"));
        assert_eq!(operation.variables.as_deref(), Some(r#"{"a": [1, {"b": 1.10}]}"#));
        assert!(operation.want_version);
    }

    #[test]
    fn nulls_are_as_if_absent() {
        let operation =
            Operation::from_body(br#"{"query":"{a}","operationName":null,"variables":null,"extensions":null}"#)
                .unwrap();
        assert_eq!(
            operation,
            Operation {
                query: "{a}".into(),
                operation_name: None,
                variables: None,
                want_version: false,
                hash: None,
                if_preview: None
            }
        );
    }

    #[test]
    fn errors_name_the_malformed_member() {
        assert!(refused("").contains("empty"));
        assert!(refused("  ").contains("empty"));
        assert!(refused("[{\"query\":\"{a}\"}]").contains("Batches"));
        assert!(refused("\"query\"").contains("JSON object"));
        assert!(refused("{\"query\": \"not closed").contains("line 1"));
        assert!(refused("{} {}").contains("trailing"));
        assert!(refused("{}").contains("\"query\" is missing"));
        assert!(refused("{\"query\":null}").contains("\"query\" is missing"));
        assert!(refused("{\"query\":\"{a}\",\"query\":\"{b}\"}").contains("duplicate"));
        for value in ["{\"a\":1}", "0", "false", "[\"a\"]"] {
            assert!(refused(&format!("{{\"query\":{value}}}")).contains("\"query\" must be a string"));
            assert!(
                refused(&format!("{{\"query\":\"{{a}}\",\"operationName\":{value}}}")).contains("\"operationName\"")
            );
        }
        for value in ["\"text\"", "0", "false", "[\"a\"]"] {
            for member in ["variables", "extensions"] {
                let message = refused(&format!("{{\"query\":\"{{a}}\",\"{member}\":{value}}}"));
                assert!(message.contains(&format!("\"{member}\" must be a JSON object")), "{message}");
            }
        }
        assert!(refused("{\"query\":\"{ a(text: \\\"\\ud83d\\\") }\"}").contains("half of a character"));
        assert!(Operation::from_body(b"{\"query\":\"\xff\"}").is_err());
    }

    #[test]
    fn deep_json_is_no_danger() {
        let deep =
            format!("{{\"query\":\"{{a}}\",\"variables\":{}1{}}}", "{\"a\":".repeat(100_000), "}".repeat(100_000));
        assert!(Operation::from_body(deep.as_bytes()).is_ok(), "carried as text; the database bounds its depth");
        assert!(Operation::from_body("[".repeat(500_000).as_bytes()).is_err());
        assert!(Operation::from_body(format!("{{\"extensions\":{}", "[".repeat(500_000)).as_bytes()).is_err());
    }

    #[test]
    fn a_hash_stands_for_the_query_where_it_is_supported() {
        let read = |version: u32| {
            let extensions = format!(r#"{{"persistedQuery":{{"version":{version},"sha256Hash":"00"}}}}"#);
            Operation::from_body(format!(r#"{{"extensions":{extensions}}}"#).as_bytes())
        };
        assert_eq!(read(1).unwrap().hash.as_deref(), Some("00"));
        for refused in [read(2), read(1).and_then(Operation::without_hash)] {
            assert_eq!(refused.unwrap_err().code, Code::PersistedQueryNotSupported);
        }
    }

    #[test]
    fn a_get_is_read_from_its_query_string() {
        let get = |query: &str| {
            Operation::from_request(&poem::Request::builder().uri_str(format!("/graphql?{query}")).finish())
        };
        let operation = get("query=%7Ba%7D&variables=%7B%22a%22%3A1%7D&operationName=&extensions=null").unwrap();
        assert_eq!(operation.query, "{a}");
        assert_eq!(operation.variables.as_deref(), Some("{\"a\":1}"));
        assert_eq!(operation.operation_name, None);
        assert!(get("").is_err());
        assert!(get("query=").is_err());
        assert!(get("query=a&variables=1").is_err());
        assert!(get("query=a&variables=%7B").is_err());
        assert!(get("query=a&query=b").is_err());
    }
}
