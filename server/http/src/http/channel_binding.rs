//! The hash of a certificate that binds a sign-in to its TLS connection: `tls-server-end-point` of RFC 5929.

use ring::digest::{SHA256, SHA384, SHA512, digest};

/// Hashes a certificate in DER with the function of its signature. `None` for a signature that names none, as Ed25519.
pub fn end_point(certificate: &[u8]) -> Option<Vec<u8>> {
    let (fields, _) = element(certificate)?;
    let (_signed, rest) = element(fields)?;
    let (identifier, _parameters) = element(element(rest)?.0)?;
    let function = match identifier {
        // RSA, 1.2.840.113549.1.1. SHA-256 takes the place of MD5 and SHA-1.
        [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, last] => match last {
            4 | 5 | 11 => &SHA256,
            12 => &SHA384,
            13 => &SHA512,
            _ => return None,
        },
        // ECDSA, 1.2.840.10045.4.
        [0x2a, 0x86, 0x48, 0xce, 0x3d, 4, rest @ ..] => match rest {
            [1] | [3, 2] => &SHA256,
            [3, 3] => &SHA384,
            [3, 4] => &SHA512,
            _ => return None,
        },
        _ => return None,
    };
    Some(digest(function, certificate).as_ref().to_vec())
}

/// The contents of the first element of DER, and what follows it.
fn element(der: &[u8]) -> Option<(&[u8], &[u8])> {
    let [_tag, first, rest @ ..] = der else { return None };
    if *first < 0x80 {
        return rest.split_at_checked(usize::from(*first));
    }
    let (length, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
    rest.split_at_checked(
        length.iter().try_fold(0_usize, |sum, byte| Some(sum.checked_mul(256)? + usize::from(*byte)))?,
    )
}
