//! Request bodies as GraphQL inputs.
//!
//! Invariant: a member that the caller cannot write passes unchanged, so the database refuses it like an unknown one.

use super::shape::{Shape, is_server_set};
use crate::http::response::HttpError;
use serde_json::{Map, Value, json};
use vivarium_schema::catalog::{Collection, Default, Embedded, Field};
use vivarium_schema::{Catalog, Code, Input};

type Object = Map<String, Value>;

/// The operator of a relation that finds a record or creates it.
pub const UPSERT: &str = "connectOrCreate";

/// Which input a record is written with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Write {
    Create,
    Update,
}

/// Converts the bodies of one collection.
#[derive(Clone, Copy)]
pub struct Converter<'a> {
    pub catalog: &'a Catalog,
    pub collection: &'a Collection,
}

impl Write {
    pub fn takes(self, field: &Field) -> bool {
        match self {
            Write::Create => field.is_created(),
            Write::Update => field.is_updated(),
        }
    }
}

impl Converter<'_> {
    /// Converts a new record, or each of a list.
    ///
    /// # Errors
    /// 400 with a `pointer`, like all conversions.
    pub fn create(self, body: &mut Value) -> Result<(), HttpError> {
        match body {
            Value::Object(record) => self.record(record, Write::Create),
            Value::Array(records) => records.iter_mut().enumerate().try_for_each(|(position, record)| {
                let converted = record.as_object_mut().map_or(Ok(()), |record| self.record(record, Write::Create));
                converted.map_err(|refusal| within(&position.to_string(), refusal))
            }),
            _ => Ok(()),
        }
    }

    /// Splits a merge patch into the arguments `data` and `merge`.
    pub fn patch(self, mut body: Object) -> Result<(Object, Object), HttpError> {
        for field in &self.collection.fields {
            self.drop_server_set_members(field, &mut body, Write::Update);
        }
        self.record(&mut body, Write::Update)?;
        // The API has no merge for a field that is never readable, and `data` would replace all of it.
        let is_refused = |field: &&Field| {
            field.is_updated_in_parts() && !field.takes_merges() && body.get(&field.name).is_some_and(Value::is_object)
        };
        if let Some(field) = self.collection.fields.iter().find(is_refused) {
            let message = self.collection.merge_refusal(field) + " PUT replaces the whole value.";
            return Err(within(&field.name, HttpError::of(Code::Forbidden, message)));
        }
        Ok(body.into_iter().partition(|(name, _)| !self.collection.field_named(name).is_some_and(Field::takes_merges)))
    }

    /// Converts a whole record, as returned by `GET`.
    pub fn whole(self, mut body: Object, write: Write) -> Result<Object, HttpError> {
        body.shift_remove("_meta");
        self.drop_server_set(&self.collection.fields, &mut body, write);
        self.drop_server_set(&self.collection.derived, &mut body, write);
        self.record(&mut body, write)?;
        if write == Write::Create {
            return Ok(body);
        }
        for field in self.collection.fields.iter().filter(|field| is_reset(field)) {
            if body.contains_key(&field.name) {
                continue;
            }
            let value = match &field.default {
                Some(Default::Value(default)) => to_json(default),
                _ if field.required => {
                    let message = format!(
                        "PUT replaces the whole record, and needs {}. PATCH updates individual fields.",
                        field.name
                    );
                    return Err(invalid(&field.name, message));
                }
                _ => Value::Null,
            };
            body.insert(field.name.clone(), value);
        }
        Ok(body)
    }

    fn drop_server_set(self, fields: &[Field], object: &mut Object, write: Write) {
        for field in fields {
            if !write.takes(field) && is_server_set(field) {
                object.shift_remove(&field.name);
            } else {
                self.drop_server_set_members(field, object, write);
            }
        }
    }

    fn drop_server_set_members(self, field: &Field, object: &mut Object, write: Write) {
        if let (Shape::Embedded(embedded), Some(value)) = (Shape::of(self.catalog, field), object.get_mut(&field.name))
        {
            objects(value).for_each(|object| self.drop_server_set(&embedded.fields, object, write));
        }
    }

    fn record(self, record: &mut Object, write: Write) -> Result<(), HttpError> {
        for (name, value) in record {
            let Some(field) = self.collection.field_named(name).filter(|field| write.takes(field)) else { continue };
            let converted = match Shape::of(self.catalog, field) {
                Shape::Plain => Ok(()),
                Shape::Embedded(embedded) => {
                    self.embedded(embedded, value);
                    Ok(())
                }
                Shape::Record(collection) if field.is_to_many() => Converter { collection, ..self }.many(value, write),
                Shape::Record(collection) => Converter { collection, ..self }.one(value),
            };
            converted.map_err(|refusal| within(name, refusal))?;
        }
        Ok(())
    }

    /// A reference in an embedded value is read as `{"id": ...}`, and written as the id.
    fn embedded(self, embedded: &Embedded, value: &mut Value) {
        for (name, value) in objects(value).flatten() {
            let Some(field) = embedded.field_named(name) else { continue };
            if let Shape::Embedded(inner) = Shape::of(self.catalog, field) {
                self.embedded(inner, value);
            } else if field.relation().is_some()
                && let Some(id) = value.as_object_mut().filter(|key| key.len() == 1).and_then(|key| key.get_mut("id"))
            {
                *value = id.take();
            }
        }
    }

    fn one(self, value: &mut Value) -> Result<(), HttpError> {
        if let Some(created) = value.get_mut("create").filter(|created| created.is_object()) {
            self.create(created).map_err(|refusal| within("create", refusal))?;
        } else if let Some(upsert) = value.get_mut(UPSERT).filter(|upsert| upsert.is_object()) {
            self.upsert(upsert).map_err(|refusal| within(UPSERT, refusal))?;
        } else if !value.is_null() {
            *value = json!({ "connect": key(value.take()) });
        }
        Ok(())
    }

    /// Converts `{ by, create, update }`, or each of a list.
    fn upsert(self, value: &mut Value) -> Result<(), HttpError> {
        if let Value::Array(elements) = value {
            return elements.iter_mut().enumerate().try_for_each(|(position, element)| {
                self.upsert(element).map_err(|refusal| within(&position.to_string(), refusal))
            });
        }
        for (part, operand) in value.as_object_mut().into_iter().flatten() {
            let converted = match (part.as_str(), operand) {
                ("create", Value::Object(record)) => self.record(record, Write::Create),
                ("update", Value::Object(record)) => self.record(record, Write::Update),
                ("by", name) => {
                    *name = key(name.take());
                    Ok(())
                }
                _ => Ok(()),
            };
            converted.map_err(|refusal| within(part, refusal))?;
        }
        Ok(())
    }

    fn many(self, value: &mut Value, write: Write) -> Result<(), HttpError> {
        if value.is_array() {
            let operator = if write == Write::Create { "connect" } else { "set" };
            *value = json!({ operator: keys(value.take()) });
            return Ok(());
        }
        for (operator, operand) in value.as_object_mut().into_iter().flatten() {
            match operator.as_str() {
                "connect" | "disconnect" => *operand = keys(operand.take()),
                "create" => self.create(operand).map_err(|refusal| within(operator, refusal))?,
                UPSERT => self.upsert(operand).map_err(|refusal| within(operator, refusal))?,
                _ => {
                    let message = "A to-many relation takes a list, or an object with connect, disconnect, create and \
                                   connectOrCreate.";
                    return Err(invalid(operator, message.to_owned()));
                }
            }
        }
        Ok(())
    }
}

