//! The checker `live`: each result is right for its caller at its version, versions ascend, and a silent query is unchanged.

use super::evidence::Evidence;
use crate::check::Violation;
use crate::workload::notes::{Feed, Task};

pub(super) fn check(evidence: &Evidence<'_>) -> Result<(), Violation> {
    for response in &evidence.responses {
        let (viewer, query, class) = match *response.task {
            Task::Message(_, Feed::Live(_), Some(previous)) if response.version <= previous => {
                return Err(response.violation("live", "out-of-order", "it is not newer than the message before"));
            }
            Task::Message(viewer, Feed::Live(query), _) => (viewer, query, "wrong-result"),
            Task::Silence(viewer, Feed::Live(query), _) => (viewer, query, "missed-update"),
            _ => continue,
        };
        let found = response.result();
        if let Some(expected) = evidence.at(response.version).read(viewer, query).filter(|expected| *expected != found)
        {
            return Err(response.violation(
                "live",
                class,
                &format!("the subscriber has {found}; it should be {expected}"),
            ));
        }
    }
    Ok(())
}
