//! Backups round-trip, and any other input is rejected.

use super::*;
use proptest::prelude::*;

fn head() -> Header {
    let said = [("cluster", "c"), ("made", "2026-12-18T17:00:00Z"), ("release", "0.1.0")];
    Header(said.map(|(name, value)| (name.to_owned(), value.to_owned())).into())
}

fn encode(chunks: &[Vec<u8>]) -> Vec<u8> {
    let (mut bytes, mut encoder) = Encoder::begin(&head()).unwrap();
    for (nth, chunk) in chunks.iter().enumerate() {
        bytes.extend(encoder.part(chunk, nth + 1 == chunks.len()).unwrap());
    }
    bytes
}

fn decode(bytes: &[u8]) -> Result<(Header, Vec<Vec<u8>>), DecodeError> {
    let (head, mut decoder) = Decoder::begin(bytes)?;
    let (mut chunks, mut raw) = (Vec::new(), decoder.raw().to_vec());
    while let Some(chunk) = decoder.next_chunk()? {
        chunks.push(chunk);
        raw.extend_from_slice(decoder.raw());
    }
    assert_eq!(raw, bytes, "what was read is what there is");
    Ok((head, chunks))
}

#[test]
fn a_golden_backup_is_read() {
    // Another release of zstd may write other bytes for the same chunks.
    let bytes = [
        &b"vivarium backup\nformat 1\ncluster c\nmade 2026-12-18T17:00:00Z\nrelease 0.1.0\ncrc32c bf8ce5a3\n"[..],
        b"\x11\x00\x00\x00\x01\xa4Q.\xd0(\xb5/\xfd (E\x00\x00\x10aa\x01\x00\x1f\x80\x05\xce\xb3\xe6J",
        b"\x0c\x00\x00\x00\x02\x13L\xaa\xba(\xb5/\xfd \x03\x19\x00\x00end0\x99\xfb%",
    ];
    let (said, chunks) = decode(&bytes.concat()).unwrap();
    assert_eq!((said, chunks), (head(), vec![vec![b'a'; 40], b"end".to_vec()]));
}

#[test]
fn each_decode_error_names_its_cause() {
    let bytes = encode(&[vec![7; 100], vec![8; 100]]);
    let newer = {
        let text = "vivarium backup\nformat 2\nsealed yes\n";
        format!("{text}crc32c {:08x}\nwhatever", crc32c::crc32c(text.as_bytes())).into_bytes()
    };
    let text = "vivarium backup\nformat 1\n";
    let endless = [text.as_bytes(), &[b'x'; 5000]].concat();
    let print_info = |bytes: &[u8]| decode(bytes).unwrap_err().to_string();
    let mut flipped = bytes.clone();
    flipped[bytes.len() - 1] ^= 1;
    let said = [
        print_info(b""),
        print_info(b"vivar"),
        print_info(b"something else that is long enough"),
        print_info(b"PK\x03\x04 a backup that was packed"),
        print_info(&newer),
        print_info(&endless),
        print_info(&bytes[..bytes.len() - 1]),
        print_info(&flipped),
        print_info(&[&bytes[..], b"x"].concat()),
    ];
    insta::assert_snapshot!(said.join("\n"), @r"
    it is truncated after 0 bytes
    it is truncated after 5 bytes
    it is not a Vivarium backup
    it is packed with zip. Undo that first, as in `unzip -p FILE > shop.backup`
    it was made by a newer release (format 2): restore it with that release
    it is corrupt at byte 0: its header is not terminated
    it is truncated after 150 bytes
    it is corrupt at byte 121: checksum mismatch
    it is corrupt at byte 151: it has trailing data
    ");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn backups_round_trip(chunks in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..3000), 1..8)) {
        let (said, read) = decode(&encode(&chunks)).unwrap();
        prop_assert_eq!(said, head());
        prop_assert_eq!(read, chunks);
    }

    #[test]
    fn a_change_anywhere_is_found(
        chunks in prop::collection::vec(prop::collection::vec(0u8..4, 0..600), 1..5),
        place in any::<prop::sample::Index>(),
        change in 1u8..,
    ) {
        let whole = encode(&chunks);
        let at = place.index(whole.len());
        let mut changed = whole.clone();
        changed[at] ^= change;
        match decode(&changed) {
            Err(DecodeError::Damaged { at: found, .. }) => prop_assert!(found <= at as u64, "{found} and not {at}"),
            Err(DecodeError::Foreign) => prop_assert!(at < FIRST_LINE.len()),
            other => prop_assert!(false, "{at}: {other:?}"),
        }
        let cut = decode(&whole[..at]);
        prop_assert!(matches!(cut, Err(DecodeError::Truncated { bytes }) if bytes == at as u64), "{at}: {cut:?}");
    }

    #[test]
    fn reordered_parts_are_detected(chunks in prop::collection::vec(prop::collection::vec(any::<u8>(), 9..40), 3..6)) {
        let (mut bytes, mut encoder) = Encoder::begin(&head()).unwrap();
        let last = chunks.len() - 1;
        let mut parts: Vec<Vec<u8>> =
            chunks.iter().enumerate().map(|(nth, chunk)| encoder.part(chunk, nth == last).unwrap()).collect();
        parts.swap(0, 1);
        bytes.extend(parts.concat());
        let found = decode(&bytes);
        prop_assert!(matches!(found, Err(DecodeError::Damaged { .. })), "{found:?}");
    }

    #[test]
    fn arbitrary_bytes_are_rejected(bytes in prop::collection::vec(any::<u8>(), 0..300), signed: bool) {
        let bytes = if signed { [encode(&[]), bytes].concat() } else { bytes };
        prop_assert!(decode(&bytes).is_err());
    }
}
