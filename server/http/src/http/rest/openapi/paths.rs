//! The paths and operations of a collection in the OpenAPI document.

use super::parameters::{filters, named, search};
use super::schemas::{Component, Schemas, list, reference};
use crate::http::rest::key::key_field;
use crate::http::rest::operation::LIST_PARAMETERS;
use crate::http::rest::problem::MEDIA_TYPE;
use crate::http::rest::shape::{Offers, listed_relations};
use serde_json::{Map, Value, json};
use vivarium_schema::catalog::{Collection, capitalize};

/// The headers that every read takes.
const READ_HEADERS: [&str; 2] = ["Prefer-Version", "Prefer-Staleness"];

/// Writes the operations of one collection.
struct Writer<'s, 'a> {
    schemas: &'s mut Schemas<'a>,
    collection: &'a Collection,
    offers: Offers,
}

/// The path items that the collection offers to the caller.
pub fn of<'a>(schemas: &mut Schemas<'a>, collection: &'a Collection) -> impl Iterator<Item = (String, Value)> {
    let mut writer = Writer { schemas, collection, offers: Offers::of(collection) };
    let path = format!("/rest/{}", collection.plural);
    let mut items = vec![(path.clone(), writer.of_collection()), (format!("{path}/{{id}}"), writer.of_record())];
    if writer.offers.list && writer.schemas.catalog.has_distances() {
        items.push((format!("{path}/search"), Map::from_iter([("post".to_owned(), writer.search())])));
    }
    for (field, target) in listed_relations(writer.schemas.catalog, collection) {
        // The `-` distinguishes it from the list operation of a collection called OrderItem.
        let id = format!("list{}-of-{}", capitalize(&field.name), collection.name);
        let parameters = writer.record_parameters(&[]);
        let item = Map::from_iter([("get".to_owned(), writer.list(&id, target, parameters))]);
        items.push((format!("{path}/{{id}}/{}", field.name), item));
    }
    items.into_iter().filter(|(_, item)| !item.is_empty()).map(|(path, item)| (path, item.into()))
}

/// The response of every error.
pub fn problem() -> Value {
    json!({ "description": "An error.", "content": { MEDIA_TYPE: { "schema": reference("Problem-Details") } } })
}