/// Whether `PUT` resets the field when it is omitted. A field that the caller may not have seen is never reset.
pub fn is_reset(field: &Field) -> bool {
    let is_filled = field.auto_increment.is_some() || !matches!(field.default, None | Some(Default::Value(_)));
    field.is_updated() && field.is_stored() && field.is_queryable() && !field.restrictions.nullable && !is_filled
}

/// 400 for a member of the body.
pub fn invalid(member: &str, message: String) -> HttpError {
    within(member, HttpError::bad_request(message))
}

/// One step of a JSON pointer (RFC 6901).
pub fn pointer_step(member: &str) -> String {
    format!("/{}", member.replace('~', "~0").replace('/', "~1"))
}

fn within(member: &str, mut refusal: HttpError) -> HttpError {
    let below = refusal.extra.get("pointer").and_then(Value::as_str).unwrap_or_default();
    let pointer = pointer_step(member) + below;
    refusal.extra.insert("pointer", pointer.into());
    refusal
}

fn key(name: Value) -> Value {
    if name.is_string() { json!({ "id": name }) } else { name }
}

fn keys(names: Value) -> Value {
    match names {
        Value::Array(names) => names.into_iter().map(key).collect(),
        other => key(other),
    }
}

/// Iterates over an object, or the objects in a list.
fn objects(value: &mut Value) -> impl Iterator<Item = &mut Object> {
    let values = match value {
        Value::Array(values) => values.as_mut_slice(),
        one => std::slice::from_mut(one),
    };
    values.iter_mut().filter_map(Value::as_object_mut)
}

fn to_json(default: &Input) -> Value {
    match default {
        Input::Null => Value::Null,
        Input::Bool(value) => (*value).into(),
        Input::Int(value) => (*value).into(),
        Input::Number(digits) => digits.parse().map_or_else(|_| digits.as_str().into(), Value::Number),
        Input::String(text) | Input::Enum(text) => text.as_str().into(),
        Input::List(elements) => elements.iter().map(to_json).collect(),
        Input::Object(members) => members.iter().map(|(name, value)| (name.clone(), to_json(value))).collect(),
        Input::Coerced(_) => unreachable!("defaults have no variables"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_ignores_the_members_that_the_server_sets() {
        let text = "type Part { label: String stamp: DateTime @readOnly }
            type Note @collection { id: ID! main: Part parts: [Part!] }";
        let catalog = vivarium_schema::sdl::declare(text, None).unwrap();
        let converter = Converter { catalog: &catalog, collection: &catalog.collections[0] };
        let part = json!({ "label": "m", "stamp": null });
        let body = json!({ "main": part, "parts": [part] }).as_object().cloned().unwrap();
        let Ok((data, merge)) = converter.patch(body) else { panic!("the patch was refused") };
        assert_eq!(Value::Object(data), json!({ "parts": [{ "label": "m" }] }));
        assert_eq!(Value::Object(merge), json!({ "main": { "label": "m" } }));
    }
}
