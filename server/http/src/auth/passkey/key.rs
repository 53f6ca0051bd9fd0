//! The public key of a passkey. Authenticators give it as a COSE key, and it is stored as a SubjectPublicKeyInfo.

use super::cbor::Item;
use ring::signature::{self, UnparsedPublicKey};
use std::ops::RangeInclusive;
use vivarium_schema::ApiError;
use vivarium_schema::auth::invalid_proof;

/// The numbers of the algorithms in COSE.
pub(super) const ES256: i32 = -7;
pub(super) const RS256: i32 = -257;
/// The DER before the point of a P-256 key.
const P256_HEADER: &[u8] =
    b"\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00";
const P256_POINT_BYTES: usize = 65;
const P256_COORDINATE_BYTES: usize = 32;
/// The SEC 1 tag of an uncompressed point.
const UNCOMPRESSED: &[u8] = &[4];
/// The DER that names the algorithm of an RSA key.
const RSA_ALGORITHM: &[u8] = b"\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";
/// 2048 to 8192 bits, with the exponent.
const RSA_KEY_BYTES: RangeInclusive<usize> = 268..=1044;
/// The tags of DER.
const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const SEQUENCE: u8 = 0x30;

/// The key in a SubjectPublicKeyInfo, for the one algorithm that its kind has here.
pub(super) fn parse(info: &[u8]) -> Result<UnparsedPublicKey<&[u8]>, ApiError> {
    if let Some(point) = info.strip_prefix(P256_HEADER).filter(|point| point.len() == P256_POINT_BYTES) {
        return Ok(UnparsedPublicKey::new(&signature::ECDSA_P256_SHA256_ASN1, point));
    }
    match info.get(4..).and_then(|rest| rest.strip_prefix(RSA_ALGORITHM)) {
        Some([BIT_STRING, 0x82, _, _, 0, key @ ..]) if RSA_KEY_BYTES.contains(&key.len()) => {
            Ok(UnparsedPublicKey::new(&signature::RSA_PKCS1_2048_8192_SHA256, key))
        }
        _ => Err(invalid_proof("the public key is neither P-256 nor RSA with 2048 bits or more")),
    }
}

/// The SubjectPublicKeyInfo of a COSE key for ES256 or RS256.
pub(super) fn from_cose(key: &Item<'_>) -> Option<Vec<u8>> {
    let has = |label: i128, value: i32| key.get(&Item::Integer(label)) == Some(&Item::Integer(i128::from(value)));
    let bytes = |label: i128| match key.get(&Item::Integer(label)) {
        Some(Item::Bytes(bytes)) => Some(*bytes),
        _ => None,
    };
    // The label 1 has the type of the key, and 3 its algorithm. The negative labels depend on the type.
    let is_p256 = has(1, 2) && has(3, ES256) && has(-1, 1);
    let is_rsa = has(1, 3) && has(3, RS256);
    if is_p256 {
        let coordinate = |label: i128| bytes(label).filter(|bytes| bytes.len() == P256_COORDINATE_BYTES);
        Some([P256_HEADER, UNCOMPRESSED, coordinate(-2)?, coordinate(-3)?].concat())
    } else if is_rsa {
        let modulus = der_integer(bytes(-1)?)?;
        let exponent = der_integer(bytes(-2)?)?;
        let numbers = der(SEQUENCE, &[modulus, exponent].concat())?;
        // A bit string begins with the number of its unused bits.
        let bits = der(BIT_STRING, &[vec![0], numbers].concat())?;
        der(SEQUENCE, &[RSA_ALGORITHM, bits.as_slice()].concat())
    } else {
        None
    }
}

/// The DER of a positive number in big-endian bytes.
fn der_integer(number: &[u8]) -> Option<Vec<u8>> {
    let mut digits = number[number.iter().position(|byte| *byte != 0)?..].to_vec();
    // The first bit is the sign.
    if digits[0] >= 0x80 {
        digits.insert(0, 0);
    }
    der(INTEGER, &digits)
}

fn der(tag: u8, content: &[u8]) -> Option<Vec<u8>> {
    let mut encoded = match u16::try_from(content.len()).ok()?.to_be_bytes() {
        [0, low] if low < 0x80 => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    encoded.extend_from_slice(content);
    Some(encoded)
}