impl<'a> Writer<'_, 'a> {
    fn of_collection(&mut self) -> Map<String, Value> {
        let (collection, offers, mut item) = (self.collection, self.offers, Map::new());
        let is_filtered = offers.list || offers.update || offers.delete;
        let filters = if is_filtered { filters(self.schemas, collection) } else { Vec::new() };
        let filtered = |names: &[&str]| [named(names), filters.clone()].concat();
        let bulk = ["where", "filter", "maxAffected", "Idempotency-Key"];
        let count = || json!({ "200": answer("How many records were written.", reference("Affected-Count"), &[]) });
        if offers.list {
            let id = format!("list{}", capitalize(&collection.plural));
            item.insert("get".into(), self.list(&id, collection, filters.clone()));
        }
        if offers.create {
            item.insert("post".into(), self.create());
        }
        if offers.update {
            let update =
                self.operation(&collection.update_many_field(), "Changes all that match", filtered(&bulk), count());
            item.insert("patch".into(), with_body(update, self.schemas.refer(Component::Patch(collection))));
        }
        if offers.delete {
            let delete =
                self.operation(&collection.delete_many_field(), "Deletes all that match", filtered(&bulk), count());
            item.insert("delete".into(), delete);
        }
        item
    }

    fn list(&mut self, id: &str, listed: &'a Collection, parameters: Vec<Value>) -> Value {
        let parameters =
            [named(&LIST_PARAMETERS), named(&READ_HEADERS), search(self.schemas, listed), parameters].concat();
        let page = json!({ "200": answer("A page.", self.schemas.refer(Component::Page(listed)), &["Link"]) });
        self.operation(id, "Lists records, page by page", parameters, page)
    }

    fn search(&mut self) -> Value {
        let page = json!({ "200": answer("A page.", self.schemas.refer(Component::Page(self.collection)), &[]) });
        let id = format!("search{}", capitalize(&self.collection.plural));
        let summary = "Lists records, with the parameters of the list in the body";
        let search = self.operation(&id, summary, named(&READ_HEADERS), page);
        with_body(search, json!({ "type": "object", "additionalProperties": true }))
    }

    fn create(&mut self) -> Value {
        let one_or_many = |one: Value| json!({ "oneOf": [one, list(one.clone())] });
        let mut responses = json!({ "204": { "description": "Created." } });
        let mut parameters = named(&["Idempotency-Key"]);
        if self.offers.reads() {
            let records = one_or_many(self.schemas.refer(Component::Record(self.collection)));
            responses["201"] = answer("The record, or the list of records.", records, &["ETag", "Location"]);
            parameters.extend(named(&["fields", "Prefer"]));
        }
        let create = self.operation(
            &self.collection.create_field(),
            "Creates a record, or all of a list",
            parameters,
            responses,
        );
        with_body(create, one_or_many(self.schemas.refer(Component::Create(self.collection, None))))
    }

    /// The record's path parameter, followed by the named ones.
    fn record_parameters(&self, names: &[&str]) -> Vec<Value> {
        let Some(field) = key_field(self.collection) else { return [named(&["id"]), named(names)].concat() };
        let description = format!("The record's `{}`, or its id.", field.name);
        let schema = json!({ "type": "string", "minLength": 1 });
        let key = json!({ "name": "id", "in": "path", "required": true, "description": description, "schema": schema });
        [vec![key], named(names)].concat()
    }

    fn of_record(&mut self) -> Map<String, Value> {
        let (collection, offers, mut item) = (self.collection, self.offers, Map::new());
        let singular = capitalize(&collection.singular);
        if offers.get {
            let mut parameters = self.record_parameters(&["fields", "consistency", "maxStaleness", "If-None-Match"]);
            parameters.extend(named(&READ_HEADERS));
            let responses = json!({ "200": self.record(&["ETag"]), "304": { "description": "Unchanged." } });
            item.insert(
                "get".into(),
                self.operation(&format!("get{singular}"), "Reads a record", parameters, responses),
            );
        }
        if offers.update {
            let mut responses = json!({ "204": { "description": "Written." } });
            let mut parameters = self.record_parameters(&["If-Match", "Idempotency-Key"]);
            if offers.reads() {
                responses["200"] = self.record(&["ETag"]);
                parameters.extend(named(&["fields", "Prefer"]));
            }
            let update = self.operation(
                &collection.update_field(),
                "Changes the fields given",
                parameters.clone(),
                responses.clone(),
            );
            item.insert("patch".into(), with_body(update, self.schemas.refer(Component::Patch(collection))));
            if offers.create && offers.reads() {
                responses["201"] = self.record(&["ETag", "Location"]);
            }
            parameters.extend(named(if offers.create { &["If-None-Match"] } else { &[] }));
            let replace = self.operation(&format!("replace{singular}"), "Replaces a record", parameters, responses);
            item.insert("put".into(), with_body(replace, self.schemas.refer(Component::Replacement(collection))));
        }
        if offers.delete {
            let (parameters, responses) = (
                self.record_parameters(&["If-Match", "Idempotency-Key"]),
                json!({ "204": { "description": "Deleted." } }),
            );
            item.insert(
                "delete".into(),
                self.operation(&collection.delete_field(), "Deletes a record", parameters, responses),
            );
        }
        item
    }

    fn record(&mut self, headers: &[&str]) -> Value {
        answer("The record.", self.schemas.refer(Component::Record(self.collection)), headers)
    }

    fn operation(&self, id: &str, summary: &str, parameters: Vec<Value>, mut responses: Value) -> Value {
        for errors in ["4XX", "5XX"] {
            responses[errors] = json!({ "$ref": "#/components/responses/Problem" });
        }
        json!({
            "operationId": id,
            "summary": summary,
            "tags": [self.collection.plural],
            "parameters": parameters,
            "responses": responses,
        })
    }
}

fn with_body(mut operation: Value, schema: Value) -> Value {
    operation["requestBody"] = json!({ "required": true, "content": { "application/json": { "schema": schema } } });
    operation
}

fn answer(description: &str, schema: Value, headers: &[&str]) -> Value {
    let header = |name: &&str| ((*name).to_owned(), json!({ "schema": { "type": "string" } }));
    let headers: Map<String, Value> = headers.iter().chain(&["Vivarium-Version"]).map(header).collect();
    json!({ "description": description, "headers": headers, "content": { "application/json": { "schema": schema } } })
}
