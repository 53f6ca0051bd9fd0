//! The `data` of a sign-up, where it takes the place of a stranger's. Invalid data is left for the sign-up to refuse.

use crate::access::field_input;
use crate::auth::Digest;
use crate::catalog::{Collection, Expression, Field, FieldKind};
use crate::write::violation::input_json;
use crate::{Catalog, Input, untrusted_json};
use serde_json::{Map, Value};
use vivarium_storage::{Document, FieldId};

/// The fields of a user that `data_json` sets. A relation that is null is not set.
pub(crate) fn given_fields(catalog: &Catalog, data_json: Option<&str>) -> Vec<FieldId> {
    let Some((users, data)) = catalog.users().zip(parse(data_json)) else { return Vec::new() };
    let given = |(name, value): (&String, &Value)| {
        let field = users.field_named(name)?;
        (field.relation().is_none() || !value.is_null()).then_some(field.id)
    };
    data.iter().filter_map(given).collect()
}

/// Whether the data is absent, or an object without members.
pub(crate) fn is_empty(data_json: Option<&str>) -> bool {
    parse(data_json).is_some_and(|data| data.is_empty())
}

/// A digest that depends neither on whitespace nor on the order of members.
pub(crate) fn digest(data_json: Option<&str>) -> Digest {
    let mut data = parse(data_json).map_or(Value::Null, Value::Object);
    data.sort_all_objects();
    Digest::of(data.to_string().as_bytes())
}

/// Adds the required values that `data_json` lacks from an unproved user's record, because the pages of many apps send no
/// data with a reset. A relation, or a field that a rule reads, could give the stranger access, and is never added.
pub(crate) fn with_required_values(
    catalog: &Catalog,
    unproved: Document<'_>,
    data_json: Option<&str>,
) -> Option<String> {
    let Some((users, mut data)) = catalog.users().zip(parse(data_json)) else { return data_json.map(str::to_owned) };
    let is_harmless = |field: &Field| {
        matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_))
            && !UserField { catalog, users, field }.is_in_rule()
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

/// A field of users, and who reads it.
#[derive(Clone, Copy)]
struct UserField<'c> {
    catalog: &'c Catalog,
    users: &'c Collection,
    field: &'c Field,
}

impl UserField<'_> {
    fn is_in_rule(self) -> bool {
        self.catalog.collections.iter().any(|collection| {
            let rules = collection.rules.iter().chain(collection.all_fields().flat_map(|field| &field.rules));
            rules.flat_map(|rule| rule.conditions()).any(|condition| self.is_in_condition(collection, condition))
        })
    }

    /// Whether a condition on the records of `collection` reads it.
    fn is_in_condition(self, collection: &Collection, condition: &Input) -> bool {
        let is_in_member = |(name, value): &(String, Input)| {
            // A member that is no field is an operator, such as `some`. A field may have the name of one.
            let Some(named) = collection.all_fields().find(|field| field.name == *name) else {
                return self.is_in_condition(collection, value);
            };
            let target = named.relation().and_then(|(target, _)| self.catalog.collection(target));
            self.is_source_of(collection, named) || self.is_in_condition(target.unwrap_or(collection), value)
        };
        match condition {
            Input::List(items) => items.iter().any(|item| self.is_in_condition(collection, item)),
            Input::Object(members) => members.iter().any(is_in_member),
            _ => false,
        }
    }

    /// Whether a field of `collection` is this one, or may be computed from it.
    fn is_source_of(self, collection: &Collection, other: &Field) -> bool {
        let is_read = |field: &Field| self.users.depends_on(field, self.field.id);
        let readers = Vec::from_iter(self.users.all_fields().filter(|field| is_read(field)));
        let mut found = collection.id == self.users.id && is_read(other);
        if let Some(computed) = &other.computed {
            computed.expression.for_each_part(&mut |part| {
                found |= readers.iter().any(|reader| match part {
                    Expression::Related(related) => related.value.first() == Some(&reader.id),
                    Expression::Relation(relation) => {
                        relation.filter.iter().chain(&relation.order).any(|input| input.names(&reader.name))
                    }
                    _ => false,
                });
            });
        }
        found
    }
}
