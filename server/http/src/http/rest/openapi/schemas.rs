//! The JSON Schemas of records and inputs. They have the names of the GraphQL types, which cannot collide; a name that
//! GraphQL lacks has a `-`, which no declared name has.

use super::{deprecated, described};
use crate::http::rest::input::{UPSERT, Write, is_reset};
use crate::http::rest::shape::{Shape, is_server_set, served_fields};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Collection, Embedded, EnumType, Field, FieldKind, Scalar};
use vivarium_schema::scalar::Representation;

/// A named schema.
#[derive(Clone, Copy)]
pub enum Component<'a> {
    Record(&'a Collection),
    Page(&'a Collection),
    Key(&'a Collection),
    /// A new record, without the relation that it is created through.
    Create(&'a Collection, Option<&'a Field>),
    Patch(&'a Collection),
    Replacement(&'a Collection),
    /// Some fields, each with its whole new value.
    Changes(&'a Collection),
    Value(&'a Embedded),
    ValueInput(&'a Embedded),
    ValuePatch(&'a Embedded),
    Enum(&'a EnumType),
}

/// The components that have been referred to.
pub struct Schemas<'a> {
    pub catalog: &'a Catalog,
    named: BTreeMap<String, Value>,
    /// A queue, not recursion: relations may lead through a thousand collections.
    unwritten: Vec<(String, Component<'a>)>,
}

/// A builder for an object schema.
#[derive(Default)]
struct Object {
    properties: Map<String, Value>,
    required: Vec<String>,
}

impl<'a> Schemas<'a> {
    pub fn new(catalog: &'a Catalog) -> Schemas<'a> {
        Schemas { catalog, named: shared(), unwritten: Vec::new() }
    }

    /// A reference to a component, which will be written.
    pub fn refer(&mut self, component: Component<'a>) -> Value {
        let name = match component {
            Component::Record(collection) => collection.name.clone(),
            Component::Page(collection) => collection.connection_type(),
            Component::Key(collection) => collection.key_type(),
            Component::Create(collection, None) => collection.create_type(),
            Component::Create(collection, Some(field)) => collection.create_without_type(field),
            Component::Patch(collection) => collection.update_type(),
            Component::Replacement(collection) => format!("{}-Replacement", collection.name),
            Component::Changes(collection) => format!("{}-Changes", collection.name),
            Component::Value(embedded) => embedded.name.clone(),
            Component::ValueInput(embedded) => embedded.input_type(),
            Component::ValuePatch(embedded) => embedded.patch_type(),
            Component::Enum(each) => each.name.clone(),
        };
        if !self.named.contains_key(&name) {
            self.named.insert(name.clone(), Value::Null);
            self.unwritten.push((name.clone(), component));
        }
        reference(&name)
    }

    /// All components, by name.
    pub fn finish(mut self) -> BTreeMap<String, Value> {
        while let Some((name, component)) = self.unwritten.pop() {
            let schema = self.write(component);
            self.named.insert(name, schema);
        }
        self.named
    }

    /// One value of a scalar or an enum, as it is read. A reference is an id.
    pub fn plain(&mut self, field: &Field) -> Value {
        match field.kind {
            FieldKind::Scalar(kind) => scalar(kind),
            FieldKind::Enum(id) => {
                self.refer(Component::Enum(self.catalog.enum_type(id).expect("a catalog has its own types")))
            }
            _ => scalar(Scalar::Id),
        }
    }

    fn write(&mut self, component: Component<'a>) -> Value {
        match component {
            Component::Record(collection) => {
                let mut record = Object::with_id().requiring("id");
                self.add_outputs(&mut record, served_fields(collection));
                record.properties.insert("_meta".into(), reference("RecordMeta"));
                described(record.open(), collection.description.as_deref())
            }
            Component::Value(embedded) => {
                let mut value = Object::default();
                self.add_outputs(&mut value, embedded.fields.iter());
                described(value.open(), embedded.description.as_deref())
            }
            Component::Page(collection) => {
                let mut properties = json!({
                    "nodes": list(self.refer(Component::Record(collection))),
                    "pageInfo": reference("PageInfo"),
                    "totalCount": { "type": "integer" },
                });
                if self.catalog.has_distances() || collection.is_searchable(self.catalog) {
                    let edge = json!({ "score": scalar(Scalar::Float), "distance": nullable(scalar(Scalar::Float)) });
                    properties["edges"] = list(json!({ "type": "object", "properties": edge }));
                }
                json!({ "type": "object", "properties": properties, "required": ["nodes", "pageInfo"] })
            }
            Component::Key(collection) => self.key(collection),
            Component::Create(collection, without) => self.create(collection, without),
            Component::Patch(collection) => self.patch(collection),
            Component::Replacement(collection) => self.replacement(collection),
            Component::Changes(collection) => {
                let mut changes = Object::default();
                for field in collection.fields.iter().filter(|field| field.is_updated()) {
                    changes.add(field, self.input(field, Write::Update));
                }
                changes.closed()
            }
            Component::ValueInput(embedded) | Component::ValuePatch(embedded) => {
                self.embedded_input(embedded, component)
            }
            Component::Enum(each) => {
                let names = Vec::from_iter(each.values.iter().map(|value| &value.name));
                // JSON Schema cannot deprecate one value of an enum.
                let notes = each
                    .values
                    .iter()
                    .filter_map(|value| Some(format!("{} is deprecated: {}", value.name, value.deprecated.as_ref()?)));
                let paragraphs = Vec::from_iter(each.description.clone().into_iter().chain(notes));
                let description = (!paragraphs.is_empty()).then(|| paragraphs.join("\n\n"));
                described(json!({ "type": "string", "enum": names }), description.as_deref())
            }
        }
    }

    fn add_outputs(&mut self, object: &mut Object, fields: impl Iterator<Item = &'a Field>) {
        for field in fields.filter(|field| !field.hidden) {
            let schema = self.output(field);
            object.add(field, schema);
        }
    }

    fn output(&mut self, field: &'a Field) -> Value {
        let one = match Shape::of(self.catalog, field) {
            Shape::Plain => self.plain(field),
            Shape::Embedded(embedded) => self.refer(Component::Value(embedded)),
            Shape::Record(target) if field.is_to_many() => return self.refer(Component::Page(target)),
            Shape::Record(target) => self.refer(Component::Record(target)),
        };
        let whole = repeated(field, one);
        if field.is_non_null() { whole } else { nullable(whole) }
    }

    fn create(&mut self, collection: &'a Collection, without: Option<&Field>) -> Value {
        let mut object = Object::with_id();
        let is_given = |field: &&Field| field.is_created() && without.is_none_or(|without| without.id != field.id);
        for field in collection.fields.iter().filter(is_given) {
            object.add(field, self.input(field, Write::Create));
            object.required.extend(must_be_given(field).then(|| field.name.clone()));
        }
        object.closed()
    }

    fn patch(&mut self, collection: &'a Collection) -> Value {
        let mut object = Object::with_id();
        for field in collection.fields.iter().filter(|field| field.is_updated()) {
            let schema = self.merged(field).unwrap_or_else(|| self.input(field, Write::Update));
            object.add(field, schema);
        }
        object.closed()
    }

    fn replacement(&mut self, collection: &'a Collection) -> Value {
        let mut object = Object::with_id();
        for field in served_fields(collection) {
            if field.is_updated() {
                object.add(field, self.input(field, Write::Update));
                object.required.extend((is_reset(field) && must_be_given(field)).then(|| field.name.clone()));
            } else if is_server_set(field) {
                object.properties.insert(field.name.clone(), json!({ "description": "Ignored." }));
            }
        }
        object.properties.insert("_meta".into(), json!({ "description": "Ignored." }));
        object.closed()
    }

    fn embedded_input(&mut self, embedded: &'a Embedded, component: Component<'a>) -> Value {
        let (mut object, is_patch) = (Object::default(), matches!(component, Component::ValuePatch(_)));
        for field in embedded.fields.iter().filter(|field| field.is_written()) {
            let schema = match is_patch.then(|| self.merged(field)).flatten() {
                Some(merged) => merged,
                None if field.relation().is_some() => {
                    let by_id = Object::with_id().requiring("id").closed();
                    optional(field, json!({ "anyOf": [scalar(Scalar::Id), by_id] }))
                }
                None => self.input(field, Write::Create),
            };
            object.add(field, schema);
            object.required.extend((!is_patch && must_be_given(field)).then(|| field.name.clone()));
        }
        object.closed()
    }

    /// The patch of an embedded value; `None` for a field that a merge patch replaces.
    fn merged(&mut self, field: &'a Field) -> Option<Value> {
        let Shape::Embedded(embedded) = Shape::of(self.catalog, field) else { return None };
        field.takes_merges().then(|| optional(field, self.refer(Component::ValuePatch(embedded))))
    }

    fn input(&mut self, field: &'a Field, write: Write) -> Value {
        let one = match Shape::of(self.catalog, field) {
            Shape::Plain => self.plain_input(field),
            Shape::Embedded(file) if field.is_file() => {
                json!({ "anyOf": [upload(), self.refer(Component::Value(file))] })
            }
            Shape::Embedded(embedded) => self.refer(Component::ValueInput(embedded)),
            Shape::Record(target) => self.relation(field, target, write),
        };
        optional(field, repeated(field, one))
    }

    fn plain_input(&mut self, field: &Field) -> Value {
        let schema = self.plain(field);
        match field.kind {
            FieldKind::Scalar(Scalar::BigInt) => json!({ "anyOf": [schema, { "type": "integer", "format": "int64" }] }),
            FieldKind::Scalar(Scalar::Decimal) => json!({ "anyOf": [schema, { "type": "number" }] }),
            _ => schema,
        }
    }

    fn relation(&mut self, field: &Field, target: &'a Collection, write: Write) -> Value {
        let names = [scalar(Scalar::Id), self.refer(Component::Key(target))];
        let inverse = field.relation().and_then(|(_, inverse)| target.field(inverse?));
        let created = target.operations.create.then(|| self.refer(Component::Create(target, inverse)));
        let upsert = created.clone().map(|created| self.upsert(target, &names, created));
        let nested =
            created.map(|created| ("create", created)).into_iter().chain(upsert.map(|upsert| (UPSERT, upsert)));
        if !field.is_to_many() {
            let alone = |(name, schema): (&str, Value)| {
                let properties = Map::from_iter([(name.to_owned(), schema)]);
                Object { properties, required: Vec::new() }.requiring(name).closed()
            };
            return json!({ "anyOf": Vec::from_iter(names.into_iter().chain(nested.map(alone))) });
        }
        let mut operators = Object::default();
        let names = list(json!({ "anyOf": names }));
        operators.properties.insert("connect".into(), names.clone());
        operators.properties.extend((write == Write::Update).then(|| ("disconnect".to_owned(), names.clone())));
        operators.properties.extend(nested.map(|(name, schema)| (name.to_owned(), list(schema))));
        json!({ "anyOf": [names, operators.closed()] })
    }

    fn upsert(&mut self, target: &'a Collection, names: &[Value], created: Value) -> Value {
        let mut upsert = Object::default().requiring("by").requiring("create");
        upsert.properties.insert("by".into(), json!({ "anyOf": names }));
        upsert.properties.insert("create".into(), created);
        if target.operations.update && target.fields.iter().any(Field::is_updated) {
            upsert.properties.insert("update".into(), self.refer(Component::Changes(target)));
        }
        upsert.closed()
    }

    fn key(&mut self, collection: &'a Collection) -> Value {
        let (catalog, mut object) = (self.catalog, Object::with_id());
        for index in collection.keys() {
            let mut parts = Object { required: collection.key_parts(catalog, index), ..Object::default() };
            for (name, element) in parts.required.iter().zip(&index.elements) {
                let field = collection.field_at(catalog, &element.path).expect("an index is of fields");
                parts.properties.insert(name.clone(), self.plain_input(field));
            }
            let schema = if let [only] = &parts.required[..] { parts.properties[only].take() } else { parts.closed() };
            object.properties.insert(collection.key_field(catalog, index), schema);
        }
        let mut key = described(object.closed(), Some("Exactly one unique key."));
        (key["minProperties"], key["maxProperties"]) = (1.into(), 1.into());
        key
    }
}

impl Object {
    fn with_id() -> Object {
        Object { properties: Map::from_iter([("id".to_owned(), scalar(Scalar::Id))]), required: Vec::new() }
    }

    fn requiring(mut self, name: &str) -> Object {
        self.required.push(name.to_owned());
        self
    }

    fn add(&mut self, field: &Field, schema: Value) {
        let schema = described(schema, field.description.as_deref());
        self.properties.insert(field.name.clone(), deprecated(schema, field.deprecated.as_deref()));
    }

    /// An open schema, for responses, which gain members when the schema grows.
    fn open(self) -> Value {
        let mut schema = json!({ "type": "object", "properties": self.properties });
        if !self.required.is_empty() {
            schema["required"] = self.required.into();
        }
        schema
    }

    fn closed(self) -> Value {
        let mut schema = self.open();
        schema["additionalProperties"] = false.into();
        schema
    }
}

/// A scalar as it is read.
pub fn scalar(scalar: Scalar) -> Value {
    let text = |format: &str| json!({ "type": "string", "format": format });
    match scalar.representation() {
        Representation::String if scalar == Scalar::Email => text("email"),
        Representation::String if scalar == Scalar::CountryCode => json!({ "type": "string", "pattern": "^[A-Z]{2}$" }),
        Representation::String => json!({ "type": "string" }),
        Representation::Boolean => json!({ "type": "boolean" }),
        Representation::Int32 => json!({ "type": "integer", "format": "int32" }),
        Representation::Int64 => json!({ "type": "string", "pattern": "^-?[0-9]+$" }),
        Representation::Float => json!({ "type": "number", "format": "double" }),
        Representation::Decimal => {
            json!({ "type": "string", "format": "decimal", "pattern": "^-?[0-9]+(\\.[0-9]+)?$" })
        }
        Representation::DateTime => text("date-time"),
        Representation::Date => text("date"),
        // The format `duration` has neither a sign nor fractions of seconds.
        Representation::Duration => json!({ "type": "string", "pattern": "^-?P[0-9WDTHMS.]+$" }),
        Representation::Uuid => text("uuid"),
        Representation::Bytes => json!({ "type": "string", "contentEncoding": "base64" }),
        Representation::Json => json!({}),
        Representation::Vector => list(json!({ "type": "number", "format": "float" })),
        Representation::GeoPoint => {
            let degrees = |limit: i32| json!({ "type": "number", "minimum": -limit, "maximum": limit });
            let properties = json!({ "latitude": degrees(90), "longitude": degrees(180) });
            json!({ "type": "object", "properties": properties, "required": ["latitude", "longitude"] })
        }
    }
}

pub fn list(items: Value) -> Value {
    json!({ "type": "array", "items": items })
}

pub fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn must_be_given(field: &Field) -> bool {
    field.required && !field.is_to_many() && field.default.is_none() && field.auto_increment.is_none()
}

/// A new file. The one that was read is valid input too, and changes nothing.
fn upload() -> Value {
    let bytes = json!({ "type": "string", "contentEncoding": "base64" });
    let properties = json!({ "name": { "type": "string" }, "type": { "type": "string" }, "base64": bytes });
    json!({ "type": "object", "properties": properties, "required": ["name", "base64"] })
}

fn repeated(field: &Field, one: Value) -> Value {
    match field.list {
        Some(elements) => list(if elements.element_required { one } else { nullable(one) }),
        None => one,
    }
}

fn optional(field: &Field, schema: Value) -> Value {
    if field.required || field.is_to_many() { schema } else { nullable(schema) }
}

fn nullable(mut schema: Value) -> Value {
    if let Some(name) = schema.get_mut("type") {
        *name = json!([name.take(), "null"]);
    } else if let Some(Value::Array(alternatives)) = schema.get_mut("anyOf") {
        alternatives.push(json!({ "type": "null" }));
    } else if schema.get("$ref").is_some() {
        return json!({ "anyOf": [schema, { "type": "null" }] });
    }
    schema
}

/// The schemas that do not depend on the catalog.
fn shared() -> BTreeMap<String, Value> {
    let (text, flag) = (scalar(Scalar::String), scalar(Scalar::Boolean));
    let (cursor, time) = (nullable(text.clone()), scalar(Scalar::DateTime));
    let page_info = json!({
        "type": "object",
        "properties": { "hasNextPage": flag, "hasPreviousPage": flag, "startCursor": cursor, "endCursor": cursor },
        "required": ["hasNextPage", "hasPreviousPage", "startCursor", "endCursor"],
    });
    let meta = json!({ "type": "object", "properties": { "version": text, "createdAt": time, "updatedAt": time } });
    let count = json!({
        "type": "object",
        "properties": { "affectedCount": { "type": "integer" } },
        "required": ["affectedCount"],
    });
    let error = json!({
        "type": "object",
        "properties": { "code": text, "detail": text, "pointer": text, "parameter": text },
        "required": ["code", "detail"],
        "additionalProperties": true,
    });
    let problem = json!({
        "type": "object",
        "properties": {
            "type": text, "title": text, "status": { "type": "integer" }, "detail": text, "code": text,
            "retryable": flag, "requestId": text, "pointer": text, "parameter": text, "errors": list(error),
            "reason": text,
        },
        "required": ["type", "title", "status", "detail", "code", "retryable", "requestId"],
        "additionalProperties": true,
    });
    let named =
        [("PageInfo", page_info), ("RecordMeta", meta), ("Affected-Count", count), ("Problem-Details", problem)];
    named.into_iter().map(|(name, schema)| (name.to_owned(), schema)).collect()
}
