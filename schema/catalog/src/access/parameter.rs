//! The parameters of rules and defaults, `$user.…` and `$jwt.…`, and their values for one caller.

use super::principal::{Claims, Principal};
use crate::catalog::{Catalog, Field, FieldKind};
use crate::{GlobalId, Input, scalar};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, ValueRef};

/// Stands for the id of the caller's record: in rules and defaults, and where an operation expects an `ID`.
pub const USER_ID: &str = "$user.id";

/// A value that depends on the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parameter<'a> {
    /// The id of the caller's user record.
    UserId,
    /// A field of the caller's user record.
    UserField(&'a str),
    /// A claim's name, or a dotted path into the claims.
    Claim(&'a str),
}

impl<'a> Parameter<'a> {
    /// Parses a parameter; `None` if the text is not one.
    pub fn parse(text: &'a str) -> Option<Parameter<'a>> {
        match text.split_once('.')? {
            (_, "") => None,
            ("$user", "id") => Some(Parameter::UserId),
            ("$user", field) => Some(Parameter::UserField(field)),
            ("$jwt", claim) => Some(Parameter::Claim(claim)),
            _ => None,
        }
    }
}

/// Parameter values by parameter text. Parameters that the caller has no value for are absent.
#[derive(Debug, Default, serde::Serialize)]
pub struct Arguments(BTreeMap<String, Input>);

impl Arguments {
    /// Evaluates `parameters` for a caller whose record is `user`.
    pub fn of(
        catalog: &Catalog,
        parameters: &BTreeSet<String>,
        principal: &Principal,
        user: Option<Document<'_>>,
    ) -> Arguments {
        let value = |text: &String| {
            let value = match Parameter::parse(text)? {
                Parameter::UserId => {
                    let id = GlobalId { collection: catalog.account?.collection, document: principal.user? };
                    Input::String(id.to_string())
                }
                Parameter::UserField(name) => user_value(catalog, catalog.users()?.field_named(name)?, user?),
                Parameter::Claim(path) => Input::from_json(&mut claim(principal.claims.as_deref()?, path)?.clone()),
            };
            // An empty string would match everything in `startsWith` and `contains`.
            let is_missing = value == Input::Null || value == Input::String(String::new());
            (!is_missing).then(|| (text.clone(), value))
        };
        Arguments(parameters.iter().filter_map(value).collect())
    }

    /// The caller's value for a parameter.
    pub fn get(&self, parameter: &str) -> Option<&Input> {
        self.0.get(parameter)
    }

    /// An estimate of the memory of the values.
    pub fn bytes(&self) -> usize {
        self.0.iter().map(|(parameter, value)| parameter.len() + value.bytes()).sum()
    }

    /// Whether the caller has no value at all.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// A condition with its parameters replaced and `$$` unescaped. The replacements are not scanned again.
///
/// # Errors
/// The first error of `value`, which is called with every string that begins with a single `$`.
pub fn substitute<E>(input: &Input, value: &mut impl FnMut(&str) -> Result<Input, E>) -> Result<Input, E> {
    Ok(match input {
        Input::String(text) if text.starts_with("$$") => Input::String(text[1..].to_owned()),
        Input::String(text) if text.starts_with('$') => value(text)?,
        // Collecting results would reserve room for four, and most objects have one member.
        Input::Object(members) => {
            let mut replaced = Vec::with_capacity(members.len());
            for (name, member) in members {
                replaced.push((name.clone(), substitute(member, value)?));
            }
            Input::Object(replaced)
        }
        Input::List(items) => Input::List(items.iter().map(|item| substitute(item, value)).collect::<Result<_, E>>()?),
        other => other.clone(),
    })
}

/// The parameters of a condition.
pub fn parameters(input: &Input) -> Vec<String> {
    match input {
        Input::String(text) if text.starts_with('$') && !text.starts_with("$$") => vec![text.clone()],
        Input::List(items) => items.iter().flat_map(parameters).collect(),
        Input::Object(members) => members.iter().flat_map(|(_, member)| parameters(member)).collect(),
        _ => Vec::new(),
    }
}

/// A field of the caller's record, as rules, defaults and roles may trust it. Anybody can type an address, so the login and
/// all that is computed from it are null until it is verified.
pub(super) fn user_value(catalog: &Catalog, field: &Field, user: Document<'_>) -> Input {
    if let Some((account, users)) = catalog.account.zip(catalog.users())
        && let Some((login, verified)) = account.login.zip(account.verified)
        && user.field(verified).is_null()
        && users.depends_on(field, login)
        && !mutant("unproved-address-passes-rules")
    {
        return Input::Null;
    }
    field_input(catalog, field, user.field(field.id))
}

/// A stored value as a client would write it; null for an embedded value.
pub fn field_input(catalog: &Catalog, field: &Field, value: ValueRef<'_>) -> Input {
    match (field.kind, value) {
        (_, ValueRef::Null) => Input::Null,
        (_, ValueRef::List(items)) if field.list.is_some() => {
            Input::List(items.iter().map(|item| field_input(catalog, field, item)).collect())
        }
        (FieldKind::Enum(id), ValueRef::Int(number)) => {
            let value = catalog.enum_type(id).and_then(|enum_type| enum_type.value(number));
            value.map_or(Input::Null, |value| Input::String(value.name.clone()))
        }
        (FieldKind::ToOne { target, .. }, ValueRef::Uuid(document)) => {
            Input::String(GlobalId { collection: target, document }.to_string())
        }
        (FieldKind::Scalar(scalar), value) => scalar::to_input(scalar, value),
        _ => Input::Null,
    }
}

/// Claim names are often URLs, so a dot separates path segments only if no longer name matches.
fn claim<'c>(claims: &'c Claims, path: &str) -> Option<&'c serde_json::Value> {
    claims.get(path).or_else(|| {
        let below = |(dot, _)| claim(claims.get(&path[..dot])?.as_object()?, &path[dot + 1..]);
        path.rmatch_indices('.').find_map(below)
    })
}
