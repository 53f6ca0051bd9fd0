//! The limits that all calls of one attempt share, and what they have used of them.

use super::{JSON_BYTES_MAX, PAYLOAD_BYTES_MAX};
use crate::database::lock::lock;
use crate::plan::Limits;
use crate::{ApiError, Code};
use std::sync::Mutex;
use std::time::Duration;

/// The jobs and requests that one commit adds.
const JOBS_MAX: usize = 1_000;
/// A loop must not flood the log.
const LINES_MAX: usize = 100;
const FUNCTION: &str = "The function";
/// So many bytes of changes add one percent to the limits, as one change does.
const CHANGE_BYTES: usize = 10 << 10;

/// The allowance of one attempt.
pub(in crate::database) struct Meter {
    pub(super) heap_bytes_max: usize,
    interrupts_max: u32,
    time_max: Duration,
    operations_max: usize,
    /// Whether lines are kept for the response.
    has_console: bool,
    /// What the error of a limit calls the code that runs.
    subject: &'static str,
    used: Mutex<Used>,
}

#[derive(Default)]
struct Used {
    /// What the changes for triggers have added to the limits on steps, time and operations, in percent.
    extra_percent: usize,
    interrupts: u32,
    time: Duration,
    operations: usize,
    jobs: usize,
    job_bytes: usize,
    lines: usize,
    console: Vec<String>,
}

impl Used {
    fn raised(&self, limit: u128) -> u128 {
        limit.saturating_mul(100 + self.extra_percent as u128) / 100
    }
}

impl Meter {
    pub(in crate::database) fn new(limits: &Limits, has_console: bool) -> Meter {
        Meter {
            heap_bytes_max: limits.function_heap_bytes_max,
            interrupts_max: limits.function_interrupts_max,
            time_max: Duration::from_millis(limits.function_time_ms),
            operations_max: limits.function_operations_max,
            has_console,
            subject: FUNCTION,
            used: Mutex::default(),
        }
    }

    /// For the check of a module, which runs only its top-level code.
    pub(super) fn for_top_level(limits: &Limits) -> Meter {
        Meter { subject: "The top-level code", ..Meter::new(limits, false) }
    }

    /// As [`exceeded`], for a limit that top-level code can reach too.
    pub(super) fn exceeded(&self, what: &str, limit: impl Into<serde_json::Value>) -> ApiError {
        limit_error(self.subject, what, limit.into())
    }

    /// The lines for the response.
    pub(in crate::database) fn console(&self) -> Vec<String> {
        lock(&self.used).console.clone()
    }

    /// Raises the limits for a trigger's batch, so that they bound its work for each change, whatever their number.
    pub(super) fn allow_changes(&self, count: usize, bytes: usize) {
        lock(&self.used).extra_percent += count + bytes / CHANGE_BYTES;
    }

    pub(super) fn count_interrupt(&self) -> Result<(), ApiError> {
        let (mut used, limit) = (lock(&self.used), self.interrupts_max);
        used.interrupts = used.interrupts.saturating_add(1);
        if u128::from(used.interrupts) <= used.raised(limit.into()) {
            return Ok(());
        }
        let turns = u64::from(limit) * 10_000;
        let what = format!("makes more than {turns} calls or loop turns (limits.function_interrupts_max)");
        Err(self.exceeded(&what, limit))
    }

    /// For the next step. One step never gets more than the setting, because a built-in keeps its core for that long.
    pub(super) fn time_left(&self) -> Duration {
        let used = lock(&self.used);
        let nanos = used.raised(self.time_max.as_nanos()).saturating_sub(used.time.as_nanos());
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX)).min(self.time_max)
    }

    pub(super) fn count_time(&self, time: Duration) {
        lock(&self.used).time += time;
    }

    pub(super) fn out_of_time(&self) -> ApiError {
        let limit = u64::try_from(self.time_max.as_millis()).unwrap_or(u64::MAX);
        self.exceeded(&format!("computes for more than {limit} ms (limits.function_time_ms)"), limit)
    }

    pub(super) fn operations(&self) -> usize {
        lock(&self.used).operations
    }

    pub(super) fn count_operation(&self) -> Result<(), ApiError> {
        let (mut used, limit) = (lock(&self.used), self.operations_max);
        used.operations += 1;
        if used.operations as u128 <= used.raised(limit as u128) {
            return Ok(());
        }
        Err(exceeded(&format!("runs more than {limit} operations (limits.function_operations_max)"), limit))
    }

    pub(super) fn count_job(&self, payload_bytes: usize) -> Result<(), ApiError> {
        let mut used = lock(&self.used);
        (used.jobs, used.job_bytes) = (used.jobs + 1, used.job_bytes + payload_bytes);
        let (what, limit) = if payload_bytes > PAYLOAD_BYTES_MAX {
            (format!("adds a job or a request of more than {PAYLOAD_BYTES_MAX} bytes"), PAYLOAD_BYTES_MAX)
        } else if used.jobs > JOBS_MAX + used.extra_percent {
            (format!("adds more than {JOBS_MAX} jobs and requests"), JOBS_MAX)
        } else if used.job_bytes > JSON_BYTES_MAX {
            (format!("adds more than {JSON_BYTES_MAX} bytes of jobs and requests"), JSON_BYTES_MAX)
        } else {
            return Ok(());
        };
        Err(exceeded(&what, limit))
    }

    /// What to log for a line of the console; `None` if the attempt has logged enough.
    pub(super) fn count_line(&self, text: String) -> Option<String> {
        let mut used = lock(&self.used);
        used.lines += 1;
        let text = match used.lines.cmp(&(LINES_MAX + 1)) {
            std::cmp::Ordering::Less => text,
            std::cmp::Ordering::Equal => {
                format!("(additional lines are omitted: a transaction logs at most {LINES_MAX})")
            }
            std::cmp::Ordering::Greater => return None,
        };
        used.console.extend(self.has_console.then(|| text.clone()));
        Some(text)
    }
}

/// The error of a limit. `what` continues "The function".
pub(super) fn exceeded(what: &str, limit: impl Into<serde_json::Value>) -> ApiError {
    limit_error(FUNCTION, what, limit.into())
}

fn limit_error(subject: &str, what: &str, limit: serde_json::Value) -> ApiError {
    ApiError::new(Code::QueryTooComplex, format!("{subject} {what}.")).with("limit", limit)
}
