//! The errors of constraint violations: codes, messages and extensions.

use crate::catalog::{Catalog, Check, Collection, Field, Index};
use crate::field_path::value_at;
use crate::{ApiError, Code, GlobalId, Input};
use serde_json::Value as Json;
use vivarium_storage::{Document, DocumentId, FieldId};

/// Maximum records named in an error.
pub(super) const NAMED_MAX: usize = 3;

/// "an Album", "a Customer", "a User", "an SMS": by the sound that a name begins with.
pub fn a(name: &str) -> String {
    let lower = name.to_lowercase();
    let begins = |words: &[&str]| words.iter().any(|word| lower.starts_with(word));
    let is_vowel = |letter: Option<char>| letter.is_some_and(|letter| "aeiou".contains(letter));
    let mut letters = lower.chars();
    let (first, second, third) = (letters.next(), letters.next(), letters.next());
    let spelled = name.len() > 1 && name.chars().take(2).all(|letter| letter.is_ascii_uppercase());
    let vowel = match first {
        Some(first) if spelled => "aefhilmnorsx".contains(first),
        // As in user and unit, not as in uncle and update.
        Some('u') if begins(&["un"]) => !begins(&["uni"]) || begins(&["unin", "unim"]),
        Some('u') => is_vowel(second) || !is_vowel(third),
        Some('h') => begins(&["hour", "honor", "honour", "honest", "heir"]),
        first => is_vowel(first) && !begins(&["eu", "one", "once"]),
    };
    format!("{} {name}", if vowel { "an" } else { "a" })
}

/// No record has the key.
pub(super) fn not_found(collection: &Collection, key: Json) -> ApiError {
    let mut message = format!("There is no {} with {}.", collection.name, bare(&key));
    // SQL calls that field `id`.
    if let (Some([field]), Some(id)) = (collection.table_key(), key["id"].as_str())
        && let (Some(field), None) = (collection.field(*field), GlobalId::parse(id))
    {
        message += &format!(" Is the field {} meant?", field.name);
    }
    ApiError::new(Code::NotFound, message).with("type", collection.name.clone()).with("key", key)
}

/// The key of a record by its id.
pub(super) fn id_key(collection: &Collection, id: DocumentId) -> Json {
    serde_json::json!({ "id": global(collection, id) })
}

pub(crate) fn global(collection: &Collection, id: DocumentId) -> String {
    GlobalId { collection: collection.id, document: id }.to_string()
}

/// Another record already has these values. Encrypted ones are not quoted, since messages end up in logs.
pub(super) fn unique(catalog: &Catalog, collection: &Collection, index: &Index, document: Document<'_>) -> ApiError {
    let mut fields = Vec::new();
    let mut values = serde_json::Map::new();
    for element in &index.elements {
        let name = collection.path_names(catalog, &element.path).join(".");
        let value = value_at(document, &element.path);
        if let (false, Some(field)) = (element.each, collection.field_at(catalog, &element.path)) {
            values.insert(name.clone(), super::print::json(catalog, field, value));
        }
        fields.push(name);
    }
    let having = match fields.join(" and ") {
        names if index.elements.iter().any(|element| element.blind.is_some()) => format!("this {names}"),
        names if values.is_empty() => names,
        _ => bare(&Json::Object(values)),
    };
    let message = format!("There is {} with {having} already.", a(&collection.name));
    let is_computed = |first: &FieldId| collection.field(*first).is_some_and(|field| field.computed.is_some());
    if index.elements.iter().filter_map(|element| element.path.first()).any(is_computed) {
        fields = inputs(collection, index).into_iter().map(|field| field.name.clone()).collect();
    }
    ApiError::new(Code::UniqueViolation, message)
        .with("constraint", format!("{}.{}", collection.name, index.name))
        .with("fields", fields)
}

