//! The time for which the result of a live query holds, if its functions have a clock.

use crate::Database;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::plan::tree::Root;
use std::time::Duration;
use vivarium_storage::runtime;

/// Timers do not follow a clock that is corrected, so a wait looks at the clock this often.
const RECHECK: Duration = Duration::from_secs(1);

/// The times at which all functions of a query see the same `tx.now`, in microseconds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct ClockStep {
    start: i64,
    end: i64,
}

impl ClockStep {
    /// The present step; `None` if no function of the query has a clock.
    pub(super) fn of(database: &Database, ready: &PreparedOperation) -> Option<ClockStep> {
        let logic = &ready.caller.schema.catalog.logic;
        let now = now(database);
        let steps = ready.plan.roots.iter().filter_map(|root| {
            let Root::Function(plan) = &root.kind else { return None };
            let length = logic.function(&plan.name)?.clock_micros?;
            let start = now - now.rem_euclid(length);
            Some(ClockStep { start, end: start.saturating_add(length) })
        });
        steps.reduce(|one, other| ClockStep { start: one.start.max(other.start), end: one.end.min(other.end) })
    }

    pub(super) fn is_present(self, database: &Database) -> bool {
        (self.start..self.end).contains(&now(database))
    }

    /// Resolves when the clock has left it, forwards or backwards. Without a step, never.
    pub(super) async fn left(step: Option<ClockStep>, database: &Database) {
        let Some(step) = step else { return std::future::pending().await };
        while step.is_present(database) {
            runtime::sleep(Duration::from_micros(step.end.abs_diff(now(database))).min(RECHECK)).await;
        }
    }
}

fn now(database: &Database) -> i64 {
    i64::try_from(database.node().runtime().now_micros()).unwrap_or(i64::MAX)
}
