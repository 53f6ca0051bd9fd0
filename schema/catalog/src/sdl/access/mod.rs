//! `@access`, and defaults that depend on the caller: parses them, and checks them against the finished catalog.

pub(super) mod unusable;

use super::default::{self, caller_default};
use super::directive::{DirectiveUse, Directives};
use super::ids::Ids;
use super::report::Report;
use super::shape::Shapes;
use crate::access::{Parameter, USER, field_input, parameters, substitute};
use crate::catalog::{AccessOperation, Catalog, Collection, Default, Field, FieldKind, Rule};
use crate::filter::{ANY_CLAIM, ANY_TEXT, Filter};
use crate::scalar::Representation;
use crate::suggest::did_you_mean;
use crate::{GlobalId, Input, scalar};
use vivarium_storage::{DocumentId, ValueRef};

pub(super) const NO_CALLER: &str =
    "it does not specify a caller. Add role: \"user\" for signed-in users, or role: \"public\" for every caller.";

/// The rules of a field.
pub(super) fn field_rules(uses: &Directives<'_>) -> Vec<Rule> {
    uses.all("access").map(rule).collect()
}

/// The rules of a type.
pub(super) fn type_rules(uses: &Directives<'_>) -> Vec<Rule> {
    uses.all("access").map(rule_with_role).collect()
}

/// The rule of a type or a bucket. One without roles uses values that only users have.
pub(super) fn rule_with_role(each: DirectiveUse<'_>) -> Rule {
    let rule = rule(each);
    if rule.roles.is_empty() { Rule { roles: vec![USER.to_owned()], ..rule } } else { rule }
}

