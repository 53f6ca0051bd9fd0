//! `@account`: resolves its fields, and refuses schemas in which users could raise their own privileges.

use super::directive::DirectiveUse;
use super::ids::Ids;
use super::report::Report;
use super::shape::Shapes;
use crate::access::{Coverage, PUBLIC, Roles, USER};
use crate::catalog::AccessOperation::{Create, Update};
use crate::catalog::{Account, Catalog, Collection, Field, FieldKind, Scalar, SignInMethod, SignInMethods};
use vivarium_storage::FieldId;

/// The account collection, if one is declared.
pub(super) fn resolve(catalog: &Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) -> Option<Account> {
    let mut account = None;
    for (at, shape) in shapes.objects.iter().enumerate() {
        let Some(each) = shape.object.uses.one("account") else { continue };
        if shape.collection.is_none() {
            report.add(each.place(""), "account", format!("Users are records: add @collection to {}.", shape.name));
        } else if account.is_some() {
            report.add(
                each.place(""),
                "account",
                "Only one collection can have @account. Distinguish users by their role.",
            );
        } else {
            let collection = catalog.collection(ids.collection(at)).expect("the catalog has what was declared");
            account = Some(read(collection, each, report));
        }
    }
    account
}

/// Reports the fields that decide what a user may do, and that any user could write.
pub(super) fn check_escalation(catalog: &Catalog, shapes: &Shapes<'_>, report: &mut Report<'_>) {
    let (Some(account), Some(users)) = (catalog.account, catalog.users()) else { return };
    let any_user = Roles::new(catalog, [PUBLIC, USER].map(str::to_owned).into());
    let all_roles = Roles::new(catalog, catalog.rules().flat_map(|rule| rule.roles.clone()).collect());
    let parameters = all_roles.parameters(catalog);
    let shape = shapes.objects.iter().find(|shape| *shape.name == *users.name).expect("the collection was declared");
    for (field, written) in users.fields.iter().zip(&shape.fields) {
        let is = |id: Option<FieldId>| id == Some(field.id);
        if is(account.login)
            && account.verified.is_none()
            && field.kind == FieldKind::Scalar(Scalar::Email)
            && any_user.coverage(&users.rules, Create) != Coverage::None
            && all_roles.rule_parameters(catalog).any(|used| used == format!("$user.{}", field.name))
        {
            let message = format!(
                "A rule trusts $user.{}, but users can sign up with any address: add verified: \"FIELD\" to @account.",
                field.name
            );
            report.add(written.name.location(), "access-escalation", message);
        }
        let purpose = if is(account.role) {
            "holds their roles"
        } else if is(account.subject) {
            "ties them to a JWT"
        } else if is(account.verified) || is(account.login) && account.verified.is_some() {
            "must be verified by email"
        } else if parameters.contains(&format!("$user.{}", field.name)) {
            "the schema trusts as a $user value"
        } else {
            continue;
        };
        let is_writable = |source: &&Field| {
            // Every user chooses a login at sign-up.
            let operations = if account.login == Some(source.id) { &[Update][..] } else { &[Create, Update] };
            operations.iter().any(|&operation| {
                any_user.coverage(&users.rules, operation) != Coverage::None
                    && any_user.sets(catalog, users, source, operation)
            })
        };
        if let Some(source) = users.sources(field).into_iter().find(is_writable) {
            let message = format!(
                "Users could change {}.{}, which {purpose}: add @access(to: [READ]) to {}, so that only admins write it.",
                users.name, field.name, source.name
            );
            report.add(written.name.location(), "access-escalation", message);
        }
    }
}

fn read(collection: &Collection, each: DirectiveUse<'_>, report: &mut Report<'_>) -> Account {
    if each.value("login").is_none() && each.value("subject").is_none() {
        report.add(
            each.place(""),
            "account",
            "@account needs login: \"FIELD\" for passwords, or subject: \"FIELD\" for JWTs.",
        );
    } else if each.value("login").is_none() && each.value("verified").is_some() {
        report.add(each.place("verified"), "account", "verified confirms a login: add login: \"FIELD\".");
    }
    let pending_sign_ups = each.is_true("pendingSignUps");
    if pending_sign_ups && each.value("verified").is_none() {
        let message =
            "A pending sign-up waits for its email address to be verified: add verified: \"FIELD\" to @account.";
        report.add(each.place("pendingSignUps"), "account", message);
    }
    let methods = methods(&each, report);
    let mut field = |argument: &str, wanted: &str, fits: &dyn Fn(&Field) -> bool| {
        let name = each.text(argument)?;
        let found = collection.field_named(name).filter(|field| fits(field));
        if found.is_none() {
            let message = format!(
                "@account({argument}:) references the field {}.{name}, which must be {wanted}.",
                collection.name
            );
            report.add(each.place(argument), "account", message);
        }
        found.map(|field| field.id)
    };
    let is_plain = |field: &Field, scalar| {
        field.kind == FieldKind::Scalar(scalar) && field.list.is_none() && field.computed.is_none()
    };
    let is_unique = |field: &Field| {
        collection
            .indexes
            .iter()
            .any(|index| index.unique && matches!(&index.elements[..], [only] if only.path == [field.id]))
    };
    Account {
        collection: collection.id,
        login: field("login", "an Email or a String with @unique, and not @readOnly", &|field| {
            (is_plain(field, Scalar::Email) || is_plain(field, Scalar::String))
                && is_unique(field)
                && field.is_written()
        }),
        role: field("role", "an enum or a String, or a list of them", &|field| {
            matches!(field.kind, FieldKind::Enum(_) | FieldKind::Scalar(Scalar::String))
        }),
        subject: field("subject", "a String with @unique", &|field| {
            is_plain(field, Scalar::String) && is_unique(field)
        }),
        verified: field("verified", "a nullable DateTime without @default or @updatedAt", &|field| {
            is_plain(field, Scalar::DateTime) && !field.required && field.default.is_none() && !field.updated_at
        }),
        methods,
        pending_sign_ups,
    }
}

fn methods(each: &DirectiveUse<'_>, report: &mut Report<'_>) -> SignInMethods {
    let Some(names) = each.names("methods") else { return SignInMethods::default() };
    let methods = SignInMethods::of(SignInMethod::ALL.into_iter().filter(|method| names.contains(&method.name())));
    let proves_address = methods.has(SignInMethod::Code) || methods.has(SignInMethod::Provider);
    let message = if each.value("login").is_none() {
        "methods are for users with a login: add login: \"FIELD\"."
    } else if !proves_address && !methods.has(SignInMethod::Password) {
        "Nobody could sign up: add PASSWORD, CODE or PROVIDER to methods."
    } else if proves_address && each.value("verified").is_none() {
        "CODE and PROVIDER verify an email address: add verified: \"FIELD\" to @account."
    } else {
        return methods;
    };
    report.add(each.place("methods"), "account", message);
    methods
}
