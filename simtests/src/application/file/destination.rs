//! `@destination`: how a destination answers, and in which collection it records the requests that it accepts.

use super::directive::{self, Use};
use super::source::{Error, Position};
use super::variable::template;
use serde_json::{Map, Value as Json};
use std::time::Duration;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Collection, Field, FieldKind, Scalar};
use vivarium_schema::database::{Outgoing, Reply};

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/// In an answer, this text stands for the request's `Idempotency-Key`.
const KEY: &str = "$key";
/// In an answer, this and a name stand for a value of the request.
const OF_REQUEST: &str = "$request.";

/// The longest work on a request. It is within the default timeout of a destination.
const TAKES_MS_MAX: u64 = 60_000;

/// The requests to a destination that one `@destination` is about.
#[derive(Clone, Debug)]
pub struct Route {
    /// As in `tx.send`.
    pub destination: String,
    /// Where it is declared.
    pub position: Position,
    /// Where accepted requests are recorded.
    pub collection: Option<Collection>,
    /// The usual answer comes first. Without any, it is 200 with the request's body.
    pub answers: Vec<Answer>,
    /// It acts only once for each `Idempotency-Key`.
    pub obeys_keys: bool,
    method: Option<String>,
    path: Option<String>,
}

/// One of `answers`.
#[derive(Clone, Debug)]
pub struct Answer {
    status: u16,
    json: Option<Json>,
    headers: Vec<(String, String)>,
    /// How long the destination works on the request.
    pub takes: Duration,
}

impl Route {
    /// `owner` is the type that has the directive.
    pub(super) fn compile(used: Use<'_>, owner: Option<&str>, catalog: &Catalog) -> Result<Route, Error> {
        let collection = owner.map(|name| {
            let found = catalog.collections.iter().find(|collection| collection.name == name).cloned();
            found.ok_or_else(|| used.error("", format!("{name} records requests, so it needs @collection too.")))
        });
        let method = used.text("method").map(str::to_ascii_uppercase);
        if method.as_deref().is_some_and(|method| !METHODS.contains(&method)) {
            return Err(used.error("method", format!("`method` is one of {}.", METHODS.join(", "))));
        }
        let path = used.text("path").map(str::to_owned);
        if path.as_deref().is_some_and(|path| !path.starts_with('/') || path.contains('?')) {
            return Err(used.error("path", "`path` begins with a slash and has no query, as in \"/orders/{order}\"."));
        }
        let given = used.given("answers").and_then(|answers| answers.as_list()).unwrap_or_default();
        let answers = given.iter().map(|answer| {
            let usage = "A response has a status from 200 to 599, and may have json, headers as [{ name, value }], and \
                         takesMs up to 60000.";
            Answer::parse(&template(answer)).ok_or_else(|| used.source.error(answer.location(), usage))
        });
        Ok(Route {
            destination: used.text("name").expect("the argument is required").to_owned(),
            position: used.error("", "").position,
            collection: collection.transpose()?,
            answers: answers.collect::<Result<_, _>>()?,
            obeys_keys: directive::argument(Some(used), "destination", "keys").to_bool() == Some(true),
            method,
            path,
        })
    }

    /// Where it is declared, as `file:line`.
    pub fn location(&self) -> String {
        format!("{}:{}", self.position.file, self.position.line)
    }

    /// The values in the body, the query and the path of a request, if it is one of this route.
    pub fn values(&self, request: &Outgoing) -> Option<Map<String, Json>> {
        if request.destination != self.destination || self.method.as_ref().is_some_and(|it| *it != request.method) {
            return None;
        }
        let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
        let mut values = Map::from_iter(pairs(query));
        let body = request.body.as_deref().unwrap_or_default();
        match serde_json::from_str(body) {
            Ok(Json::Object(members)) => flatten("", &members, &mut values),
            Ok(_) => {}
            Err(_) => values.extend(pairs(body)),
        }
        let Some(pattern) = &self.path else { return Some(values) };
        if pattern.split('/').count() != path.split('/').count() {
            return None;
        }
        for (wanted, segment) in pattern.split('/').zip(path.split('/')) {
            match wanted.strip_prefix('{').and_then(|name| name.strip_suffix('}')) {
                Some(name) => values.extend([(name.to_owned(), decode(segment).into())]),
                None if wanted == segment => {}
                None => return None,
            }
        }
        Some(values)
    }

