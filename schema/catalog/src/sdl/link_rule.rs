//! Rejects `LINK` on a type where it lets one user forge the links of another: on the type of the users, and wherever it
//! opens a relation from both sides.

use super::directive::DirectiveUse;
use super::report::Report;
use super::shape::Shapes;
use crate::access::{USER, link_openings};
use crate::catalog::{AccessOperation, Catalog, Collection, Field, FieldKind, Rule};
use std::collections::BTreeSet;

const RULE: &str = "access-link";

pub(super) fn check(catalog: &Catalog, shapes: &Shapes<'_>, report: &mut Report<'_>) {
    if !is_on_a_type(catalog) {
        return;
    }
    if let Some(users) = catalog.users() {
        for (rule, written) in link_rules(shapes, users) {
            report.add_recent(written.place("to"), RULE, &users.name, of_users(catalog, users, rule));
        }
    }
    check_both_sides(catalog, shapes, report);
}

/// Whether any type has a rule with `LINK`.
pub(super) fn is_on_a_type(catalog: &Catalog) -> bool {
    catalog.collections.iter().any(|collection| collection.rules.iter().any(has_link))
}

fn check_both_sides(catalog: &Catalog, shapes: &Shapes<'_>, report: &mut Report<'_>) {
    let openings = link_openings(catalog);
    let opened = BTreeSet::from_iter(openings.iter().map(|opening| &opening.field));
    let mut reported = BTreeSet::new();
    for opening in openings.iter().filter(|opening| opening.is_by_type) {
        let Some(inverse) = opening.inverse.as_ref().filter(|inverse| opened.contains(inverse)) else { continue };
        let target = catalog.collection_named(&opening.target).expect("a catalog resolves its own relations");
        let sides = format!("{} and {}", inverse.min(&opening.field), inverse.max(&opening.field));
        // The rule of the users has its own error.
        if catalog.users().is_some_and(|users| users.id == target.id) || !reported.insert(sides.clone()) {
            continue;
        }

        let message = format!(
            "LINK opens both {sides}, so a caller can write this relation from either side. To close one side, give \
             that field @access(to: [READ, LINK]). To keep both open, move LINK from the types to both fields, as in \
             @access(to: [READ, CREATE, UPDATE, LINK])."
        );
        let place = link_rules(shapes, target).next().and_then(|(_, written)| written.place("to"));
        report.add_recent(place, RULE, sides, message);
    }
}

fn of_users(catalog: &Catalog, users: &Collection, rule: &Rule) -> String {
    let mut choices = BTreeSet::new();
    for collection in &catalog.collections {
        choices.extend(collection.fields.iter().filter_map(|field| choice(users, collection, field)));
    }

    let problem = format!(
        "LINK on {} opens every many-to-many relation of a user, so one user could forge the links of another. Remove \
         LINK from this rule.",
        users.name
    );
    if choices.is_empty() {
        return problem;
    }

    let rules = if rule.roles == [USER] && rule.conditions().next().is_none() {
        "@access(to: [READ, LINK])"
    } else {
        "@access(to: [READ]) and @access(to: [LINK]) with this rule's role and conditions"
    };
    format!(
        "{problem} A list that users write in their own record needs no edit. Only if callers must add other users to a \
         list, give the opposite field {rules}; users then cannot write that field themselves. {}",
        Vec::from_iter(choices).join(" ")
    )
}

/// Where `LINK` belongs if callers are to write a list of users. `None` for any other field.
fn choice(users: &Collection, owner: &Collection, field: &Field) -> Option<String> {
    let FieldKind::ManyToMany { target, inverse, .. } = field.kind else { return None };
    if target != users.id {
        return None;
    }

    let list = format!("{}.{}", owner.name, field.name);
    let Some(inverse) = inverse.and_then(|inverse| users.field(inverse)) else {
        return Some(format!("To let callers write {list}, declare its inverse field, and put the rule on that."));
    };
    let opposite = format!("{}.{}", users.name, inverse.name);
    if owner.id != users.id {
        return Some(format!("To let callers write {list}, put the rule on {opposite}."));
    }
    Some(format!(
        "Of {} and {}, put the rule only on the one that changes in the other user's record.",
        list.as_str().min(opposite.as_str()),
        list.as_str().max(opposite.as_str())
    ))
}

/// The rules of a type that have `LINK`, each with its directive.
fn link_rules<'c, 'a>(
    shapes: &Shapes<'a>,
    collection: &'c Collection,
) -> impl Iterator<Item = (&'c Rule, DirectiveUse<'a>)> {
    let shape = shapes.objects.iter().find(|shape| *shape.name == *collection.name).expect("it was declared");
    collection.rules.iter().zip(shape.object.uses.all("access")).filter(|(rule, _)| has_link(rule))
}

fn has_link(rule: &Rule) -> bool {
    rule.operations.contains(&AccessOperation::Link)
}
