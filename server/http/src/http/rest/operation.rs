//! Translates a REST request to a GraphQL operation of the caller's API.
//!
//! Invariant: all client input is passed in variables. The document contains only names from the catalog.

use super::filter::{self, Filter, Origin, typed};
use super::input::{self, Converter, Write};
use super::key::{self, key_field};
use super::parameters::{SEARCH, invalid};
use super::request::{Precondition, RestRequest, parse, parse_object, wrong_method};
use super::selection::{self, PAGE_INFO};
use super::shape::{Offers, listed_relations};
use crate::http::response::HttpError;
use poem::http::Method;
use serde_json::{Map, Value, json};
use vivarium_schema::catalog::{Collection, Field, Scalar};
use vivarium_schema::database::VersionedRecord;
use vivarium_schema::{Catalog, Code, GlobalId, did_you_mean};

/// Selected first in a single record, for its `ETag`, and stripped from the response.
const VERSION_SELECTION: &str = VersionedRecord::SELECTION;

pub const LIST_PARAMETERS: [&str; 12] = [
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
];

/// The action that one operation performs for a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Action {
    List,
    ListRelated,
    Get,
    Create,
    Update,
    /// `PUT` of an existing record.
    Replace,
    /// `PUT` of a new record.
    Insert,
    Delete,
    UpdateMany,
    DeleteMany,
}

/// A GraphQL operation. Its root field has the alias `created` if it creates records, else `result`.
pub struct Operation {
    pub query: String,
    pub variables: String,
    /// The parameters that `where` was built from.
    pub origins: Vec<Origin>,
}

/// A request with its target collection.
pub struct Target<'a> {
    catalog: &'a Catalog,
    pub collection: &'a Collection,
    request: &'a RestRequest,
    pub offers: Offers,
}

/// A builder for an operation. Each variable is named after its argument.
#[derive(Default)]
struct Builder {
    declarations: Vec<String>,
    arguments: Vec<String>,
    directive: String,
    variables: Map<String, Value>,
    origins: Vec<Origin>,
}

