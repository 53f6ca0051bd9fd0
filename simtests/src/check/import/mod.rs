//! Imports, judged by calls and answers alone: for each town one order of all that was done to it explains every answer.
//!
//! An import has no idempotency key: each time that it was sent it may have been done, whether it was answered or not, and changed
//! nothing where its rows were in.

mod search;
mod town;

use super::Violation;
use super::oracles::{Ended, Sent};
use crate::history::{End, History};
use crate::workload::Action;
use crate::workload::import::{ImportAction, Task};
use search::{Act, Operation, Search};
use serde_json::Value;
use std::collections::BTreeMap;
use town::{ImportResult, Record, Town};

/// States after which the search for an order is given up.
const STATES_MAX: usize = 300_000;

/// Checks all towns.
///
/// # Errors
/// The first whose answers no order explains.
pub(super) fn check(history: &History, operations: &[Sent<'_, Task>]) -> Result<(), Violation> {
    let mut towns: BTreeMap<u64, Vec<Operation>> = BTreeMap::new();
    for sent in operations {
        let returned = match sent.ended {
            Ended::Done(moment, ..) => Some(moment),
            Ended::Refused => continue,
            Ended::Unknown => None,
        };
        let act = match (&sent.what.deed, &sent.ended) {
            (ImportAction::Import(_), _) | (ImportAction::Read, Ended::Refused | Ended::Unknown) => continue,
            (ImportAction::Read, Ended::Done(_, data, _)) => Act::Read(TownRead::parse(data)?),
            (deed, Ended::Done(_, data, _)) => Act::Write(deed.clone(), data["deleteRides"]["affectedCount"].as_u64()),
            (deed, _) => Act::Write(deed.clone(), None),
        };
        towns.entry(sent.what.town).or_default().push(Operation { invoked: sent.invoked, returned, act });
    }
    for call in &history.calls {
        let Action::Town(Task { town, deed: ImportAction::Import(batch) }) = &call.action else { continue };
        let (returned, told) = match (&call.end, call.ended) {
            (End::Done { reply, .. }, Some(moment)) => (Some(moment.order), Some(answer(&reply.data)?)),
            (End::Refused(_), _) => continue,
            _ => (None, None),
        };
        let operation = Operation { invoked: call.begun.order, returned, act: Act::Import(batch.clone(), told) };
        let operations = towns.entry(*town).or_default();
        // An import without an answer may be done at any later time, and again: a second one like it adds nothing.
        let adds = |other: &Operation| other.returned.is_some() || other.act != operation.act;
        if returned.is_some() || operations.iter().all(adds) {
            operations.push(operation);
        }
    }
    for (number, operations) in &towns {
        Search::new(operations).run(STATES_MAX).map_err(|(class, words)| {
            let detail = format!("town {number}: {words}");
            Violation::new("import", class, detail)
        })?;
    }
    Ok(())
}

/// What a read shows of a town. Rides have no name: equal ones are counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct TownRead {
    /// With the station that each refers to, and the one that refers to it.
    stations: BTreeMap<u64, (i64, Option<u64>, Option<u64>)>,
    rides: BTreeMap<(i64, Option<u64>), u64>,
}

impl TownRead {
    /// What a read of this town shows.
    fn of(town: &Town) -> TownRead {
        let shown = |record: &Record| (record.value, record.to);
        let before: BTreeMap<u64, u64> =
            town.stations.iter().filter_map(|(number, record)| Some((record.to?, *number))).collect();
        let station =
            |(number, record): (&u64, &Record)| (*number, (record.value, record.to, before.get(number).copied()));
        let stations = town.stations.iter().map(station).collect();
        let mut rides = BTreeMap::new();
        town.rides.values().for_each(|ride| *rides.entry(shown(ride)).or_default() += 1);
        TownRead { stations, rides }
    }

    fn parse(data: &Value) -> Result<TownRead, Violation> {
        let malformed = || Violation::new("import", "malformed-answer", format!("a town was read as {data}"));
        let nodes = |name: &str| data[name]["nodes"].as_array().filter(|nodes| data[name]["totalCount"] == nodes.len());
        let number = |station: &Value| station["name"].as_str()?.split_once('/')?.1.parse::<u64>().ok();
        let mut seen = TownRead::default();
        for node in nodes("stations").ok_or_else(malformed)? {
            let value = node["zone"].as_i64().ok_or_else(malformed)?;
            let value = (value, number(&node["next"]), number(&node["previous"]));
            let name = number(node).ok_or_else(malformed)?;
            if seen.stations.insert(name, value).is_some() {
                return Err(Violation::new("import", "twice", format!("station {name} was read twice at once")));
            }
        }
        for node in nodes("rides").ok_or_else(malformed)? {
            let value = (node["fare"].as_i64().ok_or_else(malformed)?, number(&node["start"]));
            *seen.rides.entry(value).or_default() += 1;
        }
        Ok(seen)
    }
}

/// The answer to an import.
fn answer(data: &Value) -> Result<ImportResult, Violation> {
    let read = || {
        let row = |refusal: &Value| refusal["row"].as_u64();
        let refused = data["refused"].as_array()?.iter().map(|one| Some((row(one)?, one["code"].as_str()?.to_owned())));
        let waiting = data["waiting"].as_array()?.iter().map(|one| Some((row(one)?, one["begun"].as_bool()?)));
        Some(ImportResult {
            created: data["created"].as_u64()?,
            there: data["there"].as_u64()?,
            differ: data["differ"].as_u64()?,
            updated: data["updated"].as_u64()?,
            refused: refused.collect::<Option<_>>()?,
            waiting: waiting.collect::<Option<_>>()?,
        })
    };
    read().ok_or_else(|| Violation::new("import", "malformed-answer", format!("an import was answered {data}")))
}

#[cfg(test)]
#[path = "import_test.rs"]
mod tests;
