//! The words of an explanation.
//!
//! Invariant: they contain no value of a `@hidden` or `@encrypted` field.

use super::condition::{Demand, Needed};
use crate::Input;
use crate::access::{Parameter, RuleOperation, field_input, parameters};
use crate::api::literal;
use crate::catalog::{AccessOperation, Catalog, Field, FieldKind};
use crate::view::Policy;
use std::collections::BTreeSet;
use vivarium_storage::ValueRef;

pub(super) const NULL_MATCHES_NEITHER: &str = ". Null matches neither a comparison nor its negation";
/// Enough of a value or a filter to recognize it.
const CHARS_MAX: usize = 160;

pub(super) fn is_secret(field: &Field) -> bool {
    field.hidden || field.encrypted
}

/// A stored value, unless it is secret. Of an embedded value, only the members that `filter` names.
pub(super) fn shown(catalog: &Catalog, field: &Field, value: ValueRef<'_>, filter: &Input) -> Option<Input> {
    match (field.kind, value) {
        _ if is_secret(field) => None,
        (FieldKind::Embedded(_), ValueRef::List(items)) => {
            items.iter().map(|item| shown(catalog, field, item, filter)).collect::<Option<_>>().map(Input::List)
        }
        (FieldKind::Embedded(id), ValueRef::Record(members)) => {
            let named = catalog.embedded(id)?.fields.iter().filter(|member| filter.names(&member.name));
            let member =
                |member: &Field| Some((member.name.clone(), shown(catalog, member, members.field(member.id), filter)?));
            Some(Input::Object(named.filter_map(member).collect()))
        }
        _ => Some(field_input(catalog, field, value)),
    }
}

/// A value of a field as a GraphQL literal.
pub(super) fn value(field: &Field, value: &Input) -> String {
    let text = excerpt(value);
    if matches!(field.kind, FieldKind::Enum(_) | FieldKind::ToOne { .. }) { text.replace('"', "") } else { text }
}

/// "must equal $user.id (ID)"
pub(super) fn requirement(policy: &Policy, operators: &Input, demand: Demand) -> String {
    let must = |is_positive: bool| if is_positive { "must" } else { "must not" };
    let (verb, operand) = match operators {
        Input::Object(members) => match members.as_slice() {
            [(name, Input::Bool(is_null))] if name == "isNull" => {
                return format!("{} be null", must(*is_null == demand.is_positive()));
            }
            [(name, operand)] => verb(name).map_or(("match", operators), |verb| (verb, operand)),
            _ => ("match", operators),
        },
        _ => ("match", operators),
    };

    let names = BTreeSet::from_iter(parameters(operand));
    let operand = match operand {
        Input::String(name) if !names.is_empty() => format!("{name} ({})", argument(policy, name)),
        _ if names.is_empty() => excerpt(operand),
        _ => {
            let values = Vec::from_iter(names.iter().map(|name| format!("{name} is {}", argument(policy, name))));
            format!("{} ({})", excerpt(operand), values.join(", "))
        }
    };
    format!("{} {verb} {operand}", must(demand.is_positive()))
}

/// What is wrong with the relatives of a list, of which one or all must meet a demand.
pub(super) fn quantifier(count: usize, needed: Needed, demand: Demand) -> String {
    match (needed, demand.is_positive()) {
        (Needed::One, _) if count == 0 => "there is none".to_owned(),
        (Needed::One, true) => format!("none of {count} matches"),
        (Needed::One, false) => format!("each of {count} matches, and one must not"),
        (Needed::All, true) => format!("each of {count} must match, and one does not"),
        (Needed::All, false) => format!("none of {count} may match, and one does"),
    }
}

/// For a filter that fails although none of its parts does.
pub(super) fn undecided(filter: &Input) -> String {
    format!("{} cannot be evaluated for this record", excerpt(filter))
}

/// For a rule whose `where` holds.
pub(super) fn grant(granted: RuleOperation<'_>) -> String {
    match (granted.operation, &granted.rule.check, &granted.rule.filter) {
        (AccessOperation::Update, Some(check), _) => {
            format!("holds. After the update, the record must match {}", excerpt(check))
        }
        (AccessOperation::Update, None, Some(_)) => "holds, and must still hold after the update".to_owned(),
        _ => "holds".to_owned(),
    }
}

/// For a rule whose role the caller has, and that cannot be compiled with the caller's values.
pub(super) fn lack(catalog: &Catalog, needed: &BTreeSet<String>, missing: &[&String]) -> String {
    if missing.is_empty() {
        let names = Vec::from_iter(needed.iter().map(String::as_str)).join(" or ");
        return format!("cannot use the caller's value of {names}, which is empty or has another type");
    }

    let login = catalog.account.filter(|account| account.verified.is_some()).and_then(|account| account.login);
    let is_login = |name: &&String| user_field(catalog, name).is_some_and(|field| Some(field.id) == login);
    let hint = if missing.iter().any(is_login) { ". A login counts only after it is verified" } else { "" };
    let names = Vec::from_iter(missing.iter().map(|name| name.as_str())).join(" and ");
    format!("needs {names}, which the caller does not have{hint}")
}

fn verb(operator: &str) -> Option<&'static str> {
    Some(match operator {
        "eq" => "equal",
        "ne" => "differ from",
        "in" => "be in",
        "notIn" => "be none of",
        "gt" => "be greater than",
        "gte" => "be at least",
        "lt" => "be less than",
        "lte" => "be at most",
        "has" => "contain",
        _ => return None,
    })
}

/// The caller's value of a parameter.
fn argument(policy: &Policy, name: &str) -> String {
    let field = user_field(policy.catalog(), name);
    match (policy.arguments().get(name).filter(|_| !field.is_some_and(is_secret)), field) {
        (None, _) => "not shown".to_owned(),
        (Some(Input::String(id)), _) if Parameter::parse(name) == Some(Parameter::UserId) => id.clone(),
        (Some(given), Some(field)) => value(field, given),
        (Some(given), None) => excerpt(given),
    }
}

fn user_field<'c>(catalog: &'c Catalog, parameter: &str) -> Option<&'c Field> {
    let Parameter::UserField(name) = Parameter::parse(parameter)? else { return None };
    catalog.users()?.field_named(name)
}

fn excerpt(input: &Input) -> String {
    let text = literal(input);
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
