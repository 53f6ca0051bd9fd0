//! Each row is imported once, duplicates as often as they occur, and a response that says otherwise is not
//! linearizable.

use super::*;
use crate::workload::Reply;
use crate::workload::import::{Batch, Collection, OnConflict, Row, Stage};
use serde_json::json;

fn row(number: u64, value: i64, to: Option<u64>) -> Row {
    Row { number, value: Some(value), to, begun: false }
}

fn batch(collection: Collection, stage: Stage, rows: &[Row]) -> Batch {
    Batch { collection, stage, on_conflict: OnConflict::Refuse, then: "then".into(), rows: rows.to_vec() }
}

#[test]
fn a_circle_is_written_in_two_passes_and_a_row_that_leads_nowhere_is_refused() {
    let rows = [row(0, 1, Some(1)), row(1, 1, Some(0)), row(2, 1, Some(99)), row(0, 1, Some(1))];
    let mut tenant = Tenant::default();
    let whole = tenant.import(&batch(Collection::Station, Stage::Whole, &rows));
    assert_eq!((whole.created, whole.waiting.len()), (0, 4));
    let partial = tenant.import(&batch(Collection::Station, Stage::Partial, &rows));
    assert_eq!((partial.created, partial.there), (3, 1));
    assert_eq!(partial.waiting, BTreeMap::from([(2, true)]));
    let last = tenant.import(&batch(Collection::Station, Stage::Last, &[Row { begun: true, ..rows[2].clone() }]));
    assert_eq!(last.refused, BTreeMap::from([(0, "NOT_FOUND".into())]));
    let seen = TenantRead::of(&tenant);
    assert_eq!(seen.stations, BTreeMap::from([(0, (1, Some(1), Some(1))), (1, (1, Some(0), Some(0)))]));
}

#[test]
fn only_an_update_takes_a_station_from_another() {
    let rows = [row(0, 1, None), row(1, 1, Some(0)), row(2, 1, Some(0))];
    let mut tenant = Tenant::default();
    let rejecting = batch(Collection::Station, Stage::Whole, &rows);
    assert_eq!(tenant.import(&rejecting).refused, BTreeMap::from([(2, "UNIQUE_VIOLATION".into())]));

    tenant.import(&Batch { on_conflict: OnConflict::Update, ..rejecting });
    assert_eq!([tenant.stations[&1].to, tenant.stations[&2].to], [None, Some(0)]);
}

#[test]
fn what_a_broken_off_import_has_begun_is_finished_by_the_next() {
    let rows = [row(0, 5, Some(7))];
    let mut tenant = Tenant::default();
    tenant.import(&batch(Collection::Ride, Stage::Partial, &rows));
    tenant.import(&batch(Collection::Station, Stage::Whole, &[row(7, 1, None)]));
    tenant.import(&batch(Collection::Ride, Stage::Whole, &rows));
    assert_eq!(TenantRead::of(&tenant).rides, BTreeMap::from([((5, Some(7)), 1)]));
}

/// Checks a sequential history: each action, with the `data` of its response if there was one.
fn verdict(calls: &[(ImportAction, Option<Value>)]) -> Result<(), String> {
    let mut history = History::default();
    for (nth, (action, data)) in calls.iter().enumerate() {
        let action = Action::Import(Task { tenant: 3, action: action.clone() });
        let begun = history.moment(0, 0);
        let call = history.begin(1, action.is_mutation().then(|| nth.to_string()), action, begun);
        if let Some(data) = data {
            let ended = history.moment(0, 0);
            let reply = Reply { data: data.clone(), errors: Vec::new(), version: None };
            history.end(call, ended, End::Done { reply, version: None });
        }
    }
    let found = crate::check::oracles::black_box_violations(&history);
    found.into_iter().next().map_or(Ok(()), |found| Err(format!("{} {}", found.checker, found.class)))
}

fn written(created: u64, there: u64) -> Option<Value> {
    Some(json!({ "created": created, "there": there, "differ": 0, "updated": 0, "refused": [], "waiting": [] }))
}

fn read(fares: &[i64]) -> (ImportAction, Option<Value>) {
    let rides: Vec<Value> = fares.iter().map(|fare| json!({ "fare": fare, "start": null })).collect();
    let data = json!({
        "stations": { "totalCount": 0, "nodes": [] },
        "rides": { "totalCount": rides.len(), "nodes": rides },
    });
    (ImportAction::Read, Some(data))
}

#[test]
fn equal_rows_are_as_many_records_and_are_in_once() {
    let import = || ImportAction::Import(batch(Collection::Ride, Stage::Whole, &[row(0, 5, None), row(1, 5, None)]));
    let wrong = Err("import wrong-answer".to_owned());
    assert_eq!(verdict(&[(import(), written(2, 0)), (import(), written(0, 2)), read(&[5, 5])]), Ok(()));
    assert_eq!(verdict(&[(import(), written(2, 0)), (import(), written(2, 0)), read(&[5, 5, 5, 5])]), wrong);
    assert_eq!(verdict(&[(import(), written(2, 0)), read(&[5])]), wrong);
    assert_eq!(verdict(&[(import(), written(1, 1)), read(&[5, 5])]), wrong, "none had been there");
}

#[test]
fn an_import_without_an_answer_may_be_done_late_or_never_and_once() {
    let import = || ImportAction::Import(batch(Collection::Ride, Stage::Whole, &[row(0, 5, None)]));
    let wrong = Err("import wrong-answer".to_owned());
    assert_eq!(verdict(&[(import(), None), read(&[])]), Ok(()));
    assert_eq!(verdict(&[(import(), None), read(&[]), read(&[5]), (import(), written(0, 1))]), Ok(()));
    assert_eq!(verdict(&[(import(), None), (import(), None), read(&[5, 5])]), wrong);
    assert_eq!(verdict(&[(import(), None), read(&[5]), read(&[])]), wrong);
    let delete = (ImportAction::DeleteRides { fare: 5 }, Some(json!({ "deleteRides": { "affectedCount": 1 } })));
    assert_eq!(verdict(&[(import(), None), (import(), written(0, 1)), delete, read(&[])]), Ok(()));
}
