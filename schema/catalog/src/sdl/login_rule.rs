//! Rejects a schema in which a rule for profiles would also publish the users' logins.

use super::report::Report;
use super::shape::Shapes;
use crate::Input;
use crate::access::{ADMIN, PUBLIC, Parameter, USER, USER_ID};
use crate::catalog::{AccessOperation, Catalog, Collection, Field, Rule};

pub(super) fn check(catalog: &Catalog, shapes: &Shapes<'_>, report: &mut Report<'_>) {
    let Some((users, login)) = exposed_login(catalog) else { return };
    let coordinate = format!("{}.{}", users.name, login.name);
    let mut message = format!(
        "Other callers can read a {}, so {coordinate} must specify who can read it. To keep it private, add \
         @access(to: [READ], where: {{ id: {{ eq: \"$user.id\" }} }}) to it. To publish it, add @access(to: [READ]).",
        users.name
    );

    if is_set_by_creates(catalog, users) {
        message += " Also add @access(to: [CREATE]), so that callers who create a user can still set it.";
    }
    let readers = users.all_fields().filter(|field| field.id != login.id && field.rules.is_empty());
    for reader in readers.filter(|field| !field.is_derived() && users.depends_on(field, login.id)) {
        message += &format!(" {}.{} is computed from it, and then needs a rule too.", users.name, reader.name);
    }

    let shape = shapes.objects.iter().find(|shape| *shape.name == *users.name).expect("it was declared");
    let written = shape.fields.iter().find(|field| *field.name == *login.name).expect("it was declared");
    report.add_recent(written.name.location(), "access-login", coordinate, message);
}

/// The users and their login, if that has no rule of its own and others than its user can read it.
pub(super) fn exposed_login(catalog: &Catalog) -> Option<(&Collection, &Field)> {
    let users = catalog.users()?;
    let login = users.field(catalog.account?.login?).filter(|login| login.rules.is_empty() && !login.hidden)?;
    let admits_others = |rule: &Rule| {
        rule.operations.contains(&AccessOperation::Read)
            && rule.roles.iter().any(|role| role != ADMIN)
            && !rule.filter.as_ref().is_some_and(|filter| selects_only_caller(users, filter))
    };
    users.rules.iter().any(admits_others).then_some((users, login))
}

/// Whether users are also created without a sign-up, which needs no rule of the login: with a JWT, or by staff.
fn is_set_by_creates(catalog: &Catalog, users: &Collection) -> bool {
    let has_jwts = catalog.account.is_some_and(|account| account.subject.is_some());
    let creates = users.rules.iter().filter(|rule| rule.operations.contains(&AccessOperation::Create));
    let mut roles = creates.flat_map(|rule| &rule.roles).filter(|role| *role != ADMIN);
    roles.any(|role| has_jwts || ![PUBLIC, USER].contains(&role.as_str()))
}

/// Whether no other record than the caller's can match a filter.
fn selects_only_caller(users: &Collection, filter: &Input) -> bool {
    let Input::Object(conditions) = filter else { return false };
    conditions.iter().any(|(name, condition)| match name.as_str() {
        "and" => elements(condition).iter().any(|part| selects_only_caller(users, part)),
        "or" => elements(condition).iter().all(|part| selects_only_caller(users, part)),
        name => {
            let mut operands = ["eq", "in"].into_iter().filter_map(|operator| condition.field(operator));
            operands.any(|operand| elements(operand).iter().all(|value| identifies_caller(users, name, value)))
        }
    })
}

/// Whether a field is a key, and the value is the caller's own. A claim of a JWT that is compared with a key counts too.
fn identifies_caller(users: &Collection, name: &str, value: &Input) -> bool {
    let Input::String(text) = value else { return false };
    let is_key = name == "id" || users.field_named(name).is_some_and(|field| is_unique(users, field));
    match Parameter::parse(text) {
        Some(Parameter::Claim(_)) => is_key,
        Some(Parameter::UserField(own)) => is_key && own == name,
        _ => name == "id" && text == USER_ID,
    }
}

fn is_unique(users: &Collection, field: &Field) -> bool {
    users.indexes.iter().any(|index| index.unique && matches!(&index.elements[..], [only] if only.path == [field.id]))
}

/// A single value stands for a list, as everywhere in GraphQL.
fn elements(input: &Input) -> &[Input] {
    match input {
        Input::List(elements) => elements,
        single => std::slice::from_ref(single),
    }
}
