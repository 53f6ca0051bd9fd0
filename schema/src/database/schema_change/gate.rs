//! What a schema change may break, whichever way it comes.
//!
//! An SDL text breaks only what its caller has accepted. DDL has no way to accept: its statements ask for what they
//! name, but never for the loss of a rule or of encryption, nor for a module that no longer works.

use super::{ApplyOptions, Change, Error, Safety, diff};
use crate::catalog::{Catalog, Collection, Field};
use vivarium_storage::runtime::mutant;

/// Refuses an online change from `previous` to `last`, whose plan is `changes`, if it breaks more than it may.
pub(super) fn check(
    changes: &[Change],
    (previous, last): (&Catalog, &Catalog),
    options: &ApplyOptions,
) -> Result<(), Error> {
    if options.ddl_steps.is_some() {
        return refuse(unasked(previous, last));
    }
    if options.force || options.dry_run {
        return Ok(());
    }
    let accepted = |change: &Change| options.accept.contains(&change.coordinate);
    refuse(changes.iter().filter(|change| change.safety == Safety::Breaking && !accepted(change)).cloned().collect())
}

/// Refuses one step of DDL in a transaction. The module waits for [`unasked`], since a later step may mend it.
pub(super) fn check_step(previous: &Catalog, next: &Catalog) -> Result<(), Error> {
    refuse(lost_protections(previous, next))
}

/// What the DDL from `previous` to `last` breaks although no statement can ask for it.
pub(super) fn unasked(previous: &Catalog, last: &Catalog) -> Vec<Change> {
    let operations = diff::broken_module(previous, last).into_iter().filter(|_| !mutant("ddl-breaks-the-module"));
    let mut changes = lost_protections(previous, last);
    changes.extend(operations.map(|description| breaking("functions".to_owned(), description)));
    changes
}

fn lost_protections(previous: &Catalog, next: &Catalog) -> Vec<Change> {
    let mut changes = Vec::new();
    for known in previous.differing_from(next).into_iter().filter(|_| !mutant("ddl-drops-protections")) {
        let kept = next.collection(known.id);
        changes.extend(loss(
            known.name.clone(),
            of_collection(previous, known),
            kept.map(|it| of_collection(next, it)),
        ));
        for old in &known.fields {
            let before = of_field(previous, old);
            if before.is_empty() {
                continue;
            }
            // A conversion gives a field a new ID.
            let field = kept.and_then(|kept| kept.field(old.id).or_else(|| kept.field_named(&old.name)));
            changes.extend(loss(format!("{}.{}", known.name, old.name), before, field.map(|it| of_field(next, it))));
        }
    }
    changes
}

fn of_collection(catalog: &Catalog, collection: &Collection) -> Vec<&'static str> {
    let has_users = catalog.account.is_some_and(|account| account.collection == collection.id);
    [(!collection.rules.is_empty()).then_some("@access"), has_users.then_some("@account")]
        .into_iter()
        .flatten()
        .collect()
}

/// A computed field is encrypted only because its sources are, and SQL can declare it again.
fn of_field(catalog: &Catalog, field: &Field) -> Vec<&'static str> {
    let is_encrypted = field.computed.is_none() && catalog.has_encrypted(std::slice::from_ref(field));
    [(!field.rules.is_empty()).then_some("@access"), is_encrypted.then_some("@encrypted")]
        .into_iter()
        .flatten()
        .collect()
}

fn loss(coordinate: String, mut before: Vec<&'static str>, after: Option<Vec<&'static str>>) -> Option<Change> {
    before.retain(|directive| !after.as_ref().is_some_and(|after| after.contains(directive)));
    let description = || format!("Drops its {}, which SQL cannot declare again.", before.join(" and "));
    (!before.is_empty()).then(|| breaking(coordinate, description()))
}

fn breaking(coordinate: String, description: String) -> Change {
    Change::new(coordinate, Safety::Breaking, description)
}

fn refuse(breaking: Vec<Change>) -> Result<(), Error> {
    if breaking.is_empty() { Ok(()) } else { Err(Error::Breaking(breaking)) }
}
