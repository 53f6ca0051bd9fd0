//! The apostrophe that keeps a spreadsheet from evaluating a text as a formula.
//!
//! Invariant: [`unmarked`] undoes what [`marked`] does to any text.

/// The first characters of a formula.
const SIGNS: [char; 4] = ['=', '+', '-', '@'];
/// A spreadsheet may skip these at the beginning of a cell.
const SKIPPED: [char; 2] = ['\t', '\r'];
/// A spreadsheet that splits at semicolons or tabs misses the quotes of a cell, and begins another cell behind these.
const SEPARATORS: [char; 4] = [';', '\t', '\r', '\n'];

/// What is written before a formula.
pub const MARK: char = '\'';

/// Whether a spreadsheet would evaluate a cell, or a part of it that it takes for a cell.
pub fn is_formula(text: &str) -> bool {
    cell_starts(text).any(|at| is_marked_at(text, at) && !text[at..].starts_with(MARK))
}

/// Whether a text gets a mark: it has a formula, or something that could be taken for a marked one.
pub fn needs_mark(text: &str) -> bool {
    cell_starts(text).any(|at| is_marked_at(text, at))
}

/// A text with a mark before each of its formulas.
pub fn marked(text: &str) -> String {
    let mut result = String::with_capacity(text.len() + 1);
    let mut copied = 0;
    for at in cell_starts(text).filter(|at| is_marked_at(text, *at)) {
        result.push_str(&text[copied..at]);
        result.push(MARK);
        copied = at;
    }
    result + &text[copied..]
}

/// A cell without its marks; `None` if it has none.
pub fn unmarked(cell: &str) -> Option<String> {
    if !cell.contains(MARK) {
        return None;
    }
    let mut result = String::new();
    let mut copied = 0;
    for at in marks(cell) {
        result.push_str(&cell[copied..at]);
        copied = at + MARK.len_utf8();
    }
    (copied > 0).then(|| result + &cell[copied..])
}

/// How many of the marks that [`unmarked`] removes are not at the start of the cell. Earlier releases wrote none there, so
/// in their files these belong to the text.
pub fn inner_marks(cell: &str) -> usize {
    marks(cell).filter(|at| *at > 0).count()
}

/// The positions of the marks in a cell.
fn marks(cell: &str) -> impl Iterator<Item = usize> {
    cell_starts(cell).filter(|at| cell[*at..].starts_with(MARK) && is_marked_at(cell, *at))
}

/// The positions at which a spreadsheet may begin a cell.
fn cell_starts(text: &str) -> impl Iterator<Item = usize> {
    std::iter::once(0).chain(text.match_indices(SEPARATORS).map(|(at, separator)| at + separator.len()))
}

/// Whether a formula begins at the start of a cell, perhaps behind marks. Inside a text, quotes would open the cell.
fn is_marked_at(text: &str, at: usize) -> bool {
    if at == 0 {
        let rest = text.trim_start_matches(MARK);
        rest.starts_with(SIGNS) || rest.starts_with(SKIPPED)
    } else {
        text[at..].trim_start_matches([MARK, '"']).starts_with(SIGNS)
    }
}
