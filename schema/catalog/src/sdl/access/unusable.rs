//! Rejects a grant that no caller can use, whatever roles it has.
//!
//! Invariant: a change that opens nothing is accepted, so that access can always be revoked at once. Its plan lists the
//! grants that lose their effect.

use crate::access::{ADMIN, Obstacle, Roles, RuleOperation};
use crate::catalog::{AccessOperation, Catalog, Collection, Rule};
use crate::sdl::report::Report;
use crate::sdl::shape::Shapes;

pub(in crate::sdl) const RULE: &str = "access-unusable";

pub(in crate::sdl) fn check(
    catalog: &Catalog,
    shapes: &Shapes<'_>,
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    let unusable = all(catalog);
    // A stored text is compiled as its own successor, to find what its next change must fix.
    let changed = previous.filter(|previous| previous.sdl != catalog.sdl);
    if unusable.is_empty() || changed.is_some_and(|previous| opens_nothing(previous, catalog)) {
        return;
    }

    for (granted, Obstacle { cause, remedy }) in unusable {
        let shape = shapes.objects.iter().find(|shape| *shape.name == *granted.collection.name);
        let shape = shape.expect("it was declared");
        let written = match granted.field {
            Some(field) => {
                let written = shape.fields.iter().find(|each| *each.name == *field.name).expect("it was declared");
                written.uses.all("access").nth(granted.index)
            }
            None => shape.object.uses.all("access").nth(granted.index),
        };

        let operation = granted.operation.name();
        let subject = format!("{operation} of {}", granted.coordinate());
        let message = format!("No caller can use {subject}: {cause}. {remedy}, or remove {operation} from this rule.");
        report.add_recent(written.and_then(|each| each.place("to")), RULE, subject, message);
    }
}

/// Each grant that no caller can use. Rules for admins only close a field or document an intent.
pub(in crate::sdl) fn all(catalog: &Catalog) -> Vec<(RuleOperation<'_>, Obstacle)> {
    let anybody = Roles::all(catalog);
    let granted = catalog.collections.iter().flat_map(RuleOperation::all_of);
    let for_callers = granted.filter(|each| each.rule.roles != [ADMIN]);
    for_callers.filter_map(|each| Some((each, each.obstacle(catalog, &anybody)?))).collect()
}

/// Whether `next` has no collection or field that `previous` lacks, and grants no further operation on any.
pub(in crate::sdl) fn opens_nothing(previous: &Catalog, next: &Catalog) -> bool {
    let keeps = |known: &Collection, collection: &Collection| {
        adds_no_operation(&known.rules, &collection.rules)
            && collection.all_fields().all(|field| match known.any_field_named(&field.name) {
                Some(old) if old.rules.is_empty() => true,
                Some(old) if field.rules.is_empty() => field.read_only && grants(&old.rules, AccessOperation::Read),
                Some(old) => adds_no_operation(&old.rules, &field.rules),
                None => false,
            })
    };
    next.collections.iter().all(|each| previous.collection_named(&each.name).is_some_and(|known| keeps(known, each)))
}

fn adds_no_operation(before: &[Rule], after: &[Rule]) -> bool {
    let mut operations = after.iter().filter(|rule| rule.roles != [ADMIN]).flat_map(|rule| &rule.operations);
    operations.all(|operation| grants(before, *operation))
}

fn grants(rules: &[Rule], operation: AccessOperation) -> bool {
    rules.iter().any(|rule| rule.operations.contains(&operation))
}