impl<'a> Target<'a> {
    /// Finds the collection.
    ///
    /// # Errors
    /// 404, whether the collection does not exist or the caller has no access to it.
    pub fn of(catalog: &'a Catalog, request: &'a RestRequest) -> Result<Target<'a>, HttpError> {
        let offered = || catalog.collections.iter().filter(|collection| Offers::of(collection).any());
        let Some(collection) = offered().find(|collection| collection.plural == request.plural) else {
            let advice = match (offered().next(), catalog.is_restricted) {
                (Some(_), _) => did_you_mean(&request.plural, offered().map(|each| each.plural.as_str())),
                (None, true) => {
                    " No access rule grants this caller any collection: sign in, or send a key that has access.".into()
                }
                (None, false) => " Declare one with POST /collections, or with `vivarium schema apply FILE`.".into(),
            };
            return Err(HttpError::of(Code::NotFound, format!("There is no collection {}.{advice}", request.plural)));
        };
        Ok(Target { catalog, collection, request, offers: Offers::of(collection) })
    }

    /// The action for this method and path.
    ///
    /// # Errors
    /// 405 if the collection does not offer it to the caller.
    pub fn action(&self) -> Result<Action, HttpError> {
        let (offers, request) = (self.offers, self.request);
        if request.relation.is_some() {
            self.relation()?;
            return if request.method == Method::GET {
                Ok(Action::ListRelated)
            } else {
                Err(wrong_method("GET, HEAD"))
            };
        }
        let only_creates = request.method == Method::PUT && request.precondition()? == Precondition::Absent;
        let (put, puts) = if only_creates { (Action::Insert, offers.create) } else { (Action::Replace, offers.update) };
        let methods = match request.id {
            None => [
                (Method::GET, Action::List, offers.list),
                (Method::POST, Action::Create, offers.create),
                (Method::PATCH, Action::UpdateMany, offers.update),
                (Method::DELETE, Action::DeleteMany, offers.delete),
            ],
            Some(_) => [
                (Method::GET, Action::Get, offers.get),
                (Method::PUT, put, puts),
                (Method::PATCH, Action::Update, offers.update),
                (Method::DELETE, Action::Delete, offers.delete),
            ],
        };
        let offered = || methods.iter().filter(|(.., is_offered)| *is_offered);
        offered().find(|(method, ..)| *method == request.method).map(|(_, action, _)| *action).ok_or_else(|| {
            let names = offered().map(|(method, ..)| if method == Method::GET { "GET, HEAD" } else { method.as_str() });
            wrong_method(&Vec::from_iter(names).join(", "))
        })
    }

    /// The operation for an action.
    ///
    /// # Errors
    /// 400; 404 for an id that is invalid for the collection.
    pub fn translate(&self, action: Action) -> Result<Operation, HttpError> {
        self.request.parameters.allow_only(match action {
            Action::List | Action::ListRelated => &LIST_PARAMETERS,
            Action::Get => &["fields", "consistency", "maxStaleness"],
            Action::Create | Action::Update | Action::Replace | Action::Insert if self.offers.reads() => &["fields"],
            Action::UpdateMany | Action::DeleteMany => &["where", "filter", "maxAffected"],
            _ => &[],
        })?;
        match action {
            Action::List => self.list(),
            Action::ListRelated => self.list_related(),
            Action::Get => self.get(),
            Action::Create => self.create(),
            Action::Insert => self.insert(),
            Action::Update | Action::Replace | Action::Delete => self.write_one(action),
            Action::UpdateMany | Action::DeleteMany => self.write_many(action),
        }
    }

    fn list(&self) -> Result<Operation, HttpError> {
        let mut builder = self.reader()?;
        let selection = self.page(self.collection, &mut builder)?;
        Ok(builder.finish("query", "result", &self.collection.plural, &selection))
    }

    fn list_related(&self) -> Result<Operation, HttpError> {
        let ((field, target), mut builder) = (self.relation()?, self.reader()?);
        let page = self.page(target, &mut builder)?;
        let arguments = parenthesized(std::mem::take(&mut builder.arguments));
        self.by(&mut builder)?;
        let selection = format!("related: {}{arguments} {{ {page} }}", field.name);
        Ok(builder.finish("query", "result", &self.collection.singular, &selection))
    }

    fn relation(&self) -> Result<(&'a Field, &'a Collection), HttpError> {
        let name = self.request.relation.as_deref().unwrap_or_default();
        listed_relations(self.catalog, self.collection).find(|(field, _)| field.name == name).ok_or_else(|| {
            let message = format!(
                "{} has no to-many relation named {name}. Choose other fields with ?fields=.",
                self.collection.name
            );
            HttpError::of(Code::NotFound, message)
        })
    }

    /// Adds the arguments of a connection, and returns its selection.
    fn page(&self, collection: &Collection, builder: &mut Builder) -> Result<String, HttpError> {
        let parameters = &self.request.parameters;
        let search = parameters.get(SEARCH).filter(|_| filter::takes_search(self.catalog, collection));
        let others = search.map(|_| parameters.without(SEARCH));
        if let Some(filter) = Filter::of(self.catalog, collection, others.as_ref().unwrap_or(parameters))? {
            builder.filter(collection, filter);
        }
        if let Some(members) = search.and(self.request.search.as_ref()) {
            builder.search(&collection.name, members)?;
        } else if let Some(text) = search {
            builder.variable(SEARCH, "String!", text.into());
            builder.arguments.push(format!("search: {{ text: ${SEARCH} }}"));
        }
        let mut edges = Vec::from_iter(search.map(|_| "score"));
        let near = search.and(self.request.search.as_ref()).and_then(|members| members.get("near"));
        let mut has_distance = near.is_some_and(|near| !near.is_null());
        if let Some(text) = parameters.get("orderBy") {
            let order = filter::order(text)?;
            has_distance |= filter::has_distance(self.catalog, collection, &order);
            builder.argument("orderBy", &format!("[{}!]", collection.order_type()), order);
        }
        edges.extend(has_distance.then_some("distance"));
        let (number, cursor) = (Scalar::Int, Scalar::String);
        for (name, scalar) in
            [("first", number), ("after", cursor), ("last", number), ("before", cursor), ("offset", number)]
        {
            if let Some(text) = parameters.get(name) {
                builder.argument(name, scalar.name(), typed(scalar, text));
            }
        }
        let count = match parameters.get("totalCount") {
            None | Some("false") => "",
            Some("true") => " totalCount",
            Some(_) => return Err(invalid("totalCount", "must be true or false.")),
        };
        let record = selection::of(self.catalog, collection, parameters.get("fields"))?;
        let edges = if edges.is_empty() { String::new() } else { format!(" edges {{ {} }}", edges.join(" ")) };
        Ok(format!("nodes {{ {record} }} {PAGE_INFO}{count}{edges}"))
    }

    fn get(&self) -> Result<Operation, HttpError> {
        let mut builder = self.reader()?;
        let selection = format!("{VERSION_SELECTION} {}", self.selection()?);
        self.by(&mut builder)?;
        Ok(builder.finish("query", "result", &self.collection.singular, &selection))
    }

    fn create(&self) -> Result<Operation, HttpError> {
        self.request.precondition()?;
        let mut body: Value = parse(&self.request.body)?;
        self.converter().create(&mut body)?;
        if !body.is_array() {
            return self.create_one(body);
        }
        let (collection, mut builder) = (self.collection, Builder::default());
        builder.argument("data", &format!("[{}!]!", collection.create_type()), body);
        let payload = self.payload(|selection| format!("records: {} {{ {selection} }}", collection.plural))?;
        Ok(builder.finish("mutation", "created", &collection.create_many_field(), &payload))
    }

    fn insert(&self) -> Result<Operation, HttpError> {
        let mut data = self.whole(Write::Create)?;
        let (name, value) = self.key()?;
        data.insert(name.to_owned(), value);
        self.create_one(data.into())
    }

    fn create_one(&self, data: Value) -> Result<Operation, HttpError> {
        let mut builder = Builder::default();
        builder.argument("data", &format!("{}!", self.collection.create_type()), data);
        Ok(builder.finish("mutation", "created", &self.collection.create_field(), &self.record_payload()?))
    }

    fn write_one(&self, action: Action) -> Result<Operation, HttpError> {
        let (collection, mut builder) = (self.collection, Builder::default());
        if let Precondition::Version(version) = self.request.precondition()? {
            builder.argument("ifVersion", "CommitVersion", format!("{:016}", version.0).into());
        }
        self.by(&mut builder)?;
        match action {
            Action::Delete => return Ok(builder.finish("mutation", "result", &collection.delete_field(), "deletedId")),
            Action::Replace => {
                let data = self.whole(Write::Update)?;
                builder.argument("data", &collection.update_type(), data.into());
            }
            _ => self.patch(&mut builder)?,
        }
        Ok(builder.finish("mutation", "result", &collection.update_field(), &self.record_payload()?))
    }

    fn write_many(&self, action: Action) -> Result<Operation, HttpError> {
        let (collection, parameters, mut builder) = (self.collection, &self.request.parameters, Builder::default());
        self.request.precondition()?;
        if action == Action::UpdateMany && self.request.body.trim_ascii_start().starts_with(b"[") {
            return Err(HttpError::bad_request(
                "PATCH does not take a list of records. Send each to its own path, or send one object with a filter to \
                 make the same change to all that match.",
            ));
        }
        let filter = Filter::of(self.catalog, collection, parameters)?.ok_or_else(|| {
            HttpError::bad_request("A write of many records needs a filter. For all of them, send id.isNull=false.")
        })?;
        builder.filter(collection, filter);
        if let Some(text) = parameters.get("maxAffected") {
            builder.argument("maxAffected", "Int!", typed(Scalar::Int, text));
        }
        let field = if action == Action::UpdateMany {
            self.patch(&mut builder)?;
            collection.update_many_field()
        } else {
            collection.delete_many_field()
        };
        Ok(builder.finish("mutation", "result", &field, "affectedCount"))
    }

    fn patch(&self, builder: &mut Builder) -> Result<(), HttpError> {
        let (data, merge) = self.converter().patch(self.object()?)?;
        if !data.is_empty() {
            builder.argument("data", &self.collection.update_type(), data.into());
        }
        if !merge.is_empty() {
            builder.argument("merge", &self.collection.merge_type(), merge.into());
        }
        Ok(())
    }

    /// The beginning of a query, with its `@consistency`.
    fn reader(&self) -> Result<Builder, HttpError> {
        let (parameters, mut builder) = (&self.request.parameters, Builder::default());
        let directive = match (parameters.get("consistency").unwrap_or("strong"), parameters.get("maxStaleness")) {
            ("strong", None) => "",
            ("snapshot", None) => " @consistency(level: SNAPSHOT)",
            ("stale", None) => " @consistency(level: STALE)",
            ("stale", Some(age)) => {
                builder.variable("maxStaleness", "Duration", age.into());
                " @consistency(level: STALE, maxStaleness: $maxStaleness)"
            }
            ("strong" | "snapshot", Some(_)) => return Err(invalid("maxStaleness", "needs consistency=stale.")),
            _ => return Err(invalid("consistency", "must be strong, stale or snapshot.")),
        };
        directive.clone_into(&mut builder.directive);
        Ok(builder)
    }

    fn by(&self, builder: &mut Builder) -> Result<(), HttpError> {
        let (name, value) = self.key()?;
        builder.argument("by", &format!("{}!", self.collection.key_type()), json!({ name: value }));
        Ok(())
    }

    /// The key field in the path, unless the path has an id.
    pub fn path_field(&self) -> Option<&'a Field> {
        key_field(self.collection).filter(|_| self.request.id.as_deref().is_some_and(|text| !self.is_own_id(text)))
    }

    fn is_own_id(&self, text: &str) -> bool {
        GlobalId::parse(text).is_some_and(|id| id.collection == self.collection.id)
    }

    /// The field that identifies the record in the path (`id` or the key), and its value.
    fn key(&self) -> Result<(&'a str, Value), HttpError> {
        let (name, text) = (&self.collection.name, self.request.id.as_deref().unwrap_or_default());
        match self.path_field() {
            Some(field) => key::parse(self.catalog, field, text)
                .map(|value| (field.name.as_str(), value))
                .ok_or_else(|| missing_record(name, format!("No {name} can have this {}.", field.name))),
            None if self.is_own_id(text) => Ok(("id", text.into())),
            None => {
                let message =
                    format!("This is not an id of {name}. The server generates ids; use a filter for other keys.");
                Err(missing_record(name, message))
            }
        }
    }

    /// The body, without the id that the path has already.
    fn object(&self) -> Result<Map<String, Value>, HttpError> {
        let mut body: Map<String, Value> = parse_object(&self.request.body)?;
        match (&self.request.id, body.shift_remove("id")) {
            (_, None) => Ok(body),
            (Some(id), Some(given)) if given == **id => Ok(body),
            // `PUT` accepts the output of `GET`, and ignores fields that the server sets.
            _ if self.request.method == Method::PUT && self.path_field().is_some() => Ok(body),
            _ => Err(input::invalid("id", "An id cannot be changed: omit it, or send the id in the path.".into())),
        }
    }

    /// The body of a `PUT` as an input, without the key that the path has already.
    fn whole(&self, write: Write) -> Result<Map<String, Value>, HttpError> {
        let mut body = self.object()?;
        let Some(field) = self.path_field() else { return self.converter().whole(body, write) };
        let (name, value) = self.key()?;
        let given = body.entry(name).or_insert_with(|| value.clone());
        if !key::is_same(self.catalog, field, given, &value) {
            return Err(input::invalid(name, format!("The path has a different {name}. Use PATCH to change a key.")));
        }
        let mut data = self.converter().whole(body, write)?;
        data.shift_remove(name);
        Ok(data)
    }

    fn record_payload(&self) -> Result<String, HttpError> {
        self.payload(|selection| format!("record: {} {{ {VERSION_SELECTION} {selection} }}", self.collection.singular))
    }

    fn payload(&self, records: impl FnOnce(String) -> String) -> Result<String, HttpError> {
        let selection = self.selection()?;
        let is_minimal = self.request.prefers_minimal || !self.offers.reads();
        Ok(if is_minimal { "commit { version }".to_owned() } else { records(selection) })
    }

    fn selection(&self) -> Result<String, HttpError> {
        selection::of(self.catalog, self.collection, self.request.parameters.get("fields"))
    }

    fn converter(&self) -> Converter<'a> {
        Converter { catalog: self.catalog, collection: self.collection }
    }
}

