//! The parts of an X.509 certificate that rustls does not show.

use jiff::Timestamp;
use ring::digest::{SHA256, SHA384, SHA512, digest};
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::Decode;
use x509_cert::der::oid::ObjectIdentifier;
use x509_cert::der::oid::db::rfc4519::COMMON_NAME;
use x509_cert::der::oid::db::rfc5912 as oids;

const ECDSA_WITH_SHA_1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.4.1");

/// What binds a sign-in to its TLS connection, `tls-server-end-point` of RFC 5929: the hash of a certificate in DER, with
/// the function of its signature. `None` for a signature that names none, as Ed25519.
pub fn end_point(certificate: &[u8]) -> Option<Vec<u8>> {
    let signature = parse(certificate)?.signature_algorithm().oid;
    let functions = [
        // SHA-256 takes the place of MD5 and SHA-1.
        (oids::MD_5_WITH_RSA_ENCRYPTION, &SHA256),
        (oids::SHA_1_WITH_RSA_ENCRYPTION, &SHA256),
        (ECDSA_WITH_SHA_1, &SHA256),
        (oids::SHA_256_WITH_RSA_ENCRYPTION, &SHA256),
        (oids::ECDSA_WITH_SHA_256, &SHA256),
        (oids::SHA_384_WITH_RSA_ENCRYPTION, &SHA384),
        (oids::ECDSA_WITH_SHA_384, &SHA384),
        (oids::SHA_512_WITH_RSA_ENCRYPTION, &SHA512),
        (oids::ECDSA_WITH_SHA_512, &SHA512),
    ];

    let (_, function) = functions.into_iter().find(|(oid, _)| *oid == signature)?;
    Some(digest(function, certificate).as_ref().to_vec())
}

/// Whether the subject's common name is this host, or a wildcard for its first label.
pub fn has_common_name(certificate: &[u8], host: &str) -> bool {
    let Some(certificate) = parse(certificate) else { return false };
    let mut attributes = certificate.tbs_certificate().subject().iter();
    let Some(name) = attributes.find(|attribute| attribute.oid == COMMON_NAME) else { return false };

    // The library's `common_name` rejects the `*` that old certificates have in a PrintableString.
    match name.value.value() {
        [b'*', b'.', domain @ ..] => {
            host.split_once('.').is_some_and(|(_, rest)| domain.eq_ignore_ascii_case(rest.as_bytes()))
        }
        name => name.eq_ignore_ascii_case(host.as_bytes()),
    }
}

/// The end of its validity, `notAfter` of RFC 5280. `None` for 9999-12-31, which means that there is no end.
pub fn expiry(certificate: &[u8]) -> Option<Timestamp> {
    let end = parse(certificate)?.tbs_certificate().validity().not_after;
    Timestamp::from_second(i64::try_from(end.to_unix_duration().as_secs()).ok()?).ok()
}

fn parse(certificate: &[u8]) -> Option<CertificateInner<Raw>> {
    let parsed = CertificateInner::<Raw>::from_der(certificate);
    parsed
        .inspect_err(
            |error| tracing::warn!(%error, "a certificate cannot be read, so its expiry and its name are unknown"),
        )
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_expiry_is_read_with_two_and_four_digits_of_the_year() {
        let key = rcgen::KeyPair::generate().unwrap();
        let read = |year| {
            let mut parameters = rcgen::CertificateParams::default();
            // RFC 5280 allows 20 bytes, and some authorities use more.
            parameters.serial_number = Some(rcgen::SerialNumber::from_slice(&[1; 32]));
            parameters.not_after = rcgen::date_time_ymd(year, 12, 31) + std::time::Duration::from_secs(3723);
            expiry(parameters.self_signed(&key).unwrap().der()).map(|time| time.to_string())
        };
        for year in [1970, 1999, 2000, 2049, 2050] {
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