    /// The fields of its collection that only a request can fill.
    pub fn expected_fields(&self) -> impl Iterator<Item = &str> {
        let is_expected = |field: &&Field| {
            let is_generated = field.computed.is_some() || field.updated_at || field.auto_increment.is_some();
            let is_value = matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_));
            is_value && field.name != "id" && field.default.is_none() && !is_generated
        };
        let fields = self.collection.iter().flat_map(|collection| &collection.fields);
        fields.filter(is_expected).map(|field| field.name.as_str())
    }

    /// The mutation that records a request with these values, and its variables.
    pub fn recording(&self, values: &Map<String, Json>) -> Option<(String, Json)> {
        let collection = self.collection.as_ref()?;
        let member = |field: &Field| Some((field.name.clone(), fitted(field, values.get(&field.name)?)));
        let fields = collection.fields.iter().filter(|field| field.name != "id" && field.computed.is_none());
        let data: Map<String, Json> = fields.filter_map(member).collect();
        let name = collection.create_field();
        let input = collection.create_type();
        let mutation = format!("mutation ($data: {input}!) {{ {name}(data: $data) {{ commit {{ version }} }} }}");
        Some((mutation, serde_json::json!({ "data": data })))
    }
}

impl Answer {
    /// The reply to a request with this key and these values.
    pub fn to(&self, key: &str, values: &Map<String, Json>) -> Reply {
        let body = self.json.as_ref().map(|json| filled(json, key, values).to_string()).unwrap_or_default();
        Reply { headers: self.headers.clone(), ..Reply::new(self.status, body) }
    }

    fn parse(given: &Json) -> Option<Answer> {
        let is_known =
            given.as_object()?.keys().all(|name| ["status", "json", "headers", "takesMs"].contains(&&**name));
        let status = u16::try_from(given["status"].as_u64()?).ok()?;
        let header = |it: &Json| Some((it["name"].as_str()?.to_ascii_lowercase(), it["value"].as_str()?.to_owned()));
        let headers =
            given.get("headers").map_or(Some(Vec::new()), |all| all.as_array()?.iter().map(header).collect())?;
        let takes_ms = given.get("takesMs").map_or(Some(0), Json::as_u64).filter(|ms| *ms <= TAKES_MS_MAX)?;
        let answer =
            Answer { status, json: given.get("json").cloned(), headers, takes: Duration::from_millis(takes_ms) };
        (is_known && (200..600).contains(&status)).then_some(answer)
    }
}

fn filled(json: &Json, key: &str, values: &Map<String, Json>) -> Json {
    match json {
        Json::String(text) if text == KEY => key.into(),
        Json::String(text) => match text.strip_prefix(OF_REQUEST) {
            Some(name) => values.get(name).cloned().unwrap_or_default(),
            None => json.clone(),
        },
        Json::Array(items) => items.iter().map(|item| filled(item, key, values)).collect(),
        Json::Object(members) => members.iter().map(|(name, it)| (name.clone(), filled(it, key, values))).collect(),
        _ => json.clone(),
    }
}

/// A member `b` of a member `a` is also named `a_b`.
fn flatten(prefix: &str, members: &Map<String, Json>, values: &mut Map<String, Json>) {
    for (name, value) in members {
        if let Json::Object(inner) = value {
            flatten(&format!("{prefix}{name}_"), inner, values);
        }
        values.insert(format!("{prefix}{name}"), value.clone());
    }
}

/// The pairs of a form or a query. `a[b]` is named `a_b`.
fn pairs(text: &str) -> impl Iterator<Item = (String, Json)> {
    let named = |(name, value): (&str, &str)| (decode(name).replace('[', "_").replace(']', ""), decode(value).into());
    text.split('&').filter_map(|pair| pair.split_once('=')).map(named)
}

fn decode(text: &str) -> String {
    String::from_utf8_lossy(&vivarium_schema::percent_decode(text)).into_owned()
}