impl Builder {
    fn variable(&mut self, name: &str, type_name: &str, value: Value) {
        self.declarations.push(format!("${name}: {type_name}"));
        self.variables.insert(name.to_owned(), value);
    }

    fn argument(&mut self, name: &str, type_name: &str, value: Value) {
        self.variable(name, type_name, value);
        self.arguments.push(format!("{name}: ${name}"));
    }

    fn filter(&mut self, collection: &Collection, filter: Filter) {
        self.argument("where", &format!("{}!", collection.where_type()), filter.conditions.into());
        self.origins = filter.origins;
    }

    /// Each member is a variable of its own, because the name of their input type depends on the schema.
    fn search(&mut self, type_name: &str, members: &Map<String, Value>) -> Result<(), HttpError> {
        let (mut given, origin) = (Vec::new(), format!("{type_name}DistanceOrder"));
        for (name, value) in members.iter().filter(|(_, value)| !value.is_null()) {
            let of = match (name.as_str(), value.as_str()) {
                ("words", Some(words @ ("ANY" | "ALL"))) => {
                    given.push(format!("words: {words}"));
                    continue;
                }
                ("words", _) => return Err(invalid(SEARCH, "takes ANY or ALL as words.")),
                ("boost", _) => {
                    given.push(format!("boost: [{}]", self.boosts(value)?.join(", ")));
                    continue;
                }
                ("text", _) => "String!",
                ("prefix" | "typos" | "operators" | "allIfEmpty", _) => "Boolean",
                ("fields", _) => "[String!]",
                ("near", _) => &origin,
                ("depth", _) => "Int",
                ("textWeight" | "nearWeight", _) => "Float",
                _ => return Err(invalid(SEARCH, &format!("has no member {name}."))),
            };
            self.variable(name, of, value.clone());
            given.push(format!("{name}: ${name}"));
        }
        self.arguments.push(format!("search: {{ {} }}", given.join(", ")));
        Ok(())
    }

