//! One row in the text format of `COPY`: tabs between cells, backslash escapes within them, `\N` for null.

use vivarium_catalog::copy_escape::{escape, unescape};

/// The values of a row in PostgreSQL's text forms. `None` is null.
pub type Cells = Vec<Option<String>>;

/// Reads a line without its end.
///
/// # Errors
/// A sentence, when the line ends within an escape or a cell is not UTF-8.
pub fn read(line: &[u8]) -> Result<Cells, &'static str> {
    line.split(|byte| *byte == b'\t').map(cell).collect()
}

/// Appends a row as a line, with its end.
pub fn write(cells: &[Option<String>], out: &mut Vec<u8>) {
    for (at, cell) in cells.iter().enumerate() {
        if at > 0 {
            out.push(b'\t');
        }
        match cell {
            Some(text) => escape(text, b'\t', out),
            None => out.extend_from_slice(b"\\N"),
        }
    }
    out.push(b'\n');
}

fn cell(raw: &[u8]) -> Result<Option<String>, &'static str> {
    if raw == b"\\N" {
        return Ok(None);
    }
    let bytes = unescape(raw).ok_or("A value ends with a single backslash.")?;
    String::from_utf8(bytes).map(Some).map_err(|_| super::NOT_UTF8)
}