/// Checks the argument `role`, if it is given.
pub(super) fn check_roles(each: DirectiveUse<'_>) -> Result<(), &'static str> {
    match each.texts("role") {
        Some(roles) if roles.is_empty() || roles.iter().any(|(role, _)| role.trim().is_empty()) => {
            Err("name at least one role, and no empty one.")
        }
        _ => Ok(()),
    }
}

/// Reports the rules and defaults that cannot work.
pub(super) fn check(catalog: &Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    // An error in a named condition would be repeated for every rule that uses it.
    let before = report.count();
    check_conditions(catalog, shapes, ids, report);
    if report.count() > before {
        return;
    }
    for (at, shape) in shapes.objects.iter().enumerate() {
        if shape.collection.is_none() {
            check_embedded(shapes, at, report);
            continue;
        }
        let collection = catalog.collection(ids.collection(at)).expect("the catalog has what was declared");
        shape.object.uses.all("access").for_each(|each| check_rule(catalog, collection, None, each, report));
        for (field, written) in collection.derived.iter().zip(&shape.derived) {
            written.uses.all("access").for_each(|each| check_rule(catalog, collection, Some(field), each, report));
        }
        for (field, written) in collection.fields.iter().zip(&shape.fields) {
            written.uses.all("access").for_each(|each| check_rule(catalog, collection, Some(field), each, report));
            let name = format!("{}.{}", collection.name, field.name);
            if let Some(Default::Caller(parameter)) = &field.default
                && let Err(reason) = check_default(catalog, field, parameter)
            {
                let place = written.uses.one("default").and_then(|each| each.place("value"));
                report.add(place, "default", format!("The default of {name} does not fit: {reason}"));
            }
            if field.rules.is_empty()
                && let Some(source) = collection.sources(field).into_iter().find(|source| !source.rules.is_empty())
            {
                let message =
                    format!("{name} would reveal {}, which has @access rules: give it rules too.", source.name);
                report.add(written.name.location(), "access", message);
            }
        }
    }
}

fn rule(each: DirectiveUse<'_>) -> Rule {
    let named = each.names("to").unwrap_or_default();
    Rule {
        operations: AccessOperation::ALL.into_iter().filter(|operation| named.contains(&operation.name())).collect(),
        roles: each.texts("role").into_iter().flatten().map(|(role, _)| role.to_owned()).collect(),
        filter: each.value("where").map(|value| default::input(value)),
        check: each.value("check").map(|value| default::input(value)),
    }
}

fn check_embedded(shapes: &Shapes<'_>, at: usize, report: &mut Report<'_>) {
    let shape = &shapes.objects[at];
    let of_fields = shape.fields.iter().flat_map(|field| field.uses.all("access"));
    for each in shape.object.uses.all("access").chain(of_fields) {
        let message =
            format!("{} is an embedded value: put @access on the collection's field that holds it.", shape.name);
        report.add(each.place(""), "access", message);
    }
    for at in (0..shape.fields.len()).map(|field| (at, field)).filter(|at| caller_default(shapes, *at).is_some()) {
        let message = format!(
            "{} is part of an embedded value, whose defaults cannot be the caller's values.",
            shapes.coordinate(at)
        );
        report.add(shapes.field(at).name.location(), "default", message);
    }
}

fn check_rule(
    catalog: &Catalog,
    collection: &Collection,
    field: Option<&Field>,
    each: DirectiveUse<'_>,
    report: &mut Report<'_>,
) {
    let rule = rule(each);
    let owner = field.map_or_else(|| collection.name.clone(), |field| format!("{}.{}", collection.name, field.name));
    let mut refuse = |argument: &str, reason: &str| {
        report.add(each.place(argument), "access", format!("This @access of {owner} cannot be used: {reason}"));
    };
    if rule.operations.is_empty() {
        refuse("to", "it allows nothing. To close a field, write @access(to: [READ], role: \"admin\").");
    }
    if let Err(reason) = check_roles(each) {
        refuse("role", reason);
    }
    if rule.check.is_some() && !rule.operations.iter().any(|operation| operation.has_check()) {
        refuse("check", "check applies to CREATE, UPDATE and LINK. Use where to choose the records.");
    }
    match field {
        Some(field) => misplaced(&rule, field).into_iter().for_each(|reason| refuse("", reason)),
        None if each.value("role").is_none() && rule.conditions().flat_map(parameters).next().is_none() => {
            refuse("", NO_CALLER);
        }
        None => {}
    }
    for (argument, condition) in [("where", &rule.filter), ("check", &rule.check)] {
        let Some(condition) = condition else { continue };
        if let Err(reason) = validate(catalog, collection, condition) {
            refuse(argument, &reason);
        }
    }
}

/// Checks each `@condition`, whether or not a rule uses it.
fn check_conditions(catalog: &Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    for (at, shape) in shapes.objects.iter().enumerate() {
        for each in shape.object.uses.all("condition") {
            let (Some(name), Some(filter)) = (each.text("name"), each.value("where")) else { continue };
            let result = match shape.collection.as_ref().and_then(|_| catalog.collection(ids.collection(at))) {
                Some(collection) => validate(catalog, collection, &default::input(filter)),
                None => Err("only collections have conditions.".to_owned()),
            };
            if let Err(reason) = result {
                let message = format!("The condition \"{name}\" of {} cannot be used: {reason}", shape.name);
                report.add(each.place("where"), "condition", message);
            }
        }
    }
}

fn validate(catalog: &Catalog, collection: &Collection, condition: &Input) -> Result<(), String> {
    let sampled = substitute(condition, &mut |parameter| sample(catalog, parameter))?;
    Filter::validate_rule(catalog, collection, &sampled).map_err(|failure| failure.message)
}

/// Why a field cannot have this rule.
fn misplaced(rule: &Rule, field: &Field) -> Option<&'static str> {
    use AccessOperation::{Create, Link, Read, Update};
    if rule.operations.iter().any(|operation| ![Read, Create, Update, Link].contains(operation)) {
        return Some("a field's rule allows READ, CREATE, UPDATE or LINK. Put the others on the type.");
    }
    if rule.operations.contains(&Link) {
        return misplaced_link(rule, field);
    }
    if field.is_derived() {
        return rule.conditions().next().map(|_| {
            "a field that is computed from other records takes only roles. Their own rules decide which records count."
        });
    }
    if matches!(field.kind, FieldKind::ManyToMany { .. }) {
        return rule.conditions().next().map(|_| {
            "a many-to-many relation takes conditions only for LINK. To keep its links private, make each link a record \
             of a collection that has two references, and put the condition on that collection."
        });
    }
    let takes_conditions = field.relation().is_none() || field.is_stored() && !rule.operations.contains(&Read);
    (!takes_conditions && rule.conditions().next().is_some()).then_some(
        "a relation takes conditions only for writes, on the side that holds the reference. Put the condition on a type.",
    )
}

