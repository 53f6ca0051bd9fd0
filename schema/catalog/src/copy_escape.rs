//! The backslash escapes of `COPY`'s text format, which `E'...'` strings share. Every reader and writer uses these.

/// The letters of escapes, and the bytes that they stand for.
const ESCAPES: [(u8, u8); 7] =
    [(b'b', 8), (b'f', 12), (b'n', b'\n'), (b'r', b'\r'), (b't', b'\t'), (b'v', 11), (b'\\', b'\\')];

/// Decodes the escape at the start of `escape`, the text after a backslash. Returns its byte and its length, or `None`
/// if the text is empty. As in PostgreSQL, an unknown letter stands for itself, and a number for its lowest byte.
pub fn decode(escape: &[u8]) -> Option<(u8, usize)> {
    Some(match escape {
        [] => return None,
        [b'0'..=b'7', ..] => number(escape, 8, 3),
        [b'x', digit, ..] if digit.is_ascii_hexdigit() => {
            let (byte, digits) = number(&escape[1..], 16, 2);
            (byte, digits + 1)
        }
        [first, ..] => (ESCAPES.iter().find(|(letter, _)| letter == first).map_or(*first, |(_, byte)| *byte), 1),
    })
}

/// Decodes all escapes of a text. `None` if it ends with a single backslash.
pub fn unescape(mut raw: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(raw.len());
    while let Some(at) = raw.iter().position(|byte| *byte == b'\\') {
        bytes.extend_from_slice(&raw[..at]);
        let (byte, length) = decode(&raw[at + 1..])?;
        bytes.push(byte);
        raw = &raw[at + 1 + length..];
    }
    bytes.extend_from_slice(raw);
    Some(bytes)
}

/// Appends a text, with its control characters, backslashes and delimiters escaped.
pub fn escape(text: &str, delimiter: u8, out: &mut Vec<u8>) {
    for byte in text.bytes() {
        match ESCAPES.iter().find(|(_, meant)| *meant == byte) {
            Some((letter, _)) => out.extend([b'\\', *letter]),
            None if byte == delimiter => out.extend([b'\\', byte]),
            None => out.push(byte),
        }
    }
}

/// Whether `COPY` writes this letter after a backslash.
pub fn is_letter(byte: u8) -> bool {
    ESCAPES.iter().any(|(letter, _)| *letter == byte)
}

/// The lowest byte of a number, and how many digits it has.
fn number(text: &[u8], radix: u32, digits_max: usize) -> (u8, usize) {
    let digits = text.iter().take(digits_max).map_while(|byte| char::from(*byte).to_digit(radix));
    let (value, count) = digits.fold((0, 0), |(value, count), digit| (value * radix + digit, count + 1));
    (value.to_le_bytes()[0], count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn letters_and_numbers_are_decoded() {
        assert_eq!(unescape(br"\b\f\n\r\t\v\\\q\.").unwrap(), b"\x08\x0c\n\r\t\x0b\\q.");
        assert_eq!(unescape(br"\1011\7\501\x421\xa\xg\8").unwrap(), b"A1\x07AB1\nxg8");
        assert_eq!(unescape(br"a\"), None);
    }

    proptest! {
        #[test]
        fn texts_round_trip(text in "[\\\\N.,\t\n\r\x08\x0b\x0c aü0x]{0,8}", delimiter in prop::sample::select(&b"\t,"[..])) {
            let mut escaped = Vec::new();
            escape(&text, delimiter, &mut escaped);
            prop_assert!(!escaped.iter().any(|byte| b"\t\n\r".contains(byte)));
            prop_assert_eq!(unescape(&escaped), Some(text.into_bytes()));
        }
    }
}
