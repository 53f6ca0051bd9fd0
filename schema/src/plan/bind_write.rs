//! The arguments of a mutation's root field, bound once for all its attempts. Inputs are borrowed from the plan and the variables.

use super::bind::Binder;
use super::template::Template;
use super::tree::{Action, WritePlan};
use super::variables::Variables;
use crate::catalog::{Catalog, Collection};
use crate::error::{bad_argument, bad_input};
use crate::filter::Filter;
use crate::record_key::RecordKey;
use crate::write::{Conflict, Edit, Overwrite};
use crate::{ApiError, Code, GlobalId, Input, PathItem};
use std::borrow::Cow;
use vivarium_storage::{DocumentId, Version};

/// A root field of a mutation with its arguments bound: the input of each attempt.
#[derive(Debug)]
pub(crate) struct BoundWrite<'a> {
    /// The input of each record to create.
    pub(crate) data: Cow<'a, [Input]>,
    pub(crate) edit: Edit<'a>,
    /// `onConflict` of a bulk create.
    pub(crate) conflict: Option<Conflict>,
    pub(crate) by: Option<RecordKey>,
    /// `by` as it was given, for messages.
    pub(crate) key: serde_json::Value,
    pub(crate) condition: Option<Filter>,
    pub(crate) version: Option<Version>,
    /// The version that the client has read the record and its relations at.
    pub(crate) since: Option<Version>,
    /// The records of a restore, and the version to restore.
    pub(crate) restore: Option<(Vec<DocumentId>, Version)>,
    /// The records of an erasure.
    pub(crate) erased: Vec<DocumentId>,
}

/// Binds a root field's arguments, with all checks that need no reads.
pub(crate) fn bind<'a>(
    binder: &Binder<'_>,
    plan: &'a WritePlan,
    variables: &'a Variables,
) -> Result<BoundWrite<'a>, ApiError> {
    let (catalog, limits, collection) = (binder.catalog, binder.limits, binder.collection(plan.collection));
    let value = |template: &'a Option<Template>| template.as_ref().and_then(|template| template.bind(variables));
    let creates = matches!(plan.action, Action::Create | Action::CreateMany | Action::Upsert);
    let data = creates.then(|| value(&plan.data)).flatten().map(records).unwrap_or_default();
    if plan.action == Action::CreateMany && data.len() > limits.page_max {
        let message = format!("At most {} records can be created in one field (limits.page_max).", limits.page_max);
        return Err(ApiError::new(Code::PageTooLarge, message).with("limit", limits.page_max));
    }
    let edits = &plan.edits;
    let given = |template: &'a Option<Template>| value(template).filter(|input| **input != Input::Null);
    let argument = |name: &str| [PathItem::Name(name.to_owned())];
    let supplied = |name: &str, template: &Option<Template>| {
        template.as_ref().map_or_else(Vec::new, |template| template.supplied(variables, &argument(name)))
    };
    let edit = match plan.action {
        Action::Update | Action::UpdateMany => Edit {
            data: given(&plan.data),
            increment: given(&edits.increment),
            multiply: given(&edits.multiply),
            push: given(&edits.push),
            pull: given(&edits.pull),
            merge: given(&edits.merge),
            supplied: supplied("data", &plan.data),
            ..Edit::default()
        },
        Action::Upsert => Edit {
            argument: "update",
            data: given(&edits.update),
            increment: given(&edits.increment),
            multiply: given(&edits.multiply),
            supplied: supplied("update", &edits.update),
            ..Edit::default()
        },
        _ => Edit::default(),
    };
    for (name, template) in [("data", &plan.data), ("update", &edits.update)] {
        // A condition that is omitted by mistake would delete too much.
        if let Some(below) = template.as_ref().and_then(|template| template.missing_within("deleteMany", variables)) {
            let path: Vec<PathItem> = argument(name).into_iter().chain(below).collect();
            let message = "A variable of deleteMany has no value: give it one, or leave the condition out.";
            return Err(bad_input(message, &path));
        }
    }
    let conflict = match &plan.conflict {
        Some(template) => conflict(catalog, collection, template, variables)?,
        None => None,
    };
    let by = value(&plan.by);
    let key = by.as_deref().map_or(serde_json::Value::Null, json);
    let by = by.map(|by| binder.record_key(collection, &by, &argument("by"))).transpose()?;
    let condition = binder.filter(collection, plan.condition.as_ref(), "if")?;
    if condition.is_none() && plan.condition.is_some() {
        let message =
            "The condition has no value, and the write would be made without it: give it one, or leave `if` out.";
        return Err(bad_input(message, &argument("if")));
    }
    let version = binder.version(plan.version.as_ref(), "ifVersion")?;
    let since = binder.version(plan.since.as_ref(), "ifUnchangedSince")?;
    let restore = plan.restore.as_ref().map(|arguments| restore(binder, collection, arguments)).transpose()?;
    let erased = plan.erased.as_ref().map(|ids| own_ids(binder, collection, ids)).transpose()?.unwrap_or_default();
    Ok(BoundWrite { data, edit, conflict, by, key, condition, version, since, restore, erased })
}

