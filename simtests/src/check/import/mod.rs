//! The black-box checker of imports: each tenant's history must be linearizable.
//!
//! An import has no idempotency key: each transmission may have been applied, whether or not it was answered, and
//! changes nothing if its rows are already imported.

mod model;
mod search;

use super::Violation;
use super::oracles::{Completion, Invocation};
use crate::history::{End, History};
use crate::workload::Action;
use crate::workload::import::{ImportAction, Task};
use model::{ImportResult, Record, Tenant};
use search::{Operation, Search, Transition};
use serde_json::Value;
use std::collections::BTreeMap;

/// The state limit of the search.
const STATES_MAX: usize = 300_000;

/// Checks all tenants.
///
/// # Errors
/// The first tenant whose history is not linearizable.
pub(super) fn check(history: &History, operations: &[Invocation<'_, Task>]) -> Result<(), Violation> {
    let mut tenants: BTreeMap<u64, Vec<Operation>> = BTreeMap::new();
    for sent in operations {
        let returned = match sent.ended {
            Completion::Done(moment, ..) => Some(moment),
            Completion::Refused => continue,
            Completion::Unknown => None,
        };
        let transition = match (&sent.what.action, &sent.ended) {
            (ImportAction::Import(_), _) | (ImportAction::Read, Completion::Refused | Completion::Unknown) => continue,
            (ImportAction::Read, Completion::Done(_, data, _)) => Transition::Read(TenantRead::parse(data)?),
            (action, Completion::Done(_, data, _)) => {
                Transition::Write(action.clone(), data["deleteRides"]["affectedCount"].as_u64())
            }
            (action, _) => Transition::Write(action.clone(), None),
        };
        tenants.entry(sent.what.tenant).or_default().push(Operation { invoked: sent.invoked, returned, transition });
    }
    for call in &history.calls {
        let Action::Import(Task { tenant, action: ImportAction::Import(batch) }) = &call.action else { continue };
        let (returned, result) = match (&call.end, call.ended) {
            (End::Done { reply, .. }, Some(moment)) => (Some(moment.order), Some(answer(&reply.data)?)),
            (End::Refused(_), _) => continue,
            _ => (None, None),
        };
        let operation =
            Operation { invoked: call.begun.order, returned, transition: Transition::Import(batch.clone(), result) };
        let operations = tenants.entry(*tenant).or_default();
        // An unanswered import may be applied at any later time, and repeatedly, so a second identical one adds
        // nothing.
        let adds = |other: &Operation| other.returned.is_some() || other.transition != operation.transition;
        if returned.is_some() || operations.iter().all(adds) {
            operations.push(operation);
        }
    }
    for (number, operations) in &tenants {
        Search::new(operations).run(STATES_MAX).map_err(|(class, words)| {
            let detail = format!("tenant {number}: {words}");
            Violation::new("import", class, detail)
        })?;
    }
    Ok(())
}

/// The result of reading a tenant. Rides have no key, so equal ones are counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct TenantRead {
    /// With the station that each refers to, and the one that refers to it.
    stations: BTreeMap<u64, (i64, Option<u64>, Option<u64>)>,
    rides: BTreeMap<(i64, Option<u64>), u64>,
}

impl TenantRead {
    /// What a read of this tenant shows.
    fn of(tenant: &Tenant) -> TenantRead {
        let shown = |record: &Record| (record.value, record.to);
        let before: BTreeMap<u64, u64> =
            tenant.stations.iter().filter_map(|(number, record)| Some((record.to?, *number))).collect();
        let station =
            |(number, record): (&u64, &Record)| (*number, (record.value, record.to, before.get(number).copied()));
        let stations = tenant.stations.iter().map(station).collect();
        let mut rides = BTreeMap::new();
        tenant.rides.values().for_each(|ride| *rides.entry(shown(ride)).or_default() += 1);
        TenantRead { stations, rides }
    }

    fn parse(data: &Value) -> Result<TenantRead, Violation> {
        let malformed = || Violation::new("import", "malformed-answer", format!("a tenant was read as {data}"));
        let nodes = |name: &str| data[name]["nodes"].as_array().filter(|nodes| data[name]["totalCount"] == nodes.len());
        let number = |station: &Value| station["name"].as_str()?.split_once('/')?.1.parse::<u64>().ok();
        let mut seen = TenantRead::default();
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
