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

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn escapes_are_resolved() {
        let cells = read(br"a\tb\n\\N	\N		\101\x42\x\7\b\f\v\.\303\274").unwrap();
        assert_eq!(cells, [Some("a\tb\n\\N".into()), None, Some(String::new()), Some("ABx\x07\x08\x0c\x0b.ü".into())]);
    }

    #[test]
    fn broken_cells_are_refused() {
        assert!(read(br"a\").unwrap_err().contains("backslash"));
        assert!(read(br"\377").unwrap_err().contains("UTF-8"));
    }

    proptest! {
        #[test]
        fn rows_round_trip(cells in prop::collection::vec(prop::option::of("[\\\\N.\t\n\r aü0x]{0,6}|\\PC{0,6}"), 1..6)) {
            let mut line = Vec::new();
            write(&cells, &mut line);
            prop_assert_eq!(line.pop(), Some(b'\n'));
            prop_assert!(!line.contains(&b'\n') && !line.contains(&b'\r') && line != b"\\.");
            prop_assert_eq!(read(&line), Ok(cells));
        }

        #[test]
        fn any_line_is_read_or_refused(line in prop::collection::vec(prop::sample::select(b"\\\tNx7f9\xc3\xbc".to_vec()), 0..12)) {
            if let Ok(cells) = read(&line) {
                prop_assert_eq!(cells.len(), line.split(|byte| *byte == b'\t').count());
            }
        }
    }
}
