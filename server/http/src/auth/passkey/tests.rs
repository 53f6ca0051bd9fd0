//! An attestation object gives exactly the key that it holds, and anything else in its place gives none.

use super::attestation::Attestation;
use super::cbor::Item;
use super::key;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use proptest::prelude::*;
use serde_json::Value;

const WITH_CREDENTIAL: u8 = 0x45;
const WITH_EXTENSIONS: u8 = 0xc5;

fn join(parts: &[&[u8]]) -> Vec<u8> {
    parts.concat()
}

/// A byte string of at least 24 bytes.
fn byte_string(bytes: &[u8]) -> Vec<u8> {
    match u16::try_from(bytes.len()).unwrap().to_be_bytes() {
        [0, low] => join(&[&[0x58, low], bytes]),
        [high, low] => join(&[&[0x59, high, low], bytes]),
    }
}

/// An object for the credential id `id`, which `rest` follows in the authenticator data.
fn object(flags: u8, rest: &[u8]) -> Vec<u8> {
    let data = join(&[&[7; 32], &[flags], &[0; 20], b"\x00\x02id", rest]);
    join(&[b"\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData", &byte_string(&data)])
}

/// A COSE key that begins with these labels for its type, algorithm and curve.
fn curve_key(labels: &[u8], point: &[u8]) -> Vec<u8> {
    join(&[b"\xa5", labels, b"\x21", &byte_string(&point[1..33]), b"\x22", &byte_string(&point[33..])])
}

fn es256_key(point: &[u8]) -> Vec<u8> {
    curve_key(b"\x01\x02\x03\x26\x20\x01", point)
}

#[test]
fn a_key_of_p256_becomes_the_key_info_that_another_library_writes() {
    let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let cose = es256_key(pair.public_key_raw());
    let extended = join(&[&cose, b"\xa2\x6bcredProtect\x02\x6bhmac-secret\xf5"]);
    for object in [object(WITH_CREDENTIAL, &cose), object(WITH_EXTENSIONS, &extended)] {
        let attestation = Attestation::parse(&object).unwrap();
        assert_eq!(attestation.id, b"id");
        assert_eq!(attestation.key, rcgen::PublicKeyData::subject_public_key_info(&pair));
    }
}

#[test]
fn a_key_of_rsa_verifies_a_signature_of_openssl() {
    let signed: Value = serde_json::from_str(include_str!("../jwt/rs256.json")).unwrap();
    let modulus = BASE64.decode(signed["key"]["n"].as_str().unwrap()).unwrap();
    let (message, signature) = signed["token"].as_str().unwrap().rsplit_once('.').unwrap();
    let signature = BASE64.decode(signature).unwrap();
    let info_of = |modulus: &[u8]| {
        let cose = join(&[b"\xa4\x01\x03\x03\x39\x01\x00\x20", &byte_string(modulus), b"\x21\x43\x01\x00\x01"]);
        Attestation::parse(&object(WITH_CREDENTIAL, &cose)).unwrap().key
    };
    for info in [info_of(&modulus), info_of(&join(&[b"\x00", &modulus]))] {
        assert!(key::parse(&info).unwrap().verify(message.as_bytes(), &signature).is_ok());
        assert!(key::parse(&info).unwrap().verify(b"another message", &signature).is_err());
    }
    assert!(key::parse(&info_of(&modulus[..128])).is_err());
}

#[test]
fn an_object_with_too_little_too_much_or_another_algorithm_is_refused() {
    let point = [4; 65];
    let cose = es256_key(&point);
    let valid = object(WITH_CREDENTIAL, &cose);
    assert!(Attestation::parse(&valid).is_some());
    let mut wrong = vec![
        join(&[&valid, b"\x00"]),
        object(0x05, &cose),
        object(WITH_CREDENTIAL, &join(&[&cose, b"\xa0"])),
        object(WITH_EXTENSIONS, &cose),
        object(WITH_EXTENSIONS, &join(&[&cose, b"\x00"])),
        object(WITH_CREDENTIAL, &es256_key(&point[..64])),
        object(WITH_CREDENTIAL, &curve_key(b"\x01\x01\x03\x26\x20\x01", &point)),
        object(WITH_CREDENTIAL, &curve_key(b"\x01\x02\x03\x27\x20\x01", &point)),
        object(WITH_CREDENTIAL, &curve_key(b"\x01\x02\x03\x26\x20\x02", &point)),
    ];
    wrong.extend((0..valid.len()).map(|length| valid[..length].to_vec()));
    wrong.extend((0..cose.len()).map(|length| object(WITH_CREDENTIAL, &cose[..length])));
    for object in wrong {
        assert!(Attestation::parse(&object).is_none(), "{object:02x?}");
    }
}

#[test]
fn cbor_is_refused_beyond_its_bounds_and_its_shortest_form() {
    let nested = |levels: usize| join(&[&vec![0x81; levels - 1], b"\x00"]);
    let array = |count: u8| join(&[&[0x98, count], &vec![0; usize::from(count)]]);
    for (what, bytes, is_read) in [
        ("eight levels", nested(8), true),
        ("nine levels", nested(9), false),
        ("32 items", array(32), true),
        ("33 items", array(33), false),
        ("a string of 2^64 - 1 bytes", join(&[b"\x5b", &[0xff; 8]]), false),
        ("a map of 2^64 - 1 entries", join(&[b"\xbb", &[0xff; 8]]), false),
        ("two keys", b"\xa2\x01\x00\x02\x00".to_vec(), true),
        ("a key twice", b"\xa2\x01\x00\x01\x00".to_vec(), false),
        ("a long form of 23", b"\x18\x17".to_vec(), false),
        ("an indefinite length", b"\x9f\xff".to_vec(), false),
        ("a tag", b"\xc1\x00".to_vec(), false),
        ("a float", b"\xf9\x3c\x00".to_vec(), false),
        ("text that is not UTF-8", b"\x61\xff".to_vec(), false),
    ] {
        assert_eq!(Item::read(&mut bytes.as_slice()).is_some(), is_read, "{what}");
    }
}

proptest! {
    #[test]
    fn a_damaged_object_is_refused_or_has_a_key_of_the_right_form(
        changes in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..4),
    ) {
        let mut damaged = object(WITH_CREDENTIAL, &es256_key(&[4; 65]));
        let length = damaged.len();
        for (at, byte) in changes {
            damaged[at.index(length)] = byte;
        }
        prop_assert!(Attestation::parse(&damaged).is_none_or(|attestation| key::parse(&attestation.key).is_ok()));
    }
}
