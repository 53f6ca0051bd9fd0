//! The checker `expiry`: whatever the clocks say, all reads of one version agree, counts match lists, and long leases stay.
//!
//! With correct clocks a lease also stays until it is due, is gone soon after, and never reappears.

use super::evidence::{Evidence, Response};
use crate::check::Violation;
use crate::workload::notes::draw::LONG_LIFE_MS;
use crate::workload::notes::{Feed, Query, Task};
use std::collections::BTreeSet;
use vivarium_storage::runtime::sometimes;

pub(super) fn check(evidence: &Evidence<'_>) -> Result<(), Violation> {
    // Records and pairs expire independently.
    check_reads(evidence, &[Query::Leases, Query::CountLeases])?;
    check_reads(evidence, &[Query::LeasePairs])
}

fn check_reads(evidence: &Evidence<'_>, queries: &[Query]) -> Result<(), Violation> {
    let is_read = |response: &&Response<'_>| match response.task {
        Task::Read(_, query) | Task::Recall(_, query, _) | Task::Message(_, Feed::Live(query), _) => {
            queries.contains(query)
        }
        // Under wrong clocks the sweeper may commit at any time, so a result may be on its way.
        Task::Silence(_, Feed::Live(query), _) => queries.contains(query) && evidence.has_right_clocks(response.call),
        _ => false,
    };
    let mut reads: Vec<&Response<'_>> = evidence.responses.iter().filter(is_read).collect();
    reads.sort_by_key(|read| read.version);
    let mut gone = BTreeSet::new();
    for read in &reads {
        check_read(evidence, read, &mut gone)?;
    }
    match reads.array_windows().find(|[one, other]| one.version == other.version && stamps(one) != stamps(other)) {
        Some([one, other]) => {
            let detail = format!("it shows {:?}, and {:?} shows {:?}", stamps(one), other.task, stamps(other));
            Err(one.violation("expiry", "reads-disagree", &detail))
        }
        None => Ok(()),
    }
}

/// `gone` holds the leases that reads of earlier versions lacked.
fn check_read(evidence: &Evidence<'_>, read: &Response<'_>, gone: &mut BTreeSet<u64>) -> Result<(), Violation> {
    let (mut shown, has_right_clocks) = (stamps(read), evidence.has_right_clocks(read.call));
    let mut counts = ["all", "indexed"].into_iter().filter_map(|alias| read.data[alias]["totalCount"].as_u64());
    if counts.any(|count| count != shown.len() as u64) {
        return Err(read.violation("expiry", "wrong-count", &read.data.to_string()));
    }
    for lease in evidence.at(read.version).leases.values() {
        let is_long = lease.life_ms == LONG_LIFE_MS;
        let class = match shown.remove(&lease.stamp) {
            false if is_long || has_right_clocks && read.version + evidence.lag_micros_max < lease.expiry => {
                "expired-early"
            }
            false => {
                sometimes("a read lacks an expired lease");
                gone.insert(lease.stamp);
                continue;
            }
            true if has_right_clocks && gone.contains(&lease.stamp) => "returned",
            true if !is_long && matches!(read.task, Task::Silence(..)) => "overdue",
            true => continue,
        };
        return Err(read.violation("expiry", class, &format!("{lease:?}; the read shows {:?}", stamps(read))));
    }
    if shown.is_empty() {
        return Ok(());
    }
    Err(read.violation("expiry", "wrong-result", &format!("{shown:?} are not the last writes of their leases")))
}

fn stamps(read: &Response<'_>) -> BTreeSet<u64> {
    read.data["result"]["nodes"].as_array().into_iter().flatten().filter_map(|node| node["stamp"].as_u64()).collect()
}
