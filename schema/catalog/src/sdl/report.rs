//! Collects the errors of an SDL document, with their source locations.

use super::SchemaError;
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
}

impl<'a> Report<'a> {
    pub(super) fn new(sources: &'a SourceMap) -> Report<'a> {
        Report { sources, errors: Vec::new(), counts: BTreeMap::new() }
    }

    /// Adds an error at a source location.
    pub(super) fn add(&mut self, at: Option<SourceSpan>, rule: &'static str, message: impl Into<String>) {
        let count = self.counts.entry(rule).or_default();
        *count += 1;
        if *count > ERRORS_MAX + 1 {
            return;
        }

        let place = at.and_then(|span| span.line_column(self.sources));
        let (line, column) = place.map_or((1, 1), |place| (place.line, place.column));
        let bounded = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        self.errors.push(SchemaError { message: message.into(), line: bounded(line), column: bounded(column), rule });
    }

    /// Removes the errors of one rule, and returns them.
    pub(super) fn take(&mut self, rule: &str) -> Vec<SchemaError> {
        self.counts.remove(rule);
        self.errors.extract_if(.., |error| error.rule == rule).collect()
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
        let mut errors = std::mem::take(&mut self.errors);
        errors.sort_by_key(|error| (error.line, error.column));
        errors.dedup();
        if let Some(SchemaError { line, column, .. }) = errors.get(ERRORS_MAX).cloned() {
            errors.truncate(ERRORS_MAX);
            let message = format!("Further errors are not listed: correct these {ERRORS_MAX} first.");
            errors.push(SchemaError { message, line, column, rule: "limit" });
        }
        Err(errors)
    }
}