/// As [`unique`], for a restricted caller: without values, which may be hidden ones. `named` are the key's fields in its API.
pub(super) fn unique_without_values(collection: &Collection, index: &Index, named: &[&Field]) -> ApiError {
    let fields: Vec<String> = named.iter().map(|field| field.name.clone()).collect();
    let key = if fields.is_empty() { "key".to_owned() } else { fields.join(" and ") };
    let message = format!("There is {} with this {key} already.", a(&collection.name));
    let mut roots = index.elements.iter().filter_map(|element| element.path.first());
    let is_named = roots.all(|id| named.iter().any(|field| field.id == *id));
    let constraint = if is_named { format!("{}.{}", collection.name, index.name) } else { collection.name.clone() };
    ApiError::new(Code::UniqueViolation, message).with("constraint", constraint).with("fields", fields)
}

/// The input fields that an index's entries come from. A computed field is replaced by its sources.
pub(super) fn inputs<'c>(collection: &'c Collection, index: &Index) -> Vec<&'c Field> {
    let mut found: Vec<FieldId> = Vec::new();
    for first in index.elements.iter().filter_map(|element| element.path.first()) {
        match collection.field(*first).and_then(|field| field.computed.as_ref()) {
            Some(computed) => computed.expression.fields(&mut found),
            None => found.push(*first),
        }
    }
    collection.fields.iter().filter(|field| found.contains(&field.id)).collect()
}

/// A record has this id already.
pub(super) fn id_taken(collection: &Collection, id: DocumentId) -> ApiError {
    let message = format!("There is {} with the id {} already.", a(&collection.name), global(collection, id));
    ApiError::new(Code::UniqueViolation, message)
        .with("constraint", format!("{}.id", collection.name))
        .with("fields", vec!["id"])
}

/// A reference inside an embedded value is dangling.
pub(super) fn dangling(owner: &str, field: &Field, target: &Collection, id: DocumentId) -> ApiError {
    let message = format!("There is no {} with the id {}.", target.name, global(target, id));
    ApiError::new(Code::ReferenceViolation, message)
        .with("constraint", format!("{owner}.{}", field.name))
        .with("fields", vec![field.name.clone()])
}

/// A required reference would become null.
pub(super) fn orphaned(owner: &Collection, field: &Field, id: DocumentId) -> ApiError {
    let message = format!(
        "{}.{} is required, so {} {} cannot be left without: connect it elsewhere, or delete it.",
        owner.name,
        field.name,
        owner.name,
        global(owner, id)
    );
    ApiError::new(Code::ReferenceViolation, message)
        .with("constraint", format!("{}.{}", owner.name, field.name))
        .with("fields", vec![field.name.clone()])
        .with("records", vec![global(owner, id)])
}

/// Surviving records refer to one that is being deleted. `owner` declares `relation`, and `by` are records of `others`.
/// The first [`NAMED_MAX`] are named; one more indicates that there are others.
pub(super) fn restricted(
    (target, id): (&Collection, DocumentId),
    (owner, relation): (&Collection, &str),
    (others, by): (&Collection, &[DocumentId]),
) -> ApiError {
    let records: Vec<String> = by.iter().take(NAMED_MAX).map(|id| global(others, *id)).collect();
    let has_more = by.len() > records.len();
    let need = if has_more { "and others need" } else { "needs" };
    let sources = owner.field_named(relation).and_then(|field| key_sources(owner, field));
    let remedy = match &sources {
        Some(names) => format!("the key in {}: delete or change that first", names.join(" and ")),
        None => format!("{}.{relation}: delete or disconnect that first", owner.name),
    };
    let message = format!(
        "{} {} cannot be deleted while {} {} {need} it for {remedy}, or declare another onDelete.",
        target.name,
        global(target, id),
        others.name,
        records.join(", ")
    );
    let failure = ApiError::new(Code::ReferenceViolation, message)
        .with("constraint", format!("{}.{relation}", owner.name))
        .with("fields", sources.unwrap_or_else(|| vec![relation.to_owned()]))
        .with("records", records);
    if has_more { failure.with("hasMoreRecords", true) } else { failure }
}

/// As [`restricted`], if the caller may not see what restricts the delete.
pub(super) fn restricted_by_hidden(collection: &Collection) -> ApiError {
    ApiError::new(
        Code::ReferenceViolation,
        format!("This {} cannot be deleted while other records need it.", collection.name),
    )
}

