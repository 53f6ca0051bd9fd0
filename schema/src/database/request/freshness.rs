//! Which snapshot a query reads: from `@consistency`, its cursors, `Prefer-Staleness` and `Prefer-Version`.

use super::Request;
use crate::plan::Plan;
use crate::plan::bound::Bound;
use crate::plan::variables::Variables;
use crate::{ApiError, Code, Input};
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_storage::Version;

/// The freshness that `@consistency` requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Freshness {
    Newest,
    /// The version in its cursors.
    Snapshot(Version),
    /// A stale read, with an optional maximum age.
    Stale(Option<Duration>),
}

impl Freshness {
    /// `default` is the maximum age of an operation without the directive, which otherwise reads the newest state.
    pub(in crate::database) fn of(
        plan: &Plan,
        bound: &Bound,
        variables: &Variables,
        default: Option<Duration>,
    ) -> Result<Freshness, ApiError> {
        let Some(asked) = &plan.consistency else {
            return Ok(default.map_or(Freshness::Newest, |age| Freshness::Stale(Some(age))));
        };
        let level = asked.level.bind(variables);
        let level = if let Some(Input::Enum(level)) = level.as_deref() { level.as_str() } else { "" };
        if level == "SNAPSHOT" {
            let mut cursors = bound.cursors();
            let first = cursors.next();
            if cursors.any(|other| Some(other) != first) {
                let message = "The cursors belong to different snapshots: query each list separately.";
                return Err(ApiError::new(Code::InvalidCursor, message));
            }
            return Ok(first.map_or(Freshness::Newest, Freshness::Snapshot));
        }
        if level != "STALE" {
            return Ok(Freshness::Newest);
        }
        Ok(Freshness::Stale(asked.age_max(variables)?))
    }

    /// The consistency to begin the transaction with.
    pub(in crate::database) fn consistency(self, request: &Request, bound: &Bound) -> Consistency {
        let age_max = match self {
            Freshness::Newest => return Consistency::Strong,
            Freshness::Snapshot(version) => return Consistency::AtLeast(version),
            Freshness::Stale(age_max) => age_max,
        };
        // The next page must not be older than the cursor's.
        match (request.at_least.max(bound.cursors().max()), age_max) {
            // The caller checks a maximum age once it has the version.
            (Some(version), _) => Consistency::AtLeast(version),
            (None, Some(age)) => Consistency::Within(age),
            (None, None) => Consistency::Stale,
        }
    }
}
