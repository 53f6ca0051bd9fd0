//! Aggregates of relatives in filters and orders, and computed fields that read other records.

mod cost;
mod kept;
mod live;
mod model;
mod order;
mod overflow;
mod properties;
mod relations;
mod repeats;
mod rules;
mod schemas;
mod values;

use crate::access::fixture::App;

const FOLDERS: &str = include_str!("folders.graphql");

/// The tree a > b > c and a > d, in which b and the note a9 are secret. From a, two links lead to c.
const FOLDERS_DATA: &str = r#"
  a: createFolder(data: { name: "a", rank: 1, notes: { create: [
    { name: "a2", size: 2 }, { name: "a6", size: 6 }, { name: "a9", size: 9, secret: true }
  ] } }) { commit { version } }
  b: createFolder(data: { name: "b", rank: 2, secret: true, parent: { connect: { name: "a" } }
    linkedBy: { connect: { name: "a" } }, notes: { create: [{ name: "b5", size: 5 }] } }) { commit { version } }
  c: createFolder(data: { name: "c", parent: { connect: { name: "b" } }
    linkedBy: { connect: { name: "b" } }, notes: { create: [{ name: "c1", size: 1 }] } }) { commit { version } }
  d: createFolder(data: { name: "d", parent: { connect: { name: "a" } }
    linkedBy: { connect: { name: "a" } }, links: { connect: { name: "c" } } })"#;

fn folders() -> App {
    let app = App::open(FOLDERS);
    app.admin().write(FOLDERS_DATA);
    app
}

/// A query for the names of the folders that pass a filter.
fn matching(filter: &str) -> String {
    format!("{{ folders(where: {{ {filter} }}, orderBy: {{ name: ASC }}) {{ nodes {{ name }} }} }}")
}

/// The name of a folder that every stream shows. After a last commit that it does not show, it waits for its heartbeat.
const MARKER: &str = "marker";

/// The change stream of the folders that pass a filter, and of [`MARKER`].
fn stream(filter: &str, selection: &str) -> String {
    format!(r#"folderChanges(where: {{ or: [{{ {filter} }}, {{ name: {{ eq: "{MARKER}" }} }}] }}) {{ {selection} }}"#)
}

/// A query for a selection of one folder.
fn of(name: &str, selection: &str) -> String {
    format!(r#"{{ folder(by: {{ name: "{name}" }}) {{ {selection} }} }}"#)
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "derived::";
        fold_includes_hidden_relatives: "properties::answers_are_those_of_the_oracle_and_of_a_copy_without_the_hidden_records",
        reach_passes_hidden_record: "properties::answers_are_those_of_the_oracle_and_of_a_copy_without_the_hidden_records",
        join_forgets_the_order: "properties::answers_are_those_of_the_oracle_and_of_a_copy_without_the_hidden_records",
        groups_show_hidden_relatives: "properties::answers_are_those_of_the_oracle_and_of_a_copy_without_the_hidden_records",
        kept_value_misses_a_relative: "kept::writes_during_the_change_reach_the_kept_values",
        response_has_value_of_rule: "rules::a_rule_reads_all_data_and_a_response_only_the_visible",
        role_has_sum_of_closed_field: "rules::a_rule_reads_all_data_and_a_response_only_the_visible",
        undecided_relative_counts_as_false: "overflow::what_cannot_be_computed_matches_no_filter_and_no_rule",
    }
}
