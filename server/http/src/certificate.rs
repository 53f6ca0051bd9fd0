//! The parts of an X.509 certificate that rustls does not show.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use ring::digest::{SHA256, SHA384, SHA512, digest};

const VERSION_TAG: u8 = 0xa0;
const UTC_TIME_TAG: u8 = 0x17;
/// Positions among the fields that follow the optional version.
const VALIDITY: usize = 3;
const SUBJECT: usize = 4;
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
    let subject = field(certificate, SUBJECT).unwrap_or_default();
    let mut parts = elements(subject).map(|(_, part)| part);
    let name = parts.find(|part| child(part, &[0, 0]) == Some(COMMON_NAME)).and_then(|part| child(part, &[0, 1]));
    match name.unwrap_or_default() {
        [b'*', b'.', domain @ ..] => {
            host.split_once('.').is_some_and(|(_, rest)| domain.eq_ignore_ascii_case(rest.as_bytes()))
        }
        name => name.eq_ignore_ascii_case(host.as_bytes()),
    }
}

/// The end of its validity, `notAfter` of RFC 5280. `None` for 9999-12-31, which means that there is no end.
pub fn expiry(certificate: &[u8]) -> Option<Timestamp> {
    let (tag, text) = elements(field(certificate, VALIDITY)?).nth(1)?;
    let century: &[u8] = match (tag, text) {
        (UTC_TIME_TAG, [b'5'..=b'9', ..]) => b"19",
        (UTC_TIME_TAG, _) => b"20",
        _ => b"",
    };
    let time = DateTime::strptime("%Y%m%d%H%M%SZ", [century, text].concat()).ok()?;
    Offset::UTC.to_timestamp(time).ok()
}

/// The content of a field of the signed part.
fn field(certificate: &[u8], position: usize) -> Option<&[u8]> {
    let fields = elements(child(certificate, &[0, 0])?);
    Some(fields.filter(|(tag, _)| *tag != VERSION_TAG).nth(position)?.1)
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
    fn the_expiry_is_read_with_two_and_four_digits_of_the_year() {
        let key = rcgen::KeyPair::generate().unwrap();
        let read = |year| {
            let mut parameters = rcgen::CertificateParams::default();
            parameters.not_after = rcgen::date_time_ymd(year, 12, 31) + std::time::Duration::from_secs(3723);
            expiry(parameters.self_signed(&key).unwrap().der()).map(|time| time.to_string())
        };
        for year in [1950, 1999, 2000, 2049, 2050] {
            assert_eq!(read(year), Some(format!("{year}-12-31T01:02:03Z")));
        }
        assert_eq!(read(9999), None);
    }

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
