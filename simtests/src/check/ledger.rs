//! The checker of the workload `ledger`. In every read, holders of a lock took their turns one after the other, numbers
//! belong to the era that their block saw, references lead to their payers, and all invoices fit the schema. Visits
//! have seen the counts of the moment of their commit, and no slot has changed while it was locked. The parcels are
//! those of the deliveries since the last truncation.

use super::Violation;
use crate::history::{Call, End, History};
use crate::workload::Action;
use crate::workload::ledger::{COUNTERS, ERA_NUMBERS, Extra, Task};
use crate::workload::notes;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::sometimes;

/// A grant lasts this long without a renewal (docs/decisions/sql.md#advisory-locks).
const LEASE_MICROS: u64 = 10_000_000;

/// The class and the description of a finding.
type Finding = (&'static str, String);

/// Checks all calls of this workload.
///
/// # Errors
/// The first violation.
pub fn check(history: &History) -> Result<(), Violation> {
    history.calls.iter().try_for_each(check_refusal)?;
    for (call, task, data) in answered(history) {
        let checked = match task {
            Task::Bill { with, .. } if data["committed"] != (with != Extra::UndoneNewPayer) => {
                Err(("wrong-outcome", format!("{task:?} was answered {data}")))
            }
            Task::Lock { .. } if data["evicted"] == true => check_eviction(history, call),
            Task::Read => check_read(history, call, data),
            Task::Visit(_) if !data["locked"].is_null() && data["locked"] != data["later"] => {
                Err(("changed-while-locked", format!("{task:?} was answered {data}")))
            }
            Task::Deliver(_) if data["survivors"].as_u64().is_some_and(|count| count > 0) => {
                Err(("survived-truncation", format!("{task:?} was answered {data}")))
            }
            Task::Deliver(_) if data["before"] != data["after"] => {
                Err(("snapshot-changed", format!("{task:?} was answered {data}")))
            }
            Task::Bill { .. } | Task::Lock { .. } | Task::Visit(_) | Task::Deliver(_) => Ok(()),
        };
        checked.map_err(|(class, detail)| Violation::new("ledger", class, detail).about([call]))?;
    }
    Ok(())
}

fn answered(history: &History) -> impl Iterator<Item = (&Call, Task, &Value)> {
    history.calls.iter().filter_map(|call| match (&call.action, &call.end) {
        (Action::Ledger(task), End::Done { reply, .. }) => Some((call, *task, &reply.data)),
        _ => None,
    })
}

/// Only conflicts and full disks are reasons to refuse.
fn check_refusal(call: &Call) -> Result<(), Violation> {
    let (Action::Ledger(task), End::Refused(reply)) = (&call.action, &call.end) else { return Ok(()) };
    let is_passing = reply.errors.iter().all(|(code, _)| code == "TRANSACTION_CONFLICT" || code == "DISK_FULL");
    if is_passing {
        return Ok(());
    }
    let detail = format!("{task:?} was refused with {:?}", reply.errors);
    Err(Violation::new("ledger", "wrongly-refused", detail).about([call]))
}

/// The stamps of the bills of which some call was not refused.
fn unrefused_stamps(history: &History) -> BTreeSet<u64> {
    let stamp = |call: &Call| match (&call.action, &call.end) {
        (_, End::Refused(_)) => None,
        (Action::Ledger(Task::Bill { stamp, .. }), _) => Some(*stamp),
        _ => None,
    };
    history.calls.iter().filter_map(stamp).collect()
}

/// With right clocks, nobody takes a lock away before its lease has ended.
fn check_eviction(history: &History, call: &Call) -> Result<(), Finding> {
    sometimes("the holder of an advisory lock is evicted");
    let ended = call.ended.expect("it was answered");
    let mut earlier = history.calls.iter().filter(|other| other.begun.order < ended.order);
    let clocks_jump = earlier.any(|other| other.action.note_task() == Some(&notes::Task::ClocksJump));
    let micros = ended.micros.saturating_sub(call.begun.micros);
    // The calls of an audit have no duration.
    if clocks_jump || call.client == 0 || micros >= LEASE_MICROS {
        return Ok(());
    }
    Err(("evicted-early", format!("{:?} lost its lock within {micros} microseconds", call.action)))
}

fn check_read(history: &History, read: &Call, data: &Value) -> Result<(), Finding> {
    let nodes = |name: &str| {
        let nodes = data[name]["nodes"].as_array().filter(|nodes| data[name]["totalCount"] == nodes.len());
        nodes.ok_or_else(|| ("wrong-count", format!("not all of {} {name} are listed", data[name]["totalCount"])))
    };
    let (invoices, mut numbers) = (nodes("invoices")?, BTreeSet::new());
    for invoice in invoices {
        check_invoice(invoice)?;
        if !numbers.insert(integer(&invoice["number"])) {
            return Err(("number-twice", format!("another invoice has the number of {invoice}")));
        }
    }
    let stamps: BTreeSet<u64> = invoices.iter().filter_map(|invoice| invoice["stamp"].as_u64()).collect();
    if stamps.contains(&0) {
        return Err(("undone-write", "there is an invoice that was rolled back to a savepoint".into()));
    }
    if let Some(stamp) = stamps.difference(&unrefused_stamps(history)).next() {
        return Err(("refused-write", format!("there is an invoice {stamp}, whose bill was refused each time")));
    }
    for (call, task, data) in answered(history) {
        let Task::Bill { stamp, .. } = task else { continue };
        let is_earlier = call.ended.is_some_and(|ended| ended.order < read.begun.order);
        if is_earlier && data["committed"] != stamps.contains(&stamp) {
            return Err(("not-atomic", format!("{task:?} was answered {data}, and a later read says otherwise")));
        }
    }
    let visits = nodes("slotVisits")?;
    let deliveries = nodes("deliveries")?;
    for (call, task, data) in answered(history) {
        let is_earlier = call.ended.is_some_and(|ended| ended.order < read.begun.order);
        if let Task::Visit(visit) = task
            && is_earlier
            && data["visited"] == true
            && !visits.iter().any(|each| each["stamp"] == visit.stamp)
        {
            return Err(("lost-visit", format!("{task:?} was committed, and a later read lacks it")));
        }
        if let Task::Deliver(delivery) = task
            && is_earlier
            && !deliveries.iter().any(|each| each["stamp"] == delivery.stamp)
        {
            return Err(("lost-delivery", format!("{task:?} was committed, and a later read lacks it")));
        }
    }
    check_visits(visits, nodes("slots")?)?;
    check_deliveries(deliveries, nodes("parcels")?)?;
    check_deliveries(deliveries, nodes("indexedParcels")?)?;
    check_turns(nodes("turns")?)
}

/// In the order of their commits, the visits explain each other and the slots. Each field of a slot is an object of its
/// own, since a visit may commit after an update of a field that it has not read.
fn check_visits(visits: &[Value], slots: &[Value]) -> Result<(), Finding> {
    let mut visits: Vec<&Value> = visits.iter().collect();
    visits.sort_by_key(|visit| integer(&visit["_meta"]["version"]));
    let mut counts: BTreeMap<(Option<i64>, &str), i64> = BTreeMap::new();
    for visit in visits {
        let counter = |slot: &str, field: &str| (integer(&visit[slot]), visit[field].as_str().unwrap_or_default());
        let own = counts.get(&counter("slot", "countedField")).unwrap_or(&0) + 1;
        let other = *counts.get(&counter("other", "seenField")).unwrap_or(&0);
        if visit["count"] != own || visit["seen"] != other {
            return Err(("stale-visit", format!("{visit} should have counted {own} and seen {other}")));
        }
        counts.insert(counter("slot", "countedField"), own);
    }

    let counters =
        |slot: &Value| COUNTERS.map(|field| ((integer(&slot["number"]), field), integer(&slot[field]).unwrap_or(0)));
    let stored = BTreeMap::from_iter(slots.iter().flat_map(counters).filter(|(_, count)| *count != 0));
    let visited = BTreeSet::from_iter(counts.keys().map(|(slot, _)| slot));
    if stored != counts || slots.len() != visited.len() {
        return Err(("wrong-slots", format!("the visits have counted {counts:?}, but the slots are {slots:?}")));
    }
    Ok(())
}

/// In the order of their commits, the deliveries explain each other and the parcels. They are never truncated themselves.
fn check_deliveries(deliveries: &[Value], parcels: &[Value]) -> Result<(), Finding> {
    let code_and_stamp = |record: &Value| (integer(&record["code"]), integer(&record["stamp"]));
    let mut deliveries: Vec<&Value> = deliveries.iter().collect();
    deliveries.sort_by_key(|delivery| integer(&delivery["_meta"]["version"]));
    let mut stamps: BTreeMap<Option<i64>, Option<i64>> = BTreeMap::new();
    for delivery in deliveries {
        if delivery["truncates"] == true {
            stamps.clear();
        }
        let (code, stamp) = code_and_stamp(delivery);
        let replaced = stamps.insert(code, stamp).flatten().unwrap_or(0);
        if delivery["replaced"] != replaced {
            return Err(("stale-delivery", format!("{delivery} should have replaced {replaced}")));
        }
    }

    let stored = BTreeMap::from_iter(parcels.iter().map(code_and_stamp));
    if stored != stamps || parcels.len() != stamps.len() {
        return Err(("wrong-parcels", format!("the deliveries have left {stamps:?}, but the parcels are {parcels:?}")));
    }
    Ok(())
}

fn check_invoice(invoice: &Value) -> Result<(), Finding> {
    let field = |name: &str| integer(&invoice[name]);
    let class = if invoice["payer"]["name"] != invoice["payerName"] {
        "dangling-reference"
    } else if field("number").map(|number| number / ERA_NUMBERS) != field("era") {
        "number-of-another-era"
    } else if field("total").is_none() || field("total") != field("dueTotal") || field("amount") != field("stamp") {
        "not-migrated"
    } else {
        return Ok(());
    };
    Err((class, format!("an invoice is {invoice}")))
}

/// No holder commits between the first and the last turn of another, unless both share the lock.
fn check_turns(turns: &[Value]) -> Result<(), Finding> {
    let mut turns: Vec<&Value> = turns.iter().collect();
    turns.sort_by_key(|turn| (turn["lock"].as_u64(), integer(&turn["_meta"]["version"])));
    let mut firsts: BTreeMap<Option<&str>, usize> = BTreeMap::new();
    for (at, turn) in turns.iter().enumerate() {
        let first = *firsts.entry(turn["holder"].as_str()).or_insert(at);
        let excludes = |other: &&&Value| {
            other["holder"] != turn["holder"] && (other["isShared"] == false || turn["isShared"] == false)
        };
        if let Some(other) = turns[first..at].iter().find(excludes) {
            return Err(("two-holders", format!("{other} came between {} and {turn}", turns[first])));
        }
    }
    Ok(())
}

/// An Int, or a BigInt, Decimal or version, which are strings.
fn integer(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_visit_must_have_seen_the_visits_before_it() {
        let class = |field: &str, seen: u64, count: u64| {
            let visits = [
                json!({ "slot": 0, "count": 1, "other": 1, "seen": 0, "countedField": "count", "seenField": field, "_meta": { "version": 1 } }),
                json!({ "slot": 1, "count": 1, "other": 0, "seen": seen, "countedField": "count", "seenField": field, "_meta": { "version": 2 } }),
            ];
            let slots = [json!({ "number": 0, "count": 1 }), json!({ "number": 1, "count": count })];
            check_visits(&visits, &slots).err().map(|(class, _)| class)
        };
        assert_eq!(
            [class("count", 1, 1), class("count", 0, 1), class("count", 1, 2)],
            [None, Some("stale-visit"), Some("wrong-slots")]
        );
        assert_eq!([class("likes", 0, 1), class("likes", 1, 1)], [None, Some("stale-visit")]);
    }

    #[test]
    fn a_truncation_deletes_exactly_the_older_parcels() {
        let class = |replaced: u64, parcels: &[(u64, u64)]| {
            let deliveries = [
                json!({ "stamp": 3, "code": 0, "truncates": false, "replaced": replaced, "_meta": { "version": 3 } }),
                json!({ "stamp": 1, "code": 0, "truncates": false, "replaced": 0, "_meta": { "version": 1 } }),
                json!({ "stamp": 2, "code": 1, "truncates": true, "replaced": 0, "_meta": { "version": 2 } }),
            ];
            let parcels = Vec::from_iter(parcels.iter().map(|(code, stamp)| json!({ "code": code, "stamp": stamp })));
            check_deliveries(&deliveries, &parcels).err().map(|(class, _)| class)
        };
        assert_eq!(class(0, &[(0, 3), (1, 2)]), None);
        assert_eq!(class(1, &[(0, 3), (1, 2)]), Some("stale-delivery"));
        assert_eq!(class(0, &[(0, 1), (0, 3), (1, 2)]), Some("wrong-parcels"));
        assert_eq!(class(0, &[(0, 3)]), Some("wrong-parcels"));
    }

    #[test]
    fn only_holders_that_share_a_lock_may_interleave() {
        let class = |holders: [(&str, u64, bool); 3]| {
            let turn = |(version, (holder, lock, is_shared)): (u64, (&str, u64, bool))| json!({ "lock": lock, "holder": holder, "isShared": is_shared, "_meta": { "version": version } });
            check_turns(&Vec::from_iter((1..).zip(holders).map(turn))).err().map(|(class, _)| class)
        };
        assert_eq!(class([("a", 0, false), ("a", 0, false), ("b", 0, false)]), None);
        assert_eq!(class([("a", 0, true), ("b", 0, true), ("a", 0, true)]), None);
        assert_eq!(class([("a", 0, false), ("b", 1, false), ("a", 0, false)]), None);
        assert_eq!(class([("a", 0, true), ("b", 0, false), ("a", 0, true)]), Some("two-holders"));
    }
}