/// A record's key cannot change because of a reference, which is `None` if the caller may not see it.
pub(super) fn key_in_use(target: &Collection, by: Option<(&Collection, &Field)>) -> ApiError {
    let refused = format!("The key of this {} cannot be changed while", target.name);
    let Some((owner, field)) = by else {
        return ApiError::new(Code::ReferenceViolation, format!("{refused} other records refer to it."));
    };
    let coordinate = format!("{}.{}", owner.name, field.name);
    let (cause, fields) = match key_sources(owner, field) {
        Some(names) => (format!("{} holds it in {}: change", a(&owner.name), names.join(" and ")), names),
        None => (format!("{coordinate} refers to it: disconnect"), vec![field.name.clone()]),
    };
    let advice = if field.is_by_value() { "" } else { ", or declare another onUpdate" };
    let message = format!("{refused} {cause} that first{advice}.");
    ApiError::new(Code::ReferenceViolation, message).with("constraint", coordinate).with("fields", fields)
}

/// The fields that stand for a reference by value, which is in no API; `None` for any other field.
fn key_sources(owner: &Collection, field: &Field) -> Option<Vec<String>> {
    let sources = field.key_sources().into_iter().filter_map(|(id, _)| owner.field(id));
    let mut names = Vec::from_iter(sources.map(|source| source.name.clone()));
    names.dedup();
    field.is_by_value().then_some(names)
}

/// The key of a record changes, and a reference by value would have to follow it.
pub(super) fn key_looked_up(target: &Collection) -> ApiError {
    let message =
        format!("The key of this {} cannot be changed while a foreign key by value depends on it.", target.name);
    ApiError::new(Code::ReferenceViolation, message).with("reason", "KEY_BY_VALUE")
}

/// A reference by value would read its values from a record that a deferred reference still waits for.
pub(super) fn key_awaited(target: &Collection) -> ApiError {
    let message = format!("A foreign key by value needs the key of {} that does not exist yet.", a(&target.name));
    ApiError::new(Code::ReferenceViolation, message).with("reason", "KEY_AWAITED")
}

/// No record has the values of a reference by value.
pub(super) fn absent_key(owner: &Collection, field: &Field, target: &Collection) -> ApiError {
    let names = key_sources(owner, field).unwrap_or_default();
    let message = format!("No {} has the key that this {} holds in {}.", target.name, owner.name, names.join(" and "));
    ApiError::new(Code::ReferenceViolation, message)
        .with("constraint", format!("{}.{}", owner.name, field.name))
        .with("fields", names)
        .with("reason", "ABSENT_KEY")
}

/// A reference would show a key that is null, or wider than its columns.
pub(super) fn unfit_key(owner: &Collection, field: &Field, target: &Collection) -> ApiError {
    let coordinate = format!("{}.{}", owner.name, field.name);
    let message = format!("{coordinate} cannot refer to this {}: its key is null or does not fit.", target.name);
    ApiError::new(Code::ReferenceViolation, message)
        .with("constraint", coordinate)
        .with("fields", vec![field.name.clone()])
}

/// True where a filter has a condition for a field.
pub(super) fn mentions(filter: &Input, name: &str) -> bool {
    match filter {
        Input::Object(members) => members.iter().any(|(member, condition)| {
            member == name || matches!(member.as_str(), "and" | "or" | "not") && mentions(condition, name)
        }),
        Input::List(filters) => filters.iter().any(|filter| mentions(filter, name)),
        _ => false,
    }
}

/// A check is violated: either a field's, or a type's with the fields that it mentions.
pub(super) fn check(owner: &str, fields: &[&Field], check: &Check) -> ApiError {
    let coordinate = match (check.field, fields) {
        (Some(_), [field]) => format!("{owner}.{}", field.name),
        _ => owner.to_owned(),
    };
    let message = match &check.message {
        Some(message) => message.clone(),
        None => format!("{coordinate} breaks its check: {}.", bare(&input_json(&check.predicate))),
    };
    let fields: Vec<String> = fields.iter().map(|field| field.name.clone()).collect();
    ApiError::new(Code::CheckViolation, message).with("constraint", coordinate).with("fields", fields)
}

