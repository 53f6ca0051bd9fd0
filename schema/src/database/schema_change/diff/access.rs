//! The access that a schema change grants and revokes. Neither is breaking: revoking access must never need `--force`.

use super::{Differ, Safety, account, logic};
use crate::access::{Grant, PUBLIC, grants, link_openings};
use crate::catalog::{Catalog, Owner, Rule};

impl Differ<'_> {
    pub(super) fn access(&mut self) {
        for change in account::changes(self.previous, self.next) {
            self.add_with(change.coordinate, change.safety, change.sentence, change.effect);
        }
        for (coordinate, sentence) in rule_changes(self.previous, self.next) {
            self.add(coordinate, Safety::Access, sentence);
        }
        for opening in link_openings(self.next).difference(&link_openings(self.previous)) {
            self.add(&opening.field, Safety::Access, opening.sentence());
        }
    }
}

/// Each change of access: its schema coordinate, and a description.
pub(crate) fn changes(previous: &Catalog, next: &Catalog) -> Vec<(String, String)> {
    let of_account = account::changes(previous, next).into_iter().map(|change| (change.coordinate, change.sentence));
    of_account.chain(rule_changes(previous, next)).collect()
}

fn rule_changes(previous: &Catalog, next: &Catalog) -> Vec<(String, String)> {
    let mut changes = Vec::new();
    for collection in next.differing_from(previous) {
        let known = previous.collection(collection.id);
        if known.is_some_and(|known| known.read_only_id != collection.read_only_id) {
            let who = if collection.read_only_id { "Only admins" } else { "All callers that create records" };
            changes.push((format!("{}.id", collection.name), format!("{who} may choose the id of a new record.")));
        }
        let sentences = compare(None, known.map_or(&[], |known| &known.rules), &collection.rules);
        changes.extend(sentences.map(|sentence| (collection.name.clone(), sentence)));
        for field in collection.all_fields() {
            // A field whose values are converted has a new ID.
            let id = next.converted_from(Owner::Collection(collection.id), field.id).unwrap_or(field.id);
            let old = known.and_then(|known| known.any_field(id).or_else(|| known.any_field_named(&field.name)));
            let before = old.map_or(&[][..], |old| &old.rules);
            let mut sentences = Vec::new();
            if !field.rules.is_empty() {
                sentences.extend(before.is_empty().then(|| "Closes the field, except for its own rules.".to_owned()));
                sentences.extend(compare(Some(&field.name), before, &field.rules));
            } else if !before.is_empty() || old.is_none() && known.is_some() && !collection.rules.is_empty() {
                sentences.push(format!("Opens the field to every caller that the rules of {} admit.", collection.name));
            }
            changes.extend(
                sentences.into_iter().map(|sentence| (format!("{}.{}", collection.name, field.name), sentence)),
            );
        }
    }
    changes.extend(effect_changes(previous, next));
    changes.extend(logic::access_changes(previous, next));
    changes.extend(buckets("Closes", previous, next).chain(buckets("Opens", next, previous)));
    changes
}

/// The grants that have lost their effect or are new and have none, and those that have regained it.
fn effect_changes(previous: &Catalog, next: &Catalog) -> Vec<(String, String)> {
    let before = grants(previous);
    let mut changes = Vec::new();
    for grant in grants(next) {
        let Grant { role, collection, field, operation, obstacle, .. } = &grant;
        let is_same = |old: &&Grant| {
            (&old.collection, &old.field, &old.role, &old.operation) == (collection, field, role, operation)
                && (&old.filter, &old.check) == (&grant.filter, &grant.check)
        };
        let old = before.iter().find(is_same).and_then(|old| old.obstacle.as_ref());
        let effect = match obstacle {
            _ if old == obstacle.as_ref() => continue,
            Some(obstacle) => format!("has no effect: {obstacle}"),
            None => "now takes effect".to_owned(),
        };

        let coordinate = field.as_ref().map_or_else(|| collection.clone(), |field| format!("{collection}.{field}"));
        let change = (coordinate, format!("The grant of {} to {role} {effect}.", operation.name()));
        if !changes.contains(&change) {
            changes.push(change);
        }
    }
    changes
}

/// The bucket rules of `catalog` that `other` lacks.
fn buckets(verb: &str, catalog: &Catalog, other: &Catalog) -> impl Iterator<Item = (String, String)> {
    catalog.buckets.iter().filter(|each| !other.buckets.contains(each)).flat_map(move |each| {
        let keys = each.owner.as_ref().map(|owner| format!(" This concerns the keys of {owner}.")).unwrap_or_default();
        let sentences = describe(verb, &Grant::of("", None, std::slice::from_ref(&each.rule)), &[]);
        sentences.into_iter().map(move |sentence| (format!("bucket {}", each.bucket), sentence + &keys))
    })
}

fn compare(field: Option<&str>, before: &[Rule], after: &[Rule]) -> impl Iterator<Item = String> + use<> {
    let (before, after) = (Grant::of("", field, before), Grant::of("", field, after));
    describe("Closes", &before, &after).into_iter().chain(describe("Opens", &after, &before))
}

/// The grants that `others` lacks, with one sentence for the operations of each role and condition.
fn describe(verb: &str, grants: &[Grant], others: &[Grant]) -> Vec<String> {
    let changed: Vec<&Grant> = grants.iter().filter(|grant| !others.contains(grant)).collect();
    let sentence = |group: &[&Grant]| {
        let operations: Vec<&str> = group.iter().map(|grant| grant.operation.name()).collect();
        let Grant { role, field, filter, check, .. } = group[0];
        let role = if field.is_some() && role == PUBLIC { "the callers that the type admits" } else { role };
        let filter = filter.as_ref().map(|filter| format!(" where {filter}")).unwrap_or_default();
        let check = check.as_ref().map(|check| format!(" with the check {check}")).unwrap_or_default();
        format!("{verb} {} to {role}{filter}{check}.", operations.join(", "))
    };
    changed.chunk_by(|a, b| (&a.role, &a.filter, &a.check) == (&b.role, &b.filter, &b.check)).map(sentence).collect()
}