/// Binds `onConflict`; `None` if a conflict is an error.
fn conflict(
    catalog: &Catalog,
    collection: &Collection,
    template: &Template,
    variables: &Variables,
) -> Result<Option<Conflict>, ApiError> {
    let path = |name: &str| [PathItem::Name("onConflict".to_owned()), PathItem::Name(name.to_owned())];
    let Some(input) = template.bind(variables).filter(|input| **input != Input::Null) else { return Ok(None) };
    let named = |input: &Input| match input {
        Input::Enum(name) | Input::String(name) => Some(name.clone()),
        _ => None,
    };
    let key = input.field("key").and_then(named);
    let keys = collection.key_values(catalog);
    let Some((_, key)) = keys.into_iter().find(|(name, _)| key.as_ref() == Some(name)) else {
        return Err(bad_input(&format!("key is a value of {}.", collection.unique_key_type()), &path("key")));
    };
    let supplied = template.supplied(variables, &path("where")[..1]);
    let filter = match (input.field("where"), template.field("where")) {
        (None | Some(Input::Null), _) => None,
        (Some(filter), template) => {
            if let Some(missing) = template.and_then(|template| template.missing(variables)) {
                let path: Vec<PathItem> = path("where").into_iter().chain(missing).collect();
                let message = "A variable of the filter has no value: give it one, or leave the condition out.";
                return Err(bad_input(message, &path));
            }
            Some(Filter::compile(catalog, collection, filter, &path("where"), &supplied)?)
        }
    };
    let fields = match input.field("update") {
        None | Some(Input::Null) => None,
        Some(Input::List(names)) => {
            let values = collection.field_values();
            let field = |input: &Input| {
                let name = named(input);
                values.iter().find(|(value, _)| name.as_ref() == Some(value)).map(|(_, field)| *field).ok_or_else(
                    || bad_input(&format!("update takes values of {}.", collection.field_type()), &path("update")),
                )
            };
            Some(names.iter().map(field).collect::<Result<_, _>>()?)
        }
        Some(_) => return Err(bad_input("update is a list of fields.", &path("update"))),
    };
    match input.field("action").and_then(named).as_deref() {
        None | Some("ERROR") => Ok(None),
        Some("IGNORE") => Ok(Some(Conflict { key, overwrite: None })),
        Some("UPDATE") if !collection.operations.update => {
            let message = format!("{} has no updates: use ERROR or IGNORE.", collection.name);
            Err(bad_input(&message, &path("action")))
        }
        Some("UPDATE") => Ok(Some(Conflict { key, overwrite: Some(Overwrite { fields, filter }) })),
        Some(_) => Err(bad_input("action is ERROR, IGNORE or UPDATE.", &path("action"))),
    }
}

fn restore(
    binder: &Binder<'_>,
    collection: &Collection,
    (ids, version): &(Template, Template),
) -> Result<(Vec<DocumentId>, Version), ApiError> {
    let ids = own_ids(binder, collection, ids)?;
    let version = binder.version(Some(version), "version")?;
    Ok((ids, version.ok_or_else(|| bad_argument("version", "A restore needs a version."))?))
}

fn own_ids(binder: &Binder<'_>, collection: &Collection, ids: &Template) -> Result<Vec<DocumentId>, ApiError> {
    let own = |(at, id): (usize, Option<GlobalId>)| match id {
        Some(id) if id.collection == collection.id => Ok(id.document),
        _ => {
            let path = [PathItem::Name("ids".to_owned()), PathItem::Index(at)];
            Err(bad_input(&format!("This is not an id of {}.", collection.name), &path))
        }
    };
    binder.ids(ids)?.into_iter().enumerate().map(own).collect()
}

fn json(input: &Input) -> serde_json::Value {
    match input {
        Input::Coerced(coerced) => json(&coerced.source),
        Input::Null => serde_json::Value::Null,
        Input::Bool(value) => (*value).into(),
        Input::Int(value) => (*value).into(),
        Input::Number(text) | Input::String(text) | Input::Enum(text) => text.as_str().into(),
        Input::List(list) => list.iter().map(json).collect(),
        Input::Object(fields) => {
            serde_json::Value::Object(fields.iter().map(|(name, value)| (name.clone(), json(value))).collect())
        }
    }
}

/// The records of a create: the elements of a list, or the single one.
fn records(data: Cow<'_, Input>) -> Cow<'_, [Input]> {
    match data {
        Cow::Borrowed(Input::List(list)) => Cow::Borrowed(list),
        Cow::Borrowed(one) => Cow::Borrowed(std::slice::from_ref(one)),
        Cow::Owned(Input::List(list)) => Cow::Owned(list),
        Cow::Owned(one) => Cow::Owned(vec![one]),
    }
}