/// Forms and paths have only text.
fn fitted(field: &Field, value: &Json) -> Json {
    match (field.kind, value) {
        (FieldKind::Scalar(Scalar::Int | Scalar::Float | Scalar::Boolean), Json::String(text)) => {
            serde_json::from_str(text).unwrap_or_else(|_| value.clone())
        }
        _ => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Application, Source};
    use super::*;
    use serde_json::json;

    const BILL: &str = "type Bill @collection { id: ID! n: Int }\n";
    const REFUND: &str = r#"type Refund @collection
@destination(name: "pay", method: "post", path: "/orders/{order}/refunds", answers: [
  { status: 201, json: { id: "$key", of: ["$request.order"] } }, { status: 402 }
]) { id: ID! order: String! cents: Int! meta_by: String }
extend schema @destination(name: "mail") @destination(name: "sms")
query All { refunds { totalCount } }"#;

    fn source(name: &str, text: &str) -> Source {
        Source { name: name.into(), text: text.into() }
    }

    fn parse(text: &str) -> Result<Application, String> {
        Application::parse(&[source("s", BILL), source("w", text)]).map_err(|errors| errors.to_string())
    }

    fn post(path: &str, body: &str) -> Outgoing {
        let destination = "pay".into();
        let method = "POST".into();
        Outgoing { destination, method, path: path.into(), body: Some(body.into()), ..Outgoing::default() }
    }

    #[test]
    fn a_request_is_recorded_from_its_path_and_its_json_or_form() {
        let application = parse(REFUND).unwrap();
        assert!(application.routes.len() == 3 && !application.schema.contains("destination"));
        let route = &application.routes[0];
        for body in [r#"{"cents":5,"meta":{"by":"a b"},"id":"x"}"#, "cents=5&meta%5Bby%5D=a%20b"] {
            let values = route.values(&post("/orders/o%2F1/refunds?x=1", body)).unwrap();
            let (_, variables) = route.recording(&values).unwrap();
            assert_eq!(variables, json!({ "data": { "order": "o/1", "cents": 5, "meta_by": "a b" } }));
            let [first, second] = [0, 1].map(|nth| route.answers[nth].to("k", &values));
            assert_eq!((first.status, first.body), (201, br#"{"id":"k","of":["o/1"]}"#.to_vec()));
            assert_eq!((second.status, second.body), (402, Vec::new()));
        }
        let (mutation, _) = route.recording(&Map::new()).unwrap();
        assert!(parse(&format!("{REFUND} {mutation}")).is_ok(), "{mutation}");
        let others = [
            post("/orders/1", ""),
            post("/orders/1/charges", ""),
            Outgoing { method: "PUT".into(), ..post("/orders/1/refunds", "") },
        ];
        assert!(others.iter().all(|request| route.values(request).is_none()));
    }

    #[test]
    fn a_migration_keeps_the_collection_of_a_destination() {
        let application = parse(REFUND).unwrap();
        for next in [BILL, "type Refund @collection @destination(name: \"pay\") { id: ID! cents: Int! }"] {
            let sdl = application.migration(&source("next", next)).unwrap();
            assert!(sdl.matches("type Refund").count() == 1 && !sdl.contains("destination"), "{sdl}");
        }
    }

    #[test]
    fn mistakes_are_named_with_their_place() {
        let cases = [
            ("Refund @collection", "Refund", "w:2:1: Refund records requests, so it needs @collection too."),
            ("402", "99", "w:3:66: A response has a status"),
            ("status: 402", "status: 402, body: 1", "w:3:66: A response has a status"),
            ("status: 402", "status: 402, takesMs: 60001", "w:3:66: A response has a status"),
            ("status: 402", "status: 402, headers: [{ name: \"a\" }]", "w:3:66: A response has a status"),
            ("\"post\"", "\"send\"", "w:2:35: `method` is one of"),
            ("\"/orders", "\"orders", "w:2:49: `path` begins with a slash"),
            ("name: \"sms\"", "nam: \"sms\"", "w:5:55: @destination has no argument nam"),
        ];
        for (old, new, wanted) in cases {
            let text = REFUND.replace(old, new);
            let error = parse(&text).map(drop).unwrap_err();
            assert!(error.starts_with(wanted), "{error}");
        }
    }
}
