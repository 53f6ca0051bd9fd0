//! Changes of records: the `Subscription` root with its streams, and the history of a record.

use super::definition::{Definition, Form, Member, TypeNames};
use crate::catalog::{Catalog, ChangeKind, Collection};

/// `Subscription`: the fields of `Query` as live queries, and the change streams.
pub(super) fn subscription(catalog: &Catalog, query: &Definition, names: &TypeNames) -> Definition {
    let streamed = catalog
        .collections
        .iter()
        .filter(|each| each.operations.subscribe && catalog.root_field_owner(&each.changes_field()).is_none());
    let live = query.members.iter().filter(|member| !catalog.logic.is_action(&member.name));
    let members = live.cloned().chain(streamed.map(|each| stream(each, names))).collect();
    Definition::new(Form::Object(&[]), "Subscription", members)
        .described("A field of Query is a live query here: its whole result is sent again whenever it changes.")
}

/// `customerHistory`, which takes the argument `by`.
pub(super) fn history(collection: &Collection, by: Member, names: &TypeNames) -> Member {
    let first = Member::new("first", "Int").described("How many changes; by default as many as a page has records.");
    let before = Member::new("before", "CommitVersion")
        .described("Only older changes: the last `commit.version` of the previous page.");
    Member::new(collection.history_field(), list_type(collection, names))
        .with(vec![by, first, before])
        .described(format!(
            "The retained changes of one {}, newest first. A deleted record is found by its id.",
            collection.name
        ))
        .by(&collection.name)
}

/// `ChangeKind`, and the change type of each collection.
pub(super) fn types(catalog: &Catalog, names: &TypeNames) -> Vec<Definition> {
    let kinds = ChangeKind::ALL.map(|kind| Member::new(kind.name(), "").described(meaning(kind)));
    let changes = catalog.collections.iter().map(|collection| change(collection, names));
    changes.chain([Definition::new(Form::Enum, names.unused("ChangeKind"), kinds.into())]).collect()
}

fn stream(collection: &Collection, names: &TypeNames) -> Member {
    let arguments = vec![
        Member::new("where", collection.where_type()).described("Only records that match before or after the commit."),
        Member::new("kinds", format!("[{}!]", names.unused("ChangeKind"))).described("Only these; all by default."),
        Member::new("after", "CommitVersion")
            .described("Resumes after a version, or after the `extensions.token` of an earlier message."),
    ];
    Member::new(collection.changes_field(), list_type(collection, names))
        .with(arguments)
        .described(format!("Changes of {} in commit order. A message holds whole commits, or none.", collection.name))
        .by(&collection.name)
}

fn list_type(collection: &Collection, names: &TypeNames) -> String {
    format!("[{}!]!", names.unused(&collection.change_type()))
}

fn change(collection: &Collection, names: &TypeNames) -> Definition {
    let mut members = vec![
        Member::new("kind", format!("{}!", names.unused("ChangeKind"))),
        Member::new("id", "ID!").described("The id of the record."),
        Member::new(collection.changed_record_field(), &collection.name)
            .described("The record after the commit; null for DELETED and EXPIRED."),
        Member::new("previous", &collection.name)
            .described("The record before the commit; null for CREATED, and if a rule now hides it."),
        Member::new("changedFields", "[String!]!").described(
            "The stored fields that differ between the two, or else `changedLinks`; empty if either is null.",
        ),
        Member::new("commit", "Commit!"),
    ];
    if collection.changed_record_field() != "changedLinks" {
        let links = Member::new("changedLinks", "[String!]!");
        members.push(links.described("The many-to-many relations that differ between the two."));
    }
    Definition::new(Form::Object(&[]), names.unused(&collection.change_type()), members).by(&collection.name)
}

fn meaning(kind: ChangeKind) -> &'static str {
    match kind {
        ChangeKind::Created => "The record is new, or has become readable.",
        ChangeKind::Updated => "The record matched the filter and still does.",
        ChangeKind::Deleted => "The record was deleted, or is no longer readable.",
        ChangeKind::Entered => "The record did not match the filter and now does.",
        ChangeKind::Left => "The record matched the filter and no longer does.",
        ChangeKind::Expired => "The record was deleted because its @ttl ran out.",
    }
}
