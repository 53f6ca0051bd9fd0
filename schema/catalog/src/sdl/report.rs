//! Collects the errors of an SDL document, with their source locations.

use super::SchemaError;
use super::recent::RecentError;
use apollo_compiler::parser::{SourceMap, SourceSpan};
use std::collections::BTreeMap;

/// More than anybody reads. A text can have an error every two bytes, and each can take a kilobyte.
pub(super) const ERRORS_MAX: usize = 1_000;

/// The errors so far.
pub(super) struct Report<'a> {
    sources: &'a SourceMap,
    errors: Vec<SchemaError>,
    /// The number of errors by their rule. Of each rule, `errors` has at most one more than can be listed.
    counts: BTreeMap<&'static str, usize>,
    recent: Vec<RecentError>,
}

impl<'a> Report<'a> {
    pub(super) fn new(sources: &'a SourceMap) -> Report<'a> {
        Report { sources, errors: Vec::new(), counts: BTreeMap::new(), recent: Vec::new() }
    }

    /// Adds an error at a source location.
    pub(super) fn add(&mut self, at: Option<SourceSpan>, rule: &'static str, message: impl Into<String>) {
        let count = self.counts.entry(rule).or_default();
        *count += 1;
        if *count > ERRORS_MAX + 1 {
            return;
        }

        self.errors.push(self.located(at, rule, message.into()));
    }

    /// Adds an error of a rule that a stored text may break. It does not count, so that all later passes run.
    pub(super) fn add_recent(
        &mut self,
        at: Option<SourceSpan>,
        rule: &'static str,
        subject: impl Into<String>,
        message: impl Into<String>,
    ) {
        // Finding a column takes as long as its line is, and further errors are rarely listed.
        let error = self.located(at.filter(|_| self.recent.len() <= ERRORS_MAX), rule, message.into());
        self.recent.push(RecentError { subject: subject.into(), error });
    }

    pub(super) fn into_recent(self) -> Vec<RecentError> {
        self.recent
    }

    /// How many errors there are so far.
    pub(super) fn count(&self) -> usize {
        self.counts.values().sum()
    }

    /// Fails with the errors in source order, if there are any: later passes assume a valid document.
    pub(super) fn stop_on_errors(&mut self) -> Result<(), Vec<SchemaError>> {
        if self.errors.is_empty() {
            return Ok(());
        }
        self.counts.clear();
        Err(listed(std::mem::take(&mut self.errors)))
    }

    fn located(&self, at: Option<SourceSpan>, rule: &'static str, message: String) -> SchemaError {
        let place = at.and_then(|span| span.line_column(self.sources));
        let (line, column) = place.map_or((1, 1), |place| (place.line, place.column));
        let bounded = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        SchemaError { message, line: bounded(line), column: bounded(column), rule }
    }
}

/// The first [`ERRORS_MAX`] errors in source order.
pub(super) fn listed(mut errors: Vec<SchemaError>) -> Vec<SchemaError> {
    errors.sort_by_key(|error| (error.line, error.column));
    errors.dedup();
    if let Some(SchemaError { line, column, .. }) = errors.get(ERRORS_MAX).cloned() {
        errors.truncate(ERRORS_MAX);
        let message = format!("Additional errors are not listed: fix these {ERRORS_MAX} first.");
        errors.push(SchemaError { message, line, column, rule: "limit" });
    }
    errors
}
