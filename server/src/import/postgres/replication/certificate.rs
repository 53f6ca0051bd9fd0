//! The two parts of an X.509 certificate that libpq uses and rustls does not show.

use ring::digest::{self, Algorithm};

const VERSION_TAG: u8 = 0xa0;
const COMMON_NAME: &[u8] = b"\x55\x04\x03";
/// The signatures with RSA and with ECDSA whose hash is longer than SHA-256.
const SIGNATURES: [(&[u8], &Algorithm); 4] = [
    (b"\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0c", &digest::SHA384),
    (b"\x2a\x86\x48\x86\xf7\x0d\x01\x01\x0d", &digest::SHA512),
    (b"\x2a\x86\x48\xce\x3d\x04\x03\x03", &digest::SHA384),
    (b"\x2a\x86\x48\xce\x3d\x04\x03\x04", &digest::SHA512),
];

/// The data of the channel binding `tls-server-end-point`: a hash of the certificate, with the hash of its signature.
pub fn binding(certificate: &[u8]) -> Vec<u8> {
    let signature = child(certificate, &[0, 1, 0]);
    let found = SIGNATURES.iter().find(|(identifier, _)| Some(*identifier) == signature);
    digest::digest(found.map_or(&digest::SHA256, |(_, hash)| *hash), certificate).as_ref().to_vec()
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
        assert_eq!(binding(&der), digest::digest(&digest::SHA384, &der).as_ref());
        let hosts = ["DB.example.org", "example.org", "a.b.example.org"];
        assert_eq!(hosts.map(|host| has_common_name(&der, host)), [true, false, false]);
        assert!((0..der.len()).all(|length| !has_common_name(&der[..length], "db.example.org")));
    }
}