    /// The objects of a search's `boost`, with a variable for each member.
    fn boosts(&mut self, given: &Value) -> Result<Vec<String>, HttpError> {
        let mut boosts = Vec::new();
        for (at, boost) in given.as_array().map_or(std::slice::from_ref(given), Vec::as_slice).iter().enumerate() {
            let members = boost.as_object().filter(|members| members.get("field").is_some_and(Value::is_string));
            let members = members.ok_or_else(|| invalid(SEARCH, "takes objects with a field as boost."))?;
            let mut parts = Vec::new();
            for (name, value) in members {
                let of = match name.as_str() {
                    "field" => "String!",
                    "weight" | "pivot" => "Float",
                    "origin" => "DateTime",
                    "halfLife" => "Duration",
                    _ => return Err(invalid(SEARCH, &format!("has no member {name} in a boost."))),
                };
                self.variable(&format!("boost{at}_{name}"), of, value.clone());
                parts.push(format!("{name}: $boost{at}_{name}"));
            }
            boosts.push(format!("{{ {} }}", parts.join(", ")));
        }
        Ok(boosts)
    }

    fn finish(self, kind: &str, alias: &str, field: &str, selection: &str) -> Operation {
        let [declarations, arguments] = [self.declarations, self.arguments].map(parenthesized);
        let directive = self.directive;
        Operation {
            // The name marks it in the statistics of operations.
            query: format!("{kind} Rest{declarations}{directive} {{ {alias}: {field}{arguments} {{ {selection} }} }}"),
            variables: Value::Object(self.variables).to_string(),
            origins: self.origins,
        }
    }
}

/// 404 for a record. `type` distinguishes it from the 404 of a collection or a database.
pub fn missing_record(type_name: &str, message: String) -> HttpError {
    let mut refusal = HttpError::of(Code::NotFound, message);
    refusal.extra.insert("type", type_name.into());
    refusal
}

fn parenthesized(parts: Vec<String>) -> String {
    if parts.is_empty() { String::new() } else { format!("({})", parts.join(", ")) }
}
