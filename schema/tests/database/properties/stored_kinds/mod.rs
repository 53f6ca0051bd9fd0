//! Every stored kind obeys every guard: the reserve and the quota, a backup and a copy, and a lost key.

mod copies;
mod lost_key;
mod room;

use crate::functions::fixture::Host;
use vivarium_storage::{Key, MetaKind, Space};

const CARD: &str = "type Card @collection { id: ID! number: String @encrypted }";

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::stored_kinds::";
        queue_is_not_counted: "room::no_caller_stores_more_where_there_is_no_room",
        answers_ignore_the_reserve: "room::no_caller_stores_more_where_there_is_no_room",
        replayed_job_draws_ids: "copies::a_copy_has_the_cells_of_the_table_and_sends_under_the_same_keys",
        schedule_needs_its_lost_key: "lost_key::nothing_that_was_sealed_stands_in_the_way_after_the_recovery",
    }
}

/// All kinds that commits write.
fn kinds() -> impl Iterator<Item = MetaKind> {
    MetaKind::ALL.iter().copied().filter(|kind| *kind != MetaKind::Store)
}

fn cells(host: &Host, kind: MetaKind) -> Vec<(Key, Vec<u8>)> {
    host.cells(Space::Meta, &[kind as u8])
}

/// A schedule of `export` that is next due in an hour, and then in three.
fn schedule(export: &str) -> String {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    format!(
        r#"extend schema @schedule(run: "{export}", every: "PT2H", offset: "PT{}S")"#,
        ((now + 3_600) % 7_200).max(1)
    )
}
