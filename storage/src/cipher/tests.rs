//! Sealing, wrapping and their formats.

use super::*;
use crate::hex;
use crate::runtime::Runtime;
use crate::runtime::mutation_testing::assert_killed;
use crate::{Document, DocumentBuilder, FieldId, Value, Version};
use std::collections::BTreeSet;

const PLACE: &[u8] = b"cell";

fn document(text: &str) -> Vec<u8> {
    let mut builder = DocumentBuilder::new();
    builder.set(FieldId(1), Value::String(text.to_owned()));
    builder.finish(7, Some(Version(9))).unwrap()
}

fn seal(key: &DataKey, plain: &[u8], runtime: &Runtime) -> Vec<u8> {
    key.seal_document(Generation(258), PLACE, Document::trusted(plain), runtime)
}

#[test]
fn a_document_opens_to_its_bytes_and_keeps_its_header_readable() {
    let runtime = Runtime::seeded(1);
    let key = DataKey::generate(&runtime);
    let empty = DocumentBuilder::new().finish(7, Some(Version(9))).unwrap();
    for plain in [empty, document("canary"), document(&"canary".repeat(50_000))] {
        let stored = seal(&key, &plain, &runtime);
        assert!(Sealed::document(&plain).is_none() && Sealed::value(&stored).is_none());
        assert!(Document::check_stored(&stored).is_ok() && Document::open(&stored).is_err());
        assert_eq!((stored.len() - plain.len(), &stored[4..16]), (SEALED_DOCUMENT_OVERHEAD, &plain[4..16]));
        assert!(!stored.windows(6).any(|window| window == b"canary"));
        let sealed = Sealed::document(&stored).unwrap();
        assert_eq!((sealed.generation(), sealed.open_document(&key, PLACE).unwrap()), (Generation(258), plain));
    }
}

#[test]
fn no_changed_byte_other_cell_or_other_key_opens() {
    let runtime = Runtime::seeded(2);
    let key = DataKey::generate(&runtime);
    let stored = seal(&key, &document("canary"), &runtime);
    let opens =
        |bytes: &[u8], key, place| Sealed::document(bytes).is_some_and(|it| it.open_document(key, place).is_ok());
    let other = DataKey::generate(&runtime);
    assert!(opens(&stored, &key, PLACE) && !opens(&stored, &key, b"other") && !opens(&stored, &other, PLACE));
    for at in 0..stored.len() {
        let mut changed = stored.clone();
        changed[at] ^= 1;
        assert!(Document::check_stored(&changed).is_err());
        assert!(at >= stored.len() - 4 || !opens(&changed, &key, PLACE), "byte {at}");
        assert!(!opens(&stored[..at], &key, PLACE));
    }
}

#[test]
fn no_two_writes_share_a_salt() {
    let runtime = Runtime::seeded(3);
    let (key, plain) = (DataKey::generate(&runtime), document("same"));
    let salts =
        BTreeSet::from_iter((0..1_000).map(|_| *Sealed::document(&seal(&key, &plain, &runtime)).unwrap().salt()));
    assert_eq!(salts.len(), 1_000);
}

#[test]
fn the_first_master_key_wraps_and_any_unwraps() {
    let (runtime, [one, two]) = (Runtime::seeded(4), ["11", "22"].map(|byte| byte.repeat(32)));
    let [first, second, both] =
        [&one, &two, &format!("{two}\n{one}\n{two}")].map(|text| MasterKeys::parse(text).unwrap());
    assert_eq!(both.fingerprints(), [second.fingerprints(), first.fingerprints()].concat());
    let key = DataKey::generate(&runtime);
    let wrapped = first.wrap(&key, Generation(0), PLACE, &runtime).unwrap();
    assert_eq!(both.unwrap(&wrapped, PLACE).unwrap().unwrap().bytes, key.bytes);
    assert!(second.unwrap(&wrapped, PLACE).unwrap().is_none() && first.unwrap(&wrapped, b"other").is_err());
    assert_eq!(both.wrap(&key, Generation(0), PLACE, &runtime).unwrap().master, second.fingerprints()[0]);
    let problem = MasterKeys::parse(&format!("{one}\r\n\r\n{}", &two[1..])).err();
    assert_eq!(problem.unwrap(), "line 3 is not a key of 64 hexadecimal digits");
}

/// The expected bytes were computed with OpenSSL, from the description of the format.
#[test]
fn the_formats_are_as_documented() {
    let key = DataKey::new([0x11; 32]);
    assert_eq!(MasterKeys::parse(&"11".repeat(32)).unwrap().fingerprints()[0].to_string(), "dc8b252e50c1a652");
    assert_eq!(hex(&key.blinder(b"purpose").digest(b"value")), "342d1dd384a57583835e06f92d6b7202");
    let stored = [
        &b"\x02\0\x01\0sealed value"[..],
        &[0x22; 16],
        b"\x3b\x86\x18\x41\x2c\xef\x98\x87\x4f\x8b\x86\xde\x10\xd6\x60\x9c\xbd\x84",
        &[0; 4],
    ]
    .concat();
    assert_eq!(Sealed::value(&stored).unwrap().open_value(&key, PLACE).unwrap(), b"hi");
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_die() {
    assert_killed("seal-repeats-its-salt", "cipher::tests::no_two_writes_share_a_salt");
    assert_killed("seal-ignores-the-cell", "cipher::tests::no_changed_byte_other_cell_or_other_key_opens");
}
