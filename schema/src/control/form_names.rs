//! The names in the data of a pending sign-up, which a schema change may rename or remove before its user is created.
//!
//! The form keeps the number of each field and enum value that it names, under the path of that name.

use crate::Catalog;
use crate::catalog::{Field, FieldKind};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The inputs of a relation that hold fields of its target.
const NESTED: [&str; 2] = ["create", "connect"];

/// By path. Under the path of an object and a final dot is the highest id of its type's fields.
pub(super) type Numbers = BTreeMap<String, i64>;

/// The numbers of the names in the valid data of a new user.
pub(super) fn numbers(catalog: &Catalog, data_json: Option<&str>) -> Numbers {
    let mut numbers = Numbers::new();
    if let Some((users, data)) = catalog.users().zip(data_json.and_then(parse)) {
        note_record(catalog, &users.fields, &data, "", &mut numbers);
    }
    numbers
}

/// The data with the names that `catalog` has for these numbers, and without removed fields.
pub(super) fn renamed(catalog: &Catalog, data_json: &str, numbers: &Numbers) -> String {
    let Some((users, mut data)) = catalog.users().zip(parse(data_json)) else { return data_json.to_owned() };
    let before = data.clone();
    rename_record(catalog, &users.fields, &mut data, "", numbers);
    if data == before { data_json.to_owned() } else { data.to_string() }
}

fn parse(json: &str) -> Option<Value> {
    crate::untrusted_json::from_str(json).ok()
}

fn note_record(catalog: &Catalog, fields: &[Field], record: &Value, path: &str, numbers: &mut Numbers) {
    for element in record.as_array().into_iter().flatten() {
        note_record(catalog, fields, element, path, numbers);
    }

    for (name, value) in record.as_object().into_iter().flatten() {
        let Some(field) = fields.iter().find(|field| field.name == *name) else { continue };
        numbers.extend(fields.iter().map(number).max().map(|highest| (format!("{path}."), highest)));
        let path = format!("{path}.{name}");
        numbers.insert(path.clone(), number(field));
        note_value(catalog, field, value, &path, numbers);
    }
}

fn note_value(catalog: &Catalog, field: &Field, value: &Value, path: &str, numbers: &mut Numbers) {
    match (value, &field.kind) {
        (_, FieldKind::Scalar(_)) => {}
        (Value::Array(elements), _) => elements.iter().for_each(|each| note_value(catalog, field, each, path, numbers)),
        (Value::String(name), FieldKind::Enum(id)) => {
            let found = catalog.enum_type(*id).and_then(|it| it.values.iter().find(|value| value.name == *name));
            numbers.extend(found.map(|found| (format!("{path}={name}"), found.number)));
        }
        (_, FieldKind::Embedded(_)) => note_record(catalog, fields_of(catalog, field), value, path, numbers),
        _ => {
            for nested in NESTED.iter().filter_map(|name| value.get(name)) {
                note_record(catalog, fields_of(catalog, field), nested, path, numbers);
            }
        }
    }
}

fn rename_record(catalog: &Catalog, fields: &[Field], record: &mut Value, path: &str, numbers: &Numbers) {
    for element in record.as_array_mut().into_iter().flatten() {
        rename_record(catalog, fields, element, path, numbers);
    }
    let Some(members) = record.as_object_mut() else { return };

    let highest = numbers.get(&format!("{path}.")).copied();
    let mut renamed = Map::new();
    for (name, mut value) in std::mem::take(members) {
        let path = format!("{path}.{name}");
        let Some(old) = numbers.get(&path) else {
            renamed.insert(name, value);
            continue;
        };
        // A field whose type has changed may have a new id.
        let is_successor = |field: &&Field| field.name == name && Some(number(field)) > highest;
        if let Some(field) =
            fields.iter().find(|field| number(field) == *old).or_else(|| fields.iter().find(is_successor))
        {
            rename_value(catalog, field, &mut value, &path, numbers);
            renamed.insert(field.name.clone(), value);
        }
    }
    *members = renamed;
}

fn rename_value(catalog: &Catalog, field: &Field, value: &mut Value, path: &str, numbers: &Numbers) {
    match (value, &field.kind) {
        (_, FieldKind::Scalar(_)) => {}
        (Value::Array(elements), _) => {
            elements.iter_mut().for_each(|each| rename_value(catalog, field, each, path, numbers));
        }
        (Value::String(name), FieldKind::Enum(id)) => {
            let old = numbers.get(&format!("{path}={name}"));
            let found = catalog.enum_type(*id).and_then(|it| it.values.iter().find(|value| Some(&value.number) == old));
            if let Some(found) = found {
                name.clone_from(&found.name);
            }
        }
        (value, FieldKind::Embedded(_)) => rename_record(catalog, fields_of(catalog, field), value, path, numbers),
        (value, _) => {
            for name in NESTED {
                if let Some(nested) = value.get_mut(name) {
                    rename_record(catalog, fields_of(catalog, field), nested, path, numbers);
                }
            }
        }
    }
}

/// Those of a field's embedded type, or of the target of its relation.
fn fields_of<'c>(catalog: &'c Catalog, field: &Field) -> &'c [Field] {
    let fields = match field.kind {
        FieldKind::Embedded(id) => catalog.embedded(id).map(|embedded| &embedded.fields[..]),
        _ => field.relation().and_then(|(target, _)| catalog.collection(target)).map(|target| &target.fields[..]),
    };
    fields.unwrap_or_default()
}

fn number(field: &Field) -> i64 {
    i64::from(field.id.0)
}