/// As [`check`], if it reads fields that the caller may not.
pub(super) fn check_over_hidden(check: &Check) -> ApiError {
    ApiError::new(Code::CheckViolation, check.message.as_deref().unwrap_or("The write breaks a check of the schema."))
}

/// A delete would change more records than the limit.
pub(super) fn too_many_affected(collection: &Collection, id: DocumentId, limit: usize) -> ApiError {
    let name = &collection.name;
    let advice = if collection.has_large_cascade {
        "its @largeCascade does not apply to a nested delete or an import, nor while the schema is being changed or many \
         such deletes are unfinished. Delete it by itself, or try again later"
            .to_owned()
    } else {
        format!("delete those that refer to it first, in steps, or give the type {name} the directive @largeCascade")
    };
    let message =
        format!("Deleting {name} {} would change more than {limit} records: {advice}.", global(collection, id));
    ApiError::new(Code::AffectedLimitExceeded, message).with("affected", limit + 1).with("limit", limit)
}

/// Too many links to remove during a schema change.
pub(super) fn too_many_links(collection: &Collection, id: DocumentId) -> ApiError {
    let message = format!(
        "{} {} has too many links to remove while the schema is being changed: try again when that is done.",
        collection.name,
        global(collection, id)
    );
    ApiError::new(Code::AffectedLimitExceeded, message)
}

/// One field's nested writes exceed the limit.
pub(super) fn too_many_nested(limit: usize) -> ApiError {
    let message = format!("More than {limit} records are written through relations: write them in steps.");
    ApiError::new(Code::AffectedLimitExceeded, message).with("affected", limit + 1).with("limit", limit)
}

/// The specified record is not related through this field; without a key, the relation is empty.
pub(super) fn unrelated(owner: &Collection, field: &Field, target: &Collection, key: Option<Json>) -> ApiError {
    let relation = format!("{}.{}", owner.name, field.name);
    let message = match &key {
        Some(key) => format!("{relation} does not lead to {} with {}: connect it first.", a(&target.name), bare(key)),
        None => format!("{relation} leads to no {}: create or connect one first.", target.name),
    };
    ApiError::new(Code::NotFound, message).with("type", target.name.clone()).with("key", key.unwrap_or(Json::Null))
}

/// The writes to one record contradict each other.
pub(super) fn contradiction(what: &str, target: &Collection, id: DocumentId) -> ApiError {
    let message = format!("{} {} {what}: choose one of them.", target.name, global(target, id));
    ApiError::new(Code::BadUserInput, message).with("records", vec![global(target, id)])
}

/// A record's own nested writes delete it.
pub(super) fn self_deleted(collection: &Collection, id: DocumentId) -> ApiError {
    let message = format!(
        "{} {} would itself be deleted by this nested delete: delete it with {}.",
        collection.name,
        global(collection, id),
        collection.delete_field()
    );
    ApiError::new(Code::BadUserInput, message).with("records", vec![global(collection, id)])
}

/// An input as JSON, for messages and extensions.
pub(crate) fn input_json(input: &Input) -> Json {
    match input {
        Input::Coerced(coerced) => input_json(&coerced.source),
        Input::Null => Json::Null,
        Input::Bool(value) => Json::Bool(*value),
        Input::Int(value) => Json::from(*value),
        Input::Number(digits) => digits.parse().map_or_else(|_| Json::String(digits.clone()), Json::Number),
        Input::String(text) | Input::Enum(text) => Json::String(text.clone()),
        Input::List(items) => Json::Array(items.iter().map(input_json).collect()),
        Input::Object(fields) => {
            Json::Object(fields.iter().map(|(name, value)| (name.clone(), input_json(value))).collect())
        }
    }
}

/// A JSON object without its braces and the quotes of its names: `email: "a@b.c"`.
fn bare(json: &Json) -> String {
    match json {
        Json::Object(fields) => {
            let field = |(name, value): (&String, &Json)| match value {
                Json::Object(_) => format!("{name}: {{ {} }}", bare(value)),
                other => format!("{name}: {other}"),
            };
            fields.iter().map(field).collect::<Vec<_>>().join(", ")
        }
        other => other.to_string(),
    }
}
