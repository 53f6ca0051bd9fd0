//! The `data` of a sign-up, where it takes the place of a stranger's. Invalid data is left for the sign-up to refuse.

use crate::access::field_input;
use crate::catalog::{Field, FieldKind};
use crate::write::violation::input_json;
use crate::{Catalog, untrusted_json};
use serde_json::{Map, Value};
use vivarium_storage::{Document, FieldId};

/// The fields of a user that `data_json` names.
pub(crate) fn given_fields(catalog: &Catalog, data_json: Option<&str>) -> Vec<FieldId> {
    let Some((users, data)) = catalog.users().zip(parse(data_json)) else { return Vec::new() };
    data.keys().filter_map(|name| Some(users.field_named(name)?.id)).collect()
}

/// Adds the required values that `data_json` lacks from an unproved user's record, because the pages of many apps send no
/// data with a reset. A relation, or a field that a rule names, could give the stranger access, and is never added.
pub(crate) fn with_required_values(
    catalog: &Catalog,
    unproved: Document<'_>,
    data_json: Option<&str>,
) -> Option<String> {
    let Some((users, mut data)) = catalog.users().zip(parse(data_json)) else { return data_json.map(str::to_owned) };
    let is_harmless = |field: &Field| {
        let is_in_rule = catalog.rules().flat_map(|rule| rule.conditions()).any(|it| it.names(&field.name));
        matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_)) && !is_in_rule
    };
    for field in &users.fields {
        if field.must_be_given() && catalog.login_of(users.id) != Some(field.id) && is_harmless(field) {
            let value = input_json(&field_input(catalog, field, unproved.field(field.id)));
            data.entry(field.name.clone()).or_insert(value);
        }
    }
    Some(Value::Object(data).to_string())
}

/// `None` unless the data is an object or absent.
pub(super) fn parse(data_json: Option<&str>) -> Option<Map<String, Value>> {
    let data = untrusted_json::from_str::<Option<Map<String, Value>>>(data_json.unwrap_or("null"));
    Some(data.ok()?.unwrap_or_default())
}