/// Why a field cannot have this rule, which has `LINK`.
fn misplaced_link(rule: &Rule, field: &Field) -> Option<&'static str> {
    let has_conditions = rule.conditions().next().is_some();
    match field.kind {
        _ if field.is_derived() => Some("a computed field is never written, so it takes no LINK."),
        FieldKind::ManyToMany { inverse: None, .. } => Some(
            "LINK lets the other side of a relation change this field, and there is no other side. Declare the \
             inverse field, and put the rule on that.",
        ),
        FieldKind::ManyToMany { .. } if field.read_only => {
            Some("@readOnly closes both sides of the relation. Remove it: LINK without UPDATE closes this side alone.")
        }
        FieldKind::ManyToMany { .. } if has_conditions && rule.operations != [AccessOperation::Link] => {
            Some("its conditions can apply only to LINK. Put the other operations into a rule without conditions.")
        }
        FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } if has_conditions => Some(
            "LINK takes conditions only in a many-to-many relation. Put them on the field that holds the reference.",
        ),
        FieldKind::ManyToMany { .. } | FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. } => None,
        FieldKind::ToOne { .. } => {
            Some("a reference is changed by an update of its own record, also from the other side. Use UPDATE.")
        }
        FieldKind::Scalar(_) | FieldKind::Enum(_) | FieldKind::Embedded(_) => {
            Some("LINK applies to a relation, or to a type.")
        }
    }
}

fn check_default(catalog: &Catalog, field: &Field, parameter: &str) -> Result<(), String> {
    let value = sample(catalog, parameter)?;
    let is_claim = matches!(Parameter::parse(parameter), Some(Parameter::Claim(_)));
    let source = catalog.users().and_then(|users| users.field_named(parameter.strip_prefix("$user.")?));
    let fits = match (field.kind, &value) {
        (FieldKind::ToOne { .. } | FieldKind::Scalar(_) | FieldKind::Enum(_), _) if is_claim => true,
        (FieldKind::ToOne { target, .. }, Input::String(id)) => {
            GlobalId::parse(id).is_some_and(|id| id.collection == target)
        }
        (kind, _)
            if source.is_some_and(|source| source.kind == kind && source.list.is_some() == field.list.is_some()) =>
        {
            true
        }
        (FieldKind::Scalar(kind), _) => scalar::coerce(kind, field.precision, &value).is_ok(),
        _ => false,
    };
    if fits { Ok(()) } else { Err(format!("{parameter} has another type.")) }
}

/// A sample value of a parameter's type.
pub(super) fn sample(catalog: &Catalog, text: &str) -> Result<Input, String> {
    let unknown = || match text {
        "$user" => "\"$user\" needs a field: the caller's id is \"$user.id\".".to_owned(),
        _ => format!("\"{text}\" is not $user.FIELD or $jwt.CLAIM. For the text itself, write \"${text}\"."),
    };
    let users = || catalog.users().ok_or_else(|| format!("{text} needs a collection with @account."));
    let id = DocumentId([0; 16]);
    let name = match Parameter::parse(text).ok_or_else(unknown)? {
        Parameter::Claim(_) => return Ok(Input::String(ANY_CLAIM.to_owned())),
        Parameter::UserId => return Ok(Input::String(GlobalId { collection: users()?.id, document: id }.to_string())),
        Parameter::UserField(name) => name,
    };
    let users = users()?;
    let Some(field) = users.field_named(name) else {
        let hint = match name.strip_suffix(".id") {
            Some(reference) => format!(" $user.{reference} is the id already."),
            None => did_you_mean(name, users.fields.iter().map(|field| field.name.as_str())),
        };
        return Err(format!("{} has no field \"{name}\".{hint}", users.name));
    };
    let value = match field.kind {
        FieldKind::ToOne { .. } => ValueRef::Uuid(id),
        FieldKind::Enum(id) => catalog
            .enum_type(id)
            .and_then(|each| each.values.first())
            .map_or(ValueRef::Null, |first| ValueRef::Int(first.number)),
        FieldKind::Scalar(scalar) => match scalar.representation() {
            Representation::String => ValueRef::String(ANY_TEXT),
            Representation::Json => ValueRef::String(ANY_CLAIM),
            Representation::Boolean => ValueRef::Bool(true),
            Representation::Int32 | Representation::Int64 => ValueRef::Int(1),
            Representation::Float => ValueRef::Float(0.5),
            Representation::Decimal => ValueRef::Decimal(1.into()),
            Representation::Date => ValueRef::Date(0),
            Representation::DateTime => ValueRef::DateTime(0),
            Representation::Duration => ValueRef::Duration(0),
            Representation::Uuid => ValueRef::Uuid(id),
            Representation::Bytes => ValueRef::Bytes(b"a"),
            Representation::GeoPoint => ValueRef::Bytes(&[0; 16]),
            Representation::Vector => ValueRef::Bytes(&[0; 4]),
        },
        _ => {
            return Err(format!(
                "{text} is not a scalar, an enum or a reference. Follow the relation to the user instead, as in \
                 {{ members: {{ some: {{ id: {{ eq: \"$user.id\" }} }} }} }}."
            ));
        }
    };
    let value = field_input(catalog, field, value);
    Ok(if field.list.is_some() { Input::List(vec![value]) } else { value })
}
