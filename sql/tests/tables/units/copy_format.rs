//! The text and CSV formats of `COPY`.

use proptest::prelude::*;
use sqlparser::ast::{CopyOption, Ident};
use vivarium_sql::internals::CopyFormat;

fn formats() -> [CopyFormat; 4] {
    let csv = CopyOption::Format(Ident::new("csv"));
    let options = [
        vec![],
        vec![CopyOption::Delimiter(',')],
        vec![csv.clone()],
        vec![csv, CopyOption::Escape('\\'), CopyOption::Null("N".into())],
    ];
    options.map(|options| CopyFormat::of(&options, &[], &[]).unwrap())
}

#[test]
fn escapes_line_ends_and_the_end_marker_are_read() {
    let [text, _, csv, _] = formats();
    let some = |text: &str| Some(text.to_owned());
    let mut data = &b"\\101\\x42\\q\t\\N\t\\\\N\r\n\\.\n"[..];
    assert_eq!(text.read(&mut data, 3), Ok(Some(vec![some("ABq"), None, some("\\N")])));
    assert_eq!(text.read(&mut data, 3), Ok(None));
    assert_eq!(csv.read(&mut &b"a\"b,\n\"\"\"c,,\"\""[..], 3), Ok(Some(vec![some("ab,\n\"c"), None, some("")])));
    for data in [&b"\"open"[..], b"a,b", b"\\.\nmore\n"] {
        assert_eq!(csv.read(&mut &*data, 1).unwrap_err().code.as_str(), "22P04");
    }
}

proptest! {
    #[test]
    fn fields_round_trip(fields in prop::collection::vec(prop::option::of("[N.,\"\\\\\t\n\réx7]{0,5}"), 1..4)) {
        for format in formats() {
            let mut line = Vec::new();
            format.write(&fields, &mut line);
            let mut data = line.as_slice();
            prop_assert_eq!(format.read(&mut data, fields.len()), Ok(Some(fields.clone())));
            prop_assert!(data.is_empty());
        }
    }

    #[test]
    fn any_bytes_are_read_to_an_end(bytes in prop::collection::vec(prop::sample::select(&b"\\.\",\t\r\nx7\xff\0"[..]), 0..20)) {
        for format in formats() {
            let (mut data, mut lines) = (bytes.as_slice(), 0);
            while let Ok(Some(_)) = format.read(&mut data, 5) {
                lines += 1;
                prop_assert!(lines <= bytes.len());
            }
        }
    }
}
