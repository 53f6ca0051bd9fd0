//! The parts of an X.509 certificate that PostgreSQL's sign-in needs and rustls does not show.

use ring::digest::{SHA256, SHA384, SHA512, digest};

const VERSION_TAG: u8 = 0xa0;
/// 2.5.4.3.
const COMMON_NAME: &[u8] = &[0x55, 4, 3];

/// What binds a sign-in to its TLS connection, `tls-server-end-point` of RFC 5929: the hash of a certificate in DER, with
/// the function of its signature. `None` for a signature that names none, as Ed25519.
pub fn end_point(certificate: &[u8]) -> Option<Vec<u8>> {
    let function = match child(certificate, &[0, 1, 0])? {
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

/// Whether the subject's common name is this host, or a wildcard for its first label.
pub fn has_common_name(certificate: &[u8], host: &str) -> bool {
    let fields = child(certificate, &[0, 0]).unwrap_or_default();
    let subject = elements(fields).filter(|(tag, _)| *tag != VERSION_TAG).nth(4).unwrap_or_default().1;
    let mut parts = elements(subject).map(|(_, part)| part);
    let name = parts.find(|part| child(part, &[0, 0]) == Some(COMMON_NAME)).and_then(|part| child(part, &[0, 1]));
    match name.unwrap_or_default() {
        [b'*', b'.', domain @ ..] => {
            host.split_once('.').is_some_and(|(_, rest)| domain.eq_ignore_ascii_case(rest.as_bytes()))
        }
        name => name.eq_ignore_ascii_case(host.as_bytes()),
    }
}

/// The content of an element, by its position at each level.
fn child<'d>(der: &'d [u8], path: &[usize]) -> Option<&'d [u8]> {
    path.iter().try_fold(der, |within, at| Some(elements(within).nth(*at)?.1))
}

/// The tags and contents of consecutive elements.
fn elements(mut der: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let ([tag, first], rest) = der.split_first_chunk::<2>()?;
        let (digits, rest) = rest.split_at_checked(usize::from(first.saturating_sub(0x80)))?;
        let long = digits.iter().try_fold(0_usize, |sum, digit| Some(sum.checked_mul(256)? + usize::from(*digit)))?;
        let (content, rest) = rest.split_at_checked(if *first < 0x80 { usize::from(*first) } else { long })?;
        der = rest;
        Some((*tag, content))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_common_name_and_the_hash_of_the_signature_are_found() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
        let mut parameters = rcgen::CertificateParams::default();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, "*.example.org");
        let der = parameters.self_signed(&key).unwrap().der().to_vec();
        assert_eq!(end_point(&der).unwrap(), digest(&SHA384, &der).as_ref());
        let hosts = ["DB.example.org", "example.org", "a.b.example.org"];
        assert_eq!(hosts.map(|host| has_common_name(&der, host)), [true, false, false]);
        assert!((0..der.len()).all(|length| !has_common_name(&der[..length], "db.example.org")));
    }
}
