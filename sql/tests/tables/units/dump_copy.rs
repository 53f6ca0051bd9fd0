//! The rows of a dump in the text format of `COPY`.

use proptest::prelude::*;
use vivarium_sql::dump::copy::{read, write};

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
