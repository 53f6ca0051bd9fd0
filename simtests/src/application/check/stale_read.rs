//! The checker `stale-read`: a query is older than a write that its own client had acknowledged, and misses it.

use super::past::{Answer, Past};
use crate::application::record::{Finding, StepKind};
use crate::application::run::Log;
use crate::check::Violation;
use std::collections::BTreeMap;

/// The first stale read of each operation. A read `@asOf` a version is old on purpose, and has no past to compare.
pub(super) async fn check(past: &Past<'_>, log: &Log) -> Result<Vec<Finding>, Violation> {
    let mut findings = BTreeMap::new();
    for (index, read) in log.steps.iter().enumerate().filter(|(_, step)| step.record.kind == StepKind::Query) {
        let Some((call, version)) = read.answers().last().filter(|_| !findings.contains_key(&read.place)) else {
            continue;
        };
        for (earlier, write) in log.steps[..index].iter().enumerate() {
            let is_own = write.record.client == read.record.client && write.record.kind == StepKind::Mutation;
            let Some(written) = write.record.outcome.version().filter(|written| is_own && *written > version) else {
                continue;
            };
            let after = past.step_answer(log, index, written).await?;
            let before = past.step_answer(log, index, written - 1).await?;
            if after != before && after != Answer::Data(call.data.clone()) {
                let message =
                    format!("it misses its client's {}: {} is not {after}", write.record.operation, call.data);
                let finding = Finding { related: vec![earlier], ..log.finding("stale-read", index, message) };
                findings.insert(read.place, finding);
                break;
            }
        }
    }
    Ok(findings.into_values().collect())
}
