//! The apostrophe that keeps a spreadsheet from evaluating a text as a formula.
//!
//! Invariant: [`unmarked`] undoes the mark of every text for which [`needs_mark`] holds, and changes no other.

/// The first characters of a formula.
const FORMULA: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// What is written before such a text.
pub const MARK: char = '\'';

/// Whether a spreadsheet would evaluate a cell.
pub fn is_formula(text: &str) -> bool {
    text.starts_with(FORMULA)
}

/// Whether a text gets a mark: it is a formula, or could be taken for a marked one.
pub fn needs_mark(text: &str) -> bool {
    is_formula(text.trim_start_matches(MARK))
}

/// A cell without its mark; `None` if it has none.
pub fn unmarked(cell: &str) -> Option<&str> {
    cell.strip_prefix(MARK).filter(|text| needs_mark(text))
}
