//! Collects the errors of an SDL document, with their source locations.

use super::SchemaError;
use apollo_compiler::parser::{SourceMap, SourceSpan};

/// The errors so far.
pub(super) struct Report<'a> {
    sources: &'a SourceMap,
    errors: Vec<SchemaError>,
}

impl<'a> Report<'a> {
    pub(super) fn new(sources: &'a SourceMap) -> Report<'a> {
        Report { sources, errors: Vec::new() }
    }

    /// Adds an error at a source location.
    pub(super) fn add(&mut self, at: Option<SourceSpan>, rule: &'static str, message: impl Into<String>) {
        let place = at.and_then(|span| span.line_column(self.sources));
        let (line, column) = place.map_or((1, 1), |place| (place.line, place.column));
        let bounded = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        self.errors.push(SchemaError { message: message.into(), line: bounded(line), column: bounded(column), rule });
    }

    /// Removes the errors of one rule, and returns them.
    pub(super) fn take(&mut self, rule: &str) -> Vec<SchemaError> {
        self.errors.extract_if(.., |error| error.rule == rule).collect()
    }

    /// How many errors there are so far.
    pub(super) fn count(&self) -> usize {
        self.errors.len()
    }

    /// Fails with all errors in source order, if there are any: later passes assume a valid document.
    pub(super) fn stop_on_errors(&mut self) -> Result<(), Vec<SchemaError>> {
        if self.errors.is_empty() {
            return Ok(());
        }
        let mut errors = std::mem::take(&mut self.errors);
        errors.sort_by_key(|error| (error.line, error.column));
        errors.dedup();
        Err(errors)
    }
}
